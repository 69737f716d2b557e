/**
 * Finds work of this member that is stuck, for /livez. It looks only at work that needs no other member and no disk space, so
 * that a restart can help. Work that is slow still advances, and does not count.
 */
import { isOutOfSpace, type DiskContext } from "./disk-watch.ts";

/**
 * Work is stuck after this many election timeouts without progress: a minute by default, and more on slow machines, where users
 * raise the election timeout.
 */
const STUCK_ELECTIONS = 60;

interface Work {
  readonly name: string;
  /** A number that changes whenever the work advances; null while there is nothing that it could do. */
  readonly position: () => number | null;
  last: number | null;
  /**
   * The number of polls since the position changed. Unlike a clock, this count does not advance while the whole process is
   * paused.
   */
  polls: number;
}

export class Stalls {
  readonly #context: DiskContext;
  readonly #works: readonly Work[];
  /** How many waits `#logPosition` has begun. */
  #logWaits = 0;
  #isAwaitingLog = false;

  constructor(context: DiskContext) {
    this.#context = context;
    const withSpace = (position: Work["position"]) => (): number | null =>
      isOutOfSpace(context) ? null : position();
    const positions: Readonly<Record<string, Work["position"]>> = {
      "the Raft loop": () => context.loop.turns,
      "a write of the log": withSpace(() => this.#logPosition()),
      "a write of the store": withSpace(() => this.#storePosition()),
      "applying the log": withSpace(() => this.#applyPosition()),
    };
    this.#works = Object.entries(positions).map(([name, position]) => {
      return { name, position, last: null, polls: 0 };
    });
  }

  /** What is stuck; null if nothing is. */
  get reason(): string | null {
    const stuck = this.#works.find(({ polls }) => polls >= STUCK_ELECTIONS);
    if (stuck === undefined) return null;
    const seconds = Math.round((stuck.polls * this.#context.config.electionMs) / 1000);
    return `${stuck.name} has made no progress for ${seconds} seconds`;
  }

  /** Called once in each election timeout. */
  poll(): void {
    for (const work of this.#works) {
      const position = work.position();
      work.polls = position !== null && position === work.last ? work.polls + 1 : 0;
      work.last = position;
      if (work.polls === STUCK_ELECTIONS)
        this.#context.logger.error({ work: work.name }, "work is stuck: restart this member");
    }
  }

  /**
   * Returns a count of waits for the log's writes in progress. A new wait begins only after the previous one has ended, so the
   * count stands still while a write hangs. If no write is in progress, a wait ends at once.
   */
  #logPosition(): number {
    if (!this.#isAwaitingLog) {
      this.#isAwaitingLog = true;
      this.#logWaits++;
      this.#context.wal.afterAppends(() => (this.#isAwaitingLog = false));
    }
    return this.#logWaits;
  }

  /**
   * Returns a count of the store's commits, or null if there is nothing to commit. A large entry is applied in several slices,
   * and the store, which commits only whole entries, must wait meanwhile. So those slices count as progress, too.
   */
  #storePosition(): number | null {
    const { machine, stats, loop } = this.#context;
    return machine.buffer.pendingBytes === 0 ? null : stats.storeCommits.count + loop.slices;
  }

  /** Returns a number that grows with each applied entry or slice, or null if all committed and persisted entries are applied. */
  #applyPosition(): number | null {
    const { loop } = this.#context;
    const { commit, persisted } = this.#context.raftStatus();
    return loop.applied >= Math.min(commit, persisted) ? null : loop.applied + loop.slices;
  }
}
