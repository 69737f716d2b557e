/**
 * The queue behind locks and elections. Each client in the queue has a key `<name>/<lease id in hex>`, and the key that was
 * created first is first. etcd's clients use the same keys, so they can share locks and elections with this library.
 *
 * A client is the holder while its key exists and no key in the queue is older. Both can change while its lease lives: the key
 * can be deleted, and a restore can bring back the key of an earlier holder.
 */
import { API_ERRORS } from "../api/api-errors.ts";
import { equalBytes } from "../base/bytes.ts";
import { Timer } from "../base/timer.ts";
import { type Bytes, toText } from "./bytes.ts";
import { type MemberCallOptions, SHARED_FIELDS, type SharedOptions } from "./calls.ts";
import { type Rule, SECONDS, exactly, nullable, rule } from "./check.ts";
import { compare } from "./compare.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { AliasedError, ClientError, abortedError, toClientError } from "./error.ts";
import { followKey, throwIfRejected } from "./follow.ts";
import { GuardedKv } from "./guarded-kv.ts";
import { DEFAULT_TTL_SECONDS, type KeptLease } from "./lease.ts";
import { op } from "./op.ts";
import { mayResend } from "./retry.ts";
import { onAborted } from "./time.ts";

/** The name of a lock or an election. It is converted to text, so a number or a key in a Buffer is accepted too. */
export const NAME: Rule<string> = rule(
  "a string",
  (value) =>
    typeof value === "string" ||
    typeof value === "bigint" ||
    Number.isFinite(value) ||
    Buffer.isBuffer(value),
);

export interface QueueOptions extends MemberCallOptions {
  readonly ttl?: number | undefined;
}

export const QUEUE_OPTIONS: Rule<QueueOptions & SharedOptions> = exactly<
  QueueOptions & SharedOptions
>({
  ttl: nullable(SECONDS),
  ...SHARED_FIELDS,
});

/** A client's key in the queue. */
export interface QueueEntry {
  /** `<name>/`. */
  readonly prefix: string;
  readonly key: string;
  /** The create revision of the key. It defines the order, and increases from one holder to the next. */
  readonly revision: number;
  readonly lease: KeptLease;
}

/** Where an entry is in its queue at a revision. */
interface Place {
  readonly isQueued: boolean;
  /** The key directly before the entry; null if there is none. */
  readonly predecessor: Uint8Array | null;
  readonly revision: number;
}

/** How long a call with `timeoutMs` or an aborted `signal` still waits for its key to be removed. The removal goes on. */
const LEAVE_WAIT_MS = 1_000;

/** The first place in a queue: a lock that is held, or a leadership. */
export class Holder implements AsyncDisposable {
  /**
   * Writes that are applied only while the lock or the leadership is held. Otherwise they fail with the code "aborted". The
   * cluster checks this together with the write, so it also protects against a holder that was paused.
   */
  readonly kv: GuardedKv;
  readonly #entry: QueueEntry;
  readonly #loss = new AbortController();

  constructor(client: CoordinationClient, entry: QueueEntry) {
    const { prefix, key, revision, lease } = entry;
    this.#entry = entry;
    onAborted(lease.lost, () => this.#loss.abort(lease.lost.reason));
    this.kv = new GuardedKv(client.calls, {
      key,
      conditions: [
        compare.createRevision(key, "=", revision),
        compare.createRevision({ prefix }, ">", revision - 1),
      ],
      lost: this.lost,
      onFailed: (isKeyGone) => this.#lose(isKeyGone ? keyGoneError(key) : displacedError(key)),
    });
    void this.#followKey(client);
  }

  /** Exists as long as the lock or the leadership is held. */
  get key(): string {
    return this.#entry.key;
  }

  /** Greater than the revision of every earlier holder, unless a restore has lowered the cluster's revision. */
  get revision(): number {
    return this.#entry.revision;
  }

  /**
   * Aborted when another client may have taken over. Stop using the protected resource then. If the lease is not renewed, this
   * happens before another client can take over. If the key is deleted, it happens as soon as the client learns of that.
   */
  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#entry.lease.revoke();
  }

