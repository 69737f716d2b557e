/**
 * The iterator with which compactions, snapshots, and hashes read many revisions. It reads LevelDB's table files directly, which
 * is faster than LevelDB's own iterator. The newest records are not in a table yet, so LevelDB's iterator continues after the
 * last key of the tables. That misses no record only if the records of the range were written in the order of their keys.
 */
import { TaskQueue } from "../../base/task-queue.ts";
import type { BackendIterator, BackendRow } from "../backend.ts";
import { withStorageErrors } from "./errors.ts";
import { TableScan } from "./scan.ts";

export class TableRows implements BackendIterator {
  readonly #directory: string;
  readonly #end: Uint8Array;
  readonly #iterate: (from: Uint8Array) => BackendIterator;
  readonly #areTablesValid: () => boolean;
  /** `close` must wait for a read, which may still open files. */
  readonly #calls = new TaskQueue();
  #scan: TableScan;
  /** The iterator of LevelDB, which takes over when the scan of the tables has ended. */
  #levelIterator: BackendIterator | null = null;
  /** The rows that the current call of `next` has collected. */
  #batch: BackendRow[] = [];
  #batchBytes = 0;

  /**
   * `iterate` reads the records after the tables' last one through LevelDB. It also takes over if `areTablesValid` returns false
   * once a scan has listed the tables.
   */
  constructor(
    directory: string,
    from: Uint8Array,
    end: Uint8Array,
    iterate: (from: Uint8Array) => BackendIterator,
    areTablesValid: () => boolean = () => true,
  ) {
    this.#areTablesValid = areTablesValid;
    this.#directory = directory;
    this.#end = end;
    this.#iterate = iterate;
    this.#scan = new TableScan(directory, from, end, this.#addRow);
  }

  next(rowsMax: number, bytesMax: number = Infinity): Promise<readonly BackendRow[]> {
    return this.#calls.run(() => this.#read(rowsMax, bytesMax));
  }

  async close(): Promise<void> {
    await this.#calls.run(() => Promise.all([this.#scan.close(), this.#levelIterator?.close()]));
  }

  async #read(rowsMax: number, bytesMax: number): Promise<readonly BackendRow[]> {
    const rows: BackendRow[] = (this.#batch = []);
    this.#batchBytes = 0;
    const isEnough = (): boolean => rows.length >= rowsMax || this.#batchBytes >= bytesMax;
    while (this.#levelIterator === null && rows.length === 0) {
      const scan = this.#scan;
      const outcome = await withStorageErrors("read the store", async () =>
        scan.run(isEnough, this.#areTablesValid),
      );
      // The scan pauses when the batch is full, and the next call continues it.
      if (outcome === "paused") break;
      await scan.close();
      // The scan has reached the end of the tables, or LevelDB has merged away ("replaced") a table that the scan needs. After a
      // merge, a new scan continues in the new tables, but only if the old scan made progress, so that this loop always ends. In
      // all other cases, LevelDB takes over. Either one begins at the first key that the old scan has not visited.
      if (outcome === "replaced" && scan.hasPassedAnyKey)
        this.#scan = new TableScan(this.#directory, scan.resumeKey, this.#end, this.#addRow);
      else
        this.#levelIterator = await withStorageErrors("read the store", async () =>
          this.#iterate(scan.resumeKey),
        );
    }
    if (rows.length > 0 || this.#levelIterator === null) return rows;
    return this.#levelIterator.next(rowsMax, bytesMax);
  }

  readonly #addRow = (key: Uint8Array, value: Uint8Array): void => {
    // The scan reuses the memory of the key, but not that of the value.
    const copy = Buffer.allocUnsafe(key.length);
    for (let at = 0; at < key.length; at++) copy[at] = key[at] as number;
    this.#batch.push([copy, value]);
    this.#batchBytes += key.length + value.length;
  };
}
