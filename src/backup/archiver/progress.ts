/**
 * Distinguishes an archiver that is stuck from one that is waiting. While the cluster or the object store is unreachable, the
 * archiver keeps retrying. That counts as progress, because a restart would not help.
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
  movedAtMs: number;
}

export class Progress {
  readonly #clock: Clock;
  readonly #calls = new Set<Call>();
  #movedAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#movedAtMs = clock.now();
  }

  /** Records that the loop that reads the log is still running. The loop calls this in each iteration, also after a failure. */
  onTurn(): void {
    this.#movedAtMs = this.#clock.now();
  }

  /** Returns a message for each activity that has made no progress for too long. */
  stuck(): readonly string[] {
    const isStuck = (movedAtMs: number): boolean => this.#clock.now() - movedAtMs > STUCK_MS;
    const time = `${STUCK_MS / 60_000} minutes`;
    const calls = [...this.#calls].filter(({ movedAtMs }) => isStuck(movedAtMs));
    return [
      ...(isStuck(this.#movedAtMs)
        ? [`the archiver has not tried to read the log for ${time}`]
        : []),
      ...calls.map(({ key }) => `a request for ${key} has made no progress for ${time}`),
    ];
  }

  /** Wraps an object store so that the progress of its calls is tracked. */
  watch(store: ObjectStore): ObjectStore {
    return {
      uri: (key) => store.uri(key),
      probe: (signal, prefix) => store.probe(signal, prefix),
      put: (key, body, options) =>
        this.#call(key, (call) => store.put(key, this.#moving(call, body), options)),
      get: (key, signal) => this.#stream(key, store.get(key, signal)),
      head: (key, signal) => this.#call(key, () => store.head(key, signal)),
      list: (prefix, signal) => this.#stream(prefix, store.list(prefix, signal)),
      delete: (key, signal) => this.#call(key, () => store.delete(key, signal)),
      close: () => store.close(),
    };
  }

  async #call<T>(key: string, work: (call: Call) => Promise<T>): Promise<T> {
    const call = this.#begin(key);
    try {
      return await work(call);
    } finally {
      this.#calls.delete(call);
    }
  }

  async *#stream<T>(key: string, items: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    const call = this.#begin(key);
    try {
      yield* this.#moving(call, items);
    } finally {
      this.#calls.delete(call);
    }
  }

  async *#moving<T>(call: Call, items: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    for await (const item of items) {
      call.movedAtMs = this.#clock.now();
      yield item;
    }
  }

  #begin(key: string): Call {
    const call = { key, movedAtMs: this.#clock.now() };
    this.#calls.add(call);
    return call;
  }
}
