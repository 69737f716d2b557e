/**
 * Tells how far etcd's WAL has got. A file is a series of frames: 8 bytes little-endian, of which the lower 7 are the length of a
 * `walpb.Record`, then the record, padded to a multiple of 8 bytes. Zeros follow the last frame.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Reader } from "../../src/api/reader.ts";

const WAL_FILE = /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/;
const HEADER_BYTES = 8;
const ENTRY_RECORD = 2;
const VARINT = 0;
/** Field numbers of `walpb.Record` and `raftpb.Entry`. */
const FIELD = { recordType: 1, recordData: 3, entryIndex: 3, entryData: 4 } as const;

/** Oldest first. Throws if the directory cannot be read. */
export function walFilesOf(directory: string): string[] {
  return readdirSync(directory)
    .filter((name) => WAL_FILE.test(name))
    .toSorted();
}

/** The index of the last entry that has a request, committed or not. Null if there is none, or the WAL cannot be read. */
export function lastRequestIndex(directory: string): number | null {
  try {
    for (const name of walFilesOf(directory).toReversed()) {
      const last = [...requestIndexes(readFileSync(join(directory, name)))].at(-1);
      if (last !== undefined) return last;
    }
  } catch {
    // A crash can tear the last record, which etcd repairs at its next start.
  }
  return null;
}

function* requestIndexes(file: Buffer): Iterable<number> {
  for (let at = 0; at + HEADER_BYTES <= file.length;) {
    const length = file.readUInt32LE(at);
    if (length === 0) return;
    at += HEADER_BYTES;
    const record = fieldsOf(file.subarray(at, at + length));
    at += Math.ceil(length / 8) * 8;
    const data = record.get(FIELD.recordData);
    if (record.get(FIELD.recordType) !== ENTRY_RECORD || typeof data !== "object") continue;
    const entry = fieldsOf(data);
    const request = entry.get(FIELD.entryData);
    if (typeof request === "object" && request.length > 0)
      yield Number(entry.get(FIELD.entryIndex));
  }
}

/** Both messages have only numbers and bytes. */
function fieldsOf(message: Uint8Array): Map<number, number | Uint8Array> {
  const reader = new Reader();
  reader.open(message, 0, message.length);
  const fields = new Map<number, number | Uint8Array>();
  while (reader.at < reader.end) {
    const tag = reader.tag();
    fields.set(tag >>> 3, (tag & 7) === VARINT ? reader.uint64() : reader.bytes());
  }
  return fields;
}
