/**
 * Lists the rows (keys) of a Range response whose records are not in memory, and so must be loaded from the backend. Each row has
 * its number in the response, and the main and sub revision of its record. Parallel arrays hold these, to avoid up to a million
 * objects.
 */

/** The initial length. V8 allocates arrays this short on its own heap, which is twenty times as fast. */
const ROWS_START = 8;
const GROWN_ROWS_MIN = 1_024;
/** Rows visited in one iteration of the event loop: about a millisecond of work. */
const SLICE_ROWS = 32_768;
/** Number of groups into which `byRevision` divides the revisions; a power of two. */
const GROUPS = 4_096;

export class MissingRows {
  /** Only the first `count` elements of these arrays are in use. */
  rows: Uint32Array = new Uint32Array(ROWS_START);
  mains: Float64Array = new Float64Array(ROWS_START);
  subs: Uint32Array = new Uint32Array(ROWS_START);
  count = 0;
  #isAscending = true;

  push(row: number, main: number, sub: number): void {
    const at = this.count++;
    if (at === this.rows.length) this.#grow(Math.max(2 * at, GROWN_ROWS_MIN));
    if (at > 0 && main < (this.mains[at - 1] as number)) this.#isAscending = false;
    this.rows[at] = row;
    this.mains[at] = main;
    this.subs[at] = sub;
  }

  /**
   * Returns the same rows in groups of nearby revisions, with the groups in ascending order. Records that are adjacent in the
   * store are then read together, even if the keys were not written in key order. Takes linear time. `turn` yields to the event
   * loop.
   */
  async byRevision(turn: () => Promise<void>): Promise<MissingRows> {
    if (this.#isAscending) return this;
    const { mains, count } = this;
    // The groups begin at a sample of the revisions. Equal widths would put most rows into one group after a restore, which
    // skips billions of revisions.
    const starts = new Float64Array(Math.min(GROUPS, count));
    for (let at = 0; at < starts.length; at++)
      starts[at] = mains[Math.floor((at * count) / starts.length)] as number;
    starts.sort();
    // A counting sort. It counts the rows of each group, and sums up the counts to get the offset at which each group begins.
    // Then it copies each row to its group's offset, and advances that offset.
    const offsets = new Uint32Array(GROUPS + 1);
    await this.#eachSlice(turn, (from, end) => {
      for (let at = from; at < end; at++) {
        // A row is counted in the slot of the next group, because it moves the beginning of that group.
        const nextGroup = groupOf(starts, mains[at] as number) + 1;
        offsets[nextGroup] = (offsets[nextGroup] as number) + 1;
      }
    });
    for (let group = 1; group <= GROUPS; group++) {
      offsets[group] = (offsets[group] as number) + (offsets[group - 1] as number);
    }
    const grouped = new MissingRows();
    grouped.#grow(count);
    grouped.count = count;
    await this.#eachSlice(turn, (from, end) => {
      for (let at = from; at < end; at++) {
        const main = mains[at] as number;
        const group = groupOf(starts, main);
        const to = offsets[group] as number;
        offsets[group] = to + 1;
        grouped.rows[to] = this.rows[at] as number;
        grouped.mains[to] = main;
        grouped.subs[to] = this.subs[at] as number;
      }
    });
    return grouped;
  }

  async #eachSlice(
    turn: () => Promise<void>,
    visit: (from: number, end: number) => void,
  ): Promise<void> {
    for (let from = 0; from < this.count; from += SLICE_ROWS) {
      if (from > 0) await turn();
      visit(from, Math.min(from + SLICE_ROWS, this.count));
    }
  }

  #grow(length: number): void {
    const { rows, mains, subs } = this;
    this.rows = new Uint32Array(length);
    this.mains = new Float64Array(length);
    this.subs = new Uint32Array(length);
    this.rows.set(rows.subarray(0, length));
    this.mains.set(mains.subarray(0, length));
    this.subs.set(subs.subarray(0, length));
  }
}

/** Returns the last group that begins at or before `main`, or else the first group. */
function groupOf(starts: Float64Array, main: number): number {
  let group = 0;
  for (let step = GROUPS >> 1; step > 0; step >>= 1)
    if (group + step < starts.length && (starts[group + step] as number) <= main) group += step;
  return group;
}
