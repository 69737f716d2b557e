/** Prepares a snapshot for a new cluster that will follow the source, which is the cluster from which the snapshot was taken. */
import { encodeStoredFollow, FollowSource, FollowState, storedFollow } from "../api/gen/command.ts";
import { type AlarmMember, decodeAlarmMember } from "../api/gen/maintenance.ts";
import { Bucket } from "../backend/buckets.ts";
import { toRecordKey } from "../backend/record.ts";
import { decodeLease, encodeLease } from "../lease/lease-record.ts";
import { FOLLOW_KEY } from "../state-machine/following.ts";
import type { EtcdReading, ImportedRecord } from "./import.ts";

/**
 * Yields the records of the snapshot (`reading`) without its alarms, and then a record that makes the new cluster follow the
 * source. `sourceKind` is a `FollowSource`, which says whether the source is etcd or Quorate. For Quorate, the last record also
 * has the snapshot's position in the source's log, and the source's alarms.
 */
export async function* recordsForFollowing(
  reading: EtcdReading,
  sourceKind: number,
): AsyncGenerator<readonly ImportedRecord[]> {
  const alarms: AlarmMember[] = [];
  for await (const records of reading.records()) {
    const kept: ImportedRecord[] = [];
    for (const record of records) {
      const [bucket] = record.recordKey;
      if (bucket === Bucket.alarms) alarms.push(decodeAlarmMember(record.payload));
      else kept.push(bucket === Bucket.lease ? leaseRecord(record, sourceKind) : record);
    }
    yield kept;
  }
  const { index, term, clusterVersion } = reading.facts();
  const position =
    sourceKind === FollowSource.quorate
      ? { index, term, alarms, sourceVersion: clusterVersion }
      : {};
  const record = storedFollow({ state: FollowState.following, source: sourceKind, ...position });
  const recordKey = toRecordKey(Bucket.meta, FOLLOW_KEY);
  yield [{ recordKey, payload: Buffer.from(encodeStoredFollow(record)) }];
}

/** Drops the remaining TTL from a lease of etcd. etcd does not report renewals, so that number would soon be out of date. */
function leaseRecord(record: ImportedRecord, sourceKind: number): ImportedRecord {
  if (sourceKind !== FollowSource.etcd) return record;
  const { id, ttl } = decodeLease(record.recordKey.subarray(1), record.payload);
  return { ...record, payload: encodeLease({ id, ttl, remainingTtl: 0 }) };
}
