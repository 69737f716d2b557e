/**
 * Assembles HTTP/2 header blocks, for both the server and the client. A header block is the compressed headers of one request or
 * response. It arrives in a HEADERS frame, which CONTINUATION frames may follow (RFC 9113 section 4.3).
 */
import { ConnectionError, ErrorCode, Flag, readUint32, unpaddedEnd } from "../frame.ts";

/** Called with each complete header block, which is valid until the call returns. */
export interface HeaderBlockSink {
  onHeaderBlock(
    streamId: number,
    endStream: boolean,
    bytes: Buffer,
    from: number,
    end: number,
  ): void;
  /** An unfinished block needs `bytes` more memory, or fewer if negative. Returns false if that is too much. */
  onHeaderMemoryChange(bytes: number): boolean;
}

/** A compressed block may be this many times as large as the limit for the uncompressed headers. */
const COMPRESSED_RATIO_MAX = 2;

/** The priority of a HEADERS frame: one flag bit, the 31-bit id of the stream that this one depends on, and a weight. */
const PRIORITY_BYTES = 5;

/** Joins HEADERS and CONTINUATION frames. In between, no other frame may arrive on the connection. */
export class HeaderBlockReader {
  readonly #sink: HeaderBlockSink;
  readonly #bytesMax: number;
  readonly #continuationsMax: number;
  // These five fields describe the unfinished block.
  #streamId = 0;
  #endStream = false;
  #continuations = 0;
  #parts: Buffer[] = [];
  #partsBytes = 0;
  /** Whether the last HEADERS frame made its stream depend on itself, which is an error. */
  selfDependent = false;

  constructor(sink: HeaderBlockSink, listBytesMax: number, continuationsMax: number) {
    this.#sink = sink;
    this.#bytesMax = listBytesMax * COMPRESSED_RATIO_MAX;
    this.#continuationsMax = continuationsMax;
  }

  /** The stream whose block is unfinished; 0 if there is none. */
  get openStream(): number {
    return this.#streamId;
  }

  onHeaders(flags: number, streamId: number, bytes: Buffer, from: number, end: number): void {
    const isPadded = (flags & Flag.padded) !== 0;
    // The frame consists of the length of its padding (one byte), the priority, the header block, and the padding. All but the
    // block are optional.
    let blockFrom = isPadded ? from + 1 : from;
    const blockEnd = isPadded ? unpaddedEnd(bytes, from, end) : end;
    this.selfDependent = false;
    if ((flags & Flag.priority) !== 0) {
      if (blockEnd - blockFrom >= PRIORITY_BYTES)
        this.selfDependent = (readUint32(bytes, blockFrom) & 0x7fff_ffff) === streamId;
      blockFrom += PRIORITY_BYTES;
    }
    if (blockFrom > blockEnd)
      throw new ConnectionError(ErrorCode.protocolError, "padding longer than its frame");
    const endStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) {
      this.#sink.onHeaderBlock(streamId, endStream, bytes, blockFrom, blockEnd);
      return;
    }
    this.#streamId = streamId;
    this.#endStream = endStream;
    this.#continuations = 0;
    this.#keep(bytes, blockFrom, blockEnd);
  }

  onContinuation(flags: number, streamId: number, bytes: Buffer, from: number, end: number): void {
    if (this.#streamId === 0 || streamId !== this.#streamId) {
      throw new ConnectionError(ErrorCode.protocolError, "CONTINUATION without HEADERS");
    }
    if (++this.#continuations > this.#continuationsMax) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too many CONTINUATION frames");
    }
    this.#keep(bytes, from, end);
    if ((flags & Flag.endHeaders) === 0) return;
    const block = Buffer.concat(this.#parts, this.#partsBytes);
    this.drop();
    this.#sink.onHeaderBlock(streamId, this.#endStream, block, 0, block.length);
  }

  /** Drops the unfinished block, if there is one. */
  drop(): void {
    if (this.#partsBytes > 0) this.#sink.onHeaderMemoryChange(-this.#partsBytes);
    this.#parts = [];
    this.#partsBytes = 0;
    this.#streamId = 0;
  }

  #keep(bytes: Buffer, from: number, end: number): void {
    const size = end - from;
    if (this.#partsBytes + size > this.#bytesMax || !this.#sink.onHeaderMemoryChange(size)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "the header block is too large");
    }
    this.#partsBytes += size;
    this.#parts.push(Buffer.from(bytes.subarray(from, end)));
  }
}
