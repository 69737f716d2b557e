/**
 * Measures how long entries take to apply, by operation. Reading the clock for each entry would cost too much, so entries are
 * timed in groups, and each gets the mean of its group. The Raft loop calls `onApplied` for each entry, and `endGroup` at the end
 * of a group. The overall sum and the counts stay exact, and a slow entry still shows.
 */
import type { CommandKind } from "../../../src/api/gen/command.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";

const APPLY_SECONDS = exponentialBounds(0.0001, 2, 20);

/** One operation with one outcome. */
export interface ApplyOutcome {
  /** The operation's name in etcd. */
  readonly op: string;
  readonly succeeded: boolean;
  readonly seconds: Histogram;
  /** How many entries of the current group have this outcome. */
  pending: number;
}

export class ApplyStats {
  readonly #succeeded = new Map<string, ApplyOutcome>();
  readonly #failed = new Map<string, ApplyOutcome>();
  /** The outcomes that occur in the current group. */
  #groupOutcomes: ApplyOutcome[] = [];
  #groupEntryCount = 0;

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
    if (outcome.pending++ === 0) this.#groupOutcomes.push(outcome);
    this.#groupEntryCount++;
  }

  /** The operations since the last call of `endGroup`, without duplicates. */
  pendingOps(): string[] {
    return this.#groupOutcomes.map(({ op }) => op);
  }

  /** Ends the current group. `seconds` is the total time of its entries. */
  endGroup(seconds: number): void {
    if (this.#groupEntryCount === 0) return;
    const mean = seconds / this.#groupEntryCount;
    for (const outcome of this.#groupOutcomes) {
      outcome.seconds.observeMany(mean, outcome.pending);
      outcome.pending = 0;
    }
    this.#groupOutcomes.length = 0;
    this.#groupEntryCount = 0;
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
