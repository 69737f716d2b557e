/**
 * Renews all leases of a client over one stream, which is opened again when it breaks. A lease is renewed after about a third of
 * its time to live. The time varies a little, so that leases that were granted together are not renewed together.
 *
 * If the stream does not answer, another one is opened, preferably at another member. A health check alone would not do, because
 * a healthy member may be waiting for a leader that hangs. The old stream stays open, because it may only be slow. All streams
 * get the renewals, until one answers and the others are canceled.
 *
 * The client considers a lease lost if a member says that it does not exist, or if its time to live has passed since the last
 * confirmed renewal was *sent*. The members count from when the renewal arrived, which is later. So a client that holds a lock
 * under the lease stops before another client can get the lock.
 */
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../api/gen/lease.ts";
import { Lease as LeaseService } from "../api/gen/methods.ts";
import { API_ERRORS } from "../api/api-errors.ts";
import type { Calls, OpenStream } from "./calls.ts";
import { ClientError, abortedError, toClientError, unansweredError } from "./error.ts";
import { retryPauseMs } from "./retry.ts";

type Stream = OpenStream<LeaseKeepAliveRequest>;

interface RenewedLease {
  readonly id: bigint;
  readonly onLost: (error: ClientError) => void;
  ttlMs: number;
  /** This time and the following ones are values of `performance.now()`. */
  expiresAt: number;
  renewAt: number;
  /** False while a renewal has no answer. A new stream repeats it. */
  isConfirmed: boolean;
  /** When the unanswered renewals were sent on each stream, the oldest first. A stream answers in order. */
  readonly unanswered: WeakMap<Stream, number[]>;
}

/** Maximum time between two checks for leases that are due. It also limits an attempt to open a stream. */
const CHECK_MAX_MS = 1_000;
/** Another stream is opened if a renewal waits for this fraction of its time to live, and no other is answered meanwhile. */
const PATIENCE_SHARE = 1 / 10;
/** So many streams are opened between a renewal and the end of its lease. Any further one replaces the oldest. */
const STREAMS_MAX = 7;
/** The pause between two streams is at most this fraction of the time until a lease expires, but at least `PAUSE_MIN_MS`. */
const PAUSE_SHARE = 1 / 4;
const PAUSE_MIN_MS = 50;
/** A lease is renewed after this fraction of its time to live. That time varies by the fraction `JITTER` in both directions. */
const RENEW_AFTER_SHARE = 1 / 3;
const JITTER = 0.1;

