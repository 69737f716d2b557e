/**
 * Asks clients to reconnect, and ends their streams, while this member can neither serve their calls well nor forward them. A
 * load balancer that checks `/ready` steers only new connections, and a gRPC client keeps its connection until it gets a GOAWAY.
 *
 * The member asks while `states.calls`, which says what it does with its clients' calls, is one of these:
 * - "steer": it still serves calls, but slowly.
 * - "reject": it rejects the calls that need a quorum.
 * - "withhold": it rejects all calls.
 *
 * It asks in two ways. `onCall` sends a GOAWAY on the connection of a new call. `tick` ends open watches and streams of lease
 * renewals, which a GOAWAY alone would leave running.
 *
 * The member cannot see whether there is a balancer, or when the balancer has dropped it. So the member keeps asking, at
 * intervals that grow the longer it has been asking.
 */
import { Watch } from "../../../../src/api/gen/methods.ts";
import { type ServerCall, Status } from "../../../../src/grpc/service.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { States } from "../../../replica/consensus/states.ts";
import { redirectConsentOf, isGoClient, namesMember, requiresLeader } from "./client-kind.ts";
import type { MovingStream } from "../forward/moving-stream.ts";
import { hasToken } from "../access/principal.ts";
import type { Repeats } from "./repeats.ts";
import type { MemberFacts } from "./route.ts";

/**
 * A connection or stream may stay for this share of the time since the member began to ask, and at least an election timeout. For
 * example, after 30 s of asking, a client is sent away once it has been here for 10 s.
 */
const STAY_SHARE = 1 / 3;
/** Each new connection costs a member up to 3 ms for its TLS handshake. */
const GOAWAYS_PER_SECOND = 200;
/**
 * No stream is ended for this many heartbeats after this member has led. After a leadership transfer, the peers may briefly know
 * no leader, and would reject a watch that requires one.
 */
const SETTLING_HEARTBEATS = 1.5;
/**
 * A watch whose client may not resume it outlasts a cut of this length. All members may be cut off from each other, as when a
 * switch fails over, and the client would then lose its watch for nothing.
 */
const SHORT_CUT_MS = 10_000;
/** The election timeouts that members may need after a cut to connect again. */
const RECONNECT_ELECTIONS = 3;
/** With this minimum age, even a new connection gets a GOAWAY. */
const ANY_AGE_MS = 0;

interface DeparturesContext {
  readonly replica: Replica;
  readonly states: States;
}

export class Departures {
  /** The number of streams that were ended. */
  endedCount = 0;
  readonly #context: DeparturesContext;
  readonly #replica: Replica;
  readonly #member: MemberFacts;
  readonly #repeats: Repeats;
  /** The queue of streams to end, oldest first, with the time when each was opened or put back because it could not be ended. */
  readonly #streams = new Map<MovingStream, number>();
  /** When the member began to ask clients to reconnect; null while it is not asking. */
  #askingSinceMs: number | null = null;
  /** The last heartbeat at which the member did not reject calls. */
  #lastServedAtMs: number = performance.now();
  #lastLedAtMs = Number.NEGATIVE_INFINITY;
  /** How many more connections may get a GOAWAY before the next heartbeat. */
  #goawaysLeft = 0;

  constructor(context: DeparturesContext, member: MemberFacts, repeats: Repeats) {
    this.#member = member;
    this.#context = context;
    this.#replica = context.replica;
    this.#repeats = repeats;
  }

  /** Tracks the stream, unless it has no connection to close, or its application wants this member and no other. */
  onOpen(stream: MovingStream): void {
    if (stream.call.reconnect !== undefined && !namesMember(stream.call))
      this.#streams.set(stream, performance.now());
  }

  onClose(stream: MovingStream): void {
    this.#streams.delete(stream);
  }

