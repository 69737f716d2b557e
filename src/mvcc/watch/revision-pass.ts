/**
 * Reads one large revision in parts, and builds its watchers' responses. Only the responses stay in memory, and watchers with
 * the same request share one. A response for which there is no room is only measured, so that a later pass can plan for it.
 */
import type { Change, EventRecord, History } from "../change.ts";
import type { Revision } from "../revision.ts";
import type { Scheduler } from "../scheduler.ts";
import type { EventMemory } from "./event-memory.ts";
import { fieldBytes, PackedEvents } from "./packed-events.ts";
import { WatchEvent } from "./watch-event.ts";
import { Watcher } from "./watcher.ts";
import { STEP_SETS, WatcherGroup } from "./watcher-group.ts";

/** A step, which is the work of one turn, ends once it has added this many events to responses, or this many bytes. */
const STEP_EVENTS = 2_048;
const STEP_BYTES = 1024 * 1024;

/** The response for all watchers that have the same keys and options. */
export interface SharedResponse {
  readonly watchers: Watcher[];
  /** Null if there was no room for them. */
  events: PackedEvents | null;
  /** The size of the events, even without room. Counting stops above `bytesMax`. */
  bytes: number;
}

export interface PassOptions {
  readonly history: History;
  readonly scheduler: Scheduler;
  readonly memory: EventMemory;
  readonly revision: number;
  /** The memory for all responses of this pass. */
  readonly roomBytes: number;
  /** The size above which a response can never be sent. */
  readonly bytesMax: number;
  /** Whether the pass must end, for example because a compaction may have removed its records. */
  readonly mustGiveUp: () => boolean;
}

export class RevisionPass {
  readonly #options: PassOptions;
  /** Has a stand-in for the watchers of each response, so that it does not matter which of them are canceled meanwhile. */
  readonly #group = new WatcherGroup();
  readonly #byStandIn = new Map<Watcher, SharedResponse>();
  readonly #byRequest = new Map<string, SharedResponse>();
  #plannedBytes = 0;
  #heldBytes = 0;
  /** The sets that this step has visited, even if their watchers filter the events. */
  #visitedSets = 0;

  constructor(options: PassOptions) {
    this.#options = options;
  }

  get responses(): SharedResponse[] {
    return [...this.#byRequest.values()];
  }

  /** Adds a watcher, unless its response is known not to fit. `knownBytes` is 0 if no pass has measured that response. */
  offer(watcher: Watcher, knownBytes: number): void {
    const { key, end, prevKv, noPut, noDelete } = watcher;
    const request = JSON.stringify([key, end, prevKv, noPut, noDelete]);
    const shared = this.#byRequest.get(request);
    shared?.watchers.push(watcher);
    if (shared !== undefined || this.#plannedBytes + knownBytes > this.#options.roomBytes) return;
    this.#plannedBytes += knownBytes;
    const events = new PackedEvents(this.#options.revision);
    const response = { watchers: [watcher], events, bytes: 0 };
    const standIn = new Watcher(watcher.stream, watcher.id, watcher.requestFrom(0));
    this.#byRequest.set(request, response);
    this.#byStandIn.set(standIn, response);
    this.#group.add(standIn);
  }

  /** Builds the responses. They are incomplete if `mustGiveUp` returns true afterward. */
  async run(): Promise<void> {
    const { history, scheduler, revision, mustGiveUp } = this.#options;
    const [from, end] = [revision as Revision, (revision + 1) as Revision];
    for (let sub: number | undefined = 0; sub !== undefined;) {
      const part = await history.readChanges(from, end, 1, sub);
      const events = part.changes.map((change) => new WatchEvent(change));
      do {
        if (mustGiveUp()) return;
        await this.#step(events);
        await scheduler.turn();
      } while (events.length > 0);
      sub = this.#group.size === 0 || mustGiveUp() ? undefined : part.nextSub;
    }
  }

  /** Moves the first events to their responses, or loads the previous records that they need. */
  async #step(events: WatchEvent[]): Promise<void> {
    const { history, memory, revision } = this.#options;
    let added = 0;
    let taken = 0;
    let bytes = 0;
    this.#visitedSets = 0;
    for (const event of events) {
      if (added >= STEP_EVENTS || bytes >= STEP_BYTES || this.#visitedSets >= STEP_SETS) break;
      const standIns = this.#standInsOf(event.change);
      if (standIns.some(wantsPrevious) && !event.findPrevious(history)) {
        if (taken > 0) break;
        await WatchEvent.loadPrevious(
          history,
          events,
          0,
          (change) =>
            change === event.change ||
            (this.#visitedSets < STEP_SETS && this.#standInsOf(change).some(wantsPrevious)),
        );
        return;
      }
      for (const standIn of standIns) this.#add(standIn, event);
      added += standIns.length;
      if (standIns.length > 0) bytes += standIns.length * event.size;
      taken++;
    }
    events.splice(0, taken);
    await memory.read(history, revision);
  }

  #standInsOf(change: Change<EventRecord>): readonly Watcher[] {
    const standIns: Watcher[] = [];
    const sets = this.#group.setsOf(change.key);
    this.#visitedSets += sets.length;
    for (const { watchers } of sets)
      for (const standIn of watchers) if (standIn.wants(change)) standIns.push(standIn);
    return standIns;
  }

  #add(standIn: Watcher, event: WatchEvent): void {
    const { roomBytes, bytesMax, memory } = this.#options;
    const response = this.#byStandIn.get(standIn) as SharedResponse;
    if (response.bytes > bytesMax) return;
    const size = fieldBytes({ length: event.sizeWith(standIn.prevKv) });
    response.bytes += size;
    if (response.bytes > bytesMax) this.#group.remove(standIn);
    if (response.events === null) return;
    this.#heldBytes += size;
    if (this.#heldBytes <= roomBytes) {
      response.events.add(event, standIn.prevKv, memory);
    } else {
      this.#heldBytes -= response.bytes;
      response.events = null;
    }
  }
}

function wantsPrevious({ prevKv }: Watcher): boolean {
  return prevKv;
}
