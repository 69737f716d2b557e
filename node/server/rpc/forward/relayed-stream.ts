/** A client's stream while the forwarding peer serves it. */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { Lease } from "../../../../src/api/gen/methods.ts";
import type {
  ForwardEnd,
  ForwardRequest,
  ForwardResponse,
  StreamPosition,
} from "../../../../src/api/gen/peer.ts";
import {
  ONE_AT_A_TIME,
  type Pace,
  paceOf,
  type Producer,
  type Stake,
} from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import type { Status, StreamCall, StreamReceiver } from "../../../../src/grpc/service.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { WINDOW_BYTES } from "../../../replica/peer/dialer.ts";
import type { ForwardContext } from "./context.ts";
import type { ArrivedCall } from "../routing/facts.ts";
import { isOverflowing, STREAM_OVERFLOW } from "../waiting-messages.ts";
import { BELOW_FLOOR } from "./read-floor.ts";
import { type Outbound, RelayedCall } from "./relayed-call.ts";
import type { Trail } from "./trail.ts";

const PACE: Pace = { ...paceOf(256 * 1024), ifCongested: ONE_AT_A_TIME };
/** These errors are about the forwarding peer, and not about the stream. */
const FORWARDING_PEER_ERRORS: ReadonlySet<string> = new Set([
  API_ERRORS.stopped.text,
  API_ERRORS.timeout.text,
]);

/** What a stream needs in order to continue elsewhere afterward. */
export interface Move {
  /** Null for a new stream. */
  readonly position: StreamPosition | null;
  readonly trail: Trail;
  /** The peer no longer serves the stream. All responses before `position` have been passed on. */
  onReturned(position: StreamPosition): void;
}

export class RelayedStream extends RelayedCall<StreamCall> implements StreamReceiver, Producer {
  readonly pace: Pace = PACE;
  /** A large stream that cannot come back reserves its window in the account `responses`, so that it can always pause. */
  readonly stake: Stake | null;
  readonly #responses: ConnectionShare;
  readonly #readAhead: ConnectionShare;
  readonly #move: Move | null;

  constructor(
    context: ForwardContext,
    outbound: Outbound,
    facts: ArrivedCall<StreamCall>,
    move: Move | null,
  ) {
    super(
      context,
      outbound,
      facts,
      facts.call.path === Lease.leaseKeepAlive.path ? "short" : "streams",
    );
    this.#move = move;
    const heldBytes = move === null && facts.isBulky ? WINDOW_BYTES : 0;
    this.#responses = new ConnectionShare(context.memory.responses, facts.call);
    this.#readAhead = new ConnectionShare(context.memory.readAhead, facts.call);
    this.#responses.add(heldBytes);
    this.stake = heldBytes > 0 ? { account: this.#responses.account, heldBytes } : null;
    this.#send({ head: this.buildHead({ position: move?.position ?? null, replyBytesMax: 0 }) });
  }

  /** The peer sends its next response unasked. */
  produce(): void {}

  /** Pauses the peer. If there is no memory for the window of another watch, the watch comes back instead. */
  onWait(): void {
    if (this.#move !== null && !this.#readAhead.hasRoom) return this.#drop();
    this.#readAhead.add(WINDOW_BYTES - this.#responses.bytes);
    this.outbound.paused.set(this, performance.now());
    this.relay.pause();
  }

  onWaited(): void {
    this.#endPause();
    this.relay.resume();
  }

  onMessage(message: Uint8Array): void {
    this.#move?.trail.onRequest(message);
    this.#send({ messages: [message] });
  }

  onHalfClose(): void {
    this.relay.send({ halfClosed: true });
  }

  onClose(): void {
    this.#move?.trail.close?.();
    this.cancel();
  }

  /** Asks the peer to stop serving the stream, and to send its position. The caller sends no more messages. */
  recall(): void {
    this.relay.send({ recall: true });
  }

  /** Takes the stream back without waiting for the responses that are on their way, if this member has newer events. */
  maybeOvertake(): boolean {
    const trail = this.#move?.trail;
    if (trail === undefined || trail.overtakenAt === 0) return false;
    trail.staysUntilRevision = trail.overtakenAt;
    this.#drop();
    return true;
  }

  override onUnread(): void {
    if (this.#move !== null) this.#drop();
  }

  onResponse({ messages, authorized, end, position, appliedIndex }: ForwardResponse): void {
    const { call } = this.facts;
    const trail = this.#move?.trail;
    if (authorized !== null) trail?.onAuthorized(authorized);
    for (const message of messages) {
      const passed = trail === undefined ? [message] : trail.onResponse(message);
      if (passed === null) return this.#drop();
      if (!this.admit(message, appliedIndex)) return fail(call, BELOW_FLOOR);
      for (const each of passed) call.send(each);
    }
    if (end !== null || position !== null) this.relay.close();
    if (end !== null) this.#end(end);
    else if (position !== null) this.#giveBack(position);
    else if (!this.outbound.paused.has(this)) call.pull(this);
  }

  override onClosed(): void {
    super.onClosed();
    this.#endPause();
    this.#responses.close();
  }

  override onLost(): void {
    super.onLost();
    this.#drop();
  }

  #end({ status, text }: ForwardEnd): void {
    if (this.#move !== null && FORWARDING_PEER_ERRORS.has(text)) this.#giveBack();
    else this.facts.call.end(status as Status, text);
  }

  #drop(): void {
    this.cancel();
    this.#giveBack();
  }

  #giveBack(reported?: StreamPosition): void {
    if (this.#move === null) return fail(this.facts.call, API_ERRORS.timeoutConnectionLost);
    const { trail } = this.#move;
    const position = trail.position(reported);
    trail.close?.();
    this.#move.onReturned(position);
  }

  #endPause(): void {
    this.outbound.paused.delete(this);
    this.#readAhead.add(-this.#readAhead.bytes);
  }

  #send(request: Partial<ForwardRequest>): void {
    if (!isOverflowing(this.context.memory.requests, this.relay.unsentBytes))
      return this.relay.send(request);
    this.cancel();
    fail(this.facts.call, STREAM_OVERFLOW);
  }
}
