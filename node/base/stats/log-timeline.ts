/**
 * Records when the entries of the log reach each stage: appended, durable, committed, and applied. The Raft loop adds the times.
 * They serve to measure how long commits take, and to tell in which stage a slow request has spent its time.
 *
 * A stamp says that all entries up to an index had reached a stage at a certain time. One stamp covers a whole batch of entries,
 * so nothing is recorded for each request. A request that turns out to be slow is looked up afterward, by the index of its entry.
 */

/** The number of stamps that are kept for each stage. With `MERGE_WITHIN_MS`, they cover at least eight seconds. */
const STAMPS_MAX = 4_096;
/** Stamps that are closer together than this are merged, and keep the time of the first. */
const MERGE_WITHIN_MS = 2;

/** The stamps of one stage, in a ring buffer. Their indexes ascend, except where a new leader has replaced entries. */
export class Stamps {
  readonly #indexes = new Float64Array(STAMPS_MAX);
  readonly #times = new Float64Array(STAMPS_MAX);
  /** The number of stamps that were ever added, including those that have been overwritten. */
  #count = 0;

  /** Records that all entries up to `index` have reached the stage at `nowMs`. */
  add(index: number, nowMs: number): void {
    const last = (this.#count - 1) % STAMPS_MAX;
    if (this.#count > 0 && nowMs - (this.#times[last] ?? 0) < MERGE_WITHIN_MS) {
      this.#indexes[last] = index;
      return;
    }
    const at = this.#count++ % STAMPS_MAX;
    this.#indexes[at] = index;
    this.#times[at] = nowMs;
  }

  /**
   * Returns when the entry `index` reached the stage, to within 2 ms. Returns null if it has not reached the stage yet, or if its
   * stamp was overwritten.
   */
  passedAt(index: number): number | null {
    // Walks back from the newest stamp to the earliest one that covers `index`.
    let earliestMs: number | null = null;
    let indexOfNewerStamp = Number.POSITIVE_INFINITY;
    const oldest = Math.max(0, this.#count - STAMPS_MAX);
    for (let stamp = this.#count - 1; stamp >= oldest; stamp--) {
      const at = stamp % STAMPS_MAX;
      const stampedIndex = this.#indexes[at] ?? 0;
      // If the stamps have the indexes 9, 7, and 10 in that order, the first one is about entries that were replaced later.
      const isReplaced = stampedIndex > indexOfNewerStamp;
      if (stampedIndex < index || isReplaced) return earliestMs;
      indexOfNewerStamp = stampedIndex;
      earliestMs = this.#times[at] ?? null;
    }
    // Even the oldest stamp covers `index`, so a stamp that was overwritten may have covered it earlier.
    const hasOverwrittenStamps = this.#count > STAMPS_MAX;
    return hasOverwrittenStamps ? null : earliestMs;
  }
}

export class Timeline {
  /** Appended to this member's log, in memory. */
  readonly appended: Stamps = new Stamps();
  /** Durable on this member. */
  readonly durable: Stamps = new Stamps();
  /** Known to this member as committed. */
  readonly committed: Stamps = new Stamps();
  /** Applied. Entries that are applied in a row can share one stamp, which has the time of the last one. */
  readonly applied: Stamps = new Stamps();
}
