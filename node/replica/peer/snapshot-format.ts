/**
 * The format in which a snapshot is sent to a peer.
 *
 * ```
 * stream = row*
 * row    = key length, 4 bytes LE | value length, 4 bytes LE | key | value (both as stored, with bucket and CRC)
 * ```
 * The stream is cut at any byte into chunks, each with its offset and CRC-32. A change needs a new `SNAPSHOT_FORMAT`.
 */
import { takeBuffer } from "../../../src/base/buffer-pool.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { BackendRow, ValueRead } from "../../../src/backend/backend.ts";
import { checkRecord, CRC_BYTES } from "../../../src/backend/record.ts";
import { positionOf } from "../../../src/backend/values/file-index.ts";
import { summaryOf } from "../../../src/backend/values/summary.ts";

export const SNAPSHOT_FORMAT = 1;
const ROW_HEAD_BYTES = 8;
/** Far larger than any stored row, because requests are limited. */
const ROW_BYTES_MAX = 1024 * 1024 * 1024;

/**
 * Returns the size of a row in the stream. A large record is kept in a value file, and its row in LevelDB holds only a summary.
 * For such a row, the stream carries the whole record.
 */
export function packedBytesOf([key, value]: BackendRow): number {
  const summary = summaryOf(key, value);
  return ROW_HEAD_BYTES + key.length + (summary === null ? value.length : summary.size + CRC_BYTES);
}

/**
 * Packs rows into a pooled buffer, which the caller returns with `giveBuffer`. `readValues` copies records from value files into
 * that buffer. Rejects with "corruption" if a record is damaged. Without this check, the peer would reject every attempt, and
 * this member would not learn that its own data is damaged.
 */
export async function packRows(
  rows: readonly BackendRow[],
  readValues: (reads: readonly ValueRead[]) => Promise<void>,
): Promise<Buffer> {
  const sizes = rows.map(packedBytesOf);
  const bytes = takeBuffer(sizes.reduce((sum, size) => sum + size, 0));
  const reads: ValueRead[] = [];
  let end = 0;
  for (const [index, [key, value]] of rows.entries()) {
    const rowAt = end;
    const keyAt = rowAt + ROW_HEAD_BYTES;
    const valueAt = keyAt + key.length;
    end += sizes[index] as number;
    bytes.writeUInt32LE(key.length, rowAt);
    bytes.writeUInt32LE(end - valueAt, rowAt + 4);
    bytes.set(key, keyAt);
    const summary = summaryOf(key, value);
    if (summary === null) {
      checkRecord(key, value);
      bytes.set(value, valueAt);
    } else {
      // `readValues` later fills in the record from its value file, and checks it. The CRC after it comes from the summary.
      reads.push({ ...positionOf(key), into: bytes, at: valueAt });
      bytes.writeUInt32LE(summary.crc, end - CRC_BYTES);
    }
  }
  if (reads.length > 0) await readValues(reads);
  return bytes.subarray(0, end);
}

/** Reads rows from chunks. */
export class RowUnpacker {
  #unfinishedRow: Buffer = Buffer.alloc(0);

  /** Bytes of an incomplete row. */
  get unfinishedBytes(): number {
    return this.#unfinishedRow.length;
  }

  /** Returns the rows that `chunk` completes. They may be views of `chunk`. */
  add(chunk: Uint8Array): BackendRow[] {
    const bytes =
      this.#unfinishedRow.length === 0
        ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
        : Buffer.concat([this.#unfinishedRow, chunk]);
    const rows: BackendRow[] = [];
    let at = 0;
    while (bytes.length - at >= ROW_HEAD_BYTES) {
      const keyBytes = bytes.readUInt32LE(at);
      const valueBytes = bytes.readUInt32LE(at + 4);
      if (keyBytes + valueBytes > ROW_BYTES_MAX) {
        throw new QuorateError(
          "corruption",
          "a received snapshot contains a row of impossible size",
        );
      }
      const keyAt = at + ROW_HEAD_BYTES;
      const valueAt = keyAt + keyBytes;
      if (valueAt + valueBytes > bytes.length) break;
      rows.push([bytes.subarray(keyAt, valueAt), bytes.subarray(valueAt, valueAt + valueBytes)]);
      at = valueAt + valueBytes;
    }
    this.#unfinishedRow = Buffer.from(bytes.subarray(at));
    return rows;
  }
}
