/**
 * Elections. An election has one leader at a time, with a value that all clients can read. Each candidate puts a key under
 * `<name>/` with a lease, and the key that was created first is the leader's (`queue.ts`). Compatible with etcd's clients.
 */
import { BYTES, type Bytes } from "./bytes.ts";
import { READ_OPTIONS, SHARED_FIELDS, type SharedOptions, WRITE_OPTIONS } from "./calls.ts";
import { SECONDS, check, exactly, isRecord, nullable } from "./check.ts";
import { compare } from "./compare.ts";
import { ClientError, CompactedError } from "./error.ts";
import type { KeyValue } from "./key-value.ts";
import type { KeptLease } from "./lease.ts";
import { anySignal, giveUp, NAME, TTL_SECONDS } from "./lock.ts";
import { op } from "./op.ts";
import { API_ERRORS } from "../api/api-errors.ts";
import { awaitPredecessors, enqueue, Holder, type QueueEntry } from "./queue.ts";
import type { CallOptions } from "./time.ts";
import type { CoordinationClient } from "./coordination-client.ts";

export interface ElectionOptions {
  /** If the leader disappears, another one can follow after this time in seconds. The default is 10. */
  readonly ttl?: number | undefined;
}

const ELECTION_OPTIONS = exactly<ElectionOptions & SharedOptions>({
  ttl: nullable(SECONDS),
  ...SHARED_FIELDS,
});

export class Leadership extends Holder {
  readonly #client: CoordinationClient;
  readonly #leaseId: bigint;

  constructor(client: CoordinationClient, lease: KeptLease, entry: QueueEntry) {
    super(lease, entry);
    this.#client = client;
    this.#leaseId = lease.id;
  }

  /** Changes the leader's value. */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    const { key, revision } = this;
    const result = await this.#client.kv
      .txn()
      .if(compare.createRevision(key, "=", revision))
      .do(op.put(key, value, { lease: this.#leaseId }))
      .commit(options);
    if (!result.succeeded) throw new ClientError("aborted", API_ERRORS.electionNotLeader.text);
  }

  /** Ends the leadership, so that the next candidate leads. */
  async resign(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}

export class Election {
  readonly #client: CoordinationClient;
  readonly #name: string;
  readonly #ttl: number;

  constructor(client: CoordinationClient, name: string, options: ElectionOptions) {
    check("name", name, NAME);
    check("options", options, ELECTION_OPTIONS);
    this.#client = client;
    this.#name = name;
    this.#ttl = options.ttl ?? TTL_SECONDS;
  }

  /** Joins the election as a candidate. Resolves when the client is the leader. */
  async campaign(
    value: Bytes,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<Leadership> {
    check("value", value, BYTES);
    // `ttl` is not an option of `campaign`. But a caller may reuse the options object with which it created the election, so a
    // `ttl` that equals the election's is accepted.
    const repeatsElectionTtl = isRecord(options) && "ttl" in options && options.ttl === this.#ttl;
    check("options", options, repeatsElectionTtl ? ELECTION_OPTIONS : WRITE_OPTIONS);
    const lease = await this.#client.leases.keep(this.#ttl, { signal: options.signal });
    const signal = anySignal(lease.lost, options.signal);
    try {
      const entry = await enqueue(this.#client, this.#name, lease.id, value, signal);
      await awaitPredecessors(this.#client, entry, signal);
      signal.throwIfAborted();
      return new Leadership(this.#client, lease, entry);
    } catch (thrown) {
      throw await giveUp(lease, signal, thrown);
    }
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
    const { signal } = options;
    const isAborted = (): boolean => signal?.aborted === true;
    let yieldedModRevision = 0;
    const range = { prefix: `${this.#name}/` };
    while (!isAborted()) {
      const found = await this.#readLeader(options).catch((thrown: unknown) => {
        if (isAborted()) return null;
        throw thrown;
      });
      if (found === null) return;
      const { leader, revision } = found;
      if (leader !== null && leader.modRevision !== yieldedModRevision) {
        yieldedModRevision = leader.modRevision;
        yield leader;
      }
      // Any change of a candidate's key may mean a new leader. Reads again after it.
      const watch = this.#client.watch(range, { fromRevision: revision + 1, signal });
      try {
        for await (const { events } of watch) if (events.length > 0) break;
      } catch (thrown) {
        if (!(thrown instanceof CompactedError)) throw thrown;
      }
    }
  }

  async #readLeader(
    options: CallOptions,
  ): Promise<{ readonly leader: KeyValue | null; readonly revision: number }> {
    const range = { prefix: `${this.#name}/` };
    const found = await this.#client.kv.range(range, {
      ...options,
      limit: 1,
      sort: { by: "create" },
    });
    return { leader: found.rows[0] ?? null, revision: found.revision };
  }
}
