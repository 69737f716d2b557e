/**
 * Reads records from the value files by their revisions. A read from the page cache takes a tenth of the time that passing it to
 * the thread pool would, so it blocks the event loop. Node cannot ask what is cached: once reads wait longer for the disk, on
 * average, than the pool would cost, all go there for a while. After a read that stalls, they stay there until the disk has
 * recovered.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

import { assert } from "../../base/assert.ts";
import type { Records, ValueRead } from "../backend.ts";
import { requiredPayload } from "../record.ts";
import { recordKeyAt } from "./file-index.ts";
import type { ValueFile } from "./file.ts";
import { findIn, type ValueFiles } from "./files.ts";
import { Run } from "./run.ts";

/** A read counts as slow beyond this time, plus that of copying its bytes. */
const SLOW_MS = 0.06;
const COPIED_BYTES_PER_MS = 500_000;
/** Some file systems do not count their input, so a read that takes this much longer is slow in any case. */
const VERY_SLOW_MS = 1;
/** The processor time of a read in the pool. Each read on the event loop saves this, and may wait as long for it. */
const POOL_COST_MS = 0.08;
/** Reads go to the pool once they have waited this much longer. */
const DEBT_MS_MAX = 4;
/** Other processes delay a read now and then, so it takes three very slow ones, or four if no blocks were counted. */
const READ_DEBT_MS_MAX = 2;
const UNPROVEN_DEBT_MS = 1.1;
/** They stay there this many times as long as they have waited, which keeps the blocked share of the event loop small. */
const POOL_FACTOR = 30;
const POOL_MS_MAX = 1_000;
/** A read that takes this long delays a heartbeat, so one is enough. A CPU limit stops a process for less. */
const STALL_MS = 100;
const STALL_POOL_MS_MAX = 60_000;
/** Reads of one call that are in the thread pool at a time. */
const POOL_READS = 4;
const SLICE_MS = 3;
/** A batch stays in the processor's cache until it is checked. */
const BATCH_BYTES = 256 * 1024;

type Files = readonly ValueFile[];

export class ValueReader {
  /** The open views of the store. */
  readonly views: Set<object> = new Set();
  readonly #files: ValueFiles;
  readonly #records: Records;
  #debtMs = 0;
  /** For how long reads have waited since there was no debt. */
  #waitedMs = 0;
  /** 0 while reads are fast. */
  #slowUntilMs = 0;
  #lastReadMs = 0;
  /** Blocks that the process had read from disks at the last slow read. */
  #blocksRead = 0;
  /** The reads that are in the pool, oldest first, with the time at which each began. */
  readonly #inPool: Map<Run, number> = new Map();

  constructor(files: ValueFiles, records: Records) {
    this.#files = files;
    this.#records = records;
  }

