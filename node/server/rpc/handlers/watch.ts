/**
 * The Watch service. A stream has any number of watchers. While a member is unhealthy, its streams can move to a peer without
 * their clients noticing. `handOver` returns the stream's state, called its position, and `adopt` continues from that position on
 * the other member.
 */
import {
  API_ERRORS,
  statusText,
  WATCH_REASONS,
  type ApiError,
} from "../../../../src/api/api-errors.ts";
import {
  decodeWatchRequest,
  encodeWatchResponse,
  FilterType,
  watchResponse,
} from "../../../../src/api/gen/watch.ts";
import type { ClientInfo } from "../../../../src/api/gen/holders.ts";
import type { StreamPosition } from "../../../../src/api/gen/peer.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../../src/api/gen/watch.ts";
import type { Grants } from "../../../../src/auth/permission.ts";
import { copyBytes, fromKey, toKey } from "../../../../src/base/bytes.ts";
import type { Producer } from "../../../../src/base/producer.ts";
import { isNeverReached } from "../../../../src/base/revision-limit.ts";
import type { StreamCall } from "../../../../src/grpc/service.ts";
import {
  toWatchId,
  type Watcher,
  type WatchRequest,
  type WatchResponseContent as Delivery,
  type WatchSink,
  type WatchStream,
} from "../../../../src/mvcc/watch/watcher.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { corruptError, linearize } from "../../../replica/consensus/propose.ts";
import { certificateName } from "../../../base/tls/certificate-name.ts";
import { headerOf } from "../headers.ts";
import { redirectConsentOf } from "../routing/client-kind.ts";
import {
  ForwardedCall,
  REVISION_BYTES_MAX,
  REVISION_TOO_LARGE,
} from "../forward/forwarded-call.ts";
import type { MovableStream } from "../forward/movable.ts";
import {
  fromLogin,
  identify,
  identityOf,
  isTokenAhead,
  lostIdentityError,
  type Principal,
  toLogin,
} from "../access/principal.ts";
import { WaitingMessages } from "../waiting-messages.ts";
import { endForeignWatchers, isFarAhead } from "./foreign-watchers.ts";
import { WatchOutbox } from "./watch-outbox.ts";
import { type AccessChange, isFromProxy, PossibleWatchers } from "./watch-proxy.ts";
import { type PackedMessage, packedMessagesOf, sendEvents } from "./watch-responses.ts";
import type { RecheckedStream } from "../../auth/open-streams.ts";
import type { WatchContext } from "../context.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** Watch id of a response that rejects a create request. */
const NO_WATCHER = -1n;

export function openWatch(
  context: WatchContext,
  call: StreamCall,
  position: StreamPosition | null,
): MovableStream {
  const stream = new WatchCall(context, call);
  if (position !== null) stream.adopt(position);
  return stream;
}

export function toWatchRequest(request: WatchCreateRequest): WatchRequest {
  return {
    key: toKey(request.key),
    rangeEnd: toKey(request.rangeEnd),
    startRevision: request.startRevision,
    progressNotify: request.progressNotify,
    noPut: request.filters.includes(FilterType.noput),
    noDelete: request.filters.includes(FilterType.nodelete),
    prevKv: request.prevKv,
    watchId: toWatchId(request.watchId),
    fragment: request.fragment,
  };
}

function toCreateRequest({ noPut, noDelete, ...request }: WatchRequest): WatchCreateRequest {
  return {
    ...request,
    key: fromKey(request.key),
    rangeEnd: fromKey(request.rangeEnd),
    filters: [...(noPut ? [FilterType.noput] : []), ...(noDelete ? [FilterType.nodelete] : [])],
    watchId: BigInt(request.watchId),
  };
}

type KeyRange = Pick<WatchCreateRequest, "key" | "rangeEnd">;

/**
 * Whether the grants allow reading the watcher's keys. This asks the grants directly, and does not build a request for the
 * authorizer, because one change of a role can make the member check a hundred thousand watchers.
 */
export function mayWatch({ root, read }: Grants, { key, end, isSingleKey }: Watcher): boolean {
  return root || (isSingleKey ? read.has(key) : read.covers({ from: key, end }));
}

