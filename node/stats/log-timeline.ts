/**
 * Records when the log passed each index at each stage: appended, durable, committed, and applied. A mark is an index with its
 * time. There is one mark per turn or write, rather than per request. So requests cost nothing here, except for slow ones, which
 * are looked up by the index of their entry.
 */

/** Number of marks of each kind. With `COARSE_MS`, they cover at least eight seconds. */
const MARKS = 4_096;
/** Marks that are closer together than this are merged, and keep the time of the first. */
const COARSE_MS = 2;

/** A ring buffer of (index, time). Indexes ascend, unless entries were replaced. */
export class Marks {
  readonly #indexes = new Float64Array(MARKS);
  readonly #times = new Float64Array(MARKS);
  #count = 0;

  /** Everything up to `index` has passed at `nowMs`. */
  add(index: number, nowMs: number): void {
    const last = (this.#count - 1) % MARKS;
    if (this.#count > 0 && nowMs - (this.#times[last] ?? 0) < COARSE_MS) {
      this.#indexes[last] = index;
      return;
    }
    const at = this.#count++ % MARKS;
    this.#indexes[at] = index;
    this.#times[at] = nowMs;
  }

  /** Returns when `index` passed, to within 2 ms. Returns null if it has not passed yet, or if its mark was overwritten. */
  passedAt(index: number): number | null {
    let found: number | null = null;
    let following = Number.POSITIVE_INFINITY;
    const oldest = Math.max(0, this.#count - MARKS);
    for (let mark = this.#count - 1; mark >= oldest; mark--) {
      const at = mark % MARKS;
      const marked = this.#indexes[at] ?? 0;
      // Stop at a mark before `index`, or at one with a higher index than the next mark: its entries were replaced later.
      if (marked < index || marked > following) return found;
      following = marked;
      found = this.#times[at] ?? null;
    }
    return this.#count > MARKS ? null : found;
  }
}

export class Timeline {
  /** Appended to this member's log, in memory. */
  readonly appended: Marks = new Marks();
  /** Durable on this member. */
  readonly durable: Marks = new Marks();
  /** Known to this member as committed. */
  readonly committed: Marks = new Marks();
  /** Applied, together with the rest of its group. */
  readonly applied: Marks = new Marks();
}