  get isFast(): boolean {
    if (this.#slowUntilMs === 0) return true;
    const nowMs = performance.now();
    if (nowMs < this.#slowUntilMs) return false;
    const [oldestMs = nowMs] = this.#inPool.values();
    if (nowMs - oldestMs >= STALL_MS) return false;
    this.#slowUntilMs = 0;
    return true;
  }

  sizeOf(main: number, sub: number): number {
    const place = findIn(this.#files.all, main, sub);
    return place === null ? -1 : place.file.index.sizeOf(place.at);
  }

  readInto(main: number, sub: number, into: Uint8Array, at: number): void {
    const place = findIn(this.#files.all, main, sub);
    if (place === null) return this.#readConverted({ main, sub, into, at });
    const { file, at: number } = place;
    const payload = new Uint8Array(into.buffer, into.byteOffset + at, file.index.sizeOf(number));
    assert(at + payload.length <= into.length, "a payload fits into its buffer");
    const beganMs = performance.now();
    file.readSync(number, payload);
    this.#onRead(beganMs, payload.length);
    file.check(number, payload);
  }

  readWhileFast(reads: readonly ValueRead[]): number {
    let next = 0;
    while (next < reads.length && this.isFast) next = this.#readBatch(reads, next);
    return next;
  }

  /** `files` are those of a view. Records that follow each other, here and in their file, share a read. */
  async readMany(reads: readonly ValueRead[], files?: Files): Promise<void> {
    let next = 0;
    for (let untilMs = performance.now() + SLICE_MS; next < reads.length && this.isFast;) {
      next = this.#readBatch(reads, next, files);
      if (this.#lastReadMs < untilMs) continue;
      await nextTurn();
      untilMs = performance.now() + SLICE_MS;
    }
    if (next === reads.length) return;
    const work = async (): Promise<void> => {
      while (next < reads.length) {
        const run = this.#runAt(reads, next, files);
        if (run === null) this.#readConverted(reads[next++] as ValueRead);
        else {
          next += run.count;
          await this.#readInPool(run);
        }
      }
    };
    if (next === reads.length - 1) return await work();
    const results = await Promise.allSettled(Array.from({ length: POOL_READS }, work));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #readInPool(run: Run): Promise<void> {
    const beganMs = performance.now();
    this.#inPool.set(run, beganMs);
    try {
      await run.read();
    } finally {
      this.#inPool.delete(run);
      const nowMs = performance.now();
      if (nowMs - beganMs >= STALL_MS) this.#onStall(nowMs, nowMs - beganMs);
    }
  }

  #runAt(reads: readonly ValueRead[], from: number, files: Files = this.#files.all): Run | null {
    const { main, sub } = reads[from] as ValueRead;
    const place = findIn(files, main, sub);
    return place === null ? null : new Run(place, reads, from);
  }

  /**
   * Returns the position in `reads` after those that it has done. The system calls follow each other with little code between
   * them, because some processors forget their branch predictions at each.
   */
  #readBatch(reads: readonly ValueRead[], from: number, files?: Files): number {
    const runs: Run[] = [];
    for (let next = from, bytes = 0; next < reads.length && bytes < BATCH_BYTES;) {
      const run = this.#runAt(reads, next, files);
      if (run === null) break;
      runs.push(run);
      next += run.count;
      bytes += run.bytes;
    }
    this.#lastReadMs = performance.now();
    if (runs.length === 0) {
      this.#readConverted(reads[from] as ValueRead);
      return from + 1;
    }
    let done = 0;
    while (done < runs.length && this.#slowUntilMs === 0) {
      const run = runs[done++] as Run;
      run.readSync();
      this.#onRead(this.#lastReadMs, run.bytes);
    }
    let end = from;
    for (const run of runs.slice(0, done)) {
      run.finish();
      end += run.count;
    }
    return end;
  }

  /** Reads a record that was converted back since the caller asked for its size. */
  #readConverted({ main, sub, into, at }: ValueRead): void {
    const recordKey = recordKeyAt(main, sub);
    into.set(requiredPayload(recordKey, this.#records.getSync(recordKey)), at);
  }

  /** A busy machine delays reads from the page cache as much as a fast disk would, but then the process reads no blocks. */
  #debtOf(delayMs: number): number {
    if (delayMs <= SLOW_MS) return 0;
    const before = this.#blocksRead;
    this.#blocksRead = process.resourceUsage().fsRead;
    if (this.#blocksRead !== before) return Math.min(delayMs, READ_DEBT_MS_MAX);
    return delayMs > VERY_SLOW_MS ? UNPROVEN_DEBT_MS : 0;
  }

  #onRead(beganMs: number, bytes: number): void {
    this.#lastReadMs = performance.now();
    const delayMs = this.#lastReadMs - beganMs - bytes / COPIED_BYTES_PER_MS;
    if (delayMs >= STALL_MS) return this.#onStall(this.#lastReadMs, delayMs);
    const debtMs = this.#debtOf(delayMs);
    this.#waitedMs = (this.#debtMs > 0 ? this.#waitedMs : 0) + (debtMs > 0 ? delayMs : 0);
    this.#debtMs = Math.max(0, this.#debtMs + debtMs - POOL_COST_MS);
    if (this.#debtMs < DEBT_MS_MAX) return;
    this.#debtMs = 0;
    this.#usePoolUntil(this.#lastReadMs + Math.min(POOL_FACTOR * this.#waitedMs, POOL_MS_MAX));
  }

  #onStall(nowMs: number, delayMs: number): void {
    this.#usePoolUntil(nowMs + Math.min(POOL_FACTOR * delayMs, STALL_POOL_MS_MAX));
  }

  #usePoolUntil(untilMs: number): void {
    this.#slowUntilMs = Math.max(this.#slowUntilMs, untilMs);
  }
}
