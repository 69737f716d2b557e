/**
 * Tracks those results ("rows") of a Range request whose records are in value files ("filed"). The size of such a record is known
 * without reading it. So the read is put off until the response is sent, and goes directly into the response's buffer:
 *
 * 1. While the range is collected, `push` notes the revision of each filed row.
 * 2. For each part of the response, `read` is called for its filed rows, and `finish` then fills the buffer.
 * 3. `release` is called when no more rows are needed.
 *
 * A row in LevelDB is filed too if the response has no memory left for it. Its first read only tells its size.
 */
import type { ValueRead } from "../backend/backend.ts";
import type { Core } from "./core.ts";
import type { Pin, Position } from "./pins.ts";

/** Pins the revision of the range until `release`, so that no compaction removes the records. */
export class FiledRows {
  readonly #core: Core;
  readonly #pin: Pin;
  /** The revision of each row, as its main and sub parts. */
  readonly #mains: number[] = [];
  readonly #subs: number[] = [];
  /** Whether some of the records are in LevelDB. */
  hasSmallRecords = false;
  /** The reads that `read` has queued for `finish`. */
  #reads: ValueRead[] = [];

  constructor(core: Core, { main, sub }: Position) {
    this.#core = core;
    this.#pin = core.pins.pin(main, sub);
  }

  /** Whether a compaction waits for these rows, because it would remove revisions that the pin protects. */
  get delaysCompaction(): boolean {
    return this.#pin.oldestNeededRevision < this.#core.compactRevision;
  }

  /** Returns the number by which `read` finds the record. */
  push(main: number, sub: number): number {
    this.#mains.push(main);
    return this.#subs.push(sub) - 1;
  }

  /** Queues a read of a record into `into` at the offset `at`. `finish` performs the read. */
  read(record: number, into: Uint8Array, at: number): void {
    const main = this.#mains[record] as number;
    const sub = this.#subs[record] as number;
    this.#reads.push({ main, sub, into, at });
  }

  /** Performs the queued reads. Returns null if all are done, or a promise if some must wait for the disk. */
  finish(): Promise<void> | null {
    const reads = this.#reads;
    this.#reads = [];
    if (this.hasSmallRecords && reads.length > 0) return this.#readFromDisk(reads);
    try {
      const cachedCount = this.#core.backend.values.readWhileCached(reads);
      return cachedCount === reads.length ? null : this.#readFromDisk(reads.slice(cachedCount));
    } catch (error) {
      this.#core.onDamage(error);
      throw error;
    }
  }

  release(): void {
    this.#pin.release();
  }

  async #readFromDisk(reads: readonly ValueRead[]): Promise<void> {
    const core = this.#core;
    // These reads need a pin of their own, because `release` may be called before they have ended.
    const pin = core.pins.pin(this.#pin.main, this.#pin.sub);
    try {
      await (this.hasSmallRecords ? this.#loadAndCopy(reads) : core.backend.values.readMany(reads));
    } catch (error) {
      core.onDamage(error);
      throw error;
    } finally {
      pin.release();
    }
  }

  async #loadAndCopy(reads: readonly ValueRead[]): Promise<void> {
    const records = await this.#core.storedRecords.load(
      reads.map(({ main }) => main),
      reads.map(({ sub }) => sub),
    );
    for (const [each, { into, at }] of reads.entries()) into.set(records[each] as Uint8Array, at);
  }
}
