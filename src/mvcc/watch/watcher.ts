/** Declares watchers, the streams to which they belong, and their responses. */
import { type Key, successor } from "../../base/bytes.ts";
import type { Change, EventRecord, KeyRange, KeySpan } from "../change.ts";
import type { Pace, Producer, Room } from "../../base/producer.ts";
import { OPEN_END } from "../tree-node.ts";
import type { PackedEvents } from "./packed-events.ts";
import type { WatcherState } from "./watcher-state.ts";

/**
 * The ID of a watcher within its stream. Clients may choose any 64-bit ID, so some IDs need a bigint. Every response with events
 * has the ID, and numbers are cheaper, so an ID that is a safe integer is always a number.
 */
export type WatchId = number | bigint;

export function toWatchId(wire: bigint): WatchId {
  const id = Number(wire);
  return Number.isSafeInteger(id) ? id : wire;
}

/** The watch id of a response that is valid for all watchers of a stream. */
export const ALL_WATCHERS = -1;

export type WatchResponseKind =
  /** The first response of each watcher. */
  | "created"
  | "events"
  /** Without events: the client has everything up to `revision`. */
  | "progress"
  /** Answers a cancel. */
  | "canceled"
  /** Ends a watcher because its next revision was compacted. Sent as canceled, with compact_revision and without a reason. */
  | "compacted"
  /** Ends a watcher because its next revision exceeds `packedBytesMax`. The member that has forwarded it then serves it. */
  | "tooLarge";

/** The content of a WatchResponse. */
export interface WatchResponseContent {
  readonly kind: WatchResponseKind;
  readonly watchId: WatchId;
  /** The current revision of the store, for the header. */
  readonly revision: number;
  /** For the kinds "compacted" and "tooLarge", the first revision that can be watched. Otherwise 0. */
  readonly compactRevision: number;
  /** Encoded mvccpb.Event messages of complete revisions, in order. Shared, and valid only until `deliver` returns. */
  readonly events: readonly Uint8Array[];
  /** The events of a large revision, in place of `events`. The sink may `retain` them. */
  readonly packed?: PackedEvents | undefined;
  /** Whether the response may be split into fragments. They must be sent without another response between them. */
  readonly fragment: boolean;
  /** Whether the events are the newest ones, rather than history. */
  readonly isLive?: boolean;
}

/** Sends the responses of a stream. `deliver` must not call back synchronously. */
export interface WatchSink {
  deliver(response: WatchResponseContent): void;
  /** Size of the responses that the transport has not sent yet. */
  readonly unreadBytes: number;
  /** Makes the producer wait if the client cannot take a response now. Absent if it always can. */
  pull?(producer: Producer): void;
  /** Only for a forwarded stream: a watcher ends if the `packed` events of one revision take more. */
  readonly packedBytesMax?: number;
  /** Set if the stream has no client. See shadow.ts. */
  readonly isShadow?: true;
}

/** A WatchCreateRequest. */
export interface WatchRequest {
  /** Empty for the lowest key. */
  readonly key: Key;
  /** Empty for the single key `key`, "\0" for no upper bound. */
  readonly rangeEnd: Key;
  /** 0 for changes from now on. */
  readonly startRevision: number;
  /** 0 to let the stream choose one. */
  readonly watchId: WatchId;
  readonly progressNotify: boolean;
  readonly prevKv: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly fragment: boolean;
}

/** One watch of a key or a range. The read-only fields are its request. */
export class Watcher {
  readonly stream: WatchStream;
  readonly id: WatchId;
  readonly key: Key;
  /** Exclusive; null for no upper bound. Not used if `isSingleKey`. */
  readonly end: Key | null;
  readonly isSingleKey: boolean;
  readonly startRevision: number;
  readonly progressNotify: boolean;
  readonly prevKv: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly fragment: boolean;
  /** The lowest revision that the watcher still needs. Not updated while the watcher is synced. */
  minRevision: number;
  /** Changed only by `WatchersByState.move`. */
  state: WatcherState = "new";
  /** Whether the start revision was compacted before the watcher was added. A hold for other watchers does not change that. */
  startsCompacted = false;
  /** The watcher's position in its `WatcherSet`. */
  position = -1;
  /** Events that are not delivered yet; null if there are none. */
  pending: Uint8Array[] | null = null;
  /** Revision of the first pending event. */
  pendingFrom = 0;
  /** Total size of the pending events. */
  pendingBytes = 0;
  /** The size of its next revision if that has found no room, so that it is not read again in vain. Otherwise 0. */
  neededBytes = 0;
  /**
   * If the stream ends, the client creates the watcher again by itself: after the last event that it has received, or else at its
   * start revision. This is a lower bound of that revision. It is 0 if the revision is unknown, so that the client might miss or
   * repeat an event.
   *
   * A member may end a stream to send the client to another member. `WatchStore.prepareToResume` first checks with this field
   * that the client would not resume at an unknown or compacted revision.
   */
  resumeRevision: number;
  /**
   * The watcher gets no progress notification until the store has reached this revision. Normally it is the start revision, which
   * may be in the future. For a watcher that has moved here from another member it is one less, because such a watcher starts
   * right after the last revision that its client already has.
   */
  progressRevision: number;
  /** Whether the watcher has had no events since the last progress notification was due. */
  idle = false;

