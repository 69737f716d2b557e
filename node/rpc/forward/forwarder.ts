/**
 * Passes the calls of this member's clients to a peer, and the peer's responses back. A member does this while it is impaired or
 * catching up. Each call has its own relay: a stream of `Peer.Forward` to that peer. `DESIGN.md` has the rules.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import {
  type ForwardHead,
  type ForwardRequest,
  type ForwardResponse,
  type StreamPosition,
} from "../../../src/api/gen/peer.ts";
import type {
  ServerCall,
  Status,
  StreamCall,
  StreamReceiver,
  UnaryCall,
} from "../../../src/grpc/service.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { fail } from "../../consensus/fail.ts";
import type { PeerCalls } from "../../peer/calls.ts";
import { makeHandshake } from "../../peer/handshake.ts";
import type { Links } from "../../peer/links.ts";
import { certificateName } from "../../tls/certificate-name.ts";
import { requiresLeader } from "../client-kind.ts";
import type { CallContext } from "../context.ts";
import { loginFor, tokenOf } from "../principal.ts";
import { RelayedParts } from "./relayed-parts.ts";
import { Relay, type RelayListener, type RelayPool } from "../../peer/relay.ts";

/** The peer's responses wait while more than this is queued for the client. */
const QUEUED_BYTES_MAX = 256 * 1024;
const DRAIN_POLL_MS = 20;

interface ForwarderContext extends CallContext {
  readonly links: Links;
  readonly peers: PeerCalls;
}

/** A client's stream that a peer serves. */
export interface RelayedStream extends StreamReceiver {
  readonly peer: MemberId;
  /**
   * Asks the peer to stop serving the stream, and to send its position: what a member needs to continue it. The caller sends no
   * more messages.
   */
  recall(): void;
}

export class Forwarder {
  /** Calls and streams that this member has forwarded. */
  forwardedCount = 0;
  /** Calls and streams that peers have forwarded to this member, and that are still open. host.ts counts them. */
  hostedCount = 0;
  readonly #context: ForwarderContext;
  readonly #pool: RelayPool = { relays: new Set(), unsentBytes: 0 };

  constructor(context: ForwarderContext) {
    this.#context = context;
  }

  /**
   * Forwards a unary call. The peer may send a header first. It then sends the whole reply, or an error (`end`), or the `size` of
   * a large reply, which follows in parts.
   */
  unary(call: UnaryCall, peer: MemberId, message: Uint8Array): void {
    let parts: RelayedParts | null = null;
    const onResponse = (response: ForwardResponse): void => {
      const { headerName, headerValue, messages, size, part, end } = response;
      if (headerName !== "") return call.sendHeader(headerName, headerValue);
      if (parts !== null) {
        // A large reply has begun, so this is its next part, or an error.
        return end === null ? parts.add(part) : parts.giveUp();
      }
      if (size > 0) {
        parts = new RelayedParts(relay, size);
        return call.replyParts(size, parts);
      }
      relay.close();
      if (messages[0] !== undefined) call.reply(messages[0]);
      else if (end !== null) call.end(end.status as Status, end.text);
      else onLost();
    };
    const onLost = (): void => {
      if (parts === null) fail(call, API_ERRORS.timeoutConnectionLost);
      else parts.giveUp();
    };
    const relay = this.#open(peer, { onResponse, onLost });
    call.context = relay;
    const head = this.#buildHead(call, peer, null);
    if (!this.#trySend(relay, { head, messages: [message] }))
      fail(call, API_ERRORS.tooManyRequests);
  }

  /** Cancels the call if it was forwarded, and returns whether it was. */
  cancel({ context }: ServerCall): boolean {
    if (context instanceof Relay) context.close();
    return context instanceof Relay;
  }

  /**
   * Forwards a stream to `peer`. After a recall, `onRecalled` gets the position at which the peer stopped. By then, all of the
   * peer's earlier responses have been passed on.
   */
  stream(
    call: StreamCall,
    peer: MemberId,
    position: StreamPosition | null = null,
    onRecalled: (position: StreamPosition) => void = () => {},
  ): RelayedStream {
    const onResponse = ({ messages, end, position: stoppedAt }: ForwardResponse): void => {
      for (const message of messages) call.send(message);
      if (end !== null || stoppedAt !== null) relay.close();
      if (end !== null) return call.end(end.status as Status, end.text);
      if (stoppedAt !== null) return onRecalled(stoppedAt);
      // Pause the peer while the client reads too slowly. If the client's whole connection is congested (`hasBackpressure`),
      // pause as soon as anything is queued for this stream.
      const bytesMax = call.hasBackpressure ? 0 : QUEUED_BYTES_MAX;
      if (call.queuedBytes <= bytesMax) return;
      relay.pause();
      call.onDrained(bytesMax, () => relay.resume());
    };
    const onLost = (): void => fail(call, API_ERRORS.timeoutConnectionLost);
    const relay = this.#open(peer, { onResponse, onLost });
    // etcd's Go client would give up its watchers after "too many requests". After a lost connection, it opens them again.
    const send = (request: Partial<ForwardRequest>): void => {
      if (!this.#trySend(relay, request)) onLost();
    };
    send({ head: this.#buildHead(call, peer, position) });
    return {
      peer,
      onMessage: (message) => send({ messages: [message] }),
      onHalfClose: () => relay.send({ halfClosed: true }),
      onClose: () => relay.close(),
      recall: () => relay.send({ recall: true }),
    };
  }

  /** Called once a second. Aborts the relays to peers whose link is down, which grpc-js would keep trying for two minutes. */
  tick(): void {
    const { links } = this.#context;
    for (const relay of this.#pool.relays)
      if (links.activeSinceMs(relay.peer) === null) relay.abort();
  }

  /**
   * Waits until this member serves no more calls that its peers have forwarded to it, but at most for `graceMs`. The peers take
   * their calls back once this member reports that it is stopping.
   */
  async drain(graceMs: number): Promise<void> {
    const endMs = performance.now() + graceMs;
    while (this.hostedCount > 0 && performance.now() < endMs) await sleep(DRAIN_POLL_MS);
  }

  stop(): void {
    for (const relay of this.#pool.relays) relay.abort();
  }

  #open(peer: MemberId, listener: RelayListener): Relay {
    this.forwardedCount++;
    return new Relay(this.#pool, peer, this.#context.peers.clientOf(peer), listener);
  }

  /** Sends the request and returns true. If too much already waits to be sent, closes the relay instead and returns false. */
  #trySend(relay: Relay, request: Partial<ForwardRequest>): boolean {
    const hasRoom = this.#pool.unsentBytes <= this.#context.config.proposalBudgetBytes;
    if (hasRoom) relay.send(request);
    else relay.close();
    return hasRoom;
  }

  #buildHead(call: ServerCall, peer: MemberId, position: StreamPosition | null): ForwardHead {
    return {
      handshake: makeHandshake(this.#context.identity, peer),
      path: call.path,
      address: call.remoteAddress,
      token: tokenOf(call) ?? "",
      userAgent: call.header("user-agent") ?? "",
      requiresLeader: requiresLeader(call),
      certificateName: certificateName(call),
      login: loginFor(this.#context, call),
      position,
      // The peer holds the call until it has applied this index, so that the client gets no older state than from this member. A
      // stream that has been served before needs none here, because its `position` has such an index.
      appliedIndex: position === null ? this.#context.machine.appliedIndex : 0,
    };
  }
}
