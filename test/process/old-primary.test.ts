/** A cluster that has taken over freezes the one that it has replaced, and no other cluster at that address. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Follow } from "../../src/api/gen/methods.ts";
import { Cluster, restoreFlags } from "../support/cluster.ts";
import { succeeds } from "../support/command-io.ts";
import {
  awaitEqual,
  clientOf,
  followFlag,
  followStatus,
  startStandby,
  switchTo,
} from "../support/following.ts";
import { STABLE } from "../support/members.ts";
import { until } from "../support/tools.ts";

const WAIT_MS = 90_000;
const FROZEN = { message: FOLLOW_ERRORS.frozen.text };

/** Starts the primary `east`, and its standby `west`. Only the standby names the other cluster, until `eastFlags` changes. */
async function startBoth(stack, { kind = "quorate", members = 1 } = {}) {
  const eastFlags = [];
  const options = { product: "quorate", members, flags: STABLE, flagsOf: () => eastFlags };
  const east = await Cluster.start(options);
  stack.defer(() => east.stop());
  const from = stack.use(clientOf(east));
  await from.kv.put("first", "in both");
  const west = await startStandby(east, { kind, flags: STABLE });
  stack.defer(() => west.stop());
  const to = stack.use(clientOf(west));
  await from.kv.put("last", "in both");
  await awaitEqual(from, to);
  return { east, west, from, to, eastFlags };
}

async function save(cluster, name) {
  const file = join(cluster.folder, name);
  await succeeds("snapshot", "save", file, `--endpoints=${cluster.member(0).endpoint}`);
  return file;
}

function restart(cluster) {
  for (const member of cluster.members) cluster.restart(member);
}

/** Replaces the data of a stopped cluster with nothing or a snapshot, and starts it. */
async function recreate(cluster, file = null, ...flags) {
  rmSync(cluster.member(0).dataDir, { recursive: true });
  const where = restoreFlags(cluster.member(0), cluster.initialCluster);
  if (file !== null) await succeeds("snapshot", "restore", file, ...where, ...flags);
  restart(cluster);
  await cluster.awaitHealthy();
}

async function promote(client) {
  await client.call(Follow.promote, {}, "write");
  await client.kv.put("new", "only in the promoted cluster");
}

async function awaitFrozen(client) {
  await until("it is frozen", WAIT_MS, async () => (await followStatus(client)).isFrozen);
}

describe("a cluster that has taken over", { timeout: 600_000 }, () => {
  for (const kind of ["quorate", "etcd"])
    it(`freezes an old primary that does not know it (--follow=${kind})`, async () => {
      await using stack = new AsyncDisposableStack();
      const { east, west, from, to } = await startBoth(stack, { kind });
      // The old primary goes on alone, and drops the history that both have.
      await west.kill();
      const { revision } = await from.kv.delete("last");
      await from.kv.compact(revision);
      await east.kill();
      restart(west);
      await promote(to);
      restart(east);
      await awaitFrozen(from);
      await assert.rejects(from.kv.put("late", "lost"), FROZEN);
      await until("no doubt is left", WAIT_MS, async () => {
        const { problem, warning } = await followStatus(to);
        return problem + warning === "";
      });
      await to.kv.put("goes", "on");
    });

  it("freezes an old primary that has worked off and compacted the newest keys", async () => {
    await using stack = new AsyncDisposableStack();
    const { east, west, from, to } = await startBoth(stack);
    for (let at = 0; at < 20; at++) await from.kv.put(`job/${at}`, "waiting");
    await awaitEqual(from, to);
    await west.kill();
    await from.kv.compact((await from.kv.delete({ prefix: "job/" })).revision);
    await east.kill();
    restart(west);
    await promote(to);
    restart(east);
    await awaitFrozen(from);
  });

  it("freezes the old primary again if its alarm is cleared, with the same alarm", async () => {
    await using stack = new AsyncDisposableStack();
    const { from, to } = await startBoth(stack);
    await switchTo(to);
    const alarms = await from.maintenance.alarms();
    await from.maintenance.disarm(alarms[0]);
    await awaitFrozen(from);
    assert.deepEqual(await from.maintenance.alarms(), alarms);
  });

  it("spares a cluster that has started empty with the same ID, and has passed the old revision", async () => {
    await using stack = new AsyncDisposableStack();
    const { east, west, from, to } = await startBoth(stack);
    await east.kill();
    await promote(to);
    await west.kill();
    await recreate(east);
    for (const key of ["last", "first", "a", "b"]) await from.kv.put(key, "in both");
    restart(west);
    await until("the other cluster was examined", WAIT_MS, async () => {
      assert.deepEqual(await from.maintenance.alarms(), []);
      return /does not seem to be the one/.test((await followStatus(to)).problem);
    });
    await from.kv.put("still", "writable");
  });

  it("is the only one to be frozen if the old site is seeded from it, and promoted", async () => {
    await using stack = new AsyncDisposableStack();
    const { east, west, from, to, eastFlags } = await startBoth(stack);
    await east.kill();
    await promote(to);
    eastFlags.push(followFlag(west));
    await recreate(east, await save(west, "seed.db"), "--follow=quorate");
    await awaitEqual(to, from);
    await promote(from);
    await awaitFrozen(to);
    await from.kv.put("goes", "on");
    assert.deepEqual(await from.maintenance.alarms(), []);
  });
});

describe("a cluster that knows its standby", { timeout: 300_000 }, () => {
  it("answers no write and no linearizable read at any member if it was replaced while it was down", async () => {
    await using stack = new AsyncDisposableStack();
    const { east, west, to, eastFlags } = await startBoth(stack, { members: 3 });
    await east.kill();
    await promote(to);
    eastFlags.push(followFlag(west));
    const clients = east.members.map((member) => stack.use(clientOf({ members: [member] })));
    const calls = clients.flatMap(({ kv }) => [() => kv.put("late", "lost"), () => kv.get("new")]);
    restart(east);
    const isRejected = (call) =>
      call().then(
        () => assert.fail("the old primary has answered"),
        ({ message }) => message === FROZEN.message,
      );
    await Promise.all(calls.map((call) => until("frozen", WAIT_MS, () => isRejected(call))));
  });

  it("takes writes although the standby never answers", async (test) => {
    const silent = createServer((socket) => socket.on("error", () => {}).resume());
    await new Promise((resolve) => silent.listen(0, "127.0.0.1", resolve));
    test.after(() => silent.close());
    const flags = [...STABLE, `--follow-endpoints=http://127.0.0.1:${silent.address().port}`];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    await cluster.use(async () => {
      await using client = clientOf(cluster);
      await client.kv.put("k", "v");
    });
  });
});
