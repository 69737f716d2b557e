/**
 * A unary call that the forwarding peer serves. The forwarding peer may send a header first. It then sends the whole reply, or an
 * error, or the size of a large reply, which follows in parts.
 *
 * A read reserves room for its reply, as it would if this member served it: in its client's connection and, if it is large, in
 * the account `responses`. The size is only estimated, so the forwarding peer declines a large reply to a read that was taken for
 * short.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { ForwardResponse } from "../../../../src/api/gen/peer.ts";
import type { Room } from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import type { Failure, Status, UnaryCall } from "../../../../src/grpc/service.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { WINDOW_BYTES } from "../../../replica/peer/dialer.ts";
import type { ForwardContext } from "./context.ts";
import type { ArrivedCall } from "../routing/facts.ts";
import { SHORT_REPLY_BYTES } from "../range/read-size.ts";
import { BELOW_FLOOR } from "./read-floor.ts";
import { type Outbound, RelayedCall } from "./relayed-call.ts";
import { RelayedParts } from "./relayed-parts.ts";

/** The memory of a relay in grpc-js. It also has copies of the request. */
const RELAY_BYTES = 8 * 1024;
const REQUEST_COPIES = 2;

/** A relay holds at most its window and one part, however large the reply is. */
export function heldBytesOf(replyBytes: number): number {
  return Math.min(replyBytes, 2 * WINDOW_BYTES);
}

export class RelayedUnary extends RelayedCall<UnaryCall> {
  /** Routes a read again. Null for any other call. */
  readonly #reroute: (() => void) | null;
  readonly #room: Room;
  readonly #requestBytes: number;
  readonly #connectionBytes: number;
  readonly #share: ConnectionShare;
  /** The size of a reply in parts. */
  #size = 0;
  #parts: RelayedParts | null = null;

  constructor(
    context: ForwardContext,
    outbound: Outbound,
    facts: ArrivedCall<UnaryCall>,
    room: Room,
    request: Uint8Array,
    reroute: (() => void) | null,
  ) {
    super(context, outbound, facts, facts.isBulky ? "large" : "short");
    const { call, isBulky, isRead, replyBytes } = facts;
    const reservedBytes = isRead ? Math.max(replyBytes, SHORT_REPLY_BYTES) : replyBytes;
    this.#reroute = reroute;
    this.#room = room;
    this.#requestBytes = RELAY_BYTES + REQUEST_COPIES * request.length;
    // A reply with more than one value comes in parts, which do not queue in the connection.
    this.#connectionBytes = Math.min(reservedBytes, context.replica.config.maxRequestBytes);
    this.#share = new ConnectionShare(context.memory.responses, call);
    call.countKept?.(this.#requestBytes);
    room.reserve(this.#connectionBytes);
    if (isBulky) this.#share.add(heldBytesOf(reservedBytes));
    const replyBytesMax = isRead && !isBulky ? reservedBytes : 0;
    this.relay.send({
      head: this.buildHead({ position: null, replyBytesMax }),
      messages: [request],
    });
  }

  /** A call counts as ended once its reply has begun. From then on, `RelayedParts` learns whether the client has gone. */
  override get isAbandoned(): boolean {
    return this.#parts === null && super.isAbandoned;
  }

  override cancel(): void {
    super.cancel();
    // The server counts a canceled write as running until it is answered.
    fail(this.facts.call, API_ERRORS.canceled);
  }

  onResponse(response: ForwardResponse): void {
    const { headerName, headerValue, size, part, end, messages } = response;
    if (size > 0 || messages.length > 0) this.facts.call.isApplied = this.#reroute === null;
    if (headerName !== "") this.facts.call.sendHeader(headerName, headerValue);
    else if (size > 0) this.#size = size;
    else if (this.#parts !== null && end !== null) this.#parts.abort(end as Failure);
    else if (this.#parts !== null) this.#parts.add(part);
    else if (part.length > 0) this.#beginParts(response);
    else this.#finish(response);
  }

  override onClosed(): void {
    super.onClosed();
    this.facts.call.countKept?.(-this.#requestBytes);
    this.#room.reserve(-this.#connectionBytes);
    this.#share.close();
    if (this.#parts !== null) this.#share.account.removeHolder(this.#parts);
  }

  override onLost(): void {
    super.onLost();
    const { facts } = this;
    if (this.#parts !== null) return this.#parts.abort();
    if (this.#reroute === null || facts.wasLost)
      return fail(facts.call, API_ERRORS.timeoutConnectionLost);
    facts.wasLost = true;
    this.#reroute();
  }

  #beginParts({ part, appliedIndex }: ForwardResponse): void {
    const { call } = this.facts;
    if (!this.admit(part, appliedIndex)) {
      this.relay.reset();
      return fail(call, BELOW_FLOOR);
    }
    const share = this.#share;
    share.add(heldBytesOf(this.#size) - share.bytes);
    this.#parts = new RelayedParts(this.relay, this.#size, share);
    // The first part may be the last, which closes the relay. The reply must be a holder by then, so that it is removed again.
    call.write(this.#parts);
    this.#parts.add(part);
  }

  #finish({ messages: [reply], end, declinedBytes, appliedIndex }: ForwardResponse): void {
    const { call } = this.facts;
    this.relay.close();
    if (reply !== undefined)
      return this.admit(reply, appliedIndex) ? call.reply(reply) : fail(call, BELOW_FLOOR);
    if (end !== null) {
      // An error can tell of newer data too, for example of a compaction.
      this.context.floor.raise(appliedIndex, 0);
      return call.end(end.status as Status, end.text);
    }
    if (declinedBytes === 0 || this.#reroute === null) return this.onLost();
    this.facts.replyBytes = declinedBytes;
    this.#reroute();
  }
}
