/**
 * Holds a slice of the history, which is a run of revisions, and builds responses from it for watchers that are behind.
 * `catch-up.ts` serves these watchers in rounds, with at most one response for each watcher in a round.
 */
import type { Change, ChangeSlice, EventRecord, History } from "../change.ts";
import type { EventMemory } from "./event-memory.ts";
import { WatchEvent } from "./watch-event.ts";
import type { Watcher } from "./watcher.ts";
import type { WatcherGroup, WatcherSet } from "./watcher-group.ts";

/** A round ends after the revision at which its events reach this size. An event that watchers share counts once. */
const ROUND_BYTES = 1024 * 1024;

/**
 * A slice is dropped between rounds if its previous records (prev_kv) take more memory than this, since a client may stall for
 * any length of time.
 */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

/** The events of a round for one watcher. */
interface Gathered {
  readonly events: Uint8Array[];
  bytes: number;
  /** Main revision of the last event. */
  main: number;
  /** The first revision that did not fit and needs another response; null if the whole round did fit. */
  next: number | null;
}

export interface Responses {
  /** Only the watchers that have events. */
  readonly byWatcher: ReadonlyMap<Watcher, Gathered>;
  /** The first revision after the round. */
  readonly next: number;
}

export class Slice {
  /** The first revision after the slice. */
  readonly next: number;
  readonly #history: History;
  readonly #from: number;
  readonly #events: readonly WatchEvent[];
  readonly #compactRevision: number;
  readonly #sets: WatcherSet[] = [];

  /** `compactRevision` is the history's compact revision from before `read` began. */
  constructor(history: History, from: number, read: ChangeSlice, compactRevision: number) {
    this.next = read.next;
    this.#history = history;
    this.#from = from;
    this.#events = read.changes.map((change) => new WatchEvent(change));
    this.#compactRevision = compactRevision;
  }

  /** Whether a round may begin at this revision. */
  covers(from: number): boolean {
    const isCurrent = this.#compactRevision === this.#history.compactRevision;
    return isCurrent && from >= this.#from && from < this.next;
  }

  /** Whether the slice takes too much memory to be kept for the next round. */
  get isHeavy(): boolean {
    return this.#events.reduce((sum, event) => sum + event.previousBytes, 0) > KEPT_BYTES_MAX;
  }

  /** Looks up the previous records that the watchers want, for `gather`. Those in value files are not read yet. */
  async findPrevious(group: WatcherGroup, from: number): Promise<void> {
    const loads: Promise<void>[] = [];
    for (const event of this.#events) {
      const { change } = event;
      if (change.main < from || event.hasPrevious) continue;
      const isWanted = this.#setsOf(group, change).some(({ watchers }) =>
        watchers.some((watcher) => watcher.prevKv && wants(watcher, change)),
      );
      const load = isWanted ? event.findPrevious(this.#history) : null;
      if (load !== null) loads.push(load);
    }
    await Promise.all(loads);
  }

  /**
   * Encodes the events of one round in `memory`. The caller must then call `memory.read`, which fills in the records that are
   * still on disk. So only the records of these events are read.
   */
  gather(
    group: WatcherGroup,
    from: number,
    memory: EventMemory,
    bytesMaxOf: (watcher: Watcher) => number,
  ): Responses {
    const byWatcher = new Map<Watcher, Gathered>();
    let previousMain = from;
    for (const event of this.#events) {
      const { change } = event;
      const { main } = change;
      if (main < from) continue;
      if (main > previousMain && memory.takenBytes >= ROUND_BYTES) return { byWatcher, next: main };
      previousMain = main;
      for (const { watchers } of this.#setsOf(group, change)) {
        for (const watcher of watchers) {
          if (!wants(watcher, change)) continue;
          let response = byWatcher.get(watcher);
          if (response === undefined) {
            response = { events: [], bytes: 0, main, next: null };
            byWatcher.set(watcher, response);
          }
          // The watcher's response is full. It can end only between two revisions, so the rest waits for a later round.
          if (
            response.next === null &&
            main > response.main &&
            response.bytes >= bytesMaxOf(watcher)
          ) {
            response.next = main;
          }
          if (response.next !== null) continue;
          const bytes = watcher.prevKv ? event.withPrevious(memory) : event.plain(memory);
          response.events.push(bytes);
          response.bytes += bytes.length;
          response.main = main;
        }
      }
      // The event must not keep its encoded bytes, because the next round reuses `memory`.
      event.forget();
    }
    return { byWatcher, next: this.next };
  }

  /** Returns the sets of watchers that watch the changed key. The array is valid until the next call. */
  #setsOf(group: WatcherGroup, { key }: Change<EventRecord>): readonly WatcherSet[] {
    this.#sets.length = 0;
    group.collect(key, this.#sets);
    return this.#sets;
  }
}

function wants(watcher: Watcher, change: Change<EventRecord>): boolean {
  if (watcher.closed || change.main < watcher.minRevision) return false;
  return change.tombstone ? !watcher.noDelete : !watcher.noPut;
}
