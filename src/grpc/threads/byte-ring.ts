/**
 * Carries records from one thread to another through a ring buffer in shared memory. A record has a kind, the number of a client
 * connection, and a payload. The sender publishes all records of an event-loop turn at once, and wakes the receiver only if it
 * sleeps, so that a busy pair of threads needs no system calls.
 *
 * The main thread and each network thread of the gRPC server share two rings, one for each direction. `protocol.ts` lists the
 * kinds of records.
 */
import { untilChanged } from "../../base/until-changed.ts";

/** Slots of the control block, an `Int32Array`. The positions `WRITTEN` and `READ` count bytes, and wrap after 2^32. */
const WRITTEN = 0;
const READ = 1;
/**
 * Flags that are 1 while the receiver waits for records, or while the sender waits for the receiver to take some. A thread sets
 * its flag, checks the other thread's position again, and then sleeps for as long as the flag is 1. The other thread clears the
 * flag to wake it. If a thread slept on the position instead, a wake-up just before the sleep could clear the flag and be lost.
 */
const RECEIVER_SLEEPS = 2;
const SENDER_SLEEPS = 3;
const CONTROL_BYTES = 16;
const RING_BYTES = 1_048_576;
/** A record's header has three int32s: the size of the payload, the connection, and the kind. */
const HEADER_BYTES = 12;
/** Larger payloads cross the ring in parts. */
export const PAYLOAD_BYTES_MAX = 65_536;
/** The kind of every part of a split record except the last. */
const CONTINUED = -1;
/** The most bytes that the receiver takes out of the ring at a time. The largest record must fit. */
const BATCH_BYTES = 131_072;

/** Gets the records. `payload` is valid until this returns. */
export type OnRecord = (kind: number, connection: number, payload: Buffer) => void;

export function createRing(): SharedArrayBuffer {
  return new SharedArrayBuffer(CONTROL_BYTES + RING_BYTES);
}

/** The size of a record in the ring. The payload is padded to a multiple of four bytes, so that every header is aligned. */
function recordBytes(payloadBytes: number): number {
  return HEADER_BYTES + ((payloadBytes + 3) & ~3);
}

function wake(control: Int32Array, flag: number): void {
  if (Atomics.exchange(control, flag, 0) === 1) Atomics.notify(control, flag);
}

/** A record for which the ring had no room. */
interface WaitingRecord {
  readonly kind: number;
  readonly connection: number;
  readonly payload: Uint8Array;
}

const NOTHING: Uint8Array = new Uint8Array(0);

export class RingSender {
  /** Bytes that wait for room in the ring. */
  waitingBytes = 0;
  /** Size of all records so far, with those that wait. Unlike the positions in the ring, it does not wrap. */
  sentBytes = 0;
  readonly #control: Int32Array;
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #onRoom: () => void;
  #written = 0;
  #waiting: WaitingRecord[] = [];

  /** `onRoom` is called when all records that had to wait are in the ring. */
  constructor(memory: SharedArrayBuffer, onRoom: () => void) {
    this.#control = new Int32Array(memory, 0, CONTROL_BYTES / 4);
    this.#words = new Int32Array(memory, CONTROL_BYTES);
    this.#bytes = new Uint8Array(memory, CONTROL_BYTES);
    this.#onRoom = onRoom;
  }

  /** Adds a record of any size. The receiver gets it whole, after `publish`. */
  send(kind: number, connection: number, payload: Uint8Array = NOTHING): void {
    this.#sendParts(CONTINUED, kind, connection, payload);
  }

  /** Like `send`, for a stream of bytes: the receiver may get them in several records, which spares it a copy. */
  sendBytes(kind: number, connection: number, bytes: Uint8Array): void {
    this.#sendParts(kind, kind, connection, bytes);
  }

