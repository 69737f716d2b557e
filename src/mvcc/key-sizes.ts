/**
 * Reports the size of each key and of its history, in key order. The index has most sizes. Those that it lacks are read from the
 * store, and then stay in the index.
 *
 * The walk pins no revision, so no compaction waits for it. Each key counts as it is when the walk reaches it.
 */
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
/** Generations in one slice. A key has a generation for each time that it was created since the last compaction. */
const SLICE_GENERATIONS = 16_384;
/** Bytes of keys, or of records that are read, in one slice. */
const SLICE_BYTES = 512 * 1024;
/**
 * The size that a slice assumes for a record that it must read from LevelDB. With value files, such records are small. Without
 * them, a record may have any size, so this assumption lets a slice read only 16.
 */
const ANY_VALUE_BYTES = SLICE_BYTES / 16;

export interface SizeQuery {
  readonly from: Key;
  /** OPEN_END for no bound. */
  readonly end: Key;
  /** The changes of the main revisions (after, upTo] count as `writes`. */
  readonly writes: { readonly after: number; readonly upTo: number };
  /** `liveBytes` is 0 for a deleted key. */
  readonly visit: (key: Key, liveBytes: number, historyBytes: number, writes: number) => void;
}

/** A record whose size the index lacks. */
interface Unsized {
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
    if (core.closed) throw closed();
  };
  for (let from: Key | null = query.from; from !== null;) {
    const { next, isUnsized } = measureSlice(core.index, { ...query, from });
    await endSlice(next);
    from = next;
    if (from === null || !isUnsized) continue;
    // The slice stopped at a key that lacks a size. Read the missing sizes from there on, and then measure that key again.
    const records = unsizedRecords(core.index, from, query.end);
    while (await readSizes(core, records)) await endSlice(next);
  }
}

/** Visits a slice of keys. `next` is where to continue, or null at the end; with `isUnsized`, the index lacks a size there. */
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
      visit(key, live, Math.max(0, bytes - live), changesOf(leaf, slot, writes));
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
  if (leaf.sizes[slot] === 0 && leaf.isLive(slot)) return -1;
  let generation = leaf.historyAt(slot);
  if (generation === null) return leaf.sizes[slot] as number;
  let bytes = 0;
  for (; generation !== null; generation = generation.older) {
    if (generation.sized < generation.mains.length) return -1;
    bytes += generation.bytes;
  }
  return bytes;
}

/** Counts the key's changes in the main revisions (after, upTo]. */
function changesOf(leaf: Leaf, slot: number, { after, upTo }: SizeQuery["writes"]): number {
  const newest = leaf.mains[slot] as number;
  if (newest <= after) return 0;
  let generation = leaf.historyAt(slot);
  if (generation === null) return newest <= upTo ? 1 : 0;
  let changes = 0;
  for (; generation !== null; generation = generation.older) {
    const before = generation.search(after, SUB_MAX);
    changes += generation.search(upTo, SUB_MAX) - before;
    // This generation reaches back to `after`, so the older ones have no change in the interval.
    if (before >= 0) break;
  }
  return changes;
}

/** The records without a size in a slice of keys. One key may have millions, so they are found as they are needed. */
function* unsizedRecords(index: TreeIndex, from: Key, end: Key): Generator<Unsized, void> {
  const newest: Unsized[] = [];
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
      newest.push({ key: leaf.keyAt(slot), main, sub, generation: null, isTombstone: false });
    }
    keys += endSlot - first;
    keyBytes += leaf.keys.size;
    return keys < SLICE_KEYS && keyBytes < SLICE_BYTES;
  });
  yield* newest;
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

/** Adds the sizes of a slice of `records` to the index. Returns false if no records were left. */
async function readSizes(core: Core, records: Iterator<Unsized, void>): Promise<boolean> {
  const { values } = core.backend;
  const areLargeValuesInFiles = values.usesValueFiles && values.isConverted;
  const assumedValueBytes = areLargeValuesInFiles ? LARGE_VALUE_BYTES : ANY_VALUE_BYTES;
  const sizes: (readonly [Unsized, number])[] = [];
  const reads: Uint8Array[] = [];
  for (let bytes = 0; bytes < SLICE_BYTES && sizes.length < SLICE_KEYS;) {
    const { done, value: record } = records.next();
    if (done === true) break;
    const { key, main, sub } = record;
    const size = record.isTombstone ? tombstoneSize(key) : values.sizeOf(main, sub);
    sizes.push([record, size]);
    // Tombstones and records in value files have a known size. Any other record has -1, and must be read from LevelDB.
    if (size >= 0) continue;
    reads.push(toRevisionKey(main as Revision, sub, false));
    bytes += key.length + assumedValueBytes;
  }
  const payloads = await core.buffer.getMany(Bucket.keys, reads).catch((error: unknown) => {
    core.onDamage(error);
    throw core.closed ? closed() : error;
  });
  let read = 0;
  for (const [record, size] of sizes) {
    // The record may be missing, because a compaction removes it before it drops the revision from the index. Until then, any
    // size will do except 0, which means unknown.
    noteSize(core.index, record, size >= 0 ? size : (payloads[read++]?.length ?? 1));
  }
  return sizes.length > 0;
}

/** Stores a size in the index. Does nothing if a write, a compaction or another walk has changed the entry meanwhile. */
function noteSize(index: TreeIndex, { key, main, sub, generation }: Unsized, bytes: number): void {
  if (generation === null) {
    index.sizeRead(key, main, sub, bytes);
    return;
  }
  const at = generation.mains.length - generation.sized - 1;
  if (at >= 0 && generation.mains[at] === main && generation.subAt(at) === sub)
    generation.addSize(bytes);
}

function closed(): QuorateError {
  return new QuorateError("unavailable", "the store was closed while its keys were counted");
}
