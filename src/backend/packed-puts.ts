/**
 * Holds many puts of a batch in one buffer. As a `BackendOperation`, each put takes about 250 bytes of objects, and one log entry
 * can have millions of them.
 *
 * ```
 * put = length of the record key (4 bytes) | length of the value (4 bytes) | record key | value
 * ```
 */
import { giveBuffer, takeBuffer } from "../base/buffer-pool.ts";
import { crc32 } from "../base/checksum.ts";
import type { Bucket } from "./buckets.ts";
import { shortCrc } from "./crc.ts";
import { type BucketTotals, CRC_BYTES, hashRecordKey, readU32 } from "./record.ts";

const BUFFER_BYTES = 256 * 1024;
const LENGTHS_BYTES = 8;
/** Up to this size, a loop computes a CRC faster than zlib, which needs a view of the record. */
const LOOP_BYTES_MAX = 128;

export class PackedPuts {
  readonly type = "packed";
  count = 0;
  /** Total size of the record keys and values. */
  bytes = 0;
  readonly #buffer: Buffer;

  /** Makes room for at least one record of `size` bytes. */
  constructor(size: number) {
    this.#buffer = takeBuffer(Math.max(BUFFER_BYTES, LENGTHS_BYTES + size));
  }

  get #end(): number {
    return this.count * LENGTHS_BYTES + this.bytes;
  }

  /** Whether a record fits whose record key and value have `size` bytes together. */
  hasRoom(size: number): boolean {
    return this.#end + LENGTHS_BYTES + size <= this.#buffer.length;
  }

  /** Adds a record, and counts it in `totals`. There must be room. */
  add(bucket: Bucket, key: Uint8Array, payload: Uint8Array, totals: BucketTotals): void {
    const buffer = this.#buffer;
    const keyBytes = 1 + key.length;
    const valueBytes = payload.length + CRC_BYTES;
    const at = buffer.writeUInt32LE(valueBytes, buffer.writeUInt32LE(keyBytes, this.#end));
    const crcAt = at + keyBytes + payload.length;
    buffer[at] = bucket;
    buffer.set(key, at + 1);
    buffer.set(payload, at + keyBytes);
    const crc =
      crcAt - at <= LOOP_BYTES_MAX
        ? shortCrc(buffer, at, crcAt)
        : crc32(buffer.subarray(at, crcAt));
    buffer.writeUInt32LE(crc, crcAt);
    totals.apply(1, hashRecordKey(buffer, at, at + keyBytes), crc, keyBytes + valueBytes);
    this.count++;
    this.bytes += keyBytes + valueBytes;
  }

  /** Passes each record to `put`, which must copy it, and then frees the buffer. Call this only once. */
  moveTo(put: (key: Uint8Array, value: Uint8Array) => void): void {
    const buffer = this.#buffer;
    const memory = buffer.buffer;
    for (let at = 0; at < this.#end;) {
      const key = new Uint8Array(memory, at + LENGTHS_BYTES, readU32(buffer, at));
      const valueAt = at + LENGTHS_BYTES + key.length;
      const value = new Uint8Array(memory, valueAt, readU32(buffer, at + 4));
      put(key, value);
      at = valueAt + value.length;
    }
    giveBuffer(buffer);
  }
}
