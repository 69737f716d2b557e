/**
 * Adds up the writes of clients, for the report on the clients that write most (`writers.ts`). A member uses this to count its
 * own clients, and the report uses it to merge the members' counts.
 */

/**
 * Writers are ranked by weight: their bytes, plus this much for each write. So a flood of deletes or tiny values ranks high too.
 */
const WRITE_WEIGHT = 256;

export function weightOf(writes: number, bytes: number): number {
  return writes * WRITE_WEIGHT + bytes;
}

type Figures = Pick<
  WriteLoad,
  "writes" | "bytes" | "rejected" | "rejectedBytes" | "inner" | "lead"
>;

/**
 * Adds up the writes of a client under a prefix, such as `/registry/pods/`. It also finds the inner prefix that has most of their
 * weight. An inner prefix has one more segment, such as `/registry/pods/prod/`.
 *
 * A running majority vote (Boyer-Moore) finds it in constant memory. Each write votes for its inner prefix, with its weight. A
 * vote for the current winner raises the winner's lead, and any other vote lowers it. For example, after a weight of 500 under
 * `prod/`, a weight of 200 under `test/` leaves `prod/` with a lead of 300. Another 400 under `test/` makes that the winner, with
 * a lead of 100.
 */
export class WriteLoad {
  writes = 0;
  bytes = 0;
  /** Those of the writes that were rejected for lack of space. */
  rejected = 0;
  rejectedBytes = 0;
  /** The vote's current winner: the prefix with one more segment. Empty for keys that have no further segment. */
  inner = "";
  /** The winner's lead in the vote. At least this much weight (see `weightOf`) is under `inner`. */
  lead = 0;

  /** Adds writes that vote for `inner` with the weight `lead`. They may be the figures of another `WriteLoad`. */
  add({ writes, bytes, rejected, rejectedBytes, inner, lead }: Figures): void {
    this.writes += writes;
    this.bytes += bytes;
    this.rejected += rejected;
    this.rejectedBytes += rejectedBytes;
    if (inner === this.inner) this.lead += lead;
    else {
      if (lead > this.lead) this.inner = inner;
      this.lead = Math.abs(this.lead - lead);
    }
  }

  get weight(): number {
    return weightOf(this.writes, this.bytes);
  }

  /**
   * Returns `inner` if it is sure to have more than half of the weight, and otherwise an empty text. A prefix with more than
   * three quarters of the weight is always found, because the other votes cancel less than one quarter.
   */
  get dominant(): string {
    return this.lead > this.weight / 2 ? this.inner : "";
  }
}
