// @always
/** Of the clusters that share a history, one takes writes, and the clients of the others find that out. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { minRevisionAt } from "../../src/api/bump-revision.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { FollowState } from "../../src/api/gen/command.ts";
import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { Follow, Maintenance } from "../../src/api/gen/methods.ts";
import { Client, CompactedError } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import {
  awaitEqual,
  clientOf,
  followFlag,
  followStatus,
  startStandby,
  switchTo,
} from "../support/following.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { harmLog, withLogFaults } from "../support/faults.ts";
import { STABLE, withMembers, withSlowableMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const ONE = { product: "quorate", members: 1, flags: STABLE } as const;
const NOSPACE = { action: AlarmAction.activate, alarm: AlarmType.nospace, memberId: 1n };
const SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const WAIT_MS = 90_000;

/** Returns the cluster and a client of it. Both end with `stack`. */
function own(stack, cluster) {
  stack.defer(() => cluster.stop());
  return [cluster, stack.use(clientOf(cluster))];
}

function asUser(stack, cluster, name, password) {
  const endpoints = [cluster.member(0).clientUrl];
  const limits = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };
  return stack.use(new Client({ endpoints, user: { name, password }, ...limits }));
}

/** The flags with which a member logs in to the other cluster as root. */
function rootFlags(cluster) {
  const file = join(cluster.folder, "password");
  writeFileSync(file, "secret");
  return ["--follow-user=root", `--follow-password-file=${file}`];
}

async function addRootUser(client, name) {
  await client.auth.addUser(name, "secret", PATIENT);
  await client.auth.grantRole(name, "root");
}

async function metric(cluster, name, labels = {}) {
  return valueOf((await scrape(cluster.member(0).clientUrl)).get(name), labels);
}

/**
 * Delays each write of the cluster's log by `ms`. Only the log's thread can be delayed, and it takes over with a large entry.
 * `from` takes writes, and `to` reads from the cluster.
 */
async function slowDown(cluster, ms, from, to) {
  const bout = harmLog(cluster.member(0), ms);
  await until("the log's thread writes", WAIT_MS, async () => {
    await from.kv.delete("no key".repeat(1_000));
    await to.kv.get("k");
    const { samples } = (await scrape(cluster.member(0).clientUrl)).get(SYNCS);
    const countUpTo = (le) => samples.find(({ labels }) => labels.get("le") === le).value;
    return countUpTo("+Inf") > countUpTo("0.256");
  });
  return bout;
}

/** Opens a watch. `ended` resolves with its error. */
async function watchKey(client, options = {}) {
  const watch = client.watch("k", options);
  await watch.started;
  const ended = Array.fromAsync(watch).then(
    () => null,
    (error) => error,
  );
  return { ended };
}

function failsWith(work, { text }) {
  return work.then(
    () => false,
    ({ message }) => message === text,
  );
}

describe("two standbys of one cluster", { timeout: 300_000 }, () => {
  for (const kind of ["quorate", "etcd"]) {
    it(`leave one writer, and stop the readers of the others (--follow=${kind})`, async () => {
      await using stack = new AsyncDisposableStack();
      const [east, from] = own(stack, await Cluster.start(ONE));
      await from.kv.put("k", "old");
      const start = async () => own(stack, await startStandby(east, { kind, flags: STABLE }));
      const standbys = await Promise.all([start(), start()]);
      const clients = standbys.map(([, client]) => client);
      for (const client of clients) await awaitEqual(from, client);
      const [atSource, ...atStandbys] = await Promise.all(
        [from, ...clients].map((client) => watchKey(client)),
      );
      let took = [];
      await until("one has taken over", WAIT_MS, async () => {
        const all = clients.map((client) =>
          client.call(Follow.switch, { maxFreezeMs: 0 }, "write"),
        );
        took = (await Promise.allSettled(all)).map(({ status }) => status === "fulfilled");
        return took.includes(true);
      });
      assert.ok(took.includes(false), "both have taken over");
      await clients[took.indexOf(true)].kv.put("k", "new");

      const [other, late] = standbys[took.indexOf(false)];
      await assert.rejects(late.kv.put("k", "too"), { message: FOLLOW_ERRORS.following.text });
      await assert.rejects(late.kv.get("k"), { message: FOLLOW_ERRORS.sourceFrozen.text });
      await assert.rejects(late.call(Follow.switch, { maxFreezeMs: 0 }, "write"), /another switch/);
      await assert.rejects(late.call(Follow.promote, {}, "write"), /another switch/);
      assert.match((await followStatus(late)).problem, /frozen/);
      assert.equal((await from.maintenance.alarms()).length, 1);
      assert.equal((await atSource.ended).message, FOLLOW_ERRORS.frozen.text);
      const { message } = await atStandbys[took.indexOf(false)].ended;
      assert.equal(message, FOLLOW_ERRORS.sourceFrozen.text);
      for (const cluster of [east, other])
        assert.equal(await metric(cluster, "quorate_follow_cut_off"), 1);
    });
  }
});

