/**
 * Reads the rows (key-value pairs) of a range for KV.RangeStream (range-stream.ts), ahead of the client that receives them. The
 * store keeps its records in the order of revisions, so rows that are adjacent in key order may lie far apart. The more rows are
 * read together, the fewer disk blocks are read per row. If a row is in a value file, only its revision is looked up ahead, and
 * the file is read when the row is sent.
 *
 * - A window is the rows of one read from the store.
 * - A page is the summary of that read: its revision, and the key at which the range continues.
 * - A batch is the rows of one message to the client. Batches are taken from the current window while the following window is
 *   being read.
 *
 * While batches are small, a window has just the rows of one batch. Later windows are larger. For example, after a batch of 1,000
 * rows of 1 KiB, and with an `aheadBytes` of 8 MiB, a window has about 8,000 rows, which is enough for eight such batches.
 */
import { giveBuffer } from "../../../../src/base/buffer-pool.ts";
import { type Key, successor } from "../../../../src/base/bytes.ts";
import type { Caller } from "../../../../src/base/fair-queue.ts";
import type { RangeQuery, RangeSummary, RevisionError } from "../../../../src/mvcc/range.ts";
import { keyOf } from "../../../../src/mvcc/record.ts";
import { RowFields, RowsReleased, splitFields } from "../../../../src/mvcc/row-fields.ts";

/** Nothing is read ahead after a batch that is smaller than this, because the client may want no more rows. */
const BATCH_BYTES_MIN = 256 * 1024;
/** A window may always take this many bytes. */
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
  readonly keyAfterLimit: Key | null;
}

/** Frees the memory of a batch that was sent. */
export function freeBatch({ parts }: Batch): void {
  for (const part of parts) giveBuffer(part);
}

/** Returns the key of the last row of a batch, which must not be empty. */
function lastKeyOf(parts: readonly Uint8Array[]): Key {
  const records = splitFields(parts.at(-1) as Uint8Array);
  return keyOf(records.at(-1) as Uint8Array);
}

/** Returns the most memory that a window may take. */
function windowBytesMax(aheadBytes: number): number {
  return Math.max(WINDOW_BYTES_MIN, 2 * aheadBytes);
}

/** Ends a read whose rows are larger than expected. */
class WindowTooLarge extends Error {}

/** Rows that are read together. */
class Window {
  readonly query: RangeQuery;
  /** Rows of the range before this window. */
  readonly rowsBefore: number;
  readonly rows: RowFields;
  readonly page: Promise<RangeSummary | RevisionError>;

  constructor(
    query: RangeQuery,
    rowsBefore: number,
    bytesMax: number,
    read: ReadPage,
    onHeld: (bytes: number) => void,
    caller: Caller | undefined,
  ) {
    this.query = query;
    this.rowsBefore = rowsBefore;
    const countHeld = (addedBytes: number): void => {
      onHeld(addedBytes);
      // Stops the read once the window has outgrown its memory. A window of one row cannot be made smaller, so it may be larger.
      if (addedBytes > 0 && this.rows.heldBytes > bytesMax && query.limit > 1)
        throw new WindowTooLarge();
    };
    this.rows = new RowFields(countHeld, Infinity, caller);
    this.page = read(query, this.rows);
    // The promise is awaited later, or never if the client does not read.
    this.page.catch(() => {});
  }
}

export class ReadAhead {
  readonly #query: RangeQuery;
  readonly #read: ReadPage;
  readonly #onHeld: (bytes: number) => void;
  readonly #caller: Caller | undefined;
  /** The query's limit, or Infinity if it has none. */
  readonly #limit: number;
  #revision = 0;
  #current: Window | null = null;
  #following: Window | null = null;
  /** Where the next window begins if none was opened ahead. */
  #nextWindowKey: Key;
  /** How many rows of the range were taken so far. */
  #takenRows = 0;
  /** The batch that `take` returned most recently. The size of its rows decides how many rows are read ahead. */
  #previousBatch: Batch | null = null;
  /**
   * The last key of that batch. After `release`, the reading continues behind this key. Null before the first batch and after the
   * last.
   */
  #previousKey: Key | null = null;
  #isClosed = false;
  /** The most rows in a window. It is lowered when rows turn out to be large, and raised again with each window that fits. */
  #windowRowsMax = Number.POSITIVE_INFINITY;

  /** `onHeld` is called with each change of the memory that is held for rows. Long reads continue in the turns of `caller`. */
  constructor(query: RangeQuery, read: ReadPage, onHeld: (bytes: number) => void, caller?: Caller) {
    this.#caller = caller;
    this.#query = query;
    this.#read = read;
    this.#onHeld = onHeld;
    this.#limit = query.limit > 0 ? query.limit : Number.POSITIVE_INFINITY;
    this.#nextWindowKey = query.key;
  }

