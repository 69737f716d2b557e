/**
 * Serves unsynced watchers: those that are behind the newest revision, and need events from the history. They take turns in
 * rounds. A round uses one slice (a range of revisions) of the history, and sends at most one response to each watcher.
 *
 * A watcher's `minRevision` is the next revision that it needs. Once that is beyond the newest revision, the watcher is synced.
 * It also leaves the queue while it is parked or at a large revision, so that the others do not wait for it.
 */
import type { History, KeyRange } from "../change.ts";
import type { Revision } from "../revision.ts";
import { DeliveryBudget } from "./delivery-budget.ts";
import { EventMemory } from "./event-memory.ts";
import { type LargeRevisionOptions, LargeRevisions } from "./large-revisions.ts";
import type { SharedEvents } from "./shared-events.ts";
import { FEW_WATCHERS, Slice } from "./slice.ts";
import type { Watcher, WatchStream } from "./watcher.ts";
import { WatcherGroup } from "./watcher-group.ts";

/** Largest number of watchers that share a round. */
const WATCHERS_PER_SLICE = 512;
/** Largest number of revisions in one slice, and so in one response, as in etcd. */
const REVISIONS_PER_SLICE = 1_000;

export interface CatchUpOptions extends LargeRevisionOptions {
  /** The newest revision that synced watchers have got. */
  readonly revision: () => number;
  /** Once the events of a response for the watcher reach this size, no further revision is added to the response. */
  readonly responseBytesMax: (watcher: Watcher) => number;
  readonly deliver: (watcher: Watcher, events: readonly Uint8Array[]) => void;
  readonly onCompacted: (watcher: Watcher) => void;
  /** The watcher has reached the newest revision, so the write path feeds it from now on. */
  readonly onSynced: (watcher: Watcher) => void;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #waiting: ReadonlySet<Watcher>;
  #running = false;
  #isStopped = false;
  /** Counts the calls of `discardSlice`. A round during which this changes delivers nothing. */
  #discardCount = 0;
  /** The last slice, as long as a watcher may need more of it. Its records take several rounds if they are large. */
  #slice: Slice | null = null;
  /** Holds the encoded events of the current round. */
  readonly #eventMemory = new EventMemory();
  readonly #large: LargeRevisions;

  constructor(options: CatchUpOptions) {
    this.#options = options;
    this.#waiting = options.states.unsynced;
    this.#large = new LargeRevisions(options, (watcher) => this.add(watcher));
  }

  /** Puts a watcher at the end of the queue. */
  add(watcher: Watcher): void {
    this.#options.states.move(watcher, "unsynced");
    this.#wake();
  }

