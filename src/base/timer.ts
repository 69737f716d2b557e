/** Provides timers for durations that users set. Node's own timers fire after one millisecond if the delay exceeds 24.8 days. */

/** The longest delay that Node's timers accept. It also limits the timeouts of libraries, which use those timers. */
export const DELAY_MS_MAX: number = 2 ** 31 - 1;

/** Like `setTimeout`, for any delay. It waits for a long delay in steps of `DELAY_MS_MAX`. */
export class Timer {
  readonly #callback: () => void;
  #timeout: NodeJS.Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.#callback = callback;
    this.#timeout = this.#wait(delayMs);
  }

  /** Lets the process exit while the timer waits. */
  unref(): this {
    this.#timeout.unref();
    return this;
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }

  /** Starts the timer again with a new delay, whether or not it has fired. */
  restart(delayMs: number): void {
    const hasRef = this.#timeout.hasRef();
    this.cancel();
    this.#timeout = this.#wait(delayMs);
    if (!hasRef) this.unref();
  }

  #wait(delayMs: number): NodeJS.Timeout {
    return delayMs > DELAY_MS_MAX
      ? setTimeout(() => this.restart(delayMs - DELAY_MS_MAX), DELAY_MS_MAX)
      : setTimeout(this.#callback, Math.max(0, delayMs));
  }
}

/** Like `AbortSignal.timeout`, but accepts any delay, including very long ones and fractions of a millisecond. */
export function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController();
  new Timer(delayMs, () => {
    controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  }).unref();
  return controller.signal;
}
