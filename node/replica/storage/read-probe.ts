/**
 * Measures how long a read from the disk takes, for the health monitor, which decides whether the member is impaired. The probe
 * reads one block with direct I/O, which bypasses the page cache.
 *
 * The reads of clients cannot serve as the measure, because each member gets different reads, most reads are cached, and LevelDB
 * reads through page faults.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { alignedBytes } from "./log-device.ts";

const BLOCK_BYTES = 4096;

export class ReadProbe {
  readonly #path: string;
  readonly #block = alignedBytes(BLOCK_BYTES);
  /**
   * The file stays open, because each additional call to open or close it would wake a thread of the pool and then the event
   * loop.
   */
  #file: Promise<FileHandle> | null = null;
  #beganAtMs = Number.NEGATIVE_INFINITY;
  #isReading = false;
  #lastDurationMs = 0;
  /** The event loop's total idle time when the latest read began. */
  #idleBeforeMs = 0;
  /** The event loop's idle time during the last completed read. */
  #lastIdleMs = 0;

  /** `path` is a file that is not empty, and seldom changes. */
  constructor(path: string) {
    this.#path = path;
  }

  /** The duration of the last read, or of the one in progress if that is longer. */
  delayMs(nowMs: number): number {
    return Math.max(this.#lastDurationMs, this.#isReading ? nowMs - this.#beganAtMs : 0);
  }

  /** The part of `delayMs` in which the event loop had nothing to do. A busy loop learns late that the read has ended. */
  get idleMs(): number {
    return Math.max(this.#lastIdleMs, this.#isReading ? loopIdleMs() - this.#idleBeforeMs : 0);
  }

  /** Reads one block, unless a read is in progress or the last one began less than `everyMs` ago. */
  async maybeRead(nowMs: number, everyMs: number): Promise<void> {
    if (this.#isReading || nowMs - this.#beganAtMs < everyMs) return;
    this.#isReading = true;
    this.#beganAtMs = nowMs;
    this.#idleBeforeMs = loopIdleMs();
    try {
      const file = await (this.#file ??= open(this.#path, constants.O_RDONLY | constants.O_DIRECT));
      await file.read(this.#block, 0, BLOCK_BYTES, 0);
    } catch {
      // Errors are ignored. Some file systems have no direct I/O, and finding damage is the job of the scrub.
      this.close();
    }
    this.#lastDurationMs = performance.now() - nowMs;
    this.#lastIdleMs = loopIdleMs() - this.#idleBeforeMs;
    this.#isReading = false;
  }

  /** Closes the file without waiting, since a read may hang. */
  close(): void {
    this.#file?.then((file) => file.close()).catch(() => {});
    this.#file = null;
  }
}

function loopIdleMs(): number {
  return performance.eventLoopUtilization().idle;
}
