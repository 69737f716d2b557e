/**
 * Sends the clients of an impaired member to its peers. etcd's Go client uses its endpoints in turn whatever their state, but it
 * repeats a call on the next one if the call was rejected before it was executed.
 *
 * A member cannot see which endpoints a client has. So it rejects each call once, and serves the call if it comes back. Whether
 * most calls of a connection come back or stay away then tells if its client has other endpoints.
 *
 * Quorate's client library needs no such guess, because it says so in a header.
 */
import { Watch } from "../../src/api/gen/methods.ts";
import {
  describeImpairment,
  REDIRECT_HEADER,
  type RedirectConsent,
  REDIRECTED,
} from "../../src/api/impairments.ts";
import { crc32 } from "../../src/base/checksum.ts";
import { type ServerCall, Status } from "../../src/grpc/service.ts";
import type { Health } from "../consensus/replica.ts";

/** A rejected call is remembered for one to two periods. etcd's client waits half a second before it opens a stream again. */
const PERIOD_MS = 1_000;
/** Further calls in a period are served. */
const REJECTIONS_MAX = 50_000;
/** With a score of this size, it is known whether a client has other endpoints. A call that is canceled stays away too. */
const SCORE_SURE = 3;
const SCORE_MAX = 8;
/** The calls of a client with other endpoints come back by chance, or only look like an earlier one. */
const REJECTIONS_WITH_OTHERS = 4;
const IDLE_PERIODS_MAX = 120;
/** Heartbeats after a leadership transfer in which the peers may know no leader, and would reject a watch that requires one. */
const SETTLING_HEARTBEATS = 1.5;

interface RedirectContext {
  readonly config: { readonly heartbeatMs: number };
  readonly health: Pick<Health, "impairment" | "isStalled">;
  isLeader(): boolean;
}

/** A stream that its client opens again when this member ends it. */
export interface ResumableStream {
  readonly hasToken: boolean;
  /** Sends what the client needs to resume. Returns false if it might lose its place all the same. */
  prepareToResume(): boolean;
}

/** What is known of one connection. */
interface Client {
  /** Calls that have stayed away, less those that have come back. */
  score: number;
  /** The last period in which one of its calls was rejected. */
  period: number;
}

interface Rejection {
  readonly client: Client;
  /** Since such a call was last served. */
  count: number;
  hasComeBack: boolean;
}

class Period {
  /** By `keyOf`. */
  readonly rejections = new Map<string, Rejection>();
  /** The streams that were ended, by `keyOf`. */
  readonly ended = new Set<string>();
  /** The addresses of Quorate's clients that have said that they are connected to another member. */
  readonly connected = new Set<string>();
  /** New streams of Quorate's clients that may still have been connecting to the other members. */
  readonly early = new WeakSet<ServerCall>();
}

export class Redirects {
  readonly #context: RedirectContext;
  readonly #streams = new Map<ServerCall, ResumableStream>();
  /** By address. */
  readonly #clients = new Map<string, Client>();
  #current = new Period();
  #previous = new Period();
  #periods = 0;
  /** Counts heartbeats instead of time, so that a pause of the process does not make it forget a call that is on its way back. */
  #ticks = 0;
  #ledAtMs = Number.NEGATIVE_INFINITY;
  /** The streams that were open when the impairment began have been offered a move. */
  #hasEndedStreams = false;
  /** Calls that were rejected, and streams that were ended. */
  count = 0;

  constructor(context: RedirectContext) {
    this.#context = context;
  }

  get isActive(): boolean {
    return this.#context.health.impairment !== null;
  }

