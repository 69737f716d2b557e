/**
 * Moves a watch or a stream of lease renewals to a peer while this member cannot serve it, and back afterward. The client keeps
 * its stream, and gets each response once and in order. The member that stops serving hands over the stream's position: what the
 * next member needs to continue it.
 *
 * detours.ts calls `relocate` whenever another member should serve the calls. The stream then changes its `Place`:
 *
 * - Away: "here" -> "peer". This member takes the position, sends it to the peer, and from then on relays the messages.
 * - Back: "peer" -> "recalled" -> "here". This member asks the peer for the position, and continues when it arrives. If this
 *   member has applied fewer entries than the peer, the stream is "waiting" before it is "here".
 *
 * The peer also wraps the stream in a `MovingStream`. There, `call` is a `ForwardedCall`, and the stream never moves on.
 */
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import type { StreamPosition } from "../../../src/api/gen/peer.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../src/grpc/service.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { failWith } from "../../consensus/fail.ts";
import { linearize } from "../../consensus/propose.ts";
import type { Replica } from "../../consensus/replica.ts";
import type { Admission } from "../../admission/admission.ts";
import { namesMember } from "../client-kind.ts";
import { WaitingMessages } from "../waiting-messages.ts";
import { ForwardedCall } from "./forwarded-call.ts";
import type { Forwarder, RelayedStream } from "./forwarder.ts";

/** A stream while this member serves it. */
export interface MovableStream extends StreamReceiver {
  /** Returns what another member needs to continue the stream. `onClose` follows, and nothing may be sent after it. */
  handOver(): StreamPosition;
  /** Sends what the client needs to open the stream again. Returns false if the client might still lose its place. */
  prepareToResume(): boolean;
}

/** `position` is null for a new stream. */
export type OpenMovable = (position: StreamPosition | null) => MovableStream;

export interface MoveContext extends Replica {
  readonly admission: Admission;
  readonly forwarder: Forwarder;
}

/** Where the stream is served. It is also "closed" for a moment during a move. */
type Place =
  | { readonly kind: "here"; readonly stream: MovableStream }
  | { readonly kind: "peer"; readonly stream: RelayedStream }
  /** The peer has been asked for the position. */
  | { readonly kind: "recalled"; readonly stream: RelayedStream }
  /** The stream waits until this member has applied as much as the member that served the stream last. */
  | { readonly kind: "waiting"; readonly position: StreamPosition }
  | { readonly kind: "closed" };

export class MovingStream implements StreamReceiver {
  readonly call: StreamCall;
  readonly #context: MoveContext;
  readonly #open: OpenMovable;
  readonly #onClosed: (stream: MovingStream) => void;
  #place: Place = { kind: "closed" };
  /** What the client sends while no member serves the stream. */
  #heldMessages: WaitingMessages | null = null;
  #isHalfClosed = false;

  constructor(
    context: MoveContext,
    call: StreamCall,
    open: OpenMovable,
    onClosed: (stream: MovingStream) => void,
  ) {
    this.#context = context;
    this.call = call;
    this.#open = open;
    this.#onClosed = onClosed;
    if (call instanceof ForwardedCall) call.handOver = () => this.#giveBack();
    this.#continueFrom(call instanceof ForwardedCall ? call.head.position : null);
  }

  /**
   * Moves the stream if it is not where new calls go. A stream at a peer is recalled first, and continues when its position
   * arrives.
   */
  relocate(): void {
    const place = this.#place;
    const peer = this.#wantedPeer();
    if (place.kind === "peer" && place.stream.peer !== peer) {
      this.#place = { kind: "recalled", stream: place.stream };
      place.stream.recall();
    } else if (peer !== null && (place.kind === "here" || place.kind === "waiting"))
      this.#continueSafely(this.#leave(place));
  }

  /**
   * Called before this member ends the stream to send its client to another member (node/rpc/departures.ts). See `MovableStream`.
   * Returns false unless the stream is served here. In particular, a stream that a peer serves has no reason to end.
   */
  prepareToResume(): boolean {
    const place = this.#place;
    return place.kind === "here" && place.stream.prepareToResume();
  }

