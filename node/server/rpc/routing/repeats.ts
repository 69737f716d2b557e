/**
 * Helps a slow member send etcd's Go client to a faster one (see routing.ts). That client uses its endpoints in turn, whatever
 * their state. But if a call is rejected before it was executed, the client repeats it on its next endpoint.
 *
 * A member cannot see whether a client has another endpoint. So it rejects a call, and notes whether the call comes back. If most
 * rejected calls of a host never come back, that host has other endpoints. What `maybeReject` does depends on what it has learned
 * about the host in this way:
 * - Nothing yet: it rejects each call once, and serves the call if it comes back.
 * - The host has other endpoints: it rejects a call up to four times before it serves the call.
 * - The host has none: it rejects only one call in each period of a second, to notice if that changes.
 *
 * So a wrong guess delays a call, but never fails it.
 */
import { crc32 } from "../../../../src/base/checksum.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";
import { withoutPort } from "../../../../src/base/urls.ts";

/** A rejected call is remembered for one to two periods. etcd's client waits half a second before it opens a stream again. */
const PERIOD_MS = 1_000;
/** The most rejected calls that are remembered in one period. */
const REJECTIONS_MAX = 50_000;
/**
 * With a score of 3 or more, a client has other endpoints, and with -3 or less, it has none. See `Client.score`. One call is not
 * enough to tell, because a canceled call does not come back either.
 */
const DECISIVE_SCORE = 3;
const SCORE_MAX = 8;
/**
 * How often a call is rejected if its client has other endpoints. Such a call comes back only by chance, or merely looks like an
 * earlier call.
 */
const REJECTIONS_WITH_OTHER_ENDPOINTS = 4;
/** A host is forgotten after this many periods in which none of its calls was rejected. */
const IDLE_PERIODS_MAX = 120;

/** All calls from one host count as one client. The port is ignored, since a proxy may open a connection for each attempt. */
interface Client {
  /** The rejected calls that did not come back, minus those that did. A high score means that the host has other endpoints. */
  score: number;
  /** The last period in which one of its calls was rejected. */
  lastRejectedPeriod: number;
}

/** A call that was rejected. Calls with the same `keyOf` count as attempts of one call. */
interface Rejection {
  readonly client: Client;
  /** How many attempts in a row were rejected. Serving an attempt resets this to 0. */
  count: number;
  hasComeBack: boolean;
}

export class Repeats {
  readonly #heartbeatMs: number;
  readonly #clients = new Map<string, Client>();
  /** The rejections of the current period and of the previous one, by `keyOf`. */
  #current = new Map<string, Rejection>();
  #previous = new Map<string, Rejection>();
  #periodNumber = 0;
  /**
   * Heartbeats in the current period. They are counted instead of time, so that a paused process does not forget a call that is
   * on its way back.
   */
  #ticks = 0;

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  /** Whether the client of this call is known to have other endpoints. */
  hasOtherEndpoints({ remoteAddress }: ServerCall): boolean {
    return (this.#clients.get(withoutPort(remoteAddress))?.score ?? 0) >= DECISIVE_SCORE;
  }

  /** Returns true if the caller should reject the call. `request` is null for a stream. */
  maybeReject(call: ServerCall, request: Uint8Array | null): boolean {
    if (this.#current.size >= REJECTIONS_MAX) return false;
    const key = keyOf(call, request);
    const priorRejection = this.#find(key);
    const client = this.#clientOf(call);
    const hasOnlyThisEndpoint = client.score <= -DECISIVE_SCORE;
    const wasRejectedInThisPeriod = client.lastRejectedPeriod === this.#periodNumber;
    // With a count of 0, the earlier call was served in the end, so this is a new call that only looks the same.
    if (priorRejection !== undefined && priorRejection.count > 0) {
      // The call has come back. It is served now, or after a few more rejections if its client has other endpoints.
      priorRejection.hasComeBack = true;
      const hasOtherEndpoints = client.score >= DECISIVE_SCORE;
      const rejectionsBeforeServing = hasOtherEndpoints ? REJECTIONS_WITH_OTHER_ENDPOINTS : 1;
      if (priorRejection.count >= rejectionsBeforeServing) {
        priorRejection.count = 0;
        return false;
      }
    } else if (hasOnlyThisEndpoint && wasRejectedInThisPeriod) {
      // One rejection in each period is enough to notice that the client has found another endpoint.
      return false;
    }
    this.#remember(key, priorRejection ?? { client, count: 0, hasComeBack: false });
    return true;
  }

  /**
   * Used instead of `maybeReject` for a call that the member rejects even if it comes back. Records the rejection, and returns
   * whether the same request was already rejected in this period or the previous one.
   */
  isRepeat(call: ServerCall, request: Uint8Array | null): boolean {
    const key = keyOf(call, request);
    const priorRejection = this.#find(key);
    if (priorRejection !== undefined) priorRejection.hasComeBack = true;
    if (this.#current.size < REJECTIONS_MAX)
      this.#remember(
        key,
        priorRejection ?? { client: this.#clientOf(call), count: 0, hasComeBack: false },
      );
    return priorRejection !== undefined;
  }

  /** Called at each heartbeat. At the end of a period, updates the scores, and forgets idle hosts and old rejections. */
  tick(): void {
    if (this.#clients.size === 0) return;
    this.#ticks++;
    if (this.#ticks * this.#heartbeatMs < PERIOD_MS) return;
    this.#ticks = 0;
    this.#periodNumber++;
    this.#scorePreviousPeriod();
    for (const [host, { lastRejectedPeriod }] of this.#clients)
      if (this.#periodNumber - lastRejectedPeriod > IDLE_PERIODS_MAX) this.#clients.delete(host);
    this.#previous = this.#current;
    this.#current = new Map();
  }

  /** Adds the rejections in `#previous` to the scores. Their calls have had at least one whole period to come back. */
  #scorePreviousPeriod(): void {
    const changes = new Map<Client, number>();
    for (const { client, hasComeBack } of this.#previous.values())
      changes.set(client, (changes.get(client) ?? 0) + (hasComeBack ? -1 : 1));
    for (const [client, change] of changes)
      client.score = Math.max(-SCORE_MAX, Math.min(SCORE_MAX, client.score + change));
  }

  #find(key: string): Rejection | undefined {
    return this.#current.get(key) ?? this.#previous.get(key);
  }

  #clientOf({ remoteAddress }: ServerCall): Client {
    const host = withoutPort(remoteAddress);
    const client = this.#clients.getOrInsert(host, { score: 0, lastRejectedPeriod: -1 });
    return client;
  }

  #remember(key: string, rejection: Rejection): void {
    rejection.count++;
    rejection.client.lastRejectedPeriod = this.#periodNumber;
    this.#current.set(key, rejection);
  }
}

/**
 * Returns a key that is equal for all attempts of a call. It includes the header `hasleader`, because etcd's client has separate
 * streams for the watches that require a leader.
 */
function keyOf(call: ServerCall, request: Uint8Array | null): string {
  const checksum = request === null ? 0 : crc32(request);
  return `${withoutPort(call.remoteAddress)} ${call.path} ${call.header("hasleader") ?? ""} ${checksum}`;
}
