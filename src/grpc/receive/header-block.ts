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
  onBlockKept(bytes: number): boolean;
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
  #streamId = 0;
  #endStream = false;
  #continuations = 0;
  #parts: Buffer[] = [];
  #bytes = 0;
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
    let at = isPadded ? from + 1 : from;
    const stop = isPadded ? unpaddedEnd(bytes, from, end) : end;
    this.selfDependent = false;
    if ((flags & Flag.priority) !== 0) {
      if (stop - at >= PRIORITY_BYTES)
        this.selfDependent = (readUint32(bytes, at) & 0x7fff_ffff) === streamId;
      at += PRIORITY_BYTES;
    }
    if (at > stop)
      throw new ConnectionError(ErrorCode.protocolError, "padding longer than its frame");
    const endStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) {
      this.#sink.onHeaderBlock(streamId, endStream, bytes, at, stop);
      return;
    }
    this.#streamId = streamId;
    this.#endStream = endStream;
    this.#continuations = 0;
    this.#keep(bytes, at, stop);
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
    const block = Buffer.concat(this.#parts, this.#bytes);
    this.drop();
    this.#sink.onHeaderBlock(streamId, this.#endStream, block, 0, block.length);
  }

  /** Drops the unfinished block, if there is one. */
  drop(): void {
    if (this.#bytes > 0) this.#sink.onBlockKept(-this.#bytes);
    this.#parts = [];
    this.#bytes = 0;
    this.#streamId = 0;
  }

  #keep(bytes: Buffer, from: number, end: number): void {
    const size = end - from;
    if (this.#bytes + size > this.#bytesMax || !this.#sink.onBlockKept(size)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "the header block is too large");
    }
    this.#bytes += size;
    this.#parts.push(Buffer.from(bytes.subarray(from, end)));
  }
}
