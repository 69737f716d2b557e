/**
 * Reads a range ahead of the client that receives it. The store keeps its records in the order of revisions, so rows that are
 * adjacent in key order may lie far apart. The more rows are read together, the fewer blocks are read per row. For rows in value
 * files, only the revisions are read ahead.
 */
import { giveBuffer } from "../../../src/base/buffer-pool.ts";
import { type Key, successor } from "../../../src/base/bytes.ts";
import type { RangeQuery, RangeSummary, RevisionError } from "../../../src/mvcc/range.ts";
import { keyOf } from "../../../src/mvcc/record.ts";
import { RowFields, RowsReleased, splitFields } from "../../../src/mvcc/row-fields.ts";

/** Nothing is read ahead after a smaller batch, because the client may want no more rows. */
const BATCH_BYTES_MIN = 256 * 1024;
/** The rows that are read together take at most this many bytes, or twice the read-ahead size if that is larger. */
const WINDOW_BYTES_MIN = 16 * 1024 * 1024;

/** Adds the first `query.limit` rows of a range to `rows`, without counting the others. */
export type ReadPage = (
  query: RangeQuery,
  rows: RowFields,
) => Promise<RangeSummary | RevisionError>;

export interface Batch {
  readonly kind: "batch";
  /** The rows as fields of the response, and their total size. */
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
  readonly rows: number;
  /** Whether these are the last rows within the limit. */
  readonly isLast: boolean;
  /** In the last batch, the key at which the range continues beyond the limit. Null if the range ends there. */
  readonly rest: Key | null;
}

/** Frees the memory of a batch that was sent. */
export function freeBatch({ parts }: Batch): void {
  for (const part of parts) giveBuffer(part);
}

/** Ends a read whose rows are larger than expected. */
class TooLarge extends Error {}

/** Rows that are read together. */
class Window {
  readonly query: RangeQuery;
  /** Rows of the range before this window. */
  readonly before: number;
  readonly rows: RowFields;
  readonly page: Promise<RangeSummary | RevisionError>;

  constructor(
    query: RangeQuery,
    before: number,
    bytesMax: number,
    read: ReadPage,
    onHeld: (bytes: number) => void,
  ) {
    this.query = query;
    this.before = before;
    this.rows = new RowFields((bytes) => {
      onHeld(bytes);
      if (bytes > 0 && this.rows.heldBytes > bytesMax && query.limit > 1) throw new TooLarge();
    });
    this.page = read(query, this.rows);
    // The promise is awaited later, or never if the client does not read.
    this.page.catch(() => {});
  }
}

export class ReadAhead {
  readonly #query: RangeQuery;
  readonly #read: ReadPage;
  readonly #onHeld: (bytes: number) => void;
  readonly #rowsMax: number;
  #revision = 0;
  #current: Window | null = null;
  #following: Window | null = null;
  /** Where the next window begins if none was opened ahead. */
  #from: Key;
  #taken = 0;
  #last: Batch | null = null;
  /** The last key of `#last`. */
  #lastKey: Key | null = null;
  #isClosed = false;
  /** The most rows in a window. It is lowered when rows turn out to be large, and raised again with each window that fits. */
  #sizeMax = Number.POSITIVE_INFINITY;

  /** `onHeld` is called with each change of the memory that is held for rows. */
  constructor(query: RangeQuery, read: ReadPage, onHeld: (bytes: number) => void) {
    this.#query = query;
    this.#read = read;
    this.#onHeld = onHeld;
    this.#rowsMax = query.limit > 0 ? query.limit : Number.POSITIVE_INFINITY;
    this.#from = query.key;
  }

  /** The revision of the store at the first read. All reads see it, unless the query names another. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Resolves with the next `rowsMax` rows, or fewer at the end. Once the batches are large, about `aheadBytes` are read together,
   * and as many again while the client receives them.
   */
  async take(rowsMax: number, aheadBytes: number): Promise<Batch | RevisionError> {
    const bytesMax = Math.max(WINDOW_BYTES_MIN, 2 * aheadBytes);
    const parts: Uint8Array[] = [];
    let [bytes, rows] = [0, 0];
    for (;;) {
      const left = rowsMax - rows;
      const size = Math.max(left, this.#rowsAhead(aheadBytes));
      this.#current ??= this.#open(this.#from, this.#taken, size, bytesMax);
      const page = await this.#load();
      if (this.#isClosed) throw new RowsReleased();
      if (page.kind !== "rows") return page;
      const window = this.#current;
      this.#revision ||= page.revision;
      const after = window.before + window.rows.count;
      const isEnd = page.next === null || after >= this.#rowsMax;
      if (page.next !== null) {
        this.#from = page.next;
        const ahead = this.#rowsAhead(aheadBytes);
        if (!isEnd && ahead > rowsMax)
          this.#following ??= this.#open(page.next, after, ahead, bytesMax);
      }
      const { taken, takenBytes } = window.rows;
      const end = taken + left;
      while (!window.rows.isTaken && window.rows.taken < end) {
        parts.push(await window.rows.take(end - window.rows.taken));
      }
      bytes += window.rows.takenBytes - takenBytes;
      rows += window.rows.taken - taken;
      this.#taken = window.before + window.rows.taken;
      if (window.rows.isTaken) this.#next(window);
      const isLast = isEnd && window.rows.isTaken;
      if (!isLast && rows < rowsMax) continue;
      const rest = isLast ? page.next : null;
      this.#lastKey = isLast
        ? null
        : keyOf(splitFields(parts.at(-1) as Uint8Array).at(-1) as Uint8Array);
      return (this.#last = { kind: "batch", parts, bytes, rows, isLast, rest });
    }
  }

  #next(window: Window): void {
    window.rows.release();
    this.#sizeMax *= 2;
    this.#current = this.#following;
    this.#following = null;
  }

  /**
   * Frees the memory and the revision while the client does not read. Rows that were not taken are read again when it continues.
   */
  release(): void {
    if (this.#lastKey !== null) this.#from = successor(this.#lastKey);
    this.#current?.rows.release();
    this.#following?.rows.release();
    this.#current = this.#following = this.#last = null;
  }

  /** Like `release`, but for good: a `take` in progress rejects. */
  close(): void {
    this.#isClosed = true;
    this.release();
  }

  #rowsAhead(bytes: number): number {
    if (this.#last === null || this.#last.bytes < BATCH_BYTES_MIN) return 0;
    return Math.min(this.#sizeMax, Math.floor((bytes / this.#last.bytes) * this.#last.rows));
  }

  #open(key: Key, before: number, size: number, bytesMax: number): Window {
    if (this.#isClosed) throw new RowsReleased();
    const revision = this.#query.revision > 0 ? this.#query.revision : this.#revision;
    const limit = Math.min(size, this.#rowsMax - before);
    const query = { ...this.#query, key, revision, limit };
    return new Window(query, before, bytesMax, this.#read, this.#onHeld);
  }

  /** Resolves with the result of the current window's read. If its rows are too large, retries with fewer rows. */
  async #load(): Promise<RangeSummary | RevisionError> {
    for (;;) {
      const window = this.#current as Window;
      try {
        return await window.page;
      } catch (error) {
        if (!(error instanceof TooLarge)) throw error;
        window.rows.release();
        const { key, limit } = window.query;
        this.#sizeMax = Math.ceil(limit / 4);
        this.#current = this.#open(key, window.before, this.#sizeMax, WINDOW_BYTES_MIN);
      }
    }
  }
}
