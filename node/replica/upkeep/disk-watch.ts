/**
 * Watches the free space on a member's disks. A shortage has two stages:
 * - The disk counts as full (`lacksDiskSpace`). The member rejects writes that need space, but can still delete and compact.
 * - The log or the store has to wait for space (`isWaitingForDiskSpace`). A leader then transfers its leadership.
 */
import type { Wal } from "../../../src/wal/wal.ts";
import { transferLeadershipAway } from "../consensus/leadership-transfer.ts";
import type { Replica } from "../consensus/replica.ts";
import type { DataDir } from "../storage/data-dir.ts";

/**
 * How long a leader without space waits before each leadership transfer, in election timeouts. The wait is long, because the
 * other members may have no space either.
 */
const TRANSFER_PAUSE_ELECTIONS = 3;

export interface DiskContext extends Replica {
  readonly dataDir: DataDir;
  readonly wal: Wal;
}

/**
 * Whether the disk of the log or of the store is too full for writes. The remaining space is kept for deletes and compactions.
 */
export function lacksDiskSpace({ dataDir, wal }: DiskContext): boolean {
  return wal.full || dataDir.space.isFull;
}

/** Whether the log or the store is waiting for disk space. A restart would not help. */
export function isWaitingForDiskSpace({ dataDir, wal }: DiskContext): boolean {
  return dataDir.space.isExhausted || wal.isStalled;
}

export class DiskWatch {
  readonly #context: DiskContext;
  #wasFull = false;
  /** Since when this member has been a leader that is waiting for disk space. Each attempt to transfer leadership resets it. */
  #stuckAsLeaderSinceMs = 0;

  constructor(context: DiskContext) {
    this.#context = context;
  }

  start(): void {
    this.#stuckAsLeaderSinceMs = performance.now();
    this.#context.dataDir.space.start(() => this.#context.machine.buffer);
  }

  stop(): void {
    this.#context.dataDir.space.stop();
  }

  tick(nowMs: number): void {
    this.#context.dataDir.space.tick(nowMs);
    this.#logIfFullnessChanged();
    this.#maybeTransferLeadership(nowMs);
  }

  #logIfFullnessChanged(): void {
    const context = this.#context;
    const { dataDir, logger } = context;
    const isFull = lacksDiskSpace(context);
    if (isFull === this.#wasFull) return;
    this.#wasFull = isFull;
    const fields = context.wal.full
      ? { walDir: dataDir.wal }
      : { dataDir: dataDir.root, freeBytes: dataDir.space.size.free };
    if (isFull)
      logger.error(fields, "disk is full: writes are rejected until there is space again");
    else logger.info({}, "disk has space again");
  }

  #maybeTransferLeadership(nowMs: number): void {
    const context = this.#context;
    const { config } = context;
    if (!context.isLeader() || !isWaitingForDiskSpace(context)) this.#stuckAsLeaderSinceMs = nowMs;
    if (nowMs - this.#stuckAsLeaderSinceMs < TRANSFER_PAUSE_ELECTIONS * config.electionMs) return;
    this.#stuckAsLeaderSinceMs = nowMs;
    void transferLeadershipAway(context);
  }
}
