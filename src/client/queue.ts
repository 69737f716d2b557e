/**
 * The queue behind locks and elections. Each client in the queue has a key `<name>/<lease id in hex>`, and the key that was
 * created first is first. etcd's clients use the same keys, so they can share locks and elections with this library.
 */
import { API_ERRORS } from "../api/api-errors.ts";
import { type Bytes, toText } from "./bytes.ts";
import { compare } from "./compare.ts";
import { ClientError, CompactedError } from "./error.ts";
import type { KeptLease } from "./lease.ts";
import { op } from "./op.ts";
import type { CoordinationClient } from "./coordination-client.ts";

/** A client's key in the queue. It exists as long as its lease. */
export interface QueueEntry {
  /** `<name>/`. */
  readonly prefix: string;
  readonly key: string;
  /** The create revision of the key. It defines the order, and increases from one holder to the next. */
  readonly revision: number;
}

/** The first place in a queue: a lock that is held, or a leadership. */
export class Holder implements AsyncDisposable {
  readonly #lease: KeptLease;
  readonly #entry: QueueEntry;

  constructor(lease: KeptLease, entry: QueueEntry) {
    this.#lease = lease;
    this.#entry = entry;
  }

  /** Exists as long as the lock or the leadership is held. A transaction can check that. */
  get key(): string {
    return this.#entry.key;
  }

  /** Greater than the revision of every earlier holder. */
  get revision(): number {
    return this.#entry.revision;
  }

  /** Aborted when another client may have taken over. Stop using the protected resource then. */
  get lost(): AbortSignal {
    return this.#lease.lost;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lease.revoke();
  }
}

/** Adds a key with this value, or finds the one that the lease already has. */
export async function enqueue(
  client: CoordinationClient,
  name: string,
  lease: bigint,
  value: Bytes,
  signal: AbortSignal,
): Promise<QueueEntry> {
  const prefix = `${name}/`;
  const key = `${prefix}${BigInt.asUintN(64, lease).toString(16)}`;
  const txn = client.kv
    .txn()
    .if(compare.missing(key))
    .do(op.put(key, value, { lease }))
    .else(op.get(key));
  for (;;) {
    try {
      const result = await txn.commit({ signal });
      if (result.succeeded) return { prefix, key, revision: result.revision };
      const [row] = result.responses;
      if (row !== null) return { prefix, key, revision: row.createRevision };
    } catch (thrown) {
      // If the outcome is unknown, it is safe to repeat the transaction: it finds the key if the earlier attempt has created it.
      // The exception is "resourceExhausted", because a transaction that is too large would fail again.
      const isOutcomeUnknown = thrown instanceof ClientError && thrown.outcomeUnknown;
      if (!isOutcomeUnknown || thrown.code === "resourceExhausted" || signal.aborted) throw thrown;
    }
  }
}

/** Resolves when the entry is first in the queue. */
export async function awaitPredecessors(
  client: CoordinationClient,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const predecessors = await client.kv.range(
      { prefix: entry.prefix },
      {
        limit: 1,
        sort: { by: "create", order: "descend" },
        maxCreateRevision: entry.revision - 1,
        keysOnly: true,
        signal,
      },
    );
    const [nearest] = predecessors.rows;
    if (nearest === undefined) return;
    await awaitDeletion(client, toText(nearest.key), predecessors.revision + 1, signal);
  }
}

/** Rejects if the key does not exist any more, because its lease has ended. */
export async function assertHeld(
  client: CoordinationClient,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const row = await client.kv.get(entry.key, { signal });
  if (row?.createRevision === entry.revision) return;
  throw new ClientError("aborted", API_ERRORS.lockSessionExpired.text);
}

/** Resolves when the key is deleted, or if its deletion may have been compacted. The caller then reads the queue again. */
async function awaitDeletion(
  client: CoordinationClient,
  key: string,
  fromRevision: number,
  signal: AbortSignal,
): Promise<void> {
  const watch = client.watch(key, { fromRevision, only: "deletes", signal });
  try {
    for await (const { events } of watch) if (events.length > 0) return;
  } catch (thrown) {
    if (!(thrown instanceof CompactedError)) throw thrown;
  }
  signal.throwIfAborted();
}
