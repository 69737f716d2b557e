/**
 * Distributed locks. Each client that wants a lock puts a key with a lease into a queue (`queue.ts`). The client with the oldest
 * key holds the lock.
 *
 * A holder that was paused may continue for a moment after it has lost the lock. To be safe, the holder should write through the
 * lock's `kv`, and send the lock's `revision` to any other resource. That resource should reject a revision that is smaller than
 * one that it has seen.
 */
import { check } from "./check.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { Holder, NAME, QUEUE_OPTIONS, acquire, tryAcquire } from "./queue.ts";
import type { CallOptions } from "./time.ts";

export interface LockOptions extends CallOptions {
  /** If the holder disappears, other clients can get the lock after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
  /** Stops waiting for the lock. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal | undefined;
  /** How long to wait for the lock, in milliseconds. By default, there is no limit. */
  readonly timeoutMs?: number | undefined;
}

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
  check("options", options, QUEUE_OPTIONS);
  return new Lock(client, await acquire(client, name, "", options));
}

/** Returns null if another client holds the lock. */
export async function tryLock(
  client: CoordinationClient,
  name: string,
  options: LockOptions,
): Promise<Lock | null> {
  check("name", name, NAME);
  check("options", options, QUEUE_OPTIONS);
  const entry = await tryAcquire(client, name, options);
  return entry === null ? null : new Lock(client, entry);
}
