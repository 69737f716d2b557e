/**
 * Measures how old this cluster's data is while it follows another cluster, the source. The leader regularly asks the source for
 * its position, which is a revision or a log index. Once that position is applied here, the data is at least as new as the
 * question. So only the member's own clock is needed.
 */

/** The position that the source has reported, and when it was asked. */
interface Question {
  readonly position: number;
  readonly askedAtMs: number;
}

/**
 * The most positions that wait to be applied: an hour's worth, at one a second. Further ones are dropped until some are applied.
 */
const QUESTIONS_MAX = 3_600;

export class Staleness {
  /** The questions whose position is not applied here yet. They are ordered by time, and so by position. */
  #pending: Question[] = [];
  #asOfMs = Number.NEGATIVE_INFINITY;

  add(question: Question): void {
    if (this.#pending.length < QUESTIONS_MAX) this.#pending.push(question);
  }

  /**
   * Returns the latest time at which the source had nothing beyond the position `applied`, or -Infinity if that is unknown. For
   * example, if the source reported 10 at second 1 and 20 at second 2, then with 15 applied, the data is as of second 1. Forgets
   * the questions whose position is applied.
   */
  asOfMs(applied: number): number {
    const firstUnapplied = this.#pending.findIndex(({ position }) => position > applied);
    const appliedCount = firstUnapplied < 0 ? this.#pending.length : firstUnapplied;
    this.#asOfMs = this.#pending[appliedCount - 1]?.askedAtMs ?? this.#asOfMs;
    if (appliedCount > 0) this.#pending = this.#pending.slice(appliedCount);
    return this.#asOfMs;
  }
}
