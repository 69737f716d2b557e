/**
 * Releases old parts of the log when nothing needs them, which frees their WAL files. A restart does not need them once the store
 * is flushed to disk. Followers may need them for longer, and so may readers: clients, such as standbys, that read the log under
 * a name.
 *
 * For all of them together, the log has one allowance, which `#allowanceBytes` computes. Beyond it, the oldest entries are
 * released even if they are needed. A follower then gets a snapshot, and a reader has to take one.
 *
 * This file also starts the store's flushes, and the checkpoints of its key index. A checkpoint only makes a restart faster, so
 * the release of entries never waits for one.
 */
import type { Logger } from "../../../src/base/ports.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Index } from "../../../src/raft/types.ts";
import type { LogReaders } from "../consensus/log-readers.ts";
import type { DiskSpace } from "../storage/disk-space.ts";
import { IndexCheckpoints } from "../storage/index-checkpoint.ts";
import type { CatchUps } from "../consensus/catch-ups.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import type { Wal } from "../../../src/wal/wal.ts";

/** What the log may take beyond the size of the store, so that followers and readers of a small store can be away for a while. */
const MARGIN_BYTES = 512 * 1024 * 1024;
/** Pause between two attempts to get space for the log. */
const RETRY_MS = 1_000;

export interface RetentionOptions {
  readonly wal: Wal;
  readonly readers: Pick<LogReaders, "firstNeeded" | "isCopying">;
  readonly catchUps: Pick<CatchUps, "firstNeeded" | "isCopying">;
  readonly copy: Pick<CopyProgress, "neededBytes">;
  /** Called with the first entry that is left, after each release. */
  readonly onReleased?: (firstIndex: number) => void;
  /** Called at each use, since a received snapshot replaces the state machine. */
  readonly machine: () => StateMachine;
  readonly storePath: () => string;
  readonly disk: Pick<DiskSpace, "isFull" | "logRoomBytes">;
  /** How many applied entries the log keeps for followers that are behind. */
  readonly catchUpEntries: number;
  /** Replaces `MARGIN_BYTES`. */
  readonly marginBytes?: number;
  /** Called before the store is flushed. After the flush, a restart does not apply the entries up to this point again. */
  readonly onFlush?: () => void;
  readonly logger: Logger;
  readonly onFatal: (error: unknown) => void;
}

export class LogRetention {
  readonly #wal: Wal;
  readonly #machine: () => StateMachine;
  readonly #readers: RetentionOptions["readers"];
  readonly #catchUps: RetentionOptions["catchUps"];
  readonly #copy: RetentionOptions["copy"];
  readonly #onReleased: RetentionOptions["onReleased"];
  readonly #disk: RetentionOptions["disk"];
  readonly #catchUpEntries: number;
  readonly #marginBytes: number;
  readonly #onFlush: RetentionOptions["onFlush"];
  readonly #onFatal: (error: unknown) => void;
  readonly #checkpoints: IndexCheckpoints;
  #flushing: Promise<void> | null = null;
  #nowMs = 0;
  /** How much of the log was written during copies. */
  #backlogBytes = 0;
  /** The WAL's count of written bytes when the backlog was last updated. */
  #writtenBytes = 0;
  #retriedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: RetentionOptions) {
    this.#wal = options.wal;
    this.#readers = options.readers;
    this.#catchUps = options.catchUps;
    this.#copy = options.copy;
    this.#onReleased = options.onReleased;
    this.#disk = options.disk;
    this.#machine = options.machine;
    this.#catchUpEntries = options.catchUpEntries;
    this.#marginBytes = options.marginBytes ?? MARGIN_BYTES;
    this.#onFlush = options.onFlush;
    this.#onFatal = options.onFatal;
    const flush = (): Promise<void> => this.#flush();
    this.#checkpoints = new IndexCheckpoints({ ...options, flush });
  }

  /** Releases old entries, and starts a flush or a checkpoint if one is due. Called about ten times a second. */
  tick(nowMs: number): void {
    const { buffer } = this.#machine();
    this.#nowMs = nowMs;
    this.#release();
    if (!this.#disk.isFull && !this.#wal.full) this.#checkpoints.tick(nowMs);
    if (buffer.flushDue(nowMs)) void this.#flush();
    // While the WAL is full, keep trying to create its next file, and flush the store so that more entries can be released.
    if (!this.#wal.full || nowMs - this.#retriedAtMs < RETRY_MS) return;
    this.#retriedAtMs = nowMs;
    this.#wal.retryAllocation();
    // This is not Raft's commit index. `committedIndex` is the last entry that was written to the store.
    const hasUnsyncedEntries = buffer.committedIndex > buffer.durableIndex;
    if (hasUnsyncedEntries) void this.#flush();
  }

  /** Waits for a flush or checkpoint in progress. */
  async settle(): Promise<void> {
    await this.#checkpoints.stop();
    await this.#flushing;
  }

  /** Makes every entry that has been applied so far durable in the store. */
  async flushApplied(): Promise<void> {
    await this.#machine().buffer.drain();
    await this.#flushing;
    await this.#flush();
  }

  /** Flushes the store, and then releases the log. A call during a flush only waits for that flush. */
  async #flush(): Promise<void> {
    if (this.#flushing === null) this.#onFlush?.();
    this.#flushing ??= this.#machine()
      .buffer.flush()
      .then(() => this.#release())
      .catch(this.#onFatal)
      .finally(() => {
        this.#flushing = null;
      });
    await this.#flushing;
  }

  /** Keeps the entries that the store on disk lacks and, within the allowance, those that followers or readers need. */
  #release(): void {
    const { durableIndex, appliedIndex } = this.#machine().buffer;
    const firstNeeded = Math.min(
      durableIndex,
      appliedIndex - this.#catchUpEntries,
      this.#catchUps.firstNeeded(this.#nowMs),
      this.#readers.firstNeeded(this.#nowMs),
    );
    if (firstNeeded > this.#wal.firstIndex()) this.#wal.release(firstNeeded as Index);
    this.#updateBacklog();
    this.#wal.release(durableIndex as Index, this.#allowanceBytes());
    this.#onReleased?.(this.#wal.firstIndex());
  }

  /** The backlog grows only during a copy, and shrinks with the log. */
  #updateBacklog(): void {
    const { counters, bytesOnDisk } = this.#wal;
    if (this.#catchUps.isCopying || this.#readers.isCopying)
      this.#backlogBytes += counters.bytes - this.#writtenBytes;
    this.#backlogBytes = Math.min(this.#backlogBytes, bytesOnDisk);
    this.#writtenBytes = counters.bytes;
  }

  /**
   * The log may take a margin more than a new copy would cost, and no more than it leaves free on its disk. A copy costs the size
   * of the store, or the writes that arrive meanwhile if those are more. Without the latter, a copy of a small store under heavy
   * writes would begin again forever.
   */
  #allowanceBytes(): number {
    // The next file may not fit although bytes are free, for example under a disk quota. Writes are rejected until it does.
    if (this.#wal.full) return 0;
    // A snapshot that waits for room will replace the whole log. Until then no entry arrives, so the log would never shrink.
    if (this.#copy.neededBytes(this.#nowMs) > 0) return 0;
    const copyBytes = Math.max(this.#machine().buffer.liveBytes, this.#backlogBytes);
    return Math.min(copyBytes + this.#marginBytes, this.#disk.logRoomBytes);
  }
}
