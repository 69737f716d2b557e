/**
 * Measures the store's size on disk, decides what counts toward the quota, and reclaims unused space.
 *
 * A compaction removes old records, but their space stays in the files. The remaining records are the live ones. Two operations
 * reclaim the unused space. Tidying frees it in single value files. Defragmentation rewrites the whole store, which LevelDB and
 * `Backend.compact` call compacting.
 *
 * The store has three sizes:
 * - `liveBytes` is the size of the live records.
 * - `fileBytes` is the size of the files when they were last measured. `bytes` adds the writes since then.
 * - `quotaUsedBytes` is what counts toward the quota. It is normally the same as `liveBytes`.
 *
 * The unused space is `fileBytes` minus `liveBytes`.
 */
import { systemScheduler } from "../../base/runtime/scheduler.ts";
import type { BackendBuffer } from "../../../src/backend/buffer.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { DiskSpace } from "./disk-space.ts";

const POLL_MS = 10;
/** Less unused space than this is normally not worth a defragmentation. */
const UNUSED_BYTES_MIN = 16 * 1024 * 1024;
/** Lowers `UNUSED_BYTES_MIN` on a disk with less than 4 GiB free. For example, with 1 GiB free, the minimum is 4 MiB. */
const UNUSED_TO_FREE_DISK_RATIO = 1 / 256;
/** On a full disk or near the quota, a defragmentation must still free more than one byte for every eight that it copies. */
const FREED_TO_COPIED_RATIO_MIN = 1 / 8;
/**
 * The allowance is how far the files may exceed the quota before writes are rejected. It is as large as the quota, but at least
 * this large, because a burst of writes can leave this much unused space before it is reclaimed.
 */