  #lose(error: ClientError): void {
    this.#loss.abort(error);
    this.#entry.lease.abandon();
  }

  async #followKey(client: CoordinationClient): Promise<void> {
    const entry = this.#entry;
    let interruptedAt: number | null = null;
    const steps = followKey(client.calls, entry.key, {
      only: "deletes",
      signal: this.lost,
      read: (signal) => readPlace(client, entry, { signal }),
      // A key that cannot be read is trusted for as long as a lease that cannot be renewed.
      onInterrupted: (error) => {
        interruptedAt ??= performance.now();
        if (performance.now() - interruptedAt > entry.lease.ttl * 1000) throw error;
      },
    });
    try {
      for await (const step of steps) {
        interruptedAt = null;
        if (step.kind !== "state" || !step.state.isQueued) this.#lose(keyGoneError(entry.key));
        else if (step.state.predecessor !== null) this.#lose(displacedError(entry.key));
      }
    } catch (thrown) {
      this.#lose(toClientError(thrown));
    }
  }
}

/** The key may have gone with its lease. So this error passes the same tests as that of the next renewal, which comes later. */
function keyGoneError(key: string): ClientError {
  const message = `the key ${key} was deleted, or its lease has ended`;
  return new AliasedError("notFound", message, "leaseNotFound");
}

function displacedError(key: string): ClientError {
  return new ClientError("aborted", `the key ${key} was deleted, or is no longer the oldest`);
}

/** Decides whether an entry becomes the holder. It may wait for that, and tells `onWaiting` for which key. */
type Turn = (
  client: CoordinationClient,
  entry: QueueEntry,
  options: MemberCallOptions,
  onWaiting: (predecessor: Uint8Array) => void,
) => Promise<boolean>;

/** Joins the queue, and resolves when the client is first. */
export async function acquire(
  client: CoordinationClient,
  name: string,
  value: Bytes,
  options: QueueOptions,
): Promise<QueueEntry> {
  const entry = await join(client, name, value, options, awaitTurn);
  if (entry !== null) return entry;
  // As with a holder, the key may have gone with its lease.
  throw new AliasedError("aborted", API_ERRORS.lockSessionExpired.text, "leaseNotFound");
}

/** Joins the queue. If the client is not first, leaves again and resolves with null. */
export async function tryAcquire(
  client: CoordinationClient,
  name: string,
  options: QueueOptions,
): Promise<QueueEntry | null> {
  return await join(client, name, "", options, hasTurn);
}

/** The first of these ends the attempt, and decides its error: `signal`, `timeoutMs`, and the loss of the lease. */
async function join(
  client: CoordinationClient,
  name: string,
  value: Bytes,
  options: QueueOptions,
  turn: Turn,
): Promise<QueueEntry | null> {
  const { ttl, signal, timeoutMs, attemptTimeoutMs, endpoint } = options;
  const deadline = client.calls.deadline({ signal, timeoutMs: timeoutMs ?? Infinity });
  const stop = new AbortController();
  // Any key below the name counts as part of the queue, so the error names the one that is in the way.
  let obstacle: ClientError | null = null;
  const onWaiting = (key: Uint8Array): void => {
    obstacle = new ClientError("aborted", `the key ${toText(key)} is ahead in the queue`);
  };
  const removeAbortListener = deadline.onAbort((aborted) =>
    stop.abort(abortedError(aborted, {}, obstacle)),
  );
  const callOptions = { signal: stop.signal, timeoutMs, attemptTimeoutMs, endpoint };
  let timer: Timer | undefined;
  let lease: KeptLease | null = null;
  let held: QueueEntry | null = null;
  try {
    // This call ends at the same deadline by itself, and its error says why no member has answered.
    lease = await client.leases.keep(ttl ?? DEFAULT_TTL_SECONDS, callOptions);
    const { lost } = lease;
    onAborted(lost, () => stop.abort(lost.reason));
    timer = new Timer(deadline.leftMs, () => {
      const { text } = API_ERRORS.deadlineExceeded;
      const message = obstacle === null ? text : `${text}: ${obstacle.message}`;
      stop.abort(new AliasedError("deadlineExceeded", message, "deadlineExceeded"));
    });
    const entry = await enqueue(client, name, lease, value, callOptions);
    const isFirst = await turn(client, entry, callOptions, onWaiting);
    stop.signal.throwIfAborted();
    if (isFirst) held = entry;
    return held;
  } catch (thrown) {
    throw stop.signal.aborted ? stop.signal.reason : thrown;
  } finally {
    timer?.cancel();
    removeAbortListener();
    if (held === null && lease !== null) await leave(client, lease, options);
  }
}

