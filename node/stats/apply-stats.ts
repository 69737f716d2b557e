/**
 * Measures how long entries take to apply, by operation. Reading the clock for each entry would cost too much, so entries are
 * timed in groups, and each gets the mean of its group. Sums and counts stay exact, and a slow entry still shows.
 */
import type { CommandKind } from "../../src/api/gen/command.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";

const APPLY_SECONDS = exponentialBounds(0.0001, 2, 20);

/** One operation with one outcome. */
export interface ApplyOutcome {
  /** The operation's name in etcd. */
  readonly op: string;
  readonly succeeded: boolean;
  readonly seconds: Histogram;
  /** How many were applied since the clock was read. */
  pending: number;
}

export class ApplyStats {
  readonly #succeeded = new Map<string, ApplyOutcome>();
  readonly #failed = new Map<string, ApplyOutcome>();
  #touched: ApplyOutcome[] = [];
  #count = 0;

  /** The outcomes that have occurred. */
  *outcomes(): Iterable<ApplyOutcome> {
    yield* this.#succeeded.values();
    yield* this.#failed.values();
  }

  onApplied(kind: CommandKind["kind"], succeeded: boolean): void {
    const outcomes = succeeded ? this.#succeeded : this.#failed;
    let outcome = outcomes.get(kind);
    if (outcome === undefined) {
      const seconds = new Histogram(APPLY_SECONDS);
      outcome = { op: operationName(kind), succeeded, seconds, pending: 0 };
      outcomes.set(kind, outcome);
    }
    if (outcome.pending++ === 0) this.#touched.push(outcome);
    this.#count++;
  }

  /** The operations since the last call of `onClock`, without duplicates. */
  pendingOps(): string[] {
    return this.#touched.map(({ op }) => op);
  }

  /** Called with the total time of all entries since the last call. */
  onClock(seconds: number): void {
    if (this.#count === 0) return;
    const mean = seconds / this.#count;
    for (const outcome of this.#touched) {
      outcome.seconds.observeMany(mean, outcome.pending);
      outcome.pending = 0;
    }
    this.#touched.length = 0;
    this.#count = 0;
  }
}

/** Operations with another name in etcd. The others have the command's name with a capital letter. */
const NAMES: Partial<Record<CommandKind["kind"], string>> = {
  memberAttributes: "ClusterMemberAttrSet",
  clusterVersion: "ClusterVersionSet",
  downgrade: "DowngradeInfoSet",
};

/** etcd's name for an operation of the log. */
export function operationName(kind: CommandKind["kind"]): string {
  return NAMES[kind] ?? `${kind.slice(0, 1).toUpperCase()}${kind.slice(1)}`;
}
