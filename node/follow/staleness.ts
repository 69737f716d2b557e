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
  #open: Question[] = [];
  #asOfMs = Number.NEGATIVE_INFINITY;

  add(question: Question): void {
    if (this.#open.length < QUESTIONS_MAX) this.#open.push(question);
  }

  /** Returns the latest time at which the source had nothing beyond the position `applied`, or -Infinity if that is unknown. */
  asOfMs(applied: number): number {
    const waiting = this.#open.findIndex(({ position }) => position > applied);
    const reached = waiting < 0 ? this.#open.length : waiting;
    this.#asOfMs = this.#open[reached - 1]?.askedAtMs ?? this.#asOfMs;
    if (reached > 0) this.#open = this.#open.slice(reached);
    return this.#asOfMs;
  }
}
