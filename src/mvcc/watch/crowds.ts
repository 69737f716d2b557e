/**
 * Paces the deliveries to crowds. A crowd is a key or range with very many synced watchers. It rests after each delivery, so its
 * clients get fewer and larger responses, which cost them less time.
 */
import type { Watcher } from "./watcher.ts";
import type { WatcherSet } from "./watcher-group.ts";

/** A key or range with at least this many watchers is a crowd. */
export const CROWD_WATCHERS = 1_000;
/** How long a crowd rests for each response that was delivered. A client on two cores needs about this long to handle one. */
const REST_MS_PER_RESPONSE = 0.005;
/** The longest rest. etcd leaves slow watchers without events for just as long. */
const REST_MS_MAX = 100;

export class Crowds {
  /** Crowds with pending events. Each lists its watchers with pending events in its own `withPending`. */
  readonly waiting: Set<WatcherSet> = new Set();
  /** The watchers of crowds whose rest is over, until their events are delivered. */
  rested: Watcher[] = [];

  get isEmpty(): boolean {
    return this.waiting.size === 0 && this.rested.length === 0;
  }

  /** All lists of watchers that may have pending events. */
  lists(): Watcher[][] {
    return [this.rested, ...Array.from(this.waiting, (set) => set.withPending ?? [])];
  }

  /** Adds the watchers of the crowds whose rest is over to `rested`. Returns the time until the next rest ends, or infinity. */
  collectRested(nowMs: number): number {
    let nextRestEndMs = Infinity;
    for (const set of this.waiting) {
      // `PendingEvents.flushNow` may have left nothing to wait for.
      if (
        set.restsUntilMs > nowMs &&
        set.withPending?.some(({ pending }) => pending !== null) === true
      ) {
        nextRestEndMs = Math.min(nextRestEndMs, set.restsUntilMs);
        continue;
      }
      this.waiting.delete(set);
      set.restsUntilMs = nowMs + Math.min(set.watchers.length * REST_MS_PER_RESPONSE, REST_MS_MAX);
      this.rested = this.rested.concat(set.withPending ?? []);
      set.withPending = null;
    }
    return nextRestEndMs - nowMs;
  }
}