/** Whether the user could have the watcher before the change, and cannot now. */
function losesWatcher({ before, after }: AccessChange, watcher: Watcher): boolean {
  return mayWatch(before, watcher) && (after === null || !mayWatch(after, watcher));
}

type WatchClient = Pick<ClientInfo, "address" | "user">;

export function clientOfWatcher({ stream: { sink } }: Watcher): WatchClient {
  return sink instanceof WatchCall ? sink.client : { address: "", user: "" };
}

/**
 * One Watch stream. It connects the gRPC call (`#call`) with the stream's watchers in the store (`#stream`). Requests arrive in
 * `onMessage`, and are passed to `context.watch`, which calls `deliver` with what the client must be sent.
 */
class WatchCall implements MovableStream, WatchSink, RecheckedStream {
  readonly #context: WatchContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  /** The same call if a peer has forwarded it. */
  readonly #forwarded: ForwardedCall | null;
  readonly #stream: WatchStream;
  /** The user as whom the stream watches. Null until the caller is identified, which happens only while authentication is on. */
  #principal: Principal | null = null;
  /**
   * The entry as of which another member has permitted the watchers. Before it, this member does not check them, because its own
   * users and roles may lack a permission that was granted since.
   */
  #permittedIndex = 0;
  /** A denied create request that waits for `#retryAfterCatchUp`, and the requests that came after it; null if none waits. */
  #waiting: { readonly denied: Uint8Array; readonly later: WaitingMessages } | null = null;
  /**
   * The reason in a `canceled` response. `watch.cancel` takes no reason, but calls `deliver` before it returns, so `#cancel` sets
   * this field around that call. It is empty when the client has canceled the watcher.
   */
  #cancelReason = "";
  /** Null unless the client is etcd's grpc-proxy. */
  #behindProxy: PossibleWatchers | null = null;
  /** Null unless the events of a large revision are being sent. */
  #outbox: WatchOutbox | null = null;
  /** The store's stream while it waits for the outbox to become empty; otherwise null. */
  #behindOutbox: Producer | null = null;

