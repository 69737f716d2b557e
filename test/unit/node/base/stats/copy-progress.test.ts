import assert from "node:assert/strict";
import { it } from "node:test";
import { CopyProgress } from "../../../../../node/base/stats/copy-progress.ts";

it("a snapshot advances until it pauses for a minute or fails, and the next one starts over", () => {
  const copy = new CopyProgress(0);
  copy.onSnapshotBegun(1_000);
  assert.equal(copy.report(1_000), null);
  copy.onSnapshotAdvanced(2_000);
  assert.deepEqual(copy.report(61_000), { stage: "snapshot", ageMs: 60_000 });
  assert.equal(copy.report(62_000), null);
  copy.onSnapshotAdvanced(70_000, 600_000);
  assert.equal(copy.report(600_000)?.stage, "snapshot");
  copy.onSnapshotEnded(600_000, false);
  assert.equal(copy.report(600_000), null);
  copy.onSnapshotBegun(700_000);
  copy.onSnapshotEnded(701_000, true);
  assert.deepEqual(copy.report(702_000), { stage: "log", ageMs: 2_000 });
});

it("the log advances while the member applies entries, and does not fall behind", () => {
  const copy = new CopyProgress(0);
  copy.onApplied(10, false, 1_000);
  copy.onApplied(10, false, 2_000);
  assert.equal(copy.report(2_000), null);
  copy.onApplied(11, false, 3_000);
  assert.deepEqual(copy.report(4_000), { stage: "log", ageMs: 4_000 });
  copy.onApplied(12, true, 63_000);
  assert.equal(copy.report(63_000), null);
});
