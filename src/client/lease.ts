/**
 * The leases of the client library. When a lease ends, all keys that are attached to it are deleted. A lease is renewed in one of
 * two ways:
 * - `keep` and `hold` return a `KeptLease`, which `KeepAlive` renews in the background.
 * - `renew` and `keepAliveOnce` renew a lease once, over a stream that they open for this purpose.
 */
import { API_ERRORS } from "../api/api-errors.ts";
import type { LeaseKeepAliveResponse } from "../api/gen/lease.ts";
import { Lease as LeaseService } from "../api/gen/methods.ts";
import {
  type Calls,
  READ_OPTIONS,
  SHARED_FIELDS,
  type SharedOptions,
  WRITE_OPTIONS,
} from "./calls.ts";
import {
  BOOLEAN,
  FUNCTION,
  type Fields,
  ID,
  SECONDS,
  check,
  nullable,
  object,
  rule,
} from "./check.ts";
import { ClientError, unansweredError, withUnknownOutcome } from "./error.ts";
import { KeepAlive } from "./keep-alive.ts";
import { type CallKind, isStreamRetryable, REJECTIONS_MAX, REPEATABLE } from "./retry.ts";
import type { CallOptions, Deadline } from "./time.ts";

/** The default TTL of the lease behind a lock, an election, or a registration. */
export const DEFAULT_TTL_SECONDS = 10;

export interface GrantOptions extends CallOptions {
  /** The id of the lease. By default the server chooses one. */
  readonly id?: bigint | undefined;
}

export interface GrantedLease {
  readonly id: bigint;
  /** Seconds. The server may grant more than requested, never less. */
  readonly ttl: number;
}

export interface KeepOptions extends GrantOptions {
  /** Called once if the lease is lost: expired, revoked by another client, or not renewed in time. */
  readonly onLost?: ((error: ClientError) => void) | undefined;
}

export interface TimeToLive {
  /** Remaining seconds; -1 if the lease does not exist. */
  readonly ttl: number;
  readonly grantedTtl: number;
  /** Empty if the option `keys` is not set. */
  readonly keys: readonly Uint8Array[];
}

type TimeToLiveOptions = CallOptions & { readonly keys?: boolean | undefined };

const KEEP_FIELDS: Fields<KeepOptions & SharedOptions> = {
  id: nullable(ID),
  onLost: nullable(FUNCTION),
  ...SHARED_FIELDS,
};
const HOLD_OPTIONS = object<Pick<KeepOptions, "onLost">>({ onLost: KEEP_FIELDS.onLost });
const TIME_TO_LIVE_OPTIONS = object<TimeToLiveOptions>({
  keys: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});

/**
 * Checks the argument of `hold`. The id must be a bigint, not a string, because renewals are matched by the id in the response. A
 * rule such as `ID` returns null for a valid value.
 */
const GRANTED_LEASE = object<GrantedLease>({
  id: rule("a bigint of 64 bits", (value) => typeof value === "bigint" && ID(value) === null),
  ttl: SECONDS,
});

/** A lease that the client renews until it is revoked, abandoned or lost. */
export class KeptLease implements AsyncDisposable {
  readonly id: bigint;
  /** Seconds. */
  readonly ttl: number;
  /** Aborted when the lease is lost, revoked or abandoned. `reason` has the error. */
  readonly lost: AbortSignal;
  readonly #calls: Calls;
  readonly #controller: AbortController;
  readonly #stopRenewals: () => void;
  /** `REPEATABLE` if a revocation with an unknown outcome may be sent again, as a read may; otherwise "write". */
  readonly #revokeKind: CallKind;

  constructor(
    calls: Calls,
    granted: GrantedLease,
    controller: AbortController,
    stopRenewals: () => void,
    revokeKind: CallKind,
  ) {
    this.id = granted.id;
    this.ttl = granted.ttl;
    this.lost = controller.signal;
    this.#calls = calls;
    this.#controller = controller;
    this.#stopRenewals = stopRenewals;
    this.#revokeKind = revokeKind;
  }

