/**
 * Renews all leases of a client over one stream, which is opened again when it breaks. A lease is renewed after about a third of
 * its time to live. The time varies a little, so that leases that were granted together are not renewed together.
 *
 * The client considers a lease lost if a member says that it does not exist, or if its time to live has passed since the last
 * confirmed renewal was *sent*. The members count from when the renewal arrived, which is later. So a client that holds a lock
 * under the lease stops before another client can get the lock.
 */
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../api/gen/lease.ts";
import { Lease as LeaseService } from "../api/gen/methods.ts";
import { API_ERRORS } from "../api/api-errors.ts";
import type { Calls, OpenStream } from "./calls.ts";
import { ClientError, abortedError, toClientError } from "./error.ts";
import { retryPauseMs } from "./retry.ts";
import { type Deferred, deferred } from "../base/deferred.ts";

interface RenewedLease {
  readonly id: bigint;
  readonly onLost: (error: ClientError) => void;
  ttlMs: number;
  /** This time and the following ones are values of `performance.now()`. */
  expiresAt: number;
  renewAt: number;
  /** When the unanswered renewals were sent, the oldest first. A stream answers in order. */
  unansweredSentAt: number[];
}

/** Maximum time between two checks for leases that are due. It also limits an attempt to open a stream. */
const CHECK_MAX_MS = 1_000;
/** Maximum time between two checks without a stream. It is short, so that the next attempt to open one begins on time. */
const CHECK_WITHOUT_STREAM_MS = 50;
/** A lease is renewed after this fraction of its time to live. That time varies by the fraction `JITTER` in both directions. */
const RENEW_AFTER_SHARE = 1 / 3;
const JITTER = 0.1;

export class KeepAlive {
  readonly #calls: Calls;
  readonly #leases = new Map<bigint, RenewedLease>();
  #stream: OpenStream<LeaseKeepAliveRequest> | null = null;
  #running = false;
  /** The attempt to open a stream. It may outlive `#run`, and the next `#run` must not open another stream meanwhile. */
  #opening: Promise<void> | null = null;
  /** Resolved when a lease was added or removed, or when the stream was opened or has ended. */
  #changed: Deferred<void> = deferred();
  /** Why a stream last failed or could not be opened. The error for a lease that was not renewed in time includes it. */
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
      unansweredSentAt: [],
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
    this.#changed = deferred();
  }

  /** Keeps a stream open and sends the renewals that are due, as long as there are leases. */
  async #run(): Promise<void> {
    this.#running = true;
    const { closed: closeSignal } = this.#calls;
    // This deadline never passes. It only ends a wait early when the client is closed.
    const deadline = this.#calls.deadline({ timeoutMs: Number.POSITIVE_INFINITY });
    let openAttempts = 0;
    let nextOpenAt = 0;
    while (this.#leases.size > 0 && !closeSignal.aborted) {
      if (this.#stream === null && this.#opening === null && performance.now() >= nextOpenAt) {
        nextOpenAt = performance.now() + retryPauseMs(openAttempts++);
        this.#opening = this.#open().finally(() => {
          this.#opening = null;
          if (this.#stream !== null) openAttempts = 0;
        });
      }
      this.#renewDue();
      const dueMs = this.#msUntilDue();
      const wakeMs = this.#stream === null ? Math.min(dueMs, CHECK_WITHOUT_STREAM_MS) : dueMs;
      await deadline.wait(wakeMs, this.#changed.promise);
    }
    this.#running = false;
    this.#stream?.cancel(); // `#onEnd` clears `#stream` when the stream has ended
    if (closeSignal.aborted) this.#loseAll(abortedError(closeSignal));
  }

  /** Opens a stream, and makes it `#stream`, unless it has ended or the last lease was removed meanwhile. Never rejects. */
  async #open(): Promise<void> {
    let hasEnded = false;
    // The new stream, once it has become `#stream`.
    let adopted: OpenStream<LeaseKeepAliveRequest> | null = null;
    // The stream opens without a request, because `#renewDue` sends all of them.
    const firstRequest = null;
    try {
      const stream = await this.#calls.stream(
        LeaseService.leaseKeepAlive,
        firstRequest,
        "read",
        {
          onMessage: (message) => this.#onMessage(message),
          onEnd: (error) => {
            hasEnded = true;
            // The end is handled if this is the current stream, or if it was never adopted and there is no current one (both are
            // null). It is ignored if this stream was canceled while it opened, and another has taken its place since.
            if (this.#stream === adopted) this.#onEnd(error);
          },
        },
        { timeoutMs: CHECK_MAX_MS },
      );
      if (hasEnded || this.#leases.size === 0) {
        stream.cancel();
        return;
      }
      adopted = stream;
      this.#stream = stream;
      // The previous stream may have left renewals unanswered. A `renewAt` of 0 repeats them at once.
      for (const lease of this.#leases.values()) {
        if (lease.unansweredSentAt.length > 0) lease.renewAt = 0;
        lease.unansweredSentAt = [];
      }
      this.#wakeLoop();
    } catch (thrown) {
      this.#lastError = toClientError(thrown);
    }
  }

  /** Gives up the leases that have expired, and sends the renewals that are due. */
  #renewDue(): void {
    const now = performance.now();
    for (const lease of Array.from(this.#leases.values())) {
      if (now >= lease.expiresAt) {
        this.#leases.delete(lease.id);
        const text = `the lease was not renewed in time${this.#lastError === null ? "" : `: ${this.#lastError.message}`}`;
        lease.onLost(new ClientError("deadlineExceeded", text, { cause: this.#lastError }));
      } else if (now >= lease.renewAt && this.#stream !== null) {
        lease.unansweredSentAt.push(now);
        lease.renewAt = now + renewalMs(lease.ttlMs);
        this.#stream.send({ id: lease.id });
      }
    }
  }

  /** Returns the milliseconds until a lease expires or, if there is a stream, is due for renewal. At most `CHECK_MAX_MS`. */
  #msUntilDue(): number {
    const now = performance.now();
    let next = now + CHECK_MAX_MS;
    for (const { renewAt, expiresAt } of this.#leases.values())
      next = Math.min(next, this.#stream === null ? expiresAt : Math.min(renewAt, expiresAt));
    return Math.max(1, next - now);
  }

  #onMessage({ id, ttl }: LeaseKeepAliveResponse): void {
    const lease = this.#leases.get(id);
    const sentAt = lease?.unansweredSentAt.shift();
    if (lease === undefined || sentAt === undefined) return;
    if (ttl <= 0) {
      this.#leases.delete(id);
      lease.onLost(new ClientError("notFound", API_ERRORS.leaseNotFound.text));
      return;
    }
    lease.ttlMs = ttl * 1000;
    lease.expiresAt = sentAt + lease.ttlMs;
  }

  #onEnd(error: ClientError | null): void {
    this.#stream = null;
    this.#lastError = error ?? this.#lastError;
    this.#wakeLoop();
  }

  #loseAll(error: ClientError): void {
    const all = Array.from(this.#leases.values());
    this.#leases.clear();
    for (const lease of all) lease.onLost(error);
  }
}

function renewalMs(ttlMs: number): number {
  return ttlMs * RENEW_AFTER_SHARE * (1 - JITTER + 2 * JITTER * Math.random());
}
