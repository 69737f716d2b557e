// @long 1
// @needs old-etcd
/** What the manual promises for etcd 3.4 to 3.6: adoption and `revert`, snapshots in both directions, and live migration. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { commandOf, type Member } from "../support/cluster.ts";
import { awaitEqual, followStatus, switchTo } from "../support/following.ts";
import { succeed, tool, until } from "../support/tools.ts";
import { ROOT, Site } from "./support/directories.ts";
import { quorate } from "./support/migration.ts";
import {
  AS_ROOT,
  CHEAP_PASSWORDS,
  connect,
  contentOf,
  READER,
  restore,
  VERSIONS,
  WAIT_MS,
} from "./support/old-etcd.ts";
import type { Fields } from "./support/twin-client.ts";
import { IS_LONG } from "../support/parts.ts";

const LEASE = 7001n;

/** Writes keys with history, a compaction, a large value, a lease, users and roles. */
async function fill(member: Member): Promise<void> {
  await using client = connect(member, null);
  const { kv, leases, auth } = client;
  for (let at = 0; at < 20; at++) await kv.put(`config/${at % 12}`, `${at}`);
  await kv.compact(10, { physical: true });
  await kv.delete({ prefix: "config/1" });
  await kv.put("large", Buffer.alloc(1_200_000, "0123456789abcdef"));
  await leases.grant(100_000, { id: LEASE });
  await kv.put("session", "alive", { lease: LEASE });
  for (const { name, password } of [ROOT, READER]) {
    await auth.addRole(name);
    await auth.addUser(name, password);
    await auth.grantRole(name, name);
  }
  await auth.grantPermission(READER.name, "read", { prefix: "config/" });
  await auth.enable();
}

/** A restore creates a new cluster, with other IDs and URLs. */
function withoutIdentity(content: Fields): Fields {
  return Object.fromEntries(
    Object.entries(content).filter(([name]) => !/^(cluster|member)/.test(name)),
  );
}

async function assertReaderIsLimited(member: Member): Promise<void> {
  await using reader = connect(member, READER);
  assert.equal((await reader.kv.get("config/0"))?.text, "12");
  await assert.rejects(reader.kv.get("large"), /permission denied/);
}

