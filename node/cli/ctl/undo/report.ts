/** What `undo` plans and has done, as `-w json` prints it and as text. */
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

export interface UndoPlan {
  readonly key: ShownKey;
  readonly isPrefix: boolean;
  /** The revision to go back to. */
  readonly revision: number;
  /** The deletion that is undone; null if the user has named a revision or a time. */
  readonly deletion: ShownDeletion | null;
  /** An earlier deletion of more keys, which the user may have meant. */
  readonly largerDeletion: ShownDeletion | null;
  readonly plan: Groups<Decision["action"]>;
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
];

const OUTCOME_TITLES: Titles<Outcome> = [
  ["changedMeanwhile", "Kept # that another client changed after the plan was made"],
  ["leaseEnded", "Skipped # whose lease ended after the plan was made (see --drop-leases)"],
  ["tooLarge", "Could not write # within the member's --max-request-bytes"],
];

export function planText(report: UndoPlan): string {
  const { key, isPrefix, revision, deletion, largerDeletion: larger, plan, cutAfter } = report;
  const name = `the ${isPrefix ? "prefix" : "key"} "${key.text}"`;
  const same = countOf(plan, "same");
  return textOf([
    deletion && `The latest deletion is ${deletionText(deletion)}.`,
    larger &&
      `A larger one is ${deletionText(larger)}. To undo that too, add --revision=${larger.revision - 1}.`,
    `Plan to bring ${name} back to revision ${revision}:`,
    ...groupLines(PLAN_TITLES, plan).map((line) => `  ${line}`),
    same > 0 ? `  Leave ${keysText(same)} with the same value as then.` : null,
    Object.keys(plan).length === 0 ? "  No such key exists, now or at that revision." : null,
    cutAfter &&
      `The revision was compacted while it was read, so this plan lacks the keys after ${cutAfter.text}, and cannot be made again.`,
  ]);
}

export function resultText({ revision, plan }: UndoPlan, result: UndoResult): string {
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
  ]);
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
