/** Carries out the route that `route.ts` chooses for each call: serves, holds, forwards, or rejects the call. */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { REDIRECTED } from "../../src/api/impairments.ts";
import {
  type Method,
  type ServerCall,
  Status,
  type StreamCall,
  type StreamReceiver,
  type UnaryCall,
} from "../../src/grpc/service.ts";
import { assertDefined } from "../../src/base/assert.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { fail } from "../consensus/fail.ts";
import { nonVoterError } from "../consensus/propose.ts";
import { IGNORE_ALL } from "./authorize.ts";
import type { RpcContext } from "./context.ts";
import { Departures } from "./departures.ts";
import { ArrivedCall, CurrentMember, readsState } from "./facts.ts";
import { ForwardedCall } from "./forward/forwarded-call.ts";
import type { Forwarder } from "./forward/forwarder.ts";
import { MovingStream, type OpenMovable } from "./forward/moving-stream.ts";
import { HeldCalls } from "./held-calls.ts";
import { Repeats } from "./repeats.ts";
import { isUnhindered, type MemberFacts, type Rejection, routeCall } from "./route.ts";
import type { Rpc } from "./rpcs.ts";

/**
 * The pause before a repeated call is rejected again. etcd's client repeats a call every 25 ms, up to 100 times, and logs each
 * attempt. The pause spreads those attempts over a longer time.
 */
const REPEAT_PAUSE_MS = 150;
/** At most this many streams move per heartbeat, so that moving many does not block the event loop. */
const MOVES_PER_TICK = 500;

interface DetourContext extends RpcContext {
  readonly forwarder: Forwarder;
}

type UnaryMethod = Extract<Method, { kind: "unary" }>;
type StreamMethod = Exclude<Method, UnaryMethod>;

export class Detours {
  readonly #context: DetourContext;
  readonly #member: MemberFacts;
  readonly #held: HeldCalls;
  readonly #repeats: Repeats;
  readonly #departures: Departures;
  readonly #streams = new Set<MovingStream>();
  /** The stand-in as of the last heartbeat. Null means that the streams belong on this member. */
  #standIn: MemberId | null = null;
  /** The streams that have yet to move since the stand-in changed. Null if all have moved. */
  #streamsToMove: Iterator<MovingStream, undefined> | null = null;
  #rejectedCount = 0;

  constructor(context: DetourContext) {
    this.#context = context;
    this.#member = new CurrentMember(context);
    this.#held = new HeldCalls(context.config, this.#member);
    this.#repeats = new Repeats(context.config.heartbeatMs);
    this.#departures = new Departures(context, this.#member, this.#repeats);
  }

  /** Calls that were rejected, and streams that were ended, so that their clients try another member. */
  get redirectedCount(): number {
    return this.#rejectedCount + this.#departures.endedCount;
  }

