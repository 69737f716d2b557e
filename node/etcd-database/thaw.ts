/**
 * Removes the freeze alarm from restored data. A switch freezes a cluster when another cluster takes over, but a restored cluster
 * is a new one.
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
