/** Formats the plan and the result of `undo`, as JSON and as text. */
import { timeText } from "../../../../src/base/time-text.ts";
import { type ShownKey, shownKey } from "../../../../src/reports/report.ts";
import type { Decision } from "./plan.ts";
import type { Outcome } from "./write.ts";

export interface KeyGroup {
  readonly count: number;
  /** The first ones. */
  readonly keys: readonly ShownKey[];
}

type Groups<Name extends string> = Readonly<Partial<Record<Name, KeyGroup>>>;

export interface ShownDeletion {
  readonly revision: number;
  readonly count: number;
  /** It was made by this time; null if unknown. */
  readonly unixMs: number | null;
  /** User and cause, as in `history`; null if unknown. */
  readonly by: string | null;
}

/** The deletions under a prefix before the one that is undone. */
export interface EarlierDeletions {
  readonly count: number;
  readonly keys: number;
  readonly first: ShownDeletion;
}

export interface MarkedObjects {
  readonly count: number;
  /** The one that was written first. */
  readonly key: ShownKey;
  /** The last revision before that one was marked; null if it could not be read. */
  readonly unmarkedRevision: number | null;
}

export interface UndoPlan {
  readonly key: ShownKey;
  readonly isPrefix: boolean;
  /** The revision to go back to. */
  readonly revision: number;
  /** The deletion that is undone; null if the user has named a revision or a time. */
  readonly deletion: ShownDeletion | null;
  /** With `--deletion`: the revision whose deleted keys alone come back. */
  readonly onlyDeletion: number | null;
  /** The deletions to choose from, the latest first: the last ten and the largest. Empty unless there are several. */
  readonly deletions: readonly ShownDeletion[];
  /** An earlier deletion of more keys, which the user may have meant. */
  readonly largerDeletion: ShownDeletion | null;
  readonly earlierDeletions: EarlierDeletions | null;
  /** If the store may have older deletions under the prefix: the first revision that was searched. */
  readonly searchedFrom: number | null;
  readonly plan: Groups<Decision["action"]>;
  /** The Kubernetes objects to be written that were already marked for deletion. */
  readonly marked: MarkedObjects | null;
  /** If the revision was compacted while it was read: the last key that the plan covers. */
  readonly cutAfter: ShownKey | null;
}

export interface UndoResult {
  readonly outcomes: Groups<Outcome>;
  /** Going back to this revision undoes the undo. */
  readonly revisionBefore: number;
  /** Has the values that could not be written, for `load`; null if there are none. */
  readonly savedFile: string | null;
}

/** Counts keys by a name, and keeps the first ones. */
export class Tally<Name extends string> {
  readonly groups: Partial<Record<Name, { count: number; keys: ShownKey[] }>> = {};
  readonly #keysMax: number;

  constructor(keysMax: number) {
    this.#keysMax = keysMax;
  }

  add(name: Name, key: Uint8Array): void {
    const group = (this.groups[name] ??= { count: 0, keys: [] });
    if (group.count++ < this.#keysMax) group.keys.push(shownKey(key));
  }
}

export function countOf<Name extends string>(groups: Groups<Name>, ...names: Name[]): number {
  return names.reduce((sum, name) => sum + (groups[name]?.count ?? 0), 0);
}

export function keysText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}

/** `#` stands for the number of keys. */
type Titles<Name extends string> = readonly (readonly [Name, string])[];

const PLAN_TITLES: Titles<Decision["action"]> = [
  ["recreate", "Recreate # deleted since then"],
  ["overwrite", "Overwrite # changed since then"],
  ["delete", "Delete # created since then"],
  ["keepChanged", "Keep # changed or recreated since then (see --overwrite)"],
  ["keepNew", "Keep # created since then (see --delete-new)"],
  ["leaseEnded", "Skip # whose lease has ended (see --drop-leases)"],
  ["lock", "Skip # of a lock or an election, which may have been released (see --retake-locks)"],
];

const OUTCOME_TITLES: Titles<Outcome> = [
  ["changedMeanwhile", "Kept # that another client changed after the plan was made"],
  ["leaseEnded", "Skipped # whose lease ended after the plan was made (see --drop-leases)"],
  ["tooLarge", "Could not write # within the member's --max-request-bytes"],
  ["noSpace", "Found no space for #"],
];

export function planText(report: UndoPlan): string {
  const { key, isPrefix, revision, plan, marked, cutAfter } = report;
  const name = `the ${isPrefix ? "prefix" : "key"} "${key.text}"`;
  const same = countOf(plan, "same");
  return textOf([
    ...deletionLines(report),
    report.onlyDeletion === null
      ? `Plan to bring ${name} back to revision ${revision}:`
      : `Plan to undo the deletion at revision ${report.onlyDeletion} for ${name}:`,
    ...groupLines(PLAN_TITLES, plan).map((line) => `  ${line}`),
    same > 0 ? `  Leave ${keysText(same)} with the same value as then.` : null,
    marked && markedText(marked),
    cutAfter &&
      `The revision was compacted while it was read, so this plan lacks the keys after ${cutAfter.text}, and cannot be made again.`,
  ]);
}

export function resultText({ revision, plan, isPrefix }: UndoPlan, result: UndoResult): string {
  const done = countOf(result.outcomes, "done");
  const planned = countOf(plan, "recreate", "overwrite", "delete");
  const flags = [
    `--revision=${result.revisionBefore}`,
    ...(plan.overwrite ? ["--overwrite"] : []),
    ...(plan.recreate ? ["--delete-new"] : []),
  ];
  return textOf([
    `Brought ${done === planned ? "" : `${done} of `}${keysText(planned)} back to revision ${revision}.`,
    ...groupLines(OUTCOME_TITLES, result.outcomes),
    done > 0 ? `To take this back, run undo with ${flags.join(" ")}.` : null,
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
  // Rounded up, as in history.
  const time = unixMs === null ? "" : ` at ${timeText(unixMs + 999)}`;
  return `revision ${revision}${time}: ${keysText(count)}${by === null ? "" : ` (${by})`}`;
}

function groupLines<Name extends string>(titles: Titles<Name>, groups: Groups<Name>): string[] {
  return titles.flatMap(([name, title]) => {
    const group = groups[name];
    if (group === undefined) return [];
    const more = group.count - group.keys.length;
    return [
      `${title.replace("#", keysText(group.count))}:`,
      ...group.keys.map(({ text }) => `  ${text}`),
      ...(more > 0 ? [`  and ${more} more (see --show-keys)`] : []),
    ];
  });
}

function textOf(lines: readonly (string | null)[]): string {
  return lines.flatMap((line) => (line === null ? [] : `${line}\n`)).join("");
}
