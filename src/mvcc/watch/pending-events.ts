/**
 * Holds the events of synced watchers from the write until their delivery. That is usually at the end of the same iteration of
 * the event loop, with two exceptions:
 *
 * - One iteration delivers only so much (`DeliveryBudget`). The other watchers follow in the next iterations, with any further
 *   events.
 * - A crowd rests after each delivery (crowds.ts). Crowds have their own budget, so no other watcher waits for them.
 */
import { type Change, type History, type Hold, REVISION_BYTES_MAX } from "../change.ts";
import type { Scheduler } from "../scheduler.ts";
import { CROWD_WATCHERS, Crowds } from "./crowds.ts";
import { DeliveryBudget } from "./delivery-budget.ts";
import { EventMemory } from "./event-memory.ts";
import { WatchEvent } from "./watch-event.ts";
import type { Watcher } from "./watcher.ts";
import type { WatcherSet } from "./watcher-group.ts";

/** The most pending events of all watchers of a key together. Each takes a pointer. */
const EVENTS_MAX = 2_000_000;
/** After this many visits to watchers in one iteration, each further change keeps only `KEPT_WATCHERS` of its watchers synced. */
const ITERATION_VISITS = 1_000_000;
const KEPT_WATCHERS = 64;
/** Finding and visiting a set counts as this many visits to a watcher. */
const VISITS_PER_SET = 16;

export interface PendingOptions {
  readonly scheduler: Scheduler;
  readonly history: () => History;
  readonly crowdWatchers: number | undefined;
  /** Must deliver the watcher's pending events, or make it unsynced. */
  readonly deliver: (watcher: Watcher, events: readonly Uint8Array[]) => void;
  /** Must make the watcher unsynced. Without pending events, it continues at the revision `from`. */
  readonly fallBehind: (watcher: Watcher, from: number) => void;
  readonly onFatal: (error: unknown) => void;
}

export class PendingEvents {
  readonly #options: PendingOptions;
  readonly #crowdWatchers: number;
  #memory = new EventMemory();
  /** Watchers with pending events, except those of crowds, ordered by their first pending event. */
  readonly #withPending: Watcher[] = [];
  readonly #crowds = new Crowds();
  /** Watchers that become unsynced after the current change. */
  readonly #fallingBehind: Watcher[] = [];
  /** Covers all pending events, because a watcher that falls behind reads them again from the history. */
  #hold: Hold | null = null;
  /** The calls of `flush` that are scheduled. */
  readonly #wakeUps = new Set<"nextIteration" | "afterRest">();
  /** The visits since the last `flush`. */
  #visits = 0;

  constructor(options: PendingOptions) {
    this.#options = options;
    this.#crowdWatchers = options.crowdWatchers ?? CROWD_WATCHERS;
  }

  /** Whether a delivery has to read records from value files. */
  get hasUnreadRecords(): boolean {
    return this.#memory.hasUnread;
  }

