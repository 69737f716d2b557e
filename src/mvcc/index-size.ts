/** Estimates the memory of the index. The sizes of objects are those of V8 without pointer compression, as in Node.js. */
import type { TreeIndex } from "./tree-index.ts";
import { LEAF_MAX, OPEN_END } from "./tree-node.ts";

/** A leaf without its keys: 24 bytes for each slot, and the objects around them. */
const LEAF_BYTES = 24 * LEAF_MAX + 1_000;
/** A `Generation` with its array. */
const HISTORY_BYTES = 136;
/** A revision in such an array, with its share of the spare places. */
const REVISION_BYTES = 10;
/** Histories are counted in one of so many leaves, which keeps the walk at a few milliseconds for millions of keys. */
const LEAVES_PER_SAMPLE = 16;

/** `revisions` is the number of retained revisions of all keys. */
export function estimateIndexBytes(index: TreeIndex, revisions: number): number {
  let bytes = 0;
  let leavesWithHistories = 0;
  let histories = 0;
  index.visit(OPEN_END, OPEN_END, (leaf) => {
    bytes += LEAF_BYTES + leaf.keys.capacity + leaf.optionalBytes;
    if (leaf.histories !== null && leavesWithHistories++ % LEAVES_PER_SAMPLE === 0) {
      for (const history of leaf.histories) if (history !== null) histories++;
    }
    return true;
  });
  const samples = Math.max(1, Math.ceil(leavesWithHistories / LEAVES_PER_SAMPLE));
  const historyBytes = (histories / samples) * leavesWithHistories * HISTORY_BYTES;
  const revisionBytes = Math.max(0, revisions - index.keyCount) * REVISION_BYTES;
  return Math.round(bytes + historyBytes + revisionBytes);
}
