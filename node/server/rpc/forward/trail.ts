/**
 * A trail follows the messages of a stream that the forwarding peer serves, and so knows where the client is. If the forwarding
 * peer fails, another member continues the stream from there.
 */
import type { StreamPosition } from "../../../../src/api/gen/peer.ts";
import {
  decodeWatchRequest,
  decodeWatchResponse,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../../../src/api/gen/watch.ts";
import { DecodeError } from "../../../../src/api/reader.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { ALL_WATCHERS, toWatchId } from "../../../../src/mvcc/watch/watcher.ts";
import { Shadow } from "../../../../src/mvcc/watch/shadow.ts";
import type { WatchContext } from "../context.ts";
import { toWatchRequest } from "../handlers/watch.ts";

export interface Trail {
  /** This member must serve the stream up to this revision before the stream leaves it again. */
  staysUntilRevision: number;
  /** The revision of an event that this member has applied, and the forwarding peer has not delivered yet; 0 if none is known. */
  readonly overtakenAt: number;
  /** `request` is only borrowed. */
  onRequest(request: Uint8Array): void;
  /** Returns the responses to pass on now, or null if the stream must continue at this member instead. */
  onResponse(response: Uint8Array): readonly Uint8Array[] | null;
  /** See `ForwardResponse.authorized`. */
  onAuthorized(position: StreamPosition): void;
  /** Returns where the stream continues. `reported` is the forwarding peer's own answer, if it has given one. */
  position(reported?: StreamPosition): StreamPosition;
  close?(): void;
}

/** Each renewal gets one response, in order. */
export class RenewalTrail implements Trail {
  staysUntilRevision = 0;
  readonly overtakenAt = 0;
  #start: StreamPosition;
  readonly #unanswered: Set<Uint8Array>;

  constructor(start: StreamPosition) {
    this.#start = start;
    this.#unanswered = new Set(start.requests.map((request) => Buffer.from(request)));
  }

  onRequest(request: Uint8Array): void {
    this.#unanswered.add(Buffer.from(request));
  }

  onAuthorized(position: StreamPosition): void {
    this.#start = position;
  }

  onResponse(response: Uint8Array): readonly Uint8Array[] {
    const [oldest] = this.#unanswered;
    if (oldest !== undefined) this.#unanswered.delete(oldest);
    return [response];
  }

  position(reported?: StreamPosition): StreamPosition {
    return reported ?? { ...this.#start, requests: [...this.#unanswered] };
  }
}

interface TrailedWatcher {
  readonly request: WatchCreateRequest;
  /** The first revision that the client may not have received. */
  nextRevision: number;
  /** False while `nextRevision` is the client's own choice, which may have been compacted all along. */
  hasBegun: boolean;
  /** The client's request to cancel the watcher, until that is answered. */
  cancel: Uint8Array | null;
}

interface Request {
  readonly bytes: Uint8Array;
  readonly content: WatchRequest["requestUnion"];
}

export class WatchTrail implements Trail {
  staysUntilRevision = 0;
  readonly #context: Pick<WatchContext, "replica">;
  readonly #shadow: Shadow;
  #authorized: StreamPosition;
  #nextWatchId: number;
  readonly #watchers = new Map<bigint, TrailedWatcher>();
  /** The requests from the oldest unanswered create request on. Create requests are answered in order. */
  readonly #queued = new Set<Request>();
  /** An unanswered progress request. One answer is as good as several. */
  #progressRequest: Uint8Array | null = null;
  /** The fragments of an incomplete response. The client gets all of them or none, because no member could send just the rest. */
  #fragments: Uint8Array[] = [];
  /** The event of `overtakenAt`, which the forwarding peer may have delivered since. */
  #overtaking = { watchId: 0n, revision: 0 };

  constructor(start: StreamPosition, context: Pick<WatchContext, "replica" | "watch">) {
    this.#context = context;
    this.#shadow = new Shadow(context.watch, (watchId, revision) => {
      if (this.overtakenAt === 0) this.#overtaking = { watchId: BigInt(watchId), revision };
    });
    this.#authorized = start;
    this.#nextWatchId = start.nextWatchId;
    for (const request of start.watchers) {
      const nextRevision = request.startRevision;
      this.#add({ request, nextRevision, hasBegun: true, cancel: null });
    }
    for (const request of start.requests) this.onRequest(request);
  }

  get overtakenAt(): number {
    const { watchId, revision } = this.#overtaking;
    return (this.#watchers.get(watchId)?.nextRevision ?? Infinity) <= revision ? revision : 0;
  }

  onRequest(request: Uint8Array): void {
    const bytes = copyBytes(request);
    try {
      this.#queued.add({ bytes, content: decodeWatchRequest(bytes).requestUnion });
    } catch (error) {
      // The forwarding peer ends the stream for such a request.
      if (!(error instanceof DecodeError)) throw error;
    }
    this.#dequeueUpToCreate();
  }

  onAuthorized(position: StreamPosition): void {
    this.#authorized = position;
  }

  onResponse(bytes: Uint8Array): readonly Uint8Array[] | null {
    const response = decodeWatchResponse(bytes);
    const { created, canceled, compactRevision, fragment, watchId } = response;
    if (fragment) {
      this.#fragments.push(bytes);
      return [];
    }
    // With a reason, the revision before `compactRevision` was not compacted, but is too large for the forwarding peer to send.
    const isTooLarge = response.cancelReason !== "";
    if (compactRevision > 0 && (isTooLarge || this.#canContinueHere(response))) {
      this.staysUntilRevision = isTooLarge ? compactRevision - 1 : compactRevision;
      return null;
    }
    if (created) this.#onCreated(response);
    else if (canceled) this.#delete(watchId);
    else this.#onProgress(response);
    return [...this.#fragments.splice(0), bytes];
  }

  position(reported: StreamPosition = this.#trailedPosition()): StreamPosition {
    const watchers = reported.watchers.map((each) => ({
      ...each,
      startRevision: this.#shadow.advance(toWatchId(each.watchId), each.startRevision),
    }));
    return { ...reported, watchers };
  }

  close(): void {
    this.#shadow.close();
  }

  #add(watcher: TrailedWatcher): void {
    this.#watchers.set(watcher.request.watchId, watcher);
    this.#shadow.add(toWatchRequest(watcher.request));
  }

  #delete(watchId: bigint): void {
    this.#watchers.delete(watchId);
    this.#shadow.delete(toWatchId(watchId));
  }

  #trailedPosition(): StreamPosition {
    const watchers = [...this.#watchers.values()];
    const requests = [
      ...watchers.map(({ cancel }) => cancel),
      this.#progressRequest,
      ...Array.from(this.#queued, ({ bytes }) => bytes),
    ];
    return {
      ...this.#authorized,
      watchers: watchers.map(({ request, nextRevision }) => ({
        ...request,
        startRevision: nextRevision,
      })),
      nextWatchId: this.#nextWatchId,
      requests: requests.filter((request) => request !== null),
    };
  }

  /** Whether this member's history and log still have the changes that the watcher needs. */
  #canContinueHere({ watchId, compactRevision }: WatchResponse): boolean {
    const watcher = this.#watchers.get(watchId);
    if (watcher?.hasBegun !== true) return false;
    // The compaction has taken nothing from such a watcher. The forwarding peer has found that it comes from another history.
    if (watcher.nextRevision >= compactRevision) return false;
    const nextRevision = this.#shadow.advance(toWatchId(watchId), watcher.nextRevision);
    return nextRevision >= this.#context.replica.machine.store.compactRevision;
  }

  #onCreated({ canceled, header, watchId }: WatchResponse): void {
    const [oldest] = this.#queued;
    if (oldest?.content?.kind !== "createRequest") return;
    this.#queued.delete(oldest);
    const request = oldest.content.value;
    if (!canceled) {
      const hasBegun = request.startRevision === 0;
      const nextRevision = hasBegun ? (header?.revision ?? 0) + 1 : request.startRevision;
      this.#add({ request: { ...request, watchId }, nextRevision, hasBegun, cancel: null });
      if (request.watchId === 0n) this.#nextWatchId = Number(watchId) + 1;
    }
    this.#dequeueUpToCreate();
  }

  /** Handles events or a progress notification. The header of events may be ahead of them, so only the events count. */
  #onProgress({ events, header, watchId }: WatchResponse): void {
    const revision = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0;
    const isForAll = events.length === 0 && watchId === BigInt(ALL_WATCHERS);
    if (isForAll) this.#progressRequest = null;
    for (const watcher of isForAll ? this.#watchers.values() : [this.#watchers.get(watchId)]) {
      if (watcher === undefined) continue;
      watcher.nextRevision = Math.max(watcher.nextRevision, revision + 1);
      watcher.hasBegun = true;
    }
  }

  /** The other requests may get no answer, so they are noted where they cannot pile up. */
  #dequeueUpToCreate(): void {
    for (const request of this.#queued) {
      const { bytes, content } = request;
      if (content?.kind === "createRequest") return;
      this.#queued.delete(request);
      if (content?.kind === "progressRequest") this.#progressRequest = bytes;
      const canceled =
        content?.kind === "cancelRequest" ? this.#watchers.get(content.value.watchId) : undefined;
      if (canceled !== undefined) canceled.cancel = bytes;
    }
  }
}
