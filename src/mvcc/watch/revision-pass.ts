/** Reads one large revision in slices, and builds its watchers' responses. Watchers with the same request share one. */
import type { Change, EventRecord, History } from "../change.ts";
import type { Revision } from "../revision.ts";
import type { Scheduler } from "../scheduler.ts";
import type { EventMemory } from "./event-memory.ts";
import type { PackedEvents } from "./packed-events.ts";
import { WatchEvent } from "./watch-event.ts";
import { Watcher } from "./watcher.ts";
import { STEP_SETS, WatcherGroup } from "./watcher-group.ts";

/**
 * A step, which is the work of one iteration of the event loop, ends once it has added this many events to responses, or this
 * many bytes.
 */
const STEP_EVENTS = 2_048;
const STEP_BYTES = 1024 * 1024;

/** The response for all watchers that have the same keys and options. */
export interface SharedResponse {
  readonly watchers: Watcher[];
  readonly events: PackedEvents;
}

export interface PassOptions {
  readonly history: History;
  readonly scheduler: Scheduler;
  readonly memory: EventMemory;
  readonly revision: number;
  /** Returns an empty response for the events that `representative` wants. */
  readonly open: (representative: Watcher) => PackedEvents;
  /** Whether the pass must end, because it has no watchers left or the history was replaced. */
  readonly mustGiveUp: () => boolean;
}

export class RevisionPass {
  readonly #options: PassOptions;
  /** Has a representative for the watchers of each response, so that it does not matter which of them are canceled meanwhile. */
  readonly #group = new WatcherGroup();
  readonly #byRepresentative = new Map<Watcher, SharedResponse>();
  readonly #byRequest = new Map<string, SharedResponse>();
  /** The sets that this step has visited, even if their watchers filter the events. */
  #visitedSets = 0;

  constructor(options: PassOptions) {
    this.#options = options;
  }

  get responses(): SharedResponse[] {
    return [...this.#byRequest.values()];
  }

  add(watcher: Watcher): void {
    const { key, end, noPut, noDelete } = watcher;
    // A compaction at the revision has removed its previous records. Some may still be cached, but not until they are read again.
    const prevKv = watcher.prevKv && this.#options.history.keptRevision < this.#options.revision;
    const request = JSON.stringify([key, end, prevKv, noPut, noDelete]);
    const shared = this.#byRequest.get(request);
    shared?.watchers.push(watcher);
    if (shared !== undefined) return;
    const representative = new Watcher(watcher.stream, watcher.id, {
      ...watcher.requestFrom(0),
      prevKv,
    });
    const response = { watchers: [watcher], events: this.#options.open(representative) };
    this.#byRequest.set(request, response);
    this.#byRepresentative.set(representative, response);
    this.#group.add(representative);
  }

  /** Builds the responses. They are incomplete if `mustGiveUp` returns true afterward. */
  async run(): Promise<void> {
    const { history, scheduler, revision, mustGiveUp } = this.#options;
    const [from, end] = [revision as Revision, (revision + 1) as Revision];
    for (let sub: number | undefined = 0; sub !== undefined;) {
      const slice = await history.readChanges(from, end, 1, sub);
      const events = slice.changes.map((change) => new WatchEvent(change));
      do {
        if (mustGiveUp()) return;
        await this.#step(events, sub);
        await scheduler.turn();
      } while (events.length > 0);
      sub = mustGiveUp() ? undefined : slice.nextSub;
    }
  }

  /** Moves the first events to their responses, or loads the previous records that they need. */
  async #step(events: WatchEvent[], sliceSub: number): Promise<void> {
    const { history, memory, revision } = this.#options;
    let added = 0;
    let taken = 0;
    let bytes = 0;
    this.#visitedSets = 0;
    for (const event of events) {
      if (added >= STEP_EVENTS || bytes >= STEP_BYTES || this.#visitedSets >= STEP_SETS) break;
      const representatives = this.#representativesOf(event.change);
      if (representatives.some(wantsPrevious) && !event.findPrevious(history)) {
        if (taken > 0) break;
        await WatchEvent.loadPrevious(
          history,
          events,
          0,
          (change) =>
            change === event.change ||
            (this.#visitedSets < STEP_SETS && this.#representativesOf(change).some(wantsPrevious)),
        );
        return;
      }
      for (const representative of representatives)
        this.#byRepresentative
          .get(representative)
          ?.events.add(event, sliceSub, representative.prevKv, memory);
      added += representatives.length;
      if (representatives.length > 0) bytes += representatives.length * event.size;
      taken++;
    }
    events.splice(0, taken);
    await memory.read(history, revision);
  }

  #representativesOf(change: Change<EventRecord>): readonly Watcher[] {
    const representatives: Watcher[] = [];
    const sets = this.#group.setsOf(change.key);
    this.#visitedSets += sets.length;
    for (const { watchers } of sets)
      for (const representative of watchers)
        if (representative.wants(change)) representatives.push(representative);
    return representatives;
  }
}

function wantsPrevious({ prevKv }: Watcher): boolean {
  return prevKv;
}