/** Ignores errors, because the caller has its own to report. The lease is no longer renewed, so the key expires in any case. */
async function leave(
  { calls }: CoordinationClient,
  lease: KeptLease,
  { signal, timeoutMs, attemptTimeoutMs, endpoint }: QueueOptions,
): Promise<void> {
  const options: MemberCallOptions = { attemptTimeoutMs, endpoint };
  const revoked = lease.revoke(options).catch(() => {});
  if (!Number.isFinite(timeoutMs)) await calls.deadline({ signal }).wait(Infinity, revoked);
  await calls.deadline({}).wait(LEAVE_WAIT_MS, revoked);
}

/** Adds a key with this value, or finds the one that the lease already has. */
async function enqueue(
  client: CoordinationClient,
  name: string,
  lease: KeptLease,
  value: Bytes,
  options: MemberCallOptions,
): Promise<QueueEntry> {
  const prefix = `${name}/`;
  const key = `${prefix}${BigInt.asUintN(64, lease.id).toString(16)}`;
  const txn = client.kv
    .txn()
    .if(compare.missing(key))
    .do(op.put(key, value, { lease: lease.id }))
    .else(op.get(key));
  for (;;) {
    try {
      const result = await txn.commit(options);
      if (result.succeeded) return { prefix, key, revision: result.revision, lease };
      const [row] = result.responses;
      if (row !== null) return { prefix, key, revision: row.createRevision, lease };
    } catch (thrown) {
      // The transaction finds the key if an earlier attempt has created it.
      if (!mayResend(thrown)) throw thrown;
    }
  }
}

const hasTurn: Turn = async (client, entry, options) => {
  const { isQueued, predecessor } = await readPlace(client, entry, options);
  return isQueued && predecessor === null;
};

/** Resolves with true when the entry is first, or with false if its key is gone. */
const awaitTurn: Turn = async (client, entry, options, onWaiting) => {
  for (;;) {
    const { isQueued, predecessor } = await readPlace(client, entry, options);
    if (!isQueued || predecessor === null) return isQueued;
    onWaiting(predecessor);
    await awaitMove(client, entry, predecessor, options);
  }
};

/**
 * Resolves when the entry's key or its predecessor is gone. Each has its own watch, because a watch of the whole queue would send
 * every deletion to every waiter.
 */
async function awaitMove(
  client: CoordinationClient,
  entry: QueueEntry,
  predecessor: Uint8Array,
  options: MemberCallOptions,
): Promise<void> {
  const stop = new AbortController();
  const removeAbortListener = options.signal && onAborted(options.signal, () => stop.abort());
  const awaitDeletion = async (key: Bytes): Promise<void> => {
    const steps = followKey(client.calls, key, {
      endpoint: options.endpoint,
      signal: stop.signal,
      only: "deletes",
      read: (signal) => readPlace(client, entry, { ...options, signal }),
      onInterrupted: throwIfRejected,
    });
    for await (const step of steps) {
      if (step.kind === "events" || !isBehind(step.state, predecessor)) return;
    }
  };
  try {
    await Promise.race([awaitDeletion(predecessor), awaitDeletion(entry.key)]);
  } finally {
    removeAbortListener?.();
    stop.abort();
  }
}

function isBehind({ isQueued, predecessor }: Place, key: Uint8Array): boolean {
  return isQueued && predecessor !== null && equalBytes(predecessor, key);
}

async function readPlace(
  client: CoordinationClient,
  { prefix, key, revision }: QueueEntry,
  options: MemberCallOptions,
): Promise<Place> {
  const nearestOlder = op.range(
    { prefix },
    {
      limit: 1,
      sort: { by: "create", order: "descend" },
      maxCreateRevision: revision - 1,
      keysOnly: true,
    },
  );
  const result = await client.kv
    .txn()
    .if(compare.createRevision(key, "=", revision))
    .do(nearestOlder)
    .commit(options);
  const predecessor = result.succeeded ? (result.responses[0].rows[0]?.key ?? null) : null;
  return { isQueued: result.succeeded, predecessor, revision: result.revision };
}