// Most people run 3.5, and adoption.test.ts has every version.
for (const { version, restorer } of VERSIONS.filter((each) => IS_LONG || each.version === "3.5"))
  describe(`etcd ${version}`, () => {
    const etcd = [tool(`etcd-${version}`)];
    const etcdctl = ({ endpoint }: Member, ...words: string[]): Promise<string> =>
      succeed([
        tool(`etcdctl-${version}`),
        `--endpoints=${endpoint}`,
        "--dial-timeout=60s",
        "--command-timeout=60s",
        AS_ROOT,
        ...words,
      ]);
    const startEtcd = async (site: Site): Promise<void> =>
      assert.ok(await site.tryStart(etcd, CHEAP_PASSWORDS), site.log);
    /** An etcd that was killed, and what it served then. */
    let original: Site;
    let content: Fields;
    let backup: string;

    before(async () => {
      original = await Site.open();
      backup = join(original.folder, "backup.db");
      await startEtcd(original);
      await fill(original.member);
      await etcdctl(original.member, "snapshot", "save", backup);
      content = await contentOf(original.member);
      await original.member.stop("SIGKILL");
    });
    after(() => original[Symbol.asyncDispose]());

    it("leaves a directory that Quorate adopts, and gets it back with the later writes", async () => {
      await using site = await Site.open();
      await site.copy(original);
      await site.start("quorate");
      assert.deepEqual(await contentOf(site.member), content);
      await assertReaderIsLimited(site.member);
      await site.put("later", "from Quorate");
      const later = await contentOf(site.member);
      await site.member.stop("SIGTERM");
      assert.equal(await site.tryStart(etcd), false, "etcd is kept out");

      await quorate("revert", ...site.directories);
      await startEtcd(site);
      assert.deepEqual(await contentOf(site.member), later);
      await assertReaderIsLimited(site.member);
      await site.put("last", "from etcd");
      const last = await contentOf(site.member);
      await site.member.stop("SIGTERM");
      await site.start("quorate");
      assert.deepEqual(await contentOf(site.member), last);
    });

    for (const [by, program, ...flags] of [
      ["Quorate", commandOf("quorate"), "--keep-revision"],
      [restorer, [tool(restorer)]],
    ] as const)
      it(`saves a snapshot that Quorate serves after a restore by ${by}`, async () => {
        await using site = await Site.open();
        await restore(program, backup, site, ...flags);
        await site.start("quorate");
        assert.deepEqual(withoutIdentity(await contentOf(site.member)), withoutIdentity(content));
        await assertReaderIsLimited(site.member);
      });

    if (version === "3.6")
      it("restores a snapshot that Quorate has saved after `downgrade enable`", async () => {
        await using from = await Site.open();
        await using to = await Site.open();
        await restore(commandOf("quorate"), backup, from, "--keep-revision");
        await from.start("quorate");
        await from.put("later", "from Quorate");
        const flags = [`--endpoints=${from.member.endpoint}`, AS_ROOT];
        await quorate("ctl", "downgrade", "enable", "3.6", ...flags);
        await until("the storage version is 3.6.0", WAIT_MS, async () => {
          return (await from.call("Maintenance/Status"))["storageVersion"] === "3.6.0";
        });
        const file = join(from.folder, "back.db");
        await quorate("snapshot", "save", file, ...flags);
        await restore([tool(restorer)], file, to);
        await startEtcd(to);
        const [there, here] = [await contentOf(from.member), await contentOf(to.member)];
        assert.deepEqual(withoutIdentity(here), withoutIdentity(there));
        await assertReaderIsLimited(to.member);
      });

    it("is followed, stays frozen after the switch, and takes writes again after a rollback", async () => {
      await using old = await Site.open();
      await using next = await Site.open();
      await old.copy(original);
      await startEtcd(old);
      const source = [`--endpoints=${old.member.endpoint}`, AS_ROOT];
      await quorate("ctl", "follow", "check", ...source);
      const file = join(next.folder, "backup.db");
      await quorate("snapshot", "save", file, ...source);
      await old.put("missed", "before the start");
      await restore(commandOf("quorate"), file, next, "--follow=etcd");
      const passwordFile = join(next.folder, "password");
      writeFileSync(passwordFile, ROOT.password);
      const login = [`--follow-user=${ROOT.name}`, `--follow-password-file=${passwordFile}`];
      await next.start("quorate", `--follow-endpoints=${old.member.clientUrl}`, ...login);

      await using from = connect(old.member);
      await using to = connect(next.member);
      await from.leases.grant(50_000, { id: LEASE + 1n });
      await from.kv.put("second session", "alive", { lease: LEASE + 1n });
      await from.kv.delete("large");
      // etcd 3.4 does not report changes to users, so only the switch copies this one.
      if (version !== "3.4") await from.auth.addUser("late", "comer");
      await awaitEqual(from, to, WAIT_MS);
      if (version === "3.4") await from.auth.addUser("late", "comer");
      await assert.rejects(to.kv.put("early", "no"), /follow/);
      await until(
        "the data is reported as equal",
        WAIT_MS,
        async () => {
          const { problem, hashEqualRevision } = await followStatus(to);
          return problem === "" && hashEqualRevision > 0;
        },
        200,
      );

      await from.kv.put("last", "before the switch");
      const last = await contentOf(old.member);
      await switchTo(to);
      assert.deepEqual(withoutIdentity(await contentOf(next.member)), withoutIdentity(last));
      assert.ok((await to.auth.users()).includes("late"));
      await assertReaderIsLimited(next.member);
      await to.kv.put("color", "green");
      await assert.rejects(from.kv.put("color", "black"), /corrupt cluster/);
      await old.member.stop("SIGTERM");
      await startEtcd(old);
      await assert.rejects(old.put("color", "black"), /corrupt cluster/);

      await next.member.stop("SIGTERM");
      await quorate("ctl", "alarm", "disarm", "--unfreeze", ...source);
      assert.deepEqual(await contentOf(old.member), last);
      await old.put("color", "blue");
    });
  });
