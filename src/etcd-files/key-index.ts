/** Builds the index of all keys in a database. The index takes as much memory as in a member. Values are not kept in memory. */
import { Bucket } from "../backend/buckets.ts";
import { QuorateError } from "../base/errors.ts";
import { RecordReader } from "../mvcc/record.ts";
import { readRevisionKey } from "../mvcc/revision.ts";
import { TreeIndex } from "../mvcc/tree-index.ts";
import type { EtcdReading } from "./import.ts";

/** Reads `reading` to its end, and returns the index of its keys. Rejects with "corruption" if the database is damaged. */
export async function readKeyIndex(reading: EtcdReading): Promise<TreeIndex> {
  const index = new TreeIndex(0);
  const reader = new RecordReader();
  for await (const records of reading.records()) {
    for (const { recordKey, payload } of records) {
      if (recordKey[0] !== Bucket.keys) continue;
      reader.read(payload);
      const { main, sub, tombstone } = readRevisionKey(recordKey.subarray(1));
      const key = reader.key(payload);
      // The empty record with which a restore has raised the revision has no create revision, so `main` takes its place.
      if (!tombstone) index.restorePut(key, main, sub, reader.create || main, reader.version);
      else if (!index.restoreTombstone(key, main, sub)) {
        const text = `the database is damaged: revision ${main} deletes a deleted key`;
        throw new QuorateError("corruption", text);
      }
      index.noteSizeOfLastChange(payload.length);
    }
  }
  return index;
}
