/**
 * Reads records from the value files. The public methods implement those of `Values` in `backend.ts`, where they are documented.
 * A record is named by its revision (`main` and `sub`), and its payload is read into the buffer `into` at the byte offset `at`. A
 * `Place` says where a record is: in `place.file`, as the record number `place.at`.
 *
 * A read from the page cache takes a tenth of the time that passing it to the thread pool would, so the event loop does that
 * itself. Only a miss, a read whose bytes are not cached, goes to the pool.
 *
 * Reads of many records are grouped in three ways:
 * - One system call reads an `Extent`.
 * - A batch is the extents that are read in one go, as long as there has been no miss.
 * - After the first miss, the remaining extents are read in waves. The disk works on all misses of a wave at once.
 */
import { setImmediate as nextIteration } from "node:timers/promises";

import type { ValueRead } from "../backend.ts";
import { corruption } from "../record.ts";
import { CacheGuess } from "./cache-guess.ts";
import { recordKeyAt } from "./file-index.ts";
import type { ValueFile } from "./file.ts";
import { findIn, type Place, type ValueFiles } from "./files.ts";
import { PoolReads, WAVE_MISSES } from "./pool-reads.ts";
import { roomFor, Extent } from "./extent.ts";

/** Cached reads yield to the event loop after this time. */
const SLICE_MS = 3;
/** The size of a batch, small enough to stay in the processor's cache until it is checked. */
const BATCH_BYTES = 256 * 1024;
/** The size of a wave: about a millisecond of work, if all of it is cached. */
const WAVE_BYTES = 512 * 1024;

type Files = readonly ValueFile[];

/** How many reads of a list are done, and whether the next one could not be served from the page cache. */
interface Progress {
  done: number;
  hasMissed: boolean;
}

export class ValueReader {
  readonly #files: ValueFiles;
  readonly #pool = new PoolReads();
  /** Null as long as the system can tell whether bytes are cached. Once it cannot, this guesses instead. */
  #cacheGuess: CacheGuess | null = null;

  constructor(files: ValueFiles) {
    this.#files = files;
  }