  /** Ends the lease and deletes its keys. Does not fail if the lease has already ended. */
  async revoke(options: CallOptions = {}): Promise<void> {
    check("options", options, WRITE_OPTIONS);
    this.abandon();
    try {
      await this.#calls.unary(LeaseService.leaseRevoke, { id: this.id }, this.#revokeKind, options);
    } catch (thrown) {
      if (!(thrown instanceof ClientError)) throw thrown;
      if (thrown.is("leaseNotFound")) return;
      const wasRepeated = this.#revokeKind !== "write" && isStreamRetryable(thrown.code);
      if (!wasRepeated) throw thrown;
      // The revocation was repeated like a read, so its error does not say that one of the attempts may have been applied.
      throw withUnknownOutcome(thrown);
    }
  }

  /** Stops the renewals, so that the lease expires. */
  abandon(): void {
    this.#stopRenewals();
    this.#controller.abort(new ClientError("cancelled", "the lease was abandoned"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }
}

export class Leases {
  readonly #calls: Calls;
  readonly #keepAlive: KeepAlive;

  constructor(calls: Calls) {
    this.#calls = calls;
    this.#keepAlive = new KeepAlive(calls);
  }

  /** Creates a lease that ends after `ttl` seconds unless it is renewed. */
  async grant(ttl: number, options: GrantOptions = {}): Promise<GrantedLease> {
    check("ttl", ttl, SECONDS);
    // An earlier lease may serve as the options, to grant its id again: `grant(lease.ttl, lease)`. So the unknown option `ttl` is
    // accepted if it equals the argument. Any other unknown option is rejected.
    const rejectsUnknown = (name: string, value: unknown): boolean =>
      name !== "ttl" || value !== ttl;
    check("options", options, object(KEEP_FIELDS, rejectsUnknown));
    const request = { ttl: Math.ceil(ttl), id: options.id ?? 0n };
    // If the server chooses the id, the grant is safe to repeat: a lost response leaves only a lease without keys, which expires.
    const kind = request.id === 0n ? REPEATABLE : "write";
    const response = await this.#calls.unary(LeaseService.leaseGrant, request, kind, options);
    return { id: response.id, ttl: response.ttl };
  }

  /** Grants a lease and renews it until it is revoked, abandoned or lost. */
  async keep(ttl: number, options: KeepOptions = {}): Promise<KeptLease> {
    let grantedAt = performance.now();
    const startedAt = grantedAt;
    const granted = await this.grant(ttl, options);
    // The client counts the time to live from when it first sent the grant. If failed attempts have used up half of that time,
    // renew the lease at once.
    if (performance.now() - grantedAt > (granted.ttl * 1000) / 2) {
      grantedAt = performance.now();
      const timeoutMs = Math.max(0, this.#calls.deadline(options).leftMs - (grantedAt - startedAt));
      await this.renew(granted.id, { ...options, timeoutMs });
    }
    // Revoking an id that the caller chose is not repeatable: another client may grant that id again between two attempts.
    const revokeKind: CallKind = options.id ? "write" : REPEATABLE;
    return this.#hold(granted, grantedAt, options, revokeKind);
  }

  /**
   * Keeps renewing an existing lease. The first renewal comes after about a third of `ttl` seconds, so the lease must have at
   * least that much time left.
   */
  hold(lease: GrantedLease, options: Pick<KeepOptions, "onLost"> = {}): KeptLease {
    check("lease", lease, GRANTED_LEASE);
    check("options", options, HOLD_OPTIONS);
    // The caller may have chosen the id, so its revocation is not repeatable: see `keep`.
    const revokeKind: CallKind = "write";
    return this.#hold(lease, performance.now(), options, revokeKind);
  }

  /** Renews a lease once, and returns its new time to live in seconds. Fails with "leaseNotFound" if it does not exist. */
  async keepAliveOnce(id: bigint, options: CallOptions = {}): Promise<number> {
    return (await this.renew(id, options)).ttl;
  }

  /** Like `keepAliveOnce`, but returns the whole response. */
  async renew(id: bigint, options: CallOptions = {}): Promise<LeaseKeepAliveResponse> {
    check("id", id, ID);
    check("options", options, READ_OPTIONS);
    const deadline = this.#calls.deadline(options);
    let lastError: ClientError | null = null;
    let rejections = 0;
    for (let round = 0; ; round++) {
      deadline.check(lastError);
      const { result, isTokenReplaced } = await this.#renewOnNewStream(id, deadline, options);
      if (!(result instanceof ClientError)) {
        // A member answers for an unknown lease with a time to live of 0, not with an error.
        if (result.ttl <= 0) throw new ClientError("notFound", API_ERRORS.leaseNotFound.text);
        return result;
      }
      const mayRetry = isTokenReplaced
        ? ++rejections <= REJECTIONS_MAX
        : isStreamRetryable(result.code);
      if (!mayRetry) throw result;
      // An attempt that is cut short by the deadline must not hide why the earlier ones failed.
      if (lastError === null || deadline.leftMs > 0) lastError = result;
      await deadline.backOff(round);
    }
  }

  async revoke(id: bigint, options: CallOptions = {}): Promise<void> {
    check("id", id, ID);
    check("options", options, WRITE_OPTIONS);
    await this.#calls.unary(LeaseService.leaseRevoke, { id }, "write", options);
  }

  async timeToLive(id: bigint, options: TimeToLiveOptions = {}): Promise<TimeToLive> {
    check("id", id, ID);
    check("options", options, TIME_TO_LIVE_OPTIONS);
    const request = { id, keys: options.keys ?? false };
    const response = await this.#calls.unary(
      LeaseService.leaseTimeToLive,
      request,
      "read",
      options,
    );
    return { ttl: response.ttl, grantedTtl: response.grantedTtl, keys: response.keys };
  }

