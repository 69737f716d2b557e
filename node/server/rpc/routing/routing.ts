/** Carries out the route that `route.ts` chooses for each call: serves, holds, forwards, or rejects the call. */
import { Maintenance } from "../../../../src/api/gen/methods.ts";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { REDIRECTED } from "../../../../src/api/impairments.ts";
import {
  type Method,
  type ServerCall,
  Status,
  type StreamCall,
  type StreamReceiver,
  type UnaryCall,
} from "../../../../src/grpc/service.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { corruptError, nonVoterError } from "../../../replica/consensus/propose.ts";
import { IGNORE_ALL } from "../access/authorize.ts";
import { mayBeProxy } from "./client-kind.ts";
import { Departures } from "./departures.ts";
import { ArrivedCall, CurrentMember, readsState, type FactsContext } from "./facts.ts";
import { ForwardedCall } from "../forward/forwarded-call.ts";
import { type MoveContext, MovingStream, type OpenMovable } from "../forward/moving-stream.ts";
import { HeldCalls } from "./held-calls.ts";
import { Repeats } from "./repeats.ts";
import { isUnhindered, type MemberFacts, type Rejection, routeCall } from "./route.ts";
import type { Rpc } from "../rpcs.ts";

/**
 * The pause before a repeated call is rejected again. etcd's client repeats a call every 25 ms, up to 100 times, and logs each
 * attempt. The pause spreads those attempts over a longer time.
 */
const REPEAT_PAUSE_MS = 150;
/** At most this many streams move per heartbeat, so that moving many does not block the event loop. */
const MOVES_PER_TICK = 500;

interface RoutingContext extends FactsContext, MoveContext {}

type UnaryMethod = Extract<Method, { kind: "unary" }>;
type StreamMethod = Exclude<Method, UnaryMethod>;

export class Routing {
  readonly #context: RoutingContext;
  readonly #member: MemberFacts;
  readonly #held: HeldCalls;
  readonly #repeats: Repeats;
  readonly #departures: Departures;
  readonly #streams = new Set<MovingStream>();
  /** The open streams that cannot move, such as snapshots. */
  readonly #fixedStreams = new Set<StreamCall>();
  /** The streams that have yet to be visited in this round. Null between rounds. */
  #streamsToMove: Iterator<MovingStream, undefined> | null = null;
  /** Whether another round must follow, because the member has had a forwarding peer since this round began. */
  #isRoundDue = false;
  #rejectedCount = 0;

  constructor(context: RoutingContext) {
    this.#context = context;
    this.#member = new CurrentMember(context);
    this.#held = new HeldCalls(context.replica.config, this.#member);
    this.#repeats = new Repeats(context.replica.config.heartbeatMs);
    this.#departures = new Departures(context, this.#member, this.#repeats);
  }

  /** Calls that were rejected, and streams that were ended, so that their clients try another member. */
  get redirectedCount(): number {
    return this.#rejectedCount + this.#departures.endedCount;
  }

