/**
 * Formats the output of `quorate ctl undo`, which brings keys back to an earlier revision. `UndoPlan` says what the command will
 * do, and `UndoResult` says what it did. Both are printed as JSON, or as the text that this file builds.
 */
import { timeText } from "../../../../src/base/time-text.ts";
import type { ShownKey } from "../../../../src/reports/report.ts";
import type { Action } from "../changes/compare.ts";
import {
  countOf,
  groupLines,
  type Groups,
  type KeyGroup,
  keysText,
  OUTCOME_TITLES,
  textOf,
  type Titles,
  writeCountOf,
} from "../changes/report.ts";
import type { Outcome } from "../changes/write.ts";

export interface ShownDeletion {
  readonly revision: number;
  readonly count: number;
  /** The deletion happened at or before this time; null if unknown. */
  readonly unixMs: number | null;
  /** The user and the cause of the deletion, as `history` shows them; null if unknown. */
  readonly by: string | null;
}

/** The deletions under a prefix that happened before the deletion that is undone. */
export interface EarlierDeletions {
  /** The number of deletions. */
  readonly count: number;
  /** The number of keys that they deleted together. */
  readonly keys: number;
  readonly first: ShownDeletion;
}

export interface MarkedObjects {
  readonly count: number;
  /** The key of the marked object that was written first. */
  readonly key: ShownKey;
  /** The last revision before that object was marked for deletion; null if the revision could not be read. */
  readonly unmarkedRevision: number | null;
}

export interface UndoPlan {
  /** The cluster's ID and endpoints. */
  readonly cluster: string;
  readonly key: ShownKey;
  readonly isPrefix: boolean;
  /** The revision to go back to. */
  readonly revision: number;
  /** The deletion that is undone; null if the user has named a revision or a time. */
  readonly deletion: ShownDeletion | null;
  /** The value of `--deletion`. Only the keys that were deleted at this revision come back. */
  readonly onlyDeletion: number | null;
  /** The value of `--written`. Only the writes of these revisions are taken back. */
  readonly onlyWritten: string | null;
  /**
   * The last ten deletions and the largest deletion, latest first, for the user to choose from. Empty unless there are several.
   */
  readonly deletions: readonly ShownDeletion[];
  /** An earlier deletion of more keys, which the user may have meant. */
  readonly largerDeletion: ShownDeletion | null;
  readonly earlierDeletions: EarlierDeletions | null;
  /** The first revision that was searched, if the store may have older deletions under the prefix. Otherwise null. */
  readonly searchedFrom: number | null;
  /** The keys, grouped by what `undo` will do with them. */
  readonly plan: Groups<Action>;
  /** The keys to recreate whose lease is still alive, so that they belong to a running client; null if there are none. */
  readonly withLiveLease: KeyGroup | null;
  /** The Kubernetes objects to be written that were already marked for deletion. */
  readonly marked: MarkedObjects | null;
  /** Null if the plan is complete. If a compaction removed the revision while it was read, the last key that the plan covers. */
  readonly cutAfter: ShownKey | null;
}

export interface UndoResult {
  readonly outcomes: Groups<Outcome>;
  /** Going back to this revision undoes the undo. */
  readonly revisionBefore: number;
  /** The file with the values that could not be written, in the format that `load` reads; null if there is no such file. */
  readonly savedFile: string | null;
}

const PLAN_TITLES: Titles<Action> = [
  ["recreate", "Recreate # deleted since then"],
  ["overwrite", "Overwrite # changed since then"],
  ["delete", "Delete # created since then"],
  ["keepChanged", "Keep # changed or recreated since then (see --overwrite)"],
  ["keepNew", "Keep # created since then (see --delete-new)"],
  ["keepLeased", "Keep # created since then with a lease, which may be a lock"],
  ["changedSince", "Keep # that another write has changed since"],
  ["leaseEnded", "Skip # whose lease has ended (see --drop-leases)"],
  ["lock", "Skip # of a lock or an election, which may have been released (see --retake-locks)"],
  ["leased", "Skip # whose lease is still alive"],
];

const LIVE_LEASE_TITLES: Titles<"withLiveLease"> = [
  [
    "withLiveLease",
    "Warning: this recreates # with a live lease, whose client may have released a lock (see --skip-leased)",
  ],
];

