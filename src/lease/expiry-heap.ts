/** A binary heap of times. Each entry knows its position, so that it can be moved without a search. */
import { assert } from "../base/assert.ts";

/** An item with a time. It belongs to at most one heap at a time, and only that heap changes its fields. */
export interface HeapEntry<T> {
  readonly item: T;
  /** Monotonic milliseconds. Outdated outside the heap: see `timeOf`. */
  at: number;
  /** Index in the heap. Outdated once the entry has left the heap, because `clear` does not visit the entries. */
  position: number;
}

export function heapEntry<T>(item: T): HeapEntry<T> {
  return { item, at: Infinity, position: 0 };
}

export class ExpiryHeap<T> {
  #entries: HeapEntry<T>[] = [];

  get size(): number {
    return this.#entries.length;
  }

  /** The entry with the earliest time. */
  peek(): HeapEntry<T> | undefined {
    return this.#entries[0];
  }

  has(entry: HeapEntry<T>): boolean {
    return this.#entries[entry.position] === entry;
  }

  /** Returns the entry's time, or Infinity if the entry is not in the heap. */
  timeOf(entry: HeapEntry<T>): number {
    return this.has(entry) ? entry.at : Infinity;
  }

  /** Adds the entry, or changes its time. */
  set(entry: HeapEntry<T>, at: number): void {
    assert(!Number.isNaN(at), "a time is a number");
    if (!this.has(entry)) {
      entry.position = this.#entries.length;
      this.#entries.push(entry);
      entry.at = at;
      this.#up(entry);
      return;
    }
    const later = at > entry.at;
    entry.at = at;
    if (later) this.#down(entry);
    else this.#up(entry);
  }

  /** Removes the entry if it is in the heap. */
  remove(entry: HeapEntry<T>): void {
    if (!this.has(entry)) return;
    const { position } = entry;
    const last = this.#entries.pop();
    if (last === undefined || last === entry) return;
    this.#moveTo(last, position);
    this.#up(last);
    this.#down(last);
  }

  /**
   * Replaces the content of the heap, which is faster than a `set` for each entry. `times` has the time of each entry, and
   * `order` has the indexes of `entries`, sorted by ascending time.
   */
  fill(entries: readonly HeapEntry<T>[], times: Float64Array, order: Uint32Array): void {
    const filled: HeapEntry<T>[] = [];
    const positions = new Uint32Array(order.length);
    for (const at of order) {
      positions[at] = filled.length;
      filled.push(entries[at] as HeapEntry<T>);
    }
    // A separate loop, because visiting the entries in the order of their allocation is faster than in sorted order.
    for (let at = 0; at < entries.length; at++) {
      const entry = entries[at] as HeapEntry<T>;
      entry.at = times[at] as number;
      entry.position = positions[at] as number;
    }
    // A sorted array is a heap.
    this.#entries = filled;
  }

  clear(): void {
    this.#entries = [];
  }

  #moveTo(entry: HeapEntry<T>, position: number): void {
    this.#entries[position] = entry;
    entry.position = position;
  }

  #up(entry: HeapEntry<T>): void {
    let { position } = entry;
    while (position > 0) {
      const parent = this.#entries[(position - 1) >> 1] as HeapEntry<T>;
      if (parent.at <= entry.at) break;
      const freed = parent.position;
      this.#moveTo(parent, position);
      position = freed;
    }
    this.#moveTo(entry, position);
  }

  #down(entry: HeapEntry<T>): void {
    const entries = this.#entries;
    let { position } = entry;
    for (let child = 2 * position + 1; child < entries.length; child = 2 * position + 1) {
      const left = entries[child] as HeapEntry<T>;
      const right = child + 1 < entries.length ? (entries[child + 1] as HeapEntry<T>) : left;
      const earlier = right.at < left.at ? right : left;
      if (earlier.at >= entry.at) break;
      const freed = earlier.position;
      this.#moveTo(earlier, position);
      position = freed;
    }
    this.#moveTo(entry, position);
  }
}
