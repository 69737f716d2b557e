/**
 * Watches the free space on a member's disks. A shortage has two stages:
 * - The disk counts as full (`lacksDiskSpace`). The member rejects writes that need space, but can still delete and compact.
 * - The log or the store has to wait for space (`isWaitingForDiskSpace`). A leader then transfers its leadership.
 */
import { transferLeadershipAway } from "../consensus/leadership-transfer.ts";
import type { Replica } from "../consensus/replica.ts";
import type { States } from "../consensus/states.ts";

/**
 * How long a leader without space waits before each leadership transfer, in election timeouts. The wait is long, because the
 * other members may have no space either.
 */
const TRANSFER_PAUSE_ELECTIONS = 3;

/**
 * Whether the disk of the log or of the store is too full for writes. The remaining space is kept for deletes and compactions.
 */
export function lacksDiskSpace({ dataDir, wal }: Replica): boolean {
  return wal.full || dataDir.space.isFull;
}

/** Whether the log or the store is waiting for disk space. A restart would not help. */
export function isWaitingForDiskSpace({ dataDir, wal }: Replica): boolean {
  return dataDir.space.isExhausted || wal.isStalled;
}

export class DiskWatch {
  readonly #replica: Replica;
  readonly #states: () => States;
  #wasFull = false;
  /** Since when this member has been a leader that is waiting for disk space. Each attempt to transfer leadership resets it. */
  #stuckAsLeaderSinceMs = 0;

  constructor(replica: Replica, states: () => States) {
    this.#replica = replica;
    this.#states = states;
  }

  start(): void {
    this.#stuckAsLeaderSinceMs = performance.now();
    this.#replica.dataDir.space.start(() => this.#replica.machine.buffer);
  }

  stop(): void {
    this.#replica.dataDir.space.stop();
  }

  tick(nowMs: number): void {
    this.#replica.dataDir.space.tick(nowMs);
    this.#logIfFullnessChanged();
    this.#maybeTransferLeadership(nowMs);
  }

  #logIfFullnessChanged(): void {
    const replica = this.#replica;
    const { dataDir, logger } = replica;
    const isFull = lacksDiskSpace(replica);
    if (isFull === this.#wasFull) return;
    this.#wasFull = isFull;
    const fields = replica.wal.full
      ? { walDir: dataDir.wal }
      : { dataDir: dataDir.root, freeBytes: dataDir.space.size.free };
    if (isFull)
      logger.error(fields, "disk is full: writes are rejected until there is space again");
    else logger.info({}, "disk has space again");
  }

  #maybeTransferLeadership(nowMs: number): void {
    const replica = this.#replica;
    const { config } = replica;
    if (!replica.isLeader() || !isWaitingForDiskSpace(replica)) this.#stuckAsLeaderSinceMs = nowMs;
    if (nowMs - this.#stuckAsLeaderSinceMs < TRANSFER_PAUSE_ELECTIONS * config.electionMs) return;
    this.#stuckAsLeaderSinceMs = nowMs;
    void transferLeadershipAway(replica, this.#states());
  }
}
