/**
 * Holds the pending changes: those that are applied, but not yet written to the backend on disk. Reads of the history find them
 * here. In this file, "committed" means written to the backend, not committed by Raft.
 */
import type { Key } from "../base/bytes.ts";
import type { Change } from "./change.ts";
import { encodeDeleteEvent } from "./record.ts";
import type { Revision } from "./revision.ts";
import type { Version } from "./version.ts";

/** A change with its record in memory. It is either pending, or was read back from the backend. */
export class StoredChange implements Change {
  readonly key: Key;
  readonly tombstone: boolean;
  readonly main: Revision;
  readonly sub: number;
  /** The version that this change replaces. Null if there is none, or if the change was read from the backend. */
  readonly previous: Version | null;
  /**
   * The applied index just before this change's log entry. For a change of entry 8, this is 7, and the change is committed once
   * the backend has committed an index above 7.
   */
  readonly afterIndex: number;
  /** Null for a delete, until `record` is first read. */
  #record: Uint8Array | null;

  constructor(
    at: { readonly key: Key; readonly main: Revision; readonly sub: number },
    record: Uint8Array | null,
    previous: Version | null,
    afterIndex: number,
  ) {
    this.key = at.key;
    this.tombstone = record === null;
    this.main = at.main;
    this.sub = at.sub;
    this.previous = previous;
    this.afterIndex = afterIndex;
    this.#record = record;
  }

  /** A delete is encoded only when a watcher needs it, since one request may delete millions of keys. */
  get record(): Uint8Array {
    this.#record ??= encodeDeleteEvent(this.key, this.main);
    return this.#record;
  }
}

/** Overwrites committed changes in the array, so that they can be garbage-collected before the array is shortened. */
const COMMITTED: StoredChange = new StoredChange(
  { key: "" as Key, main: 0 as Revision, sub: 0 },
  null,
  null,
  0,
);

/** The array is shortened once its committed changes exceed both this number and half of its length. */
const COMMITTED_KEPT_MAX = 4096;

export class PendingChanges {
  #changes: StoredChange[] = [];
  /** Position of the oldest pending change. Those before it are committed. */
  #head = 0;
  /** The pending main revisions that have more deletes than `#changes` lists, in ascending order. */
  readonly #incomplete: number[] = [];

  /** Main revision of the oldest pending change; infinite if there is none. */
  get firstMain(): number {
    return this.#changes[this.#head]?.main ?? Number.POSITIVE_INFINITY;
  }

  /** Whether a main revision from `from` on, and below `end`, can be read in full only after its commit. */
  hasIncomplete(from: number, end: number): boolean {
    return this.#incomplete.some((main) => main >= from && main < end);
  }

  /** Notes that some deletes of the newest revision are not pushed. */
  markIncomplete(main: number): void {
    this.#incomplete.push(main);
  }

  push(change: StoredChange): void {
    this.#changes.push(change);
  }

  /** Called when the backend has committed all log entries up to `index`. */
  removeCommitted(index: number): void {
    const changes = this.#changes;
    let head = this.#head;
    while (head < changes.length && (changes[head] as StoredChange).afterIndex < index)
      changes[head++] = COMMITTED;
    if (head === changes.length) {
      this.#changes = [];
      head = 0;
    } else if (head > COMMITTED_KEPT_MAX && head > changes.length >> 1) {
      this.#changes = changes.slice(head);
      head = 0;
    }
    this.#head = head;
    while (this.hasIncomplete(0, this.firstMain)) this.#incomplete.shift();
  }

  /** The record of the put at (main, sub); undefined if that is not pending. */
  record(main: number, sub: number): Uint8Array | undefined {
    const at = this.#search(main, sub);
    const change = this.#changes[at];
    if (change === undefined || change.main !== main || change.sub !== sub) return undefined;
    return change.tombstone ? undefined : change.record;
  }

  /** The pending changes from (from, fromSub) on, below the main revision `end`. */
  slice(from: number, fromSub: number, end: number): readonly StoredChange[] {
    return this.#changes.slice(this.#search(from, fromSub), this.#search(end, 0));
  }

  /** Position of the first pending change at or after (main, sub). */
  #search(main: number, sub: number): number {
    const changes = this.#changes;
    let from = this.#head;
    let end = changes.length;
    while (from < end) {
      const middle = (from + end) >>> 1;
      const change = changes[middle] as StoredChange;
      if (change.main < main || (change.main === main && change.sub < sub)) from = middle + 1;
      else end = middle;
    }
    return from;
  }
}
