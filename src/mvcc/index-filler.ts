/** Adds stored records to an index, for a start and for the commands that read a snapshot. */
import type { Key } from "../base/bytes.ts";
import { positionsInKeyOrder } from "./key-order.ts";
import type { RecordReader } from "./record.ts";
import { isTombstoneKey, mainOfRecordKey, subOfRecordKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";

/** Number of records that are added to the index together. More would be faster, but would block the event loop for longer. */
const CHUNK_RECORDS = 65_536;
/** A chunk also ends once its keys have this size. */
const CHUNK_BYTES = 16 * 1024 * 1024;
/** The numbers that are kept for each record of a chunk, side by side. The version of a tombstone is 0. */
const [MAIN, SUB, CREATE, VERSION, SIZE, NUMBERS] = [0, 1, 2, 3, 4, 5];

export class IndexFiller {
  readonly #index: TreeIndex;
  readonly #secondDelete: (main: number, sub: number) => Error;
  /** The records that are not in the index yet. */
  #keys: Key[] = [];
  #keyBytes = 0;
  readonly #numbers = new Float64Array(CHUNK_RECORDS * NUMBERS);

  /** `secondDelete` returns the error to throw for a record that deletes a deleted key. */
  constructor(index: TreeIndex, secondDelete: (main: number, sub: number) => Error) {
    this.#index = index;
    this.#secondDelete = secondDelete;
  }

  /** Collects the next record in the order of revisions. `reader` has just read it, and `size` is that of its payload. */
  add(recordKey: Uint8Array, key: Key, reader: RecordReader, size: number): void {
    const numbers = this.#numbers;
    const at = this.#keys.length * NUMBERS;
    const main = mainOfRecordKey(recordKey);
    numbers[at + MAIN] = main;
    numbers[at + SUB] = subOfRecordKey(recordKey);
    // Only tombstones and the empty record that `--bump-revision` writes have no create revision.
    numbers[at + CREATE] = reader.create || main;
    numbers[at + VERSION] = isTombstoneKey(recordKey) ? 0 : reader.version;
    numbers[at + SIZE] = size;
    this.#keyBytes += key.length;
    if (this.#keys.push(key) === CHUNK_RECORDS || this.#keyBytes >= CHUNK_BYTES) this.flush();
  }

  /**
   * Adds the collected records to the index in key order, which needs only one descent for each leaf. The records of one key
   * stay in the order of revisions.
   */
  flush(): void {
    const [keys, numbers, index] = [this.#keys, this.#numbers, this.#index];
    this.#keys = [];
    this.#keyBytes = 0;
    for (const position of positionsInKeyOrder(keys)) {
      const key = keys[position] as Key;
      const at = position * NUMBERS;
      const main = numbers[at + MAIN] as number;
      const sub = numbers[at + SUB] as number;
      const version = numbers[at + VERSION] as number;
      if (version > 0) index.restorePut(key, main, sub, numbers[at + CREATE] as number, version);
      else if (!index.restoreTombstone(key, main, sub)) throw this.#secondDelete(main, sub);
      index.noteSizeOfLastChange(numbers[at + SIZE] as number);
    }
  }
}
