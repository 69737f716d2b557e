import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { vote } from "../../../../src/backup/transfer/comparison.ts";
import { type Testimony, compareHashes } from "../../../../src/base/witnesses.ts";
import "../../../support/seed.ts";

/** One letter for each member: its hash, in upper case for a witness. A dash is a member that gave no hash. */
function hashesOf(letters: string): Testimony<number>[] {
  return letters
    .split("")
    .map((letter, id) => ({
      id,
      hash: letter.toLowerCase().charCodeAt(0),
      isWitness: letter < "a",
    }))
    .filter(({ id }) => letters[id] !== "-");
}

describe("the vote on the members to copy", () => {
  const table: readonly [string, string, number[], boolean][] = [
    ["confirms nothing if all members agree, but none is a witness", "aaa", [0, 1, 2], false],
    ["confirms nothing if all others have copied one witness", "Bbb", [0, 1, 2], false],
    ["confirms the data if two witnesses agree", "AA-", [0, 1], true],
    ["confirms a copy with which two witnesses agree", "aAA--", [0, 1, 2], true],
    ["does not let a copy confirm its source", "Aa-", [0, 1], false],
    ["takes the last survivor, unconfirmed", "A--", [0], false],
    ["takes a single member, unconfirmed", "A", [0], false],
    ["names none if no member gives a hash", "---", [], false],
    ["passes over a member that is outvoted", "BAA", [1, 2], true],
    ["passes over a silent member, even if the others are no witnesses", "-Aa", [1, 2], false],
    ["takes the larger group, unconfirmed, if the origins are unknown", "baa", [1, 2], false],
    ["confirms nothing if a member and its copy differ from a witness", "BbA", [0, 1], false],
    ["prefers two witnesses to one witness and its two copies", "BAAbb", [1, 2], false],
    ["confirms nothing if two witnesses contradict two others", "AABB-", [0, 1], false],
  ];
  for (const [claim, letters, agreeing, isConfirmed] of table)
    it(claim, () => {
      const found = vote(hashesOf(letters), letters.length);
      assert.deepEqual([found.agreeing, found.isConfirmed], [agreeing, isConfirmed]);
    });

  const clusters = fc.array(fc.constantFrom(..."AaBbCc-".split("")), {
    minLength: 1,
    maxLength: 7,
  });

  it("never takes an outvoted member", async () => {
    await fc.assert(
      fc.property(clusters, (letters) => {
        const hashes = hashesOf(letters.join(""));
        const verdict = compareHashes(hashes, letters.length);
        const { agreeing } = vote(hashes, letters.length);
        return (
          verdict.kind !== "minority" || !verdict.divergent.some((id) => agreeing.includes(id))
        );
      }),
    );
  });

  it("never confirms the data of one odd member, even if every member has copied it", async () => {
    const steps = fc.array(fc.tuple(fc.nat(4), fc.nat(4)), { maxLength: 8 });
    const silent = fc.subarray([0, 1, 2, 3, 4]);
    await fc.assert(
      fc.property(fc.constantFrom(3, 5), fc.nat(4), steps, silent, (size, odd, copies, down) => {
        const letters = Array.from({ length: size }, (_, at): string => (at === odd ? "B" : "A"));
        for (const [from, to] of copies)
          if (from < size && to < size) letters[to] = letters[from]?.toLowerCase() ?? "";
        const answers = letters.map((letter, at) => (down.includes(at) ? "-" : letter));
        const { agreeing, isConfirmed } = vote(hashesOf(answers.join("")), size);
        const isRight = (letter = ""): boolean => letter.toLowerCase() === "a";
        return !isConfirmed || agreeing.every((at) => isRight(letters[at]));
      }),
      { numRuns: 2_000 },
    );
  });
});
