/**
 * Lets a member that can serve only slowly find out whether a client has other endpoints. etcd's Go client uses its endpoints in
 * turn, whatever their state. But it repeats a call on the next endpoint if the call was rejected before it was executed.
 *
 * A member cannot see which endpoints a client has. So the member rejects each call once, and serves the call if it comes back.
 * If most rejected calls of a host never come back, that host has other endpoints. A wrong guess delays a call, but never fails
 * it.
 */
import { crc32 } from "../../src/base/checksum.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import { withoutPort } from "../../src/base/urls.ts";

/** A rejected call is remembered for one to two periods. etcd's client waits half a second before it opens a stream again. */
const PERIOD_MS = 1_000;
/** Further calls in a period are not remembered. */
const REJECTIONS_MAX = 50_000;
/**
 * A client's score (see `Client`) must be this far from 0 to settle whether it has other endpoints. One call is not enough,
 * because a canceled call does not come back either.
 */
const SCORE_SURE = 3;
const SCORE_MAX = 8;
/**
 * How often a call is rejected if its client has other endpoints. Such a call comes back only by chance, or merely looks like an
 * earlier call.
 */
const REJECTIONS_WITH_OTHERS = 4;
/** A host is forgotten after this many periods in which none of its calls was rejected. */
const IDLE_PERIODS_MAX = 120;

/** What is known of one host. A proxy may use a new connection for each attempt, so the port does not count. */
interface Client {
  /** The rejected calls that did not come back, minus those that did. A high score means that the host has other endpoints. */
  score: number;
  /** The last period in which one of its calls was rejected. */
  period: number;
}

interface Rejection {
  readonly client: Client;
  /** The number of rejections since such a call was last served. */
  count: number;
  hasComeBack: boolean;
}

export class Repeats {
  readonly #heartbeatMs: number;
  readonly #clients = new Map<string, Client>();
  /** The rejections of the current period and of the previous one, by `keyOf`. */
  #current = new Map<string, Rejection>();
  #previous = new Map<string, Rejection>();
  #periods = 0;
  /**
   * Heartbeats in the current period. They are counted instead of time, so that a paused process does not forget a call that is
   * on its way back.
   */
  #ticks = 0;

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  hasOthers({ remoteAddress }: ServerCall): boolean {
    return (this.#clients.get(withoutPort(remoteAddress))?.score ?? 0) >= SCORE_SURE;
  }

  /** Returns true if the caller should reject the call. `request` is null for a stream. */
  maybeReject(call: ServerCall, request: Uint8Array | null): boolean {
    if (this.#current.size >= REJECTIONS_MAX) return false;
    const key = keyOf(call, request);
    const known = this.#find(key);
    const client = this.#clientOf(call);
    if (known !== undefined && known.count > 0) {
      // The call has come back. It is served now, or after a few more rejections if its client has other endpoints.
      known.hasComeBack = true;
      if (known.count >= (client.score >= SCORE_SURE ? REJECTIONS_WITH_OTHERS : 1)) {
        known.count = 0;
        return false;
      }
    } else if (client.score <= -SCORE_SURE && client.period === this.#periods) {
      // The client has no other endpoint, and one of its calls was already rejected in this period. One rejection in each period
      // is enough to notice that the client has found another endpoint.
      return false;
    }
    this.#remember(key, known ?? { client, count: 0, hasComeBack: false });
    return true;
  }

  /** Records a call that is rejected in any case. Returns whether the same request has just been rejected. */
  isRepeat(call: ServerCall, request: Uint8Array | null): boolean {
    const key = keyOf(call, request);
    const known = this.#find(key);
    if (known !== undefined) known.hasComeBack = true;
    if (this.#current.size < REJECTIONS_MAX)
      this.#remember(key, known ?? { client: this.#clientOf(call), count: 0, hasComeBack: false });
    return known !== undefined;
  }

  /**
   * Called at each heartbeat. At the end of a period, adds the rejections of the period before it to the scores, and forgets
   * them.
   */
  tick(): void {
    if (this.#clients.size === 0 || ++this.#ticks * this.#heartbeatMs < PERIOD_MS) return;
    this.#ticks = 0;
    this.#periods++;
    const changes = new Map<Client, number>();
    for (const { client, hasComeBack } of this.#previous.values())
      changes.set(client, (changes.get(client) ?? 0) + (hasComeBack ? -1 : 1));
    for (const [client, change] of changes)
      client.score = Math.max(-SCORE_MAX, Math.min(SCORE_MAX, client.score + change));
    for (const [host, { period }] of this.#clients)
      if (this.#periods - period > IDLE_PERIODS_MAX) this.#clients.delete(host);
    this.#previous = this.#current;
    this.#current = new Map();
  }

  #find(key: string): Rejection | undefined {
    return this.#current.get(key) ?? this.#previous.get(key);
  }

  #clientOf({ remoteAddress }: ServerCall): Client {
    const host = withoutPort(remoteAddress);
    let client = this.#clients.get(host);
    if (client === undefined) this.#clients.set(host, (client = { score: 0, period: -1 }));
    return client;
  }

  #remember(key: string, rejection: Rejection): void {
    rejection.count++;
    rejection.client.period = this.#periods;
    this.#current.set(key, rejection);
  }
}

/**
 * Returns a key that is equal for all attempts of a call. It includes `hasleader`, because etcd's client has separate streams for
 * the watches that require a leader.
 */
function keyOf(call: ServerCall, request: Uint8Array | null): string {
  const checksum = request === null ? 0 : crc32(request);
  return `${withoutPort(call.remoteAddress)} ${call.path} ${call.header("hasleader") ?? ""} ${checksum}`;
}
