/**
 * Builds the in-memory index of keys from the store's records, when the store is opened. `rebuildIndex` reads all records, and
 * checks the CRC of each and the totals of all. If a saved copy of the index can be used, load-checkpoint.ts passes only the
 * newer records to an `IndexBuilder`.
 */
import type { Backend } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { BucketTotals, corruption, CRC_BYTES, toRecordKey } from "../backend/record.ts";
import { countRow } from "../backend/values/summary.ts";
import type { Key } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import { RecordReader } from "./record.ts";
import { IndexFiller } from "./index-filler.ts";
import {
  isTombstoneKey,
  mainOfRecordKey,
  REVISION_KEY_BYTES,
  type Revision,
  subOfRecordKey,
  toRevisionKey,
} from "./revision.ts";
import { TreeIndex } from "./tree-index.ts";

type Filler = Pick<IndexFiller, "add" | "flush">;

/** What the records contain besides the keys. */
export interface Rebuilt {
  /** Highest main revision of any record; 0 in an empty store. */
  readonly main: number;
  /** Highest sub revision of `main`. */
  readonly sub: number;
  /** The leases of live keys that have one. */
  readonly leases: Map<Key, bigint>;
}

/**
 * Fills `index`. Throws QuorateError "corruption" if a record is damaged, or if the totals differ from `expected` because a
 * record is missing or a deleted one has come back.
 */
export async function rebuildIndex(
  backend: Backend,
  index: TreeIndex,
  expected: BucketTotals,
): Promise<Rebuilt> {
  return await readAll(backend, new IndexBuilder(fillerOf(index)), expected);
}

/** Makes the checks of `rebuildIndex` in a fraction of its time and memory, and returns the highest main revision. */
export async function checkRecords(backend: Backend, expected: BucketTotals): Promise<number> {
  // To find a second delete, it is enough to follow each key from its first delete on.
  const deleted = new TreeIndex(0);
  const add: Filler["add"] = (recordKey, key) => {
    const [main, sub] = [mainOfRecordKey(recordKey), subOfRecordKey(recordKey)];
    if (isTombstoneKey(recordKey)) {
      if (!deleted.restoreTombstone(key, main, sub)) throw secondDelete(main, sub);
    } else if (deleted.keyCount > 0 && deleted.has(key)) deleted.put(key, main, sub);
  };
  return (await readAll(backend, new IndexBuilder({ add, flush() {} }), expected)).main;
}

export function fillerOf(index: TreeIndex): Filler {
  return new IndexFiller(index, secondDelete);
}

async function readAll(
  backend: Backend,
  builder: IndexBuilder,
  expected: BucketTotals,
): Promise<Rebuilt> {
  await backend.scan(Bucket.keys, (recordKey, value) => builder.add(recordKey, value));
  builder.flush(); // Adds the records that it has only collected so far.
  if (!builder.totals.equals(expected)) {
    throw new QuorateError(
      "corruption",
      `The store should hold ${expected.toString()} in bucket ${Bucket.keys}, it holds ${builder.totals.toString()}`,
    );
  }
  return { main: builder.main, sub: builder.sub, leases: builder.leases };
}

/** Adds records to an index, in the order of revisions. */
export class IndexBuilder {
  readonly totals: BucketTotals = new BucketTotals();
  readonly leases: Map<Key, bigint>;
  /** Revision of the last record. */
  main = 0;
  sub = 0;
  readonly #filler: Filler;
  readonly #reader = new RecordReader();

  /** `leases` holds the leases of the keys that are already in the index. */
  constructor(filler: Filler, leases: Map<Key, bigint> = new Map()) {
    this.#filler = filler;
    this.leases = leases;
  }

  /** Checks a record and collects it for the index. Keeps no reference to `recordKey` or `stored`. */
  add(recordKey: Uint8Array, stored: Uint8Array): void {
    // This checks the CRC and adds the record to the totals. For a record in a value file, LevelDB has only a summary, which is
    // returned. Its `head` is the record without the value, and has no CRC.
    const summary = countRow(this.totals, recordKey, stored);
    const record = summary?.head ?? stored;
    const tombstone = isTombstoneKey(recordKey);
    if (!tombstone && recordKey.length !== REVISION_KEY_BYTES + 1) {
      throw corruption(recordKey, "its key is not a revision");
    }
    this.main = mainOfRecordKey(recordKey);
    this.sub = subOfRecordKey(recordKey);
    const reader = this.#reader;
    reader.read(record, summary === null ? record.length - CRC_BYTES : record.length);
    const key = reader.key(record);
    const lease = tombstone ? 0n : reader.lease(record);
    if (lease !== 0n) this.leases.set(key, lease);
    else if (this.leases.size > 0) this.leases.delete(key);
    this.#filler.add(recordKey, key, reader, summary?.size ?? stored.length - CRC_BYTES);
  }

  /** Adds the records to the index that are only collected so far. */
  flush(): void {
    this.#filler.flush();
  }
}

function secondDelete(main: number, sub: number): Error {
  const recordKey = toRecordKey(Bucket.keys, toRevisionKey(main as Revision, sub, true));
  return corruption(recordKey, "it deletes a key that does not exist");
}
