/** Raises the revision of restored data, so that clients of the old cluster never see it decrease. */
import type { BucketWriter } from "../../src/backend/backend.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import { toRecordKey } from "../../src/backend/record.ts";
import { EMPTY } from "../../src/base/bytes.ts";
import { type Revision, toRevisionKey } from "../../src/mvcc/revision.ts";
import type { EtcdReading, ImportedRecord } from "./import.ts";
import { MetaKey } from "./layout.ts";

const SCHEDULED = toRecordKey(Bucket.meta, Buffer.from(MetaKey.scheduled));

/**
 * Yields the records of `reading`, and two more. The first is an empty record that raises the last revision by `revisions`.
 * etcd's restore writes that record too, and HashKV includes it. The second schedules a compaction at the new revision, in place
 * of the one that the database had scheduled. Watches that continue from the old cluster then fail as compacted.
 */
export async function* bumped(
  reading: EtcdReading,
  revisions: number,
): AsyncGenerator<readonly ImportedRecord[]> {
  for await (const records of reading.records()) {
    yield records.filter(({ recordKey }) => !SCHEDULED.equals(recordKey));
  }
  const raised = raisedKey(reading.facts().revision + revisions);
  yield [
    { recordKey: toRecordKey(Bucket.keys, raised), payload: EMPTY },
    { recordKey: SCHEDULED, payload: raised.subarray(0, 8) },
  ];
}

/**
 * Writes the two records of `bumped` into a store whose last revision is `revision`. The caller must then seal the store's write
 * buffer, which marks the records as ready to be written to disk.
 */
export function bump(writer: BucketWriter, revision: number, revisions: number): void {
  const raised = raisedKey(revision + revisions);
  writer.put(Bucket.keys, raised, EMPTY);
  writer.put(Bucket.meta, Buffer.from(MetaKey.scheduled), raised.subarray(0, 8));
}

/** Returns the key of the first change in the revision `main`. The key's first 8 bytes are that revision. */
function raisedKey(main: number): Uint8Array {
  return toRevisionKey(main as Revision, 0, false);
}
