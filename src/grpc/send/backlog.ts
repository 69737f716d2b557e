/**
 * Counts the bytes that the gRPC server has queued for one client, and makes services wait while there are too many. The code
 * that queues and sends the bytes updates the counts.
 */
import { BACKPRESSURE_BYTES } from "../limits.ts";
import type { UnsentShare } from "./unsent-share.ts";

/**
 * Each connection has one backlog for unary replies and one for streams, so that a stream that the client does not read delays no
 * reply.
 */
export class Backlog {
  /** Queued, and not yet given to the socket. */
  bytes = 0;
  /**
   * Estimated size of the replies whose data services are still reading. It counts as queued, because otherwise any number of
   * such reads could begin before the first reply is queued.
   */
  expectedBytes = 0;
  readonly #waiting = new Set<() => void>();
  readonly #bytesMax: number;
  readonly #unsent: UnsentShare | null;

  constructor(bytesMax: number = BACKPRESSURE_BYTES, unsent: UnsentShare | null = null) {
    this.#bytesMax = bytesMax;
    this.#unsent = unsent;
  }

  /** While the connection has no room in the server's budget, any backlog is too much. */
  get hasBackpressure(): boolean {
    const bytes = this.bytes + this.expectedBytes;
    return bytes >= this.#bytesMax || (bytes > 0 && this.#unsent?.hasRoom === false);
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether a callback is waiting, and the backlog is down to half of its limit, so that `resumeWaiting` would call back. */
  get hasDrained(): boolean {
    const bytes = this.bytes + this.expectedBytes;
    return this.#waiting.size > 0 && bytes <= this.#bytesMax / 2 && !this.hasBackpressure;
  }

  /** Registers a callback that `resumeWaiting` calls once. Callbacks run in the order in which they were added. */
  onDrained(callback: () => void): void {
    this.#waiting.add(callback);
  }

  forget(callback: () => void): void {
    this.#waiting.delete(callback);
  }

  /**
   * If the backlog has drained, runs the waiting callbacks until it is full again. The callbacks belong to services, so calling
   * this from a service could reenter that service. The connection calls it at the end of the event loop's iteration.
   */
  resumeWaiting(): void {
    if (!this.hasDrained) return;
    for (const callback of this.#waiting) {
      if (this.hasBackpressure) return;
      this.#waiting.delete(callback);
      callback();
    }
  }

  /** Drops all callbacks. */
  clear(): void {
    this.#waiting.clear();
  }
}
