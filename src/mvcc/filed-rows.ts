/**
 * The results ("rows") of a range whose records are in value files. Their sizes are known without reading them, so each record is
 * read only once its place in a message is known.
 */
import type { ValueRead } from "../backend/backend.ts";
import type { Core } from "./core.ts";
import type { Pin, Position } from "./pins.ts";

/** "Filed" means in a value file. Pins the revision of the range until `release`, so that no compaction removes the records. */
export class FiledRows {
  readonly #core: Core;
  readonly #pin: Pin;
  readonly #mains: number[] = [];
  readonly #subs: number[] = [];
  /** The row that is read next. */
  #next = 0;
  /** The reads that `read` has queued for `finish`. */
  #reads: ValueRead[] = [];

  constructor(core: Core, { main, sub }: Position) {
    this.#core = core;
    this.#pin = core.pins.pin(main, sub);
  }

  /** Whether a compaction waits for these rows to be read. */
  get delaysCompaction(): boolean {
    return this.#pin.floor < this.#core.compactRevision;
  }

  /** Whether the store was closed, so that the rest cannot be read any more. */
  get isLost(): boolean {
    return this.#core.closed;
  }

  push(main: number, sub: number): void {
    this.#mains.push(main);
    this.#subs.push(sub);
  }

  /** Queues a read of the next record into `into` at the offset `at`. `finish` performs the read. */
  read(into: Uint8Array, at: number): void {
    const main = this.#mains[this.#next] as number;
    const sub = this.#subs[this.#next++] as number;
    this.#reads.push({ main, sub, into, at });
  }

  /** Performs the queued reads. Returns null if all are done, or a promise if some must wait for the disk. */
  finish(): Promise<void> | null {
    const reads = this.#reads;
    this.#reads = [];
    try {
      const done = this.#core.backend.values.readWhileCached(reads);
      return done === reads.length ? null : this.#readLate(reads.slice(done));
    } catch (error) {
      this.#core.onDamage(error);
      throw error;
    }
  }

  release(): void {
    this.#pin.release();
  }

  async #readLate(late: readonly ValueRead[]): Promise<void> {
    const core = this.#core;
    // These reads need a pin of their own, because `release` may be called before they have ended.
    const pin = core.pins.pin(this.#pin.main, this.#pin.sub);
    try {
      await core.backend.values.readMany(late);
    } catch (error) {
      core.onDamage(error);
      throw error;
    } finally {
      pin.release();
    }
  }
}