  onCall(call: ServerCall): void {
    if (this.#askingSinceMs !== null && this.#goawaysLeft > 0 && !namesMember(call))
      this.#askToReconnect(call, this.#allowedStayMs(performance.now(), this.#askingSinceMs));
  }

  /** Called at each heartbeat. Starts or stops asking clients to reconnect, and ends the streams that are due. */
  tick(nowMs: number): void {
    const { states } = this.#context;
    const { config } = this.#replica;
    if (this.#replica.isLeader()) this.#lastLedAtMs = nowMs;
    const { calls } = states;
    const isRejecting = calls === "reject" || calls === "withhold";
    if (!isRejecting) this.#lastServedAtMs = nowMs;
    const isAsking = isRejecting || calls === "steer";
    this.#askingSinceMs = isAsking ? (this.#askingSinceMs ?? nowMs) : null;
    if (this.#askingSinceMs === null) return;
    this.#goawaysLeft = Math.ceil((GOAWAYS_PER_SECOND * config.heartbeatMs) / 1000);
    const hasSettled = nowMs - this.#lastLedAtMs > SETTLING_HEARTBEATS * config.heartbeatMs;
    if (hasSettled && this.#member.areStreamsStuck) this.#endStreams(nowMs, this.#askingSinceMs);
  }

  #allowedStayMs(nowMs: number, askingSinceMs: number): number {
    return Math.max(this.#replica.config.electionMs, STAY_SHARE * (nowMs - askingSinceMs));
  }

  /**
   * Sends a GOAWAY if the connection is at least `ageMsMin` old. A member that is short of CPU time sends none, because the new
   * TLS handshakes would take what little time it has.
   */
  #askToReconnect(call: ServerCall, ageMsMin: number): void {
    if (this.#member.lacksCpu) return;
    if (call.reconnect?.(ageMsMin) === true) this.#goawaysLeft--;
  }

  /** Ends the streams that have stayed long enough, oldest first, until this heartbeat's GOAWAYs are used up. */
  #endStreams(nowMs: number, askingSinceMs: number): void {
    const dueIfQueuedByMs = nowMs - this.#allowedStayMs(nowMs, askingSinceMs);
    // After that long without service, a stream ends even if its client may lose its place, as it would at a restart.
    const patienceMs = SHORT_CUT_MS + RECONNECT_ELECTIONS * this.#replica.config.electionMs;
    const isLasting = nowMs - this.#lastServedAtMs > patienceMs;
    for (const [stream, queuedAtMs] of this.#streams) {
      if (queuedAtMs > dueIfQueuedByMs || this.#goawaysLeft <= 0) return;
      const { call } = stream;
      this.#streams.delete(stream);
      if (call.ended) continue;
      const predatesAsking = queuedAtMs < askingSinceMs;
      // `prepareToResume` sends what the client needs to resume, and returns false if the client could still lose its place.
      const endsNow =
        (isLasting || this.#gainsByEnd(call, predatesAsking)) &&
        (stream.prepareToResume() || isLasting);
      if (endsNow) this.endStream(call);
      // Otherwise the stream goes to the end of the queue, for another try later.
      else this.#streams.set(stream, nowMs);
    }
  }

  /** Ends a watch or a stream of renewals so that its client continues at another member. */
  endStream(call: ServerCall): void {
    this.endedCount++;
    // The GOAWAY comes first, so that the client opens the next stream on a new connection.
    this.#askToReconnect(call, ANY_AGE_MS);
    // Only Quorate's client library sends the header with which a client consents to be redirected. That library gets the status
    // OK, and opens the stream again. It uses grpc-js, which after an error would drop the messages that it has not delivered
    // yet, such as the progress notification that tells a watch where to resume.
    if (redirectConsentOf(call) !== null) call.end(Status.ok, "");
    else call.end(Status.unavailable, this.#context.states.reason);
  }

  /**
   * Whether the client gains if its stream ends. A member that still serves, however slowly, ends a stream only if its client
   * would lose nothing by having to come back to this member. `predatesAsking` is true if the stream was queued before the member
   * began to ask. A later stream may belong to a client that was sent away and has come back.
   */
  #gainsByEnd(call: ServerCall, predatesAsking: boolean): boolean {
    const { calls } = this.#context.states;
    const isWatch = call.path === Watch.watch.path;
    // Only Quorate's client library, which sends its consent, and etcd's Go client are known to open a stream again.
    const hasConsent = redirectConsentOf(call) !== null;
    const resumes = hasConsent || isGoClient(call);
    // With a token, the Go client logs in before it opens the stream again, and gives a watch up if that login times out.
    const resumesInCut = hasConsent || (resumes && !hasToken(call));
    // A lease would expire here, and a watch that requires a leader would end anyway.
    if (calls === "reject") return resumesInCut || !isWatch || requiresLeader(call);
    if (calls === "withhold") return true;
    if (!resumes) return false;
    // A client that is known to have other endpoints does not have to come back.
    if (this.#repeats.hasOtherEndpoints(call)) return true;
    // With a token, the client has to log in again, which this member may be unable to answer in time.
    if (isWatch) return hasConsent || !hasToken(call);
    // Any other stream renews leases. Ending it loses the answers that are on their way, so its client is sent away only once.
    return predatesAsking && !hasToken(call);
  }
}
