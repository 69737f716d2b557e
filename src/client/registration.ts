/**
 * A key that exists for as long as its process runs. If the lease is lost or the key is deleted, the client writes the key again
 * with a new lease. If another client overwrites the key, this one waits until the key is gone, so that the two do not take turns
 * forever.
 */
import { KV } from "../api/gen/methods.ts";
import { BYTES, type Bytes, toBytes } from "./bytes.ts";
import { CALL_FIELDS } from "./calls.ts";
import { FUNCTION, SECONDS, check, nullable, object } from "./check.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { ClientError, toClientError } from "./error.ts";
import { follow } from "./follow.ts";
import { DEFAULT_TTL_SECONDS, type KeptLease } from "./lease.ts";
import { toPutRequest } from "./op.ts";
import { REPEATABLE, retryPauseMs } from "./retry.ts";
import type { CallOptions } from "./time.ts";

/** `signal` and `timeoutMs` limit only the wait for the first write. */
export interface RegisterOptions extends CallOptions {
  /** If the process disappears, the key is deleted after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
  /** Called each time that the key or its lease is lost, and for each attempt to write it again that fails. */
  readonly onError?: ((error: ClientError) => void) | undefined;
}

const REGISTER_OPTIONS = object<RegisterOptions>(
  { ttl: nullable(SECONDS), onError: nullable(FUNCTION), ...CALL_FIELDS },
  () => true,
);

export class Registration implements AsyncDisposable {
  readonly #client: CoordinationClient;
  readonly #key: Uint8Array;
  readonly #value: Uint8Array;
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

  /** False from when the key or its lease is lost until the key is written again. */
  get isRegistered(): boolean {
    return this.#isRegistered;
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

  /** Writes the key, and returns its lease. An earlier lease is left to expire, because revoking it first would leave a gap. */
  async #write({ signal, timeoutMs }: CallOptions): Promise<KeptLease> {
    const { calls, leases } = this.#client;
    const { ttl, attemptTimeoutMs } = this.#options;
    const deadline = calls.deadline({ timeoutMs });
    const nextCall = (): CallOptions => ({ signal, timeoutMs: deadline.leftMs, attemptTimeoutMs });
    let lease = this.#leases.at(-1);
    if (lease === undefined || lease.lost.aborted) {
      lease = await leases.keep(ttl ?? DEFAULT_TTL_SECONDS, nextCall());
      this.#leases.push(lease);
    }
    const request = toPutRequest(this.#key, this.#value, { lease: lease.id });
    await calls.unary(KV.put, request, REPEATABLE, nextCall());
    this.#leases = [lease];
    this.#isRegistered = true;
    return lease;
  }

  /** Runs until `unregister` is called or the client is closed. */
  async #maintain(first: KeptLease): Promise<void> {
    const { signal } = this.#closer;
    const lifetime = this.#client.calls.deadline({ timeoutMs: Number.POSITIVE_INFINITY, signal });
    let error = await this.#awaitLoss(first);
    let failures = 0;
    while (!lifetime.isAborted) {
      const reported = error;
      // An error that the caller's function throws must not end this loop.
      queueMicrotask(() => this.#options.onError?.(reported));
      await lifetime.wait(retryPauseMs(failures));
      try {
        error = await this.#awaitLoss(await this.#write({ signal }));
        failures = 0;
      } catch (thrown) {
        failures++;
        error = toClientError(thrown);
      }
    }
  }

  /** Resolves with the reason when the key or its lease is gone. */
  async #awaitLoss(lease: KeptLease): Promise<ClientError> {
    const { calls, kv } = this.#client;
    const steps = follow(calls, this.#key, {
      only: "deletes",
      signal: lease.lost,
      read: (signal) => kv.range(this.#key, { signal, countOnly: true }),
      onInterrupted: () => {},
    });
    try {
      for await (const step of steps) if (step.kind === "events" || step.state.count === 0) break;
      return new ClientError("notFound", "the registered key was deleted");
    } catch (thrown) {
      return toClientError(thrown);
    } finally {
      this.#isRegistered = false;
      lease.abandon();
    }
  }
}
