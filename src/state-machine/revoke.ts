/** Deletes the keys of a lease that ends. A lease can have millions, so even their sorting yields to the event loop. */
import type { Key } from "../base/bytes.ts";
import type { LeaseView, Lessor } from "../lease/lessor.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";

/** Keys that are sorted or deleted in one slice, and keys that are merged in one. Each takes a few milliseconds. */
const SLICE_KEYS = 2_000;
const MERGED_KEYS = 16_000;

/** Deletes the keys in key order, and detaches them from the lease. */
export function* deleteKeysOf(
  lease: LeaseView,
  txn: WriteTxn,
  lessor: Lessor,
): Generator<undefined, void> {
  let deleted = 0;
  for (const key of yield* sortInSlices(lease.keys())) {
    txn.deleteRange(key, null, 1);
    lessor.detach(key);
    if (++deleted % SLICE_KEYS === 0) yield undefined;
  }
}

/** A merge sort. Keys are latin1 strings, so the order of strings is that of their bytes. */
function* sortInSlices(keys: Iterable<Key>): Generator<undefined, readonly Key[]> {
  const runs: (readonly Key[])[] = [];
  let run: Key[] = [];
  for (const key of keys) {
    if (run.push(key) < SLICE_KEYS) continue;
    runs.push(run.toSorted());
    run = [];
    yield undefined;
  }
  runs.push(run.toSorted());
  while (runs.length > 1) {
    const [left = [], right = []] = runs.splice(0, 2);
    runs.push(yield* merge(left, right));
  }
  return runs[0] ?? [];
}

function* merge(left: readonly Key[], right: readonly Key[]): Generator<undefined, readonly Key[]> {
  // Once `left` is used up, the rest of `right` is already in its place.
  const merged = left.concat(right);
  for (let fromLeft = 0, fromRight = 0; fromLeft < left.length;) {
    const at = fromLeft + fromRight;
    if (at % MERGED_KEYS === 0) yield undefined;
    const isRightLower =
      fromRight < right.length && (right[fromRight] as Key) < (left[fromLeft] as Key);
    merged[at] = (isRightLower ? right[fromRight++] : left[fromLeft++]) as Key;
  }
  return merged;
}
