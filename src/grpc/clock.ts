/**
 * Provides a monotonic clock that is read at most once in each iteration of the event loop, because reading it costs as much as
 * decoding a request's headers.
 */
export class IterationClock {
  #now = 0;
  #stale = true;

  /** Milliseconds, as of the first call in this iteration. */
  now(): number {
    if (this.#stale) {
      this.#now = performance.now();
      this.#stale = false;
    }
    return this.#now;
  }

  /** Call this when an iteration begins or ends. */
  expire(): void {
    this.#stale = true;
  }
}
