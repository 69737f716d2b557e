/** The deadline of a transfer between members. A transfer may take any time, as long as the other member makes progress. */

/** Long enough for a pause of the other process or of its disk. */
export const NO_PROGRESS_SECONDS = 30;

export class ProgressDeadline {
  readonly #onExpired: (error: Error) => void;
  /** Null while this member does not wait for the other one. */
  #timer: NodeJS.Timeout | null = null;

  constructor(onExpired: (error: Error) => void) {
    this.#onExpired = onExpired;
  }

  /**
   * Begins a wait for the other member. The wait counts ticks of a timer instead of reading a clock, so that a pause of this
   * process counts as only one second. After such a pause, what the other member sent meanwhile has not been read yet.
   */
  start(seconds: number = NO_PROGRESS_SECONDS): void {
    this.stop();
    let waited = 0;
    this.#timer = setInterval(() => {
      if (++waited < seconds) return;
      this.stop();
      this.#onExpired(new Error(`the transfer made no progress for ${seconds} seconds`));
    }, 1_000).unref();
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }
}