  count(): number {
    let count = 0;
    for (const { pending } of new Set(this.#lists().flat())) count += pending?.length ?? 0;
    return count;
  }

  /** Adds the event of a change to the watchers in `sets`. Those that cannot take it now become unsynced. */
  add(change: Change, sets: readonly WatcherSet[]): void {
    this.#hold ??= this.#options.history().hold(change.main);
    const event = new WatchEvent(change);
    let watcherCount = 0;
    for (const { watchers } of sets) watcherCount += watchers.length;
    for (const set of sets) this.#feed(set, event, Math.ceil(EVENTS_MAX / watcherCount));
    if (this.#fallingBehind.length > 0)
      for (const watcher of this.#fallingBehind.splice(0))
        this.#options.fallBehind(watcher, change.main);
    this.#visits += watcherCount + sets.length * VISITS_PER_SET;
    if (this.#visits > ITERATION_VISITS && watcherCount > KEPT_WATCHERS)
      this.#shed(sets, change.main);
  }

  /** A watcher cannot take the event if its stream is blocked, if it has too much pending, or if prev_kv needs the disk. */
  #feed(set: WatcherSet, event: WatchEvent, eventsMax: number): void {
    const { change } = event;
    const { watchers } = set;
    const isCrowd = watchers.length >= this.#crowdWatchers;
    const withPending = isCrowd ? (set.withPending ??= []) : this.#withPending;
    for (const watcher of watchers) {
      if (!watcher.wants(change)) continue;
      const { pending } = watcher;
      const isFull =
        pending !== null &&
        (pending.length >= eventsMax || watcher.pendingBytes >= REVISION_BYTES_MAX);
      const bytes = isFull || watcher.stream.blocked ? null : this.#encode(event, watcher);
      if (bytes === null) {
        this.#fallingBehind.push(watcher);
      } else if (pending === null) {
        watcher.pending = [bytes];
        watcher.pendingBytes = bytes.length;
        watcher.pendingFrom = change.main;
        withPending.push(watcher);
      } else {
        pending.push(bytes);
        watcher.pendingBytes += bytes.length;
      }
    }
    if (isCrowd && withPending.length > 0) this.#crowds.waiting.add(set);
  }

  #encode(event: WatchEvent, { prevKv }: Watcher): Uint8Array | null {
    return prevKv
      ? event.withPreviousNow(this.#options.history(), this.#memory)
      : event.plain(this.#memory);
  }

  /** Delivers one iteration's worth of responses, and schedules the rest. */
  flush(): void {
    this.#visits = 0;
    this.#readPrevious();
    this.#deliverFirst(this.#withPending);
    if (!this.#crowds.isEmpty) this.#flushCrowds();
    if (this.#withPending.length > 0 || this.#crowds.rested.length > 0) this.#wake("nextIteration");
    const isEmpty = this.#withPending.length === 0 && this.#crowds.isEmpty;
    if (isEmpty) this.#memory.reset();
    // Under a steady load, some events are always pending. They keep the old memory until they are delivered.
    else if (!this.#memory.hasRoom(0)) this.#memory = new EventMemory();
    this.#shortenHold(isEmpty);
  }

  /** Serves the first watchers of the list, and removes them from it. */
  #deliverFirst(watchers: Watcher[]): void {
    if (watchers.length === 0) return;
    const budget = new DeliveryBudget();
    let served = 0;
    while (served < watchers.length && !budget.isUsedUp) {
      const watcher = watchers[served++] as Watcher;
      if (watcher.pending === null) continue;
      budget.spend(watcher.pending.length, watcher.pendingBytes);
      this.#options.deliver(watcher, watcher.pending);
    }
    if (served === watchers.length) watchers.length = 0;
    else watchers.splice(0, served);
  }

  /** Releases the delivered revisions. While events are pending, that takes a search, so it waits for a compaction. */
  #shortenHold(isEmpty: boolean): void {
    const former = this.#hold;
    const history = this.#options.history();
    if (former === null || (!isEmpty && history.compactRevision < former.from)) return;
    let from = Infinity;
    if (!isEmpty)
      for (const list of this.#lists())
        for (const { pending, pendingFrom } of list)
          if (pending !== null) from = Math.min(from, pendingFrom);
    this.#hold = from === Infinity ? null : history.hold(from);
    former.release();
  }

  /** Delivers all pending events now. */
  flushAll(): void {
    for (const list of this.#lists()) {
      this.flushNow(list);
      list.length = 0;
    }
    this.#shortenHold(/* isEmpty */ true);
  }

  /** Delivers the pending events of these watchers now. */
  flushNow(watchers: Iterable<Watcher>): void {
    this.#readPrevious();
    for (const watcher of watchers)
      if (watcher.pending !== null) this.#options.deliver(watcher, watcher.pending);
  }

  /**
   * Makes most watchers of the sets unsynced. Those of the smallest streams stay, since they are least likely to be the cause.
   */
  #shed(sets: readonly WatcherSet[], from: number): void {
    const ordered = sets
      .flatMap(({ watchers }) => watchers)
      .toSorted((a, b) => a.stream.watchers.size - b.stream.watchers.size);
    for (const watcher of ordered.slice(KEPT_WATCHERS)) this.#options.fallBehind(watcher, from);
  }

  #flushCrowds(): void {
    const restMs = this.#crowds.collectRested(this.#options.scheduler.now());
    if (restMs < Infinity) this.#wake("afterRest", restMs);
    // An iteration may have several calls, but crowds get only one budget in it.
    if (!this.#wakeUps.has("nextIteration")) this.#deliverFirst(this.#crowds.rested);
  }

  #wake(when: "nextIteration" | "afterRest", restMs: number = 0): void {
    if (this.#wakeUps.has(when)) return;
    this.#wakeUps.add(when);
    const { scheduler, onFatal } = this.#options;
    const wake = (): void => {
      this.#wakeUps.delete(when);
      this.flush();
    };
    (when === "nextIteration" ? scheduler.turn() : scheduler.sleep(restMs))
      .then(wake)
      .catch(onFatal);
  }

  /** Reads the prev_kv records that pending events still lack. If a read would wait for the disk, their watchers fall behind. */
  #readPrevious(): void {
    if (!this.#memory.hasUnread || this.#memory.readNow(this.#options.history())) return;
    for (const watcher of this.#lists().flat()) {
      if (watcher.prevKv && watcher.pending !== null)
        this.#options.fallBehind(watcher, watcher.pendingFrom);
    }
  }

  #lists(): readonly Watcher[][] {
    return [this.#withPending, ...this.#crowds.lists()];
  }
}
