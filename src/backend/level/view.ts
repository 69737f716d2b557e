/**
 * A consistent view of LevelDB. The view reads from a LevelDB snapshot until a write requires the snapshot to be released
 * (`write-gate.ts`). After that it reads from cursors, which are iterators that were opened just before the release and still see
 * the same data.
 */
import { compareBytes } from "../../base/bytes.ts";
import type { BackendIterator, BackendRow, IterateOptions, RecordsView } from "../backend.ts";
import { Bucket } from "../buckets.ts";
import { Cursors } from "./cursors.ts";
import { withStorageErrors } from "./errors.ts";
import { type Level, ROW_BYTES_DEFAULT, type RowSource, Snapshot } from "./snapshot.ts";
import { TableRows } from "./table-rows.ts";
import type { WriteGate } from "./write-gate.ts";

/** The revisions are the first bucket, and the only one that is written in the order of its keys. */
const END_OF_REVISIONS: Uint8Array = Uint8Array.of(Bucket.keys + 1);

export class LevelView implements RecordsView {
  readonly #level: Level;
  readonly #gate: WriteGate;
  /**
   * The directory of LevelDB's table files. Null if some deletions of revisions are not flushed to the tables yet: reading the
   * files directly would then return records that are deleted.
   */
  readonly #tableDirectory: string | null;
  readonly #snapshot: Snapshot;
  #cursors: Cursors | null = null;
  /** Whether later reads must still see the data as of the time when the view was taken. Only then does it need cursors. */
  #isIsolated = true;

  constructor(level: Level, gate: WriteGate, tableDirectory: string | null) {
    this.#level = level;
    this.#gate = gate;
    this.#tableDirectory = tableDirectory;
    const onWriteWaiting = async (): Promise<void> => {
      if (this.#isIsolated) this.#cursors ??= new Cursors(this.#snapshot);
      await this.#snapshot.close();
    };
    this.#snapshot = new Snapshot(level, gate, onWriteWaiting);
  }

  iterate(from: Uint8Array, end: Uint8Array | null, options: IterateOptions = {}): BackendIterator {
    if (options.fromTables !== true) return this.#iterateIsolated(from, end, options);
    // A compaction sets `fromTables` to read the table files directly, which is faster. It gives up isolation, and deletes
    // records while it reads. So the view opens no cursors, which would keep on disk every table that LevelDB replaces.
    this.#isIsolated = false;
    // `isShort` means that the range has too few records to be worth opening the tables.
    if (this.#tableDirectory === null || end === null || options.isShort === true)
      return this.#iterateCurrent(from, end, options);
    // The newest records are not in a table yet, so `TableRows` reads the rest of the range through LevelDB.
    return new TableRows(this.#tableDirectory, from, end, (restFrom) =>
      this.#iterateCurrent(restFrom, end, options),
    );
  }

  #iterateIsolated(
    from: Uint8Array,
    end: Uint8Array | null,
    options: IterateOptions,
  ): BackendIterator {
    const iterate = (restFrom: Uint8Array): BackendIterator =>
      new LevelIterator((this.#cursors ?? this.#snapshot).iterator(restFrom, end, options));
    const hasRevisions = compareBytes(from, END_OF_REVISIONS) < 0;
    if (options.isLong !== true || !hasRevisions || this.#tableDirectory === null)
      return iterate(from);
    const tablesEnd =
      end !== null && compareBytes(end, END_OF_REVISIONS) < 0 ? end : END_OF_REVISIONS;
    // The gate has the snapshot released before a newer write can reach a table. Until then, the tables are a part of the view.
    // The files of a closed store may be half deleted, which must not count as damage.
    const areTablesValid = (): boolean => this.#cursors === null && this.#level.status === "open";
    return new TableRows(this.#tableDirectory, from, tablesEnd, iterate, areTablesValid);
  }

  /** Iterates over the data as they are now, instead of as they were when the view was taken. */
  #iterateCurrent(
    from: Uint8Array,
    end: Uint8Array | null,
    options: IterateOptions,
  ): BackendIterator {
    const snapshot = new Snapshot(this.#level, this.#gate);
    const rows = new LevelIterator(snapshot.iterator(from, end, options));
    // The iterator outlives its snapshot. Closing the snapshot cannot fail, and has no read to wait for.
    void snapshot.close();
    return rows;
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await withStorageErrors("read the store", async () =>
      (this.#cursors ?? this.#snapshot).getMany(keys),
    );
  }

  async close(): Promise<void> {
    this.#isIsolated = false;
    await this.#snapshot.close();
    await this.#cursors?.close();
  }
}

class LevelIterator implements BackendIterator {
  readonly #rows: RowSource;

  constructor(rows: RowSource) {
    this.#rows = rows;
  }

  async next(
    rowsMax: number,
    bytesMax: number = ROW_BYTES_DEFAULT,
  ): Promise<readonly BackendRow[]> {
    const rows: BackendRow[] = [];
    let bytes = 0;
    while (rows.length < rowsMax && bytes < bytesMax) {
      const size = rowsMax - rows.length;
      const more = await withStorageErrors("read the store", async () => this.#rows.nextv(size));
      if (more.length === 0) break;
      for (const row of more) {
        rows.push(row);
        bytes += row[0].length + row[1].length;
      }
    }
    return rows;
  }

  async close(): Promise<void> {
    await this.#rows.close();
  }
}
