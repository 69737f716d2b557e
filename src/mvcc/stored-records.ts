/**
 * Loads the records that reads return. Each put has one record, its encoded KeyValue. The record is identified by `main`, the
 * revision of the write, and `sub`, the number of the change within that write. Lists of records are passed as two parallel
 * arrays, `mains` and `subs`.
 *
 * A record is in one of three places: pending (in memory, not yet written to the backend), in a value file, or in LevelDB.
 * `values.sizeOf` returns -1 unless it is in a value file.
 */
import type { Backend, PackedFields, PackedKeys } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { requiredPayload, toRecordKey } from "../backend/record.ts";
import type { PendingChanges } from "./pending.ts";
import { REVISION_KEY_BYTES, type Revision, toRevisionKey, writeRevisionKey } from "./revision.ts";

const KEYS_PER_READ = 256;
/** A record's key is one byte for the bucket, followed by the revision. */
const KEY_BYTES = 1 + REVISION_KEY_BYTES;

/** A call of `load` that waits to share one read of the backend with other calls. */
interface Load {
  readonly recordKeys: readonly Uint8Array[];
  readonly done: PromiseWithResolvers<Uint8Array[]>;
}

/** The result of `loadFields`. It lacks the records that the backend could not return as fields. */
export interface StoredFields {
  /**
   * `parts` has the records sorted by revision, and `order` has the position of each in the request. For a request of the
   * revisions 7, 3, and 5, `order` is [1, 2, 0].
   */
  readonly order: ArrayLike<number>;
  readonly parts: readonly PackedFields[];
}

export class StoredRecords {
  readonly #backend: Backend;
  readonly #pending: PendingChanges;
  readonly #onDamage: (error: unknown) => void;
  #loads: Load[] = [];

  /** `onDamage` is called for every failed load, which also rejects. */
  constructor(
    backend: Backend,
    pending: PendingChanges,
    onDamage: (error: unknown) => void = () => {},
  ) {
    this.#backend = backend;
    this.#pending = pending;
    this.#onDamage = onDamage;
  }

  /**
   * Returns the record of a put without waiting for the disk, or else undefined. That works if the put is pending, or in a part
   * of a value file that is in the page cache. A record from a value file is read into `scratch` if it fits. Throws "corruption".
   */
  loadIfCached(
    main: number,
    sub: number,
    scratch: Uint8Array | null = null,
  ): Uint8Array | undefined {
    const pending = this.#pending.record(main, sub);
    if (pending !== undefined) return pending;
    const { values } = this.#backend;
    const size = values.sizeOf(main, sub);
    if (size < 0) return undefined;
    const fits = scratch !== null && size <= scratch.length;
    const record = fits ? scratch.subarray(0, size) : Buffer.allocUnsafe(size);
    try {
      return values.readIfCached(main, sub, record, 0) ? record : undefined;
    } catch (error) {
      this.#onDamage(error);
      throw error;
    }
  }

