/**
 * Reads gRPC messages (compression flag, 1 byte; length, 4 bytes big-endian; body) from the DATA of a stream. A message within
 * one frame is passed on without a copy. A message that is split over frames is copied into a buffer. That is either a spare
 * buffer from an earlier message, or a new one that grows with the bytes that have arrived, not with the length that the client
 * claims.
 */
import { MESSAGE_PREFIX_BYTES, readUint32 } from "../frame.ts";

/** The first size of the buffer for a split message, unless the whole message is smaller. */
const GATHER_BYTES_MIN = 4_096;
/** Spare buffers have a power of two as size, from here to SPARE_BYTES_MAX. */
const SPARE_BYTES_MIN = 2 * GATHER_BYTES_MIN;
const SPARE_BYTES_MAX = 512 * 1024;

/**
 * One spare buffer of each size, indexed by the size's binary logarithm. The links between members carry a split message in every
 * event-loop turn, and would otherwise allocate a buffer each time.
 */
const spares: (Buffer | null)[] = [];

/** Drops the spare buffers, to give memory back while the process is idle. */
export function dropGatherBuffers(): void {
  spares.length = 0;
}

/** Takes a spare buffer for `bytes`, at most twice as large. Returns null if there is none. */
function takeSpare(bytes: number): Buffer | null {
  if (bytes > SPARE_BYTES_MAX) return null;
  const place = log2RoundedUp(Math.max(bytes, SPARE_BYTES_MIN));
  const spare = spares[place] ?? null;
  spares[place] = null;
  return spare;
}

function giveSpare(buffer: Buffer): void {
  const { length } = buffer;
  const isPower = (length & (length - 1)) === 0;
  if (!isPower || length < SPARE_BYTES_MIN || length > SPARE_BYTES_MAX) return;
  spares[log2RoundedUp(length)] = buffer;
}

function log2RoundedUp(value: number): number {
  return 32 - Math.clz32(value - 1);
}

export interface MessageSink {
  /** `body` is valid until this returns. Returns false to stop, because the call has ended. */
  onMessage(compressed: boolean, body: Buffer): boolean;
  /** A message is larger than the limit. Nothing more is read. */
  onOversize(length: number): void;
  /** The reader needs `bytes` more memory, or fewer if negative. If this returns false, nothing more is read. */
  onHold(bytes: number): boolean;
}

export class MessageReader {
  readonly #bytesMax: number;
  /** The first `#gathered` bytes of a message that is split over frames; null if there is none. */
  #buffer: Buffer | null = null;
  #gathered = 0;
  #stopped = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isPartial(): boolean {
    return this.#gathered > 0;
  }

  /** Bytes still missing from the message that has begun; 0 if none has. While its length is unknown, the size of a prefix. */
  get missingBytes(): number {
    if (this.#gathered === 0 || this.#stopped) return 0;
    if (this.#gathered < MESSAGE_PREFIX_BYTES || this.#buffer === null) return MESSAGE_PREFIX_BYTES;
    return MESSAGE_PREFIX_BYTES + readUint32(this.#buffer, 1) - this.#gathered;
  }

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

  /** Returns the memory. Call this when the stream ends. */
  release(sink: MessageSink): void {
    this.#stopped = true;
    if (this.#buffer !== null) {
      sink.onHold(-this.#buffer.length);
      giveSpare(this.#buffer);
    }
    this.#buffer = null;
    this.#gathered = 0;
  }

  #rejectOversize(length: number, sink: MessageSink): void {
    this.#stopped = true;
    sink.onOversize(length);
  }

  /** Copies what the split message still needs. Returns the offset after it. */
  #gather(bytes: Buffer, from: number, end: number, sink: MessageSink): number {
    let at = from;
    if (this.#gathered < MESSAGE_PREFIX_BYTES) {
      at = this.#take(bytes, at, end, MESSAGE_PREFIX_BYTES, sink);
      if (this.#gathered < MESSAGE_PREFIX_BYTES || this.#buffer === null) return at;
    }
    const length = readUint32(this.#buffer as Buffer, 1);
    if (length > this.#bytesMax) {
      this.#rejectOversize(length, sink);
      return end;
    }
    const total = MESSAGE_PREFIX_BYTES + length;
    at = this.#take(bytes, at, end, total, sink);
    const whole = this.#buffer;
    if (this.#gathered < total || whole === null) return at;
    this.#buffer = null;
    this.#gathered = 0;
    sink.onHold(-whole.length);
    if (!sink.onMessage(whole[0] !== 0, whole.subarray(MESSAGE_PREFIX_BYTES, total)))
      this.#stopped = true;
    giveSpare(whole);
    return at;
  }

  /** Copies from `bytes[at, end)` until the buffer has `until` bytes. Returns the offset after the copied bytes. */
  #take(bytes: Buffer, at: number, end: number, until: number, sink: MessageSink): number {
    const stop = Math.min(end, at + until - this.#gathered);
    const needed = this.#gathered + stop - at;
    if (!this.#ensure(needed, until, sink)) return end;
    bytes.copy(this.#buffer as Buffer, this.#gathered, at, stop);
    this.#gathered = needed;
    return stop;
  }

  /** Makes the buffer large enough for `needed` bytes of a message of `total` bytes. Returns false if there is no memory. */
  #ensure(needed: number, total: number, sink: MessageSink): boolean {
    const held = this.#buffer?.length ?? 0;
    if (needed <= held) return true;
    const spare = total > GATHER_BYTES_MIN ? takeSpare(total) : null;
    const size = spare === null ? sizeFor(needed, total, held) : spare.length;
    if (!sink.onHold(size - held)) {
      this.#stopped = true;
      return false;
    }
    const grown = spare ?? allocate(size);
    if (this.#buffer !== null) {
      this.#buffer.copy(grown, 0, 0, this.#gathered);
      giveSpare(this.#buffer);
    }
    this.#buffer = grown;
    return true;
  }
}

/**
 * Returns the new size of a buffer that has the size `held`, and must take `needed` bytes of a message of `total` bytes. The size
 * doubles up to `total`, so that copying stays cheap. If the buffer can become a spare, the size is rounded up to a power of two.
 */
function sizeFor(needed: number, total: number, held: number): number {
  const doubled = Math.max(held * 2, GATHER_BYTES_MIN);
  const least = Math.max(needed, Math.min(total, doubled));
  if (total <= GATHER_BYTES_MIN || least > SPARE_BYTES_MAX) return least;
  return 2 ** log2RoundedUp(least);
}

function allocate(size: number): Buffer {
  return size <= GATHER_BYTES_MIN ? Buffer.allocUnsafe(size) : Buffer.allocUnsafeSlow(size);
}
