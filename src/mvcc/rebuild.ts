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
import { readU64 } from "../base/big-endian.ts";
import { REVISION_KEY_BYTES, type Revision, toRevisionKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";

/** Number of records that are added to the index together. */
const CHUNK_RECORDS = 32_768;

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
  const builder = new IndexBuilder(index);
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
  readonly #index: TreeIndex;
  readonly #reader = new RecordReader();
  /** Records that are not in the index yet, as parallel arrays. */
  #keys: Key[] = [];
  readonly #mains = new Float64Array(CHUNK_RECORDS);
  readonly #subs = new Float64Array(CHUNK_RECORDS);
  readonly #creates = new Float64Array(CHUNK_RECORDS);
  /** 0 for a tombstone. */
  readonly #versions = new Float64Array(CHUNK_RECORDS);
  readonly #sizes = new Uint32Array(CHUNK_RECORDS);

  /** `leases` holds the leases of the keys that are already in the index. */
  constructor(index: TreeIndex, leases: Map<Key, bigint> = new Map()) {
    this.#index = index;
    this.leases = leases;
  }

  /** Checks a record and collects it for the index. Keeps no reference to `recordKey` or `stored`. */
  add(recordKey: Uint8Array, stored: Uint8Array): void {
    // This checks the CRC and adds the record to the totals. For a record in a value file, LevelDB has only a summary, which is
    // returned. Its `head` is the record without the value, and has no CRC.
    const summary = countRow(this.totals, recordKey, stored);
    const record = summary?.head ?? stored;
    // A record key is the bucket's byte, 8 bytes each for the main and the sub revision, and one more byte for a tombstone.
    const tombstone = recordKey.length === REVISION_KEY_BYTES + 2;
    if (!tombstone && recordKey.length !== REVISION_KEY_BYTES + 1) {
      throw corruption(recordKey, "its key is not a revision");
    }
    this.main = readU64(recordKey, 1);
    this.sub = readU64(recordKey, 9);
    const reader = this.#reader;
    reader.read(record, summary === null ? record.length - CRC_BYTES : record.length);
    const key = reader.key(record);
    const at = this.#keys.push(key) - 1;
    this.#mains[at] = this.main;
    this.#subs[at] = this.sub;
    // Only tombstones and the empty record that `--bump-revision` writes have no create revision.
    this.#creates[at] = reader.create || this.main;
    this.#versions[at] = tombstone ? 0 : reader.version;
    this.#sizes[at] = summary?.size ?? stored.length - CRC_BYTES;
    const lease = tombstone ? 0n : reader.lease(record);
    if (lease !== 0n) this.leases.set(key, lease);
    else if (this.leases.size > 0) this.leases.delete(key);
    if (at === CHUNK_RECORDS - 1) this.flush();
  }

  /**
   * Adds the collected records to the index in key order, which needs only one descent for each leaf. The records of one key
   * stay in the order of revisions.
   */
  flush(): void {
    const keys = this.#keys;
    this.#keys = [];
    for (const at of indexesInKeyOrder(keys)) {
      const key = keys[at] as Key;
      const main = this.#mains[at] as number;
      const sub = this.#subs[at] as number;
      const version = this.#versions[at] as number;
      if (version > 0) {
        this.#index.restorePut(key, main, sub, this.#creates[at] as number, version);
      } else if (!this.#index.restoreTombstone(key, main, sub)) {
        const recordKey = toRecordKey(Bucket.keys, toRevisionKey(main as Revision, sub, true));
        throw corruption(recordKey, "it deletes a key that does not exist");
      }
      this.#index.noteSizeOfLastChange(this.#sizes[at] as number);
    }
  }
}

/** The positions of `keys`, sorted by key. Equal keys stay in their order. */
function indexesInKeyOrder(keys: readonly Key[]): Uint32Array {
  const places = new Uint32Array(keys.length);
  for (let at = 0; at < places.length; at++) places[at] = at;
  return places.sort((a, b) => {
    const [left, right] = [keys[a] as Key, keys[b] as Key];
    if (left === right) return a - b;
    return left < right ? -1 : 1;
  });
}
