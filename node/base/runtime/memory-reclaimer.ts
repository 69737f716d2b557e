/**
 * Returns memory to the system after a burst of load. V8 keeps the pages of collected garbage in a pool, and does not collect all
 * garbage by itself. After a burst, the pool and the garbage together can exceed the live data. Only a collection of the type
 * `last-resort` empties the pool. V8 may start one 15 seconds after the last request, or may never do so. So this file starts
 * one.
 *
 * A collection blocks the event loop. It therefore runs only while the member is idle, only if it will take a small part of an
 * election timeout, and only if resident memory has grown enough since the last collection. How much is enough depends on the
 * load:
 * - 5 MiB if the member is quiet, which means that it has no requests at all.
 * - 24 MiB if it has a few requests.
 * - 96 MiB if it was busy or has applied a write in the last 30 seconds.
 *
 * The last amount is so high for two reasons:
 * - With a few writes per second, the event loop looks idle, but the collection would delay those writes.
 * - In a short pause between two bursts, the collection would discard optimized code. V8 does that for every function that refers
 *   to a kind of object of which none is alive, as is the case between requests.
 *
 * Memory outside of V8's heap needs no collection, so it is also returned under load, by a "trim" every few seconds.
 */
import { performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { dropFreeBuffers, dropSpareBuffers } from "../../../src/base/buffer-pool.ts";
import { dropFreeSegments } from "../../../src/grpc/send/output.ts";
import { collectGarbage } from "../../../src/process/collect-garbage.ts";
import { openLibc } from "../../../src/process/libc.ts";
import { threadCpuMs } from "./thread-cpu.ts";

/** What the reclaimer measures and does in the process. */
export interface ProcessMemory {
  /** Monotonic time in milliseconds. */
  now(): number;
  /** Processor time of the main thread in milliseconds. */
  processorMs(): number;
  /** Resident memory in bytes; 0 if it cannot be read. */
  residentBytes(): number;
  /** Used bytes of the heap, including garbage. */
  heapBytes(): number;
  /** The share of the time since the last call in which the event loop was busy, 0 to 1. */
  busy(): number;
  /** How many writes were applied since the last call. */
  writes(): number;
  /** Whether writes are waiting, for example for a stalled disk. The event loop is idle then, but the member is not. */
  isWaiting(): boolean;
  /** Empties the pools of free buffers, which takes no collection. */
  dropPools(): void;
  /** Collects garbage and returns pages to the system. Blocks the event loop. */
  collect(): void;
  /** Returns spare buffers and the free pages of malloc to the system. Blocks the event loop. */
  trim(): void;
}

export const RECLAIMER_TICK_MS = 500;
const MIB = 1024 * 1024;
/** Above this share of busy time, the member is serving requests. */
const IDLE_BUSY_SHARE_MAX = 0.1;
/**
 * Above this many writes in a tick, the member also counts as serving. Hundreds of writes a second hardly keep a fast processor
 * busy, but a collection would delay all of them.
 */
const IDLE_WRITES_MAX = 16;
/** A collection needs this many ticks in a row in which the member was not serving. */
const IDLE_TICKS = 2;
/** No collection runs for this long after the start. A member that waits for an election is idle, but should not be blocked. */
const START_DELAY_MS = 10_000;
/** Up to this share of busy time, there are no requests at all. */
const QUIET_BUSY_SHARE_MAX = 0.02;
/**
 * Memory growth that is worth a collection while there are a few requests. It is higher than the next threshold, because with
 * requests the young generation alone soon takes back two thirds of this amount.
 */
const GROWTH_BYTES_MIN = 24 * MIB;
/** Growth that is worth a collection while there are no requests at all. */
const GROWTH_BYTES_MIN_QUIET = 5 * MIB;
/** Growth that is worth a collection despite recent load or writes. Only a burst leaves that much. */
const GROWTH_BYTES_MIN_IN_USE = 96 * MIB;
/** Load and writes are recent for this long. */
const RECENT_MS = 30_000;
/** After a collection, the next one waits this many times as long as that collection took. */
const WAIT_FACTOR = 20;
/** A collection runs only if its expected pause is at most the election timeout divided by this. */
const ELECTION_TIMEOUT_PARTS = 4;
/** Initial estimate for a collection: a fixed time, and a time for each MiB of the heap. */
const COLLECTION_FIXED_MS = 30;
const COLLECTION_MS_PER_MIB = 1.5;
/**
 * The factor by which the measured cost of a collection shrinks in each tick in which that cost prevents one. It halves in twenty
 * seconds, so that one slow collection does not prevent all later ones.
 */
const COST_DECAY = 0.983;
/** The factor by which `#slowdown` shrinks in each tick in which a collection is due. It halves in four seconds. */
const SLOWDOWN_DECAY = 0.92;
/** The least time between two trims. Each page that is needed again after a trim costs a page fault. */
const TRIM_EVERY_MS = 2_000;
/** After a trim, the next one also waits this many times as long as that trim took. */
const TRIM_WAIT_FACTOR = 200;
/** A trim takes about 0.2 ms for each MiB that it returns. A larger process could stall, and would gain little. */
const TRIM_RESIDENT_BYTES_MAX = 384 * MIB;

export class MemoryReclaimer {
  readonly #memory: ProcessMemory;
  readonly #pauseMsMax: number;
  #idleTicks = 0;
  /** When the member was last busy, or applied a write. */
  #usedAtMs = Number.NEGATIVE_INFINITY;
  /** Resident bytes after the last collection; 0 before the first. */
  #afterCollectionBytes = 0;
  readonly #residentBytesAtStart: number;
  #notBeforeMs: number;
  #trimNotBeforeMs: number;
  /** Whether the member was used since the last trim. */
  #needsTrim = false;
  /** The estimated processor time that a collection takes for each MiB of the heap. */
  #msPerMiB = COLLECTION_MS_PER_MIB;
  /** Ratio of elapsed time to processor time in the last collection. It exceeds 1 if other processes took the processor. */
  #slowdown = 1;

  constructor(memory: ProcessMemory, electionMs: number) {
    this.#memory = memory;
    this.#pauseMsMax = electionMs / ELECTION_TIMEOUT_PARTS;
    this.#notBeforeMs = memory.now() + START_DELAY_MS;
    this.#trimNotBeforeMs = memory.now() + TRIM_EVERY_MS;
    this.#residentBytesAtStart = memory.residentBytes();
  }

  /** Called every `RECLAIMER_TICK_MS`. Returns true if it collected. */
  tick(): boolean {
    const memory = this.#memory;
    const busyShare = memory.busy();
    const writes = memory.writes();
    const isServing =
      busyShare > IDLE_BUSY_SHARE_MAX || writes > IDLE_WRITES_MAX || memory.isWaiting();
    this.#idleTicks = isServing ? 0 : this.#idleTicks + 1;
    if (this.#idleTicks === IDLE_TICKS) memory.dropPools();
    const nowMs = memory.now();
    if (writes > 0 || busyShare > IDLE_BUSY_SHARE_MAX) this.#usedAtMs = nowMs;
    this.#needsTrim ||= this.#usedAtMs === nowMs;
    if (this.#needsTrim && nowMs >= this.#trimNotBeforeMs) this.#trim();
    if (this.#idleTicks < IDLE_TICKS || nowMs < this.#notBeforeMs) return false;
    if (memory.residentBytes() < this.#residentBytesMin(busyShare, nowMs)) return false;
    const heapMiB = memory.heapBytes() / MIB;
    this.#slowdown = Math.max(1, this.#slowdown * SLOWDOWN_DECAY);
    const expectedPauseMs = (COLLECTION_FIXED_MS + heapMiB * this.#msPerMiB) * this.#slowdown;
    if (expectedPauseMs > this.#pauseMsMax) {
      // The estimate decays, so that a later tick can try again.
      this.#msPerMiB = Math.max(COLLECTION_MS_PER_MIB, this.#msPerMiB * COST_DECAY);
      return false;
    }
    this.#collect(heapMiB, nowMs);
    return true;
  }

  #trim(): void {
    const memory = this.#memory;
    const beganMs = memory.now();
    if (memory.residentBytes() <= TRIM_RESIDENT_BYTES_MAX) memory.trim();
    const tookMs = memory.now() - beganMs;
    this.#trimNotBeforeMs = beganMs + Math.max(TRIM_EVERY_MS, tookMs * TRIM_WAIT_FACTOR);
    this.#needsTrim = false;
  }

  /** Collects garbage, and records the cost, which decides when the next collection may run. */
  #collect(heapMiB: number, beganMs: number): void {
    const memory = this.#memory;
    const processorMsBefore = memory.processorMs();
    memory.dropPools();
    memory.collect();
    const processorMs = memory.processorMs() - processorMsBefore;
    const endedMs = memory.now();
    const elapsedMs = endedMs - beganMs;
    this.#msPerMiB = Math.max(COLLECTION_MS_PER_MIB, (processorMs - COLLECTION_FIXED_MS) / heapMiB);
    this.#slowdown = Math.max(1, elapsedMs / Math.max(1, processorMs));
    this.#notBeforeMs = endedMs + elapsedMs * WAIT_FACTOR;
    this.#trim();
    this.#afterCollectionBytes = memory.residentBytes();
    // Resets the measurement, so that the collection itself does not count as load.
    memory.busy();
  }

  /**
   * Returns the resident bytes from which a collection is worth its cost. Growth is measured from the last collection. Before the
   * first collection, it is measured from 0, or from the start of the member if there was recent load.
   */
  #residentBytesMin(busyShare: number, nowMs: number): number {
    const wasUsedRecently = nowMs - this.#usedAtMs < RECENT_MS;
    if (wasUsedRecently)
      return (this.#afterCollectionBytes || this.#residentBytesAtStart) + GROWTH_BYTES_MIN_IN_USE;
    const hasRequests = busyShare > QUIET_BUSY_SHARE_MAX;
    return this.#afterCollectionBytes + (hasRequests ? GROWTH_BYTES_MIN : GROWTH_BYTES_MIN_QUIET);
  }
}

/**
 * Measures this process. `trimCaches` releases caches before each collection, and `totalWrites` returns how many writes were
 * applied so far.
 */
export function processMemory(
  trimCaches: () => void = () => {},
  totalWrites: () => number = () => 0,
  isWaiting: () => boolean = () => false,
): ProcessMemory {
  let last = performance.eventLoopUtilization();
  let lastTotal = totalWrites();
  let trimMalloc: (() => void) | null = null;
  return {
    now: () => performance.now(),
    processorMs: threadCpuMs,
    residentBytes: () => {
      try {
        return process.memoryUsage.rss();
      } catch {
        // It opens a file in /proc, which fails while the process has no descriptor left.
        return 0;
      }
    },
    heapBytes: () => getHeapStatistics().used_heap_size,
    busy: () => {
      const current = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(current, last);
      last = current;
      return utilization;
    },
    writes: () => {
      const previousTotal = lastTotal;
      lastTotal = totalWrites();
      return lastTotal - previousTotal;
    },
    isWaiting,
    dropPools: () => {
      dropFreeSegments();
      dropFreeBuffers();
    },
    collect: () => {
      trimCaches();
      collectGarbage();
    },
    trim: () => {
      dropSpareBuffers();
      (trimMalloc ??= openMallocTrim())();
    },
  };
}

/** By itself, glibc returns only the free pages at the end of its heap. Other C libraries lack this function. */
function openMallocTrim(): () => void {
  try {
    const { functions } = openLibc({ malloc_trim: { return: "i32", arguments: ["u64"] } });
    return () => void functions.malloc_trim(0n);
  } catch {
    return () => {};
  }
}
