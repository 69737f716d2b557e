/**
 * Estimates the memory of the key index, for the member's metrics and its memory report. The sizes of objects are those of V8
 * without pointer compression, as in Node.js.
 */
import type { TreeIndex } from "./tree-index.ts";
import { LEAF_MAX, OPEN_END } from "./tree-node.ts";

export interface MemorySize {
  readonly bytes: number;
  /** The part in V8's heap, which has a limit of its own. The rest is in buffers. */
  readonly heapBytes: number;
}

export interface IndexSize extends MemorySize {
  /** What one delete of all keys would take in addition, until LevelDB has written it to a table. */
  readonly toDelete: MemorySize;
}

/** A leaf without its keys: a buffer with 24 bytes for each slot, and the objects around it. */
const LEAF_BUFFER_BYTES = 24 * LEAF_MAX;
const LEAF_OBJECT_BYTES = 1_000;
/** The history of a key with several revisions: a `Generation` object with its array of revisions. */
const HISTORY_BYTES = 136;
/** A revision in such an array, with its share of the spare places. */
const REVISION_BYTES = 10;
/** An element of a leaf's arrays `histories` and `cached`. */
const POINTER_BYTES = 8;
/** A key with a lease, without its bytes: a string, and its places in the lessor's map and in the lease's set. */
const LEASED_KEY_BYTES = 88;
/**
 * A delete is one atomic batch, so each tombstone is in LevelDB's batch and in its memtable at once. That takes twice the key,
 * and this much, which includes the index's part.
 */
const TOMBSTONE_BYTES = 112;
/** What a tombstone adds to a `Generation`: mostly the array of sub revisions. */
const HISTORY_TOMBSTONE_BYTES = 80;
/** What a key takes while the keys of its lease are sorted, and while the lessor's map shrinks. */
const REVOKED_KEY_BYTES = 40;
/** Histories are counted only in every Nth leaf, which keeps the walk at a few milliseconds for millions of keys. */
const LEAVES_PER_SAMPLE = 16;

/** `revisions` is the number of retained revisions of all keys, and `leasedKeys` the number of keys that have a lease. */
export function estimateIndexSize(
  index: TreeIndex,
  revisions: number,
  leasedKeys: number,
): IndexSize {
  let bufferBytes = 0;
  let leafBytes = 0;
  let keyBytes = 0;
  let leavesWithHistories = 0;
  let sampledHistories = 0;
  index.visit(OPEN_END, OPEN_END, (leaf) => {
    bufferBytes += LEAF_BUFFER_BYTES + leaf.keys.capacity + leaf.optionalBytes;
    keyBytes += leaf.keys.size;
    const pointers = (leaf.histories?.length ?? 0) + (leaf.cached?.length ?? 0);
    leafBytes += LEAF_OBJECT_BYTES + POINTER_BYTES * pointers;
    if (leaf.histories !== null && leavesWithHistories++ % LEAVES_PER_SAMPLE === 0) {
      for (const history of leaf.histories) if (history !== null) sampledHistories++;
    }
    return true;
  });
  const sampledLeaves = Math.max(1, Math.ceil(leavesWithHistories / LEAVES_PER_SAMPLE));
  const histories = (sampledHistories / sampledLeaves) * leavesWithHistories;
  // One revision of each key is already counted, in the key's slot.
  const revisionBytes = Math.max(0, revisions - index.keyCount) * REVISION_BYTES;
  const bytesPerKey = keyBytes / Math.max(1, index.keyCount);
  const leasedBytes = leasedKeys * (LEASED_KEY_BYTES + bytesPerKey);
  return {
    ...sizeOf(bufferBytes, leafBytes + histories * HISTORY_BYTES + revisionBytes + leasedBytes),
    toDelete: sizeOf(
      index.liveCount * (TOMBSTONE_BYTES + 2 * bytesPerKey),
      histories * HISTORY_TOMBSTONE_BYTES + leasedKeys * REVOKED_KEY_BYTES,
    ),
  };
}

function sizeOf(bufferBytes: number, heapBytes: number): MemorySize {
  return { bytes: Math.round(bufferBytes + heapBytes), heapBytes: Math.round(heapBytes) };
}
