/** Deletes the keys of a lease that ends. A lease can have millions, so even their sorting yields to the event loop. */
import type { Key } from "../base/bytes.ts";
import { sortInSlices } from "../base/sliced-sort.ts";
import type { LeaseView, Lessor } from "../lease/lessor.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";

/** Keys that are deleted in one slice, which takes a few milliseconds. */
const SLICE_KEYS = 2_000;

/** Deletes the keys in key order, and detaches them from the lease. */
export function* deleteKeysOf(
  lease: LeaseView,
  txn: WriteTxn,
  lessor: Lessor,
): Generator<undefined, void> {
  let deleted = 0;
  for (const key of yield* sortInSlices(lease.keys(), compareKeys)) {
    txn.deleteRange(key, null, 1);
    lessor.detach(key);
    if (++deleted % SLICE_KEYS === 0) yield undefined;
  }
}

/** Keys are latin1 strings, so the order of strings is that of their bytes. A lease has no key twice. */
export function compareKeys(a: Key, b: Key): number {
  return a < b ? -1 : 1;
}
