import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseTime, timeText, span } from "../../../../src/base/time-text.ts";

describe("a time in a flag", () => {
  it("is accepted in the ways in which it is usually written", () => {
    const same = [
      "2026-12-19T10:14:59Z",
      "2026-12-19t10:14:59z",
      "2026-12-19 10:14:59 UTC",
      "2026-12-19T11:14:59+01:00",
      "2026-12-19 11:14:59 +0100",
      "2026-12-18T22:44:59-11:30",
      " 2026-12-19T10:14:59.000Z ",
    ];
    for (const text of same)
      assert.equal(parseTime("--to-time", text), Date.UTC(2026, 11, 19, 10, 14, 59), text);
    assert.equal(parseTime("--to-time", "2026-12-19T10:14Z"), Date.UTC(2026, 11, 19, 10, 14));
    assert.equal(parseTime("--to-time", "2026-12-19T10:14:59.25Z") % 1000, 250);
  });

  it("is rejected with an example if it has no zone or is not a time", () => {
    const example = /write it as 2026-12-19T10:14:59Z, or with another offset as/;
    for (const text of ["2026-12-19T10:14:59", "2026-12-19 10:14"])
      assert.throws(
        () => parseTime("--to-time", text),
        /^QuorateError: --to-time=.* has no time zone/,
      );
    const others = [
      "",
      "yesterday",
      "10:14",
      "1766139299",
      "2026-02-30T00:00Z",
      "2026-12-19T25:00Z",
    ];
    for (const text of [
      ...others,
      "2026-12-19",
      "19.12.2026 10:14Z",
      "2026-12-19T10:14:59+99:00",
    ]) {
      assert.throws(() => parseTime("--to-time", text), { code: "configuration" }, text);
      assert.throws(() => parseTime("--to-time", text), /is not a time/, text);
      assert.throws(() => parseTime("--to-time", text), example, text);
    }
  });

  it("is printed so that it is accepted again", () => {
    const text = timeText(Date.UTC(2026, 11, 19, 10, 14, 59, 999));
    assert.equal(text, "2026-12-19T10:14:59Z");
    assert.equal(parseTime("--to-time", text), Date.UTC(2026, 11, 19, 10, 14, 59));
  });
});

it("a measured duration is rounded to the unit that suits it", () => {
  const durations = [-1, 0.25, 4.54, 38.4, 999.6, 1_940, 9_960, 119_000, 600_000, 7.2e6, 2.6e8];
  assert.equal(
    durations.map(span).join(", "),
    "0 ms, 0.25 ms, 4.5 ms, 38 ms, 1 s, 1.9 s, 10 s, 119 s, 10 min, 2 h, 3 days",
  );
});
