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
  readonly #counts: Uint32Array = new Uint32Array(KINDS);
  #since = 0;

  constructor(perSecondMax: number) {
    this.#max = perSecondMax;
  }

  /** Counts one frame. Throws ENHANCE_YOUR_CALM if there were too many of this kind within a second. */
  note(kind: Abuse, nowMs: number): void {
    if (nowMs - this.#since >= SECOND_MS) {
      this.#since = nowMs;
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
/** How often a client without calls may send PING, as in grpc-go. */
const IDLE_PING_MS = 7_200_000;

/** Finds clients that send PING too often (gRPC proposal A8). */
export class PingPolicy {
  readonly #minTimeMs: number;
  #strikes = 0;
  #lastPing = Number.NEGATIVE_INFINITY;
  /** HEADERS or DATA were sent since the last PING. Clients measure the bandwidth with a PING after them, which is allowed. */
  #excused = true;

  constructor(minTimeMs: number) {
    this.#minTimeMs = minTimeMs;
  }

  /** Called when HEADERS or DATA are sent. */
  excuse(): void {
    this.#excused = true;
  }

  /** Called for each PING. Returns true if there were too many. */
  isTooMany(nowMs: number, hasCalls: boolean): boolean {
    const last = this.#lastPing;
    this.#lastPing = nowMs;
    if (this.#excused) {
      this.#excused = false;
      this.#strikes = 0;
      return false;
    }
    const allowedAt = last + (hasCalls ? this.#minTimeMs : IDLE_PING_MS);
    if (nowMs < allowedAt) this.#strikes++;
    return this.#strikes > PING_STRIKES_MAX;
  }
}
