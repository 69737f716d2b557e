/**
 * Splits the DATA frames of one HTTP/2 stream into gRPC messages. A message is a prefix, which has a compression flag (1 byte)
 * and a length (4 bytes, big-endian), followed by the body.
 *
 * A message within one frame is passed on without a copy. A message that is split over frames is gathered in a buffer. That is
 * a free buffer of the pool if one fits the whole message, and more than its beginning has arrived. Otherwise the buffer grows
 * with the bytes that have arrived, so that a client cannot cause a large allocation just by claiming a large length.
 */
import { giveBuffer, takeBuffer, takeFreeBuffer } from "../../base/buffer-pool.ts";
import { MESSAGE_PREFIX_BYTES, readUint32 } from "../frame.ts";

/** The first size of the buffer for a split message, unless the whole message is smaller. */
const GATHER_BYTES_MIN = 4_096;

export interface MessageSink {
  /** `body` is valid until this returns. Returns false to stop, because the call has ended. */
  onMessage(compressed: boolean, body: Buffer): boolean;
  /** A message is larger than the limit. Nothing more is read. */
  onOversize(length: number): void;
  /**
   * Reports that the reader is about to hold `bytes` more memory, or has released some if `bytes` is negative. The sink returns
   * false to deny more memory, and then nothing more is read.
   */
  onMessageMemoryChange(bytes: number): boolean;
}

export class MessageReader {
  readonly #bytesMax: number;
  /** The first `#gathered` bytes of a message that is split over frames; null if there is none. */
  #buffer: Buffer | null = null;
  #gathered = 0;
  /** The part of the buffer that the message can use, which is what the sink counts. The pool rounds sizes up. */
  #heldBytes = 0;
  #stopped = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether a message has begun and is not complete yet. */
  get isPartial(): boolean {
    return this.#gathered > 0;
  }

  /**
   * How many bytes the incomplete message still lacks; 0 if there is none. While the prefix itself is incomplete, the length is
   * unknown, and this is the size of a prefix.
   */
  get missingBytes(): number {
    if (this.#gathered === 0 || this.#stopped) return 0;
    if (this.#gathered < MESSAGE_PREFIX_BYTES || this.#buffer === null) return MESSAGE_PREFIX_BYTES;
    return MESSAGE_PREFIX_BYTES + readUint32(this.#buffer, 1) - this.#gathered;
  }

  /** How much more memory the incomplete message needs. Its buffer may have room for some of the missing bytes. */
  get unheldBytes(): number {
    return this.#gathered + this.missingBytes - this.#heldBytes;
  }

  /** Reads `bytes[from, end)`, the next data of the stream, and passes each complete message to `sink`. */
  read(bytes: Buffer, from: number, end: number, sink: MessageSink): void {
    let at = from;
    while (at < end && !this.#stopped) {
      const isPrefixSplit = end - at < MESSAGE_PREFIX_BYTES;
      if (this.#gathered > 0 || isPrefixSplit) {
        at = this.#gather(bytes, at, end, sink);
        continue;
      }
      const length = readUint32(bytes, at + 1);
      const bodyEnd = at + MESSAGE_PREFIX_BYTES + length;
      if (length > this.#bytesMax) this.#rejectOversize(length, sink);
      else if (bodyEnd <= end) {
        if (!sink.onMessage(bytes[at] !== 0, bytes.subarray(at + MESSAGE_PREFIX_BYTES, bodyEnd)))
          this.#stopped = true;
        at = bodyEnd;
      } else at = this.#gather(bytes, at, end, sink);
    }
  }

  /** Stops reading, and releases the buffer of an incomplete message. Call this when the stream ends. */
  release(sink: MessageSink): void {
    this.#stopped = true;
    if (this.#buffer !== null) {
      giveBack(this.#buffer);
      this.#forgetBuffer(sink);
    }
  }

  #forgetBuffer(sink: MessageSink): void {
    sink.onMessageMemoryChange(-this.#heldBytes);
    this.#buffer = null;
    this.#gathered = 0;
    this.#heldBytes = 0;
  }

  #rejectOversize(length: number, sink: MessageSink): void {
    this.#stopped = true;
    sink.onOversize(length);
  }

  /**
   * Copies the next part of a split message into the buffer, and passes the message on if it is now complete. Returns the offset
   * in `bytes` at which reading continues.
   */
  #gather(bytes: Buffer, from: number, end: number, sink: MessageSink): number {
    let at = from;
    if (this.#gathered < MESSAGE_PREFIX_BYTES) {
      at = this.#fillBuffer(bytes, at, end, MESSAGE_PREFIX_BYTES, sink);
      if (this.#gathered < MESSAGE_PREFIX_BYTES || this.#buffer === null) return at;
    }
    const length = readUint32(this.#buffer as Buffer, 1);
    if (length > this.#bytesMax) {
      this.#rejectOversize(length, sink);
      return end;
    }
    const total = MESSAGE_PREFIX_BYTES + length;
    at = this.#fillBuffer(bytes, at, end, total, sink);
    const whole = this.#buffer;
    if (this.#gathered < total || whole === null) return at;
    this.#forgetBuffer(sink);
    if (!sink.onMessage(whole[0] !== 0, whole.subarray(MESSAGE_PREFIX_BYTES, total)))
      this.#stopped = true;
    giveBack(whole);
    return at;
  }

  /**
   * Copies from `bytes[at, end)` until `goalBytes` are gathered, or the input ends. Returns the offset after the copied bytes.
   */
  #fillBuffer(
    bytes: Buffer,
    at: number,
    end: number,
    goalBytes: number,
    sink: MessageSink,
  ): number {
    const copyEnd = Math.min(end, at + goalBytes - this.#gathered);
    const needed = this.#gathered + copyEnd - at;
    if (!this.#ensureCapacity(needed, goalBytes, sink)) return end;
    bytes.copy(this.#buffer as Buffer, this.#gathered, at, copyEnd);
    this.#gathered = needed;
    return copyEnd;
  }

  /** Makes the buffer large enough for `needed` bytes of a message of `total` bytes. Returns false if the sink denies that. */
  #ensureCapacity(needed: number, total: number, sink: MessageSink): boolean {
    const oldSize = this.#buffer?.length ?? 0;
    if (needed <= oldSize) return true;
    // A message that waits for its turn has sent at most a small window, and must not take a whole buffer.
    const free = needed > GATHER_BYTES_MIN ? takeFreeBuffer(total) : null;
    // The size at least doubles, up to `total`, so that copying stays cheap.
    const sizeMin = Math.max(needed, Math.min(total, Math.max(2 * oldSize, GATHER_BYTES_MIN)));
    const grown = free ?? allocate(sizeMin);
    const heldBytes = Math.min(grown.length, total);
    if (!sink.onMessageMemoryChange(heldBytes - this.#heldBytes)) {
      this.#stopped = true;
      giveBack(grown);
      return false;
    }
    if (this.#buffer !== null) {
      this.#buffer.copy(grown, 0, 0, this.#gathered);
      giveBack(this.#buffer);
    }
    this.#buffer = grown;
    this.#heldBytes = heldBytes;
    return true;
  }
}

function allocate(size: number): Buffer {
  return size <= GATHER_BYTES_MIN ? Buffer.allocUnsafe(size) : takeBuffer(size);
}

/** A small buffer is part of Node's shared memory, and must not enter the pool. */
function giveBack(buffer: Buffer): void {
  if (buffer.length > GATHER_BYTES_MIN) giveBuffer(buffer);
}
