/** Finds the HTTP/2 frames in the bytes that a connection receives. ../frame.ts shows the layout of a frame's header. */
import {
  ConnectionError,
  ErrorCode,
  FRAME_HEADER_BYTES,
  FRAME_PAYLOAD_BYTES_MAX,
  readUint32,
} from "../frame.ts";

/** Called with each frame. The payload is `bytes[from, end)`, and valid until the call returns. */
export interface FrameSink {
  onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    from: number,
    end: number,
  ): void;
}

/**
 * Cuts a byte stream into frames. Frames are passed on as views of the received chunk; only one that is split between chunks
 * is copied.
 */
export class FrameReader {
  readonly #sink: FrameSink;
  /** Contains the first `#carried` bytes of a split frame. Null until a frame is split. */
  #carry: Buffer | null = null;
  #carried = 0;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  /** Bytes of an unfinished frame. */
  get carried(): number {
    return this.#carried;
  }

  /** Passes the chunk's frames to the sink. Throws a ConnectionError for a frame that is too long, and what the sink throws. */
  read(chunk: Buffer): void {
    let at = this.#carried > 0 ? this.#finishCarried(chunk) : 0;
    const available = chunk.length;
    while (available - at >= FRAME_HEADER_BYTES) {
      const end = at + FRAME_HEADER_BYTES + payloadLength(chunk, at);
      if (end > available) break;
      this.#emit(chunk, at, end);
      at = end;
    }
    if (at < available) this.#carryRest(chunk, at);
  }

  #emit(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3] as number;
    const flags = bytes[at + 4] as number;
    const streamId = readUint32(bytes, at + 5) & 0x7fff_ffff;
    this.#sink.onFrame(type, flags, streamId, bytes, at + FRAME_HEADER_BYTES, end);
  }

  /** Completes the split frame with the beginning of `chunk`. Returns how many bytes of the chunk it used. */
  #finishCarried(chunk: Buffer): number {
    const carry = this.#carryBuffer();
    let at = 0;
    if (this.#carried < FRAME_HEADER_BYTES) {
      at = this.#fillCarry(chunk, 0, FRAME_HEADER_BYTES);
      if (this.#carried < FRAME_HEADER_BYTES) return at;
    }
    const frameBytes = FRAME_HEADER_BYTES + payloadLength(carry, 0);
    at = this.#fillCarry(chunk, at, frameBytes);
    if (this.#carried < frameBytes) return at;
    this.#carried = 0;
    // The sink keeps no reference, so the buffer can serve the next split frame too.
    this.#emit(carry, 0, frameBytes);
    return at;
  }

  /** Copies from `chunk` until `wantedBytes` are carried or the chunk ends. Returns the new position in the chunk. */
  #fillCarry(chunk: Buffer, at: number, wantedBytes: number): number {
    const end = Math.min(chunk.length, at + wantedBytes - this.#carried);
    chunk.copy(this.#carryBuffer(), this.#carried, at, end);
    this.#carried += end - at;
    return end;
  }

  #carryRest(chunk: Buffer, at: number): void {
    chunk.copy(this.#carryBuffer(), this.#carried, at);
    this.#carried += chunk.length - at;
  }

  #carryBuffer(): Buffer {
    this.#carry ??= Buffer.allocUnsafeSlow(FRAME_HEADER_BYTES + FRAME_PAYLOAD_BYTES_MAX);
    return this.#carry;
  }
}

function payloadLength(bytes: Uint8Array, at: number): number {
  const length =
    ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
  if (length > FRAME_PAYLOAD_BYTES_MAX) {
    throw new ConnectionError(
      ErrorCode.frameSizeError,
      `a frame with an invalid length of ${length} bytes`,
    );
  }
  return length;
}
