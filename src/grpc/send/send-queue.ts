/**
 * Holds the bytes that a service has written to an HTTP/2 stream (../stream.ts), and that the stream cannot send yet, for example
 * because the client's flow-control window is used up.
 */
import { MESSAGE_PREFIX_BYTES, writeUint32 } from "../frame.ts";

/**
 * The size up to which chunks grow, unless one message needs more. It is above malloc's mmap threshold (`MALLOC` in
 * node/main.ts), so a freed chunk of this size goes back to the system, and the queues of slow clients do not fragment the heap.
 */
const CHUNK_BYTES_MAX = 65_536;
/** Parts that were sent are removed from the list once there are this many. */
const SENT_PARTS_MAX = 64;
const EMPTY_BUFFER: Buffer = Buffer.alloc(0);

/**
 * The queue is a list of parts. A part is either a buffer that the caller has promised not to change, or a range of a chunk.
 * Chunks are buffers into which many messages are copied, because a buffer for each message would cost several times the bytes of
 * a watch event.
 */
export class SendQueue {
  bytes = 0;
  #parts: Uint8Array[] = [];
  /** Index of the first part that is not completely sent. */
  #head = 0;
  /** Bytes of the part at `#head` that were sent. */
  #offset = 0;
  #chunk: Buffer = EMPTY_BUFFER;
  /** The range of the chunk that is filled, and not in `#parts` yet. */
  #filledFrom = 0;
  #filledTo = 0;

  /** Queues raw bytes, which must not change afterwards. */
  push(owned: Uint8Array): void {
    this.#seal();
    this.#parts.push(owned);
    this.bytes += owned.length;
  }

  /** Queues a copy of a message after its gRPC prefix: a 0 for "not compressed", and the length. */
  pushMessage(message: Uint8Array): void {
    const size = MESSAGE_PREFIX_BYTES + message.length;
    if (this.#filledTo + size > this.#chunk.length) this.#nextChunk(size);
    const at = this.#filledTo;
    const chunk = this.#chunk;
    chunk[at] = 0;
    writeUint32(chunk, at + 1, message.length);
    chunk.set(message, at + MESSAGE_PREFIX_BYTES);
    this.#filledTo = at + size;
    this.bytes += size;
  }

  /** Bytes that `take` can return in one piece; 0 if the queue is empty. */
  get pieceBytes(): number {
    if (this.bytes === 0) return 0;
    if (this.#head === this.#parts.length) this.#seal();
    return (this.#parts[this.#head]?.length ?? 0) - this.#offset;
  }

  /** Removes the next `count` bytes, at most `pieceBytes`. They will not change. */
  take(count: number): Uint8Array {
    const part = this.#parts[this.#head] ?? EMPTY_BUFFER;
    const from = this.#offset;
    const to = from + count;
    this.bytes -= count;
    if (to < part.length) this.#offset = to;
    else this.#advance();
    return part.subarray(from, to);
  }

  /** Moves on to the next part, once the one at `#head` is completely sent. */
  #advance(): void {
    this.#offset = 0;
    this.#head++;
    if (this.#head < SENT_PARTS_MAX && this.#head < this.#parts.length) return;
    this.#parts = this.#parts.slice(this.#head);
    this.#head = 0;
  }

  /** Makes the filled range of the chunk a part. The rest of the chunk stays free for more. */
  #seal(): void {
    if (this.#filledTo === this.#filledFrom) return;
    this.#parts.push(this.#chunk.subarray(this.#filledFrom, this.#filledTo));
    this.#filledFrom = this.#filledTo;
  }

  #nextChunk(size: number): void {
    this.#seal();
    // Chunks grow with the queue, so that a short queue takes little memory.
    const length = Math.max(size, Math.min(2 * this.bytes, CHUNK_BYTES_MAX));
    this.#chunk = Buffer.allocUnsafe(length);
    this.#filledFrom = 0;
    this.#filledTo = 0;
  }
}
