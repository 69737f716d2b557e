/**
 * The tail of the log: its newest entries, in memory. The tail has all entries that are not durable yet. Before them, it has as
 * many durable entries as the budget allows, so that followers are served without reading files.
 */
import { assert, assertDefined } from "../base/assert.ts";
import { EntryKind, makeEntry, NO_INDEX, NO_TERM, plus } from "./types.ts";
import type { Entry, Index } from "./types.ts";

/** Memory that an entry takes besides its data: the object, its slot, the view of its bytes. */
const ENTRY_COST_BYTES = 160;

/** Fills the slots of evicted entries, so that their data can be garbage-collected before the slots are removed. */
const EVICTED: Entry = makeEntry(NO_TERM, NO_INDEX, EntryKind.normal, new Uint8Array(0));

/**
 * The slots of evicted entries are removed in bulk, once there are at least this many and they make up half of the array or more.
 * That keeps the amortized cost of an eviction at O(1).
 */
const EVICTED_SLOTS_MIN = 1024;

export class LogTail {
  /**
   * The slots of evicted entries, and then the entries [offset, end) without a hole. A slot is a position in this array, whereas
   * `offset` and `end` are indexes of the log.
   */
  #entries: Entry[] = [];
  /** The slot of the entry at `offset`. */
  #firstSlot = 0;
  #offset: Index;
  #bytes = 0;

  constructor(offset: Index) {
    this.#offset = offset;
  }

  /** Index of the first entry held; `end` if none is. */
  get offset(): Index {
    return this.#offset;
  }

  /** One past the last entry held. */
  get end(): Index {
    return plus(this.#offset, this.#entries.length - this.#firstSlot);
  }

  /** Estimated memory held. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The entry at `index`, offset <= index < end. */
  at(index: Index): Entry {
    return assertDefined(this.#entries[this.#slotOf(index)], "the tail holds the entry");
  }

  push(entry: Entry): void {
    assert(entry.index === this.end, "the log has no holes");
    this.#entries.push(entry);
    this.#bytes += entry.data.length + ENTRY_COST_BYTES;
  }

  /** Drops the entries from `from` on. Invariant: offset <= from <= end. */
  truncate(from: Index): void {
    assert(from >= this.#offset, "a truncation starts within the tail");
    const firstDropped = this.#slotOf(from);
    for (let at = firstDropped; at < this.#entries.length; at++) {
      this.#bytes -= (this.#entries[at] ?? EVICTED).data.length + ENTRY_COST_BYTES;
    }
    this.#entries.length = Math.min(firstDropped, this.#entries.length);
  }

  /** Empties the tail; the next entry will have index `offset`. */
  reset(offset: Index): void {
    this.#entries = [];
    this.#firstSlot = 0;
    this.#bytes = 0;
    this.#offset = offset;
  }

  /** A new array of the entries in [from, end): at least one, then as many as fit in `bytesMax` of data. */
  slice(from: Index, end: Index, bytesMax: number): Entry[] {
    const start = this.#slotOf(from);
    let stop = this.#slotOf(end);
    // There is no need to count if the whole tail fits.
    if (this.#bytes > bytesMax) {
      let sum = 0;
      for (let at = start; at < stop; at++) {
        sum += (this.#entries[at] ?? EVICTED).data.length;
        if (sum > bytesMax && at > start) stop = at;
      }
    }
    return this.#entries.slice(start, stop);
  }

  /** Drops the oldest entries, up to `through`, until at most `bytesMax` are held. */
  evict(through: Index, bytesMax: number): void {
    while (this.#bytes > bytesMax && this.#offset <= through) {
      const entry = this.#entries[this.#firstSlot];
      if (entry === undefined) return;
      this.#bytes -= entry.data.length + ENTRY_COST_BYTES;
      this.#entries[this.#firstSlot] = EVICTED;
      this.#firstSlot++;
      this.#offset = plus(this.#offset, 1);
    }
    if (this.#firstSlot >= EVICTED_SLOTS_MIN && this.#firstSlot * 2 >= this.#entries.length) {
      this.#entries.splice(0, this.#firstSlot);
      this.#firstSlot = 0;
    }
  }

  #slotOf(index: Index): number {
    return index - this.#offset + this.#firstSlot;
  }
}
