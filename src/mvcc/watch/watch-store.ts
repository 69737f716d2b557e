/**
 * Delivers the changes of the store to watchers. Each watcher belongs to a stream, which is one Watch call of a client. The
 * stream's sink queues the responses, and several streams can share one connection. watcher.ts describes the fields of both.
 *
 * The usual way of an event is the first four methods of `WatchStore`. `onChanges` finds the synced watchers of a changed key,
 * and adds the event to their pending ones. `flush` then passes each watcher's pending events to its sink, in one response.
 *
 * A watcher that cannot take an event, for example because its stream has too much unsent data, falls behind. It reads its
 * undelivered events from the history (catch-up.ts), so no queue grows beyond the limit of a stream. watcher-state.ts has all
 * states of a watcher.
 */
import { assert } from "../../base/assert.ts";
import type { MemoryAccount } from "../../base/memory-account.ts";
import { ONE_AT_A_TIME, type Pace } from "../../base/producer.ts";
import type { Random } from "../../base/ports.ts";
import { isNeverReached } from "../../base/revision-limit.ts";
import { CatchUp } from "./catch-up.ts";
import type { Change, History, KeySpan } from "../change.ts";
import type { PackedEvents } from "./packed-events.ts";
import type { Scheduler } from "../scheduler.ts";
import { PendingEvents } from "./pending-events.ts";
import {
  ALL_WATCHERS,
  lowestIfEmpty,
  Watcher,
  type WatchId,
  type WatchRequest,
  type WatchResponseKind,
  type WatchSink,
  WatchStream,
} from "./watcher.ts";
import { isBehind } from "./watcher-state.ts";
import { WatchersByState } from "./watchers-by-state.ts";

/** Size of the unsent data of a stream at which its watchers must wait. */
export const STREAM_BYTES_MAX: number = 1024 * 1024;
/** The limit of a stream while its connection is busy: see `Room`. */
const BUSY_STREAM_BYTES_MAX = 64 * 1024;
/** The interval between progress notifications is longer by a random share of up to this much. */
const NOTIFY_JITTER = 0.1;
/** The most progress notifications per tick, which take about 10 ms. The others wait: a stream can have 100,000 watchers. */
const NOTIFIED_PER_TICK = 5_000;
const NO_EVENTS: readonly Uint8Array[] = [];

export interface WatchStoreOptions {
  readonly history: History;
  readonly scheduler: Scheduler;
  /** For the jitter of progress notifications. */
  readonly random: Random;
  /** etcd's --watch-progress-notify-interval. */
  readonly progressIntervalMs: number;
  /** Called if the history cannot be read because of damage or a failed disk. The process must end. */
  readonly onFatal: (error: unknown) => void;
  readonly streamBytesMax?: number;
  /** Counts the events of large revisions that are kept in memory. No limit by default. */
  readonly readAhead?: MemoryAccount;
  readonly crowdWatchers?: number;
}

export type WatchCreateOutcome =
  /** "created" was delivered. */
  | { readonly kind: "created"; readonly watchId: WatchId }
  /** Nothing was delivered. The caller responds with created and canceled, the watch id -1 and the reason. */
  | { readonly kind: "emptyRange" | "duplicateId" | "compacted" };

/** Events that clients have not received yet. */
export interface WatchBacklog {
  /** Number of events that were not passed to a stream yet. */
  readonly pendingEvents: number;
  /** Size of the unsent data of all streams. */
  readonly queuedBytes: number;
  /** Number of revisions that the slowest watcher still has to read. */
  readonly revisions: number;
}

