/** Adds up writes, on a member and across members alike. */

/** What a write costs besides its bytes, so that a flood of deletes or of tiny values also ranks high. */
const WRITE_WEIGHT = 256;

export function weightOf(writes: number, bytes: number): number {
  return writes * WRITE_WEIGHT + bytes;
}

type Figures = Pick<WriteLoad, "writes" | "bytes" | "rejected" | "inner" | "lead">;

/**
 * Adds up the writes of a client under a prefix. It also finds the longer prefix, with one more segment, that has most of those
 * writes. A running majority vote (Boyer-Moore) does that in constant memory.
 */
export class WriteLoad {
  writes = 0;
  bytes = 0;
  /** Those of the writes that were rejected for lack of space. */
  rejected = 0;
  /** The vote's current winner: the prefix with one more segment. Empty for keys that have no further segment. */
  inner = "";
  /** The winner's lead in the vote. At least this much weight (see `weightOf`) is under `inner`. */
  lead = 0;

  add({ writes, bytes, rejected, inner, lead }: Figures): void {
    this.writes += writes;
    this.bytes += bytes;
    this.rejected += rejected;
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
   * three quarters of the weight is always found.
   */
  get dominant(): string {
    return this.lead > this.weight / 2 ? this.inner : "";
  }
}