  constructor(stream: WatchStream, id: WatchId, request: WatchRequest) {
    const { key, rangeEnd } = request;
    this.stream = stream;
    this.id = id;
    this.key = lowestIfEmpty(key);
    this.isSingleKey = rangeEnd === "";
    this.end = rangeEnd === "\0" ? null : rangeEnd;
    this.startRevision = request.startRevision;
    this.minRevision = request.startRevision;
    this.resumeRevision = request.startRevision;
    this.progressRevision = request.startRevision;
    this.progressNotify = request.progressNotify;
    this.prevKv = request.prevKv;
    this.noPut = request.noPut;
    this.noDelete = request.noDelete;
    this.fragment = request.fragment;
  }

  get range(): KeyRange {
    return { key: this.key, end: this.isSingleKey ? successor(this.key) : (this.end ?? OPEN_END) };
  }

  /** Whether the watcher still needs an event for a change of one of its keys. */
  wants({ main, tombstone }: Change<EventRecord>): boolean {
    if (main < this.minRevision) return false;
    return tombstone ? !this.noDelete : !this.noPut;
  }

  overlaps({ lowest, highest }: KeySpan): boolean {
    if (this.key > highest) return false;
    return this.isSingleKey ? this.key >= lowest : this.end === null || this.end > lowest;
  }

  /** Returns a request that creates the same watcher with another start revision. */
  requestFrom(startRevision: number): WatchRequest {
    const { id: watchId, key, progressNotify, prevKv, noPut, noDelete, fragment } = this;
    // For a single key, `end` is empty, as `rangeEnd` was.
    const rangeEnd = (this.end ?? "\0") as Key;
    return {
      key,
      rangeEnd,
      startRevision,
      watchId,
      progressNotify,
      prevKv,
      noPut,
      noDelete,
      fragment,
    };
  }
}

const NO_LIMIT = { bytes: Infinity, isBusy: false };

/** The watchers of a client's stream. Only `WatchStore` changes it. */
export class WatchStream implements Producer {
  readonly sink: WatchSink;
  readonly pace: Pace;
  /** The room that the next response needs, and the room that there is. */
  neededBytes = 0;
  room: Pick<Room, "bytes" | "isBusy"> = NO_LIMIT;
  readonly watchers: Map<WatchId, Watcher> = new Map();
  /** Whether the stream has too much unsent data, or no room for more. Its watchers later continue from the history. */
  blocked = false;
  closed = false;
  /** The watchers that wait until the stream is no longer blocked. */
  readonly parked: Set<Watcher> = new Set();
  /** Number of watchers in `HeldWatchers`. */
  heldCount = 0;
  /** Number of watchers that have asked for progress notifications. */
  progressNotifyCount = 0;
  /** The monotonic time at which the next progress notifications are due; infinite until the first ones are scheduled. */
  nextNotifyMs: number = Infinity;
  /** What the last progress request found. Null once a watcher is added or removed, becomes synced, or falls behind. */
  progress: { readonly revision: number; readonly isUpToDate: boolean } | null = null;
  /** Where `pickId` continues. */
  nextId = 0;
  readonly #onUnblocked: (stream: WatchStream) => void;

  constructor(sink: WatchSink, pace: Pace, onUnblocked: (stream: WatchStream) => void) {
    this.sink = sink;
    this.pace = pace;
    this.#onUnblocked = onUnblocked;
  }

  /**
   * Returns whether a response of `bytes` can be sent now. If not, the stream is blocked until that has changed. Its watchers
   * then continue from the history.
   */
  takes(bytes: number = 0): boolean {
    if (this.blocked) return false;
    this.neededBytes = bytes + 1;
    this.sink.pull?.(this);
    return !this.blocked;
  }

  /** The caller of `takes` makes the response. */
  produce(room: Room): void {
    this.room = room;
  }

  onWait(): void {
    this.blocked = true;
  }

  onWaited(): void {
    this.blocked = false;
    if (!this.closed) this.#onUnblocked(this);
  }

  /** The next free id. Ids chosen here are never reused. */
  pickId(): number {
    while (this.watchers.has(this.nextId)) this.nextId++;
    return this.nextId++;
  }
}

/** In a watch request an empty key stands for the lowest key, as in etcd. */
export function lowestIfEmpty(key: Key): Key {
  return key === "" ? ("\0" as Key) : key;
}