  sizeOf(main: number, sub: number): number {
    const place = findIn(this.#files.all, main, sub);
    return place === null ? -1 : place.file.index.sizeOf(place.at);
  }

  readInto(main: number, sub: number, into: Uint8Array, at: number): void {
    const place = requiredPlace(this.#files.all, main, sub);
    const payload = roomFor(place, into, at);
    place.file.readSync(place.at, payload);
    place.file.check(place.at, payload);
  }

  readIfCached(main: number, sub: number, into: Uint8Array, at: number): boolean {
    const place = findIn(this.#files.all, main, sub);
    if (place === null) return false;
    const payload = roomFor(place, into, at);
    if (!this.#readCachedUnlessPoolFull(place, payload)) return false;
    place.file.check(place.at, payload);
    return true;
  }

  readWhileCached(reads: readonly ValueRead[]): number {
    const progress: Progress = { done: 0, hasMissed: false };
    while (progress.done < reads.length && !progress.hasMissed) this.#readBatch(reads, progress);
    return progress.done;
  }

  /**
   * Implements `Values.readMany`. It reads batches in the order of `reads` until the first miss, and then the rest in waves.
   * Records that are neighbors both in `reads` and in their file share one read.
   *
   * A view passes `files`, the value files as they were when it was opened. By default, the current files are read.
   */
  async readMany(reads: readonly ValueRead[], files?: Files): Promise<void> {
    const progress: Progress = { done: 0, hasMissed: false };
    let yieldAtMs = performance.now() + SLICE_MS;
    while (progress.done < reads.length && !progress.hasMissed) {
      this.#readBatch(reads, progress, files);
      if (performance.now() < yieldAtMs) continue;
      await nextIteration();
      yieldAtMs = performance.now() + SLICE_MS;
    }
    if (progress.done === reads.length) return;

    // The remaining reads are sorted by revision, the order in the files. Neighbors then share a read whatever their keys are.
    const remaining = reads
      .slice(progress.done)
      .toSorted((a, b) => a.main - b.main || a.sub - b.sub);
    const isSingle = remaining.length === 1;
    // A single remaining read is the one at which the last batch stopped. It has just missed the cache, so another try would be
    // useless. But if the pool is full, the batch stopped without trying the cache at all.
    const hasJustMissed = isSingle && !this.#pool.isFull;
    let next = 0;
    // Tries the cache for the next extents, and then waits for those that missed. A failed try makes Linux fetch the bytes, which
    // is why the disk works on all misses of a wave at once.
    const readWave = (): Promise<void> => {
      const missed: Extent[] = [];
      let bytes = 0;
      while (next < remaining.length && missed.length < WAVE_MISSES && bytes < WAVE_BYTES) {
        const extent = this.#extentAt(remaining, next, files);
        next += extent.count;
        bytes += extent.bytes;
        if (hasJustMissed || !this.#finishIfCached(extent)) missed.push(extent);
      }
      return this.#finishMissed(missed);
    };
    // A single read does not queue behind the waves of long lists.
    while (next < remaining.length)
      await (isSingle ? this.#pool.runMiss(readWave) : this.#pool.runWave(readWave));
  }

  /**
   * Like `#readCached`, for a read that is not yet counted in the pool's limit on misses. While that limit is reached, it returns
   * false without trying, because a failed try makes Linux fetch the bytes, and so adds to the queue of the disk.
   */
  #readCachedUnlessPoolFull(place: Place, buffer: Uint8Array): boolean {
    return !this.#pool.isFull && this.#readCached(place, buffer);
  }

  /** Fills `buffer` with the bytes from the given place on, and returns true. Returns false if that would wait for the disk. */
  #readCached({ file, at }: Place, buffer: Uint8Array): boolean {
    const outcome = this.#cacheGuess === null ? file.readCached(at, buffer) : "unknown";
    if (outcome !== "unknown") return outcome === "read";
    this.#cacheGuess ??= new CacheGuess();
    return this.#cacheGuess.tryRead(buffer.length, () => file.readSync(at, buffer));
  }

  /** Reads the extent and delivers its payloads, if its bytes are cached. Returns whether they were. */
  #finishIfCached(extent: Extent): boolean {
    const isCached = this.#readCached(extent.place, extent.readBuffer);
    if (isCached) extent.finish();
    return isCached;
  }

  /**
   * Completes the reads that missed the page cache. They are tried again after an iteration of the event loop, because a fast
   * disk answers within a busy iteration, which saves the trip to the pool.
   */
  async #finishMissed(missed: readonly Extent[]): Promise<void> {
    // The files are held open, because they may be rewritten meanwhile.
    const holds = missed.map(({ place }) => place.file.hold());
    try {
      await nextIteration();
      const slow = missed.filter((extent) => !this.#finishIfCached(extent));
      const results = await Promise.allSettled(slow.map((extent) => this.#readInPool(extent)));
      for (const result of results) if (result.status === "rejected") throw result.reason;
    } finally {
      await Promise.all(holds.map((hold) => hold[Symbol.asyncDispose]()));
    }
  }

  async #readInPool(extent: Extent): Promise<void> {
    const { place, readBuffer } = extent;
    const read = (): Promise<void> => place.file.read(place.at, readBuffer);
    await this.#pool.runRead(
      () => this.#cacheGuess?.measure(read) ?? read(),
      () => this.#readCached(place, readBuffer),
    );
    extent.finish();
  }

  /** Returns the extent that begins with `reads[from]`. */
  #extentAt(reads: readonly ValueRead[], from: number, files: Files = this.#files.all): Extent {
    const { main, sub } = reads[from] as ValueRead;
    return new Extent(requiredPlace(files, main, sub), reads, from);
  }

  /**
   * Reads the next batch up to its first miss, and updates `progress`. It first collects the extents, then reads them, and only
   * then checks and delivers them. That leaves little code between the system calls, at each of which some processors forget
   * their branch predictions.
   */
  #readBatch(reads: readonly ValueRead[], progress: Progress, files?: Files): void {
    const extents: Extent[] = [];
    for (let next = progress.done, bytes = 0; next < reads.length && bytes < BATCH_BYTES;) {
      const extent = this.#extentAt(reads, next, files);
      extents.push(extent);
      next += extent.count;
      bytes += extent.bytes;
    }
    const missedAt = extents.findIndex(
      ({ place, readBuffer }) => !this.#readCachedUnlessPoolFull(place, readBuffer),
    );
    progress.hasMissed = missedAt >= 0;
    for (const extent of progress.hasMissed ? extents.slice(0, missedAt) : extents) {
      extent.finish();
      progress.done += extent.count;
    }
  }
}

/** Returns the place of a record that the caller has found in a value file before. */
function requiredPlace(files: Files, main: number, sub: number): Place {
  const place = findIn(files, main, sub);
  if (place === null)
    throw corruption(recordKeyAt(main, sub), "its value is missing from the value files");
  return place;
}
