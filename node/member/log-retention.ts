/**
 * Releases old parts of the log when nothing needs them, which frees their WAL files. A restart does not need them once the store
 * is flushed to disk. Followers may need them for longer, and so may readers: clients, such as standbys, that read the log under
 * a name.
 *
 * The log has a size limit, except for a peer or a reader that is making progress. It keeps less when space is short:
 * - Without much room on the disks (`disk.hasRoomForCopies`), the size limit applies to everyone.
 * - If the log's disk is low on space (`disk.isLogDiskLow`), it keeps no extra entries for readers.
 * - If the store's disk is full (`disk.isFull`), or there is no space for the next WAL file (`wal.full`), it keeps none for
 *   followers either. `#isOutOfSpace` stands for either of these two.
 *
 * This file also starts the store's flushes, and the checkpoints of its key index. A checkpoint only makes a restart faster, so
 * the release of entries never waits for one.
 */
import type { Logger } from "../../src/base/ports.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { Index } from "../../src/raft/types.ts";
import type { LogReaders } from "../consensus/log-readers.ts";
import type { DiskSpace } from "../storage/disk-space.ts";
import { IndexCheckpoints } from "../storage/index-checkpoint.ts";
import type { CatchUps } from "../consensus/catch-ups.ts";
import type { Wal } from "../../src/wal/wal.ts";

/**
 * The default size limit of the log. Beyond it, the oldest entries are released even if a follower or a reader needs them. The
 * follower then gets a snapshot, and the reader has to take one.
 */
const BYTES_MAX = 512 * 1024 * 1024;
/** Pause between two attempts to get space for the log. */
const RETRY_MS = 1_000;

export interface RetentionOptions {
  readonly wal: Wal;
  readonly readers: Pick<LogReaders, "firstNeeded" | "firstInProgress">;
  readonly catchUps: Pick<CatchUps, "firstNeeded">;
  /** Called with the first entry that is left, after each release. */
  readonly onReleased?: (firstIndex: number) => void;
  /** Called at each use, since a received snapshot replaces the state machine. */
  readonly machine: () => StateMachine;
  readonly storePath: () => string;
  readonly disk: Pick<DiskSpace, "isFull" | "isLogDiskLow" | "hasRoomForCopies">;
  /** How many applied entries the log keeps for followers that are behind. */
  readonly catchUpEntries: number;
  /** The size up to which the log's files keep entries for followers and readers. Default 512 MiB. */
  readonly bytesMax?: number;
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
  readonly #onReleased: RetentionOptions["onReleased"];
  readonly #disk: RetentionOptions["disk"];
  readonly #catchUpEntries: number;
  readonly #bytesMax: number;
  readonly #onFlush: RetentionOptions["onFlush"];
  readonly #onFatal: (error: unknown) => void;
  readonly #checkpoints: IndexCheckpoints;
  #flushing: Promise<void> | null = null;
  #nowMs = 0;
  #isOutOfSpace = false;
  #retriedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: RetentionOptions) {
    this.#wal = options.wal;
    this.#readers = options.readers;
    this.#catchUps = options.catchUps;
    this.#onReleased = options.onReleased;
    this.#disk = options.disk;
    this.#machine = options.machine;
    this.#catchUpEntries = options.catchUpEntries;
    this.#bytesMax = options.bytesMax ?? BYTES_MAX;
    this.#onFlush = options.onFlush;
    this.#onFatal = options.onFatal;
    const flush = (): Promise<void> => this.#flush();
    this.#checkpoints = new IndexCheckpoints({ ...options, flush });
  }

  /**
   * Releases old entries, and starts a flush or a checkpoint if one is due. Called about ten times a second. On a full disk, the
   * log keeps only what the store lacks.
   */
  tick(nowMs: number): void {
    const { buffer } = this.#machine();
    this.#nowMs = nowMs;
    // `wal.full` counts even if the current WAL file still has room. Writes are rejected in this state, so that file may never
    // fill up.
    this.#isOutOfSpace = this.#disk.isFull || this.#wal.full;
    this.#release();
    if (!this.#isOutOfSpace) this.#checkpoints.tick(nowMs);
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

  /**
   * Releases old entries. Keeps those that the store on disk lacks and, up to the size limit, those that followers or readers
   * need.
   */
  #release(): void {
    const { durableIndex, appliedIndex } = this.#machine().buffer;
    // First, release the entries that nothing needs, however small the log is.
    const firstForFollowers = appliedIndex - this.#catchUpEntries;
    const firstForCatchUps = this.#catchUps.firstNeeded(this.#nowMs);
    // Readers and catch-ups must never block writes.
    const firstForOthers = this.#disk.isLogDiskLow()
      ? Number.POSITIVE_INFINITY
      : Math.min(firstForCatchUps, this.#readers.firstNeeded(this.#nowMs));
    const firstNeeded = Math.min(durableIndex, firstForFollowers, firstForOthers);
    if (firstNeeded > this.#wal.firstIndex()) this.#wal.release(firstNeeded as Index);
    // Second, release entries that only followers and readers need, but never beyond `durableIndex`. With a size limit,
    // `release` stops as soon as the log fits.
    const firstInProgress =
      this.#isOutOfSpace || !this.#disk.hasRoomForCopies()
        ? Number.POSITIVE_INFINITY
        : Math.min(firstForCatchUps, this.#readers.firstInProgress(this.#nowMs));
    const sizeLimit = this.#isOutOfSpace ? 0 : this.#bytesMax;
    this.#wal.release(Math.min(durableIndex, firstInProgress) as Index, sizeLimit);
    this.#onReleased?.(this.#wal.firstIndex());
  }
}
