/**
 * Keeps the store from running into a full disk. LevelDB cannot continue after a write to a full disk, and it needs room even to
 * delete data and to open.
 *
 * - The work space (`work`) is the free space that the store's largest step needs. It grows with the store, up to 128 MiB.
 * - The reserve is the file RESERVE. It only occupies space, which the member gets back by shrinking the file.
 * - A commit writes one batch to the store, and has nothing to do with Raft. A flush makes the commits so far durable.
 *
 * As the disk fills up, these measures take effect one after another. The examples are for a work space of 128 MiB.
 *
 * ```
 * free space below   (example)
 * 4 GiB                          the reserve grows to about `work` bytes, in case another program fills the disk
 * 3/2 of work        192 MiB     the disk counts as full until 13/8 of work is free: writes that need space are rejected
 * 7/8 of work        112 MiB     the reserve is given back, once the free space has stopped changing
 * 5/8 of work        80 MiB      the log creates no further file on this disk
 * 1/2 of work        64 MiB      commits wait; the log and memory keep their data
 * 1/4 of work        32 MiB      flushes wait too
 * ```
 *
 * A running member measures in the thread pool, since even `statfs` can hang on a failing disk.
 */
import { randomBytes } from "node:crypto";
import { appendFile, rm, stat, truncate } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FULL_BELOW, workBytes } from "../../../src/api/disk-room.ts";
import { type DiskSize, diskSizeNow, diskSizeOf } from "./free-space.ts";

const MIB = 1024 * 1024;
/** With more free space, no reserve is kept: there is time to write one before another program has filled the disk. */
const PLENTY_BYTES = 4096 * MIB;
/** A disk that counts as full stays so until this many times the work space is free. */
const FULL_UNTIL = 1.625;
/** The reserve is given back when less than this many times the work space is free. */
const RELEASE_RESERVE_BELOW = 0.875;
/** A new log file must leave this many times the work space free. */
const LOG_LEAVES_FREE = 0.625;
/** A commit or a flush of the store waits while less than this many times the work space is free. */
const STEP_WAITS_BELOW = { commit: 0.5, flush: 0.25 } as const;
/**
 * The reserve is given back only after the free space has been steady this long. A program that is still filling the disk would
 * take that space too.
 */
const STEADY_MS = 1_000;
/** The part of the reserve that a running member never gives back, so that its next start has room. */
const NEXT_START_BYTES = 2 * MIB;
const POLL_MS = 100;
/** The pause between measurements while space is plenty. Each commit still measures first. */
const PLENTY_PAUSE_MS = 1_000;
/** Stands for a file system that does not report its size, or that fails. The store and the log report failures themselves. */
const UNLIMITED: DiskSize = { free: Infinity, total: Infinity };

/** The size of the store's records, and of the data that the store is about to write. */
export interface StoreBytes {
  readonly liveBytes: number;
  readonly pendingBytes: number;
}

export class DiskSpace {
  readonly #directory: string;
  readonly #logDirectory: string;
  readonly #reservePath: string;
  /** Returns the sizes of the store. Null before `start` and after `stop`. */
  #storeBytes: (() => StoreBytes) | null = null;
  /** Unlike `#isRunning`, this stays true after `stop`. */
  #hasStarted = false;
  /** The last measurements of the store's disk and of the log's disk, which may be the same disk. */
  #size: DiskSize = UNLIMITED;
  #logSize: DiskSize = UNLIMITED;
  /** Whether log and store are on one file system. Null until both directories exist. */
  #isLogOnSameDisk: boolean | null = null;
  #reserveBytes = 0;
  /** The latest measurement that was requested; null once it is done. */
  #measuring: Promise<number> | null = null;
  #tickedAtMs = Number.NEGATIVE_INFINITY;
  #isFull = false;
  #isGrowing = false;
  /** How many steps of the store are waiting in `roomFor`. */
  #waitingSteps = 0;
  /** The free space has stayed close to `bytes` since `sinceMs`. */
  #steady = { bytes: Number.POSITIVE_INFINITY, sinceMs: 0 };

  constructor(directory: string, logDirectory: string) {
    this.#directory = directory;
    this.#logDirectory = logDirectory;
    this.#reservePath = join(directory, "RESERVE");
  }