export class KeepAlive {
  readonly #calls: Calls;
  readonly #leases = new Map<bigint, RenewedLease>();
  /** The open streams, the newest last. */
  #streams: readonly Stream[] = [];
  #running = false;
  /** An attempt to open a stream may outlive `#run`, and the next `#run` must not begin another one meanwhile. */
  #isOpening = false;
  /** The number of attempts to open a stream since the last answer, when the latest began, and the pause after it. */
  #backoff = { attempts: 0, startedAt: 0, pauseMs: 0 };
  #answeredAt = 0;
  /** Resolved when a lease was added or removed, or when a stream was opened or has ended. */
  #changed: PromiseWithResolvers<void> = Promise.withResolvers();
  /** The latest failure since the last answer. The error for a lease that was not renewed in time includes it. */
  #lastError: ClientError | null = null;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /**
   * Starts to renew a lease. `grantedAtMs` is the monotonic time at which the grant was sent. `onLost` is called at most once.
   */
  add(
    id: bigint,
    ttlSeconds: number,
    grantedAtMs: number,
    onLost: (error: ClientError) => void,
  ): void {
    const ttlMs = ttlSeconds * 1000;
    const renewAt = grantedAtMs + renewalMs(ttlMs);
    this.#leases.set(id, {
      id,
      onLost,
      ttlMs,
      expiresAt: grantedAtMs + ttlMs,
      renewAt,
      isConfirmed: true,
      unanswered: new WeakMap(),
    });
    this.#wakeLoop();
    if (!this.#running) void this.#run();
  }

  /** Stops the renewals. `onLost` is not called any more. */
  remove(id: bigint): void {
    if (this.#leases.delete(id)) this.#wakeLoop();
  }

  #wakeLoop(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  /** Keeps a stream open and sends the renewals that are due, as long as there are leases. */
  async #run(): Promise<void> {
    this.#running = true;
    const { closed: closeSignal } = this.#calls;
    // This deadline never passes. It only ends a wait early when the client is closed.
    const deadline = this.#calls.deadline({ timeoutMs: Number.POSITIVE_INFINITY });
    while (this.#leases.size > 0 && !closeSignal.aborted) {
      // A listener of a lost lease may add or remove others, which must end the wait below.
      const changed = this.#changed.promise;
      this.#renewDue();
      if (this.#leases.size === 0) break;
      if (performance.now() >= this.#nextOpenAt()) void this.#open();
      await deadline.wait(this.#msUntilDue(), changed);
    }
    this.#running = false;
    this.#keepOnly([]);
    this.#lastError = null;
    if (closeSignal.aborted) this.#loseAll(abortedError(closeSignal));
  }

  /** Returns when another stream is to be opened; Infinity if none is needed. */
  #nextOpenAt(): number {
    if (this.#isOpening) return Number.POSITIVE_INFINITY;
    const newest = this.#streams.at(-1);
    let neededAt = newest === undefined ? 0 : Number.POSITIVE_INFINITY;
    let firstExpiry = Number.POSITIVE_INFINITY;
    for (const { unanswered, ttlMs, expiresAt } of this.#leases.values()) {
      firstExpiry = Math.min(firstExpiry, expiresAt);
      const sentAt = newest && unanswered.get(newest)?.[0];
      if (sentAt === undefined) continue;
      neededAt = Math.min(neededAt, Math.max(sentAt, this.#answeredAt) + ttlMs * PATIENCE_SHARE);
    }
    const { startedAt, pauseMs } = this.#backoff;
    const longestPauseMs = Math.max(PAUSE_MIN_MS, (firstExpiry - startedAt) * PAUSE_SHARE);
    return Math.max(neededAt, startedAt + Math.min(pauseMs, longestPauseMs));
  }

  /** Opens another stream, and repeats the unanswered renewals on it. Never rejects. */
  async #open(): Promise<void> {
    const { attempts } = this.#backoff;
    const pauseMs = retryPauseMs(attempts);
    this.#backoff = { attempts: attempts + 1, startedAt: performance.now(), pauseMs };
    this.#isOpening = true;
    const silent = this.#streams.at(-1)?.endpoint;
    if (silent !== undefined) {
      this.#lastError ??= unansweredError(silent.name);
      silent.avoid();
      void silent.probe();
    }
    let stream: Stream | null = null;
    let hasEnded = false;
    const handlers = {
      onMessage: (message: LeaseKeepAliveResponse) => stream && this.#onMessage(stream, message),
      onEnd: (error: ClientError | null) => {
        hasEnded = true;
        this.#onEnd(stream, error);
      },
    };
    try {
      const options = { timeoutMs: CHECK_MAX_MS };
      stream = await this.#calls.stream(
        LeaseService.leaseKeepAlive,
        null,
        "read",
        handlers,
        options,
      );
      if (hasEnded || this.#leases.size === 0) return stream.cancel();
      this.#keepOnly([...this.#streams, stream].slice(-STREAMS_MAX));
      for (const lease of this.#leases.values()) if (!lease.isConfirmed) renew(lease, [stream]);
    } catch (thrown) {
      this.#lastError = toClientError(thrown);
    } finally {
      this.#isOpening = false;
      this.#wakeLoop();
    }
  }

  /** Makes these the open streams, and cancels all others. */
  #keepOnly(streams: readonly Stream[]): void {
    const others = this.#streams.filter((stream) => !streams.includes(stream));
    this.#streams = streams;
    for (const stream of others) stream.cancel();
  }

  /** Gives up the leases that have expired, and sends the renewals that are due. */
  #renewDue(): void {
    const now = performance.now();
    for (const lease of Array.from(this.#leases.values())) {
      if (now >= lease.expiresAt) {
        this.#leases.delete(lease.id);
        const text = `the lease was not renewed in time${this.#lastError === null ? "" : `: ${this.#lastError.message}`}`;
        lease.onLost(new ClientError("deadlineExceeded", text, { cause: this.#lastError }));
      } else if (now >= lease.renewAt && this.#streams.length > 0) {
        lease.renewAt = now + renewalMs(lease.ttlMs);
        renew(lease, this.#streams);
      }
    }
  }

  /** Returns the milliseconds until a lease expires, or a renewal or another stream is due. At most `CHECK_MAX_MS`. */
  #msUntilDue(): number {
    const now = performance.now();
    let next = Math.min(now + CHECK_MAX_MS, this.#nextOpenAt());
    for (const { renewAt, expiresAt } of this.#leases.values())
      next = Math.min(next, this.#streams.length === 0 ? expiresAt : Math.min(renewAt, expiresAt));
    return Math.max(1, next - now);
  }

  #onMessage(stream: Stream, { id, ttl }: LeaseKeepAliveResponse): void {
    if (!this.#streams.includes(stream)) return;
    this.#keepOnly([stream]);
    this.#answeredAt = performance.now();
    this.#backoff = { attempts: 0, startedAt: 0, pauseMs: 0 };
    this.#lastError = null;
    const lease = this.#leases.get(id);
    const unanswered = lease?.unanswered.get(stream) ?? [];
    const sentAt = unanswered.shift();
    if (lease === undefined || sentAt === undefined) return;
    if (ttl <= 0) {
      this.#leases.delete(id);
      lease.onLost(new ClientError("notFound", API_ERRORS.leaseNotFound.text));
      return;
    }
    lease.isConfirmed = unanswered.length === 0;
    lease.ttlMs = ttl * 1000;
    lease.expiresAt = sentAt + lease.ttlMs;
  }

  #onEnd(stream: Stream | null, error: ClientError | null): void {
    this.#streams = this.#streams.filter((other) => other !== stream);
    // The client's own cancellation is no cause.
    if (error !== null && error.code !== "cancelled") this.#lastError = error;
    this.#wakeLoop();
  }

  #loseAll(error: ClientError): void {
    const all = Array.from(this.#leases.values());
    this.#leases.clear();
    for (const lease of all) lease.onLost(error);
  }
}

function renew(lease: RenewedLease, streams: readonly Stream[]): void {
  lease.isConfirmed = false;
  for (const stream of streams) {
    lease.unanswered.set(stream, [...(lease.unanswered.get(stream) ?? []), performance.now()]);
    stream.send({ id: lease.id });
  }
}

function renewalMs(ttlMs: number): number {
  return ttlMs * RENEW_AFTER_SHARE * (1 - JITTER + 2 * JITTER * Math.random());
}
