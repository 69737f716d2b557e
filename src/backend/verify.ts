/**
 * Checks the store for damage. Reads all records of a view, which shows the store at one moment, and compares them with their
 * CRCs. Also compares them with the totals (count, size, and digest) that the store keeps for each bucket, or kind of record.
 */
import { Bucket } from "./buckets.ts";
import type { SealedView } from "./buffer.ts";
import { checkRecord, corruption } from "./record.ts";
import { emptyTotals, STATE_KEY, totalsOf, BUCKETS } from "./state.ts";
import { countRow } from "./values/summary.ts";

/** The number of records that are checked in one step, which is called a slice. A slice takes about 2 ms. */
const RECORDS_PER_SLICE = 512;

/**
 * Checks the records of a view. Yields the size of each slice after it was checked, so that the caller sets the speed. The caller
 * also closes the view. Throws QuorateError "corruption" if a record is damaged or missing, or if a deleted one has come back.
 * The content of value files is not read here, but in `Backend.verify`.
 */
export async function* verifyRecords(sealed: SealedView): AsyncGenerator<number, void> {
  const counted = emptyTotals();
  // Iterates over all keys. For a record whose value is in a value file, this returns a summary and does not read the file.
  const rows = sealed.view.iterate(new Uint8Array(0), null, { summaries: true });
  try {
    for (;;) {
      const slice = await rows.next(RECORDS_PER_SLICE);
      if (slice.length === 0) break;
      let bytes = 0;
      for (const [recordKey, value] of slice) {
        bytes += recordKey.length + value.length;
        if (isTotalsRecord(recordKey)) checkRecord(recordKey, value);
        else countRow(bucketTotalsFor(counted, recordKey), recordKey, value);
      }
      yield bytes;
    }
  } finally {
    await rows.close();
  }
  for (const bucket of BUCKETS) {
    const [expected, found] = [totalsOf(sealed.totals, bucket), totalsOf(counted, bucket)];
    if (found.equals(expected)) continue;
    const what = `it should hold ${String(expected)}, it holds ${String(found)}`;
    throw corruption(Uint8Array.of(bucket), what);
  }
}

/** Whether this is the record that holds the totals. That record is not counted in them. */
function isTotalsRecord(recordKey: Uint8Array): boolean {
  return recordKey[0] === Bucket.meta && Buffer.compare(recordKey.subarray(1), STATE_KEY) === 0;
}

/** Returns the running totals of the record's bucket. The first byte of a record's key is the number of its bucket. */
function bucketTotalsFor(
  counted: ReturnType<typeof emptyTotals>,
  recordKey: Uint8Array,
): ReturnType<typeof totalsOf> {
  const totals = counted[recordKey[0] ?? 0];
  if (totals === undefined) throw corruption(recordKey, "there is no such bucket");
  return totals;
}
