import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Observation,
  findCondition,
  setConditions,
  type Reason,
} from "../../../../operator/api/conditions.ts";

const EARLY = "2020-01-01T00:00:00Z";
const LATE = "2020-01-01T00:01:00Z";

function observe(
  type: string,
  status: Observation["status"],
  reason = "None",
): Observation<string> {
  return { type, status, reason: reason as Reason, message: `${type} is ${status}` };
}

describe("setConditions", () => {
  it("sets all conditions the first time, with the generation and the time", () => {
    const types = ["Ready", "Available", "Stalled"] as const;
    const observations = types.map((type) => observe(type, "Unknown"));
    const conditions = setConditions(undefined, observations, 7, EARLY);
    assert.deepEqual(
      conditions.map(({ type }) => type),
      types,
    );
    for (const condition of conditions) {
      assert.equal(condition.observedGeneration, 7);
      assert.equal(condition.lastTransitionTime, EARLY);
    }
  });

  it("keeps the transition time while the status is the same", () => {
    const first = setConditions(undefined, [observe("Ready", "False", "Starting")], 1, EARLY);
    const second = setConditions(first, [observe("Ready", "False", "Rolling")], 2, LATE);
    const [ready] = second;
    assert.equal(ready?.lastTransitionTime, EARLY);
    assert.equal(ready?.reason, "Rolling");
    assert.equal(ready?.observedGeneration, 2);
    const third = setConditions(second, [observe("Ready", "True")], 2, LATE);
    assert.equal(third[0]?.lastTransitionTime, LATE);
  });

  it("returns an equal list for equal observations, so that nothing is written", () => {
    const observations = [observe("Ready", "True"), observe("Stalled", "False")];
    const first = setConditions(undefined, observations, 3, EARLY);
    assert.deepEqual(setConditions(first, observations, 3, LATE), first);
  });

  it("keeps conditions that were not observed, after the others", () => {
    const first = setConditions(undefined, [observe("Foreign", "True")], 1, EARLY);
    const second = setConditions(first, [observe("Ready", "True")], 2, LATE);
    assert.deepEqual(
      second.map(({ type, observedGeneration }) => [type, observedGeneration]),
      [
        ["Ready", 2],
        ["Foreign", 1],
      ],
    );
  });

  it("truncates a long message, and throws for an invalid reason", () => {
    const long = { ...observe("Ready", "True"), message: "é".repeat(40_000) };
    const [cut] = setConditions(undefined, [long], 1, EARLY);
    assert.equal(cut?.message.length, 32_768);
    assert.ok(cut.message.endsWith("é…"));
    for (const reason of ["", "not a word", "3"])
      assert.throws(
        () => setConditions(undefined, [observe("Ready", "True", reason)], 1, EARLY),
        /invalid reason/,
      );
  });

  it("finds a condition by its type", () => {
    const conditions = setConditions(
      undefined,
      [observe("A", "True"), observe("B", "Unknown")],
      1,
      EARLY,
    );
    assert.equal(findCondition(conditions, "B")?.status, "Unknown");
    assert.equal(findCondition(undefined, "B"), null);
  });
});
