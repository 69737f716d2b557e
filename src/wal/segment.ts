/**
 * What `log-map.ts` keeps in memory about a segment: where each of its batches begins. A batch's "position" is its number among
 * the batches listed here, and its "offset" is its first byte in the file.
 */
import type { EntryId, Index, Term } from "../raft/types.ts";
import { segmentName } from "./format.ts";

export class Segment {
  /** The consecutive number of the segment, which is also in the file's name. */
  readonly generation: number;
  readonly name: string;
  /** The size of the file, in bytes. */
  readonly size: number;
  /** The entry before the first one in this segment. Lowered when conflicting entries are replaced. */
  base: EntryId;
  /**
   * The first log index of each batch, strictly ascending. A batch ends where the next one begins. Batches whose entries were all
   * replaced are not listed.
   */
  readonly #firstIndexes: number[] = [];
  /** Where these batches begin in the file. */
  readonly #offsets: number[] = [];

  constructor(generation: number, size: number, base: EntryId) {
    this.generation = generation;
    this.name = segmentName(generation);
    this.size = size;
    this.base = base;
  }

  get batches(): number {
    return this.#firstIndexes.length;
  }

  add(first: Index, offset: number): void {
    this.#firstIndexes.push(first);
    this.#offsets.push(offset);
  }

  /**
   * Forgets the entries from `first` on, because a later batch replaces them. Only whole batches are removed. If `first` is 8, a
   * batch with the entries 5 to 9 stays, and lookups of 8 and 9 find the later batch instead.
   */
  truncate(first: Index, previousTerm: Term): void {
    while ((this.#firstIndexes.at(-1) ?? -1) >= first) {
      this.#firstIndexes.pop();
      this.#offsets.pop();
    }
    if (this.base.index >= first) this.base = { index: (first - 1) as Index, term: previousTerm };
  }

  /** Position of the batch that contains `index`; -1 if `index` is before all of them. */
  positionOf(index: Index): number {
    let low = 0;
    let high = this.#firstIndexes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firstIndexes[middle] ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  firstAt(position: number): Index | null {
    const first = this.#firstIndexes[position];
    return first === undefined ? null : (first as Index);
  }

  offsetAt(position: number): number | null {
    return this.#offsets[position] ?? null;
  }
}
