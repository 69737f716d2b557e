/** The rules of `doctor` for members that stand still, for leases that pile up, and for the effect of a lost member. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import { findStandstills, type Position } from "../../../../src/reports/doctor/progress.ts";
import { evidence, found, healthy, vitalsOf } from "./doctor-evidence.ts";

const at = (committedIndex: number, appliedIndex: number, revision: number): Position => ({
  committedIndex,
  appliedIndex,
  revision,
});

/** The member a is at entry 9 and revision 7. The member b gives these answers, and then repeats the last one. */
async function verdictOf(first: Position, ...later: (Position | null)[]): Promise<string[]> {
  const answers = later.length === 0 ? [first] : later;
  const look = async () => (answers.length > 1 ? answers.shift() : answers[0]) ?? null;
  const gaps: string[] = [];
  const leader = { member: healthy("a"), first: at(9, 9, 7), look: async () => at(10, 10, 8) };
  const standstills = await findStandstills([leader, { member: healthy("b"), first, look }], gaps);
  return [...found([], { standstills }), ...gaps];
}

describe("a member", { concurrency: true }, () => {
  it("that leaves committed entries unapplied is a problem", async () => {
    assert.deepEqual(await verdictOf(at(9, 8, 7)), ["problem behind b"]);
  });

  it("that applies entries without their changes is a problem", async () => {
    assert.deepEqual(await verdictOf(at(9, 9, 6), at(12, 12, 6)), ["problem behind b"]);
  });

  it("that gets no entries is a warning", async () => {
    assert.deepEqual(await verdictOf(at(8, 8, 6)), ["warning behind b"]);
  });

  it("that is up to date or advances is in order", async () => {
    assert.deepEqual(await verdictOf(at(9, 9, 7)), []);
    assert.deepEqual(await verdictOf(at(9, 5, 3), at(9, 5, 3), at(9, 6, 3)), []);
  });

  it("that has the majority's revision is in order, although another has a higher one", async () => {
    const all = Object.entries({ a: 7, b: 7, c: 8 }).map(([name, revision]) => {
      const first = at(9, 9, revision);
      return { member: healthy(name), first, look: async () => first };
    });
    assert.deepEqual(await findStandstills(all, []), []);
  });

  it("that does not answer again is a gap", async () => {
    assert.match((await verdictOf(at(9, 8, 7), null)).join(), /^Could not tell whether b applies/);
  });
});

it("a slow disk explains a standstill, unless it is known only from metrics since the start", () => {
  const slow = healthy("a", { usualWrite: { ms: 30, samples: 32 } });
  const standstills = [{ member: "a", entries: 1, revisions: 0, hasEntries: true }];
  assert.deepEqual(found([], { members: [slow], standstills }), ["warning slowDisk a"]);
  assert.deepEqual(found([], { members: [{ ...slow, vitals: null }], standstills }), [
    "problem behind a",
    "warning slowDisk a",
  ]);
});

it("many leases without keys are a warning", () => {
  const withLeases = (emptyLeases: number) => ({
    members: [{ ...healthy("a"), vitals: { ...vitalsOf("a"), emptyLeases } }],
  });
  assert.deepEqual(found([], withLeases(9_999)), []);
  assert.deepEqual(found([], withLeases(10_000)), ["warning emptyLeases -"]);
});

it("only a cluster with a leader is said to tolerate one failure less", () => {
  const down = {
    ...healthy("c"),
    silence: "ECONNREFUSED",
    status: null,
    readings: null,
    vitals: null,
  };
  for (const hasLeader of [true, false]) {
    const a = healthy("a");
    const members = [{ ...a, status: a.status && { ...a.status, hasLeader } }, down];
    const finding = judge(evidence([], { members })).findings.find(({ kind }) => kind === "down");
    assert.equal(finding?.effect.includes("tolerates"), hasLeader);
  }
});
