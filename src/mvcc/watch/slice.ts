/**
 * Holds a slice of the history, which is a range of revisions, and builds responses from it for watchers that are behind.
 * `catch-up.ts` serves these watchers in rounds, with at most one response for each watcher in a round.
 *
 * All changes of one transaction have the same `main`, and go into the same response.
 */
import type { Key } from "../../base/bytes.ts";
import {
  type Change,
  type ChangeSlice,
  type EventRecord,
  type History,
  type KeyRange,
  REVISION_BYTES_MAX,
  REVISION_CHANGES_MAX,
} from "../change.ts";
import type { EventMemory } from "./event-memory.ts";
import { SharedEvents } from "./shared-events.ts";
import { WatchEvent } from "./watch-event.ts";
import type { Watcher } from "./watcher.ts";
import { STEP_SETS, type WatcherGroup, type WatcherSet } from "./watcher-group.ts";

/** A round ends after the revision at which its events reach this size. An event that watchers share counts once. */
const ROUND_BYTES = 1024 * 1024;

/**
 * A slice is dropped between rounds if its previous records (prev_kv) take more memory than this, since a client may stall for
 * any length of time.
 */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

/** A set counts toward `STEP_SETS` once for every so many watchers, because `plan` may have to ask each of them. */
const WATCHERS_PER_VISIT = 64;
/** So few watchers stay within `STEP_SETS` for any revision that is not large. */
export const FEW_WATCHERS: number = STEP_SETS / REVISION_CHANGES_MAX;

export class Slice {
  /** The first revision after the slice. */
  readonly next: number;
  readonly #history: History;
  readonly #from: number;
  readonly #events: readonly WatchEvent[];
  readonly #keptRevision: number;
  /** The ranges whose changes the slice has, by their first key. Null if it has all changes. */
  readonly #ranges: ReadonlyMap<Key, readonly KeyRange[]> | null;

  /** `loaded` has the changes in `ranges` from the revision `from` on. `keptRevision` must have been read before they were. */
  constructor(
    history: History,
    from: number,
    ranges: readonly KeyRange[],
    loaded: ChangeSlice,
    keptRevision: number,
  ) {
    this.#ranges = loaded.isPartial === true ? Map.groupBy(ranges, ({ key }) => key) : null;
    this.next = loaded.next;
    this.#history = history;
    this.#from = from;
    this.#events = loaded.changes
      .filter(({ main }) => main < loaded.next)
      .map((change) => new WatchEvent(change));
    this.#keptRevision = keptRevision;
  }

  /** Whether a round that begins at `from` can use this slice. It cannot after a compaction, which may have removed records. */
  covers(from: number, ranges: readonly KeyRange[]): boolean {
    const hasSameCompaction = this.#keptRevision === this.#history.keptRevision;
    const has = ({ key, end }: KeyRange): boolean =>
      this.#ranges === null || this.#ranges.get(key)?.some((own) => own.end === end) === true;
    return hasSameCompaction && from >= this.#from && from < this.next && ranges.every(has);
  }

  /** Whether the slice takes too much memory to be kept for the next round. */
  get isTooLargeToKeep(): boolean {
    return this.#events.reduce((sum, event) => sum + event.previousBytes, 0) > KEPT_BYTES_MAX;
  }

  /**
   * Returns the first revision after a round that begins at `from`. A round ends before a large revision, so the result is `from`
   * if that one is large. Also looks up the previous records for `gather`. Those in value files are not read yet.
   *
   * A round also ends before the revision that exceeds `STEP_SETS`. If the first one does, the result is null: the group must
   * shrink.
   */
  async plan(group: WatcherGroup, from: number): Promise<number | null> {
    const wantsPrevious = (change: Change<EventRecord>, sets = group.setsOf(change.key)): boolean =>
      sets.some(({ watchers }) =>
        watchers.some((watcher) => watcher.prevKv && stillWants(watcher, change)),
      );
    let visitedSets = 0;
    let main = from;
    let bytes = 0;
    let revisionBytes = 0;
    for (const [at, event] of this.#events.entries()) {
      const { change } = event;
      if (change.main < from) continue;
      if (change.main > main) {
        main = change.main;
        if (bytes >= ROUND_BYTES) return main;
        revisionBytes = 0;
      }
      const sets = group.setsOf(change.key);
      for (const { watchers } of sets)
        visitedSets += Math.ceil(watchers.length / WATCHERS_PER_VISIT);
      if (visitedSets > STEP_SETS && group.size > FEW_WATCHERS) return main > from ? main : null;
      if (!sets.some(({ watchers }) => watchers.some((watcher) => stillWants(watcher, change))))
        continue;
      if (wantsPrevious(change, sets) && !event.findPrevious(this.#history))
        await WatchEvent.loadPrevious(this.#history, this.#events, at, wantsPrevious);
      bytes += event.size;
      revisionBytes += event.size;
      if (revisionBytes > REVISION_BYTES_MAX) return main;
    }
    return this.next;
  }

  /**
   * Collects the events of one round, which has the revisions [from, next), and encodes them in `memory`. A record that
   * is still on disk only gets its space there. The caller must then call `memory.read`, which reads just those records.
   */
  gather(
    group: WatcherGroup,
    from: number,
    next: number,
    memory: EventMemory,
    bytesMaxOf: (watcher: Watcher) => number,
  ): ReadonlyMap<Watcher, SharedEvents> {
    const bySet = new Map<WatcherSet, readonly SharedEvents[]>();
    for (const event of this.#events) {
      const { main, key } = event.change;
      if (main < from) continue;
      if (main >= next) break;
      for (const set of group.setsOf(key)) {
        let lists = bySet.get(set);
        if (lists === undefined) bySet.set(set, (lists = SharedEvents.of(set, next, bytesMaxOf)));
        for (const list of lists) list.add(event, memory);
      }
      // The event must not keep its encoded bytes, because the next round reuses `memory`.
      event.forget();
    }
    const lists = [...bySet.values()].flat();
    return new Map(lists.flatMap((list) => list.watchers.map((watcher) => [watcher, list])));
  }
}

/** A watcher stays in the group of its round if it is closed while the round waits for the disk. */
function stillWants(watcher: Watcher, change: Change<EventRecord>): boolean {
  return watcher.state !== "closed" && watcher.wants(change);
}