  constructor(context: WatchContext, call: StreamCall) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
    this.#forwarded = call instanceof ForwardedCall ? call : null;
    this.#stream = context.watch.open(this);
    context.authenticator.openStreams.add(this);
  }

  get client(): WatchClient {
    const user = this.#principal?.user ?? certificateName(this.#call);
    return { address: this.#call.remoteAddress, user };
  }

  get unreadBytes(): number {
    return this.#call.unreadBytes + (this.#outbox?.bytes ?? 0);
  }

  get isSendingPacked(): boolean {
    return this.#outbox !== null;
  }

  get packedBytesMax(): number {
    return this.#forwarded === null ? Infinity : REVISION_BYTES_MAX;
  }

  pull(producer: Producer): void {
    if (this.#outbox === null) return this.#call.pull(producer);
    this.#behindOutbox = producer;
    producer.onWait?.();
  }

  onMessage(message: Uint8Array): void {
    if (this.#waiting === null) this.#handle(message, /* hasCaughtUp */ false);
    else this.#waiting.later.add(message);
  }

  /** `hasCaughtUp` is true if this member has caught up with the cluster since the message arrived. */
  #handle(message: Uint8Array, hasCaughtUp: boolean): void {
    try {
      const { requestUnion } = decodeWatchRequest(message);
      switch (requestUnion?.kind) {
        case "createRequest":
          this.#onCreate(requestUnion.value, message, hasCaughtUp);
          break;
        case "cancelRequest":
          this.#context.watch.cancel(this.#stream, toWatchId(requestUnion.value.watchId));
          break;
        case "progressRequest":
          this.#context.watch.requestProgress(this.#stream);
          break;
        default:
          break; // unknown requests are ignored, as in etcd
      }
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  /**
   * Handles a denied create request again after this member has caught up with the cluster, because the permission may be newer
   * than the entries that it has applied. Later requests wait, because clients expect the answers in order.
   */
  #retryAfterCatchUp(message: Uint8Array): void {
    const later = new WaitingMessages(this.#call, this.#context.memory.requests);
    const waiting = { denied: copyBytes(message), later };
    this.#waiting = waiting;
    linearize(this.#replica).then(
      () => {
        if (this.#stream.closed || this.#call.ended) return;
        this.#waiting = null;
        this.#handle(waiting.denied, /* hasCaughtUp */ true);
        waiting.later.handOver((next) => this.onMessage(next));
      },
      (error: unknown) => {
        if (this.#stream.closed) return;
        // After a timeout, the proxy opens the stream again. After "no leader", it would give up in silence.
        if (this.#behindProxy === null) failWith(this.#call, error);
        else fail(this.#call, API_ERRORS.timeout);
      },
    );
  }

  onHalfClose(): void {
    // The client still receives events.
  }

  onClose(): void {
    this.#waiting?.later.drop();
    this.#outbox?.close();
    this.#context.authenticator.openStreams.delete(this);
    this.#context.watch.close(this.#stream);
  }

  handOver(): StreamPosition {
    const requests = this.#waiting === null ? [] : [this.#waiting.denied];
    this.#waiting?.later.handOver((message) => requests.push(message));
    return {
      ...this.#authorization(),
      watchers: this.#context.watch.handOver(this.#stream).map(toCreateRequest),
      nextWatchId: this.#stream.nextId,
      requests,
    };
  }

  lacks(revision: number): boolean {
    for (const { state, minRevision } of this.#stream.watchers.values())
      if (state !== "synced" && minRevision <= revision) return true;
    return false;
  }

  #authorization(): Pick<StreamPosition, "appliedIndex" | "login"> {
    return {
      appliedIndex: Math.max(this.#permittedIndex, this.#replica.machine.appliedIndex),
      login: this.#principal && toLogin(this.#principal),
    };
  }

  /**
   * Continues another member's watchers. Their permissions may have changed, so they are checked again before any event is sent.
   */
  adopt({ appliedIndex, login, watchers, nextWatchId }: StreamPosition): void {
    this.#permittedIndex = appliedIndex;
    this.#principal = login && fromLogin(this.#replica, login);
    for (const watcher of watchers) this.#noteProxy(watcher);
    this.#context.watch.adopt(this.#stream, watchers.map(toWatchRequest), nextWatchId);
    this.recheck();
    void endForeignWatchers(this.#context, this.#stream);
  }

  /**
   * Called before this member ends the stream so that its client tries another member. Sends the progress notifications that the
   * client needs to resume its watchers, and returns whether the client can safely open the stream again.
   *
   * With authentication, the new stream needs a valid token, but the token of this stream may have expired since it was opened:
   * - Quorate's client library says in a header that it accepts a redirect. It does so only if it can log in again or needs no
   *   token, so its token is not checked.
   * - Any other client may have no password with which to log in again. If its token is no longer valid, the result is false.
   */
  prepareToResume(): boolean {
    if (this.isSendingPacked) return false;
    const { watch } = this.#context;
    const { machine } = this.#replica;
    const acceptsRedirect = redirectConsentOf(this.#call) !== null;
    const needsValidToken = machine.auth.enabled && !acceptsRedirect;
    if (needsValidToken && identify(this.#context, this.#call).kind === "denied") return false;
    // Quorate's client hides progress notifications that the application has not asked for, so all its watchers may get one.
    const notifiesAll = acceptsRedirect;
    return watch.prepareToResume(this.#stream, machine.store.compactRevision, notifiesAll);
  }

  /**
   * Checks whether the stream may go on. `openStreams` calls this after users or roles have changed, after the store was
   * replaced, and when no more changes will arrive, for example because another cluster has taken over. In the last case, the
   * stream ends. Otherwise the watchers of keys that the user may no longer read are canceled.
   */
  recheck(): void {
    const { freshness } = this.#context;
    const { machine } = this.#replica;
    const { watchError } = freshness;
    if (watchError !== null) {
      this.#end(watchError);
      return;
    }
    const changes = this.#behindProxy?.takeChanges(machine.auth) ?? [];
    if (!machine.auth.enabled || machine.appliedIndex < this.#permittedIndex) return;
    // The principal is still null if the watchers were created before authentication was enabled.
    this.#principal ??= identityOf(this.#context, this.#call);
    const identityError = lostIdentityError(this.#replica, this.#principal);
    // Without a valid identity there are no grants, so all watchers are canceled.
    const grants =
      identityError !== null || this.#principal === null
        ? null
        : machine.auth.grantsOf(this.#principal.user);
    if (grants?.root === true && changes.length === 0) return;
    for (const watcher of this.#stream.watchers.values()) {
      const isPermitted = grants !== null && mayWatch(grants, watcher);
      if (isPermitted && !changes.some((change) => losesWatcher(change, watcher))) continue;
      const error = identityError ?? API_ERRORS.permissionDenied;
      if (!isPermitted) this.#recordDenial(watcher.startRevision, error);
      this.#cancel(watcher, error);
    }
  }

  #cancel({ id }: Watcher, error: ApiError): void {
    this.#cancelReason = statusText(error);
    this.#context.watch.cancel(this.#stream, id);
    this.#cancelReason = "";
  }

  /**
   * Ends the stream. The proxy opens it again after "unavailable", but would hide any other error from its clients. In that case,
   * the stream stays open and its watchers are canceled.
   */
  #end(error: ApiError): void {
    if (this.#behindProxy === null || error.code === "unavailable") fail(this.#call, error);
    else for (const watcher of this.#stream.watchers.values()) this.#cancel(watcher, error);
  }

  #noteProxy(request: WatchCreateRequest): void {
    if (isFromProxy(this.#call, request))
      this.#behindProxy ??= new PossibleWatchers(this.#replica.machine.auth);
  }

  /** A watcher that wants no events misses none. etcd's grpc-proxy keeps asking for one, also if it has no user. */
  #recordDenial(startRevision: number, { text }: ApiError): void {
    if (!isNeverReached(startRevision))
      this.#context.observers.emit("streamRequestFailed", this.#call, text);
  }

  #permissionError(principal: Principal, range: KeyRange): ApiError | null {
    return this.#replica.machine.authorizer.checkKeys(principal, {
      kind: "watch",
      value: range,
    });
  }

  /** Identifies the caller and keeps it as the stream's user. Returns why it may not create the watcher, or null if it may. */
  #authorizeCreate(request: WatchCreateRequest): ApiError | null {
    // A negative revision needs no permission check, because creating that watcher fails with "compacted" anyway.
    if (!this.#replica.machine.auth.enabled || request.startRevision < 0) return null;
    const found = identify(this.#context, this.#call);
    if (found.kind === "denied") return found.error;
    this.#principal = found.principal;
    this.#call.user = found.principal.user;
    return this.#permissionError(found.principal, request);
  }

  deliver(delivery: Delivery): void {
    const { stats } = this.#replica;
    const { watches } = stats;
    const { kind } = delivery;
    // Metrics record how long it takes to send a response. Of the responses with events, only a sample is timed.
    if (kind === "events" && !watches.sampling.isDue()) return this.#sendEvents(delivery);
    const began = performance.now();
    this.#send(delivery);
    const seconds = (performance.now() - began) / 1000;
    if (kind === "events")
      watches.onEvents(seconds, delivery.packed?.count ?? delivery.events.length);
    else if (kind === "progress") watches.progress.observe(seconds);
    else watches.control.observe(seconds);
  }

  #sendEvents(delivery: Delivery): void {
    const { packed: events } = delivery;
    if (events === undefined) return sendEvents(this.#replica, this.#call, delivery);
    this.#outbox ??= new WatchOutbox(this.#call, this.#context.memory, () => {
      const waiting = this.#behindOutbox;
      this.#outbox = this.#behindOutbox = null;
      waiting?.onWaited?.();
    });
    const messages = (): PackedMessage[] =>
      packedMessagesOf(this.#replica, delivery, events.chunks);
    this.#outbox.add({ events, messages });
  }

  #send(delivery: Delivery): void {
    switch (delivery.kind) {
      case "events":
        this.#sendEvents(delivery);
        break;
      case "created":
        this.#respond(delivery.revision, { watchId: BigInt(delivery.watchId), created: true });
        break;
      case "canceled":
        this.#sendCanceled(delivery.revision, BigInt(delivery.watchId), this.#cancelReason);
        break;
      case "compacted":
        this.#context.observers.emit("streamRequestFailed", this.#call, API_ERRORS.compacted.text);
        // As in etcd, this header has no revision.
        this.#respond(0, {
          watchId: BigInt(delivery.watchId),
          canceled: true,
          compactRevision: delivery.compactRevision,
        });
        break;
      case "tooLarge":
        this.#respond(0, {
          watchId: BigInt(delivery.watchId),
          canceled: true,
          compactRevision: delivery.compactRevision,
          cancelReason: REVISION_TOO_LARGE,
        });
        break;
      case "progress":
        this.#respond(delivery.revision, { watchId: BigInt(delivery.watchId) });
        break;
    }
  }

  /** Answers a create request. A denial is final only after this member has caught up, so `message` may be handled again. */
  #onCreate(request: WatchCreateRequest, message: Uint8Array, hasCaughtUp: boolean): void {
    this.#noteProxy(request);
    const authError = this.#authorizeCreate(request);
    // A token that is ahead may be the only sign that the cluster has turned authentication on.
    const isPermitted = authError === null && !isTokenAhead(this.#context, this.#call);
    if (isPermitted || hasCaughtUp) this.#createOrReject(request, authError);
    else this.#retryAfterCatchUp(message);
  }

  /**
   * Creates the watcher, or rejects the request if there is an `authError`. Ends the whole stream instead if this member cannot
   * serve watches.
   */
  #createOrReject(request: WatchCreateRequest, authError: ApiError | null): void {
    const streamError = corruptError(this.#replica) ?? this.#context.freshness.watchError;
    if (streamError !== null) {
      this.#end(streamError);
      if (!this.#call.ended) this.#rejectCreate(statusText(streamError));
      return;
    }
    if (authError !== null) {
      this.#recordDenial(request.startRevision, authError);
      this.#rejectCreate(statusText(authError));
      return;
    }
    this.#forwarded?.onAuthorized(this.#authorization());
    const { floor, watch } = this.#context;
    const outcome = watch.create(
      this.#stream,
      toWatchRequest(request),
      floor.inForce(floor.highest).revision,
    );
    if (outcome.kind === "created") {
      // A watcher of a compacted revision is created too, and then canceled.
      const { startRevision } = request;
      if (isFarAhead(this.#context, request)) void endForeignWatchers(this.#context, this.#stream);
      else if (startRevision === 0 || startRevision >= this.#replica.machine.store.compactRevision)
        this.#context.observers.emit("streamRequestSucceeded", this.#call);
      return;
    }
    this.#context.observers.emit("streamRequestFailed", this.#call, WATCH_REASONS[outcome.kind]);
    this.#rejectCreate(WATCH_REASONS[outcome.kind]);
  }

  #rejectCreate(cancelReason: string): void {
    const { revision } = this.#replica.machine.store;
    if (this.#behindProxy === null) {
      this.#respond(revision, { watchId: NO_WATCHER, created: true, canceled: true, cancelReason });
      return;
    }
    // The proxy would drop a rejection, so it gets a watcher that ends at once.
    const watchId = BigInt(this.#stream.pickId());
    this.#respond(revision, { watchId, created: true });
    this.#sendCanceled(revision, watchId, cancelReason);
  }

  /** `cancelReason` is empty if the client has asked for the cancellation. */
  #sendCanceled(revision: number, watchId: bigint, cancelReason: string): void {
    // With a reason or a higher compact revision, a peer that forwards the stream would continue the watcher (`trail.ts`).
    const mustPassProxy = this.#behindProxy !== null && cancelReason !== "";
    const cause = mustPassProxy ? { compactRevision: 1 } : { cancelReason };
    this.#respond(revision, { watchId, canceled: true, ...cause });
  }

  #respond(revision: number, fields: Partial<WatchResponse>): void {
    const header = headerOf(this.#replica, revision);
    const message = encodeWatchResponse(watchResponse({ ...fields, header }));
    if (this.#outbox === null) this.#call.send(message);
    else this.#outbox.later.add(message);
  }
}
