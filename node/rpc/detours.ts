/**
 * Decides what happens to the calls and streams that any member could answer. A healthy member serves each call at once.
 * Otherwise the call may take a detour, depending on `states.calls`, which `src/api/member-states.ts` declares for each state of
 * the member:
 * - "hold": the call waits, because the member is starting.
 * - "forward": a ready peer, called the stand-in, serves the call.
 * - "steer": the member is slow. It serves the call, unless it can redirect the client, which then tries another member.
 * - "reject": the member rejects the call if it needs a quorum.
 * - "withhold": the member rejects every call.
 *
 * To redirect a call is to end it, unexecuted, with the error text `REDIRECTED`. Quorate's client library and etcd's Go client
 * then repeat it at another member. In the last three states, `Departures` also asks clients to reconnect, and ends streams.
 *
 * In this file, `request` is null for a stream, and a call is local if this member can answer it without a quorum. The restart
 * gate opens once the member has applied as much as it had before its restart.
 */
import { KV } from "../../src/api/gen/methods.ts";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { HEALTH_KEYS, REDIRECTED } from "../../src/api/impairments.ts";
import { DecodeError } from "../../src/api/reader.ts";
import { decodeRangeRequest } from "../../src/api/gen/kv.ts";
import {
  type Method,
  type ServerCall,
  Status,
  type StreamCall,
  type StreamReceiver,
  type UnaryCall,
} from "../../src/grpc/service.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { isSecure } from "../config/urls.ts";
import { fail } from "../consensus/fail.ts";
import type { Links } from "../peer/links.ts";
import { IGNORE_ALL } from "./authorize.ts";
import { redirectConsentOf, isGoClient, namesMember, requiresLeader } from "./client-kind.ts";
import { Departures } from "./departures.ts";
import { ForwardedCall } from "./forward/forwarded-call.ts";
import { type MoveContext, MovingStream, type OpenMovable } from "./forward/moving-stream.ts";
import { HeldCalls } from "./held-calls.ts";
import { Repeats } from "./repeats.ts";
import type { RestartGate } from "./restart-gate.ts";
import type { Rpc } from "./rpcs.ts";

/**
 * The pause before a repeated call is rejected again. etcd's client repeats a call every 25 ms, up to 100 times, and logs each
 * attempt. The pause spreads those attempts over a longer time.
 */
const REPEAT_PAUSE_MS = 150;
/** At most this many streams move per heartbeat, so that moving many does not block the event loop. */
const MOVES_PER_TICK = 500;

interface DetourContext extends MoveContext {
  readonly links: Links;
  readonly restartGate: RestartGate;
}

