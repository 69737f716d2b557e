/** Adds up writes, on a member and across members alike. */

/** What a write costs besides its bytes, so that a flood of deletes or of tiny values also ranks high. */
const WRITE_WEIGHT = 256;

export function weightOf(writes: number, bytes: number): number {
  return writes * WRITE_WEIGHT + bytes;
}

type Figures = Pick<WriteLoad, "writes" | "bytes" | "rejected" | "inner" | "lead">;

/** The writes of a client under a prefix. A majority vote finds the next segment that has most of them, in constant memory. */
export class WriteLoad {
  writes = 0;
  bytes = 0;
  /** Those of the writes that were rejected for lack of space. */
  rejected = 0;
  /** The prefix with its next segment; empty for keys that have none. */
  inner = "";
  /** At least this much weight is under `inner`. */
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

  /** `inner` if it is sure to have more than half of the weight, which always holds above three quarters; otherwise empty. */
  get dominant(): string {
    return this.lead > this.weight / 2 ? this.inner : "";
  }
}
