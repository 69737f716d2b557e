/**
 * A key that exists for as long as its process runs. If the lease is lost or the key is deleted, the client writes the key again
 * with a new lease. Only its first write replaces another client's key. Later it waits until such a key is gone, so that a
 * replaced instance does not take the key back, and two clients do not take turns forever.
 */
import { KV } from "../api/gen/methods.ts";
import { BYTES, type Bytes, toBytes } from "./bytes.ts";
import { CALL_FIELDS, CALL_OPTIONS } from "./calls.ts";
import { FUNCTION, SECONDS, check, nullable, object } from "./check.ts";
import { compare } from "./compare.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { ClientError, toClientError } from "./error.ts";
import { type Step, followKey } from "./follow.ts";
import type { KeyValue } from "./key-value.ts";
import { DEFAULT_TTL_SECONDS, type KeptLease } from "./lease.ts";
import { type RangeResult, op, toPutRequest } from "./op.ts";
import { REPEATABLE, retryPauseMs } from "./retry.ts";
import type { CallOptions } from "./time.ts";

/** `signal` and `timeoutMs` limit only the wait for the first write. */
export interface RegisterOptions extends CallOptions {
  /** If the process disappears, the key is deleted after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
  /** Called each time that the key is deleted or taken, or its lease is lost, and for each failed attempt to write it again. */
  readonly onError?: ((error: ClientError) => void) | undefined;
}

const REGISTER_OPTIONS = object<RegisterOptions>(
  { ttl: nullable(SECONDS), onError: nullable(FUNCTION), ...CALL_FIELDS },
  () => true,
);

export class Registration implements AsyncDisposable {
  readonly #client: CoordinationClient;
  readonly #key: Uint8Array;
  #value: Uint8Array;
  readonly #options: RegisterOptions;
  readonly #closer = new AbortController();
  /** The leases to which the key may be attached, the newest last. A lease that the client has given up may still live. */
  #leases: KeptLease[] = [];
  #isRegistered = false;
  #ended: Promise<void> = Promise.resolve();

  private constructor(
    client: CoordinationClient,
    key: Bytes,
    value: Bytes,
    options: RegisterOptions,
  ) {
    this.#client = client;
    // These are copies, because the caller may reuse its buffers.
    this.#key = Buffer.from(toBytes(key));
    this.#value = Buffer.from(toBytes(value));
    this.#options = options;
  }

  /** Implements `client.register`. */
  static async open(
    client: CoordinationClient,
    key: Bytes,
    value: Bytes,
    options: RegisterOptions,
  ): Promise<Registration> {
    check("key", key, BYTES);
    check("value", value, BYTES);
    check("options", options, REGISTER_OPTIONS);
    const registration = new Registration(client, key, value, options);
    try {
      const lease = await registration.#write(options);
      registration.#ended = registration.#maintain(lease);
    } catch (thrown) {
      // The key may have been written. If this fails too, the key expires.
      registration.unregister().catch(() => {});
      throw thrown;
    }
    return registration;
  }

  /** False while the key is gone or is not attached to this registration's lease, and after that lease is lost. */
  get isRegistered(): boolean {
    return this.#isRegistered;
  }

