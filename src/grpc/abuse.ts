/**
 * Protects the server from clients that flood it with HTTP/2 frames that cost work but carry no request, such as PING or
 * RST_STREAM. `Limits.abusiveFramesPerSecondMax` is the limit for each kind of frame.
 */
import { ConnectionError, ErrorCode } from "./frame.ts";

export const Abuse = {
  reset: 0,
  settings: 1,
  ping: 2,
  priority: 3,
  emptyData: 4,
  windowUpdate: 5,
  unknown: 6,
  streamError: 7,
} as const;
export type Abuse = (typeof Abuse)[keyof typeof Abuse];
const KINDS = 8;
const SECOND_MS = 1_000;

export class AbuseMeter {
  readonly #max: number;
  /** The number of frames of each kind since `#secondStartMs`. */
  readonly #counts: Uint32Array = new Uint32Array(KINDS);
  #secondStartMs = 0;

  constructor(perSecondMax: number) {
    this.#max = perSecondMax;
  }

  /** Counts one frame. Throws ENHANCE_YOUR_CALM if there were too many of this kind within a second. */
  note(kind: Abuse, nowMs: number): void {
    if (nowMs - this.#secondStartMs >= SECOND_MS) {
      this.#secondStartMs = nowMs;
      this.#counts.fill(0);
    }
    const count = (this.#counts[kind] as number) + 1;
    this.#counts[kind] = count;
    if (count > this.#max)
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too many frames without effect");
  }
}

/** PINGs that a client may send too early; one more closes the connection, as in grpc-go. */
const PING_STRIKES_MAX = 2;

/** Finds clients that send PING too often (gRPC proposal A8). */
export class PingPolicy {
  /** The shortest times between two PINGs that are allowed for a client with calls, and for one without. */
  readonly #minTimeMs: number;
  readonly #idleMinTimeMs: number;
  #strikes = 0;
  #lastPingMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether the server has sent HEADERS or DATA since the last PING. The next PING is then always allowed, because clients answer
   * such frames with a PING to measure the bandwidth.
   */
  #hasSentSincePing = true;

  constructor(minTimeMs: number, idleMinTimeMs: number) {
    this.#minTimeMs = minTimeMs;
    this.#idleMinTimeMs = idleMinTimeMs;
  }

  /** Called when HEADERS or DATA are sent. */
  onHeadersOrDataSent(): void {
    this.#hasSentSincePing = true;
  }

  /** Records a PING. Returns true if too many have come early, so that the connection must be closed. */
  isTooMany(nowMs: number, hasCalls: boolean): boolean {
    const last = this.#lastPingMs;
    this.#lastPingMs = nowMs;
    if (this.#hasSentSincePing) {
      this.#hasSentSincePing = false;
      this.#strikes = 0;
      return false;
    }
    const allowedAt = last + (hasCalls ? this.#minTimeMs : this.#idleMinTimeMs);
    if (nowMs < allowedAt) this.#strikes++;
    return this.#strikes > PING_STRIKES_MAX;
  }
}