  /**
   * Reads the record of a put. May block the event loop, so it is only for applying entries. Throws "corruption" if it is absent.
   */
  loadSync(main: number, sub: number): Uint8Array {
    const pending = this.#pending.record(main, sub);
    if (pending !== undefined) return pending;
    const { values } = this.#backend;
    const size = values.sizeOf(main, sub);
    if (size >= 0) {
      const record = Buffer.allocUnsafe(size);
      values.readInto(main, sub, record, 0);
      return record;
    }
    const recordKey = toRecordKey(Bucket.keys, toRevisionKey(main as Revision, sub, false));
    return requiredPayload(recordKey, this.#backend.getSync(recordKey));
  }

  /**
   * Reads the records of puts from the backend, and returns them in the requested order. Small loads from LevelDB that are
   * started together share one call into the backend. Rejects with "corruption" if a record is absent or damaged.
   *
   * The puts must be in the index, and no longer pending. If their revisions are compacted, the caller must hold a pin
   * (`pins.ts`), which keeps the compaction from removing the records.
   */
  async load(mains: readonly number[], subs: readonly number[]): Promise<Uint8Array[]> {
    if (mains.length > KEYS_PER_READ || this.#hasAnyInValueFile(mains, subs))
      return await this.#loadSorted(mains, subs);
    const recordKeys: Uint8Array[] = [];
    const slab = Buffer.allocUnsafe(mains.length * KEY_BYTES);
    for (let at = 0; at < mains.length; at++) {
      const key = slab.subarray(at * KEY_BYTES, (at + 1) * KEY_BYTES);
      key[0] = Bucket.keys;
      writeRevisionKey(key, mains[at] as number, subs[at] as number, 1);
      recordKeys.push(key);
    }
    const done = Promise.withResolvers<Uint8Array[]>();
    this.#loads.push({ recordKeys, done });
    if (this.#loads.length === 1) queueMicrotask(() => void this.#runLoads());
    return await done.promise;
  }

  /**
   * Loads the records of hundreds of puts for a large range, already encoded as fields of the response, with the protobuf tag
   * `tag`. The backend may leave some records out. The caller reads those with `load`.
   */
  async loadFields(
    mains: ArrayLike<number>,
    subs: ArrayLike<number>,
    tag: number,
  ): Promise<StoredFields> {
    const order = revisionOrder(mains, subs);
    try {
      return { order, parts: await this.#backend.getFields(packKeys(mains, subs, order), tag) };
    } catch (error) {
      this.#onDamage(error);
      throw error;
    }
  }

  #hasAnyInValueFile(mains: readonly number[], subs: readonly number[]): boolean {
    const { values } = this.#backend;
    return mains.some((main, at) => values.sizeOf(main, subs[at] as number) >= 0);
  }

  /** Reads the records in the order of revisions, which is their order on disk, and returns them in the requested order. */
  async #loadSorted(mains: readonly number[], subs: readonly number[]): Promise<Uint8Array[]> {
    const order = revisionOrder(mains, subs);
    try {
      const found = await this.#backend.getImmutable(packKeys(mains, subs, order));
      const records: Uint8Array[] = Array.from({ length: mains.length });
      for (const [at, record] of found.entries()) records[order[at] as number] = record;
      return records;
    } catch (error) {
      this.#onDamage(error);
      throw error;
    }
  }

  async #runLoads(): Promise<void> {
    const loads = this.#loads;
    this.#loads = [];
    try {
      const all =
        loads.length === 1 ? loads[0]?.recordKeys : loads.flatMap(({ recordKeys }) => recordKeys);
      const stored = await this.#getMany(all ?? []);
      let at = 0;
      for (const { recordKeys, done } of loads) {
        this.#settle(recordKeys, stored.slice(at, at + recordKeys.length), done);
        at += recordKeys.length;
      }
    } catch (error) {
      for (const { done } of loads) done.reject(error);
      this.#onDamage(error);
    }
  }

  /** A damaged record rejects only the load that contains it, not the others of the same event-loop iteration. */
  #settle(
    recordKeys: readonly Uint8Array[],
    stored: readonly (Uint8Array | undefined)[],
    done: Load["done"],
  ): void {
    try {
      done.resolve(recordKeys.map((recordKey, at) => requiredPayload(recordKey, stored[at])));
    } catch (error) {
      done.reject(error);
      this.#onDamage(error);
    }
  }

  /** Divides many keys into parts, which the backend reads in parallel. */
  async #getMany(recordKeys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    if (recordKeys.length <= KEYS_PER_READ) return await this.#backend.getMany(recordKeys);
    const parts: Promise<readonly (Uint8Array | undefined)[]>[] = [];
    for (let from = 0; from < recordKeys.length; from += KEYS_PER_READ) {
      parts.push(this.#backend.getMany(recordKeys.slice(from, from + KEYS_PER_READ)));
    }
    return (await Promise.all(parts)).flat();
  }
}

function packKeys(
  mains: ArrayLike<number>,
  subs: ArrayLike<number>,
  order: ArrayLike<number>,
): PackedKeys {
  const count = mains.length;
  const bytes = Buffer.allocUnsafe(count * KEY_BYTES);
  for (let at = 0; at < count; at++) {
    const position = order[at] as number;
    bytes[at * KEY_BYTES] = Bucket.keys;
    writeRevisionKey(
      bytes,
      mains[position] as number,
      subs[position] as number,
      at * KEY_BYTES + 1,
    );
  }
  return { bytes, keyBytes: KEY_BYTES, count };
}

/** Returns the positions in `mains` and `subs`, sorted from the lowest revision to the highest. See `StoredFields.order`. */
function revisionOrder(mains: ArrayLike<number>, subs: ArrayLike<number>): ArrayLike<number> {
  const count = mains.length;
  let [low, high, subMax] = [Number.POSITIVE_INFINITY, 0, 0];
  let isAscending = true;
  for (let at = 0; at < count; at++) {
    const [main, sub] = [mains[at] as number, subs[at] as number];
    if (main < high || (main === high && sub < (subs[at - 1] as number))) isAscending = false;
    if (main < low) low = main;
    if (main > high) high = main;
    if (sub > subMax) subMax = sub;
  }
  if (isAscending) {
    const positions = new Uint32Array(count);
    for (let at = 0; at < count; at++) positions[at] = at;
    return positions;
  }
  // A typed array sorts without a comparison function. So each revision is packed with its position into one number with three
  // "digits": main - low, sub, and the position. After the sort, `% count` extracts the position again.
  const mainWeight = (subMax + 1) * count;
  const isTooLargeToPack = (high - low + 1) * mainWeight > Number.MAX_SAFE_INTEGER;
  if (isTooLargeToPack) {
    const compare = (a: number, b: number): number =>
      (mains[a] as number) - (mains[b] as number) || (subs[a] as number) - (subs[b] as number);
    return Array.from(mains, (_, at) => at).toSorted(compare);
  }
  const order = new Float64Array(count);
  for (let at = 0; at < count; at++) {
    order[at] = ((mains[at] as number) - low) * mainWeight + (subs[at] as number) * count + at;
  }
  order.sort();
  for (let at = 0; at < count; at++) order[at] = (order[at] as number) % count;
  return order;
}
