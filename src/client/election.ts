/**
 * Elections. An election has one leader at a time, with a value that all clients can read. Each candidate puts a key under
 * `<name>/` with a lease, and the key that was created first is the leader's (`queue.ts`). Compatible with etcd's clients.
 */
import { API_ERRORS } from "../api/api-errors.ts";
import { BYTES, type Bytes } from "./bytes.ts";
import {
  type MemberCallOptions,
  READ_OPTIONS,
  type SharedOptions,
  WRITE_OPTIONS,
} from "./calls.ts";
import { check, isRecord } from "./check.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { ClientError } from "./error.ts";
import { follow, throwIfRejected } from "./follow.ts";
import type { KeyValue } from "./key-value.ts";
import { DEFAULT_TTL_SECONDS } from "./lease.ts";
import { op } from "./op.ts";
import {
  Holder,
  NAME,
  QUEUE_OPTIONS,
  type QueueEntry,
  type QueueOptions,
  acquire,
} from "./queue.ts";
import type { CallOptions } from "./time.ts";

/** The options of a call are the defaults of each campaign. */
export interface ElectionOptions extends CallOptions {
  /** If the leader disappears, another one can follow after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
}

interface LeaderAt {
  readonly leader: KeyValue | null;
  readonly revision: number;
}

export class Leadership extends Holder {
  readonly #leaseId: bigint;

  constructor(client: CoordinationClient, entry: QueueEntry) {
    super(client, entry);
    this.#leaseId = entry.lease.id;
  }

  /** Changes the leader's value. */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    try {
      const put = op.put(this.key, value, { lease: this.#leaseId });
      await this.kv.txn().do(put).commit(options);
    } catch (thrown) {
      const isLost = thrown instanceof ClientError && thrown.code === "aborted";
      if (!isLost || thrown.outcomeUnknown) throw thrown;
      throw new ClientError("aborted", API_ERRORS.electionNotLeader.text, { cause: thrown.cause });
    }
  }

  /** Ends the leadership, so that the next candidate leads. */
  async resign(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}

export class Election {
  readonly #client: CoordinationClient;
  readonly #name: string;
  readonly #options: QueueOptions;

  constructor(client: CoordinationClient, name: string, options: ElectionOptions) {
    check("name", name, NAME);
    check("options", options, QUEUE_OPTIONS);
    this.#client = client;
    this.#name = name;
    this.#options = { ...options, ttl: options.ttl ?? DEFAULT_TTL_SECONDS };
  }

  /**
   * Joins the election as a candidate. Resolves when the client is the leader. Rejects if the candidate's key or lease is lost
   * first. `signal` and `timeoutMs` end the wait, which has no limit by default.
   */
  async campaign(value: Bytes, options: CallOptions = {}): Promise<Leadership> {
    check("value", value, BYTES);
    // `ttl` is not an option of `campaign`. But a caller may reuse the options object with which it created the election, so a
    // `ttl` that equals the election's is accepted.
    const repeatsTtl = isRecord(options) && options["ttl"] === this.#options.ttl;
    check("options", options, repeatsTtl ? QUEUE_OPTIONS : WRITE_OPTIONS);
    const own: MemberCallOptions = options;
    const defaults = this.#options;
    const entry = await acquire(this.#client, this.#name, value, {
      ttl: defaults.ttl,
      signal: own.signal ?? defaults.signal,
      timeoutMs: own.timeoutMs ?? defaults.timeoutMs,
      attemptTimeoutMs: own.attemptTimeoutMs ?? defaults.attemptTimeoutMs,
      endpoint: own.endpoint ?? defaults.endpoint,
    });
    return new Leadership(this.#client, entry);
  }

  /** Returns the leader's key with its value, or null if there is no leader. */
  async leader(options: CallOptions = {}): Promise<KeyValue | null> {
    check("options", options, READ_OPTIONS);
    return (await this.#readLeader(options)).leader;
  }

  /** Yields the current leader, then each new leader and each new value. May skip values that change quickly. */
  async *observe(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<KeyValue, void, undefined> {
    check("options", options, READ_OPTIONS);
    let yielded: KeyValue | null = null;
    try {
      for await (const leader of this.#readAtChanges(options)) {
        if (leader === null) continue;
        // After a restore, another leader may have the same revision.
        const isKnown: boolean =
          leader.modRevision === yielded?.modRevision && leader.lease === yielded.lease;
        yielded = leader;
        if (!isKnown) yield leader;
      }
    } catch (thrown) {
      if (options.signal?.aborted !== true) throw thrown;
    }
  }

  /** Yields the leader now, and after each change of a candidate's key. */
  async *#readAtChanges(options: SharedOptions): AsyncGenerator<KeyValue | null, void, undefined> {
    // Unlike the later reads, this one fails if no member can be reached.
    yield (await this.#readLeader(options)).leader;
    const range = { prefix: `${this.#name}/` };
    // A serializable read could be older than the watch's events.
    const read = (signal: AbortSignal | undefined): Promise<LeaderAt> =>
      this.#readLeader({ ...options, signal, serializable: false });
    const steps = follow(this.#client.calls, range, {
      signal: options.signal,
      endpoint: options.endpoint,
      read,
      onInterrupted: throwIfRejected,
    });
    for await (const step of steps)
      yield (step.kind === "state" ? step.state : await read(options.signal)).leader;
  }

  async #readLeader(options: SharedOptions): Promise<LeaderAt> {
    const range = { prefix: `${this.#name}/` };
    const found = await this.#client.kv.range(range, {
      ...options,
      limit: 1,
      sort: { by: "create" },
    });
    return { leader: found.rows[0] ?? null, revision: found.revision };
  }
}