export function planText(report: UndoPlan): string {
  const { plan, withLiveLease, marked, cutAfter } = report;
  const same = countOf(plan, "same");
  return textOf([
    ...deletionLines(report),
    `Cluster ${report.cluster}`,
    planTitle(report),
    ...groupLines(PLAN_TITLES, plan).map((line) => `  ${line}`),
    same > 0 ? `  Leave ${keysText(same)} with the same value as then.` : null,
    ...groupLines(LIVE_LEASE_TITLES, withLiveLease === null ? {} : { withLiveLease }),
    marked && markedText(marked),
    cutAfter &&
      `The revision was compacted while it was read, so this plan lacks the keys after ${cutAfter.text}, and cannot be made again.`,
  ]);
}

function planTitle({ key, isPrefix, revision, onlyDeletion, onlyWritten }: UndoPlan): string {
  const name = `the ${isPrefix ? "prefix" : "key"} "${key.text}"`;
  if (onlyWritten !== null)
    return `Plan to undo the writes of revision ${onlyWritten} for ${name}:`;
  if (onlyDeletion !== null)
    return `Plan to undo the deletion at revision ${onlyDeletion} for ${name}:`;
  return `Plan to bring ${name} back to revision ${revision}:`;
}

export function resultText({ revision, plan, isPrefix }: UndoPlan, result: UndoResult): string {
  const done = countOf(result.outcomes, "done");
  const planned = writeCountOf(plan);
  // These flags make a second undo reverse this one. It has to overwrite the keys that this one overwrote, and to delete the keys
  // that this one recreated.
  const reversalFlags = [
    `--revision=${result.revisionBefore}`,
    ...(plan.overwrite ? ["--overwrite"] : []),
    ...(plan.recreate ? ["--delete-new"] : []),
  ];
  return textOf([
    `Brought ${done === planned ? "" : `${done} of `}${keysText(planned)} back to revision ${revision}.`,
    ...groupLines(OUTCOME_TITLES, result.outcomes),
    done > 0 ? `To take this back, run undo with ${reversalFlags.join(" ")}.` : null,
    done > 0 && isPrefix
      ? "That would also undo what other clients write under the prefix from now on."
      : null,
  ]);
}

function deletionLines(report: UndoPlan): (string | null)[] {
  const {
    deletion,
    deletions,
    largerDeletion: larger,
    earlierDeletions: earlier,
    searchedFrom,
  } = report;
  // If the larger deletion is the only earlier one, one line describes it, and the line about earlier deletions is left out.
  const isOnlyLarger = larger !== null && earlier?.count === 1;
  return [
    deletion && `The latest deletion is ${deletionText(deletion)}.`,
    larger &&
      `A larger one is ${deletionText(larger)}. To undo that too, add --revision=${larger.revision - 1}.`,
    earlier === null || isOnlyLarger ? null : earlierText(earlier),
    deletions.length === 0 ? null : "To undo one deletion and no other, add --deletion=REVISION:",
    ...deletions.map((each) => `  ${deletionText(each)}`),
    searchedFrom === null
      ? null
      : `Revisions before ${searchedFrom} were not searched for deletions. To go back further, add --at or --revision.`,
  ];
}

function earlierText({ count, keys, first }: EarlierDeletions): string {
  const flag = `--revision=${first.revision - 1}`;
  return count === 1
    ? `The one before it is ${deletionText(first)}. To undo that too, add ${flag}.`
    : `This plan leaves out ${count} earlier deletions of ${keysText(keys)} in total. The first is ${deletionText(first)}.\nTo undo them all, add ${flag}.`;
}

function markedText({ count, key, unmarkedRevision }: MarkedObjects): string {
  const what = count === 1 ? `${key.text} was` : `${count} objects, such as ${key.text}, were`;
  const flag =
    unmarkedRevision === null ? "an earlier --at or --revision" : `--revision=${unmarkedRevision}`;
  return `Warning: ${what} already marked for deletion, so Kubernetes will delete ${count === 1 ? "it" : "them"} again.\nTo go back to before that, use ${flag}.`;
}

function deletionText({ revision, count, unixMs, by }: ShownDeletion): string {
  // Round up to a whole second, as `history` does.
  const time = unixMs === null ? "" : ` at ${timeText(unixMs + 999)}`;
  return `revision ${revision}${time}: ${keysText(count)}${by === null ? "" : ` (${by})`}`;
}
