/** Reads whole buckets when a store is opened. */
import type { Backend, RecordsView, RecordVisitor } from "./backend.ts";
import { Bucket } from "./buckets.ts";
import { BucketTotals, corruption } from "./record.ts";
import { STATE_KEY } from "./state.ts";

const READ_BATCH_ROWS = 1_000;

/** A record of a bucket. The key has no bucket prefix. */
export type BucketRow = readonly [key: Uint8Array, payload: Uint8Array];

/**
 * Returns all records of `bucket` in key order. Checks their CRCs, and compares their totals (count, size, and digest) with
 * `expected`. Throws QuorateError "corruption" if either differs. Only for start-up: nothing may be written meanwhile.
 * `visit` gets each record as it is stored, with the bucket prefix and the CRC.
 */
export async function readBucket(
  backend: Backend,
  bucket: Bucket,
  expected: BucketTotals,
  visit: RecordVisitor = () => {},
): Promise<readonly BucketRow[]> {
  const records: BucketRow[] = [];
  const counted = new BucketTotals();
  const view = backend.view();
  const rows = view.iterate(Uint8Array.of(bucket), Uint8Array.of(bucket + 1));
  try {
    for (
      let batch = await rows.next(READ_BATCH_ROWS);
      batch.length > 0;
      batch = await rows.next(READ_BATCH_ROWS)
    ) {
      for (const [recordKey, value] of batch) {
        const key = recordKey.subarray(1);
        // The state record, which stores the totals, does not count in them. Outside `meta`, its key is an ordinary one, such as
        // a user's name.
        if (bucket === Bucket.meta && Buffer.compare(key, STATE_KEY) === 0) continue;
        records.push([key, counted.addStored(recordKey, value)]);
        visit(recordKey, value);
      }
    }
  } finally {
    await rows.close();
    await view.close();
  }
  if (!counted.equals(expected)) {
    const mismatch = `it should hold ${String(expected)}, it holds ${String(counted)}`;
    throw corruption(Uint8Array.of(bucket), mismatch);
  }
  return records;
}

const SCAN_BATCH_ROWS = 16_384;

/** Visits the records of `bucket` from the key `from` on, which includes the prefix, and closes `view`. Checks no CRCs. */
export async function scanView(
  view: RecordsView,
  bucket: Bucket,
  from: Uint8Array,
  visit: RecordVisitor,
): Promise<void> {
  const rows = view.iterate(from, Uint8Array.of(bucket + 1));
  try {
    for (
      let batch = await rows.next(SCAN_BATCH_ROWS);
      batch.length > 0;
      batch = await rows.next(SCAN_BATCH_ROWS)
    ) {
      for (const [key, value] of batch) visit(key, value);
    }
  } finally {
    await rows.close();
    await view.close();
  }
}
