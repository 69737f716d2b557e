/** The repair of NOSPACE and the history that `server.autoCompaction` keeps. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, lineageOf, settled } from "./settled.ts";
import { discardHistoryAsTold, fillWithHistory } from "./theme-history.ts";

type AutoCompaction = NonNullable<NonNullable<QuorateClusterSpec["server"]>["autoCompaction"]>;

function keeping(autoCompaction: AutoCompaction, act: (sandbox: Sandbox) => Promise<void>) {
  return settled(5, act, { replicas: 1, server: { autoCompaction } });
}

/** Returns the revision afterward. */
function write(sandbox: Sandbox, count: number): number {
  const lineage = lineageOf(sandbox);
  for (let id = 0; id < count; id++)
    lineage.propose({ kind: "write", id }, sandbox.world.running(lineage));
  return lineage.entries.length;
}

function compactions({ actions }: Sandbox): number[] {
  return actions.flatMap((action) => (action.kind === "compact" ? action.revision : []));
}

const repaired = ({ time, world }: Sandbox, minutes = 2): Promise<void> =>
  time.until("the alarm has ended", minutes * MINUTE, () => world.alarms.size === 0);
const stalled = (sandbox: Sandbox): Promise<void> =>
  sandbox.time.until("stalled", 2 * MINUTE, () => sandbox.condition("Stalled") === "True");

describe("the repair of NOSPACE", () => {
  for (const retention of ["5m", "300s"])
    it(`discards all history with the default retention, written as ${retention}`, () =>
      keeping({ retention }, async (sandbox) => {
        const revision = write(sandbox, 10);
        fillWithHistory(sandbox, revision);
        await repaired(sandbox);
        assert.deepEqual(compactions(sandbox), [revision]);
      }));

  for (const autoCompaction of [
    { retention: "0" },
    { retention: "0s" },
    { mode: "Revision", retention: "0" },
    { mode: "Revision", retention: "1000" },
  ] as const)
    it(`keeps all history for ${JSON.stringify(autoCompaction)}, until the user runs its command`, () =>
      keeping(autoCompaction, async (sandbox) => {
        const revision = write(sandbox, 10);
        fillWithHistory(sandbox, revision);
        await stalled(sandbox);
        write(sandbox, 1);
        await sandbox.time.run(2 * MINUTE);
        assert.deepEqual(compactions(sandbox), []);
        assert.doesNotMatch(conditionOf(sandbox, "Stalled"), /live data fills/);
        assert.ok(discardHistoryAsTold(sandbox));
        await repaired(sandbox);
      }));

  it("defragments even if it must not compact", () =>
    keeping({ retention: "0" }, async (sandbox) => {
      fillWithHistory(sandbox, write(sandbox, 10));
      for (const id of sandbox.world.sizes.keys()) sandbox.world.sizes.set(id, 98);
      await repaired(sandbox);
      assert.deepEqual(compactions(sandbox), []);
    }));

  it("compacts up to a number of revisions, and does not stall if that is enough", () =>
    keeping({ mode: "Revision", retention: "20" }, async (sandbox) => {
      const old = write(sandbox, 10);
      write(sandbox, 20);
      fillWithHistory(sandbox, old);
      await repaired(sandbox);
      assert.deepEqual(compactions(sandbox), [old]);
    }));

  it("compacts up to a period, and does not stall if that is enough", () =>
    keeping({ retention: "10m" }, async (sandbox) => {
      const old = write(sandbox, 10);
      await sandbox.time.run(4 * MINUTE);
      write(sandbox, 10);
      await sandbox.time.run(8 * MINUTE);
      fillWithHistory(sandbox, old);
      await repaired(sandbox);
      assert.deepEqual(compactions(sandbox), [old]);
    }));

  it("stalls until the history is older than the period, and then ends by itself", () =>
    keeping({ retention: "10m" }, async (sandbox) => {
      const revision = write(sandbox, 10);
      fillWithHistory(sandbox, revision);
      await stalled(sandbox);
      await sandbox.time.run(8 * MINUTE);
      assert.ok(compactions(sandbox).every((each) => each <= revision - 10));
      await repaired(sandbox, 5);
    }));
});
