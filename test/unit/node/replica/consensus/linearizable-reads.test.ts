import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type ReadFailure,
  LinearizableReads,
} from "../../../../../node/replica/consensus/linearizable-reads.ts";

const TIMEOUT_MS = 1000;

/** Repeats the read each time it fails. */
function persistent(reads: LinearizableReads, failures: ReadFailure[], now: () => number): void {
  reads.add(
    {
      onReadable: () => {},
      onReadFailure: (failure) => {
        failures.push(failure);
        if (failures.length > 100) throw new Error("repeated reads fail without end");
        if (failure !== "stopped") persistent(reads, failures, now);
      },
    },
    now(),
  );
}

describe("reads that no quorum can confirm", () => {
  it("fail once per timeout, even if they are repeated at once", () => {
    const reads = new LinearizableReads(TIMEOUT_MS);
    const failures: ReadFailure[] = [];
    let now = 0;
    persistent(reads, failures, () => now);
    for (let round = 1; round <= 3; round++) {
      now += TIMEOUT_MS;
      reads.expire(now);
      assert.equal(failures.length, round);
      reads.expire(now);
      assert.equal(failures.length, round, "the repeated read has its own timeout");
    }
    assert.equal(reads.waitingCount, 1);
    reads.stop();
    assert.deepEqual(failures, ["timedOut", "timedOut", "timedOut", "stopped"]);
  });
});
