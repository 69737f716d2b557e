/** A local copy of a range, which follows the cluster (`follow.ts`). */
import { type Key, copyBytes, toKey } from "../base/bytes.ts";
import { BYTES, type Bytes, type KeyRange, RANGE, toBytes, toWireRange } from "./bytes.ts";
import { CALL_OPTIONS } from "./calls.ts";
import { INTEGER, check } from "./check.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { ClientError, toClientError } from "./error.ts";
import { type Step, follow, throwIfRejected } from "./follow.ts";
import { KeyValue } from "./key-value.ts";
import type { Listing } from "./kv.ts";
import { retryPauseMs } from "./retry.ts";
import type { CallOptions } from "./time.ts";

/**
 * A copy of a range in memory. It always shows the range as it was at one revision, so the writes of a transaction appear
 * together. After any failure it keeps its rows, sets `stale`, and reads the range again, until it is closed.
 */
export class Mirror implements AsyncIterable<Mirror>, AsyncDisposable {
  readonly #client: CoordinationClient;
  readonly #range: KeyRange;
  readonly #closer = new AbortController();
  readonly #ended: Promise<void>;
  readonly #rowsByKey = new Map<Key, KeyValue>();
  /** Null if the rows have changed since they were last sorted. */
  #sortedRows: readonly KeyValue[] | null = null;
  #revision = 0;
  /** How often the whole range was read. */
  #reads = 0;
  #stale: ClientError | null = null;
  #isOver = false;
  /** Resolved and replaced at each change. */
  #changed: PromiseWithResolvers<void> = Promise.withResolvers();

  private constructor(client: CoordinationClient, range: KeyRange, options: CallOptions) {
    this.#client = client;
    this.#range = range;
    this.#ended = this.#follow(client, range, options);
  }

  /** Implements `client.mirror`. */
  static async open(
    client: CoordinationClient,
    range: KeyRange,
    options: CallOptions,
  ): Promise<Mirror> {
    check("range", range, RANGE);
    check("options", options, CALL_OPTIONS);
    const deadline = client.calls.deadline(options);
    // A watch waits silently for a connection. This read of one key fails with the reason if there is none.
    await client.kv.count(toWireRange(range).key, options);
    const mirror = new Mirror(client, range, options);
    try {
      while (mirror.#revision === 0) {
        if (mirror.#stale !== null) throwIfRejected(mirror.#stale);
        deadline.check(mirror.#stale);
        await deadline.wait(Number.POSITIVE_INFINITY, mirror.#changed.promise);
      }
    } catch (thrown) {
      await mirror.close();
      throw thrown;
    }
    return mirror;
  }

  /** Returns the row with this whole key, or null if the copy has none. */
  get(key: Bytes): KeyValue | null {
    check("key", key, BYTES);
    return this.#rowsByKey.get(toKey(toBytes(key))) ?? null;
  }

  /** All rows, sorted by key. Later changes do not affect the returned array. */
  get rows(): readonly KeyValue[] {
    this.#sortedRows ??= [...this.#rowsByKey]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, row]) => row);
    return this.#sortedRows;
  }

  /** The revision at which the range had these rows. Only a restore can lower it. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Null while the copy follows the cluster, and otherwise why it does not. Like a watch, the copy is always slightly behind, and
   * needs a few seconds to notice that its member hangs or has lost the leader.
   */
  get stale(): ClientError | null {
    return this.#stale;
  }

  /**
   * Resolves when the copy has all changes up to this revision, such as that of a write. The write may be outside the range. A
   * stale copy must read the range again first, because a restore may have given its revision to other changes.
   */
  async waitFor(revision: number, options: CallOptions = {}): Promise<void> {
    check("revision", revision, INTEGER);
    check("options", options, CALL_OPTIONS);
    const deadline = this.#client.calls.deadline(options);
    const reads = this.#reads;
    const isInDoubt = (): boolean => this.#stale !== null && this.#reads === reads;
    for (let round = 0; this.#revision < revision || isInDoubt(); round++) {
      if (this.#isOver) throw toClientError(this.#stale);
      deadline.check(this.#stale);
      await deadline.wait(retryPauseMs(round), this.#changed.promise);
      if (this.#revision >= revision || this.#stale !== null) continue;
      deadline.check(null);
      await this.#advanceIfUnchanged({ ...options, timeoutMs: deadline.leftMs });
    }
  }

  /** Stops following the cluster, and ends all iterations. The rows remain. */
  async close(): Promise<void> {
    this.#closer.abort(new ClientError("cancelled", "the mirror was closed"));
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /**
   * Yields the mirror at once, and again whenever its rows or `stale` may have changed. A slow loop skips to the latest state.
   * Leaving the loop does not close the mirror.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Mirror, void, undefined> {
    while (!this.#isOver) {
      const { promise: changed } = this.#changed;
      yield this;
      await changed;
    }
  }

  /**
   * Takes the cluster's revision if the range has the same versions of the same keys as the copy, because no event announces a
   * write to other keys.
   * A progress request would be cheaper, but etcd's proxy does not answer one, and an old etcd answers too early.
   */
  async #advanceIfUnchanged(options: CallOptions): Promise<void> {
    const before = this.#changed;
    const found = await this.#client.kv.getAll(this.#range, { ...options, keysOnly: true });
    const isKnown = ({ key, modRevision }: KeyValue): boolean =>
      this.#rowsByKey.get(toKey(key))?.modRevision === modRevision;
    const isSame = found.rows.length === this.#rowsByKey.size && found.rows.every(isKnown);
    if (isSame && this.#changed === before)
      this.#revision = Math.max(this.#revision, found.revision);
  }

  async #follow(
    { calls, kv }: CoordinationClient,
    range: KeyRange,
    { timeoutMs, attemptTimeoutMs }: CallOptions,
  ): Promise<void> {
    const steps = follow(calls, range, {
      signal: this.#closer.signal,
      read: (signal) => kv.getAll(range, { signal, timeoutMs, attemptTimeoutMs }),
      onInterrupted: (error) => this.#publish(error),
    });
    try {
      for await (const step of steps) {
        this.#apply(step);
        this.#publish(null);
      }
    } catch (thrown) {
      this.#isOver = true;
      this.#publish(toClientError(thrown));
    }
  }

  #apply(step: Step<Listing>): void {
    this.#sortedRows = null;
    if (step.kind === "state") {
      this.#reads++;
      this.#rowsByKey.clear();
      for (const row of step.state.rows) this.#keep(row);
      this.#revision = step.state.revision;
      return;
    }
    // `waitFor` may have advanced the revision past events that cancel each other out.
    const events = step.events.filter(({ row }) => row.modRevision > this.#revision);
    for (const { kind, row } of events) {
      if (kind === "put") this.#keep(row);
      else this.#rowsByKey.delete(toKey(row.key));
      this.#revision = row.modRevision;
    }
  }

  /** Copies the bytes, because a received row would keep its whole response in memory. */
  #keep(row: KeyValue): void {
    const bytes = copyBytes(Buffer.concat([row.key, row.value]));
    const [key, value] = [bytes.subarray(0, row.key.length), bytes.subarray(row.key.length)];
    const { createRevision, modRevision, version, lease } = row;
    const copy = new KeyValue({ key, value, createRevision, modRevision, version, lease });
    this.#rowsByKey.set(toKey(key), copy);
  }

  #publish(stale: ClientError | null): void {
    this.#stale = stale;
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
