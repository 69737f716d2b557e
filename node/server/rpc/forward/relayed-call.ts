/** What the unary calls and the streams that this member forwards have in common. */
import { randomUUID } from "node:crypto";
import type { ForwardHead, ForwardResponse } from "../../../../src/api/gen/peer.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";
import type { MemberId } from "../../../../src/raft/types.ts";
import type { Lane } from "../../../replica/peer/calls.ts";
import { DAMAGED_MESSAGE } from "../../../replica/peer/checksum.ts";
import { makeHandshake } from "../../../replica/peer/handshake.ts";
import { Relay, type RelayListener } from "../../../replica/peer/relay.ts";
import { certificateName } from "../../../base/tls/certificate-name.ts";
import type { ArrivedCall } from "../routing/facts.ts";
import { loginFor, tokenFactsOf } from "../access/principal.ts";
import type { ForwardContext } from "./context.ts";
import { headerRevisionOf } from "./read-floor.ts";

/** What all forwarded calls of a member hold. */
export interface Outbound {
  readonly calls: Map<ServerCall, RelayedCall>;
  /** The streams whose clients do not read, and since when. Each may hold a whole window of responses. */
  readonly paused: Map<RelayedCall, number>;
}

export abstract class RelayedCall<Call extends ServerCall = ServerCall> implements RelayListener {
  readonly peer: MemberId;
  /** See `ForwardHead.id`. */
  readonly id: string;
  protected readonly context: ForwardContext;
  protected readonly outbound: Outbound;
  protected readonly facts: ArrivedCall<Call>;
  protected readonly relay: Relay;
  readonly #lane: Lane;
  #readProgress = 0;

  constructor(context: ForwardContext, outbound: Outbound, facts: ArrivedCall<Call>, lane: Lane) {
    this.peer = assertDefined(
      context.states.forwardingPeer,
      "a member that forwards has a forwarding peer",
    );
    this.context = context;
    this.outbound = outbound;
    this.facts = facts;
    this.#lane = lane;
    this.id = lane === "short" ? "" : randomUUID();
    this.relay = new Relay(
      context.memory.requests,
      context.replica.peers.clientOf(this.peer, lane),
      this,
    );
    outbound.calls.set(facts.call, this);
  }

  abstract onResponse(response: ForwardResponse): void;

  onClosed(): void {
    this.outbound.calls.delete(this.facts.call);
  }

  onLost(): void {
    this.onDisconnected();
  }

  onDisconnected(): void {
    this.context.paths.onLost(this.peer);
  }

  onDamaged(): void {
    this.context.replica.logger.warn({ peer: this.peer }, DAMAGED_MESSAGE);
  }

  /** Called if the call should leave the forwarding peer, because its client has long stopped reading. */
  onUnread(): void {}

  /** Whether the client no longer waits for anything. */
  get isAbandoned(): boolean {
    return this.facts.call.ended;
  }

  /** Whether the relay waits for a client that has read something since the last check. */
  checkSlowReader(): boolean {
    if (this.id === "" || !this.relay.isPaused) return false;
    const earlier = this.#readProgress;
    this.#readProgress = this.facts.call.readProgress ?? 0;
    return this.#readProgress !== earlier;
  }

  /** Cancels the call at the peer. */
  cancel(): void {
    if (this.#lane === "short") this.relay.close();
    else this.relay.reset();
  }

  /** Gives up on the peer, as if the connection were lost. */
  abort(): void {
    this.relay.abort();
  }

  /**
   * Raises the read floor for a response that is about to be passed on. Returns false if the response is itself older than the
   * call's floor. A forwarding peer waits for the floor's index, but gets none if this member lacked a quorum when it sent the
   * call.
   */
  protected admit(response: Uint8Array, appliedIndex: number): boolean {
    const { floor } = this.context;
    const { spec, row } = this.facts.rpc;
    // An answer of the leader has the leader's revision, which the forwarding peer itself may not have reached.
    const revision = row.onLeader === undefined ? headerRevisionOf(spec.path, response) : 0;
    floor.raise(appliedIndex, revision);
    return revision === 0 || revision >= floor.inForce(this.facts.floor).revision;
  }

  protected buildHead(more: Pick<ForwardHead, "position" | "replyBytesMax">): ForwardHead {
    const { context, peer } = this;
    const { floor } = context;
    const { identity, machine } = context.replica;
    const { call, requiresLeader } = this.facts;
    return {
      handshake: makeHandshake(identity, peer),
      path: call.path,
      address: call.remoteAddress,
      tokenFacts: tokenFactsOf(context, call),
      userAgent: call.header("user-agent") ?? "",
      requiresLeader,
      certificateName: certificateName(call),
      login: loginFor(context, call),
      appliedIndex: Math.max(machine.appliedIndex, floor.inForce(floor.highest).index),
      hasLanes: true,
      id: this.id,
      ...more,
    };
  }
}
