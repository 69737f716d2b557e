/** Joins the segments of one log, and checks that each continues the one before. */
import { QuorateError } from "../base/errors.ts";
import {
  damaged,
  type LogPosition,
  type Mark,
  positionAfter,
  positionOf,
  type Segment,
  UNKNOWN_HASH,
} from "./segment.ts";

export interface ArchivedEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

/** What a segment adds to the entries before it. */
export interface Continuation {
  readonly entries: readonly ArchivedEntry[];
  readonly marks: readonly Mark[];
}

export class SegmentChain {
  #clusterId: bigint | null = null;
  #position: LogPosition;

  /** Begins after an entry whose data need not be known, such as the last one in a snapshot. */
  constructor(index: number, term: number) {
    this.#position = { index, term, hash: UNKNOWN_HASH };
  }

  get position(): LogPosition {
    return this.#position;
  }

  /**
   * Returns the entries of the segment that are new, and the marks of those and of the entry before. Throws "corruption" if the
   * segment belongs to another log, and "outOfRange" if entries are missing before it.
   */
  add(segment: Segment): Continuation {
    const { head, entries, marks } = segment;
    const { index } = this.#position;
    this.#clusterId ??= head.clusterId;
    if (head.clusterId !== this.#clusterId)
      throw damaged(
        `it belongs to the cluster ${head.clusterId.toString(16)}, the part before it to ${this.#clusterId.toString(16)}`,
      );
    if (head.previous.index > index)
      throw new QuorateError(
        "outOfRange",
        `the entries ${index + 1} to ${head.previous.index} are missing`,
      );
    const known = index - head.previous.index;
    const added = entries.slice(known);
    if (known <= entries.length) {
      this.#check(known === 0 ? head.previous : knownPosition(segment, known));
      this.#position = positionAfter(this.#position, added.length, added.at(-1));
    }
    return {
      entries: added.map(({ term, data }, place) => ({ index: index + 1 + place, term, data })),
      marks: marks.filter((mark) => mark.index >= index),
    };
  }

  /** Compares the last entry that is known with the same one in a segment. */
  #check(same: LogPosition): void {
    const { index, term, hash } = this.#position;
    const isSame =
      (same.term === 0 || term === 0 || same.term === term) &&
      (same.hash.equals(UNKNOWN_HASH) || hash.equals(UNKNOWN_HASH) || same.hash.equals(hash));
    if (isSame) return;
    throw damaged(
      `it belongs to a different log: its entry ${index} does not match the previous part`,
    );
  }
}

/** The entry number `count` of the segment. */
function knownPosition({ head, entries }: Segment, count: number): LogPosition {
  const entry = entries[count - 1];
  return entry === undefined ? head.last : positionOf(head.previous.index + count, entry);
}
