/**
 * Moves a watch or a stream of lease renewals to a peer while this member cannot serve it, and back afterward. The client keeps
 * its stream, and gets each response once and in order. The member that stops serving hands over the stream's position: what the
 * next member needs to continue it.
 *
 * routing.ts calls `relocate` regularly while the member has a forwarding peer. The stream may then change its `Place`:
 *
 * - Away: "here" -> "peer". This member takes the position, sends it to the peer, and from then on relays the messages.
 * - Back: "peer" -> "recalled" -> "here". This member asks the peer for the position, and continues when it arrives.
 * - Dropped: "peer" -> "here". The peer has failed, cannot serve the stream, or is later than this member. The position then
 *   comes from the stream's trail.
 *
 * The peer also wraps the stream in a `MovingStream`. There, `call` is a `ForwardedCall`, and the stream never moves on.
 */
import { Watch } from "../../../../src/api/gen/methods.ts";
import { type StreamPosition, streamPosition } from "../../../../src/api/gen/peer.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../../src/grpc/service.ts";
import type { MemberId } from "../../../../src/raft/types.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import type { ArrivedCall } from "../routing/facts.ts";
import { isForwarded, type MemberFacts } from "../routing/route.ts";
import { WaitingMessages } from "../waiting-messages.ts";
import { ForwardedCall } from "./forwarded-call.ts";
import type { Forwarder } from "./forwarder.ts";
import type { MovableStream } from "./movable.ts";
import type { RelayedStream } from "./relayed-stream.ts";
import { RenewalTrail, WatchTrail } from "./trail.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { Accounts } from "../../../base/config/memory.ts";
import type { States } from "../../../replica/consensus/states.ts";
import type { WatchStore } from "../../../../src/mvcc/watch/watch-store.ts";

/** `position` is null for a new stream. */
export type OpenMovable = (position: StreamPosition | null) => MovableStream;

export interface MoveContext {
  readonly replica: Replica;
  readonly memory: Accounts;
  readonly states: States;
  readonly watch: WatchStore;
  readonly forwarder: Forwarder;
}

/** Where the stream is served. It is also "closed" for a moment during a move. */
type Place =
  | { readonly kind: "here"; readonly stream: MovableStream }
  | { readonly kind: "peer"; readonly stream: RelayedStream }
  /** The peer has been asked for the position. */
  | { readonly kind: "recalled"; readonly stream: RelayedStream }
  | { readonly kind: "closed" };

export class MovingStream implements StreamReceiver {
  readonly call: StreamCall;
  readonly #context: MoveContext;
  readonly #member: MemberFacts;
  readonly #facts: ArrivedCall<StreamCall>;
  readonly #open: OpenMovable;
  readonly #onClosed: (stream: MovingStream) => void;
  #place: Place = { kind: "closed" };
  /** What the client sends while no member serves the stream. */
  #heldMessages: WaitingMessages | null = null;
  #isHalfClosed = false;
  /** See `Trail`. */
  #staysUntilRevision = 0;

