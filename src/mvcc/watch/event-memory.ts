/**
 * Provides the memory for encoded watch events until they are delivered. One block is reused, because the page faults of fresh
 * memory cost more than reading, checking, and sending a large event. A round of events has these steps:
 *
 * - `take` provides the memory for each event.
 * - `place` puts the event's records (encoded key-value pairs) there. A record that is in a value file only gets its space.
 * - `read` or `readNow` fills those spaces from disk.
 * - After the events are delivered, `reset` makes the block available again.
 */
import type { ValueRead } from "../../backend/backend.ts";
import type { EventRecord, History } from "../change.ts";

/** Size of the reused block. Only the part of the block that was ever used takes up memory. */
const BLOCK_BYTES = 2 * 1024 * 1024;

export class EventMemory {
  readonly #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  #takenBytes = 0;
  readonly #pendingReads: ValueRead[] = [];

  /** Size of the events since `reset`. */
  get takenBytes(): number {
    return this.#takenBytes;
  }

  /** Whether some placed records still have to be read from disk. */
  get hasUnread(): boolean {
    return this.#pendingReads.length > 0;
  }

  /**
   * Whether an event of this size still fits into the block. A caller that will use `readNow` checks this first, which bounds the
   * time for which `readNow` blocks the event loop.
   */
  hasRoom(bytes: number): boolean {
    return this.#takenBytes + bytes <= BLOCK_BYTES;
  }

  /** Returns memory for an event, valid until `reset`. An event that does not fit into the block gets fresh memory. */
  take(bytes: number): Uint8Array {
    const at = this.#takenBytes;
    this.#takenBytes += bytes;
    if (at + bytes > BLOCK_BYTES) return Buffer.allocUnsafe(bytes);
    return new Uint8Array(this.#block.buffer, at, bytes);
  }

  /**
   * Copies a record into the event `into`, at the offset `at`. If the record is still on disk, the next `read` or `readNow` fills
   * it in.
   */
  place(record: EventRecord, into: Uint8Array, at: number): void {
    if (record instanceof Uint8Array) into.set(record, at);
    else this.#pendingReads.push({ main: record.main, sub: record.sub, into, at });
  }

  /** Reads the placed records that are still on disk. `from` is the revision at which the events begin. */
  async read(history: History, from: number): Promise<void> {
    // In the order of revisions, neighbors in a file share a read.
    const reads = this.#pendingReads.splice(0).toSorted((a, b) => a.main - b.main || a.sub - b.sub);
    if (reads.length > 0) await history.readRecords(reads, from);
  }

  /** Like `read`, but synchronous. Returns false if a read might have to wait for the disk. */
  readNow(history: History): boolean {
    return this.#pendingReads.splice(0).every((read) => history.readRecordNow(read));
  }

  /** Called when no event is needed any more. */
  reset(): void {
    this.#takenBytes = 0;
  }
}