  /** Returns true if it has ended the call, so that the client repeats it. Call it only while `isActive`. */
  redirectCall(call: ServerCall, request: Uint8Array): boolean {
    if (consentOf(call) === "now") return this.#sendAway(call);
    // The call has done its waiting by now, and may have to wait again if it comes back.
    if (this.#context.health.impairment === "process") return false;
    if (!this.#maybeReject(call, crc32(request))) return false;
    call.end(Status.unavailable, REDIRECTED);
    return true;
  }

  /** The same for a stream that has just been opened. grpc-go repeats a refused one at once. */
  redirectStream(call: ServerCall): boolean {
    const consent = consentOf(call);
    if (consent === "now") return this.#sendAway(call);
    if (consent === "later" && !this.isResumed(call)) this.#current.early.add(call);
    if (!this.#maybeReject(call, 0)) return false;
    call.refuse?.();
    return true;
  }

  /** Whether the call takes the place of a stream that this member has just ended. */
  isResumed(call: ServerCall): boolean {
    const key = keyOf(call, 0);
    return this.#current.ended.has(key) || this.#previous.ended.has(key);
  }

  onOpen(call: ServerCall, stream: ResumableStream): void {
    if (isRepeated(call) || consentOf(call) !== null) this.#streams.set(call, stream);
  }

  onClose(call: ServerCall): void {
    this.#streams.delete(call);
  }

  /** Called at each heartbeat. */
  tick(nowMs: number): void {
    const { heartbeatMs } = this.#context.config;
    if (this.#context.isLeader()) this.#ledAtMs = nowMs;
    const mayEnd = this.isActive && nowMs - this.#ledAtMs > SETTLING_HEARTBEATS * heartbeatMs;
    if (mayEnd && !this.#hasEndedStreams) this.#endStreams(isSafeToEnd);
    this.#hasEndedStreams = mayEnd;
    if (++this.#ticks * heartbeatMs < PERIOD_MS) return;
    this.#ticks = 0;
    const [{ early }, { connected }] = [this.#previous, this.#current];
    this.#nextPeriod();
    if (!mayEnd) return;
    const { isStalled } = this.#context.health;
    this.#endStreams((call, stream) => {
      const client = this.#clients.get(call.remoteAddress);
      if (connected.has(call.remoteAddress) || hasOthers(client)) return true;
      // A stream also comes back by chance, or during an election. A watch on a stalled member loses nothing by another try,
      // but a stream of renewals would lose the answers that are on their way.
      const isStuck = isStalled && call.path === Watch.watch.path;
      const deservesRetry = isStuck && client !== undefined && !isAlone(client);
      return isSafeToEnd(call, stream) && (early.has(call) || deservesRetry);
    });
  }

  #sendAway(call: ServerCall): true {
    this.#current.connected.add(call.remoteAddress);
    this.count++;
    call.end(Status.unavailable, REDIRECTED);
    return true;
  }

  #maybeReject(call: ServerCall, checksum: number): boolean {
    const { rejections } = this.#current;
    if (!isRepeated(call) || rejections.size >= REJECTIONS_MAX) return false;
    const key = keyOf(call, checksum);
    const known = rejections.get(key) ?? this.#previous.rejections.get(key);
    const client = this.#clients.get(call.remoteAddress) ?? { score: 0, period: -1 };
    if (known !== undefined && known.count > 0) {
      known.hasComeBack = true;
      if (known.count >= (hasOthers(client) ? REJECTIONS_WITH_OTHERS : 1)) {
        known.count = 0;
        return false;
      }
    } else if (isAlone(client) && client.period === this.#periods) {
      return false; // One call in each period is enough to notice that the client has found another endpoint.
    }
    const rejection = known ?? { client, count: 0, hasComeBack: false };
    rejection.count++;
    rejections.set(key, rejection);
    client.period = this.#periods;
    this.#clients.set(call.remoteAddress, client);
    this.count++;
    return true;
  }

  #nextPeriod(): void {
    this.#periods++;
    const changes = new Map<Client, number>();
    for (const { client, hasComeBack } of this.#previous.rejections.values())
      changes.set(client, (changes.get(client) ?? 0) + (hasComeBack ? -1 : 1));
    for (const [client, change] of changes)
      client.score = Math.max(-SCORE_MAX, Math.min(SCORE_MAX, client.score + change));
    for (const [address, { period }] of this.#clients)
      if (this.#periods - period > IDLE_PERIODS_MAX) this.#clients.delete(address);
    this.#previous = this.#current;
    this.#current = new Period();
  }

  #endStreams(isWanted: (call: ServerCall, stream: ResumableStream) => boolean): void {
    const { impairment } = this.#context.health;
    if (impairment === null) return;
    for (const [call, stream] of this.#streams) {
      if (call.ended || !isWanted(call, stream) || !stream.prepareToResume()) continue;
      this.#current.ended.add(keyOf(call, 0));
      this.count++;
      // After an error, grpc-js drops the messages that it has not delivered yet, such as the progress notification.
      if (consentOf(call) !== null) call.end(Status.ok, "");
      else call.end(Status.unavailable, describeImpairment(impairment));
    }
  }
}

/**
 * Whether a stream may be ended although its client may have no other member. With a token, the client may have to log in again,
 * and this member may be unable to answer that. Quorate's client keeps trying, and its watch loses nothing by the wait. But a
 * lease would expire.
 */
function isSafeToEnd(call: ServerCall, { hasToken }: ResumableStream): boolean {
  return !hasToken || (call.path === Watch.watch.path && consentOf(call) !== null);
}

function hasOthers(client: Client | undefined): boolean {
  return client !== undefined && client.score >= SCORE_SURE;
}

function isAlone(client: Client): boolean {
  return client.score <= -SCORE_SURE;
}

/** Whether the call comes from etcd's Go client. Other libraries may pass the error on to the application. */
function isRepeated(call: ServerCall): boolean {
  return (
    call.refuse !== undefined &&
    call.header("client-api-version") !== undefined &&
    call.header("user-agent")?.includes("grpc-go/") === true
  );
}

/** Null unless the call comes from Quorate's client library, and may go to another member. */
export function consentOf(call: ServerCall): RedirectConsent | null {
  // A local call has the headers of its caller, whose earlier steps may have been executed.
  if (call.refuse === undefined) return null;
  const value = call.header(REDIRECT_HEADER);
  return value === "now" || value === "later" ? value : null;
}

/** Equal for all attempts of a call. etcd's client has separate streams for the watches that require a leader. */
function keyOf(call: ServerCall, checksum: number): string {
  return `${call.remoteAddress} ${call.path} ${call.header("hasleader") ?? ""} ${checksum}`;
}