  onMessage(message: Uint8Array): void {
    const place = this.#place;
    if (place.kind === "here" || place.kind === "peer") place.stream.onMessage(message);
    else (this.#heldMessages ??= new WaitingMessages(this.call, API_ERRORS.timeout)).add(message);
  }

  onHalfClose(): void {
    this.#isHalfClosed = true;
    const place = this.#place;
    if (place.kind === "here" || place.kind === "peer") place.stream.onHalfClose();
  }

  onClose(): void {
    const place = this.#place;
    this.#place = { kind: "closed" };
    if ("stream" in place) place.stream.onClose();
    this.#onClosed(this);
  }

  /**
   * Returns the peer that should serve the stream, or null for this member. That peer is `standIn`, to which this member forwards
   * calls while it cannot serve them. Two kinds of streams always stay here:
   * - A stream that was forwarded to this member, so that no stream can go in a circle.
   * - A stream whose client wants the answers from this member and no other.
   */
  #wantedPeer(): MemberId | null {
    const { standIn } = this.#context.states;
    if (standIn === null || this.call instanceof ForwardedCall) return null;
    return namesMember(this.call) ? null : standIn;
  }

  /** Stops serving the stream here, or stops waiting to, and returns its position. */
  #leave(place: Extract<Place, { kind: "here" | "waiting" }>): StreamPosition {
    this.#place = { kind: "closed" };
    if (place.kind === "waiting") return place.position;
    const position = place.stream.handOver();
    place.stream.onClose();
    return position;
  }

  /**
   * Runs on the member that serves a forwarded stream, when the client's own member recalls it. The position's `requests` are the
   * client's unanswered messages, so the messages that have waited here are added to them.
   */
  #giveBack(): StreamPosition | null {
    const place = this.#place;
    if (place.kind !== "here" && place.kind !== "waiting") return null;
    const position = this.#leave(place);
    const requests = [...position.requests];
    this.#heldMessages?.handOver((message) => requests.push(message));
    return { ...position, requests };
  }

  /**
   * Serves the stream at the wanted peer or here, and passes on the messages that have waited. Ends the stream instead if this
   * member would have to serve it, but must not hand out its data (`admission.problem`).
   */
  #continueFrom(position: StreamPosition | null): void {
    const { admission, forwarder, machine } = this.#context;
    const { call } = this;
    const peer = this.#wantedPeer();
    if (call.ended) return;
    if (peer !== null) {
      const stream = forwarder.stream(call, peer, position, (next) => this.#continueSafely(next));
      this.#place = { kind: "peer", stream };
    } else {
      if (admission.problem !== null) return call.end(Status.unavailable, admission.problem);
      if (position !== null && position.appliedIndex > machine.appliedIndex)
        return this.#catchUpWith(position);
      const stream = this.#open(position);
      this.#place = { kind: "here", stream };
      for (const request of position?.requests ?? []) if (!call.ended) stream.onMessage(request);
    }
    this.#heldMessages?.handOver((message) => this.onMessage(message));
    if (this.#isHalfClosed && !call.ended) this.onHalfClose();
  }

  /** Like `#continueFrom`, but an error fails the client's call instead of being thrown. */
  #continueSafely(position: StreamPosition): void {
    try {
      this.#continueFrom(position);
    } catch (error) {
      failWith(this.call, error);
    }
  }

  /**
   * Continues the stream once this member has caught up, unless the stream has moved or closed meanwhile. With an older state,
   * the stream could go back in time, or deny a user who was added since.
   */
  #catchUpWith(position: StreamPosition): void {
    const place: Place = { kind: "waiting", position };
    this.#place = place;
    // With an `appliedIndex` of 0, `#continueFrom` does not wait a second time.
    linearize(this.#context).then(
      () => this.#place === place && this.#continueSafely({ ...position, appliedIndex: 0 }),
      (error: unknown) => this.#place === place && failWith(this.call, error),
    );
  }
}
