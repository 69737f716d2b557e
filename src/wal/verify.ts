/**
 * Verifies a log while it is in use, for the scrub, with the checks that recovery would make. A damaged batch is found by its
 * CRC, and a missing one by the sequence numbers around it.
 *
 * A segment has no end marker: its valid batches are followed by zeros or by old bytes. An invalid batch is therefore not damage
 * in itself. The log is damaged if the chain of valid batches ends before it reaches the sequence number that the caller expects.
 */
import type { QuorateError } from "../base/errors.ts";
import { type ParsedHeader, hasValidChecksum, parseHeader } from "./decode.ts";
import { BLOCK, HEADER_SIZE, roundUpToBlock } from "./format.ts";
import { corruptionAt } from "./reader.ts";

/** The durable part of the log at one moment. */
export interface LogExtent {
  /** A random number that is in every batch of this log, so that a client's data cannot be mistaken for a batch. */
  readonly salt: number;
  /** Oldest first. */
  readonly segments: readonly {
    readonly name: string;
    /** The number of the segment. Bytes with another generation are left over from an earlier use of the file. */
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
  let nextSequence: number | null = null;
  let previousCrc = 0;
  /** Where the valid batches end so far. */
  let validEnd: { readonly name: string; readonly offset: number } | null = null;
  for (const segment of extent.segments) {
    // The oldest segment had no valid batch, so the damage is at its start.
    if (validEnd !== null && nextSequence === null) break;
    const walk = new SegmentWalk(segment, extent.salt, read);
    for (;;) {
      const header = await walk.next();
      if (header === null) break;
      if (nextSequence !== null && header.sequence !== nextSequence) break;
      // This batch was written after `extent` was taken, and none is missing before it, so the log is intact.
      if (header.sequence >= extent.sequence) return;
      if (nextSequence !== null && header.previousCrc !== previousCrc) break;
      nextSequence = header.sequence + 1;
      previousCrc = header.crc;
      walk.skip(header);
      if (walk.readBytes > 0) yield walk.takeReadBytes();
    }
    // This segment does not continue the chain, so the damage is at the end of the one before it.
    if (walk.offset === 0 && validEnd !== null) break;
    validEnd = { name: segment.name, offset: walk.offset };
  }
  // The chain of valid batches has ended. That is damage if it ends before the extent does.
  if (validEnd !== null && nextSequence !== extent.sequence)
    throw badBatchError(validEnd, nextSequence);
}

function badBatchError(
  end: { readonly name: string; readonly offset: number },
  nextSequence: number | null,
): QuorateError {
  return corruptionAt(
    end.name,
    end.offset,
    `bad batch${nextSequence === null ? "" : ` ${nextSequence}`}`,
  );
}

/** Steps through the batches of one segment, and reads the file a window at a time. */
class SegmentWalk {
  readonly #segment: LogExtent["segments"][number];
  readonly #salt: number;
  readonly #read: ReadPart;
  #window: Uint8Array = new Uint8Array(0);
  #windowStart = 0;
  offset = 0;
  /** Bytes read since the last `takeReadBytes`. */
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
    const headerBytes = await this.#bytes(offset, HEADER_SIZE);
    const header = headerBytes === null ? null : parseHeader(headerBytes, place);
    if (header === null) return null;
    const bytes = await this.#bytes(offset, header.size);
    return bytes !== null && hasValidChecksum(bytes, header) ? header : null;
  }

  skip(header: ParsedHeader): void {
    this.offset += roundUpToBlock(header.size);
  }

  takeReadBytes(): number {
    const bytes = this.readBytes;
    this.readBytes = 0;
    return bytes;
  }

  /** Returns these bytes of the file, and reads a new window if necessary. Returns null if the file ends too early. */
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
