/** A binary min-heap that orders items by a time. Each entry knows its position, so that it can be moved without a search. */
import { assert } from "./assert.ts";

/** An item with a time. It belongs to at most one heap at a time, and only that heap changes its fields. */
export interface HeapEntry<T> {
  readonly item: T;
  /** The time, or any number that grows with it. It is valid only while the entry is in the heap, which `timeOf` checks. */
  at: number;
  /** Index in the heap. Outdated once the entry has left the heap, because `clear` does not visit the entries. */
  position: number;
}

export function heapEntry<T>(item: T): HeapEntry<T> {
  return { item, at: Infinity, position: 0 };
}

export class Heap<T> {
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
      this.#siftUp(entry);
      return;
    }
    const isLater = at > entry.at;
    entry.at = at;
    if (isLater) this.#siftDown(entry);
    else this.#siftUp(entry);
  }

  /** Removes the entry if it is in the heap. */
  remove(entry: HeapEntry<T>): void {
    if (!this.has(entry)) return;
    const { position } = entry;
    const last = this.#entries.pop();
    if (last === undefined || last === entry) return;
    // The last entry fills the gap, and then moves up or down to where it belongs.
    this.#moveTo(last, position);
    this.#siftUp(last);
    this.#siftDown(last);
  }

  clear(): void {
    this.#entries = [];
  }

  #moveTo(entry: HeapEntry<T>, position: number): void {
    this.#entries[position] = entry;
    entry.position = position;
  }

  #siftUp(entry: HeapEntry<T>): void {
    let { position } = entry;
    while (position > 0) {
      const parent = this.#entries[(position - 1) >> 1] as HeapEntry<T>;
      if (parent.at <= entry.at) break;
      const vacatedPosition = parent.position;
      this.#moveTo(parent, position);
      position = vacatedPosition;
    }
    this.#moveTo(entry, position);
  }

  #siftDown(entry: HeapEntry<T>): void {
    const entries = this.#entries;
    let { position } = entry;
    for (let child = 2 * position + 1; child < entries.length; child = 2 * position + 1) {
      const left = entries[child] as HeapEntry<T>;
      const right = child + 1 < entries.length ? (entries[child + 1] as HeapEntry<T>) : left;
      const earlier = right.at < left.at ? right : left;
      if (earlier.at >= entry.at) break;
      const vacatedPosition = earlier.position;
      this.#moveTo(earlier, position);
      position = vacatedPosition;
    }
    this.#moveTo(entry, position);
  }
}