  /** Opens a stream that moves to the stand-in and back whenever the member's state changes. */
  openMoving(call: StreamCall, open: OpenMovable): StreamReceiver {
    const stream = new MovingStream(this.#context, call, open, this.#onClosed);
    this.#streams.add(stream);
    this.#departures.onOpen(stream);
    return stream;
  }

  /**
   * Returns the method with the detours in front of it. If its streams can move between members, as watches can, the router
   * passes `openAsMoving`, which ends up in `openMoving`. Any other stream that is forwarded stays with the same peer.
   */
  guard(
    rpc: Rpc,
    method: Method,
    openAsMoving: ((call: StreamCall) => StreamReceiver) | null,
  ): Method {
    return method.kind === "unary"
      ? this.#guardUnary(rpc, method)
      : this.#guardStream(rpc, method, openAsMoving);
  }

  /** Called at the end of each turn of the Raft loop. */
  onTurn(): void {
    this.#held.poll();
  }

  /** Called at each heartbeat. Moves the next batch of streams if the stand-in has changed. */
  tick(nowMs: number): void {
    this.#repeats.tick();
    this.#departures.tick(nowMs);
    const { health, loop, states } = this.#context;
    const { standIn } = states;
    // Fail the reads that are waiting for the stalled disk. Their clients repeat them, and the repeats are forwarded.
    if (standIn !== null && health.impairment === "disk" && health.isStalled)
      loop.reads.onStalled();
    if (standIn !== this.#standIn) this.#streamsToMove = this.#streams.values();
    this.#standIn = standIn;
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

  #guardUnary(rpc: Rpc, method: UnaryMethod): Method {
    const context = this.#context;
    const dispatch = (call: UnaryCall, facts: ArrivedCall, request: Uint8Array): void => {
      const route = this.#routeOrReject(rpc, facts, request);
      if (route === "serve") method.handle(call, request);
      else if (route === "forward") context.forwarder.unary(call, this.#requireStandIn(), request);
      else if (route === "hold")
        this.#held.holdUnary(facts, request, (kept) => dispatch(call, facts, kept));
    };
    const onCancel = (call: ServerCall): void => {
      if (!context.forwarder.cancel(call)) method.onCancel?.(call);
    };
    return {
      kind: "unary",
      handle: (call, request) => {
        if (this.#servesAtOnce(rpc, call)) method.handle(call, request);
        else dispatch(call, new ArrivedCall(context, rpc, call, request), request);
      },
      // Without `onCancel`, the server counts a canceled call as running until its handler answers. Only a write needs that.
      onCancel: method.onCancel !== null || readsState(rpc) ? onCancel : null,
    };
  }

  #guardStream(rpc: Rpc, method: StreamMethod, openAsMoving: StreamMethod["open"] | null): Method {
    const context = this.#context;
    const dispatch = (call: StreamCall, facts: ArrivedCall): StreamReceiver => {
      const route = this.#routeOrReject(rpc, facts, null);
      if (route === "serve") return method.open(call);
      if (route === "rejected") return IGNORE_ALL;
      if (route === "hold") return this.#held.holdStream(facts, () => dispatch(call, facts));
      return openAsMoving?.(call) ?? context.forwarder.stream(call, this.#requireStandIn());
    };
    return {
      kind: method.kind,
      open: (call) => dispatch(call, new ArrivedCall(context, rpc, call, null)),
    };
  }

  /** The path of nearly every call. It allocates nothing. */
  #servesAtOnce({ row }: Rpc, call: ServerCall): boolean {
    return (
      isUnhindered(this.#member) && row.since === undefined && !(call instanceof ForwardedCall)
    );
  }

  #requireStandIn(): MemberId {
    return assertDefined(this.#context.states.standIn, "a member that forwards has a stand-in");
  }

  /** Returns the call's route. If the route is an error, ends the call with it. `request` is null for a stream. */
  #routeOrReject(
    rpc: Rpc,
    facts: ArrivedCall,
    request: Uint8Array | null,
  ): "serve" | "hold" | "forward" | "rejected" {
    const { call } = facts;
    if (facts.mayDetour) this.#departures.onCall(call);
    const route = routeCall(this.#member, facts);
    if (route === "serve" || route === "hold" || route === "forward") return route;
    if (route === "steer" && !this.#repeats.maybeReject(call, request)) {
      facts.maySteer = false;
      return this.#routeOrReject(rpc, facts, request);
    }
    const { calls } = this.#member;
    if (facts.mayDetour && calls !== "serve" && calls !== "hold") this.#rejectedCount++;
    this.#reject(rpc, facts, route, request);
    return "rejected";
  }

  #reject(
    { spec }: Rpc,
    { call, form }: ArrivedCall,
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
      case "unavailable":
        return call.end(Status.unavailable, this.#context.states.reason);
      case "noLeader":
        return fail(call, API_ERRORS.noLeader);
      case "nonVoter":
        return fail(call, nonVoterError(this.#context));
      case "unimplemented":
        // This is the answer of an etcd that does not have the method.
        return call.end(
          Status.unimplemented,
          `unknown method ${spec.name} for service ${spec.service}`,
        );
    }
  }
}
