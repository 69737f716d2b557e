import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { durationMs, parseDuration } from "../../../../src/process/duration.ts";

describe("parseDuration", () => {
  it("parses the formats of Go, which include those of the schemas", () => {
    const table: readonly (readonly [string, number])[] = [
      ["100ms", 100],
      ["1s", 1000],
      ["1.5s", 1500],
      ["5m", 300_000],
      ["1h30m", 5_400_000],
      ["1h2m3s4ms", 3_723_004],
      ["0s", 0],
      ["0", 0],
      ["-1.s", -1000],
      ["500us", 0.5],
    ];
    for (const [text, ms] of table) assert.equal(parseDuration(text), ms, text);
  });

  it("returns null for other text, and durationMs throws", () => {
    for (const text of ["", "5", "1d", "m", "1 s", "1s ", "--1s"])
      assert.equal(parseDuration(text), null, text);
    assert.throws(() => durationMs("5"), /invalid duration "5"/);
    assert.equal(durationMs("2s"), 2000);
  });
});
