/**
 * Reads records from the value files by their revisions. A read from the page cache takes a tenth of the time that passing it to the
 * thread pool would, so it blocks the event loop. Node cannot ask what is cached: a few slow reads send all to the pool for a while.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

import { assert } from "../../base/assert.ts";
import type { Records, ValueRead } from "../backend.ts";
import { storageError, withStorageErrors } from "../level/errors.ts";
import { requiredPayload } from "../record.ts";
import { recordKeyAt } from "./file-index.ts";
import type { ValueFile } from "./file.ts";
import { findIn, type Place, type ValueFiles } from "./files.ts";

/** A read counts as slow beyond this time, plus that of copying its bytes. */
const SLOW_MS = 0.06;
const COPIED_BYTES_PER_MS = 500_000;
/** Other processes delay a read now and then, so it takes this many slow ones among the last few dozen. */
const SLOW_READS = 4;
const SLOW_DECAY = 0.98;
const POOL_MS = 1_000;
/** Reads of one call that are in the thread pool at a time. */
const POOL_READS = 4;
const SLICE_MS = 3;

type Files = readonly ValueFile[];

export class ValueReader {
  readonly #files: ValueFiles;
  readonly #records: Records;
  #slowReads = 0;
  /** 0 while reads are fast. */
  #slowUntilMs = 0;
  #lastReadMs = 0;

  constructor(files: ValueFiles, records: Records) {
    this.#files = files;
    this.#records = records;
  }

  get isFast(): boolean {
    if (this.#slowUntilMs !== 0 && performance.now() >= this.#slowUntilMs) this.#slowUntilMs = 0;
    return this.#slowUntilMs === 0;
  }

  sizeOf(main: number, sub: number): number {
    const place = findIn(this.#files.all, main, sub);
    return place === null ? -1 : place.file.index.sizeOf(place.at);
  }

  /** `files` are those of a view. */
  readInto(main: number, sub: number, into: Uint8Array, at: number, files?: Files): void {
    const place = findIn(files ?? this.#files.all, main, sub);
    if (place === null) {
      // The record was converted back since the caller asked for its size.
      const recordKey = recordKeyAt(main, sub);
      into.set(requiredPayload(recordKey, this.#records.getSync(recordKey)), at);
      return;
    }
    const payload = roomFor(place, into, at);
    const beganMs = performance.now();
    try {
      place.file.readSync(place.at, payload);
    } catch (error) {
      throw storageError("read a value file", error);
    }
    this.#lastReadMs = performance.now();
    this.#onRead(this.#lastReadMs - beganMs > SLOW_MS + payload.length / COPIED_BYTES_PER_MS);
  }

  async readMany(reads: readonly ValueRead[], files?: Files): Promise<void> {
    let next = 0;
    for (let untilMs = performance.now() + SLICE_MS; next < reads.length && this.isFast;) {
      const { main, sub, into, at } = reads[next++] as ValueRead;
      this.readInto(main, sub, into, at, files);
      if (this.#lastReadMs < untilMs) continue;
      await nextTurn();
      untilMs = performance.now() + SLICE_MS;
    }
    if (next === reads.length) return;
    const work = async (): Promise<void> => {
      while (next < reads.length) await this.#readInPool(reads[next++] as ValueRead, files);
    };
    const results = await Promise.allSettled(Array.from({ length: POOL_READS }, work));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #readInPool({ main, sub, into, at }: ValueRead, files?: Files): Promise<void> {
    const place = findIn(files ?? this.#files.all, main, sub);
    if (place === null) this.readInto(main, sub, into, at, files);
    else {
      await withStorageErrors("read a value file", async () =>
        place.file.read(place.at, roomFor(place, into, at)),
      );
    }
  }

  #onRead(isSlow: boolean): void {
    this.#slowReads = this.#slowReads * SLOW_DECAY + (isSlow ? 1 : 0);
    if (this.#slowReads < SLOW_READS) return;
    this.#slowReads = 0;
    this.#slowUntilMs = this.#lastReadMs + POOL_MS;
  }
}

function roomFor({ file, at }: Place, into: Uint8Array, offset: number): Uint8Array {
  const size = file.index.sizeOf(at);
  assert(offset + size <= into.length, "a payload fits into its buffer");
  return new Uint8Array(into.buffer, into.byteOffset + offset, size);
}
