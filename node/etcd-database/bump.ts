/**
 * Implements `snapshot restore --bump-revision`, which raises the revision of the restored data, so that clients of the old
 * cluster never see it decrease.
 */
import type { BucketWriter } from "../../src/backend/backend.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import { toRecordKey } from "../../src/backend/record.ts";
import { EMPTY } from "../../src/base/bytes.ts";
import { type Revision, toRevisionKey } from "../../src/mvcc/revision.ts";
import type { EtcdReading, ImportedRecord } from "./import.ts";
import { MetaKey } from "./layout.ts";

const SCHEDULED_COMPACTION_KEY = toRecordKey(Bucket.meta, Buffer.from(MetaKey.scheduled));

/**
 * Yields the records that `reading` reads from an etcd database, and two more:
 * - An empty record that raises the last revision by `increment`. etcd's restore writes that record too, and HashKV includes it.
 * - A record that schedules a compaction at the new revision, in place of the one that the database had scheduled. Watches that
 *   continue from the old cluster then fail as compacted.
 */
export async function* withBumpedRevision(
  reading: EtcdReading,
  increment: number,
): AsyncGenerator<readonly ImportedRecord[]> {
  for await (const records of reading.records()) {
    yield records.filter(({ recordKey }) => !SCHEDULED_COMPACTION_KEY.equals(recordKey));
  }
  const revisionKey = firstKeyOfRevision(reading.facts().revision + increment);
  yield [
    { recordKey: toRecordKey(Bucket.keys, revisionKey), payload: EMPTY },
    { recordKey: SCHEDULED_COMPACTION_KEY, payload: revisionKey.subarray(0, 8) },
  ];
}

/**
 * Writes the two records of `withBumpedRevision` into a store whose last revision is `revision`. The caller must then seal the
 * store's write buffer, which marks the records as ready to be written to disk.
 */
export function bump(writer: BucketWriter, revision: number, increment: number): void {
  const revisionKey = firstKeyOfRevision(revision + increment);
  writer.put(Bucket.keys, revisionKey, EMPTY);
  writer.put(Bucket.meta, Buffer.from(MetaKey.scheduled), revisionKey.subarray(0, 8));
}

/** Returns the key of the first change in the revision `main`. The key's first 8 bytes are that revision. */
function firstKeyOfRevision(main: number): Uint8Array {
  return toRevisionKey(main as Revision, 0, false);
}
