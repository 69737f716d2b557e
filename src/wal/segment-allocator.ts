/**
 * Creates segments, the files of the WAL, before they are needed. A new segment is filled with zeros, which delays the log's
 * writes. So when the log releases a segment, because it no longer needs the entries, the file is reused if possible. A segment
 * is ready when it has been created or reused, and the log has not taken it yet.
 *
 * wal.ts writes entries in batches. It calls `take` when the next batch does not fit into its current segment, and `release` for
 * each segment that it no longer needs. New segments start with the size `firstBytes`, and double up to `segmentBytes`.
 */
import { QuorateError } from "../base/errors.ts";
import type { LogDevice } from "./log-device.ts";
import { segmentName } from "./format.ts";
import type { EmptySegment } from "./recover.ts";

export interface SegmentAllocatorOptions {
  readonly device: LogDevice;
  /** The largest size of a segment, until `growTo` raises it. */
  readonly segmentBytes: number;
  /** Size of the first segment. The size doubles as the log grows, up to segmentBytes. */
  readonly firstBytes: number;
  /** Size of the segments that are in use. */
  readonly usedBytes: () => number;
  /**
   * The most disk space that a new segment may take; negative if the disk is already too full. If the next size does not fit,
   * sizes begin again with `firstBytes`.
   */
  readonly roomBytes: () => number | Promise<number>;
  /** The unused segments that were found on disk at the start. They are ready. */
  readonly empty: readonly EmptySegment[];
  /** The generation of the next segment: its consecutive number, which is also its file name. */
  readonly generation: number;
  /** Size of the newest segment; 0 if there is none. */
  readonly newestBytes: number;
  /**
   * Returns the fraction of the next segment that should be filled with zeros by now, from 0 to 1. It grows as the log uses up
   * its current segment. The device fills that much at full speed, and the rest slowly, between the log's writes.
   */
  readonly needed: () => number;
  /** Called when another segment is ready. */
  readonly onReady: () => void;
  /** Called with true when there is no disk space for another segment, with false when there is again. */
  readonly onFull: (full: boolean) => void;
  readonly onFailure: (error: QuorateError) => void;
}

/** If this many segments are ready, a released one is removed instead of reused. `#isWorthReusing` has an exception. */
const READY_MAX = 2;
/**
 * The size of new segments doubles once the log is this many times as large as the newest one. Sizes start small because a short
 * log can release and reuse small segments much sooner than large ones, and then needs no new ones.
 */
const SEGMENTS_TO_GROW = 6;

/** All changes of the directory go through one queue: each starts when the one before is durable. */
export class SegmentAllocator {
  readonly #options: SegmentAllocatorOptions;
  readonly #ready: EmptySegment[];
  #generation: number;
  #newestBytes: number;
  #segmentBytesMax: number;
  /** Size of a batch that waits for a larger segment; 0 if there is none. */
  #waitingBytes = 0;
  #creating = false;
  #full = false;
  #closed = false;
  #work: Promise<void> = Promise.resolve();

  constructor(options: SegmentAllocatorOptions) {
    this.#options = options;
    this.#ready = [...options.empty];
    this.#generation = options.generation;
    this.#segmentBytesMax = options.segmentBytes;
    this.#newestBytes = this.#ready.at(-1)?.size ?? options.newestBytes;
  }

  /** There is no disk space for the next segment. */
  get full(): boolean {
    return this.#full;
  }

  /** Total size of the segments that are ready. */
  get bytes(): number {
    return this.#ready.reduce((sum, { size }) => sum + size, 0);
  }

  /** Called when a batch is too large even for the largest segments. From now on, segments are created with this larger size. */
  growTo(segmentBytes: number): void {
    this.#segmentBytesMax = segmentBytes;
    this.#newestBytes = segmentBytes;
  }

  /**
   * Returns the next segment, or null if none is ready yet, and starts to create another. `batchBytes` is the size of the batch
   * that the log wants to write. The returned segment may be too small for it. The log then writes no entries into that segment,
   * and the new one is made large enough.
   */
  take(batchBytes: number): EmptySegment | null {
    const next = this.#ready.shift() ?? null;
    this.#waitingBytes = batchBytes > (next?.size ?? 0) ? batchBytes : 0;
    this.ensure();
    return next;
  }

