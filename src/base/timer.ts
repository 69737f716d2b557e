/** Provides timers for durations that users set. Node's own timers fire after one millisecond if the delay exceeds 24.8 days. */

/** The longest delay of Node's timers, and so of those in libraries. */
export const DELAY_MS_MAX: number = 2 ** 31 - 1;

/** Like `setTimeout`, for any delay. It waits in steps. */
export class Timer {
  readonly #act: () => void;
  #step: NodeJS.Timeout;

  constructor(delayMs: number, act: () => void) {
    this.#act = act;
    this.#step = this.#wait(delayMs);
  }

  /** Lets the process exit while the timer waits. */
  unref(): this {
    this.#step.unref();
    return this;
  }

  cancel(): void {
    clearTimeout(this.#step);
  }

  /** Starts the timer again with a new delay, whether or not it has fired. */
  restart(delayMs: number): void {
    const hasRef = this.#step.hasRef();
    this.cancel();
    this.#step = this.#wait(delayMs);
    if (!hasRef) this.unref();
  }

  #wait(delayMs: number): NodeJS.Timeout {
    return delayMs > DELAY_MS_MAX
      ? setTimeout(() => this.restart(delayMs - DELAY_MS_MAX), DELAY_MS_MAX)
      : setTimeout(this.#act, Math.max(0, delayMs));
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