  /** Splits a large payload into several records. The last one has the kind `kind`, and all others have `kindOfParts`. */
  #sendParts(kindOfParts: number, kind: number, connection: number, payload: Uint8Array): void {
    let rest = payload;
    for (; rest.length > PAYLOAD_BYTES_MAX; rest = rest.subarray(PAYLOAD_BYTES_MAX))
      this.#sendOne(kindOfParts, connection, rest.subarray(0, PAYLOAD_BYTES_MAX));
    this.#sendOne(kind, connection, rest);
  }

  /** Lets the receiver have everything that was sent. Call this once a turn. */
  publish(): void {
    Atomics.store(this.#control, WRITTEN, this.#written);
    wake(this.#control, RECEIVER_SLEEPS);
  }

  /** Whether the receiver has taken everything up to `sentBytesThen`, which is an earlier value of `sentBytes`. */
  hasDelivered(sentBytesThen: number): boolean {
    // `READ` wraps and `sentBytes` does not, but their difference modulo 2^32 is the number of bytes not yet taken.
    const undeliveredBytes = (this.sentBytes - Atomics.load(this.#control, READ)) >>> 0;
    return this.sentBytes - undeliveredBytes >= sentBytesThen;
  }

  async untilDelivered(sentBytesThen: number): Promise<void> {
    const control = this.#control;
    this.publish();
    for (;;) {
      Atomics.store(control, SENDER_SLEEPS, 1);
      if (this.hasDelivered(sentBytesThen)) return;
      await untilChanged(control, SENDER_SLEEPS, 1);
    }
  }

  #sendOne(kind: number, connection: number, payload: Uint8Array): void {
    this.sentBytes += recordBytes(payload.length);
    if (this.#waiting.length === 0 && this.#put(kind, connection, payload)) return;
    this.#waiting.push({ kind, connection, payload: Uint8Array.from(payload) });
    this.waitingBytes += payload.length;
    if (this.#waiting.length === 1) void this.#waitForRoom();
  }

  /** Writes a record into the ring, wrapping around at its end. Returns false if the ring has no room. */
  #put(kind: number, connection: number, payload: Uint8Array): boolean {
    const used = (this.#written - Atomics.load(this.#control, READ)) >>> 0;
    const size = recordBytes(payload.length);
    if (used + size > RING_BYTES) return false;
    const at = this.#written >>> 0;
    const words = this.#words;
    // The number of words is a power of two, so the mask makes an index wrap around.
    const mask = words.length - 1;
    words[(at >>> 2) & mask] = payload.length;
    words[((at >>> 2) + 1) & mask] = connection;
    words[((at >>> 2) + 2) & mask] = kind;
    const start = (at + HEADER_BYTES) % RING_BYTES;
    const bytesBeforeWrap = Math.min(payload.length, RING_BYTES - start);
    if (bytesBeforeWrap === payload.length) this.#bytes.set(payload, start);
    else {
      this.#bytes.set(payload.subarray(0, bytesBeforeWrap), start);
      this.#bytes.set(payload.subarray(bytesBeforeWrap), 0);
    }
    this.#written = (this.#written + size) | 0;
    return true;
  }

  async #waitForRoom(): Promise<void> {
    const control = this.#control;
    while (this.#waiting.length > 0) {
      this.publish();
      Atomics.store(control, SENDER_SLEEPS, 1);
      // Do not sleep if the ring is already empty, because the receiver would have no reason to wake this thread.
      if (Atomics.load(control, READ) !== this.#written)
        await untilChanged(control, SENDER_SLEEPS, 1);
      let sent = 0;
      for (const { kind, connection, payload } of this.#waiting) {
        if (!this.#put(kind, connection, payload)) break;
        this.waitingBytes -= payload.length;
        sent++;
      }
      this.#waiting.splice(0, sent);
    }
    this.publish();
    this.#onRoom();
  }
}

export class RingReceiver {
  readonly #control: Int32Array;
  readonly #ring: Uint8Array;
  readonly #onRecord: OnRecord;
  #batch: Buffer = Buffer.allocUnsafeSlow(BATCH_BYTES);
  /** The beginning of a record whose last part has not arrived. */
  readonly #parts: Buffer[] = [];
  #read = 0;
  #stopped = false;

  constructor(memory: SharedArrayBuffer, onRecord: OnRecord) {
    this.#control = new Int32Array(memory, 0, CONTROL_BYTES / 4);
    this.#ring = new Uint8Array(memory, CONTROL_BYTES);
    this.#onRecord = onRecord;
  }

  /** Calls `onRecord` for each record, until `stop`. Rejects with what `onRecord` throws. */
  async run(): Promise<void> {
    const control = this.#control;
    while (!this.#stopped) {
      if (this.#receive()) {
        // Lets the event loop run between two batches.
        await new Promise((resolve) => setImmediate(resolve));
        continue;
      }
      Atomics.store(control, RECEIVER_SLEEPS, 1);
      if (Atomics.load(control, WRITTEN) === this.#read)
        await untilChanged(control, RECEIVER_SLEEPS, 1);
    }
  }

  stop(): void {
    this.#stopped = true;
    wake(this.#control, RECEIVER_SLEEPS);
  }

  /**
   * Call this in `onRecord` to keep using the payload afterward. Payloads are views of a buffer that the next batch of records
   * would overwrite, so this gives the next batch a new buffer.
   */
  keepBatch(): void {
    this.#batch = Buffer.allocUnsafeSlow(BATCH_BYTES);
  }

  /** Handles one batch of records. Returns false if there was none. */
  #receive(): boolean {
    const batch = this.#batch;
    const end = this.#copyTo(batch);
    for (let at = 0; at < end && !this.#stopped;) {
      const size = batch.readInt32LE(at);
      const payload = batch.subarray(at + HEADER_BYTES, at + HEADER_BYTES + size);
      const connection = batch.readInt32LE(at + 4);
      const kind = batch.readInt32LE(at + 8);
      at += recordBytes(size);
      if (kind === CONTINUED) this.#parts.push(Buffer.from(payload));
      else if (this.#parts.length === 0) this.#onRecord(kind, connection, payload);
      else this.#onRecord(kind, connection, Buffer.concat([...this.#parts.splice(0), payload]));
    }
    return end > 0;
  }

  /** Copies whole records into `batch`, and returns their size. Their place in the ring is free again. */
  #copyTo(batch: Buffer): number {
    const available = (Atomics.load(this.#control, WRITTEN) - this.#read) >>> 0;
    if (available === 0) return 0;
    const count = Math.min(available, batch.length);
    const start = (this.#read >>> 0) % RING_BYTES;
    const bytesBeforeWrap = Math.min(count, RING_BYTES - start);
    batch.set(this.#ring.subarray(start, start + bytesBeforeWrap), 0);
    if (bytesBeforeWrap < count)
      batch.set(this.#ring.subarray(0, count - bytesBeforeWrap), bytesBeforeWrap);
    // The copy may end in the middle of a record. That record stays in the ring for the next batch.
    let end = 0;
    while (end + HEADER_BYTES <= count) {
      const next = end + recordBytes(batch.readInt32LE(end));
      if (next > count) break;
      end = next;
    }
    this.#read = (this.#read + end) | 0;
    Atomics.store(this.#control, READ, this.#read);
    wake(this.#control, SENDER_SLEEPS);
    return end;
  }
}