  async list(options: CallOptions = {}): Promise<bigint[]> {
    check("options", options, READ_OPTIONS);
    const { leases } = await this.#calls.unary(LeaseService.leaseLeases, {}, "read", options);
    return leases.map(({ id }) => id);
  }

  #hold(
    granted: GrantedLease,
    grantedAt: number,
    options: Pick<KeepOptions, "onLost">,
    revokeKind: CallKind,
  ): KeptLease {
    const controller = new AbortController();
    this.#keepAlive.add(granted.id, granted.ttl, grantedAt, (error) => {
      controller.abort(error);
      // An error that the caller's function throws must not stop the renewal of other leases.
      queueMicrotask(() => options.onLost?.(error));
    });
    const stopRenewals = (): void => this.#keepAlive.remove(granted.id);
    return new KeptLease(this.#calls, granted, controller, stopRenewals, revokeKind);
  }

  /** Makes one attempt of `renew`. */
  async #renewOnNewStream(id: bigint, deadline: Deadline, options: CallOptions): Promise<Renewal> {
    const first = Promise.withResolvers<LeaseKeepAliveResponse | ClientError | null>();
    const stream = await this.#calls.stream(
      LeaseService.leaseKeepAlive,
      { id },
      "read",
      { onMessage: (message) => first.resolve(message), onEnd: (error) => first.resolve(error) },
      { ...options, timeoutMs: deadline.leftMs },
    );
    const healthCheck = this.#calls.probeWhenLate(stream.endpoint, options, deadline);
    await deadline.wait(Number.POSITIVE_INFINITY, first.promise);
    healthCheck.cancel();
    // This has an effect only if the deadline or an abort has ended the wait.
    first.resolve(null);
    stream.cancel();
    let result = await first.promise;
    // A failed health check cancels the stream.
    if (result === null || (result instanceof ClientError && result.code === "cancelled"))
      result = unansweredError(stream.endpoint.name);
    const isTokenReplaced = result instanceof ClientError && stream.maybeDiscardToken(result);
    return { result, isTokenReplaced };
  }
}

interface Renewal {
  /** The first response of a stream, or why there was none. */
  readonly result: LeaseKeepAliveResponse | ClientError;
  /** Whether the member has rejected the token, and the next attempt logs in again. */
  readonly isTokenReplaced: boolean;
}
