/**
 * The appends that wait for the disk. The WAL (wal.ts) takes them from this queue in groups, and each group becomes one batch.
 */
import type { Entry, EntryId, HardState, Index } from "../raft/types.ts";
import { ENTRY_OVERHEAD_MAX } from "./format.ts";

/** One append, or a part of a large one. */
export interface QueuedAppend {
  readonly entries: readonly Entry[];
  /** Null if unchanged. */
  readonly hardState: HardState | null;
  /** If not null, the log restarts empty after this entry, and `entries` is empty. */
  readonly reset: EntryId | null;
  /** Upper bound for the bytes that the entries take in a batch. */
  readonly size: number;
  /** Null for all but the last part. */
  readonly onDurable: (() => void) | null;
}

/** Limit for the size of a batch's entries. A single entry may exceed it. */
export const GROUP_BYTES_MAX: number = 4 * 1024 * 1024;

export class AppendQueue {
  #waiting: QueuedAppend[] = [];

  get length(): number {
    return this.#waiting.length;
  }

  /** Splits an append that is too large for one batch. Only the last part reports durability. */
  push(entries: readonly Entry[], hardState: HardState | null, onDurable: () => void): void {
    let size = 0;
    let from = 0;
    for (let i = 0; i < entries.length; i++) {
      const entrySize = ENTRY_OVERHEAD_MAX + (entries[i]?.data.length ?? 0);
      if (i > from && size + entrySize > GROUP_BYTES_MAX) {
        const part = entries.slice(from, i);
        this.#waiting.push({ entries: part, hardState, reset: null, size, onDurable: null });
        from = i;
        size = 0;
      }
      size += entrySize;
    }
    const rest = from === 0 ? entries : entries.slice(from);
    this.#waiting.push({ entries: rest, hardState, reset: null, size, onDurable });
  }

  pushReset(reset: EntryId, hardState: HardState, onDurable: () => void): void {
    this.#waiting.push({ entries: [], hardState, reset, size: 0, onDurable });
  }

  /** How many appends from the front form the next batch: contiguous ones within the limit, or a single reset. */
  group(): { readonly count: number; readonly size: number } {
    let size = 0;
    let nextIndex: Index | null = null;
    let count = 0;
    for (const append of this.#waiting) {
      const firstIndex = append.entries[0]?.index ?? null;
      // The first append always belongs to the group, whatever its size.
      if (count > 0) {
        if (append.reset !== null || size + append.size > GROUP_BYTES_MAX) break;
        if (nextIndex !== null && firstIndex !== null && firstIndex !== nextIndex) break;
      }
      count += 1;
      size += append.size;
      if (append.reset !== null) break;
      if (firstIndex !== null) nextIndex = (firstIndex + append.entries.length) as Index;
    }
    return { count, size };
  }

  take(count: number): readonly QueuedAppend[] {
    if (count === this.#waiting.length) {
      const all = this.#waiting;
      this.#waiting = [];
      return all;
    }
    return this.#waiting.splice(0, count);
  }
}

/**
 * Returns the hard state for a group's batch. The commit index is limited to `lastIndex`, the group's last entry. Otherwise, if a
 * large append was split, a crash could leave a commit index beyond the end of the log.
 */
export function hardStateAfter(
  group: readonly QueuedAppend[],
  previousState: HardState,
  lastIndex: Index,
): HardState {
  let state = previousState;
  for (const { hardState } of group) if (hardState !== null) state = hardState;
  if (state.commit <= lastIndex) return state;
  return { term: state.term, vote: state.vote, commit: lastIndex };
}

/** Returns the index of the entry before a group. A group with neither entries nor a reset follows `lastLogIndex`. */
export function indexBeforeGroup(group: readonly QueuedAppend[], lastLogIndex: Index): Index {
  for (const { entries, reset } of group) {
    if (reset !== null) return reset.index;
    const first = entries[0];
    if (first !== undefined) return (first.index - 1) as Index;
  }
  return lastLogIndex;
}
