/**
 * Verifies a log while it is in use, as recovery would. The log's files are called segments, and each write to them is one batch.
 * A damaged batch is found by its CRC, and a missing one by the sequence numbers around it.
 */
import type { QuorateError } from "../base/errors.ts";
import { type ParsedHeader, hasValidChecksum, parseHeader } from "./decode.ts";
import { BLOCK, HEADER_SIZE, toBlocks } from "./format.ts";
import { corruptionAt } from "./reader.ts";

/** The durable part of the log at one moment. */
export interface LogExtent {
  readonly salt: number;
  /** Oldest first. */
  readonly segments: readonly {
    readonly name: string;
    readonly generation: number;
    readonly size: number;
  }[];
  /** Sequence number of the next batch. */
  readonly sequence: number;
}

/** Reads a log file from `offset` on: `length` bytes, or fewer at its end. */
export type ReadPart = (name: string, offset: number, length: number) => Promise<Uint8Array>;

const WINDOW_BYTES = 256 * 1024;

/**
 * Verifies the log in parts. Yields the number of bytes after each part, so that the caller decides when the next one is read.
 * Throws "logCorruption" with file and offset. The caller must then check whether that segment is still in use, since it may have
 * been released meanwhile.
 */
export async function* verifyLog(extent: LogExtent, read: ReadPart): AsyncGenerator<number, void> {
  /** The sequence number that the next batch must have; null until the first valid batch. */
  let expected: number | null = null;
  let previousCrc = 0;
  /** Where the valid batches end so far. */
  let end: { readonly name: string; readonly offset: number } | null = null;
  for (const segment of extent.segments) {
    // If the oldest segment had no valid batch, the damage is at its start.
    if (end !== null && expected === null) break;
    const walk = new SegmentWalk(segment, extent.salt, read);
    for (;;) {
      const head = await walk.next();
      if (head === null) break;
      if (expected !== null && head.sequence !== expected) break;
      // This batch was written after `extent` was taken, and none is missing before it, so the log is intact.
      if (head.sequence >= extent.sequence) return;
      if (expected !== null && head.previousCrc !== previousCrc) break;
      expected = head.sequence + 1;
      previousCrc = head.crc;
      walk.skip(head);
      if (walk.readBytes > 0) yield walk.takeRead();
    }
    // If a segment does not continue the sequence, the damage is at the end of the one before it.
    if (walk.offset === 0 && end !== null) break;
    end = { name: segment.name, offset: walk.offset };
  }
  // Each `break` above only ends the valid batches. That is damage if they end before the extent does.
  if (end !== null && expected !== extent.sequence) throw broken(end, expected);
}

function broken(
  end: { readonly name: string; readonly offset: number },
  expected: number | null,
): QuorateError {
  return corruptionAt(end.name, end.offset, `bad batch${expected === null ? "" : ` ${expected}`}`);
}

/** Steps through the batches of one segment, and reads the file a window at a time. */
class SegmentWalk {
  readonly #segment: LogExtent["segments"][number];
  readonly #salt: number;
  readonly #read: ReadPart;
  #window: Uint8Array = new Uint8Array(0);
  #windowStart = 0;
  offset = 0;
  /** Bytes read since the last `takeRead`. */
  readBytes = 0;

  constructor(segment: LogExtent["segments"][number], salt: number, read: ReadPart) {
    this.#segment = segment;
    this.#salt = salt;
    this.#read = read;
  }

  /** The header of the valid batch at `offset`; null if there is none. */
  async next(): Promise<ParsedHeader | null> {
    const { offset } = this;
    const { size, generation } = this.#segment;
    if (offset + BLOCK > size) return null;
    const place = { salt: this.#salt, generation, offset, room: size - offset };
    const start = await this.#bytes(offset, HEADER_SIZE);
    const head = start === null ? null : parseHeader(start, place);
    if (head === null) return null;
    const bytes = await this.#bytes(offset, head.size);
    return bytes !== null && hasValidChecksum(bytes, head) ? head : null;
  }

  skip(head: ParsedHeader): void {
    this.offset += toBlocks(head.size);
  }

  takeRead(): number {
    const bytes = this.readBytes;
    this.readBytes = 0;
    return bytes;
  }

  async #bytes(offset: number, length: number): Promise<Uint8Array | null> {
    let start = offset - this.#windowStart;
    if (start < 0 || start + length > this.#window.length) {
      const wanted = Math.max(length, Math.min(WINDOW_BYTES, this.#segment.size - offset));
      this.#window = await this.#read(this.#segment.name, offset, wanted);
      this.#windowStart = offset;
      this.readBytes += this.#window.length;
      start = 0;
    }
    const found = this.#window.subarray(start, start + length);
    return found.length < length ? null : found;
  }
}
