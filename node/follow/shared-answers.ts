/** Lets concurrent callers share one request. A caller gets only the answer to a request that was sent after its call. */
import { setImmediate as turn } from "node:timers/promises";
import { deferred, type Deferred } from "../../src/base/deferred.ts";

/** The most requests in flight. While this limit is reached, all new callers share the next request. */
const IN_FLIGHT_MAX = 8;

export class SharedAnswers<T> {
  readonly #ask: () => Promise<T>;
  /** The answer to the next request, which has not been sent yet; null if no caller waits for one. */
  #next: Promise<T> | null = null;
  #inFlight = 0;
  /** Resolves when an answer has come. */
  #answered: Deferred<void> = deferred();

  constructor(ask: () => Promise<T>) {
    this.#ask = ask;
  }

  get(): Promise<T> {
    return (this.#next ??= this.#askLater());
  }

  async #askLater(): Promise<T> {
    await turn();
    while (this.#inFlight >= IN_FLIGHT_MAX) await this.#answered.promise;
    this.#next = null;
    this.#inFlight++;
    try {
      return await this.#ask();
    } finally {
      this.#inFlight--;
      this.#answered.resolve();
      this.#answered = deferred();
    }
  }
}