  /** The revision of the store at the first read. All reads see it, unless the query names another. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Resolves with a batch of the next `rowsMax` rows, or fewer at the end. While batches are small, it reads only the rows of the
   * batch. Once they reach `BATCH_BYTES_MIN`, each window has about `aheadBytes`, and two windows may be held at a time.
   */
  async take(rowsMax: number, aheadBytes: number): Promise<Batch | RevisionError> {
    const bytesMax = windowBytesMax(aheadBytes);
    const parts: Uint8Array[] = [];
    let [batchBytes, batchRows] = [0, 0];
    // Each round takes rows from one window. If that window ends before the batch is full, the next one supplies the other rows.
    for (;;) {
      const missingRows = rowsMax - batchRows;
      const windowRows = Math.max(missingRows, this.#rowsAhead(aheadBytes));
      this.#current ??= this.#open(this.#nextWindowKey, this.#takenRows, windowRows, bytesMax);
      const page = await this.#loadCurrent();
      if (this.#isClosed) throw new RowsReleased();
      if (page.kind !== "rows") return page;
      const window = this.#current;
      this.#revision ||= page.revision;

      // `page.next` is the first key after the window, or null if the range has no more keys.
      const rowsReadSoFar = window.rowsBefore + window.rows.count;
      const isLastWindow = page.next === null || rowsReadSoFar >= this.#limit;
      if (page.next !== null) {
        this.#nextWindowKey = page.next;
        if (!isLastWindow) this.#maybeOpenFollowing(page.next, rowsReadSoFar, rowsMax, aheadBytes);
      }

      // Moves rows from the window to the batch. The window counts the rows and bytes that were taken from it.
      const { taken: takenBefore, takenBytes: takenBytesBefore } = window.rows;
      const takenMax = takenBefore + missingRows;
      while (!window.rows.areAllTaken && window.rows.taken < takenMax) {
        parts.push(await window.rows.take(takenMax - window.rows.taken));
      }
      batchBytes += window.rows.takenBytes - takenBytesBefore;
      batchRows += window.rows.taken - takenBefore;
      this.#takenRows = window.rowsBefore + window.rows.taken;
      if (window.rows.areAllTaken) this.#leaveWindow(window);

      const isLast = isLastWindow && window.rows.areAllTaken;
      if (!isLast && batchRows < rowsMax) continue;
      const keyAfterLimit = isLast ? page.next : null;
      this.#previousKey = isLast ? null : lastKeyOf(parts);
      return (this.#previousBatch = {
        kind: "batch",
        parts,
        bytes: batchBytes,
        rows: batchRows,
        isLast,
        keyAfterLimit,
      });
    }
  }

  /** Begins to read the following window at `key`, unless it is open already or would have no more rows than one batch. */
  #maybeOpenFollowing(
    key: Key,
    rowsBefore: number,
    batchRowsMax: number,
    aheadBytes: number,
  ): void {
    const aheadRows = this.#rowsAhead(aheadBytes);
    if (aheadRows > batchRowsMax)
      this.#following ??= this.#open(key, rowsBefore, aheadRows, windowBytesMax(aheadBytes));
  }

  #leaveWindow(window: Window): void {
    window.rows.release();
    this.#windowRowsMax *= 2;
    this.#current = this.#following;
    this.#following = null;
  }

  /**
   * Frees the windows while the client does not read, which also lets a compaction delete their revision. Rows that were not
   * taken are read again when the client continues.
   */
  release(): void {
    if (this.#previousKey !== null) this.#nextWindowKey = successor(this.#previousKey);
    this.#current?.rows.release();
    this.#following?.rows.release();
    this.#current = this.#following = this.#previousBatch = null;
  }

  /** Like `release`, but for good: a `take` in progress rejects. */
  close(): void {
    this.#isClosed = true;
    this.release();
  }

  /** Returns how many rows fit into `bytes`, judging by the previous batch. Returns 0 if nothing should be read ahead. */
  #rowsAhead(bytes: number): number {
    if (this.#previousBatch === null || this.#previousBatch.bytes < BATCH_BYTES_MIN) return 0;
    return Math.min(
      this.#windowRowsMax,
      Math.floor((bytes / this.#previousBatch.bytes) * this.#previousBatch.rows),
    );
  }

  #open(key: Key, rowsBefore: number, rowsMax: number, bytesMax: number): Window {
    if (this.#isClosed) throw new RowsReleased();
    const revision = this.#query.revision > 0 ? this.#query.revision : this.#revision;
    const limit = Math.min(rowsMax, this.#limit - rowsBefore);
    const query = { ...this.#query, key, revision, limit };
    return new Window(query, rowsBefore, bytesMax, this.#read, this.#onHeld, this.#caller);
  }

  /** Resolves with the result of the current window's read. If its rows are too large, retries with fewer rows. */
  async #loadCurrent(): Promise<RangeSummary | RevisionError> {
    for (;;) {
      const window = this.#current as Window;
      try {
        return await window.page;
      } catch (error) {
        if (!(error instanceof WindowTooLarge)) throw error;
        window.rows.release();
        const { key, limit } = window.query;
        this.#windowRowsMax = Math.ceil(limit / 4);
        this.#current = this.#open(key, window.rowsBefore, this.#windowRowsMax, WINDOW_BYTES_MIN);
      }
    }
  }
}
