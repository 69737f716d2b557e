/**
 * Distinguishes an archiver that is stuck from one that is waiting, for the archiver's liveness probe. While the cluster or the
 * object store is unreachable, the archiver keeps retrying. That counts as progress, because a restart would not help.
 */
import type { Clock } from "../../base/ports.ts";
import type { ObjectStore } from "../store.ts";

/**
 * Work is stuck after this time without progress. That is longer than all deadlines and retries of one call, and longer than the
 * members keep their log.
 */
const STUCK_MS = 900_000;

/** A request to the object store that is in progress, and when it last made progress. */
interface Call {
  readonly key: string;
  progressAtMs: number;
}

export class Progress {
  readonly #clock: Clock;
  readonly #calls = new Set<Call>();
  #loopRanAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#loopRanAtMs = clock.now();
  }

  /** Records that the loop that reads the log is still running. The loop calls this in each iteration, also after a failure. */
  onLoopPass(): void {
    this.#loopRanAtMs = this.#clock.now();
  }

  /** Returns a message for each activity that has made no progress for too long. */
  stuck(): readonly string[] {
    const isStuck = (progressAtMs: number): boolean => this.#clock.now() - progressAtMs > STUCK_MS;
    const time = `${STUCK_MS / 60_000} minutes`;
    const stuckCalls = [...this.#calls].filter(({ progressAtMs }) => isStuck(progressAtMs));
    return [
      ...(isStuck(this.#loopRanAtMs)
        ? [`the archiver has not tried to read the log for ${time}`]
        : []),
      ...stuckCalls.map(({ key }) => `a request for ${key} has made no progress for ${time}`),
    ];
  }

  /** Wraps an object store so that the progress of its calls is tracked. */
  watch(store: ObjectStore): ObjectStore {
    return {
      uri: (key) => store.uri(key),
      probe: (signal, prefix) => store.probe(signal, prefix),
      put: (key, body, options) =>
        this.#trackCall(key, (call) => store.put(key, this.#trackItems(call, body), options)),
      get: (key, signal) => this.#trackStream(key, store.get(key, signal)),
      head: (key, signal) => this.#trackCall(key, () => store.head(key, signal)),
      list: (prefix, signal) => this.#trackStream(prefix, store.list(prefix, signal)),
      delete: (key, signal) => this.#trackCall(key, () => store.delete(key, signal)),
      close: () => store.close(),
    };
  }

  async #trackCall<T>(key: string, work: (call: Call) => Promise<T>): Promise<T> {
    const call = this.#begin(key);
    try {
      return await work(call);
    } finally {
      this.#calls.delete(call);
    }
  }

  async *#trackStream<T>(key: string, items: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    const call = this.#begin(key);
    try {
      yield* this.#trackItems(call, items);
    } finally {
      this.#calls.delete(call);
    }
  }

  /** Passes the items on, and counts each one as progress of `call`. */
  async *#trackItems<T>(call: Call, items: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    for await (const item of items) {
      call.progressAtMs = this.#clock.now();
      yield item;
    }
  }

  #begin(key: string): Call {
    const call = { key, progressAtMs: this.#clock.now() };
    this.#calls.add(call);
    return call;
  }
}
