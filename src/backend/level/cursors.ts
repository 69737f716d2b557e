/**
 * Serves the reads of a view (`view.ts`), which shows the store as it was at one moment. A view first reads from a LevelDB
 * snapshot, but writes soon force it to release that snapshot (`write-gate.ts`). Iterators that were opened just before the
 * release still see the snapshot's data. They are called cursors, and serve all later reads by seeking to the wanted keys.
 *
 * An iterator finds the start of its range in the thread pool, but every later seek is synchronous and blocks the event loop. The
 * seek to the start of a bucket may have to skip millions of deleted records. Each bucket therefore has its own cursor, whose
 * range starts there.
 *
 * LevelDB silently skips a block that it cannot read. classic-level reports the error only when a read goes past the end of the
 * iterator's range. A read that stops earlier may lack rows without any error, so it must end with `throwIfBlockSkipped`.
 */
import { assert, assertDefined } from "../../base/assert.ts";
import { compareBytes, EMPTY, equalBytes } from "../../base/bytes.ts";
import { TaskQueue } from "../../base/task-queue.ts";
import type { BackendRow, IterateOptions } from "../backend.ts";
import { BUCKETS } from "../state.ts";
import type { NativeIterator, RowSource, Snapshot } from "./snapshot.ts";

/** The key at which each cursor begins. The first cursor has no lower bound, and the last one no upper bound. */
const STARTS: readonly Uint8Array[] = BUCKETS.map((bucket, at) =>
  at === 0 ? EMPTY : Uint8Array.of(bucket),
);
/** The number of rows (records) that are read to look up one key. The next keys are often among them. */
const LOOKUP_ROWS = 32;

export class Cursors {
  readonly #cursors: readonly Cursor[];
  readonly #queue = new TaskQueue();

  constructor(snapshot: Snapshot) {
    this.#cursors = STARTS.map((from, at) => new Cursor(snapshot, from, STARTS[at + 1] ?? null));
  }

  iterator(from: Uint8Array, end: Uint8Array | null, options: IterateOptions): RowSource {
    // Cursors read only forward. A caller may iterate in reverse only right after it takes a view, while the snapshot is open.
    assert(options.reverse !== true, "a reverse iterator is opened as soon as its view is taken");
    // The key at which the next read begins; null after the last cursor, or after `close`.
    let nextKey: Uint8Array | null = from;
    const next = async (size: number): Promise<readonly BackendRow[]> => {
      while (nextKey !== null && isBelow(nextKey, end)) {
        const cursor = this.#cursorOf(nextKey);
        const rows = await cursor.read(nextKey, size);
        const last = rows.at(-1);
        nextKey = last === undefined ? cursor.end : keyAfter(last);
        // This cursor has no more rows, so the next cursor takes over.
        if (last === undefined) continue;
        if (isBelow(keyAfter(last), end)) return rows;
        // The read has reached `end`, so this is the last chance to report an unreadable block.
        await cursor.throwIfBlockSkipped();
        return rows.filter(([key]) => isBelow(key, end));
      }
      return [];
    };
    return {
      nextv: async (size) => this.#queue.run(async () => next(size)),
      close: async () => {
        nextKey = null;
      },
    };
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#queue.run(async () => {
      const values: (Uint8Array | undefined)[] = [];
      const used = new Set<Cursor>();
      for (const key of keys) {
        const cursor = this.#cursorOf(key);
        used.add(cursor);
        const [row] = await cursor.read(key, LOOKUP_ROWS);
        values.push(row !== undefined && equalBytes(row[0], key) ? row[1] : undefined);
      }
      for (const cursor of used) await cursor.throwIfBlockSkipped();
      return values;
    });
  }

  async close(): Promise<void> {
    await this.#queue.run(async () => Promise.all(this.#cursors.map((cursor) => cursor.close())));
  }

  #cursorOf(key: Uint8Array): Cursor {
    const cursor = this.#cursors.find(({ end }) => isBelow(key, end));
    return assertDefined(cursor, "the last cursor has no upper bound");
  }
}

/** The result of one read: the first rows at or above `from`. `rows` is empty if the cursor's range has no such row. */
interface Page {
  readonly from: Uint8Array;
  readonly rows: readonly BackendRow[];
}

/** Reads from any key of a range with one iterator. Calls must not overlap. */
class Cursor {
  readonly end: Uint8Array | null;
  readonly #from: Uint8Array;
  readonly #iterator: NativeIterator;
  /** Kept so that reading the range again needs no seek through the deleted records at its start. */
  #firstPage: Page | null = null;
  #lastPage: Page | null = null;
  /** Where the iterator continues without a seek; null if unknown. */
  #position: Uint8Array | null;

  constructor(snapshot: Snapshot, from: Uint8Array, end: Uint8Array | null) {
    this.end = end;
    this.#from = this.#position = from;
    this.#iterator = snapshot.iterator(from, end);
  }

  /** Returns up to `size` rows at or above `from`. Returns none only at the end of the range. */
  async read(from: Uint8Array, size: number): Promise<readonly BackendRow[]> {
    this.#firstPage ??= await this.#load(this.#from, size);
    const cachedPages = [this.#firstPage, this.#lastPage];
    let page = cachedPages.find((each) => each !== null && covers(each, from)) ?? null;
    if (page === null) {
      page = await this.#load(from, size);
      this.#lastPage = page;
    }
    const { rows } = page;
    const at = rows.findIndex(([key]) => compareBytes(key, from) >= 0);
    return rows.slice(at, at + size);
  }

  /**
   * Throws if LevelDB has skipped an unreadable block in an earlier read of this cursor. To make classic-level report that, this
   * reads from a key outside the cursor's range, and discards the result.
   */
  async throwIfBlockSkipped(): Promise<void> {
    // If the range has no rows, the first read has already gone past its end, and would have thrown. A seek is also unsafe then:
    // in an empty store, it fails an assertion in LevelDB.
    const isRangeEmpty = this.#firstPage?.rows.length === 0;
    if (isRangeEmpty) return;
    // The last cursor has no end, so it seeks below its range.
    const keyOutside = this.end ?? EMPTY;
    await this.#load(keyOutside, 1);
  }

  async close(): Promise<void> {
    await this.#iterator.close();
  }

  async #load(from: Uint8Array, size: number): Promise<Page> {
    if (this.#position === null || !equalBytes(this.#position, from)) this.#iterator.seek(from);
    this.#position = null;
    const rows = await this.#iterator.nextv(size);
    const last = rows.at(-1);
    if (last !== undefined) this.#position = keyAfter(last);
    return { from, rows };
  }
}

/** Whether a read from `key` can be answered from this page. */
function covers({ from, rows }: Page, key: Uint8Array): boolean {
  const last = rows.at(-1);
  return compareBytes(from, key) <= 0 && (last === undefined || compareBytes(key, last[0]) <= 0);
}

function isBelow(key: Uint8Array, end: Uint8Array | null): boolean {
  return end === null || compareBytes(key, end) < 0;
}

function keyAfter([key]: BackendRow): Uint8Array {
  return Buffer.concat([key], key.length + 1);
}
