/**
 * Finds the committed entries that the leader must apply before it renews a lease. A renewal overtakes all other entries, so that
 * no client loses a lease because of another client's writes. node/DESIGN.md explains why that is safe.
 *
 * An entry is examined only if a renewal arrives between its commit and its apply, and at most once.
 */
import { decodeCommand } from "../../src/api/gen/command.ts";
import { AlarmAction } from "../../src/api/gen/maintenance.ts";
import type { Raft } from "../../src/raft/raft.ts";
import { type Entry, type Index, NO_INDEX } from "../../src/raft/types.ts";
import { CommandField, readCommandField } from "../../src/state-machine/command.ts";

/** These commands change nothing that a renewal reads. They are not decoded, because they may be large. */
const UNRELATED_COMMANDS: ReadonlySet<number> = new Set([
  CommandField.put,
  CommandField.deleteRange,
  CommandField.txn,
  CommandField.compaction,
  CommandField.authenticate,
]);

export interface BlockedRenewal {
  readonly id: bigint;
  onUnblocked(): void;
}

export class RenewalBlockers {
  readonly #raft: Raft;
  #applied: Index;
  /** The last entry that was examined. Committed entries never change, so the findings outlast a change of leader. */
  #examined: Index = NO_INDEX;
  /** The last entry that blocks all renewals. */
  #lastForAll: Index = NO_INDEX;
  /** The last unapplied entry about each lease, in the order of the log. */
  readonly #lastByLease = new Map<bigint, Index>();
  readonly #waiting = new Set<BlockedRenewal>();

  constructor(raft: Raft, applied: Index) {
    this.#raft = raft;
    this.#applied = applied;
  }

  /** Whether a renewal of the lease must wait. Always true unless this member leads, and has applied its term's first entry. */
  blocks(id: bigint): boolean {
    const entries = this.#raft.leaderBacklog(this.#examined);
    if (entries === null) return true;
    for (const entry of entries) this.#examine(entry);
    if (this.#examined <= this.#applied) return false;
    return this.#lastForAll > this.#applied || this.#lastByLease.has(id);
  }

  /** Calls `onUnblocked` as soon as `blocks` is false, which may be at once or never. */
  wait(renewal: BlockedRenewal): void {
    if (this.blocks(renewal.id)) this.#waiting.add(renewal);
    else renewal.onUnblocked();
  }

  cancel(renewal: BlockedRenewal): void {
    this.#waiting.delete(renewal);
  }

  /** Called after Raft was told that the entries up to `applied` are applied. */
  onApplied(applied: Index): void {
    this.#applied = applied;
    for (const [id, index] of this.#lastByLease) {
      if (index > applied) break;
      this.#lastByLease.delete(id);
    }
    for (const renewal of this.#waiting) {
      if (this.blocks(renewal.id)) continue;
      this.#waiting.delete(renewal);
      renewal.onUnblocked();
    }
  }

  #examine({ index, data }: Entry): void {
    this.#examined = index;
    if (UNRELATED_COMMANDS.has(readCommandField(data))) return;
    const ids = blockedLeases(data);
    if (ids === "all") this.#lastForAll = index;
    else
      for (const id of ids) {
        this.#lastByLease.delete(id); // moves the lease to the end
        this.#lastByLease.set(id, index);
      }
  }
}

/** Returns the leases whose renewals wait for an entry. A kind of command that is not named here blocks them all. */
function blockedLeases(data: Uint8Array): readonly bigint[] | "all" {
  const { kind } = decodeCommand(data);
  switch (kind?.kind) {
    case "leaseGrant":
    case "leaseRevoke":
      return [kind.value.id];
    case "leaseCheckpoint":
      return kind.value.leases.map(({ id }) => id);
    case "alarm":
      return kind.value.action === AlarmAction.get ? [] : "all";
    default:
      return "all";
  }
}