  /** Changes the value, also for when the key comes back. Fails with the code "aborted" while the key is not registered. */
  async setValue(value: Bytes, options: CallOptions = {}): Promise<void> {
    check("value", value, BYTES);
    check("options", options, CALL_OPTIONS);
    const { calls, kv } = this.#client;
    const deadline = calls.deadline(options);
    const copy = Buffer.from(toBytes(value));
    let written: KeptLease | null = null;
    // If the key has come back with a new lease during the write, it may have the old value.
    for (let lease = this.#leases.at(-1); lease !== written; lease = this.#leases.at(-1)) {
      deadline.check(null);
      if (lease === undefined || lease.lost.aborted) throw notRegisteredError();
      const { succeeded } = await kv
        .txn()
        .if(compare.lease(this.#key, "=", lease.id))
        .do(op.put(this.#key, copy, { lease: lease.id }))
        .commit({ ...options, timeoutMs: deadline.leftMs });
      if (!succeeded) throw notRegisteredError();
      this.#value = copy;
      written = lease;
    }
  }

  /** Deletes the key, unless another client has overwritten it. Even if this fails, the key expires and does not come back. */
  async unregister(): Promise<void> {
    this.#closer.abort();
    for (const lease of this.#leases) lease.abandon();
    await this.#ended;
    await Promise.all(this.#leases.map((lease) => lease.revoke()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.unregister();
  }

  /** Writes the key for the first time, and returns its lease. */
  async #write({ signal, timeoutMs, attemptTimeoutMs }: CallOptions): Promise<KeptLease> {
    const { calls } = this.#client;
    const deadline = calls.deadline({ timeoutMs });
    const nextCall = (): CallOptions => ({ signal, timeoutMs: deadline.leftMs, attemptTimeoutMs });
    const lease = await this.#liveLease(nextCall());
    const request = toPutRequest(this.#key, this.#value, { lease: lease.id });
    await calls.unary(KV.put, request, REPEATABLE, nextCall());
    this.#isRegistered = true;
    return lease;
  }

  /**
   * Writes the key again unless another client has it, and returns the lease. An earlier lease is left to expire, because
   * revoking it first would leave a gap.
   */
  async #rewrite(options: CallOptions): Promise<KeptLease> {
    const { kv } = this.#client;
    for (;;) {
      const row = await kv.get(this.#key, options);
      this.#leases = this.#leases.filter(({ id, lost }) => id === row?.lease || !lost.aborted);
      const lease = await this.#liveLease(options);
      // Nothing is written if the key is another client's, or if an earlier attempt has succeeded after all.
      const isOutdated = this.#leases.some((each) => each !== lease && each.id === row?.lease);
      if (row !== null && !isOutdated) return lease;
      const { succeeded } = await kv
        .txn()
        .if(compare.modRevision(this.#key, "=", row?.modRevision))
        .do(op.put(this.#key, this.#value, { lease: lease.id }))
        .commit(options);
      if (!succeeded) continue;
      this.#leases = [lease];
      this.#isRegistered = true;
      return lease;
    }
  }

  async #liveLease(options: CallOptions): Promise<KeptLease> {
    const newest = this.#leases.at(-1);
    if (newest !== undefined && !newest.lost.aborted) return newest;
    const lease = await this.#client.leases.keep(this.#options.ttl ?? DEFAULT_TTL_SECONDS, options);
    this.#leases.push(lease);
    // `unregister` may have missed this lease.
    if (this.#closer.signal.aborted) lease.abandon();
    return lease;
  }

  #report(error: ClientError): void {
    // An error that the caller's function throws must not end the registration.
    queueMicrotask(() => this.#options.onError?.(error));
  }

  /** Runs until `unregister` is called or the client is closed. */
  async #maintain(first: KeptLease): Promise<void> {
    const { signal } = this.#closer;
    const { attemptTimeoutMs } = this.#options;
    const lifetime = this.#client.calls.deadline({ timeoutMs: Number.POSITIVE_INFINITY, signal });
    let error = await this.#awaitLoss(first);
    let failures = 0;
    while (!lifetime.isAborted) {
      this.#report(error);
      await lifetime.wait(retryPauseMs(failures));
      try {
        error = await this.#awaitLoss(await this.#rewrite({ signal, attemptTimeoutMs }));
        failures = 0;
      } catch (thrown) {
        failures++;
        error = toClientError(thrown);
      }
    }
  }

  /** Resolves with the reason when the key or its lease is gone. Until then, reports it if another client has the key. */
  async #awaitLoss(lease: KeptLease): Promise<ClientError> {
    const { calls, kv } = this.#client;
    const steps = followKey(calls, this.#key, {
      signal: lease.lost,
      read: (signal) => kv.range(this.#key, { signal }),
      onInterrupted: () => {},
    });
    let wasTaken = false;
    try {
      for await (const step of steps) {
        const row = rowAfter(step);
        if (row === null) break;
        const isTaken = row.lease !== lease.id;
        this.#isRegistered = !isTaken;
        if (isTaken && !wasTaken)
          this.#report(new ClientError("alreadyExists", "the registered key was overwritten"));
        wasTaken = isTaken;
      }
      return new ClientError("notFound", "the registered key was deleted");
    } catch (thrown) {
      return toClientError(thrown);
    } finally {
      this.#isRegistered = false;
      lease.abandon();
    }
  }
}

function rowAfter(step: Step<RangeResult>): KeyValue | null {
  if (step.kind === "state") return step.state.rows[0] ?? null;
  const event = step.events.at(-1);
  return event?.kind === "put" ? event.row : null;
}

function notRegisteredError(): ClientError {
  return new ClientError("aborted", "the key is not registered at the moment");
}