describe("a standby", { timeout: 300_000 }, () => {
  it("ignores an alarm that its source has rejected", async () => {
    await withSlowableMembers(1, STABLE, async (east) => {
      await using stack = new AsyncDisposableStack();
      const from = stack.use(clientOf(east));
      for (const name of ["root", "ann"]) await addRootUser(from, name);
      const flags = [...STABLE, ...rootFlags(east)];
      const meanwhile = () => from.auth.enable();
      const [west] = own(stack, await startStandby(east, { kind: "quorate", flags, meanwhile }));
      const [root, ann] = ["root", "ann"].map((name) => asUser(stack, east, name, "secret"));
      for (const client of [root, ann]) await client.kv.put("k", "logged in");
      // The alarm passes the check before its proposal, since the revocation is not applied yet.
      const slow = await slowDown(east, 1_500, root, root);
      const revoking = root.auth.revokeRole("ann", "root");
      await until("the revocation is proposed", WAIT_MS, async () => {
        return (await metric(east, "etcd_server_proposals_pending")) !== 0;
      });
      const raising = ann.call(Maintenance.alarm, NOSPACE, "write");
      await Promise.all([assert.rejects(raising, /permission denied/), revoking]);
      slow.end();
      await root.kv.put("k", "after");
      const there = asUser(stack, west, "root", "secret");
      await switchTo(there);
      assert.equal((await there.kv.get("k")).text, "after");
    });
  });

  it("does not take over if it has dropped a write since the last comparison", async () => {
    await withMembers(1, [], async (full) => {
      await using stack = new AsyncDisposableStack();
      // The seed comes from the wrong cluster, which differs only by an alarm.
      const [east, from] = own(stack, await Cluster.start(ONE));
      await stack.use(clientOf(full)).call(Maintenance.alarm, NOSPACE, "write");
      for (let entry = 0; entry < 10; entry++) await from.maintenance.alarms();
      const flags = [...STABLE, followFlag(east)];
      const cluster = await Cluster.prepare({ ...ONE, flags, command: withLogFaults() });
      const [west, to] = own(stack, await startStandby(full, { kind: "quorate", cluster }));
      const comparisons = () => west.member(0).timesLogged("data matches the followed cluster");
      await until("the data are equal", WAIT_MS, () => comparisons() === 1);
      // The write comes between the switch's first comparison and its freeze.
      await slowDown(west, 300, from, to);
      const refused = assert.rejects(switchTo(to, /behind/), /revision 1 here, and to 2 there/);
      await until("the switch has compared", WAIT_MS, () => comparisons() > 1, 2);
      await from.kv.put("k", "acknowledged");
      await refused;
      await from.kv.put("k", "goes on");
    });
  });

  it("takes over from a cluster that was compacted at its newest revision, as by a promotion", async () => {
    await using stack = new AsyncDisposableStack();
    const [east, from] = own(stack, await Cluster.start(ONE));
    await from.kv.put("k", "deleted");
    const { revision } = await from.kv.delete("k");
    await from.kv.compact(revision, { physical: true });
    const [, to] = own(stack, await startStandby(east, { kind: "quorate", flags: STABLE }));
    assert.equal(
      (await switchTo(to, /behind|switch was canceled|cannot be read/)).revision,
      revision,
    );
  });

  it("clears the alarm of a switch that was given up, even after its data have diverged", async () => {
    await using stack = new AsyncDisposableStack();
    const [east, from] = own(stack, await Cluster.start(ONE));
    await from.kv.put("k", "both");
    const [west, to] = own(stack, await startStandby(east, { flags: STABLE }));
    const record = async () => (await followStatus(to)).follow;
    await until("a switch was given up", WAIT_MS, async () => {
      await assert.rejects(to.call(Follow.switch, { maxFreezeMs: 1 }, "write"));
      return (await record()).thaws;
    });
    // The same cluster id, with another history.
    await east.member(0).stop("SIGKILL");
    rmSync(east.member(0).dataDir, { recursive: true });
    east.restart(east.member(0));
    await east.awaitHealthy();
    for (const value of ["1", "2"]) await from.kv.put("other", value);
    await until("it has diverged", WAIT_MS, async () => {
      return (await record()).state === FollowState.diverged;
    });
    // As if its leader had ended before it could clear the alarm.
    const { freezeId } = await record();
    await west.member(0).stop("SIGKILL");
    const freeze = { ...NOSPACE, alarm: AlarmType.corrupt };
    await from.call(Maintenance.alarm, { ...freeze, memberId: freezeId }, "write");
    west.restart(west.member(0));
    await until("the alarm is cleared", WAIT_MS, async () => {
      return (await from.maintenance.alarms()).length === 0;
    });
  });
});