  /** Opens a stream that moves to the forwarding peer and back whenever the member's state changes. */
  openMoving(rpc: Rpc, call: StreamCall, open: OpenMovable): StreamReceiver {
    const facts = new ArrivedCall(this.#context, rpc, call, null);
    const stream = new MovingStream(this.#context, this.#member, facts, open, this.#onClosed);
    this.#streams.add(stream);
    this.#departures.onOpen(stream);
    return stream;
  }

  /** Returns the method with routing in front of it. */
  route(rpc: Rpc, method: Method): Method {
    return method.kind === "unary" ? this.#routeUnary(rpc, method) : this.#routeStream(rpc, method);
  }

  /** Ends all streams at once, also those of peers. Called when the member may no longer serve its data. */
  endStreams(): void {
    for (const stream of Array.from(this.#streams)) {
      if (stream.call.ended) continue;
      stream.prepareToResume();
      this.#departures.endStream(stream.call);
    }
    for (const call of Array.from(this.#fixedStreams))
      if (!call.ended) call.end(Status.unavailable, this.#context.states.reason);
  }

  /** Called at the end of each cycle of the Raft loop. */
  onCycle(): void {
    this.#held.poll();
  }

  /** Called at each heartbeat. Visits the next batch of streams, and moves those that are in the wrong place. */
  tick(nowMs: number): void {
    this.#repeats.tick();
    this.#departures.tick(nowMs);
    const hasForwardingPeer = this.#context.states.forwardingPeer !== null;
    this.#isRoundDue ||= hasForwardingPeer;
    if (this.#isRoundDue && this.#streamsToMove === null) {
      this.#streamsToMove = this.#streams.values();
      this.#isRoundDue = hasForwardingPeer;
    }
    this.#moveNextStreams();
  }

  #moveNextStreams(): void {
    for (let moves = 0; moves < MOVES_PER_TICK && this.#streamsToMove !== null; moves++) {
      const { done, value } = this.#streamsToMove.next();
      if (done === true) this.#streamsToMove = null;
      else value.relocate();
    }
  }

  readonly #onClosed = (stream: MovingStream): void => {
    this.#streams.delete(stream);
    this.#departures.onClose(stream);
  };

  #routeUnary(rpc: Rpc, method: UnaryMethod): Method {
    const context = this.#context;
    const dispatch = (facts: ArrivedCall<UnaryCall>, request: Uint8Array): void => {
      const route = this.#routeOrReject(facts, request);
      const again = (kept: Uint8Array): void => dispatch(facts, kept);
      if (route === "serve") method.handle(facts.call, request);
      else if (route === "forward") context.forwarder.unary(facts, request, again);
      else if (route === "hold") this.#held.holdUnary(facts, request, again);
    };
    const onCancel = (call: ServerCall): void => {
      if (!context.forwarder.cancel(call)) method.onCancel?.(call);
    };
    return {
      kind: "unary",
      handle: (call, request) => {
        if (this.#servesAtOnce(rpc, call)) method.handle(call, request);
        else dispatch(new ArrivedCall(context, rpc, call, request), request);
      },
      // Without `onCancel`, the server counts a canceled call as running until its handler answers. Only a write needs that.
      onCancel: method.onCancel !== null || readsState(rpc) ? onCancel : null,
      awaitsOthers: method.awaitsOthers === true,
    };
  }

  #routeStream(rpc: Rpc, method: StreamMethod): Method {
    const context = this.#context;
    const dispatch = (facts: ArrivedCall<StreamCall>): StreamReceiver => {
      const route = this.#routeOrReject(facts, null);
      if (route === "rejected") return IGNORE_ALL;
      if (route === "hold")
        return this.#held.holdStream(facts, context.memory.requests, () => dispatch(facts));
      // A movable stream goes to the forwarding peer by itself.
      if (facts.form === "movable") return method.open(facts.call);
      if (route === "serve") return this.#track(facts.call, method.open(facts.call));
      return context.forwarder.fixedStream(facts, () => dispatch(facts));
    };
    const open = (call: StreamCall): StreamReceiver =>
      rpc.row.reads === undefined
        ? dispatch(new ArrivedCall(context, rpc, call, null))
        : openAtFirstMessage((request) => dispatch(new ArrivedCall(context, rpc, call, request)));
    return { kind: method.kind, open };
  }

  #track(call: StreamCall, receiver: StreamReceiver): StreamReceiver {
    if (call.ended) return receiver;
    this.#fixedStreams.add(call);
    return {
      onMessage: (message) => receiver.onMessage(message),
      onHalfClose: () => receiver.onHalfClose(),
      onClose: () => {
        this.#fixedStreams.delete(call);
        receiver.onClose();
      },
    };
  }

  /** The path of nearly every call. It allocates nothing. */
  #servesAtOnce({ row }: Rpc, call: ServerCall): boolean {
    return (
      isUnhindered(this.#member) && row.since === undefined && !(call instanceof ForwardedCall)
    );
  }

  /** Returns the call's route. If the route is an error, ends the call with it. `request` is null for a stream. */
  #routeOrReject(
    facts: ArrivedCall,
    request: Uint8Array | null,
  ): "serve" | "hold" | "forward" | "rejected" {
    const { call } = facts;
    if (facts.mayReroute) this.#departures.onCall(call);
    const route = routeCall(this.#member, facts);
    if (route === "serve" || route === "hold" || route === "forward") return route;
    if (route === "steer" && !this.#repeats.maybeReject(call, request)) {
      facts.maySteer = false;
      return this.#routeOrReject(facts, request);
    }
    const { calls } = this.#member;
    if (facts.mayReroute && calls !== "serve" && calls !== "hold") this.#rejectedCount++;
    this.#reject(facts, route, request);
    return "rejected";
  }

  #reject(
    { call, form, rpc: { spec } }: ArrivedCall,
    rejection: Rejection | "steer",
    request: Uint8Array | null,
  ): void {
    const redirect = (): void => call.end(Status.unavailable, REDIRECTED);
    switch (rejection) {
      case "redirect":
        return redirect();
      case "steer":
        // After HTTP/2's REFUSED_STREAM, grpc-go opens a stream again at once.
        return form === "unary" ? redirect() : call.refuse?.();
      case "repeat":
        if (request === null || !this.#repeats.isRepeat(call, request)) return redirect();
        return void setTimeout(redirect, REPEAT_PAUSE_MS);
      case "unavailable": {
        // As in etcd, a member that the alarm CORRUPT names says so. etcd's grpc-proxy would then give up its watches in silence.
        const saysCorrupt = this.#member.isOutvoted && !(form === "movable" && mayBeProxy(call));
        const corrupt = saysCorrupt ? corruptError(this.#context.replica) : null;
        if (corrupt !== null) return fail(call, corrupt);
        // After "unavailable", etcdctl asks the same member for its snapshot again, without end.
        const isFinal = this.#member.isOutvoted && spec === Maintenance.snapshot;
        const status = isFinal ? Status.failedPrecondition : Status.unavailable;
        return call.end(status, this.#context.states.reason);
      }
      case "noLeader":
        return fail(call, API_ERRORS.noLeader);
      case "nonVoter":
        return fail(call, nonVoterError(this.#context.replica));
      case "unimplemented":
        // This is the answer of an etcd that does not have the method.
        return call.end(
          Status.unimplemented,
          `unknown method ${spec.name} for service ${spec.service}`,
        );
    }
  }
}

/** Delays the opening of a stream whose route depends on its request. `open` gets null if the client sends none. */
function openAtFirstMessage(open: (request: Uint8Array | null) => StreamReceiver): StreamReceiver {
  let receiver: StreamReceiver | null = null;
  return {
    onMessage: (message) => (receiver ??= open(message)).onMessage(message),
    onHalfClose: () => (receiver ??= open(null)).onHalfClose(),
    onClose: () => receiver?.onClose(),
  };
}
