/** Who holds a lease or a lock, and why it has ended. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Holders } from "../../src/api/gen/methods.ts";
import { hex16 } from "../../src/base/hex.ts";
import type { Client } from "../../src/client/client.ts";
import { readEvents } from "../../src/reports/events.ts";
import { readEndedLeases, readLeases } from "../../src/reports/leases.ts";
import { readLocks } from "../../src/reports/locks.ts";
import { readWatchers } from "../../src/reports/watchers.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { LeaseUsers, LOOPBACK, SHORT_LEASES, TTL } from "./lease-users.ts";
import { awaitLeader } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

async function start(members: number): Promise<LeaseUsers> {
  return new LeaseUsers(
    await Cluster.start({
      product: "quorate",
      members,
      flags: [...SHORT_LEASES, "--bcrypt-cost=4"],
    }),
  );
}

async function awaitWatchers(client: Client, count: number): Promise<void> {
  await until(
    `${count} watchers exist`,
    30_000,
    async () => (await readWatchers(client)).total === count,
  );
}

describe("leases", { concurrency: true }, () => {
  describe("of three members", { concurrency: false }, () => {
    let users: LeaseUsers;
    let leader: Member;
    let follower: Member;

    before(async () => {
      users = await start(3);
      leader = await awaitLeader(users.cluster);
      follower = users.cluster.members.find((member) => member !== leader) ?? assert.fail();
    });
    after(() => users.stop());

    /** Waits until every member that runs has heard of a renewal. */
    async function awaitKnown(ids: readonly bigint[]): Promise<void> {
      const request = { ids, revisions: [], limit: 0 };
      for (const { endpoint } of users.cluster.members.filter(({ running }) => running)) {
        await until(`${endpoint} knows the holders`, 30_000, async () => {
          const { leases } = await users.admin.call(Holders.listLeases, request, "local", {
            endpoint,
          });
          return leases.filter(({ renewedUnixMs }) => renewedUnixMs > 0).length === ids.length;
        });
      }
    }

    it("lists the holder of a lock before its waiter, each with its own client", async () => {
      const [first, second] = [users.connect([follower]), users.connect([leader])];
      const held = await first.election("jobs/boss", { ttl: 60 }).campaign("first\x1b");
      const waiting = second.election("jobs/boss", { ttl: 60 }).campaign("second");
      await first.kv.put("jobs/plain/1", "", { lease: (await first.leases.grant(60)).id });
      // Each watches its own key, and the waiter also the holder's.
      await awaitWatchers(users.admin, 3);
      const { locks } = await readLocks(users.admin, { prefix: Buffer.from("jobs/") });
      assert.deepEqual(
        locks.map(({ name, holder, waiters }) => [
          name.text,
          ...[holder, ...waiters].map(({ value, lease }) => `${value} at ${lease?.holder?.member}`),
        ]),
        [["jobs/boss", `first\\x1b at ${follower.name}`, `second at ${leader.name}`]],
      );
      assert.deepEqual((await readLocks(users.admin, { prefix: Buffer.from("other") })).locks, []);
      assert.match(
        (await users.ctl("locks jobs")).stdout,
        /^NAME.*\njobs\/boss +holds +127\.0\.0\.1:\d+ .*\njobs\/boss +waits .* second\n$/,
      );
      assert.match(
        (await users.ctl("watchers")).stdout,
        new RegExp(`\n${leader.name} +127.0.0.1:\\d+ +jobs/boss/[\\da-f]+ +0 +0 B\n`),
      );
      const cut = await users.ctl("lease list --holders --limit=1");
      assert.equal(cut.stderr, "Showing 1 of 3 leases. To see more, raise --limit.\n");
      assert.match((await users.ctl("lease list")).stdout, /^found 3 leases\n([\da-f]{16}\n){3}$/);
      await held.resign();
      await (await waiting).resign();
    });

    it("tells apart what clients of a follower do, and counts each end once", async () => {
      const [silent, gone, planner] = [1, 2, 3].map(() => users.connect([follower])) as [
        Client,
        Client,
        Client,
      ];
      const [quiet, left, revoked] = await Promise.all([
        users.renewOnce(silent, "silent"),
        users.renewOnce(gone, "gone"),
        users.renewOnce(silent, "revoked", 60),
      ]);
      const planned = (await planner.leases.grant(TTL)).id;
      const address = (await users.leaseOf(left))?.holder?.address ?? "";
      assert.match(address, LOOPBACK);
      gone.close();
      await awaitKnown([revoked]);
      await users.connect([leader]).leases.revoke(revoked);
      const ends = await Promise.all([quiet, left, revoked, planned].map((id) => users.endOf(id)));
      assert.deepEqual(
        ends.map(({ reason, holder, revoker, keys }) => [
          reason,
          holder?.member,
          revoker?.member,
          keys[0]?.text,
        ]),
        [
          ["clientSilent", follower.name, undefined, "silent"],
          ["disconnected", follower.name, undefined, "gone"],
          ["revoked", follower.name, leader.name, "revoked"],
          ["neverRenewed", follower.name, undefined, undefined],
        ],
      );
      assert.equal(ends[1]?.holder?.address, address);
      const { stdout } = await users.ctl("lease history gone --since=1h");
      assert.match(
        stdout,
        new RegExp(
          `^\\S+Z ${hex16(left)} disconnected gone\n  Expired after 3 s: .* by ${address} through ${follower.name}.\n$`,
        ),
      );
      const metrics = await Promise.all(
        users.cluster.members.map(({ clientUrl }) => scrape(`${clientUrl}/metrics`)),
      );
      const counts = metrics.map((one) =>
        valueOf(one.get("quorate_lease_ended_total"), { reason: "clientSilent" }),
      );
      assert.deepEqual(
        counts.toSorted((a, b) => Number(a) - Number(b)),
        [0, 0, 1],
      );
      await leader.awaitLogged('"reason":"disconnected"');
    });

    it("blames a dead leader for the leases of its own clients only, and remembers what it has explained", async () => {
      const [pinned, silent] = await Promise.all([
        users.keep(users.connect([leader]), "pinned"),
        users.renewOnce(users.connect([follower]), "silent", TTL + 1),
      ]);
      await awaitKnown([pinned.id, silent]);
      await leader.stop("SIGKILL");
      const [lost, other, { ended, gaps }] = await Promise.all([
        users.endOf(pinned.id),
        users.endOf(silent),
        readEndedLeases(users.admin, { key: Buffer.from("gone") }),
      ]);
      assert.deepEqual(
        [lost.reason, lost.faultyMember, lost.isClusterFault],
        ["memberLost", leader.name, true],
      );
      assert.match(lost.holder?.address ?? "", LOOPBACK);
      assert.equal(other.reason, "clientSilent");
      assert.deepEqual([ended.map(({ reason }) => reason), gaps.length], [["disconnected"], 1]);
    });

    it("blames the lack of a leader if the client has given up meanwhile, also if it then revokes the lease", async () => {
      leader = await awaitLeader(users.cluster);
      follower =
        users.cluster.members.find((member) => member.running && member !== leader) ??
        assert.fail();
      const client = users.connect([follower]);
      // The leases must outlast the election timeout, after which the follower knows that it has no leader.
      const [expired, revoked] = await Promise.all([
        users.keep(client, "expired", 3 * TTL),
        users.keep(client, "given-up", 3 * TTL),
      ]);
      leader.signal("SIGSTOP");
      await Promise.all([expired.lost, revoked.lost]);
      await leader.stop("SIGKILL");
      await users.cluster.bounce(leader);
      await client.leases.revoke(revoked.id);
      const ends = await Promise.all([expired, revoked].map(({ id }) => users.endOf(id)));
      assert.deepEqual(
        ends.map(({ reason, revoker }) => [reason, revoker !== null]),
        [
          ["leaderLost", false],
          ["leaderLost", true],
        ],
      );
    });
  });

  describe("of one member", { concurrency: false }, () => {
    let users: LeaseUsers;
    let member: Member;
    const connect = (name: string): Client => users.connect([member], { name, password: name });

    before(async () => {
      users = await start(1);
      member = users.cluster.member(0);
      const { auth } = users.admin;
      for (const name of ["root", "alice", "bob"]) {
        await auth.addUser(name, name, PATIENT);
        await auth.addRole(name);
        await auth.grantRole(name, name);
        await auth.grantPermission(name, "readwrite", { prefix: `${name}/` });
        await auth.grantPermission(name, "readwrite", { prefix: "shared/" });
      }
      await auth.enable();
      users.admin = connect("root");
    });
    after(() => users.stop());

    it("blames a stall of the member", async () => {
      const { id, lost } = await users.keep(connect("alice"), "alice/stalled");
      member.signal("SIGSTOP");
      await lost;
      member.signal("SIGCONT");
      const { reason, faultyMember, holder } = await users.endOf(id);
      assert.deepEqual([reason, faultyMember, holder?.user], ["serverSlow", "m0", "alice"]);
      await member.awaitLogged("a lease ended because the cluster could not renew it");
    });

    it("shows a user only what concerns its keys, and only its own addresses", async () => {
      const [alice, bob] = [connect("alice"), connect("bob")];
      const mixed = await users.renewOnce(bob, "shared/mixed", 60);
      await bob.kv.put("bob/secret", "", { lease: mixed });
      const shared = await users.renewOnce(bob, "shared/lease", 60);
      await users.renewOnce(alice, "alice/lease", 60);
      const [, door] = await Promise.all([bob.lock("bob/door"), bob.lock("shared/door")]);
      for (const prefix of ["bob/", "shared/"]) bob.watch({ prefix });
      alice.watch("alice/key");
      await awaitWatchers(users.admin, 5);
      const { leases, total } = await readLeases(alice);
      assert.deepEqual(
        leases.map(({ keys, holder }) => [
          keys[0]?.text.replace(/\/[\da-f]{8,}$/, ""),
          holder?.user,
          holder?.address !== null,
        ]),
        [
          ["shared/lease", null, false],
          ["alice/lease", "alice", true],
          ["shared/door", null, false],
        ],
      );
      assert.equal(total, 3);
      const { locks } = await readLocks(alice);
      assert.deepEqual(
        locks.map(({ name, holder }) => [name.text, holder.lease?.holder?.address]),
        [["shared/door", null]],
      );
      const watchers = await readWatchers(alice);
      assert.deepEqual(
        watchers.watchers
          .map(({ rangeText, client }) => `${rangeText} ${client.user} ${client.address !== null}`)
          .toSorted(),
        ["alice/key alice true", "shared/* null false", `${door.key} null false`],
      );
      assert.equal(watchers.total, 3);
      await Promise.all([mixed, shared].map((id) => bob.leases.revoke(id)));
      const { ended } = await readEndedLeases(alice, { reasons: ["revoked"] });
      assert.deepEqual(
        ended.map(({ keys }) => keys[0]?.text),
        ["shared/lease"],
      );
      assert.doesNotMatch(JSON.stringify(ended), /bob|127\.0/);
      assert.match((await users.endOf(mixed)).text, /^Revoked by bob@127\.0\.0\.1:\d+\./);
    });

    it("shows a lease without keys only to its own user, and to the user that has revoked it", async () => {
      const [alice, bob] = [connect("alice"), connect("bob")];
      const ids: bigint[] = [];
      for (const client of [users.admin, alice, bob]) ids.push((await client.leases.grant(60)).id);
      const [ofRoot = 0n, ofAlice = 0n, ofBob = 0n] = ids;
      const among = (leases: readonly { id: string }[]): bigint[] =>
        ids.filter((id) => leases.some((lease) => lease.id === hex16(id)));
      assert.deepEqual(among((await readLeases(users.admin)).leases), ids);
      assert.deepEqual(among((await readLeases(alice)).leases), [ofAlice]);
      const request = { ids: [ofRoot], revisions: [], limit: 0 };
      assert.equal((await alice.call(Holders.listLeases, request, "local")).total, 0);
      for (const id of [ofRoot, ofAlice]) await users.admin.leases.revoke(id);
      await alice.leases.revoke(ofBob);
      assert.deepEqual(among((await readEndedLeases(alice)).ended), [ofAlice, ofBob]);
      assert.deepEqual(among((await readEndedLeases(bob)).ended), [ofBob]);
    });

    it("finds ended leases by a prefix that ends with a slash, or with --prefix", async () => {
      for (const key of ["jobs/a", "jobs/ab", "jobs2/a", "jobs/"])
        await users.admin.leases.revoke(await users.renewOnce(users.admin, key, 60));
      const find = async (args: string): Promise<string[]> => {
        const { stdout } = await users.ctl(`--user=root:root lease history ${args}`);
        return stdout.match(/(?<= revoked )\S+$/gm) ?? [stdout];
      };
      assert.deepEqual(await find("jobs/"), ["jobs/", "jobs/ab", "jobs/a"]);
      assert.deepEqual(await find("jobs/ --limit=2"), ["jobs/", "jobs/ab"]);
      assert.deepEqual(await find("jobs/a"), ["jobs/a"]);
      assert.deepEqual(await find("jobs/a --prefix"), ["jobs/ab", "jobs/a"]);
      assert.match((await find("jobs")).join(), /add --prefix/);
    });

    it("names a renewal that was rejected", async () => {
      const bob = connect("bob");
      const id = await users.renewOnce(bob, "bob/rejected");
      await users.admin.kv.put("root/added", "", { lease: id });
      await assert.rejects(bob.leases.renew(id), /permission denied/);
      assert.equal((await users.endOf(id)).reason, "rejected");
    });

    it("shows a negative ID in the events as `lease list` does", async () => {
      const { id } = await users.admin.leases.grant(60, { id: -1n });
      await users.admin.kv.put("root/negative", "", { lease: id });
      await users.admin.leases.revoke(id);
      const { events } = await readEvents(users.admin, { kinds: ["leaseEnded"] });
      assert.ok(events.some(({ leaseId }) => leaseId === "-000000000000001"));
    });

    it("finds an end by its key after a restart, although it has stored no key", async () => {
      const orphan = (await users.admin.leases.grant(TTL)).id;
      await users.cluster.bounce(member);
      const find = async (name: string, key: string): Promise<string[]> => {
        const { ended } = await readEndedLeases(connect(name), { key: Buffer.from(key) });
        return ended.map(({ reason, holder }) => `${reason} ${holder?.user}`);
      };
      assert.deepEqual(await find("root", "alice/stalled"), ["serverSlow alice"]);
      assert.deepEqual(await find("alice", "alice/stalled"), ["serverSlow alice"]);
      assert.deepEqual(await find("bob", "alice/stalled"), []);
      assert.deepEqual(await find("alice", "shared/mixed"), []);
      assert.deepEqual(await find("root", "shared/mixed"), ["revoked bob"]);
      const byPrefix = await users.ctl("--user=root:root lease history jobs/");
      assert.equal(byPrefix.stdout.match(/ revoked /g)?.length, 1, "the key that is the prefix");
      assert.match(
        byPrefix.stderr,
        /Could not compare all keys of \d+ ended leases with the prefix/,
      );
      const stored = readFileSync(join(member.dataDir, "member", "events"), "latin1");
      assert.match(stored, /serverSlow/);
      assert.doesNotMatch(stored, /stalled|shared\//);
      assert.equal((await users.endOf(orphan, connect("root"))).reason, "unknown");
    });
  });
});