describe("a promotion", { timeout: 300_000 }, () => {
  it("uses no revision again, and freezes the lost cluster although passwords have changed", async () => {
    await using stack = new AsyncDisposableStack();
    let flags = [];
    const [east, from] = own(stack, await Cluster.start({ ...ONE, flagsOf: () => flags }));
    await addRootUser(from, "root");
    await from.kv.put("k", "both");
    const options = { kind: "quorate", flags: [...STABLE, ...rootFlags(east)] };
    const meanwhile = () => from.auth.enable();
    const [west] = own(stack, await startStandby(east, { ...options, meanwhile }));
    const [old, to] = [east, west].map((cluster) => asUser(stack, cluster, "root", "secret"));
    await awaitEqual(old, to);
    await west.member(0).stop("SIGKILL");
    const { revision: lost } = await old.kv.put("k", "lost");
    await east.member(0).stop("SIGKILL");
    west.restart(west.member(0));
    await west.awaitHealthy();

    const resumed = await watchKey(to, { fromRevision: lost + 1 });
    const ctl = ["ctl", `--endpoints=${west.endpoints}`, "--user=root:secret", "follow"];
    const lowest = minRevisionAt(Date.now());
    const promoted = await command([...ctl, "promote", "--acknowledge-data-loss"]);
    const first = Number(/from revision (\d+) on/.exec(promoted.stdout)?.[1]);
    assert.ok(first > lowest && first <= minRevisionAt(Date.now()) + 1, promoted.stdout);
    assert.match(promoted.stderr, /takes writes until this one reaches it/);
    assert.equal((await to.kv.put("k", "new")).revision, first);
    assert.ok((await resumed.ended) instanceof CompactedError);
    const doubts = (evidence) =>
      until(`the metric says '${evidence}'`, WAIT_MS, async () => {
        return (await metric(west, "quorate_follow_second_writer", { evidence })) === 1;
      });
    await doubts("unreachable");

    // It comes back, and does not know where to ask. The promoted cluster cannot log in there to freeze it.
    writeFileSync(join(east.folder, "password"), "outdated");
    east.restart(east.member(0));
    await doubts("writes");
    const status = await command([...ctl, "status"]);
    assert.match(
      status.stdout,
      /Problem: .* takes writes, too, and was not frozen: .*authentication failed/,
    );
    assert.equal(status.code, 1);
    await to.auth.changePassword("root", "changed");
    await east.member(0).stop("SIGKILL");
    flags = [followFlag(west), ...rootFlags(east)];
    east.restart(east.member(0));
    // It may freeze before it has once been healthy.
    await until("it is frozen", WAIT_MS, () => failsWith(old.kv.get("k"), FOLLOW_ERRORS.frozen));
  });
});
