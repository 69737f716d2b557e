import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { durationMs, parseDuration } from "../../../../src/process/duration.ts";

describe("a duration", () => {
  it("is read as Go reads it", () => {
    const cases: readonly [string, number | null][] = [
      ["0", 0],
      ["1s", 1000],
      ["300ms", 300],
      ["1.5h", 5_400_000],
      ["2h45m", 9_900_000],
      ["1h15m30.918s", 4_530_918],
      [".5s", 500],
      ["1.s", 1000],
      ["100us", 0.1],
      ["100\u00b5s", 0.1],
      ["100\u03bcs", 0.1],
      ["-1.5h", -5_400_000],
      ["+5s", 5000],
      ["1h2m3s4ms", 3_723_004],
      ["1 s", null],
      ["", null],
      ["3", null],
      ["-", null],
      ["s", null],
      [".", null],
      [".s", null],
      ["1d", null],
      ["1s ", null],
      ["--1s", null],
    ];
    for (const [text, expected] of cases) {
      const value = parseDuration(text);
      if (expected === null || value === null) assert.equal(value, expected, text);
      else assert.ok(Math.abs(value - expected) < 1e-6, `${text}: ${value}`);
    }
  });

  it("that was checked before must be valid", () => {
    assert.throws(() => durationMs("5"), /invalid duration "5"/);
    assert.equal(durationMs("2s"), 2000);
  });
});
