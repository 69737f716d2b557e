/**
 * Iterates over a range of records, first in LevelDB's table files and then through LevelDB for the records that are not in a
 * table yet. The records of the range must have been written in the order of their keys.
 */
import type { BackendIterator, BackendRow } from "../backend.ts";
import { withStorageErrors } from "./errors.ts";
import { TableScan } from "./scan.ts";

export class TableRows implements BackendIterator {
  readonly #directory: string;
  readonly #end: Uint8Array;
  readonly #iterate: (from: Uint8Array) => BackendIterator;
  #scan: TableScan;
  /** The iterator of LevelDB, which takes over when the scan of the tables has ended. */
  #rest: BackendIterator | null = null;
  #rows: BackendRow[] = [];
  #bytes = 0;

  /** `iterate` reads the records after the tables' last one through LevelDB. */
  constructor(
    directory: string,
    from: Uint8Array,
    end: Uint8Array,
    iterate: (from: Uint8Array) => BackendIterator,
  ) {
    this.#directory = directory;
    this.#end = end;
    this.#iterate = iterate;
    this.#scan = new TableScan(directory, from, end, this.#add);
  }

  async next(rowsMax: number, bytesMax: number = Infinity): Promise<readonly BackendRow[]> {
    const rows: BackendRow[] = (this.#rows = []);
    this.#bytes = 0;
    const isEnough = (): boolean => rows.length >= rowsMax || this.#bytes >= bytesMax;
    while (this.#rest === null && rows.length === 0) {
      const scan = this.#scan;
      const outcome = await withStorageErrors("read the store", async () => scan.run(isEnough));
      if (outcome === "paused") break;
      await scan.close();
      // If a merge has replaced a table, a new scan continues in the new tables. If the old scan made no progress, LevelDB takes
      // over instead, so that this loop always ends.
      if (outcome === "replaced" && scan.hasMoved)
        this.#scan = new TableScan(this.#directory, scan.rest, this.#end, this.#add);
      else this.#rest = this.#iterate(scan.rest);
    }
    return rows.length > 0 || this.#rest === null ? rows : this.#rest.next(rowsMax, bytesMax);
  }

  async close(): Promise<void> {
    await Promise.all([this.#scan.close(), this.#rest?.close()]);
  }

  readonly #add = (key: Uint8Array, value: Uint8Array): void => {
    const copy = Buffer.allocUnsafe(key.length);
    for (let at = 0; at < key.length; at++) copy[at] = key[at] as number;
    this.#rows.push([copy, value]);
    this.#bytes += key.length + value.length;
  };
}
