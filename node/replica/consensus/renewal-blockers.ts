/**
 * Finds the committed entries that the leader must apply before it renews a lease. A renewal overtakes all other entries, so that
 * no client loses a lease because of another client's writes. node/DESIGN.md explains why that is safe.
 *
 * The leader examines each entry as it appends it, because the entry may have left the memory when a renewal arrives.
 */
import { decodeCommand } from "../../../src/api/gen/command.ts";
import { AlarmAction } from "../../../src/api/gen/maintenance.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { type Entry, type Index, NO_INDEX } from "../../../src/raft/types.ts";
import { CommandField, readCommandField } from "../../../src/state-machine/command.ts";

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

interface Blocker {
  readonly index: Index;
  readonly ids: readonly bigint[] | "all";
}

export class RenewalBlockers {
  readonly #raft: Raft;
  #applied: Index;
  /** The blocking entries that `blocks` has not yet found committed, in the order of the log. */
  readonly #appended: Blocker[] = [];
  /** The last committed entry that blocks all renewals. */
  #lastForAll: Index = NO_INDEX;
  /** The last committed, unapplied entry about each lease, in the order of the log. */
  readonly #lastByLease = new Map<bigint, Index>();
  readonly #waiting = new Set<BlockedRenewal>();

  constructor(raft: Raft, applied: Index) {
    this.#raft = raft;
    this.#applied = applied;
  }

  /** Whether a renewal of the lease must wait. Always true unless this member leads, and has applied its term's first entry. */
  blocks(id: bigint): boolean {
    const committed = this.#raft.leaderCommit;
    if (committed === null) return true;
    if (committed <= this.#applied) return false;
    this.#noteCommitted(committed);
    return this.#lastForAll > this.#applied || this.#lastByLease.has(id);
  }

  /** Called with the entries that this member appends as the leader, before it sends them. */
  onAppended(entries: readonly Entry[]): void {
    const from = entries[0]?.index ?? Infinity;
    // Another leader has replaced these entries of an earlier term.
    while ((this.#appended.at(-1)?.index ?? NO_INDEX) >= from) this.#appended.pop();
    for (const { index, data } of entries) {
      if (data.length > 0 && !UNRELATED_COMMANDS.has(readCommandField(data)))
        this.#appended.push({ index, ids: blockedLeases(data) });
    }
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
    if (this.#appended.length > 0) this.#takeAppended(applied);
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

  #noteCommitted(committed: Index): void {
    for (const { index, ids } of this.#takeAppended(committed)) {
      if (ids === "all") this.#lastForAll = index;
      else
        for (const id of ids) {
          this.#lastByLease.delete(id); // moves the lease to the end
          this.#lastByLease.set(id, index);
        }
    }
  }

  #takeAppended(through: Index): readonly Blocker[] {
    const end = this.#appended.findIndex(({ index }) => index > through);
    return this.#appended.splice(0, end < 0 ? Infinity : end);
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
