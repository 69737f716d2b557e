/**
 * Finds work of this member that is stuck, for /livez. It looks only at work that needs no other member and no disk space, so
 * that a restart can help. Work that is slow still advances, and does not count.
 */
import type { Replica } from "../consensus/replica.ts";
import { isWaitingForDiskSpace } from "./disk-watch.ts";

/**
 * Work is stuck after this many polls without progress. There is one poll in each election timeout, so this is a minute by
 * default, and more on slow machines, where users raise the election timeout.
 */
const STUCK_AFTER_POLLS = 60;

interface Work {
  readonly name: string;
  /** A number that changes whenever the work advances; null while there is nothing that it could do. */
  readonly position: () => number | null;
  lastPosition: number | null;
  /**
   * The number of polls since the position changed. Unlike a clock, this count does not advance while the whole process is
   * paused.
   */
  pollsWithoutProgress: number;
}

export class Stalls {
  readonly #replica: Replica;
  readonly #works: readonly Work[];
  /** How many waits `#logPosition` has begun. */
  #logWaits = 0;
  #isAwaitingLog = false;

  constructor(replica: Replica) {
    this.#replica = replica;
    const unlessOutOfSpace = (position: Work["position"]) => (): number | null =>
      isWaitingForDiskSpace(replica) ? null : position();
    const positions: Readonly<Record<string, Work["position"]>> = {
      "the Raft loop": () => replica.loop.cycles,
      "a write of the log": unlessOutOfSpace(() => this.#logPosition()),
      "a write of the store": unlessOutOfSpace(() => this.#storePosition()),
      "applying the log": unlessOutOfSpace(() => this.#applyPosition()),
    };
    this.#works = Object.entries(positions).map(([name, position]) => {
      return { name, position, lastPosition: null, pollsWithoutProgress: 0 };
    });
  }

  /** What is stuck; null if nothing is. */
  get reason(): string | null {
    const stuck = this.#works.find(
      ({ pollsWithoutProgress }) => pollsWithoutProgress >= STUCK_AFTER_POLLS,
    );
    if (stuck === undefined) return null;
    const seconds = Math.round(
      (stuck.pollsWithoutProgress * this.#replica.config.electionMs) / 1000,
    );
    return `${stuck.name} has made no progress for ${seconds} seconds`;
  }

  /** Called once in each election timeout. */
  poll(): void {
    for (const work of this.#works) {
      const position = work.position();
      work.pollsWithoutProgress =
        position !== null && position === work.lastPosition ? work.pollsWithoutProgress + 1 : 0;
      work.lastPosition = position;
      if (work.pollsWithoutProgress === STUCK_AFTER_POLLS)
        this.#replica.logger.error({ work: work.name }, "work is stuck: restart this member");
    }
  }

  /**
   * Returns a number that grows unless a write of the log hangs. Each call asks the WAL to call back when its writes in progress
   * are done, and counts that wait. While an earlier wait has not ended, no new one begins, so the count stands still. If no
   * write is in progress, a wait ends at once.
   */
  #logPosition(): number {
    if (!this.#isAwaitingLog) {
      this.#isAwaitingLog = true;
      this.#logWaits++;
      this.#replica.wal.afterAppends(() => (this.#isAwaitingLog = false));
    }
    return this.#logWaits;
  }

  /**
   * Returns a count of the store's commits, or null if there is nothing to commit. A large entry is applied in several slices,
   * and the store, which commits only whole entries, must wait meanwhile. So those slices count as progress, too.
   */
  #storePosition(): number | null {
    const { machine, stats, loop } = this.#replica;
    return machine.buffer.pendingBytes === 0
      ? null
      : stats.storeCommits.count + loop.partialApplyCount;
  }

  /** Returns a number that grows with each applied entry or slice, or null if all committed and persisted entries are applied. */
  #applyPosition(): number | null {
    const { loop } = this.#replica;
    const { commit, persisted } = this.#replica.raftStatus();
    return loop.applied >= Math.min(commit, persisted)
      ? null
      : loop.applied + loop.partialApplyCount;
  }
}
