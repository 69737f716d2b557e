/**
 * Removes the freeze alarm from restored data. That alarm stops a cluster's writes when another cluster takes over from it. A
 * restored cluster is a new cluster, so the alarm does not apply to it.
 */
import { decodeAlarmMember } from "../../src/api/gen/maintenance.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import { isFreeze } from "../../src/state-machine/alarms.ts";
import type { ImportedRecord } from "./import.ts";

export async function* thawed(
  batches: AsyncIterable<readonly ImportedRecord[]>,
): AsyncGenerator<readonly ImportedRecord[]> {
  for await (const records of batches) {
    yield records.filter(
      ({ recordKey, payload }) =>
        recordKey[0] !== Bucket.alarms || !isFreeze(decodeAlarmMember(payload)),
    );
  }
}
