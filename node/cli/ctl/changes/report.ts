/** Counts keys by what a command does with them, and shows those groups and the progress. */
import { columnsOf } from "../../../../src/base/terminal-text.ts";
import { type ShownKey, shownKey } from "../../../../src/reports/report.ts";
import { CLEAR_LINE, type CommandIo } from "../../base/command-io.ts";
import type { Action } from "./compare.ts";
import type { Outcome } from "./write.ts";

/** The number of keys between two updates of the progress line. */
const PROGRESS_KEYS = 500;

export interface KeyGroup {
  readonly count: number;
  /** The first keys of the group, up to --show-keys. */
  readonly keys: readonly ShownKey[];
}

export type Groups<Name extends string> = Readonly<Partial<Record<Name, KeyGroup>>>;

/** Counts keys in named groups, and keeps the first `keysMax` keys of each group. */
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

export function writeCountOf(plan: Groups<Action>): number {
  return countOf(plan, "recreate", "overwrite", "delete");
}

export function keysText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}

/** The title of each group. `#` stands for the number of keys. */
export type Titles<Name extends string> = readonly (readonly [Name, string])[];

export const OUTCOME_TITLES: Titles<Outcome> = [
  ["changedMeanwhile", "Kept # that another client changed after the plan was made"],
  ["leaseEnded", "Skipped # whose lease ended after the plan was made (see --drop-leases)"],
  ["tooLarge", "Could not write # within the member's --max-request-bytes"],
  ["noSpace", "Found no space for #"],
];

export function groupLines<Name extends string>(
  titles: Titles<Name>,
  groups: Groups<Name>,
): string[] {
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

export function textOf(lines: readonly (string | null)[]): string {
  return lines.flatMap((line) => (line === null ? [] : `${line}\n`)).join("");
}

export interface ProgressOptions {
  /** Whether the command prints meanwhile. Progress is then shown only if that output does not go to a terminal. */
  readonly isBesideOutput?: boolean;
}

/** Shows a line such as "Compared 1500 keys" on the terminal. `count` adds keys, and disposing clears the line. */
export function startProgressLine(
  io: CommandIo,
  verb: string,
  { isBesideOutput = false }: ProgressOptions = {},
): Disposable & { count(added?: number): void } {
  const isWanted = io.isTerminal && !(isBesideOutput && columnsOf(io.stdout) !== null);
  let [keys, shownKeys] = [0, 0];
  return {
    count(added = 1) {
      keys += added;
      if (!isWanted || keys < shownKeys + PROGRESS_KEYS) return;
      shownKeys = keys;
      io.stderr.write(`${CLEAR_LINE}${verb} ${keys} keys`);
    },
    [Symbol.dispose]() {
      if (shownKeys > 0) io.stderr.write(CLEAR_LINE);
      shownKeys = 0;
    },
  };
}

/** Whether every planned write was carried out. */
export function isAllDone(outcomes: Groups<Outcome>): boolean {
  return Object.keys(outcomes).every((outcome) => outcome === "done");
}
