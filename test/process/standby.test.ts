// @always
/**
 * Two clusters that exchange their roles again and again while a client writes. STANDBY_SWITCHES=100 and STANDBY_MEMBERS=3 make
 * it longer, with more members.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Follow } from "../../src/api/gen/methods.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import {
  awaitEqual,
  clientOf,
  followFlag,
  followStatus,
  startStandby,
  switchTo,
} from "../support/following.ts";
import { run, succeed, until } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import { STABLE } from "../support/members.ts";

const SWITCHES = Number(process.env.STANDBY_SWITCHES ?? 2);
const MEMBERS = Number(process.env.STANDBY_MEMBERS ?? 1);

/** Starts a cluster and its standby. Each knows where the other one is. */
async function withBoth(body) {
  const prepare = (other) => {
    const options = { members: MEMBERS, flags: STABLE, flagsOf: () => [followFlag(other())] };
    return Cluster.prepare({ product: "quorate", ...options });
  };
  const first = await prepare(() => second);
  const second = await prepare(() => first);
  const clients = [first, second].map(clientOf);
  let keep = true;
  try {
    for (const member of first.members) first.restart(member);
    await first.awaitHealthy();
    await clients[0].kv.put("before", "the standby");
    await startStandby(first, { kind: "quorate", cluster: second });
    await awaitFollowing(clients[1]);
    await body(clients, first);
    keep = false;
  } finally {
    for (const client of clients) client.close();
    await first.stop({ keep });
    await second.stop({ keep });
  }
}

async function awaitFollowing(client) {
  await until("it reads the other cluster", 60_000, async () => {
    const { problem, lagMs } = await followStatus(client);
    return problem === "" && lagMs >= 0 && lagMs < 2_000;
  });
}

/** Makes `next` take writes, and `old` follow it. Resolves with the time for which both refused writes. */
async function exchange(old, next) {
  const { refusedMs } = await next.call(Follow.switch, { maxFreezeMs: 0 }, "write");
  const frozen = { message: FOLLOW_ERRORS.frozen.text };
  await assert.rejects(old.kv.get("before"), frozen);
  await assert.rejects(old.leases.keepAliveOnce(5n), frozen);
  await assert.rejects(old.auth.addRole("late"), frozen);
  await old.call(Follow.begin, {}, "write");
  const downgrade = old.maintenance.downgrade("validate", "3.6");
  await assert.rejects(downgrade, { message: FOLLOW_ERRORS.following.text });
  await awaitFollowing(old);
  return refusedMs;
}

describe("a cluster and its standby", { timeout: 300_000 + SWITCHES * 60_000 }, () => {
  it("part for good when the standby is promoted without a switch", async () => {
    await withBoth(async ([first, second], cluster) => {
      await first.kv.put("known", "to both");
      await awaitEqual(first, second);
      const { revision } = await first.kv.range("known");
      await until("the standby knows how new its data are", 30_000, async () => {
        const { lagMs, sourceRevision } = await followStatus(second);
        return lagMs >= 0 && sourceRevision === revision;
      });
      const diedMs = Date.now();
      for (const member of cluster.members) await member.stop("SIGKILL");
      const promoted = await second.call(Follow.promote, {}, "write");
      assert.deepEqual([promoted.revision, promoted.sourceRevision], [revision, revision]);
      const sinceMs = diedMs - promoted.asOfUnixMs;
      assert.ok(sinceMs > -1_000 && sinceMs < 60_000, `known up to ${sinceMs} ms before`);
      await second.kv.put("only", "here");

      for (const member of cluster.members) cluster.restart(member);
      // It may freeze before it has once been healthy.
      const frozen = FOLLOW_ERRORS.frozen.text;
      await until("the old cluster takes no writes", 90_000, () =>
        first.kv.put("late", "and only here").then(
          () => false,
          (error) => error.message === frozen,
        ),
      );
      // It may have writes that the other one never saw.
      const reason = /promoted without a switch, .* save a snapshot .* create this cluster again/;
      await assert.rejects(first.call(Follow.begin, {}, "write"), reason);
    });
  });

  it("have one writer again soon after the alarm of a switch was cleared", async () => {
    await withBoth(async ([first, second]) => {
      await switchTo(second);
      const disarm = ["ctl", "alarm", "disarm", `--endpoints=${first.endpoints.join()}`];
      const refused = await run([...commandOf("quorate"), ...disarm]);
      assert.match(refused.stderr, /another cluster has taken over.*--unfreeze/);
      assert.equal(refused.code, 1);
      await succeed([...commandOf("quorate"), ...disarm, "--unfreeze"]);
      await until("the old cluster is frozen again", 60_000, async () => {
        return (await followStatus(first)).isFrozen;
      });
      // Nothing was written there meanwhile.
      await first.call(Follow.begin, {}, "write");
      await second.kv.put("after", "the switch");
      await awaitEqual(second, first);
    });
  });

  it("exchange their roles without losing a write, and without a copy of the data", async () => {
    await withBoth(async (clients) => {
      await clients[0].leases.grant(1_000, { id: 5n });
      let refusedMsMax = 0;
      using writer = await Writer.start(clients, { lanes: 1, everyMs: 0 });
      for (let round = 0; round < SWITCHES; round++) {
        const [old, next] = round % 2 === 0 ? clients : clients.toReversed();
        await writer.more(50);
        refusedMsMax = Math.max(refusedMsMax, await exchange(old, next));
      }
      const [old, current] = SWITCHES % 2 === 0 ? clients.toReversed() : clients;
      await writer.finish(current);
      await awaitEqual(current, old);
      console.log(`${SWITCHES} switches, writes refused for ${refusedMsMax} ms at most`);
    });
  });
});
