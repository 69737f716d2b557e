/** Whether the sweep passes must not depend on the timing of background work. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Coverage } from "../../../process/sweep/coverage.ts";
import type { Outcome } from "../../../process/sweep/job.ts";
import { nameOf, parseCase, planCases, sitesOf } from "../../../process/sweep/plan.ts";
import { type Call, parseTrace } from "../../../process/sweep/trace.ts";

const RENAME = parseCase("log-release:rename:rare:2:EIO");
const { phase } = RENAME;

/** Each call is `NAME FILE`. */
function run(...calls: string[]): Call[] {
  const lines = calls.map((call) => `${call.replace(" ", "\t")}\tdone\t1\t3\t0\t0\t0\n`);
  return parseTrace(Buffer.from(lines.join("")));
}

function missed(...calls: string[]): Outcome {
  return { hasFired: false, calls: run(...calls), failure: null };
}

describe("a fault of the sweep that has not fired", () => {
  it("moves to a site that all runs have, and counts only once it fires there", () => {
    const coverage = new Coverage(phase, [run("rename rare", "rename usual")]);
    coverage.add(RENAME, missed("rename usual"));
    const substitute = parseCase("log-release:rename:usual:1:EIO");
    assert.deepEqual(coverage.substitutes([RENAME]), [substitute]);
    assert.deepEqual(coverage.missedPairs([RENAME]), ["log-release:rename"]);
    coverage.add(substitute, { ...missed("rename usual"), hasFired: true });
    assert.deepEqual(coverage.substitutes([RENAME]), []);
    assert.deepEqual(coverage.missedPairs([RENAME]), []);
    assert.deepEqual(coverage.fired, [substitute]);
  });

  it("fails the sweep if the phase needs such a call", () => {
    const coverage = new Coverage(phase, [run("rename rare")]);
    coverage.add(RENAME, missed());
    assert.deepEqual(coverage.missedPairs([RENAME]), ["log-release:rename"]);
  });

  it("fails the sweep for another kind of call only if all runs make it", () => {
    const stat = parseCase("log-release:stat:rare:1:EIO");
    const coverage = new Coverage(phase, [run("stat rare")]);
    coverage.add(stat, missed("stat rare"));
    assert.deepEqual(coverage.missedPairs([stat]), ["log-release:stat"]);
    coverage.add(stat, missed());
    assert.deepEqual(coverage.missedPairs([stat]), []);
    assert.deepEqual(coverage.fired, []);
  });
});

describe("the plan of the sweep", () => {
  it("does not depend on the order of the calls", () => {
    const calls = run("write a", "rename a", "sync a", "rename b");
    const plan = (order: Call[]): string[] =>
      planCases(sitesOf(phase, [order]), "part", 0).map(nameOf);
    assert.deepEqual(plan(calls.toReversed()).toSorted(), plan(calls).toSorted());
  });
});
