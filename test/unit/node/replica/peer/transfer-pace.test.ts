import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { describe, it, type TestContext } from "node:test";
import timers from "node:timers/promises";
import { TransferPace } from "../../../../../node/replica/peer/transfer-pace.ts";

/** What happens while the sender works on a chunk, during the iteration that it gives to others, and while it sleeps. */
interface Round {
  readonly waitsBeforeMs?: number;
  readonly worksMs?: number;
  readonly waitsMs?: number;
  readonly waitsAsleepMs?: number;
}

/** Returns the rows and the sleep after each round. */
async function paceOf(context: TestContext, ...rounds: Round[]): Promise<number[][]> {
  let [nowMs, runQueueMs, sleptMs] = [1_000, 500, 0];
  let round: Round = {};
  const wait = (ms = 0): void => {
    nowMs += ms;
    runQueueMs += ms;
  };
  context.mock.method(performance, "now", () => nowMs);
  context.mock.method(timers, "setTimeout", async (ms: number) => {
    sleptMs = ms;
    wait(round.waitsAsleepMs);
  });
  syncBuiltinESMExports();
  const pace = new TransferPace(() => runQueueMs);
  const results: number[][] = [];
  for (round of rounds) {
    sleptMs = 0;
    wait(round.waitsBeforeMs);
    const paused = pace.pause();
    nowMs += round.worksMs ?? 0;
    wait(round.waitsMs);
    await paused;
    results.push([pace.rows, sleptMs]);
  }
  context.mock.restoreAll();
  syncBuiltinESMExports();
  return results;
}

describe("the pace of a snapshot transfer", () => {
  it("has short reads and no sleep on a machine with an idle processor", async (context) => {
    assert.deepEqual(await paceOf(context, { worksMs: 0.5 }), [[100, 0]]);
  });

  it("reads more while the member is busy, up to a limit, and never sleeps then", async (context) => {
    const rounds = [{ worksMs: 5, waitsMs: 10 }, { worksMs: 60_000 }, {}];
    assert.deepEqual(await paceOf(context, ...rounds), [
      [500, 0],
      [2_000, 0],
      [100, 0],
    ]);
  });

  it("sleeps once for each wait for a processor, and then reads more, up to a limit", async (context) => {
    const rounds = [{ waitsMs: 4, waitsAsleepMs: 5 }, {}, { waitsBeforeMs: 60_000 }];
    assert.deepEqual(await paceOf(context, ...rounds), [
      [400, 8],
      [100, 0],
      [2_000, 30],
    ]);
  });

  it("reads on if the wait for a processor is not a number", async (context) => {
    assert.deepEqual(await paceOf(context, { waitsMs: Number.NaN }), [[100, 0]]);
  });

  it("adds up waits that are too short for a timer", async (context) => {
    assert.deepEqual(await paceOf(context, { waitsMs: 0.75 }, { waitsBeforeMs: 0.75 }), [
      [100, 0],
      [100, 3],
    ]);
  });
});