  /** Starts to create a segment unless one is ready or being created. Also retries after `full`. */
  ensure(): void {
    if (this.#ready.length > 0 || this.#creating || this.#closed) return;
    this.#creating = true;
    this.#enqueue(async () => {
      // While this task was queued, a released segment may have become ready. Then no new one is needed, and a full disk does not
      // matter.
      const isCreated = this.#ready.length === 0 && (await this.#createOrReuse(null));
      this.#creating = false;
      // A log that was waiting may have taken the new segment already, and then needs another.
      if (isCreated) this.ensure();
    });
  }

  /** Reuses or removes a segment whose entries are no longer needed. */
  release(segment: { readonly name: string; readonly size: number }): void {
    this.#enqueue(async () => {
      const { device } = this.#options;
      const isReused =
        (await this.#isWorthReusing(segment.size)) && (await this.#createOrReuse(segment));
      if (!isReused) await device.remove(segment.name);
      if (this.#full) this.ensure();
    });
  }

  /** Removes a file that is not part of the log. */
  remove(name: string): void {
    this.#enqueue(async () => this.#options.device.remove(name));
  }

  /** Resolves once all operations requested so far are done. */
  async settled(): Promise<void> {
    await this.#work;
  }

  /** Waits for the operation in progress and drops the others. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#work;
  }

  /** Whether a released segment should be reused. It must have the size that segments have now, or the sizes would not grow. */
  async #isWorthReusing(size: number): Promise<boolean> {
    const largest = this.#segmentBytesMax;
    if (size !== Math.min(this.#newestBytes, largest)) return false;
    if (this.#ready.length < READY_MAX) return true;
    // Each time the store is flushed to disk, the log releases several small segments at once, and needs as many again before the
    // next flush. So more are kept, up to `largest` bytes in total, as long as the disk has room for that much again.
    return this.bytes + size <= largest && (await this.#options.roomBytes()) >= largest;
  }

  #enqueue(task: () => Promise<void>): void {
    this.#work = this.#work.then(async () => {
      if (this.#closed) return;
      try {
        await task();
      } catch (error) {
        this.#closed = true;
        this.#options.onFailure(QuorateError.from(error));
      }
    });
  }

  /** Makes the next segment from the `released` one, or from a new file if that is null. Returns false without disk space. */
  async #createOrReuse(
    released: { readonly name: string; readonly size: number } | null,
  ): Promise<boolean> {
    const { device } = this.#options;
    const size = released?.size ?? this.#nextBytes(await this.#options.roomBytes());
    if (size === null) {
      this.#setFull(true);
      return false;
    }
    const generation = this.#generation;
    const name = segmentName(generation);
    try {
      await device.create(name, size, released?.name ?? null, () => this.#fractionDue());
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "resourceExhausted") throw error;
      if (released === null) this.#setFull(true);
      return false;
    }
    this.#generation = generation + 1;
    this.#newestBytes = size;
    this.#ready.push({ name, generation, size });
    this.#setFull(false);
    this.#options.onReady();
    return true;
  }

  /**
   * Returns the fraction of the new segment that should be filled by now. After `close` that is all of it, so that the device
   * finishes quickly. Throws if the room for the segment is gone: filling it may take seconds, in which another program can use
   * up the disk.
   */
  async #fractionDue(): Promise<number> {
    const { needed, roomBytes } = this.#options;
    if ((await roomBytes()) < 0)
      throw new QuorateError("resourceExhausted", "no room for the log file");
    return this.#closed ? 1 : needed();
  }

  /**
   * Returns the size of the next segment: the first of these that fits into `room`, or null if neither does.
   * - `grown`: the size of the newest segment, doubled if the log has grown enough. It is at least `least`, but never above
   *   `#segmentBytesMax`.
   * - `least`: `firstBytes`, or the size of the waiting batch if that is larger.
   */
  #nextBytes(room: number): number | null {
    const { firstBytes, usedBytes } = this.#options;
    const least = Math.max(firstBytes, this.#waitingBytes);
    const factor = usedBytes() >= SEGMENTS_TO_GROW * this.#newestBytes ? 2 : 1;
    const grown = Math.min(this.#segmentBytesMax, Math.max(least, this.#newestBytes * factor));
    if (grown <= room) return grown;
    return least <= room ? least : null;
  }

  #setFull(full: boolean): void {
    if (this.#full === full) return;
    this.#full = full;
    this.#options.onFull(full);
  }
}
