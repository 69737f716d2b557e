/** Builds the index of all keys in a database. The index takes as much memory as in a member. Values are not kept in memory. */
import { Bucket } from "../backend/buckets.ts";
import { QuorateError } from "../base/errors.ts";
import { IndexFiller } from "../mvcc/index-filler.ts";
import { RecordReader } from "../mvcc/record.ts";
import { TreeIndex } from "../mvcc/tree-index.ts";
import type { EtcdReading } from "./import.ts";

/** Reads `reading` to its end, and returns the index of its keys. Rejects with "corruption" if the database is damaged. */
export async function readKeyIndex(reading: EtcdReading): Promise<TreeIndex> {
  const index = new TreeIndex(0);
  const filler = new IndexFiller(index, secondDelete);
  const reader = new RecordReader();
  for await (const records of reading.records()) {
    for (const { recordKey, payload } of records) {
      if (recordKey[0] !== Bucket.keys) continue;
      reader.read(payload);
      filler.add(recordKey, reader.key(payload), reader, payload.length);
    }
  }
  filler.flush();
  return index;
}

function secondDelete(main: number): Error {
  const text = `the database is damaged: revision ${main} deletes a deleted key`;
  return new QuorateError("corruption", text);
}
