// @always
/**
 * A cluster is lost under load, and its standby is promoted: what is missing is younger than the promotion says. LOSSES=50 does
 * it so often, each time with a new standby.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Follow } from "../../src/api/gen/methods.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { Cluster } from "../support/cluster.ts";
import { clientOf, followStatus, startStandby } from "../support/following.ts";
import { until } from "../support/tools.ts";
import { STABLE } from "../support/members.ts";
import { SEED } from "../support/seed.ts";

const LOSSES = Number(process.env.LOSSES ?? 2);
const WRITERS = 4;

/** Writes until the cluster is lost. Resolves with the acknowledged writes. */
async function writeAll(client, round) {
  const acknowledged = [];
  const write = async (writer) => {
    for (let at = 0; ; at++) {
      const key = `${round}/${writer}/${at}`;
      try {
        await client.kv.put(key, "x", { timeoutMs: 1_000 });
      } catch {
        return;
      }
      acknowledged.push({ key, atMs: Date.now() });
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
  return acknowledged;
}

/** Two administrators promote the standby at once. One of them hears that it follows no other cluster any more. */
async function promoteTwice(client) {
  const answers = await Promise.allSettled(
    [1, 2].map(() => client.call(Follow.promote, {}, "write")),
  );
  const reasons = answers.flatMap(({ reason }) => (reason === undefined ? [] : [reason.message]));
  assert.deepEqual(reasons, [FOLLOW_ERRORS.notFollowing.text]);
  return answers.find(({ status }) => status === "fulfilled").value;
}

describe("a cluster that is lost", { timeout: 120_000 + LOSSES * 60_000 }, () => {
  it("loses nothing that is older than its standby says", async (context) => {
    const random = new Prng(SEED);
    let current = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
    let lostMax = 0;
    let lostMsMax = 0;
    try {
      for (let round = 0; round < LOSSES; round++) {
        const standby = await startStandby(current, { kind: "quorate", flags: STABLE });
        const [from, to] = [current, standby].map(clientOf);
        const lost = current;
        current = standby;
        try {
          await until("the standby is up to date", 60_000, async () => {
            const { lagMs } = await followStatus(to);
            return lagMs >= 0 && lagMs < 1_000;
          });
          const writing = writeAll(from, round);
          await sleep(random.between(100, 1_500));
          await lost.member(0).stop("SIGKILL");
          const acknowledged = await writing;
          const { asOfUnixMs } = await promoteTwice(to);
          const { rows } = await to.kv.getAll({ prefix: `${round}/` });
          const kept = new Set(rows.map(({ keyText }) => keyText));
          const missing = acknowledged.filter(({ key }) => !kept.has(key));
          const older = missing.filter(({ atMs }) => atMs < asOfUnixMs);
          assert.deepEqual(older, [], `seed ${SEED}, as of ${asOfUnixMs}`);
          const [first] = missing;
          const last = acknowledged.at(-1);
          lostMax = Math.max(lostMax, missing.length);
          if (first !== undefined) lostMsMax = Math.max(lostMsMax, last.atMs - first.atMs);
        } finally {
          from.close();
          to.close();
          await lost.stop();
        }
      }
    } finally {
      await current.stop();
    }
    context.diagnostic(
      `${LOSSES} clusters lost, ${lostMax} writes of ${lostMsMax} ms at most with one`,
    );
  });
});
