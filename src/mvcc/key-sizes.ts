/**
 * Reports the size of each key and of its history, in key order, for usage reports and for the size limits of prefixes.
 *
 * The sizes come from the in-memory index, a B+tree in whose leaves each key has a slot. The index has them in two places:
 * - `leaf.sizes[slot]` is the size of the key's newest record, or 0 if that is not known.
 * - The key's history is a chain of generations, newest first, one for each time that the key was created. `generation.bytes` is
 *   the total size of the generation's newest `generation.sized` records. A key whose only record is a put has no history.
 *
 * The index may lack sizes, for example after a start from a checkpoint. Those are read from the store, and then stay in the
 * index.
 *
 * The walk over the keys is divided into short slices, so that the member can serve requests in between. It pins no revision, so
 * no compaction waits for it. Each key counts as it is when the walk reaches it.
 *
 * As in etcd, a record is identified by `main`, the revision of its transaction, and `sub`, its position in that transaction.
 */
import type { Backend } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { LARGE_VALUE_BYTES } from "../backend/values/summary.ts";
import { type Key, successor } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import type { Core } from "./core.ts";
import { type Generation, SUB_MAX } from "./key-index.ts";
import { tombstoneSize } from "./record.ts";
import { type Revision, toRevisionKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import type { Leaf } from "./tree-node.ts";

/** Keys in one slice: one or two milliseconds of work. */
const SLICE_KEYS = 2_048;
/** Generations in one slice. A key can have many, if it was often deleted and created again since the last compaction. */
const SLICE_GENERATIONS = 16_384;
/** Bytes of keys, or of records that are read, in one slice. */
const SLICE_BYTES = 512 * 1024;
/**
 * The size that a slice assumes for a value before reading it, if large values may be in LevelDB instead of in value files. The
 * value can then have any size, so a slice reads at most 16 of them.
 */
const UNBOUNDED_VALUE_BYTES = SLICE_BYTES / 16;

export interface SizeQuery {
  readonly from: Key;
  /** OPEN_END for no bound. */
  readonly end: Key;
  /** The revisions (after, upTo], in which each key's changes are counted. `visit` gets that count as `writes`. */
  readonly writes: { readonly after: number; readonly upTo: number };
  /** `liveBytes` is 0 for a deleted key. */
  readonly visit: (key: Key, liveBytes: number, historyBytes: number, writes: number) => void;
}

/** A record whose size the index lacks. */
interface UnsizedRecord {
  readonly key: Key;
  readonly main: number;
  readonly sub: number;
  /**
   * The generation whose total lacks this size. Null if the size is wanted for the key's newest record, which the leaf stores.
   */
  readonly generation: Generation | null;
  readonly isTombstone: boolean;
}

/**
 * Calls `query.visit` for each key, in slices. `pause` is awaited after each slice, and ends the walk if it rejects. It gets the
 * key at which the walk continues, or null at the end. Rejects with "unavailable" if the store is closed.
 */
export async function measureKeys(
  core: Core,
  query: SizeQuery,
  pause: (next: Key | null) => Promise<void>,
): Promise<void> {
  const endSlice = async (next: Key | null): Promise<void> => {
    await pause(next);
    if (core.closed) throw closedError();
  };
  for (let from: Key | null = query.from; from !== null;) {
    const { next, isUnsized } = measureSlice(core.index, { ...query, from });
    await endSlice(next);
    from = next;
    if (from === null || !isUnsized) continue;
    // The index lacks a size of the key `from`. Read the missing sizes from that key on, and then measure it again.
    const records = unsizedRecords(core.index, from, query.end);
    while (await readSizes(core, records)) await endSlice(from);
  }
}

/**
 * Visits one slice of keys. Returns `next`, the key at which to continue, or null at the end. `isUnsized` means that the slice
 * stopped early, because the index lacks a size of that key.
 */
export function measureSlice(
  index: TreeIndex,
  { from, end, writes, visit }: SizeQuery,
): { readonly next: Key | null; readonly isUnsized: boolean } {
  const stop = { next: null as Key | null, isUnsized: false };
  let keys = 0;
  let keyBytes = 0;
  let generations = 0;
  index.visit(from, end, (leaf, first, endSlot) => {
    for (let slot = first; slot < endSlot; slot++) {
      const key = leaf.keyAt(slot);
      if (generations >= SLICE_GENERATIONS) {
        stop.next = key;
        return false;
      }
      generations += generationsAt(leaf, slot);
      // No client can write the empty key. It only marks a revision that was raised, as by a restore with `--bump-revision`.
      if (key === "") continue;
      const bytes = totalBytes(leaf, slot);
      if (bytes < 0) {
        stop.next = key;
        stop.isUnsized = true;
        return false;
      }
      const live = leaf.isLive(slot) ? (leaf.sizes[slot] as number) : 0;
      visit(key, live, Math.max(0, bytes - live), countChanges(leaf, slot, writes));
    }
    keys += endSlot - first;
    keyBytes += leaf.keys.size;
    if (keys < SLICE_KEYS && keyBytes < SLICE_BYTES) return true;
    stop.next = successor(leaf.keyAt(endSlot - 1));
    return false;
  });
  return stop;
}

function generationsAt(leaf: Leaf, slot: number): number {
  let count = 0;
  for (let each = leaf.historyAt(slot); each !== null; each = each.older) count++;
  return count;
}

/** The size of all records of the key; -1 if one is not known. */
function totalBytes(leaf: Leaf, slot: number): number {
  const lacksNewestSize = leaf.sizes[slot] === 0 && leaf.isLive(slot);
  if (lacksNewestSize) return -1;
  let generation = leaf.historyAt(slot);
  if (generation === null) return leaf.sizes[slot] as number;
  let bytes = 0;
  for (; generation !== null; generation = generation.older) {
    const lacksSomeSizes = generation.sized < generation.mains.length;
    if (lacksSomeSizes) return -1;
    bytes += generation.bytes;
  }
  return bytes;
}

/** Counts the key's changes in the main revisions (after, upTo]. */
function countChanges(leaf: Leaf, slot: number, { after, upTo }: SizeQuery["writes"]): number {
  const newest = leaf.mains[slot] as number;
  if (newest <= after) return 0;
  let generation = leaf.historyAt(slot);
  if (generation === null) return newest <= upTo ? 1 : 0;
  let changes = 0;
  for (; generation !== null; generation = generation.older) {
    // `search` returns the position of the last change at or before a revision, or -1 if the generation has none.
    const lastBeforeInterval = generation.search(after, SUB_MAX);
    changes += generation.search(upTo, SUB_MAX) - lastBeforeInterval;
    // This generation reaches back to `after`, so the older ones have no change in the interval.
    if (lastBeforeInterval >= 0) break;
  }
  return changes;
}

/**
 * Yields the records without a size in one slice of keys: first those whose size the leaves lack, and then those of the
 * histories. One history may have millions, so only the histories are collected, and their records are found as they are needed.
 */
function* unsizedRecords(index: TreeIndex, from: Key, end: Key): Generator<UnsizedRecord, void> {
  const unsizedInLeaves: UnsizedRecord[] = [];
  const histories: (readonly [Key, Generation])[] = [];
  let keys = 0;
  let keyBytes = 0;
  let generations = 0;
  index.visit(from, end, (leaf, first, endSlot) => {
    for (let slot = first; slot < endSlot; slot++) {
      if (generations >= SLICE_GENERATIONS) return false;
      generations += generationsAt(leaf, slot);
      const history = leaf.historyAt(slot);
      if (history !== null) histories.push([leaf.keyAt(slot), history]);
      if (leaf.sizes[slot] !== 0 || !leaf.isLive(slot)) continue;
      const [main, sub] = [leaf.mains[slot] as number, leaf.subs[slot] as number];
      unsizedInLeaves.push({
        key: leaf.keyAt(slot),
        main,
        sub,
        generation: null,
        isTombstone: false,
      });
    }
    keys += endSlot - first;
    keyBytes += leaf.keys.size;
    return keys < SLICE_KEYS && keyBytes < SLICE_BYTES;
  });
  yield* unsizedInLeaves;
  for (const [key, history] of histories) {
    for (let each: Generation | null = history; each !== null; each = each.older) {
      // A write or a compaction may replace these arrays meanwhile, but moves nothing in them.
      const { mains, subs, sized, ended } = each;
      const tombstoneAt = ended ? mains.length - 1 : -1;
      // The newest `sized` revisions have a size already. The others follow from newest to oldest, as `noteSize` expects.
      for (let at = mains.length - sized - 1; at >= 0; at--) {
        const [main, sub] = [mains[at] as number, subs?.[at] ?? 0];
        yield { key, main, sub, generation: each, isTombstone: at === tombstoneAt };
      }
    }
  }
}

/** The size to assume for a value in LevelDB that has not been read yet. */
export function assumedValueBytesOf({ values }: Pick<Backend, "values">): number {
  return values.isConverted ? LARGE_VALUE_BYTES : UNBOUNDED_VALUE_BYTES;
}

/** Adds the sizes of a slice of `records` to the index. Returns false if no records were left. */
async function readSizes(core: Core, records: Iterator<UnsizedRecord, void>): Promise<boolean> {
  const { values } = core.backend;
  const assumedValueBytes = assumedValueBytesOf(core.backend);
  // Tombstones and records in value files have a known size. Any other record has -1 here, and must be read from LevelDB.
  const sizes: (readonly [UnsizedRecord, number])[] = [];
  // The revision keys of the records with -1, in the same order.
  const keysToRead: Uint8Array[] = [];
  for (let bytes = 0; bytes < SLICE_BYTES && sizes.length < SLICE_KEYS;) {
    const { done, value: record } = records.next();
    if (done === true) break;
    const { key, main, sub } = record;
    const size = record.isTombstone ? tombstoneSize(key) : values.sizeOf(main, sub);
    sizes.push([record, size]);
    if (size >= 0) continue;
    keysToRead.push(toRevisionKey(main as Revision, sub, false));
    bytes += key.length + assumedValueBytes;
  }
  const payloads = await core.buffer.getMany(Bucket.keys, keysToRead).catch((error: unknown) => {
    core.onDamage(error);
    throw core.closed ? closedError() : error;
  });
  let nextPayload = 0;
  for (const [record, size] of sizes) {
    // The payload may be missing, because a compaction removes a record before it drops the revision from the index. Until then,
    // the record counts as 1 byte, because 0 would mean that its size is still unknown.
    noteSize(core.index, record, size >= 0 ? size : (payloads[nextPayload++]?.length ?? 1));
  }
  return sizes.length > 0;
}

/** Stores a size in the index. Does nothing if a write, a compaction or another walk has changed the entry meanwhile. */
function noteSize(
  index: TreeIndex,
  { key, main, sub, generation }: UnsizedRecord,
  bytes: number,
): void {
  // A generation that has ended may be the copy of a flat history, whose size belongs in the leaf.
  if (generation === null || generation.ended) index.noteSizeOfReadRecord(key, main, sub, bytes);
  if (generation === null) return;
  // A generation accepts only the size of its newest revision that has none yet.
  const at = generation.mains.length - generation.sized - 1;
  if (at >= 0 && generation.mains[at] === main && generation.subAt(at) === sub)
    generation.addSize(bytes);
}

function closedError(): QuorateError {
  return new QuorateError("unavailable", "the store was closed while its keys were counted");
}
