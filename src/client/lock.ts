/**
 * Distributed locks. Each client that wants a lock puts a key with a lease into a queue (`queue.ts`). The client with the oldest
 * key holds the lock, for as long as the lease lasts.
 *
 * A holder that was paused may continue for a moment after it has lost the lock. To be safe, the holder should send the lock's
 * `revision` to the protected resource. The resource should reject a revision that is smaller than one that it has seen.
 */
import { SHARED_FIELDS, type SharedOptions } from "./calls.ts";
import { type Rule, SECONDS, check, exactly, nullable, rule } from "./check.ts";
import { ClientError } from "./error.ts";
import type { KeptLease } from "./lease.ts";
import { assertHeld, awaitPredecessors, enqueue, Holder } from "./queue.ts";
import type { CoordinationClient } from "./coordination-client.ts";

export interface LockOptions {
  /** If the holder disappears, other clients can get the lock after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
  /** Stops waiting for the lock. */
  readonly signal?: AbortSignal | undefined;
}

/** The default TTL of the lease behind a lock or an election. */
export const TTL_SECONDS = 10;

/** The name of a lock or an election. It is converted to text, so a number or a key in a Buffer is accepted too. */
export const NAME: Rule<string> = rule(
  "a string",
  (value) =>
    typeof value === "string" ||
    typeof value === "bigint" ||
    Number.isFinite(value) ||
    Buffer.isBuffer(value),
);

const LOCK_OPTIONS = exactly<LockOptions & SharedOptions>({
  ttl: nullable(SECONDS),
  ...SHARED_FIELDS,
});

/** A lock that is held. */
export class Lock extends Holder {
  async unlock(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}

export async function lock(
  client: CoordinationClient,
  name: string,
  options: LockOptions,
): Promise<Lock> {
  check("name", name, NAME);
  check("options", options, LOCK_OPTIONS);
  const lease = await client.leases.keep(options.ttl ?? TTL_SECONDS, { signal: options.signal });
  const signal = anySignal(lease.lost, options.signal);
  try {
    const entry = await enqueue(client, name, lease.id, "", signal);
    await awaitPredecessors(client, entry, signal);
    await assertHeld(client, entry, signal);
    return new Lock(lease, entry);
  } catch (thrown) {
    throw await giveUp(lease, signal, thrown);
  }
}

/** Returns null if another client holds the lock. */
export async function tryLock(
  client: CoordinationClient,
  name: string,
  options: LockOptions,
): Promise<Lock | null> {
  check("name", name, NAME);
  check("options", options, LOCK_OPTIONS);
  const lease = await client.leases.keep(options.ttl ?? TTL_SECONDS, { signal: options.signal });
  const signal = anySignal(lease.lost, options.signal);
  try {
    const entry = await enqueue(client, name, lease.id, "", signal);
    const first = await client.kv.range(
      { prefix: entry.prefix },
      { limit: 1, sort: { by: "create" }, keysOnly: true, signal },
    );
    if (first.rows[0]?.createRevision === entry.revision) return new Lock(lease, entry);
    await releaseQuietly(lease);
    return null;
  } catch (thrown) {
    await releaseQuietly(lease);
    throw thrown;
  }
}

/** Leaves the queue by revoking the lease. Ignores errors, because the caller has its own result or error to report. */
async function releaseQuietly(lease: KeptLease): Promise<void> {
  try {
    await lease.revoke();
  } catch {
    // The lease is no longer renewed, so the key is deleted when it expires.
  }
}

/**
 * Leaves the queue after waiting has failed with `thrown`, and returns the error for the caller. `signal` is the one that the
 * wait used, which the loss of the lease aborts too. If it was already aborted, `thrown` is only a consequence of that, so the
 * result is the `ClientError` that says why the lease ended, if there is one. Otherwise the result is `thrown`.
 */
export async function giveUp(
  lease: KeptLease,
  signal: AbortSignal,
  thrown: unknown,
): Promise<unknown> {
  // Read this first, because revoking the lease aborts the signal too.
  const wasAborted = signal.aborted;
  await releaseQuietly(lease);
  return wasAborted && lease.lost.reason instanceof ClientError ? lease.lost.reason : thrown;
}

/** Returns a signal that is aborted with either of the two. */
export function anySignal(a: AbortSignal, b: AbortSignal | undefined): AbortSignal {
  return b === undefined ? a : AbortSignal.any([a, b]);
}
