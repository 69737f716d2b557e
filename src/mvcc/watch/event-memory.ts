/**
 * Provides the memory for encoded events until they are delivered. The memory is reused, because the page faults of fresh memory
 * cost more than reading, checking, and sending a large event.
 */
import type { ValueRead } from "../../backend/backend.ts";
import type { EventRecord, History } from "../change.ts";

/** Size of the reused block. Only the part of the block that was ever used takes up memory. */
const BLOCK_BYTES = 2 * 1024 * 1024;

export class EventMemory {
  readonly #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  #takenBytes = 0;
  readonly #reads: ValueRead[] = [];

  /** Size of the events since `reset`. */
  get takenBytes(): number {
    return this.#takenBytes;
  }

  get hasUnread(): boolean {
    return this.#reads.length > 0;
  }

  /** Whether `readNow` may be used for an event of this size. That bounds the time for which it blocks the event loop. */
  hasRoom(bytes: number): boolean {
    return this.#takenBytes + bytes <= BLOCK_BYTES;
  }

  /** Memory for an event, valid until `reset`. */
  take(bytes: number): Uint8Array {
    const at = this.#takenBytes;
    this.#takenBytes += bytes;
    if (at + bytes > BLOCK_BYTES) return Buffer.allocUnsafe(bytes);
    return new Uint8Array(this.#block.buffer, at, bytes);
  }

  /** Copies a record into an event. If the record is still on disk, the next `read` or `readNow` fills it in. */
  place(record: EventRecord, into: Uint8Array, at: number): void {
    if (record instanceof Uint8Array) into.set(record, at);
    else this.#reads.push({ main: record.main, sub: record.sub, into, at });
  }

  /** Reads the unread records of the events, whose changes begin at the revision `from`. */
  async read(history: History, from: number): Promise<void> {
    // In the order of revisions, neighbors in a file share a read.
    const reads = this.#reads.splice(0).toSorted((a, b) => a.main - b.main || a.sub - b.sub);
    if (reads.length > 0) await history.readRecords(reads, from);
  }

  /** Like `read`, but synchronous. Returns false if a read might have to wait for the disk. */
  readNow(history: History): boolean {
    return this.#reads.splice(0).every((read) => history.readRecordNow(read));
  }

  /** Called when no event is needed any more. */
  reset(): void {
    this.#takenBytes = 0;
  }
}