const ALLOWANCE_BYTES_MIN = 256 * 1024 * 1024;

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
  #defragmenting: Promise<void> | null = null;
  /** How many records had been removed by compactions when the last defragmentation began. */
  #compactedRecordsAtDefrag = 0;
  /**
   * The result of `deletedBytesOf` at the last defragmentation. There is no entry for a store that has not been defragmented
   * since it was opened or received as a snapshot.
   */
  readonly #deletedBytesAtDefrag = new WeakMap<BackendBuffer, number>();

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
    // `committedBytes` counts all writes to the store's files. It starts again at 0 after a snapshot was installed.
    const bytesSinceSample = Math.max(0, buffer.committedBytes - this.#sample.committedBytes);
    return Math.max(
      this.#sample.fileBytes + bytesSinceSample + buffer.pendingBytes,
      buffer.liveBytes,
    );
  }

  /**
   * The bytes that count toward the quota. The result is never 0, which means "unknown" in responses. It is the larger of:
   *
   * - The size of the live records, which is the normal case. It is less than they take in etcd's file, and is the same on
   *   every member.
   * - The size of the files, minus an allowance for space that waits to be reclaimed. With a quota of 2 GiB, the allowance is
   *   also 2 GiB, so files of 4 GiB fill the quota even if they have few live records.
   */
  get quotaUsedBytes(): number {
    const allowanceBytes = Math.max(this.#quotaBytes, ALLOWANCE_BYTES_MIN);
    return Math.max(1, this.#machine().buffer.liveBytes, this.bytes - allowanceBytes);
  }

  /** What the quota leaves for writes. */
  get roomBytes(): number {
    return this.#quotaBytes - this.quotaUsedBytes;
  }

  /** Measures the size of the store's files. Called once a second. */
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
   * Reclaims the space of removed records. Value files are tidied first. Then the store is defragmented if removed records take
   * more space than live ones, which keeps the work in proportion to the writes. Near the quota and on a full disk, the store is
   * defragmented sooner. Otherwise LevelDB would keep the space until enough new data is written.
   */
  async maybeReclaim(disk: DiskSpace): Promise<void> {
    if (this.#isTidying) return;
    this.#isTidying = true;
    await this.#machine()
      .backend.tidy()
      .finally(() => (this.#isTidying = false));
    // Checks with the old sample first, because a new one takes a system call for each file. Tidying can only have made a
    // defragmentation less worthwhile.
    if (!this.#isWorthDefragmenting(disk)) return;
    await this.sample();
    if (this.#isWorthDefragmenting(disk)) await this.#defragmentOnce();
  }

  #isWorthDefragmenting(disk: DiskSpace): boolean {
    const { buffer, store } = this.#machine();
    // During a compaction, a defragmentation would copy records that are about to be removed.
    if (store.isCompacting || this.#defragmenting !== null) return false;
    const hasNewRemovals = store.counts.compactedRecords !== this.#compactedRecordsAtDefrag;
    if (!hasNewRemovals) return false;
    const unusedBytes = this.#sample.fileBytes - buffer.liveBytes;
    const unusedBytesMin = Math.min(UNUSED_BYTES_MIN, disk.size.free * UNUSED_TO_FREE_DISK_RATIO);
    // A defragmentation copies all live records, so it should free more than it copies. On a full disk, a fraction is enough.
    const threshold = disk.isFull
      ? buffer.liveBytes * FREED_TO_COPIED_RATIO_MIN
      : Math.max(buffer.liveBytes, unusedBytesMin);
    return unusedBytes > threshold || this.#isDueNearQuota(unusedBytes);
  }

  /**
   * Whether a defragmentation is due because the files approach the quota. Unlike `quotaUsedBytes`, this compares the whole files
   * with the quota, without an allowance. Unused space is thus normally reclaimed long before it would count toward the quota.
   *
   * Removed records must take more than half of the room that the quota would have without them. For example, if the quota is
   * 1,000 MiB and 600 MiB would remain, they must take more than 200 MiB. They must also be enough to be worth the copying
   * (`FREED_TO_COPIED_RATIO_MIN`).
   */
  #isDueNearQuota(unusedBytes: number): boolean {
    const { buffer } = this.#machine();
    const deletedAtDefrag = this.#deletedBytesAtDefrag.get(buffer);
    // Without an earlier defragmentation, all unused space is assumed to come from removed records.
    const deletedSinceDefrag =
      deletedAtDefrag === undefined ? Infinity : deletedBytesOf(buffer) - deletedAtDefrag;
    // The rest of the unused space is the overhead of the format, which no defragmentation frees.
    const freeableBytes = Math.min(unusedBytes, deletedSinceDefrag);
    const fileBytesAfterDefrag = this.#sample.fileBytes - freeableBytes;
    const roomAfterDefrag = this.#quotaBytes - fileBytesAfterDefrag;
    return (
      freeableBytes >
      Math.max(roomAfterDefrag / 2, fileBytesAfterDefrag * FREED_TO_COPIED_RATIO_MIN)
    );
  }

  /** Defragments the whole store while it stays in use. Concurrent calls share the work. */
  async defragment(): Promise<void> {
    // Otherwise the records that a running compaction is deleting would keep their space.
    while (this.#machine().store.isCompacting) await systemScheduler.sleep(POLL_MS);
    // A defragmentation that began before the latest records were removed would miss them, so it is awaited rather than shared.
    if (this.#machine().store.counts.compactedRecords !== this.#compactedRecordsAtDefrag)
      await this.#defragmenting;
    await this.#defragmentOnce();
  }

  async #defragmentOnce(): Promise<void> {
    this.#defragmenting ??= this.#runDefragmentation().finally(() => {
      this.#defragmenting = null;
    });
    await this.#defragmenting;
  }

  async #runDefragmentation(): Promise<void> {
    const { backend, buffer, store } = this.#machine();
    this.#compactedRecordsAtDefrag = store.counts.compactedRecords;
    this.#deletedBytesAtDefrag.set(buffer, deletedBytesOf(buffer));
    await buffer.drain();
    await backend.compact(new Uint8Array(0), null);
    await this.sample();
  }
}

/** Returns a counter that grows by about the size of each record that is deleted or overwritten. */
function deletedBytesOf({ committedBytes, pendingBytes, liveBytes }: BackendBuffer): number {
  return committedBytes + pendingBytes - liveBytes;
}
