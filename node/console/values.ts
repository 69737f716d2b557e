/** Reads the values of keys and of their versions. Threads decode them, so that the server goes on answering. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { hex16 } from "../../src/base/hex.ts";
import { TaskQueue } from "../../src/base/task-queue.ts";
import { threadScript } from "../../src/base/thread-script.ts";
import type { Client, KeyValue } from "../../src/client/client.ts";
import { readStored } from "../../src/reports/key-changes.ts";
import type { OpenedVersion, StoredValue } from "./api.ts";
import type { ValueTask } from "./value-thread.ts";

/** Larger values have a thread of their own, so that the usual ones never wait for them. */
const SMALL_BYTES_MAX = 64 * 1024;
const DECODING_MS_MAX = 45_000;
const HEAP_MIB_MAX = 1024;
const KEPT_VALUES_MAX = 8;

export class Values implements AsyncDisposable {
  readonly #client: Client;
  readonly #showsSecrets: boolean;
  readonly #small = new Decoder();
  readonly #large = new Decoder();
  /** The newest last. A page asks for its key again and again, and only a change is worth reading and decoding. */
  #kept: readonly { readonly key: Uint8Array; readonly stored: StoredValue }[] = [];

  constructor(client: Client, showsSecrets: boolean) {
    this.#client = client;
    this.#showsSecrets = showsSecrets;
  }

  /** Null if the key does not exist. The reads are serializable, like those of the tree. */
  async current(key: Uint8Array, signal: AbortSignal): Promise<StoredValue | null> {
    const options = { serializable: true, signal };
    const [head] = (await this.#client.kv.range(key, { ...options, keysOnly: true })).rows;
    if (head === undefined) return null;
    const kept = this.#kept.find(
      (one) => one.stored.modRevision === head.modRevision && Buffer.compare(one.key, key) === 0,
    );
    if (kept !== undefined) return kept.stored;
    const row = await this.#client.kv.get(key, options);
    if (row === null) return null;
    const { createRevision, modRevision, version } = row;
    const { value } = await this.#open(row, null, signal);
    const lease = row.lease === 0n ? null : hex16(row.lease);
    const stored = { value, createRevision, modRevision, version, lease };
    this.#kept = [...this.#kept, { key, stored }].slice(-KEPT_VALUES_MAX);
    return stored;
  }

  /** Null if the store has no value that was written to the key at this revision. */
  async version(
    key: Uint8Array,
    revision: number,
    signal: AbortSignal,
  ): Promise<OpenedVersion | null> {
    const lastBefore = async (before: number) =>
      (await readStored(this.#client, { key, before, count: 1, signal })).changes[0]?.kv;
    const row = await lastBefore(revision + 1);
    if (row?.modRevision !== revision || row.version === 0) return null;
    const previous = row.version === 1 ? undefined : await lastBefore(revision);
    return await this.#open(row, previous?.value ?? null, signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#small.stop(), this.#large.stop()]);
  }

  async #open(
    { key, value }: Pick<KeyValue, "key" | "value">,
    previous: Uint8Array | null,
    signal: AbortSignal,
  ): Promise<OpenedVersion> {
    const isSmall = Math.max(value.length, previous?.length ?? 0) <= SMALL_BYTES_MAX;
    const task = { key, value, previous, showsSecrets: this.#showsSecrets };
    return await (isSmall ? this.#small : this.#large).decode(task, signal);
  }
}

/** A thread that starts when it is needed, and does one task at a time. */
class Decoder {
  #worker: Worker | null = null;
  readonly #queue = new TaskQueue();

  /** A task whose page has left by its turn is skipped. */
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
      execArgv: [],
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

/** Another attempt would fail in the same way. */
export class UndecodedError extends Error {}
