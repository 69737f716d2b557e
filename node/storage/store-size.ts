/** Measures the store's size on disk, decides what counts toward the quota, and releases unused space. */
import { systemScheduler } from "../runtime/scheduler.ts";
import type { BackendBuffer } from "../../src/backend/buffer.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { DiskSpace } from "./disk-space.ts";

const POLL_MS = 10;
/**
 * A rewrite of the store is not worthwhile for less unused space than the smaller of these two limits. The share refers to the
 * disk's free space.
 */
const UNUSED_BYTES_MIN = 16 * 1024 * 1024;
const UNUSED_SHARE_MIN = 1 / 256;
/** Even when space is short, a rewrite must free at least this share of the bytes that it copies. */
const FREED_SHARE_MIN = 1 / 8;
/**
 * The files may exceed even a small quota by this much. A burst of writes can leave that much unused space before it is
 * reclaimed.
 */
const EXCESS_BYTES_MIN = 256 * 1024 * 1024;

/** The size of the store's files, and how many bytes had been written to the store at that time. */
interface Sample {
  readonly fileBytes: number;
  readonly committedBytes: number;
}

export class StoreSpace {
  readonly #machine: () => StateMachine;
  readonly #quotaBytes: number;
  #sample: Sample = { fileBytes: 1, committedBytes: 0 };
  #isTidying = false;
  #compacting: Promise<void> | null = null;
  /** How many records the compactions of the history had removed when the store was last rewritten. */
  #removedBefore = 0;
  /** The result of `deletedBytesOf` at the last rewrite. There is no entry for a store that has arrived as a snapshot since. */
  readonly #deletedBefore = new WeakMap<BackendBuffer, number>();

  constructor(machine: () => StateMachine, quotaBytes: number = Infinity) {
    this.#quotaBytes = quotaBytes;
    this.#machine = machine;
  }

  /**
   * The size of the files at the last sample, plus the data that was written since or still waits to be written. It is never 0.
   * It is also never less than the size of the records, because a store that was just opened or received has no sample yet.
   */
  get bytes(): number {
    const { buffer } = this.#machine();
    // After a snapshot was installed, the count starts again at 0.
    const since = Math.max(0, buffer.committedBytes - this.#sample.committedBytes);
    return Math.max(this.#sample.fileBytes + since + buffer.pendingBytes, buffer.liveBytes);
  }

  /**
   * The bytes that count toward the quota. Normally that is the size of the records, which is less than in etcd's file, and the
   * same on every member and in both store formats. Space that waits to be reclaimed fills the quota only once the files are
   * twice as large as the quota. The result is never 0, which means "unknown" in responses.
   */
  get quotaUsedBytes(): number {
    const excessBytes = Math.max(this.#quotaBytes, EXCESS_BYTES_MIN);
    return Math.max(1, this.#machine().buffer.liveBytes, this.bytes - excessBytes);
  }

  /** What the quota leaves for writes. */
  get roomBytes(): number {
    return this.#quotaBytes - this.quotaUsedBytes;
  }

  /** Called once a second. */
  async sample(): Promise<void> {
    const { backend, buffer } = this.#machine();
    // Read before the files are measured, so that data written meanwhile counts twice rather than not at all.
    const { committedBytes } = buffer;
    try {
      this.#sample = { fileBytes: Math.max(1, await backend.fileBytes()), committedBytes };
    } catch {
      // The store was replaced meanwhile; the next sample succeeds.
    }
  }

  /**
   * Reclaims the space of removed records. Value files are tidied first, each on its own. Then the store is rewritten if removed
   * records take more space than live ones, which keeps the work in proportion to the writes. Near the quota and on a full disk,
   * the rewrite comes sooner. Without a rewrite, LevelDB would keep the space until enough new data is written.
   */
  async maybeReclaim(disk: DiskSpace): Promise<void> {
    if (this.#isTidying) return;
    this.#isTidying = true;
    await this.#machine()
      .backend.tidy()
      .finally(() => (this.#isTidying = false));
    // Checks with the old sample first, because a new one takes a call for each file. Tidying can only have made a rewrite less
    // worthwhile.
    if (!this.#isWorthRewriting(disk)) return;
    await this.sample();
    if (this.#isWorthRewriting(disk)) await this.#compactOnce();
  }

  #isWorthRewriting(disk: DiskSpace): boolean {
    const { buffer, store } = this.#machine();
    // During a compaction of the history, a rewrite would copy records that are about to be removed.
    if (store.isCompacting || this.#compacting !== null) return false;
    if (store.counts.compactedRecords === this.#removedBefore) return false;
    const unused = this.#sample.fileBytes - buffer.liveBytes;
    const least = Math.min(UNUSED_BYTES_MIN, disk.size.free * UNUSED_SHARE_MIN);
    const worth = disk.isFull
      ? buffer.liveBytes * FREED_SHARE_MIN
      : Math.max(buffer.liveBytes, least);
    return unused > worth || this.#crowdsQuota(unused);
  }

  /** Whether removed records take more than half of the room that the live records leave in the quota. */
  #crowdsQuota(unusedBytes: number): boolean {
    const { buffer } = this.#machine();
    const deleted = deletedBytesOf(buffer) - (this.#deletedBefore.get(buffer) ?? -Infinity);
    // The rest of the unused space is the overhead of the format, which no rewrite frees.
    const freed = Math.min(unusedBytes, deleted);
    const needed = this.#sample.fileBytes - freed;
    return freed > Math.max((this.#quotaBytes - needed) / 2, needed * FREED_SHARE_MIN);
  }

  /** Compacts the whole store while it stays in use. Concurrent calls share the work. */
  async defragment(): Promise<void> {
    // Otherwise the records that the history compaction is deleting would keep their space.
    while (this.#machine().store.isCompacting) await systemScheduler.sleep(POLL_MS);
    if (this.#machine().store.counts.compactedRecords !== this.#removedBefore)
      await this.#compacting;
    await this.#compactOnce();
  }

  async #compactOnce(): Promise<void> {
    this.#compacting ??= this.#compact().finally(() => {
      this.#compacting = null;
    });
    await this.#compacting;
  }

  async #compact(): Promise<void> {
    const { backend, buffer, store } = this.#machine();
    this.#removedBefore = store.counts.compactedRecords;
    this.#deletedBefore.set(buffer, deletedBytesOf(buffer));
    await buffer.drain();
    await backend.compact(new Uint8Array(0), null);
    await this.sample();
  }
}

/** Returns a counter that grows by about the size of each record that is deleted or overwritten. */
function deletedBytesOf({ committedBytes, pendingBytes, liveBytes }: BackendBuffer): number {
  return committedBytes + pendingBytes - liveBytes;
}
