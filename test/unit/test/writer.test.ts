import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Attempt, type Seen, violationsOf } from "../../support/writer.ts";

const attempt = (outcome: Attempt["outcome"]): Attempt => ({ lane: 0, value: "v", outcome });
const seen = (keyText: string, modRevision: number): Seen => ({
  keyText,
  text: "v",
  modRevision,
  version: 1,
});
const ATTEMPTS = new Map([
  ["a", attempt(2)],
  ["b", attempt(3)],
  ["open", attempt("unknown")],
  ["failed", attempt("rejected")],
]);
const [A, B, OPEN] = [seen("a", 2), seen("b", 3), seen("open", 4)];

/** By the violation: the stored keys, and the events if they differ. */
const CASES: Readonly<Record<string, readonly [Seen[], Seen[]?]>> = {
  "b was acknowledged at 3 and is lost": [[A]],
  "b was acknowledged at 3, but has revision 4": [[A, seen("b", 4)]],
  "b has another value": [[A, { ...B, text: "w" }]],
  "open was written 2 times": [[A, B, { ...OPEN, version: 2 }]],
  "failed was rejected, but written": [[A, B, seen("failed", 4)]],
  "other was never sent": [[A, B, seen("other", 4)]],
  "b was deleted": [
    [A, B],
    [A, { ...B, version: 0 }],
  ],
  "a has no event": [[A, B], [B]],
  "b has several events": [
    [A, B],
    [A, B, B],
  ],
  "event 2 came after 3": [
    [A, B],
    [B, A],
  ],
  "open has an event, but is not stored": [
    [A, B],
    [A, B, OPEN],
  ],
};

describe("violationsOf", () => {
  it("accepts either outcome of a write without a response", () => {
    for (const rows of [
      [A, B],
      [A, B, OPEN],
    ])
      assert.deepEqual(violationsOf(ATTEMPTS, rows, rows), []);
  });

  for (const [violation, [rows, events = rows]] of Object.entries(CASES))
    it(`finds that ${violation}`, () => {
      assert.deepEqual(violationsOf(ATTEMPTS, rows, events), [violation]);
    });

  it("finds writes of one lane in the wrong order", () => {
    const reversed = new Map([...ATTEMPTS].toReversed());
    assert.deepEqual(violationsOf(reversed, [A, B], [A, B]), ["a precedes an earlier write"]);
  });
});