export class WatchStore {
  #history: History;
  readonly #options: WatchStoreOptions;
  readonly #streamBytesMax: number;
  readonly #busyBytesMax: number;
  readonly #pace: Pace;
  /** The newest revision that synced watchers have got. */
  #revision: number;
  readonly #states = new WatchersByState(() => this.#history);
  readonly #streams = new Set<WatchStream>();
  readonly #catchUp: CatchUp;
  readonly #pending: PendingEvents;
  /** For each stream whose progress notifications are due, the watchers that have not been notified yet. */
  readonly #notifying = new Map<WatchStream, Iterator<Watcher, undefined>>();
  #eventsDelivered = 0;
  /** The watcher with the highest start revision, among those that began in the future and want events. */
  #furthestAhead: Watcher | null = null;

  constructor(options: WatchStoreOptions) {
    this.#options = options;
    this.#history = options.history;
    this.#revision = options.history.revision;
    this.#streamBytesMax = options.streamBytesMax ?? STREAM_BYTES_MAX;
    this.#busyBytesMax = Math.min(this.#streamBytesMax, BUSY_STREAM_BYTES_MAX);
    const ifBusy = paceBelow(this.#busyBytesMax);
    this.#pace = { ...paceBelow(this.#streamBytesMax), ifBusy, ifCongested: ONE_AT_A_TIME };
    this.#pending = new PendingEvents({
      scheduler: options.scheduler,
      history: () => this.#history,
      crowdWatchers: options.crowdWatchers,
      deliver: (watcher, events) => this.#deliverPending(watcher, events),
      fallBehind: (watcher, from) => this.#fallBehind(watcher, from),
      onFatal: options.onFatal,
    });
    this.#catchUp = new CatchUp({
      states: this.#states,
      scheduler: options.scheduler,
      history: () => this.#history,
      revision: () => this.#revision,
      isOpen: (watcher) => watcher.stream.takes(watcher.neededBytes),
      // A response may exceed this by one revision, which should still fit into the room.
      responseBytesMax: ({ stream }) =>
        Math.min(this.#bytesMaxOf(stream), Math.max(1, stream.room.bytes / 2)),
      deliver: (watcher, events) => this.#deliverEvents(watcher, events),
      readAhead: options.readAhead,
      deliverPacked: (watcher, packed) => this.#deliverPacked(watcher, packed),
      onCompacted: (watcher) => this.#end(watcher, "compacted", this.#history.compactRevision),
      onSynced: (watcher) => this.#becomeSynced(watcher),
      onFatal: options.onFatal,
    });
  }

  /**
   * Called by the write path after each entry that changed the key space, in the same iteration. `changes` are in order. If the
   * entry has deleted further keys, `unlisted` encloses them, and their watchers read the revision from the history.
   */
  onChanges(revision: number, changes: readonly Change[], unlisted: KeySpan | null = null): void {
    assert(revision > this.#revision, "revisions ascend");
    this.#revision = revision;
    if (this.#states.synced.size === 0) return;
    if (unlisted !== null) this.#leaveToHistory(unlisted, revision);
    for (const change of changes) {
      const sets = this.#states.synced.setsOf(change.key);
      if (sets.length > 0) this.#pending.add(change, sets);
    }
  }

  /** Called at the end of each cycle. Delivers each watcher's pending events in one response, or schedules that. */
  flush(): void {
    this.#pending.flush();
  }

  /** Delivers the pending events of a watcher. If its stream is full, it falls behind instead. */
  #deliverPending(watcher: Watcher, pending: readonly Uint8Array[]): void {
    const { stream, pendingBytes } = watcher;
    // The events can be divided when they are read again, so the stream waits only until the first one has room.
    const isBlocked = !stream.takes(pending[0]?.length);
    if (isBlocked || pendingBytes > stream.room.bytes || this.#exceedsBusyLimit(watcher, pending)) {
      this.#fallBehind(watcher, watcher.pendingFrom);
      return;
    }
    watcher.pending = null;
    // `resumeRevision` is a lower bound. The client resumes after its last event, which is not older than the first of these.
    watcher.resumeRevision = watcher.pendingFrom + 1;
    this.#deliverEvents(watcher, pending);
  }

  #deliverEvents(watcher: Watcher, events: readonly Uint8Array[], packed?: PackedEvents): void {
    watcher.idle = false;
    watcher.neededBytes = 0;
    this.#eventsDelivered += packed?.count ?? events.length;
    const { stream, id, fragment } = watcher;
    stream.sink.deliver({
      kind: "events",
      watchId: id,
      revision: this.#revision,
      compactRevision: 0,
      events,
      packed,
      fragment,
      isLive: watcher.state === "synced",
    });
  }

  get watcherCount(): number {
    return this.#states.count;
  }

  /** Number of watchers that are behind, which etcd calls slow. */
  get slowWatcherCount(): number {
    return this.#states.count - this.#states.synced.size;
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /** The streams of clients. */
  get streams(): Iterable<WatchStream> {
    return [...this.#streams].filter(({ sink }) => sink.isShadow !== true);
  }

  get revision(): number {
    return this.#revision;
  }

  /** Number of revisions that the watcher still has to read from the history. */
  lagOf({ state, minRevision }: Watcher): number {
    return isBehind(state) ? Math.max(0, this.#revision + 1 - minRevision) : 0;
  }

  /** Returns the watcher that starts furthest beyond the next revision, and by how many revisions; null if none does. */
  furthestAhead(): { readonly watcher: Watcher; readonly revisions: number } | null {
    if (this.#furthestAhead?.state === "closed") {
      this.#furthestAhead = null;
      for (const { watchers } of this.#streams)
        for (const watcher of watchers.values()) this.#trackFurthestAhead(watcher);
    }
    const watcher = this.#furthestAhead;
    const revisions = (watcher?.startRevision ?? 0) - this.#revision - 1;
    return watcher !== null && revisions > 0 ? { watcher, revisions } : null;
  }

  #trackFurthestAhead(watcher: Watcher): void {
    if (isNeverReached(watcher.startRevision)) return;
    const highest = Math.max(this.#revision + 1, this.#furthestAhead?.startRevision ?? 0);
    if (watcher.startRevision > highest) this.#furthestAhead = watcher;
  }

  /** Number of events passed to streams since the start. */
  get eventsDelivered(): number {
    return this.#eventsDelivered;
  }

  /** Whether `flush` has to read records from value files. The caller then sends its replies first, so that they do not wait. */
  get hasUnreadRecords(): boolean {
    return this.#pending.hasUnreadRecords;
  }

  /** Visits all streams, and all watchers if some are behind, so only metrics and the recorder call it. */
  backlog(): WatchBacklog {
    const pendingEvents = this.#pending.count();
    let queuedBytes = 0;
    let oldestNeeded = this.#revision + 1;
    const isAnyBehind = this.slowWatcherCount > 0;
    for (const stream of this.#streams) {
      queuedBytes += stream.sink.unreadBytes;
      if (!isAnyBehind) continue;
      for (const watcher of stream.watchers.values()) {
        if (isBehind(watcher.state)) oldestNeeded = Math.min(oldestNeeded, watcher.minRevision);
      }
    }
    return { pendingEvents, queuedBytes, revisions: this.#revision + 1 - oldestNeeded };
  }

  open(sink: WatchSink): WatchStream {
    const stream = new WatchStream(sink, this.#pace, (open) => this.#catchUp.unpark(open));
    this.#streams.add(stream);
    return stream;
  }

  /** Ends all watchers of the stream without further responses. */
  close(stream: WatchStream): void {
    if (stream.closed) return;
    stream.closed = true;
    for (const watcher of stream.watchers.values()) this.#remove(watcher);
    this.#streams.delete(stream);
  }

  /**
   * Creates a watcher. The caller must check permissions first, and limit the requests of clients that read no responses.
   * `seenRevision` is one that the client may have seen already. A watcher without a start revision gets only later changes.
   */
  create(stream: WatchStream, request: WatchRequest, seenRevision = 0): WatchCreateOutcome {
    assert(!stream.closed, "a closed stream creates no watcher");
    if (request.startRevision < 0) return { kind: "compacted" };
    const { rangeEnd } = request;
    // An empty end means a single key, and "\0" means no upper bound. Neither can make the range empty.
    const hasUpperBound = rangeEnd !== "" && rangeEnd !== "\0";
    if (hasUpperBound && lowestIfEmpty(request.key) >= rangeEnd) return { kind: "emptyRange" };
    if (request.watchId !== 0 && stream.watchers.has(request.watchId)) {
      return { kind: "duplicateId" };
    }
    const watchId = request.watchId === 0 ? stream.pickId() : request.watchId;
    const watcher = new Watcher(stream, watchId, request);
    const revision = Math.max(this.#revision, seenRevision);
    if (request.startRevision === 0) {
      watcher.minRevision = revision + 1;
      watcher.progressRevision = seenRevision;
    }
    this.#deliver(stream, "created", watchId, NO_EVENTS, revision);
    this.#add(watcher);
    return { kind: "created", watchId };
  }

  /**
   * Begins to move a stream to another member, without the client noticing. Delivers all pending events, and returns for each
   * watcher a request that starts at its first undelivered revision. The caller passes the requests to `adopt` on the other
   * member, and closes this stream.
   */
  handOver(stream: WatchStream): WatchRequest[] {
    this.#flushAll();
    // `minRevision` is the first revision that a watcher needs. It lags for a synced watcher, which has everything up to now.
    return Array.from(stream.watchers.values(), (watcher) =>
      watcher.requestFrom(
        Math.max(watcher.minRevision, watcher.state === "synced" ? this.#revision + 1 : 0),
      ),
    );
  }

  /** Continues the watchers of `handOver` on a new stream. Their client already knows them, so it gets no "created". */
  adopt(stream: WatchStream, requests: readonly WatchRequest[], nextId: number): void {
    stream.nextId = nextId;
    for (const request of requests) {
      const watcher = new Watcher(stream, request.watchId, request);
      // `handOver` chose the start revision, not the client. So it is unknown (0) where the client would resume on its own.
      watcher.resumeRevision = 0;
      // The client already has everything before the start revision, so progress may be reported one revision earlier.
      watcher.progressRevision--;
      this.#add(watcher);
    }
  }

  #add(watcher: Watcher): void {
    const { startRevision } = watcher;
    this.#trackFurthestAhead(watcher);
    if (startRevision === 0 || startRevision > this.#revision) {
      this.#becomeSynced(watcher);
      return;
    }
    watcher.startsCompacted = startRevision < this.#history.compactRevision;
    this.#catchUp.add(watcher);
  }

  /** Ends a watcher and delivers "canceled" as its last response. Returns false if there is no such watcher. */
  cancel(stream: WatchStream, watchId: WatchId): boolean {
    const watcher = stream.watchers.get(watchId);
    if (watcher === undefined) return false;
    this.#remove(watcher);
    this.#deliver(stream, "canceled", watchId, NO_EVENTS);
    return true;
  }

  /** Ends a watcher as if its revision were compacted. Clients recognize that by a compact revision above 0. */
  endAsCompacted(watcher: Watcher): void {
    if (watcher.state === "closed") return;
    this.#end(watcher, "compacted", Math.max(1, this.#history.compactRevision));
  }

  /** Answers a WatchProgressRequest with one response for the stream if all its watchers are up to date, else not at all. */
  requestProgress(stream: WatchStream): void {
    // A client may send a request for each of its watchers, so they are visited only once per revision.
    if (stream.progress?.revision !== this.#revision) {
      // Only the events of this stream are flushed. Clients request progress all the time, which must not cut a crowd's rest
      // short.
      this.#pending.flushNow(stream.watchers.values());
      const isUpToDate = stream.watchers.values().every((watcher) => this.#isUpToDate(watcher));
      stream.progress = { revision: this.#revision, isUpToDate };
    }
    if (stream.watchers.size === 0 || !stream.takes()) return;
    if (stream.progress.isUpToDate) this.#deliver(stream, "progress", ALL_WATCHERS, NO_EVENTS);
  }

  /**
   * Called before this member ends a stream so that the client reopens it on another member. Returns whether the client could
   * resume all its watchers there. If so, sends the progress notifications that tell the client where to resume. With
   * `notifiesAll`, watchers that have not asked for notifications get one too.
   */
  prepareToResume(stream: WatchStream, compactRevision: number, notifiesAll = false): boolean {
    this.#flushAll();
    const watchers = [...stream.watchers.values()];
    const isNotified = (watcher: Watcher): boolean =>
      (notifiesAll || watcher.progressNotify) && this.#isUpToDate(watcher) && stream.takes();
    // Without a notification, the client resumes at `resumeRevision`, which must be known (not 0) and not compacted.
    const canResume = (watcher: Watcher): boolean =>
      isNotified(watcher) || watcher.resumeRevision >= Math.max(1, compactRevision);
    if (!watchers.every(canResume)) return false;
    for (const { id } of watchers.filter(isNotified))
      this.#deliver(stream, "progress", id, NO_EVENTS);
    return true;
  }

  /** Sends progress notifications that are due. Called about every 100 ms with the monotonic time. */
  tick(nowMs: number): void {
    this.flush();
    this.#states.held.tick(this.#options.scheduler.now());
    for (const stream of this.#streams) {
      if (stream.progressNotifyCount === 0) continue;
      if (stream.nextNotifyMs === Infinity) this.#scheduleNotify(stream, nowMs);
      if (nowMs < stream.nextNotifyMs) continue;
      this.#scheduleNotify(stream, nowMs);
      if (!this.#notifying.has(stream)) this.#notifying.set(stream, stream.watchers.values());
    }
    this.#continueNotifying();
  }

  /** Works through `#notifying`. After `NOTIFIED_PER_TICK` watchers, it leaves the rest to the next tick. */
  #continueNotifying(): void {
    let notificationsLeft = NOTIFIED_PER_TICK;
    for (const [stream, watchers] of this.#notifying) {
      while (notificationsLeft > 0) {
        const { done, value: watcher } = watchers.next();
        if (done === true) {
          this.#notifying.delete(stream);
          break;
        }
        if (!watcher.progressNotify) continue;
        this.#notify(watcher);
        notificationsLeft--;
      }
      if (notificationsLeft === 0) return;
    }
  }

  /** Sends a progress notification if the watcher has had no events for a whole interval, and begins the next interval. */
  #notify(watcher: Watcher): void {
    const { stream, idle, id } = watcher;
    if (idle && watcher.pending === null && this.#isUpToDate(watcher) && stream.takes())
      this.#deliver(stream, "progress", id, NO_EVENTS);
    watcher.idle = true;
  }

  /** Called before the history is closed. Watchers that lag get no more events. */
  stop(): void {
    this.#catchUp.stop();
  }

  /**
   * Called after a snapshot replaced the store. Watchers that missed revisions read them from the new history. Watchers of a
   * future revision keep waiting.
   */
  replaceHistory(history: History): void {
    this.#flushAll();
    const formerRevision = this.#revision;
    this.#history = history;
    this.#revision = history.revision;
    this.#catchUp.discardSlice();
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers.values()) {
        if (watcher.state !== "synced") continue;
        const firstNeeded = Math.max(watcher.minRevision, formerRevision + 1);
        if (firstNeeded <= this.#revision) this.#fallBehind(watcher, firstNeeded);
        else watcher.minRevision = firstNeeded;
      }
    }
    this.#states.held.clear();
  }

  /**
   * Like `flush`, but delivers all pending events now. A response without events promises that the client has
   * everything up to its revision, so it must not overtake pending events.
   */
  #flushAll(): void {
    this.#pending.flushAll();
  }

  #scheduleNotify(stream: WatchStream, nowMs: number): void {
    const { progressIntervalMs, random } = this.#options;
    stream.nextNotifyMs = nowMs + progressIntervalMs * (1 + NOTIFY_JITTER * random.next());
  }

  /** Whether the watcher may get a progress notification: it is synced, and does not wait for a future revision. */
  #isUpToDate(watcher: Watcher): boolean {
    return watcher.state === "synced" && watcher.progressRevision <= this.#revision;
  }

  #leaveToHistory(deleted: KeySpan, revision: number): void {
    for (const { watchers } of this.#streams) {
      for (const watcher of watchers.values()) {
        if (watcher.state !== "synced" || watcher.noDelete || watcher.minRevision > revision)
          continue;
        if (watcher.overlaps(deleted)) this.#fallBehind(watcher, revision);
      }
    }
  }

  /** Makes a watcher unsynced. It continues from its first pending event, or from the revision `from` if there is none. */
  #fallBehind(watcher: Watcher, from: number): void {
    // A watcher of a future revision keeps its start.
    watcher.minRevision =
      watcher.pending === null ? Math.max(from, watcher.minRevision) : watcher.pendingFrom;
    this.#catchUp.add(watcher);
    // A full stream is the client's fault, unless the response for a held watcher may have filled it.
    // A blocked stream without unsent data is not full. It waits for room that other streams have taken.
    const { blocked, heldCount, sink } = watcher.stream;
    const isFull = blocked && sink.unreadBytes > 0;
    if (!isFull || heldCount > 0) this.#states.held.add(watcher, this.#options.scheduler.now());
  }

  #becomeSynced(watcher: Watcher): void {
    watcher.minRevision = Math.max(watcher.minRevision, this.#revision + 1);
    this.#states.move(watcher, "synced");
  }

  #end(watcher: Watcher, kind: "compacted" | "tooLarge", compactRevision: number): void {
    this.#remove(watcher);
    this.#deliver(watcher.stream, kind, watcher.id, NO_EVENTS, this.#revision, compactRevision);
  }

  #remove(watcher: Watcher): void {
    const wasBehind = isBehind(watcher.state);
    this.#states.move(watcher, "closed");
    if (wasBehind) this.#catchUp.onClosed();
  }

  /** Limit for the unsent data of a stream. It is lower if its connection has much unsent data. */
  #bytesMaxOf({ room }: WatchStream): number {
    return room.isBusy ? this.#busyBytesMax : this.#streamBytesMax;
  }

  /**
   * Whether the connection is busy, and these events are too large for one response on it. They are then read again from the
   * history, in smaller parts. A single event cannot be divided, so it is never too large.
   */
  #exceedsBusyLimit({ stream, pendingBytes }: Watcher, events: readonly Uint8Array[]): boolean {
    return events.length !== 1 && stream.room.isBusy && pendingBytes > this.#busyBytesMax;
  }

  #deliverPacked(watcher: Watcher, packed: PackedEvents): void {
    const { packedBytesMax = Infinity } = watcher.stream.sink;
    if (packed.bytes <= packedBytesMax) this.#deliverEvents(watcher, NO_EVENTS, packed);
    else this.#end(watcher, "tooLarge", packed.revision + 1);
  }

  #deliver(
    stream: WatchStream,
    kind: WatchResponseKind,
    watchId: WatchId,
    events: readonly Uint8Array[],
    revision: number = this.#revision,
    compactRevision: number = 0,
  ): void {
    stream.sink.deliver({ kind, watchId, revision, compactRevision, events, fragment: false });
  }
}

/** A stream waits once it has `bytesMax`, until a quarter of that is left. */
function paceBelow(bytesMax: number): Pace {
  return { queuedBytesMax: bytesMax - 1, resumeBytes: bytesMax / 4 };
}