export class Detours {
  readonly #context: DetourContext;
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
    this.#held = new HeldCalls(context);
    this.#repeats = new Repeats(context.config.heartbeatMs);
    this.#departures = new Departures(context, this.#repeats);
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
    const { forwarder, states } = this.#context;
    // A call first meets this barrier, which returns null to let it pass, or else a function that tells when it may pass. After
    // that, `#chooseDetour` decides where the call goes.
    const barrier = (call: ServerCall, request: Uint8Array | null): (() => boolean) | null => {
      if (call instanceof ForwardedCall) return this.#releaseConditionOfForwarded(call);
      return states.calls === "hold" ? this.#releaseConditionOf(rpc, call, request) : null;
    };
    if (method.kind !== "unary") {
      const open = (call: StreamCall): StreamReceiver => {
        const detour = states.calls === "serve" ? null : this.#chooseDetour(rpc, call, null);
        if (detour === null) return method.open(call);
        if (detour === "ended") return IGNORE_ALL;
        return openAsMoving?.(call) ?? forwarder.stream(call, detour);
      };
      return this.#held.guard({ kind: method.kind, open }, barrier);
    }
    const handle = (call: UnaryCall, message: Uint8Array): void => {
      const detour = states.calls === "serve" ? null : this.#chooseDetour(rpc, call, message);
      if (detour === null) method.handle(call, message);
      else if (detour !== "ended") forwarder.unary(call, detour, message);
    };
    const onCancel = (call: ServerCall): void => {
      if (!forwarder.cancel(call)) method.onCancel?.(call);
    };
    return this.#held.guard(
      { kind: "unary", handle, onCancel: method.onCancel && onCancel },
      barrier,
    );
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

  /**
   * For a call that arrives while the member is starting, returns a function that tells when it may pass, or null if it may pass
   * now. The call could also wait in the Raft loop or at the restart gate, but from there it could no longer be forwarded.
   */
  #releaseConditionOf(
    rpc: Rpc,
    call: ServerCall,
    request: Uint8Array | null,
  ): (() => boolean) | null {
    const { restartGate, states } = this.#context;
    if (!mayDetour(call, request)) return null;
    const isLocal = !needsQuorum(rpc, request);
    const mayPass = (): boolean => states.calls !== "hold" || (isLocal && restartGate.isOpen);
    return mayPass() ? null : mayPass;
  }

  /**
   * Like `#releaseConditionOf`, for a call that a peer has forwarded. It waits until this member has applied as much as that
   * peer, so that it reads no older data.
   */
  #releaseConditionOfForwarded({ head }: ForwardedCall): (() => boolean) | null {
    const mayPass = (): boolean => this.#context.machine.appliedIndex >= head.appliedIndex;
    return mayPass() ? null : mayPass;
  }

  /**
   * Returns the peer that serves the call, "ended" if the call was turned away, or null if this member serves it. The first of
   * these that is possible happens:
   * 1. Quorate's client library is redirected, if it is already connected to another member.
   * 2. The call is rejected, if the member's state requires that.
   * 3. The call is forwarded to the stand-in.
   * 4. etcd's Go client is steered to another member.
   * 5. This member serves the call.
   */
  #chooseDetour(rpc: Rpc, call: ServerCall, request: Uint8Array | null): MemberId | "ended" | null {
    const { calls, standIn } = this.#context.states;
    // In the state "hold", the barrier has already let this call pass.
    if (calls === "hold" || !mayDetour(call, request)) return null;
    // With no peer to forward to, the member may also ask the client to reconnect, so that a load balancer picks another member.
    if (standIn === null) this.#departures.onCall(call);
    const isLocal = !needsQuorum(rpc, request);
    const isRejected = calls === "withhold" || (calls === "reject" && !isLocal);
    const isLocalUnary = isLocal && request !== null;
    // The client library says in a header whether it has another connection. It is not sent there for a unary call that this
    // member can and may answer alone.
    const isConnectedElsewhere = redirectConsentOf(call) === "now";
    if (isConnectedElsewhere && (isRejected || !isLocalUnary)) return this.#redirect(call);
    if (isRejected) return this.#reject(call, request);
    // Until the restart gate opens, the member does not know what it applied before its restart. So it cannot tell the stand-in
    // how much to apply first, and keeps the call.
    if (standIn !== null && isLocal && !this.#context.restartGate.isOpen) return null;
    // A call is not forwarded if its client wants the answer from this very member.
    if (standIn !== null && !namesMember(call) && !this.#exposesPassword(rpc, standIn))
      return standIn;
    return this.#steer(call, request, isLocal);
  }

  /** Whether forwarding would send a password without TLS, although clients may have sent it with TLS. */
  #exposesPassword({ row }: Rpc, peer: MemberId): boolean {
    const { config, links } = this.#context;
    if (row.hasPassword !== true || links.routeTo(peer)?.url.startsWith("https:") === true)
      return false;
    return [...config.listenClientUrls, ...config.listenClientHttpUrls].some(isSecure);
  }

  /**
   * Turns a call of etcd's Go client away if another member would probably serve it sooner, so that the client tries its next
   * endpoint. Returns null if this member serves the call. The client may have no other endpoint, so `Repeats` remembers each
   * rejection, and lets the call through if it comes back.
   */
  #steer(call: ServerCall, request: Uint8Array | null, isLocal: boolean): "ended" | null {
    // A stream is turned away if streams get their messages late here, and a unary call if it needs a quorum. The exception is a
    // member that lacks CPU time (the impairment "process"): a unary call has already waited by the time that it gets here.
    const isSoonerElsewhere =
      request === null
        ? this.#departures.areStreamsStuck
        : !isLocal && this.#context.health.impairment !== "process";
    if (!isSoonerElsewhere || !isGoClient(call)) return null;
    if (!this.#repeats.maybeReject(call, request)) return null;
    if (request !== null) return this.#redirect(call);
    // A stream is ended with HTTP/2's REFUSED_STREAM instead, after which grpc-go opens it again at once.
    this.#rejectedCount++;
    call.refuse?.();
    return "ended";
  }

  #redirect(call: ServerCall): "ended" {
    this.#rejectedCount++;
    call.end(Status.unavailable, REDIRECTED);
    return "ended";
  }

  /** Ends the call with the error after which its client library tries again. The call has not been executed. */
  #reject(call: ServerCall, request: Uint8Array | null): "ended" {
    const { calls, reason } = this.#context.states;
    this.#rejectedCount++;
    if (!isGoClient(call)) {
      if (calls === "reject" && requiresLeader(call)) fail(call, API_ERRORS.noLeader);
      else call.end(Status.unavailable, reason);
      return "ended";
    }
    // The Go client repeats a write only if the error text is `REDIRECTED`. It repeats a read whatever the text, so a read gets
    // the real reason for the client's log.
    const isRead = call.path === KV.range.path;
    const end = (): void => call.end(Status.unavailable, isRead ? reason : REDIRECTED);
    const isRepeat = request !== null && this.#repeats.isRepeat(call, request);
    // A read is rejected without the pause: a client that polls sends the same read again and again, which only looks like a
    // repeat.
    if (isRepeat && !isRead) setTimeout(end, REPEAT_PAUSE_MS);
    else end();
    return "ended";
  }
}

/**
 * Whether the call may take a detour. A call is forwarded at most once, and a health check is about the member that received it.
 */
function mayDetour(call: ServerCall, request: Uint8Array | null): boolean {
  if (call instanceof ForwardedCall) return false;
  if (call.path !== KV.range.path || request === null) return true;
  return unlessUndecodable(() => {
    const { key, rangeEnd } = decodeRangeRequest(request);
    return rangeEnd.length > 0 || !HEALTH_KEYS.has(Buffer.from(key).toString("latin1"));
  });
}

/** Each method declares `withoutQuorum`: true if it never needs a quorum, or a function that tells for a given request. */
function needsQuorum({ spec, row: { withoutQuorum } }: Rpc, request: Uint8Array | null): boolean {
  if (typeof withoutQuorum !== "function") return withoutQuorum !== true;
  return request === null || unlessUndecodable(() => !withoutQuorum(spec.decodeRequest(request)));
}

/** Returns the result of `check`, or false if the request cannot be decoded. The request's handler reports that error. */
function unlessUndecodable(check: () => boolean): boolean {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return false;
  }
}
