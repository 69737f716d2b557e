/** Limits the log lines about connections, so that a port scan or a client in a loop cannot fill the log. */

/** At most LINES_MAX lines are logged within this time. */
const WINDOW_MS = 60_000;
const LINES_MAX = 30;

export class LogLimit {
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #linesInWindow = 0;

  /** Counts a line, and returns whether it may be logged. */
  admits(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#windowStartMs >= WINDOW_MS) {
      this.#windowStartMs = nowMs;
      this.#linesInWindow = 0;
    }
    return ++this.#linesInWindow <= LINES_MAX;
  }
}
