/** The one answer that an archive and a folder of backups give to "what is newest". */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Candidate,
  type Findings,
  chooseNewest,
} from "../../../../src/backup/newest-state.ts";
import { type Note, continuedIn } from "../../../../src/backup/succession.ts";
import { decodeResult, encodeResult } from "../../../../src/backup/transfer/result.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const msAt = (minute: number): number => NOON + minute * 60_000;

function archived(clusterID: string, minute: number, revision: number, more = {}): Candidate {
  return { clusterID, time: new Date(msAt(minute)).toISOString(), revision, ...more };
}

function backup(clusterID: string, minute: number, revision: number, more = {}): Candidate {
  return archived(clusterID, minute, revision, { key: `${clusterID}/snapshot.db`, ...more });
}

function folder(candidates: readonly Candidate[], ...notes: readonly Note[]): Findings {
  const newest = candidates.length === 1 ? (candidates[0] ?? null) : null;
  return { newest, candidates, continued: continuedIn(notes) };
}

/** Returns the chosen states, such as "a" for an archive and "a/snapshot.db" for a backup. */
function chosen(...folders: readonly Findings[]): string[] {
  const choice = chooseNewest(folders);
  assert.deepEqual(chooseNewest(folders.toReversed()), choice);
  if (choice.kind === "nothing") return [];
  const states = choice.kind === "found" ? [choice.newest] : choice.candidates;
  return states.map(({ clusterID, key }) => key ?? clusterID);
}

describe("the newest state of an archive and of backups", () => {
  it("is none only if neither has one", () => {
    assert.deepEqual(chosen(folder([]), folder([])), []);
    assert.deepEqual(chosen(folder([]), { ...folder([]), newest: backup("a", 0, 9) }), [
      "a/snapshot.db",
    ]);
  });

  it("goes by revision within one history, whatever the clocks say", () => {
    assert.deepEqual(chosen(folder([archived("a", 0, 51)]), folder([backup("a", 99, 1)])), ["a"]);
    assert.deepEqual(chosen(folder([archived("a", 99, 1)]), folder([backup("a", 0, 51)])), [
      "a/snapshot.db",
    ]);
  });

  it("is the archive's if its notes explain the unrelated backups", () => {
    const backups = folder([backup("a", 0, 400, { isLeftBehind: true }), backup("e", 9, 1)]);
    const notes = ["a", "e"].map((name): Note => ({ name, fate: "restored", untilMs: msAt(10) }));
    assert.deepEqual(chosen(folder([archived("c", 20, 9e9)], ...notes), backups), ["c"]);
    assert.equal(chosen(folder([archived("c", 20, 9e9)]), backups).length, 2);
  });

  it("is not that of an empty start, although its revision is higher", () => {
    const earlier = folder([backup("a", 0, 9)]);
    assert.deepEqual(chosen(folder([archived("b", 9, 20)]), earlier), ["b"]);
    assert.equal(chosen(folder([archived("b", 9, 20, { beganEmpty: true })]), earlier).length, 2);
    assert.equal(chosen(folder([archived("b", 9, 2)]), earlier).length, 2);
  });

  it("is not that of a successor in the other folder if the predecessor has gone on", () => {
    const note: Note = { name: "a", fate: "restored", untilMs: msAt(10) };
    const staging = folder([archived("b", 99, 9e9)], note);
    assert.deepEqual(chosen(staging, folder([backup("a", 9, 400)])), ["b"]);
    assert.deepEqual(chosen(staging, folder([backup("a", 90, 400)])), ["b", "a/snapshot.db"]);
  });

  it("does not pass over a state that is a moment later than a dismissed one", () => {
    const dismissal: Note = { name: "a", fate: "replaced", untilMs: msAt(5), revision: 9 };
    const backups = folder([backup("b", 9, 2)], dismissal);
    assert.deepEqual(chosen(folder([archived("a", 4, 8)]), backups), ["b/snapshot.db"]);
    assert.deepEqual(chosen(folder([archived("a", 5.05, 10)]), backups), ["a", "b/snapshot.db"]);
  });

  it("leaves the choice between two histories with one ID to a person", () => {
    const twins = folder([archived("a", 0, 50), archived("a", 9, 20)]);
    assert.deepEqual(chosen(twins, folder([backup("a", 0, 40)])), ["a", "a"]);
  });

  it("understands the results of 0.4.0", () => {
    const old = (newest: Candidate): Findings => ({ newest, continued: [] });
    assert.deepEqual(chosen(old(archived("b", 9, 20)), old(backup("a", 0, 9))), ["b"]);
    assert.equal(chosen(old(archived("b", 9, 2)), old(backup("a", 0, 9))).length, 2);
  });

  it("fits into a termination message, and says what it has left out", () => {
    const skipped = Array.from({ length: 99 }, () => "s".repeat(200));
    const text = encodeResult({ kind: "newest", ...folder([backup("a", 0, 9)]), skipped });
    assert.ok(text.length < 4096);
    assert.match(text, /\d+ more were skipped/);
    const many = folder(skipped.map((_, at) => backup(`${at}`, at, 9)));
    assert.equal(decodeResult(encodeResult({ kind: "undecided", ...many }))?.kind, "failure");
  });
});
