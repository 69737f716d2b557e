/**
 * Finds work of this member that is stuck, for /livez. It looks only at work that needs no other member and no disk space, so
 * that a restart can help. Work that is slow still advances, and does not count.
 */
import { isOutOfSpace, type DiskContext } from "./disk-watch.ts";

/** In election timeouts, which users raise for slow machines: a minute by default. */
const STUCK_ELECTIONS = 60;

interface Work {
  readonly name: string;
  /** A number that changes whenever the work advances; null while there is nothing that it could do. */
  readonly position: () => number | null;
  last: number | null;
  /** Polls since the position changed. Unlike a clock, they do not count a pause of the whole process. */
  polls: number;
}

export class Stalls {
  readonly #context: DiskContext;
  readonly #works: readonly Work[];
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

  /** Waits for the writes in progress, again and again. Without any, a wait ends at once. */
  #logPosition(): number {
    if (!this.#isAwaitingLog) {
      this.#isAwaitingLog = true;
      this.#logWaits++;
      this.#context.wal.afterAppends(() => (this.#isAwaitingLog = false));
    }
    return this.#logWaits;
  }

  /** The store takes only whole entries, so it also waits while a large one is applied. */
  #storePosition(): number | null {
    const { machine, stats, loop } = this.#context;
    return machine.buffer.pendingBytes === 0 ? null : stats.storeCommits.count + loop.slices;
  }

  #applyPosition(): number | null {
    const { loop } = this.#context;
    const { commit, persisted } = this.#context.raftStatus();
    return loop.applied >= Math.min(commit, persisted) ? null : loop.applied + loop.slices;
  }
}
