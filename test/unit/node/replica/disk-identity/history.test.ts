import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  buildHistory,
  compareHistories,
  completeHistory,
  hasReplaced,
} from "../../../../../node/replica/disk-identity/history.ts";

/** `text` is like "1 2a 2a 3b": the term and the leadership of each entry. A "|" follows the committed ones. */
function logOf(text: string) {
  const words = text.split(" ");
  const entries = words.filter((word) => word !== "|");
  const history = [...new Set(entries)].map((entry) => ({
    term: Number.parseInt(entry),
    start: entries.indexOf(entry) + 1,
    id: BigInt(entry.codePointAt(1) ?? 0),
  }));
  return { history, followed: history, lastIndex: entries.length, commit: words.indexOf("|") };
}

describe("two histories", () => {
  for (const [kinship, why, one, other] of [
    ["shared", "one is behind", "1 2a |", "1 2a 2a 3b |"],
    ["shared", "one is empty", "1 |", "1 2 2 |"],
    ["shared", "one ends with entries of a deposed leader", "1 2a | 2a 2a", "1 2a 3b |"],
    ["shared", "neither end is committed", "1 2a | 3b", "1 2a | 4c"],
    ["different", "a term had two leaders", "1 2a | 3b", "1 2a | 3c"],
    ["different", "committed entries differ", "1 2 2 |", "1 2 3 |"],
    ["different", "a new leader lacks a committed entry", "1 2a 2a 2a |", "1 2a | 3b"],
    ["different", "a term began elsewhere", "1 2 3 3 |", "1 2 2 3 |"],
    ["unknown", "an earlier release wrote one", "1 2 2 |", "1 2a 2a |"],
  ] as const)
    it(`are ${kinship} if ${why}`, () => {
      assert.equal(compareHistories(logOf(one), logOf(other)), kinship);
      assert.equal(compareHistories(logOf(other), logOf(one)), kinship);
    });
});

describe("a member that was seen at index 3 in term 3", () => {
  const seen = { run: 1, runId: 1n, term: 3, index: 3 };
  for (const [isReplaced, why, own, witness] of [
    [true, "its entry has another term", "1 2a 4b 4b |", "1 2a 2a |"],
    [true, "its entry has another leader", "1 2a 3b 3b |", "1 2a 3c |"],
    [false, "the logs branch later", "1 2a 2a 2a |", "1 2a 2a 3b |"],
    [false, "the witness has not committed its entry", "1 2a 3b |", "1 2a | 2a"],
    [false, "the witness has written its entry since", "1 2a 3b |", "1 2a 4c |"],
    [false, "an ID is missing", "1 2a 3 |", "1 2a 3b |"],
  ] as const)
    it(`has ${isReplaced ? "" : "not "}replaced that entry if ${why}`, () => {
      assert.equal(hasReplaced(logOf(own), logOf(witness), seen), isReplaced);
    });
});

describe("a log that ends without an ID", () => {
  for (const [kinship, why, log, followed, other] of [
    ["shared", "a crash came before the ID was saved", "1 2a 3 |", "1 2a", "1 2a 3b 3b |"],
    [
      "shared",
      "it is catching up on an earlier release's entries",
      "1 2 |",
      "1 2 2 3b",
      "1 2 2 3b |",
    ],
    ["unknown", "it has followed an earlier release since", "1 2a 3 |", "1 2a 3", "1 2a 3b |"],
    ["unknown", "the other one has", "1 2a 3 |", "1 2a", "1 2a 3 4c |"],
    ["unknown", "it has followed another leader of a term", "1 2 |", "1 2 3a 4x", "1 2 3a 4b |"],
  ] as const)
    it(`is ${kinship} if ${why}`, () => {
      const one = { ...logOf(log), followed: logOf(followed).history };
      assert.equal(compareHistories(one, logOf(other)), kinship);
      assert.equal(compareHistories(logOf(other), one), kinship);
    });
});

describe("the history of a log", () => {
  const of = (terms: (number | null)[], ...sources: string[]) =>
    buildHistory(
      { lastIndex: terms.length, termAt: (index) => terms[index - 1] ?? null },
      sources.map((text) => logOf(text).history),
    );

  it("takes released terms and IDs from its sources, and drops what was replaced or has not arrived", () => {
    const history = of([null, null, null, null, 4], "1 2a 2a 3b", "1 2 2 4c 4c 5d");
    assert.deepEqual(history, logOf("1 2a 2a 4c 4c").history);
  });

  it("claims nothing about entries that a snapshot has skipped", () => {
    assert.deepEqual(of([null, null, null, 5, 5], "1 2a"), [{ term: 5, start: 4, id: 0n }]);
  });

  it("gets a missed ID only from a peer that shares a later leadership", () => {
    const { history } = logOf("1 2 3b");
    assert.deepEqual(completeHistory(history, logOf("1 2a 3b").history), logOf("1 2a 3b").history);
    assert.equal(completeHistory(history, logOf("1 2a").history), history);
  });

  it("keeps the newest leaderships", () => {
    const history = of(Array.from({ length: 100 }, (_, at) => at + 1));
    assert.deepEqual([history.length, history.at(-1)?.term], [32, 100]);
  });
});
