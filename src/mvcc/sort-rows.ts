/**
 * Collects the rows of a range that asks for another order than ascending keys, and sorts them. With a limit, it keeps only the
 * best rows so far. Rows that are equal by the sort target stay in ascending key order.
 */
import { compareBytes, type Key } from "../base/bytes.ts";
import { sortInSlices } from "../base/sliced-sort.ts";
import type { RangeQuery, RowTarget, SortTarget } from "./range.ts";
import { valueOf } from "./record.ts";
import type { Leaf } from "./tree-node.ts";
import type { CachedRecord } from "./value-cache.ts";
import { Version } from "./version.ts";

/** The memory that a row takes besides the bytes of its key, and what a kept record adds besides its own bytes. */
const ROW_BYTES = 128;
const RECORD_BYTES = 256;

/** A row of the result. The fields are those of `Version`: `main` is the mod revision, and `create` the create revision. */
export interface SelectedRow {
  readonly key: Key;
  readonly main: number;
  readonly sub: number;
  readonly create: number;
  readonly version: number;
  /** Null if the record is not in memory. */
  readonly record: Uint8Array | null;
}

/** A row that is among the best so far. A better row reuses the object. */
class Candidate implements SelectedRow {
  key = "" as Key;
  main = 0;
  sub = 0;
  create = 0;
  version = 0;
  /** The row's place in key order. */
  ordinal = 0;
  /** Has the record, and for a sort by value also the value. */
  source: { readonly record: Uint8Array | null; readonly value?: Uint8Array } | null = null;
  /** Where the key is until `endStep` copies it. A row that is displaced within its step never needs that copy. */
  leaf: Leaf | null = null;
  slot = 0;

  get record(): Uint8Array | null {
    return this.source?.record ?? null;
  }
}

type Comparator = (a: Candidate, b: Candidate) => number;

/** The ascending and the descending order for each target. Each is one function, because a sort spends its time calling it. */
const ORDERS: Readonly<Record<SortTarget, readonly [Comparator, Comparator]>> = {
  key: [(a, b) => a.ordinal - b.ordinal, (a, b) => b.ordinal - a.ordinal],
  version: [
    (a, b) => a.version - b.version || a.ordinal - b.ordinal,
    (a, b) => b.version - a.version || a.ordinal - b.ordinal,
  ],
  create: [
    (a, b) => a.create - b.create || a.ordinal - b.ordinal,
    (a, b) => b.create - a.create || a.ordinal - b.ordinal,
  ],
  mod: [
    (a, b) => a.main - b.main || a.ordinal - b.ordinal,
    (a, b) => b.main - a.main || a.ordinal - b.ordinal,
  ],
  value: [
    (a, b) => compareValues(a, b) || a.ordinal - b.ordinal,
    (a, b) => compareValues(b, a) || a.ordinal - b.ordinal,
  ],
};

function compareValues(a: Candidate, b: Candidate): number {
  return compareBytes(a.source?.value as Uint8Array, b.source?.value as Uint8Array);
}

/** A walk over the index calls `select` for each row of the range. The reader calls `endStep` after each step, and then sorts. */
export class Selection implements RowTarget {
  /** For a sort by value, the selected rows that the reader must still remove and pass to `addLoaded`, in this order. */
  readonly unloaded: Version[] = [];
  readonly #isByValue: boolean;
  readonly #limit: number;
  readonly #compare: Comparator;
  /** If there is a limit, a binary heap with the worst row first. */
  readonly #best: Candidate[] = [];
  /** The object for the next row. */
  #spare = new Candidate();
  readonly #withoutKey: Candidate[] = [];
  #offered = 0;
  #contentBytes = 0;

  constructor({ limit, sortOrder, sortTarget }: RangeQuery) {
    this.#isByValue = sortTarget === "value";
    this.#limit = limit > 0 ? limit : Number.POSITIVE_INFINITY;
    this.#compare = ORDERS[sortTarget][sortOrder === "descend" ? 1 : 0];
  }

  /** An estimate of the memory that the kept rows take. */
  get bytes(): number {
    return this.#best.length * ROW_BYTES + this.#contentBytes;
  }

  select(
    leaf: Leaf,
    slot: number,
    main: number,
    sub: number,
    create: number,
    version: number,
    cached: CachedRecord | null,
  ): void {
    if (this.#isByValue) {
      this.unloaded.push(new Version(leaf.keyAt(slot), create, main, sub, version, cached));
      return;
    }
    const row = this.#spare;
    row.main = main;
    row.create = create;
    row.version = version;
    if (!this.#offerSpare()) return;
    if (row.leaf === null) this.#withoutKey.push(row);
    row.leaf = leaf;
    row.slot = slot;
    row.sub = sub;
    row.source = cached;
  }

  /** Must be called before the index can change. */
  endStep(): void {
    for (const row of this.#withoutKey.splice(0)) {
      const key = (row.leaf as Leaf).keyAt(row.slot);
      this.#contentBytes += key.length - row.key.length;
      row.key = key;
      row.leaf = null;
    }
  }

  /** Adds a row of a sort by value. It keeps its revision, so that its record can be read again. */
  addLoaded({ key, main, sub }: Version, record: Uint8Array): void {
    const row = this.#spare;
    row.source = { record, value: valueOf(record) };
    if (!this.#offerSpare()) return;
    row.key = key;
    row.main = main;
    row.sub = sub;
    // The loaded record may be a small part of a large buffer.
    const copy = Buffer.from(record);
    row.source = { record: copy, value: valueOf(copy) };
    const displaced = this.#spare.record;
    this.#contentBytes += copy.length + (displaced === null ? RECORD_BYTES : -displaced.length);
  }

  /** The rows within the limit, in the query's order. Only for the rows of a single step. */
  sorted(): readonly SelectedRow[] {
    return this.#best.toSorted(this.#compare);
  }

  /** Like `sorted`, for any number of rows. */
  sortInSlices(): Generator<undefined, readonly SelectedRow[]> {
    return sortInSlices(this.#best, this.#compare);
  }

  /** Keeps the row in `#spare` and returns true if it is among the best. The row that it displaces becomes the spare. */
  #offerSpare(): boolean {
    const row = this.#spare;
    row.ordinal = this.#offered++;
    if (this.#best.length < this.#limit) {
      this.#spare = new Candidate();
      this.#best.push(row);
      if (Number.isFinite(this.#limit)) this.#siftUp(row);
      return true;
    }
    const worst = this.#best[0] as Candidate;
    if (this.#compare(row, worst) > 0) return false;
    this.#spare = worst;
    this.#replaceWorst(row);
    return true;
  }

  #siftUp(last: Candidate): void {
    const heap = this.#best;
    let at = heap.length - 1;
    for (; at > 0; at = (at - 1) >> 1) {
      const parent = heap[(at - 1) >> 1] as Candidate;
      if (this.#compare(last, parent) < 0) break;
      heap[at] = parent;
    }
    heap[at] = last;
  }

  #replaceWorst(row: Candidate): void {
    const heap = this.#best;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      const hasSibling = child + 1 < heap.length;
      if (hasSibling && this.#compare(heap[child + 1] as Candidate, heap[child] as Candidate) > 0)
        child++;
      if (this.#compare(heap[child] as Candidate, row) < 0) break;
      heap[at] = heap[child] as Candidate;
      at = child;
    }
    heap[at] = row;
  }
}
