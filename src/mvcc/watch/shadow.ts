/**
 * Follows watchers in this member's store while a peer serves them, and only notes when each last had an event. A quiet watcher
 * gets no responses, so its known position grows old, and this member may compact past it. The shadow shows that the watcher has
 * missed nothing, and can continue from a later revision.
 */
import { revisionOfEvent } from "./watch-event.ts";
import type { WatchStore } from "./watch-store.ts";
import type {
  WatchId,
  WatchRequest,
  WatchResponseContent,
  WatchSink,
  WatchStream,
} from "./watcher.ts";

/** Gets the revision of the last event in a response. */
type EventsListener = (watchId: WatchId, revision: number) => void;

export class Shadow implements WatchSink {
  readonly isShadow = true;
  readonly unreadBytes = 0;
  readonly #store: WatchStore;
  readonly #stream: WatchStream;
  /** For each watcher, a revision from which on the shadow has seen no event. */
  readonly #quietFrom = new Map<WatchId, number>();
  readonly #onEvents: EventsListener | undefined;

  constructor(store: WatchStore, onEvents?: EventsListener) {
    this.#onEvents = onEvents;
    this.#store = store;
    this.#stream = store.open(this);
  }

  /** Follows the watcher from now on. The history is not read, because this member's disk may be the reason for the move. */
  add(request: WatchRequest): void {
    const startRevision = this.#store.revision + 1;
    this.#quietFrom.set(request.watchId, startRevision);
    this.#store.adopt(
      this.#stream,
      [{ ...request, startRevision, prevKv: false, progressNotify: false }],
      0,
    );
  }

  delete(watchId: WatchId): void {
    this.#store.cancel(this.#stream, watchId);
    this.#quietFrom.delete(watchId);
  }

  /** Returns the latest revision from which the watcher can continue, given that it has all events before `nextRevision`. */
  advance(watchId: WatchId, nextRevision: number): number {
    const watcher = this.#stream.watchers.get(watchId);
    if (watcher === undefined || nextRevision < (this.#quietFrom.get(watchId) ?? Infinity))
      return nextRevision;
    const syncedFrom = watcher.pending === null ? this.#store.revision + 1 : watcher.pendingFrom;
    return Math.max(nextRevision, watcher.state === "synced" ? syncedFrom : watcher.minRevision);
  }

  close(): void {
    this.#store.close(this.#stream);
  }

  deliver({ kind, watchId, events, packed }: WatchResponseContent): void {
    if (kind !== "events") return;
    const revision = packed?.revision ?? revisionOfEvent(events.at(-1) as Uint8Array);
    this.#quietFrom.set(watchId, revision + 1);
    this.#onEvents?.(watchId, revision);
  }
}