  /** Whether the disk counts as full. The remaining space is needed for deletes and compactions. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** The size of the data directory's file system, or Infinity if it is unknown. After `start`, this is the last measurement. */
  get size(): DiskSize {
    return this.#hasStarted ? this.#size : measureDiskSync(this.#directory);
  }

  /** Whether the store is waiting for space, and so cannot write at all. */
  get isExhausted(): boolean {
    return this.#waitingSteps > 0;
  }

  start(store: () => StoreBytes): void {
    this.#storeBytes = store;
    this.#hasStarted = true;
    this.#onSize(measureDiskSync(this.#directory));
  }

  stop(): void {
    this.#storeBytes = null;
  }

  /** Called at each heartbeat. Begins a measurement, unless one is in progress or a recent one has found plenty of space. */
  tick(nowMs: number): void {
    if (this.#measuring !== null) return;
    if (this.#hasPlentyOfSpace && nowMs - this.#tickedAtMs < PLENTY_PAUSE_MS) return;
    this.#tickedAtMs = nowMs;
    void this.measure();
  }

  /**
   * Measures the disk, adjusts the reserve, and resolves with the bytes that are then free. A measurement in progress is not
   * shared, since its result may predate the call. The new one begins after it, so a disk that hangs blocks only one thread of
   * the pool.
   */
  async measure(): Promise<number> {
    const wasRunning = this.#isRunning;
    const begin = (): Promise<number> => this.#measureAndAdjustReserve(wasRunning);
    const measurement = this.#measuring?.then(begin) ?? begin();
    this.#measuring = measurement;
    const free = await measurement;
    if (this.#measuring === measurement) this.#measuring = null;
    return free;
  }

  /** Whether `bytes` more can be written, and still leave `FULL_UNTIL` times the work space free. */
  fits(bytes: number): boolean {
    return this.size.free - bytes >= this.#workBytes() * FULL_UNTIL;
  }

  /** Waits until there is room for this step of the store. Resolves with whether it had to wait. */
  async roomFor(step: keyof typeof STEP_WAITS_BELOW): Promise<boolean> {
    const lacksRoom = async (): Promise<boolean> =>
      this.#isRunning && (await this.measure()) < this.#workBytes() * STEP_WAITS_BELOW[step];
    if (!(await lacksRoom())) return false;
    this.#waitingSteps++;
    do await sleep(POLL_MS);
    while (await lacksRoom());
    this.#waitingSteps--;
    return true;
  }

  /** Returns the largest size that a new log file may have. On the store's disk, the file must leave room for the store. */
  async logBytesMax(): Promise<number> {
    if (!this.#isRunning || !this.#hasPlentyOfSpace) await this.measure();
    if (this.#isLogOnSameDisk === false) return this.#logSize.free;
    return this.#logSize.free - this.#workBytes() * LOG_LEAVES_FREE;
  }

  /** The free space on the log's disk, without what the store needs in order to accept writes. Negative if that is missing. */
  get logRoomBytes(): number {
    const storeBytes = this.#isLogOnSameDisk === false ? 0 : this.#workBytes() * FULL_UNTIL;
    return this.#logSize.free - storeBytes;
  }

  /**
   * False while the member starts or stops. Nothing waits for space then, because a start or a stop must end, if necessary with
   * an error.
   */
  get #isRunning(): boolean {
    return this.#storeBytes !== null;
  }

  get #hasPlentyOfSpace(): boolean {
    return Math.min(this.#size.free, this.#logSize.free) > PLENTY_BYTES;
  }

  /**
   * Does the work of `measure`, never twice at a time. `wasRunning` tells whether the member was running when `measure` was
   * called.
   */
  async #measureAndAdjustReserve(wasRunning: boolean): Promise<number> {
    // 1. Measure the disks and the reserve.
    const size = await measureDisk(this.#directory);
    this.#isLogOnSameDisk ??= await areOnOneDisk(this.#directory, this.#logDirectory);
    if (this.#isLogOnSameDisk === false) this.#logSize = await measureDisk(this.#logDirectory);
    const freeAfterPending = this.#onSize(size);
    const { free } = size;
    // Only this class creates the reserve, and never while space is plenty. A start may find the reserve of an earlier run.
    const mayHaveReserve = !this.#isRunning || this.#reserveBytes > 0 || free <= PLENTY_BYTES;
    if (mayHaveReserve) this.#reserveBytes = await fileBytes(this.#reservePath);

    // 2. Adjust the reserve, unless the member has stopped meanwhile. `#wantedReserveBytes` would take a stopped member for one
    // that is starting, and could give back the whole reserve.
    if (wasRunning && !this.#isRunning) return free;
    const heldBytes = this.#reserveBytes;
    const work = this.#workBytes();
    const wantedBytes = this.#wantedReserveBytes(free, heldBytes, work);
    // The reserve changes only by 1 MiB or more, and grows only if the disk does not count as full afterward.
    const hasRoomToGrow = freeAfterPending > work * FULL_UNTIL + MIB;
    const shouldGrow = wantedBytes >= heldBytes + MIB && hasRoomToGrow;
    const shouldShrink = wantedBytes <= heldBytes - MIB;
    if (shouldGrow) void this.#growReserve();
    if (!shouldShrink) return free;
    await this.#shrinkReserve(wantedBytes);
    this.#onSize(await measureDisk(this.#directory));
    return this.#size.free;
  }

  /** Records a measurement. Returns the bytes that will be free once the store has written its pending data. */
  #onSize(size: DiskSize): number {
    this.#size = size;
    if (this.#isLogOnSameDisk !== false) this.#logSize = size;
    const freeAfterPending = size.free - (this.#storeBytes?.().pendingBytes ?? 0);
    this.#isFull = freeAfterPending < this.#workBytes() * (this.#isFull ? FULL_UNTIL : FULL_BELOW);
    return freeAfterPending;
  }

  /** Returns the size that the reserve should have, and notes whether `free` is steady. `heldBytes` is the reserve's size now. */
  #wantedReserveBytes(free: number, heldBytes: number, work: number): number {
    if (free + heldBytes > PLENTY_BYTES) return 0;
    const nowMs = performance.now();
    if (Math.abs(free - this.#steady.bytes) > MIB) this.#steady = { bytes: free, sinceMs: nowMs };
    // While there is enough room, a running member builds up the whole reserve, and a starting member leaves it as it is.
    if (free >= work * RELEASE_RESERVE_BELOW)
      return this.#isRunning ? work + NEXT_START_BYTES : heldBytes;
    // Space is short. A starting member gives back the whole reserve at once. A running member waits until the free space is
    // steady, and keeps `NEXT_START_BYTES`.
    if (!this.#isRunning) return 0;
    return nowMs - this.#steady.sinceMs < STEADY_MS ? heldBytes : NEXT_START_BYTES;
  }

  #workBytes(): number {
    return workBytes(this.#storeBytes?.().liveBytes ?? 0);
  }

  /**
   * Adds 1 MiB to the reserve, and measures again, which adds the next MiB if more is wanted. The bytes are random, since a file
   * system that compresses would set no space aside for zeros.
   */
  async #growReserve(): Promise<void> {
    if (this.#isGrowing || !this.#isRunning) return;
    this.#isGrowing = true;
    try {
      await appendFile(this.#reservePath, randomBytes(MIB), { mode: 0o600 });
    } catch {
      return; // The next measurement tries again.
    } finally {
      this.#isGrowing = false;
    }
    await this.measure();
  }

  async #shrinkReserve(bytes: number): Promise<void> {
    try {
      await (bytes === 0 ? rm(this.#reservePath) : truncate(this.#reservePath, bytes));
    } catch {
      // The next measurement tries again.
    }
  }
}

async function measureDisk(directory: string): Promise<DiskSize> {
  const found = await diskSizeOf(directory).catch(() => UNLIMITED);
  return found.total > 0 ? found : UNLIMITED;
}

function measureDiskSync(directory: string): DiskSize {
  try {
    const found = diskSizeNow(directory);
    return found.total > 0 ? found : UNLIMITED;
  } catch {
    return UNLIMITED;
  }
}

/** Returns the size of a file, or 0 if there is no such file. */
async function fileBytes(path: string): Promise<number> {
  return (await stat(path).catch(() => null))?.size ?? 0;
}

/** Whether two directories are on the same file system. Returns null if one of them cannot be read. */
async function areOnOneDisk(one: string, other: string): Promise<boolean | null> {
  try {
    return (await stat(one)).dev === (await stat(other)).dev;
  } catch {
    return null;
  }
}
