/** Judges what a restore has brought back, by what clients were told. It knows nothing of logs, marks or archives. */
import type { History } from "../../../support/history/history.ts";
import { countsBetween, revisionSteps, rowsAt, type Step } from "../../../support/history/past.ts";
import { areSame, type Row } from "../../../support/history/state.ts";
import { check } from "../../../support/history/violation.ts";
import type { Restored } from "./restores.ts";

/** A write counts for a time if it was acknowledged this long before. */
export const TOLERANCE_MS = 2_500;
/** The same while nothing happens to the members: a second, and timers that are a little late. */
const CALM_TOLERANCE_MS = 1_100;
/** A clock that is wrong by less makes times wrong by as much. One that is wrong by more is no excuse. */
const CLOCK_ERROR_MS_MAX = 12_000;
/** The keys that are written to the cluster that has taken over, one after the other. */
export const LATER_PREFIX = "later/";

const HAS_ITS_TIME = "a restore has the state of its time";

/** The cluster that has taken over. The history does not have its writes. */
export interface Successor {
  /** Its last revision in common with the first cluster, at least. */
  readonly sharedRevision: number;
  /** Count the keys with `LATER_PREFIX`. */
  readonly steps: readonly Step[];
}

export interface OracleParts {
  readonly history: History;
  readonly successor: Successor | null;
  /** By how much any clock was wrong at some time. */
  readonly clockErrorsMs: readonly number[];
  /** Whether nothing has happened to the members. */
  readonly isCalm: boolean;
}

export class ArchiveOracle {
  /** By so much a time may be wrong because a clock was. */
  readonly slackMs: number;
  readonly #history: History;
  readonly #successor: Successor | null;
  readonly #toleranceMs: number;

  constructor({ history, successor, clockErrorsMs, isCalm }: OracleParts) {
    this.#history = history;
    this.#successor = successor;
    this.#toleranceMs = isCalm ? CALM_TOLERANCE_MS : TOLERANCE_MS;
    const errors = clockErrorsMs.map(Math.abs).filter((ms) => ms < CLOCK_ERROR_MS_MAX);
    this.slackMs = Math.max(0, ...errors);
  }

  checkTime(name: string, restored: Restored, atMs: number): void {
    // Times are whole milliseconds.
    const { slackMs } = this;
    this.checkBetween(name, restored, atMs - this.#toleranceMs - slackMs, atMs + 1 + slackMs);
  }

  /** The restore must have everything that was acknowledged before `fromMs`, and nothing that was begun after `toMs`. */
  checkBetween(name: string, restored: Restored, fromMs: number, toMs: number): void {
    const within = (what: string, count: number, steps: readonly Step[]): void => {
      const { least, most } = countsBetween(steps, fromMs, toMs);
      check(least <= count && count <= most, HAS_ITS_TIME, () => {
        return `${name} has ${what} ${count}, and the cluster had ${least} to ${most}`;
      });
    };
    within("revision", restored.revision, revisionSteps(this.#history));
    const later = restored.rows.filter(({ key }) => key.startsWith(LATER_PREFIX));
    within("of the successor's writes", later.length, this.#successor?.steps ?? []);
    this.checkRows(name, restored);
  }

  /** The restore must have what the cluster had at its revision. */
  checkRows(name: string, { revision, rows }: Restored): void {
    const history = this.#history;
    const shared = this.#successor?.sharedRevision ?? Infinity;
    // After that revision, each of the two clusters lets leases expire on its own.
    const compared = (all: readonly Row[]): readonly Row[] =>
      revision <= shared
        ? all
        : all.filter(({ create, lease }) => lease === 0n && create <= shared);
    const expected = compared(rowsAt(history, Math.min(revision, shared)));
    const isRight = Math.min(revision, shared) <= history.last && areSame(compared(rows), expected);
    check(isRight, "a restore has the data of its revision", () => {
      return `${name}, revision ${revision}: ${rows.length} keys instead of ${expected.length}, or others`;
    });
  }
}