  /** Called after a watcher that was behind is closed. Drops the work that no watcher needs anymore. */
  onClosed(): void {
    this.#large.onWatcherLeft();
    if (this.#waiting.size === 0) this.#slice = null;
  }

  /** Called when the stream accepts more responses again. */
  unpark(stream: WatchStream): void {
    for (const watcher of stream.parked) this.add(watcher);
  }

  /** Drops the kept slice and any round in progress. Called when a snapshot has replaced the history. */
  discardSlice(): void {
    this.#discardCount++;
    this.#large.discard();
    this.#slice = null;
  }

  /** Called before the history is closed. */
  stop(): void {
    this.#isStopped = true;
    this.discardSlice();
  }

  #wake(): void {
    if (this.#isStopped || this.#running || this.#waiting.size === 0) return;
    this.#running = true;
    this.#run().catch((error: unknown) => {
      this.#running = false;
      this.#options.onFatal(error);
    });
  }

  async #run(): Promise<void> {
    for (;;) {
      // Yields first, so that other work runs between two rounds, and between the creation of a watcher and its first round.
      await this.#options.scheduler.turn();
      if (this.#isStopped) break;
      const chosen = this.#choose();
      if (chosen.length > 0) await this.#round(chosen);
      if (this.#waiting.size === 0) break;
    }
    this.#running = false;
  }

  /**
   * Returns the watchers of the next round. The first one in turn decides at which revision the round begins, and others join it
   * unless they need an earlier revision. On the way, this takes watchers out of the queue if their stream is full, if their next
   * revision was compacted, or if they have caught up.
   */
  #choose(): readonly Watcher[] {
    const { keptRevision } = this.#options.history();
    const chosen: Watcher[] = [];
    let roundFrom = 0;
    for (const watcher of this.#waiting) {
      if (chosen.length >= WATCHERS_PER_SLICE) break;
      if (!this.#options.isOpen(watcher)) {
        this.#options.states.move(watcher, "parked");
      } else if (watcher.startsCompacted || watcher.minRevision < keptRevision) {
        this.#options.onCompacted(watcher);
      } else if (watcher.minRevision > this.#options.revision()) {
        this.#options.onSynced(watcher);
      } else if (chosen.length === 0 || watcher.minRevision >= roundFrom) {
        if (chosen.length === 0) roundFrom = watcher.minRevision;
        chosen.push(watcher);
      }
    }
    return chosen;
  }

  async #round(chosen: readonly Watcher[]): Promise<void> {
    const from = chosen[0]?.minRevision ?? 0;
    const discardCount = this.#discardCount;
    const history = this.#options.history();
    const { keptRevision } = history;
    // If the round is given up, its watchers stay in the queue.
    const mustGiveUp = (): boolean =>
      discardCount !== this.#discardCount || isReachedByCompaction(history, from, keptRevision);
    try {
      const ranges = chosen.map(({ range }) => range);
      const slice =
        this.#slice?.covers(from, ranges) === true
          ? this.#slice
          : await this.#readSlice(history, from, ranges);
      if (mustGiveUp()) return;
      this.#slice = slice;
      const group = new WatcherGroup();
      for (const watcher of chosen)
        if (watcher.state !== "closed" && watcher.minRevision < slice.next) group.add(watcher);
      const next = await slice.plan(group, from);
      if (mustGiveUp()) return;
      if (next === null) {
        await this.#round(chosen.slice(0, FEW_WATCHERS));
        return;
      }
      if (next === from) {
        this.#divertLarge(from);
        return;
      }
      this.#eventMemory.reset();
      const events = slice.gather(
        group,
        from,
        next,
        this.#eventMemory,
        this.#options.responseBytesMax,
      );
      // Fills the encoded events with the records that are still in value files.
      await this.#eventMemory.read(history, from);
      const budget = new DeliveryBudget();
      let lowestNeeded = Infinity;
      for (const watcher of chosen) {
        if (budget.isUsedUp) await budget.renew(this.#options.scheduler);
        // A compaction no longer matters here, because the events now contain all their records.
        if (discardCount !== this.#discardCount) return;
        if (watcher.state === "closed") continue;
        this.#deliver(watcher, events.get(watcher), next, budget);
        lowestNeeded = Math.min(lowestNeeded, watcher.minRevision);
      }
      const isSliceUsedUp = lowestNeeded >= slice.next;
      if (isSliceUsedUp || slice.isTooLargeToKeep) this.#slice = null;
    } catch (error) {
      if (!mustGiveUp()) throw error;
    }
  }

  /** Passes on all watchers that wait for a large revision, so that it is read once for all of them. */
  #divertLarge(revision: number): void {
    this.#slice = null;
    for (const watcher of this.#waiting)
      if (watcher.minRevision === revision) this.#large.add(watcher);
  }

  async #readSlice(history: History, from: number, ranges: readonly KeyRange[]): Promise<Slice> {
    const { keptRevision } = history;
    const end = this.#options.revision() + 1;
    const read = await history.readChanges(
      from as Revision,
      end as Revision,
      REVISIONS_PER_SLICE,
      0,
      ranges,
    );
    return new Slice(history, from, ranges, read, keptRevision);
  }

  /** Delivers a watcher's part of a round that ends before the revision `next`. */
  #deliver(
    watcher: Watcher,
    shared: SharedEvents | undefined,
    next: number,
    budget: DeliveryBudget,
  ): void {
    // The round has not reached this watcher, so it keeps its place in the queue.
    if (watcher.minRevision >= next) return;
    if (shared?.hasEventsFor(watcher) === true) {
      let response = shared.responseOf(watcher, this.#options.responseBytesMax(watcher));
      if (response.bytes >= watcher.stream.room.bytes) {
        // The smallest response has one revision.
        response = shared.responseOf(watcher, 1);
        watcher.neededBytes = response.bytes;
      }
      // A watcher whose stream is full is skipped. `#choose` parks it next, and it reads the same revisions later.
      if (!this.#options.isOpen(watcher)) return;
      budget.spend(response.events.length, response.bytes);
      this.#options.deliver(watcher, response.events);
      watcher.minRevision = response.next;
    } else watcher.minRevision = next;
    if (watcher.minRevision > this.#options.revision()) this.#options.onSynced(watcher);
    else this.add(watcher);
  }
}

/**
 * Whether a new compaction has reached `revision` since `keptRevision` was `before`. One at exactly `revision` counts: it
 * keeps the changes of that revision, but removes their previous records (prev_kv).
 */
function isReachedByCompaction(
  { keptRevision }: History,
  revision: number,
  before: number,
): boolean {
  return keptRevision !== before && keptRevision >= revision;
}
