/**
 * Reads the current and earlier values of a key for the console. Worker threads decode them, so that the console's server can
 * answer other requests meanwhile.
 */
import { once } from "node:events";
import { isDeepStrictEqual } from "node:util";
import { Worker } from "node:worker_threads";
import type { KeyValue } from "../../src/api/gen/mvcc.ts";
import { hex16 } from "../../src/base/hex.ts";
import { TaskQueue } from "../../src/base/task-queue.ts";
import { THREAD_FLAGS, threadScript } from "../../src/base/thread-script.ts";
import type { Client } from "../../src/client/client.ts";
import { readStoredChanges } from "../../src/reports/key-changes.ts";
import { uncompressed } from "../../src/reports/kubernetes/compression.ts";
import type { OpenedVersion, StoredValue } from "./api.ts";
import { DeniedError } from "./rights.ts";
import type { ValueTask } from "./value-thread.ts";

/** There is one thread for values up to this size and one for larger values, so that small values never wait for large ones. */
const SMALL_BYTES_MAX = 64 * 1024;
const DECODING_MS_MAX = 45_000;
const HEAP_MIB_MAX = 1024;
const CACHED_VALUES_MAX = 8;

export class Values implements AsyncDisposable {
  readonly #client: Client;
  readonly #showsSecrets: boolean;
  readonly #smallDecoder = new Decoder();
  readonly #largeDecoder = new Decoder();
  /**
   * The most recently decoded values, newest last. A page polls its key, and the value is decoded again only if it changed. The
   * whole row is compared, because a revision can recur with another value after a restore.
   */
  #cache: readonly { readonly row: KeyValue; readonly stored: StoredValue }[] = [];

  constructor(client: Client, showsSecrets: boolean) {
    this.#client = client;
    this.#showsSecrets = showsSecrets;
  }

  /**
   * Returns the key's current value, or null if the key does not exist. The reads are serializable, so they work without a
   * quorum.
   */
  async current(key: Uint8Array, signal: AbortSignal): Promise<StoredValue | null> {
    const row = await this.#client.kv.get(key, { serializable: true, signal });
    if (row === null) return null;
    const cached = this.#cache.find((one) => isDeepStrictEqual(one.row, row));
    if (cached !== undefined) return cached.stored;
    const { createRevision, modRevision, version } = row;
    const { value } = await this.#decode(row, null, signal);
    const lease = row.lease === 0n ? null : hex16(row.lease);
    const stored = { value, createRevision, modRevision, version, lease };
    this.#cache = [...this.#cache, { row, stored }].slice(-CACHED_VALUES_MAX);
    return stored;
  }

  /**
   * Returns the value that was written to the key at this revision, with its diff. Returns null if the store has no such value.
   */
  async version(
    key: Uint8Array,
    revision: number,
    signal: AbortSignal,
  ): Promise<OpenedVersion | null> {
    const row = await this.#writtenAt(key, revision, signal);
    if (row === null) return null;
    const previous = row.version === 1 ? null : await this.#lastBefore(key, revision, signal);
    return await this.#decode(row, previous?.value ?? null, signal);
  }

  /** Returns the exact value that was written at this revision, or null. Rejects if it may hold a hidden Secret. */
  async bytes(key: Uint8Array, revision: number, signal: AbortSignal): Promise<Uint8Array | null> {
    const row = await this.#writtenAt(key, revision, signal);
    if (row === null || this.#showsSecrets) return row?.value ?? null;
    const { isHidden, format } = (await this.#decode(row, null, signal)).value;
    if (isHidden || format === "encrypted" || uncompressed(row.value) === null)
      throw new DeniedError("this value may hold a Secret. Start the console with --show-secrets");
    return row.value;
  }

  async #writtenAt(
    key: Uint8Array,
    revision: number,
    signal: AbortSignal,
  ): Promise<KeyValue | null> {
    const current = await this.#client.kv.get(key, { serializable: true, signal });
    if (current?.modRevision === revision) return current;
    const row = await this.#lastBefore(key, revision + 1, signal);
    // Version 0 is a deletion.
    return row?.modRevision === revision && row.version > 0 ? row : null;
  }

  async #lastBefore(
    key: Uint8Array,
    before: number,
    signal: AbortSignal,
  ): Promise<KeyValue | null> {
    const { changes } = await readStoredChanges(this.#client, { key, before, count: 1, signal });
    return changes[0]?.kv ?? null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#smallDecoder.stop(), this.#largeDecoder.stop()]);
  }

  async #decode(
    { key, value }: Pick<KeyValue, "key" | "value">,
    previous: Uint8Array | null,
    signal: AbortSignal,
  ): Promise<OpenedVersion> {
    const isSmall = Math.max(value.length, previous?.length ?? 0) <= SMALL_BYTES_MAX;
    const task = { key, value, previous, showsSecrets: this.#showsSecrets };
    return await (isSmall ? this.#smallDecoder : this.#largeDecoder).decode(task, signal);
  }
}

/** A thread that starts when it is needed, and does one task at a time. */
class Decoder {
  #worker: Worker | null = null;
  readonly #queue = new TaskQueue();

  /**
   * Queues a task, and resolves with its result. If `signal` is aborted before the task starts, because the page no longer waits
   * for the answer, the task is skipped and this rejects.
   */
  async decode(task: ValueTask, signal: AbortSignal): Promise<OpenedVersion> {
    return await this.#queue.run(async () => {
      signal.throwIfAborted();
      return await this.#run(task);
    });
  }

  async stop(): Promise<void> {
    const worker = this.#worker;
    this.#worker = null;
    await worker?.terminate();
  }

  async #run(task: ValueTask): Promise<OpenedVersion> {
    const worker = (this.#worker ??= new Worker(threadScript(import.meta.url, "value-thread"), {
      name: "quorate-value",
      execArgv: THREAD_FLAGS,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB_MAX },
    }));
    const signal = AbortSignal.timeout(DECODING_MS_MAX);
    try {
      worker.postMessage(task, []);
      const [opened] = (await once(worker, "message", { signal })) as [OpenedVersion];
      return opened;
    } catch (thrown) {
      await this.stop();
      const why = signal.aborted ? "it takes too long" : String(thrown);
      throw new UndecodedError(
        `could not decode this value: ${why}. Use quorate ctl get to read it`,
      );
    }
  }
}

/** A value could not be decoded. Another attempt would fail in the same way. */
export class UndecodedError extends Error {}
