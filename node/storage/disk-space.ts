/**
 * Keeps the store from running into a full disk. LevelDB cannot go on after that, and it needs room even to delete data, and to
 * open. With `work` bytes for its largest step, this happens as less is free:
 *
 * ```
 * 4 GiB      the file RESERVE takes `work` bytes, in case another program fills the disk
 * 3/2 work   the disk counts as full: writes that need space are rejected
 * 7/8 work   the reserve is given back, once nothing takes space any more
 * 5/8 work   the log creates no further file on this disk
 * 1/2 work   commits wait; the log and memory keep their data
 * ```
 */
import { randomBytes } from "node:crypto";
import { rmSync, statSync, truncateSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { diskSizeOf } from "./free-space.ts";

const MIB = 1024 * 1024;
/** Two write buffers of LevelDB, as logs and as tables. */
const WORK_BYTES_MIN = 16 * MIB;
/** LevelDB rewrites up to a dozen tables before it deletes the old ones, and never more than the store has. */
const WORK_BYTES_MAX = 128 * MIB;
/** With more, there is time to write the reserve before another program has filled the disk. */
const PLENTY_BYTES = 4096 * MIB;
/** These are shares of the work space. */
const FULL_BELOW = 1.5;
const FULL_UNTIL = 1.625;
const GIVE_BACK_BELOW = 0.875;
const LOG_LEAVES = 0.625;
const STEP_NEEDS = { commit: 0.5, flush: 0.25 } as const;
/** With a smaller share of its disk free, the log does not wait for its readers. */
const LOG_FREE_SHARE_MIN = 0.1;
/** A program that is still filling the disk would take the reserve too. */
const STEADY_MS = 1_000;
/** The part of the reserve that only a start may use. */
const START_BYTES = 2 * MIB;
const POLL_MS = 100;

/** What the store has, and what it is about to write. */
export interface StoreBytes {
  readonly liveBytes: number;
  readonly pendingBytes: number;
}

export class DiskSpace {
  readonly #directory: string;
  readonly #logDirectory: string;
  readonly #reserve: string;
  /** Null unless the member runs. Nothing waits then: a start or a stop must end, with an error if need be. */
  #store: (() => StoreBytes) | null = null;
  #isFull = false;
  #isGrowing = false;
  #waiting = 0;
  /** The free space has hardly changed since then. */
  #steady = { bytes: Number.POSITIVE_INFINITY, sinceMs: 0 };

  constructor(directory: string, logDirectory: string) {
    this.#directory = directory;
    this.#logDirectory = logDirectory;
    this.#reserve = join(directory, "RESERVE");
  }

  /** What is left is needed for deletes and compactions. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Of the data directory's file system, in bytes. Infinite if it does not tell. */
  get size(): { readonly free: number; readonly total: number } {
    return sizeOf(this.#directory);
  }

  /** The store cannot write at all. */
  get isExhausted(): boolean {
    return this.#waiting > 0;
  }

  start(store: () => StoreBytes): void {
    this.#store = store;
    this.measure();
  }

  stop(): void {
    this.#store = null;
  }

  /** Adjusts the reserve, and returns the bytes that are free then. */
  measure(): number {
    const work = this.#workBytes();
    const free = sizeOf(this.#directory).free;
    const left = free - (this.#store?.().pendingBytes ?? 0);
    this.#isFull = left < work * (this.#isFull ? FULL_UNTIL : FULL_BELOW);
    const held = this.#heldBytes();
    const wanted = this.#reserveFor(free, held, work);
    if (wanted >= held + MIB && left > work * FULL_UNTIL + MIB) void this.#grow();
    if (wanted > held - MIB) return free;
    this.#shrink(wanted);
    return sizeOf(this.#directory).free;
  }

  /** Whether the store can grow by this much before the disk counts as full. */
  fits(bytes: number): boolean {
    return this.size.free - bytes >= this.#workBytes() * FULL_UNTIL;
  }

  /** Resolves once there is room for this step of the store, with whether it had to wait. */
  async roomFor(step: keyof typeof STEP_NEEDS): Promise<boolean> {
    let hasWaited = false;
    while (this.#store !== null && this.measure() < this.#workBytes() * STEP_NEEDS[step]) {
      this.#waiting++;
      await sleep(POLL_MS);
      this.#waiting--;
      hasWaited = true;
    }
    return hasWaited;
  }

  /** The most that a new file of the log may take. */
  logBytesMax(): number {
    const isShared = statSync(this.#logDirectory).dev === statSync(this.#directory).dev;
    if (!isShared) return sizeOf(this.#logDirectory).free;
    return this.measure() - this.#workBytes() * LOG_LEAVES;
  }

  /** Whether the log should keep no entries for readers that are behind. */
  isLogDiskLow(): boolean {
    const { free, total } = sizeOf(this.#logDirectory);
    return free < total * LOG_FREE_SHARE_MIN;
  }

  #reserveFor(free: number, held: number, work: number): number {
    if (free + held > PLENTY_BYTES) return 0;
    const nowMs = performance.now();
    if (Math.abs(free - this.#steady.bytes) > MIB) this.#steady = { bytes: free, sinceMs: nowMs };
    if (free >= work * GIVE_BACK_BELOW) return this.#store === null ? held : work + START_BYTES;
    if (this.#store === null) return 0;
    return nowMs - this.#steady.sinceMs < STEADY_MS ? held : START_BYTES;
  }

  #workBytes(): number {
    return Math.min(WORK_BYTES_MAX, WORK_BYTES_MIN + (this.#store?.().liveBytes ?? 0));
  }

  #heldBytes(): number {
    try {
      return statSync(this.#reserve, { throwIfNoEntry: false })?.size ?? 0;
    } catch {
      return 0; // The store and the log report a disk that fails.
    }
  }

  /** Random bytes, since a file system that compresses would keep no room for zeros. */
  async #grow(): Promise<void> {
    if (this.#isGrowing || this.#store === null) return;
    this.#isGrowing = true;
    try {
      await appendFile(this.#reserve, randomBytes(MIB), { mode: 0o600 });
    } catch {
      return; // The next measurement tries again.
    } finally {
      this.#isGrowing = false;
    }
    this.measure();
  }

  #shrink(bytes: number): void {
    try {
      if (bytes === 0) rmSync(this.#reserve);
      else truncateSync(this.#reserve, bytes);
    } catch {
      // The next measurement tries again.
    }
  }
}

/** In bytes. Unlimited if the file system does not tell. */
function sizeOf(directory: string): { readonly free: number; readonly total: number } {
  try {
    const found = diskSizeOf(directory);
    if (found.total > 0) return found;
  } catch {
    // The store and the log report a disk that fails.
  }
  return { free: Infinity, total: Infinity };
}
