/**
 * Records when the entries of the log reach each stage: appended, durable, committed, and applied. The Raft loop adds the times.
 * They serve to measure how long commits take, and to tell in which stage a slow request has spent its time.
 *
 * A mark says that all entries up to an index had reached a stage at a certain time. One mark covers a whole batch of entries, so
 * nothing is recorded for each request. A request that turns out to be slow is looked up afterward, by the index of its entry.
 */

/** The number of marks that are kept for each stage. With `MERGE_WITHIN_MS`, they cover at least eight seconds. */
const MARKS_MAX = 4_096;
/** Marks that are closer together than this are merged, and keep the time of the first. */
const MERGE_WITHIN_MS = 2;

/** The marks of one stage, in a ring buffer. Their indexes ascend, except where a new leader has replaced entries. */
export class Marks {
  readonly #indexes = new Float64Array(MARKS_MAX);
  readonly #times = new Float64Array(MARKS_MAX);
  /** The number of marks that were ever added, including those that have been overwritten. */
  #count = 0;

  /** Records that all entries up to `index` have reached the stage at `nowMs`. */
  add(index: number, nowMs: number): void {
    const last = (this.#count - 1) % MARKS_MAX;
    if (this.#count > 0 && nowMs - (this.#times[last] ?? 0) < MERGE_WITHIN_MS) {
      this.#indexes[last] = index;
      return;
    }
    const at = this.#count++ % MARKS_MAX;
    this.#indexes[at] = index;
    this.#times[at] = nowMs;
  }

  /**
   * Returns when the entry `index` reached the stage, to within 2 ms. Returns null if it has not reached the stage yet, or if its
   * mark was overwritten.
   */
  passedAt(index: number): number | null {
    // Walks back from the newest mark to the earliest one that covers `index`.
    let earliestMs: number | null = null;
    let indexOfNewerMark = Number.POSITIVE_INFINITY;
    const oldest = Math.max(0, this.#count - MARKS_MAX);
    for (let mark = this.#count - 1; mark >= oldest; mark--) {
      const at = mark % MARKS_MAX;
      const markedIndex = this.#indexes[at] ?? 0;
      // If the marks have the indexes 9, 7, and 10 in that order, the first one is about entries that were replaced later.
      const isReplaced = markedIndex > indexOfNewerMark;
      if (markedIndex < index || isReplaced) return earliestMs;
      indexOfNewerMark = markedIndex;
      earliestMs = this.#times[at] ?? null;
    }
    // Even the oldest mark covers `index`, so a mark that was overwritten may have covered it earlier.
    const hasOverwrittenMarks = this.#count > MARKS_MAX;
    return hasOverwrittenMarks ? null : earliestMs;
  }
}

export class Timeline {
  /** Appended to this member's log, in memory. */
  readonly appended: Marks = new Marks();
  /** Durable on this member. */
  readonly durable: Marks = new Marks();
  /** Known to this member as committed. */
  readonly committed: Marks = new Marks();
  /** Applied. Entries that are applied in a row can share one mark, which has the time of the last one. */
  readonly applied: Marks = new Marks();
}