  constructor(
    context: MoveContext,
    member: MemberFacts,
    facts: ArrivedCall<StreamCall>,
    open: OpenMovable,
    onClosed: (stream: MovingStream) => void,
  ) {
    const { call } = facts;
    this.#context = context;
    this.#member = member;
    this.#facts = facts;
    this.call = call;
    this.#open = open;
    this.#onClosed = onClosed;
    if (call instanceof ForwardedCall) call.handOver = () => this.#giveBack();
    this.#continueFrom(
      call instanceof ForwardedCall ? call.head.position : null,
      this.#wantedPeer(),
    );
  }

  /**
   * Moves the stream if it is not where new calls go. A stream at a peer is recalled first, and continues when its position
   * arrives.
   */
  relocate(): void {
    const place = this.#place;
    const isAway = place.kind === "peer" || place.kind === "recalled";
    if (isAway && place.stream.maybeOvertake()) return;
    const peer = this.#wantedPeer();
    if (place.kind === "here") {
      // A client that has stopped reading gains nothing from a move.
      if (peer === null || this.call.unreadBytes > 0 || place.stream.isSendingPacked === true)
        return;
      if (place.stream.lacks?.(this.#staysUntilRevision) !== true)
        this.#continueSafely(this.#leave(place.stream), peer);
    } else if (place.kind === "peer" && place.stream.peer !== peer) {
      this.#place = { kind: "recalled", stream: place.stream };
      place.stream.recall();
    }
  }

  /**
   * Called before this member ends the stream to send its client to another member (node/server/rpc/routing/departures.ts). See
   * `MovableStream`. Returns false unless the stream is served here. In particular, a stream that a peer serves has no reason to
   * end.
   */
  prepareToResume(): boolean {
    const place = this.#place;
    return place.kind === "here" && place.stream.prepareToResume();
  }

  onMessage(message: Uint8Array): void {
    const place = this.#place;
    if (place.kind === "here" || place.kind === "peer") place.stream.onMessage(message);
    else
      (this.#heldMessages ??= new WaitingMessages(this.call, this.#context.memory.requests)).add(
        message,
      );
  }

  onHalfClose(): void {
    this.#isHalfClosed = true;
    const place = this.#place;
    if (place.kind === "here" || place.kind === "peer") place.stream.onHalfClose();
  }

  onClose(): void {
    const place = this.#place;
    this.#place = { kind: "closed" };
    this.#heldMessages?.drop();
    if ("stream" in place) place.stream.onClose();
    this.#onClosed(this);
  }

  /** Returns the peer that should serve the stream, or null for this member. */
  #wantedPeer(): MemberId | null {
    const { states } = this.#context;
    const { machine } = this.#context.replica;
    if (!isForwarded(this.#member, this.#facts) || this.#member.isForwardingPeerLost) return null;
    return machine.store.revision < this.#staysUntilRevision ? null : states.forwardingPeer;
  }

  /** Stops serving the stream here, and returns its position. */
  #leave(stream: MovableStream): StreamPosition {
    this.#place = { kind: "closed" };
    const position = stream.handOver();
    stream.onClose();
    return position;
  }

  /** Runs on the member that serves a forwarded stream, when the client's own member recalls it. */
  #giveBack(): StreamPosition | null {
    const place = this.#place;
    const hasPosition = place.kind === "here" && place.stream.isSendingPacked !== true;
    return hasPosition ? this.#leave(place.stream) : null;
  }

  /**
   * Serves the stream at `peer` or here, and passes on the messages that have waited. Ends the stream instead if this member
   * would have to serve it, but must not hand out its data.
   */
  #continueFrom(position: StreamPosition | null, peer: MemberId | null): void {
    const { states } = this.#context;
    const { call } = this;
    if (call.ended) return;
    if (peer !== null) this.#forward(position);
    else {
      if (states.withheld !== null) return call.end(Status.unavailable, states.withheld);
      // The position may be ahead of this member. Its watchers then wait for their revisions, so that no compaction passes them.
      const stream = this.#open(position);
      this.#place = { kind: "here", stream };
      for (const request of position?.requests ?? []) if (!call.ended) stream.onMessage(request);
    }
    this.#heldMessages?.handOver((message) => this.onMessage(message));
    if (this.#isHalfClosed && !call.ended) this.onHalfClose();
  }

  /** Like `#continueFrom`, but an error fails the client's call instead of being thrown. */
  #continueSafely(position: StreamPosition, peer: MemberId | null): void {
    try {
      this.#continueFrom(position, peer);
    } catch (error) {
      failWith(this.call, error);
    }
  }

  #forward(position: StreamPosition | null): void {
    const start = position ?? streamPosition();
    const trail =
      this.call.path === Watch.watch.path
        ? new WatchTrail(start, this.#context)
        : new RenewalTrail(start);
    const onReturned = (next: StreamPosition): void => {
      this.#staysUntilRevision = trail.staysUntilRevision;
      // A dropped stream waits here for the next heartbeat, so that it does not go back and forth without a pause.
      this.#continueSafely(next, this.#place.kind === "recalled" ? this.#wantedPeer() : null);
    };
    const stream = this.#context.forwarder.stream(this.#facts, { position, trail, onReturned });
    this.#place = { kind: "peer", stream };
  }
}
