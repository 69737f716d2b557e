import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PLAIN, parseFlags } from "../../../../src/process/flag-parser.ts";
import * as flag from "../../../../src/process/flag.ts";

const FLAGS = {
  output: flag.text(null, "where to write", { short: "o", placeholder: "FILE" }),
  follow: flag.boolean(false, "keep reading", { short: "f" }),
  limit: flag.integer(5, "keys", { min: 0, max: 9, zero: "default", formerNames: ["most"] }),
  wait: flag.duration("1m30s", "time to wait", { sign: "positive" }),
};

describe("parseFlags", () => {
  it("reads every spelling, and gives the other flags their defaults", () => {
    for (const line of ["-f -o x", "-fox", "-fo=x", "--follow=1 -output=x", "--output x -ftrue"]) {
      const { values } = parseFlags(FLAGS, line.split(" "));
      assert.deepEqual(values, { output: "x", follow: true, limit: 5, wait: 90_000 }, line);
    }
    const args = ["a", "--limit=0", "--most=3", "--", "-f"];
    const { values, operands } = parseFlags(FLAGS, args, { ...PLAIN, takesOperands: true });
    assert.deepEqual([values.output, values.limit, operands], [null, 5, ["a", "-f"]]);
  });

  it("says what to change", () => {
    for (const [line, message] of [
      ["--limti=1", "unknown flag --limti: did you mean --limit?"],
      ["--constructor", "unknown flag --constructor: see --help"],
      ["--output --follow", "--output needs a value: write --output=VALUE"],
      ["--follow false", "'false' is not a flag: flags are written --name=value"],
      ["--follow=", "--follow= must be true or false"],
      ["--most=10", "--limit=10 must be at most 9"],
      ["--wait=0s", "--wait=0s must be a duration such as 500ms, 10s or 2h"],
    ] as const)
      assert.throws(() => parseFlags(FLAGS, line.split(" ")), { message, code: "configuration" });
  });
});
