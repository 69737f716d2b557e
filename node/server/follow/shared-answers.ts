/**
 * Lets concurrent callers share one request. A cluster that follows another uses this, for example, so that many linearizable
 * reads ask for the other cluster's position only once. A caller never joins a request that is already in flight, because that
 * answer could be older than the call.
 */
import { setImmediate as nextIteration } from "node:timers/promises";

/** The most requests in flight. While this limit is reached, all new callers share the next request. */
const IN_FLIGHT_MAX = 8;

export class SharedAnswers<T> {
  readonly #ask: () => Promise<T>;
  /** The answer to the next request, which has not been sent yet; null if no caller waits for one. */
  #nextAnswer: Promise<T> | null = null;
  #inFlight = 0;
  /** Resolves when one of the requests in flight ends, and is then replaced. */
  #requestEnded: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(ask: () => Promise<T>) {
    this.#ask = ask;
  }

  get(): Promise<T> {
    return (this.#nextAnswer ??= this.#askLater());
  }

  async #askLater(): Promise<T> {
    // Waits for an iteration of the event loop, so that more callers can join this request.
    await nextIteration();
    while (this.#inFlight >= IN_FLIGHT_MAX) await this.#requestEnded.promise;
    this.#nextAnswer = null;
    this.#inFlight++;
    try {
      return await this.#ask();
    } finally {
      this.#inFlight--;
      this.#requestEnded.resolve();
      this.#requestEnded = Promise.withResolvers();
    }
  }
}
