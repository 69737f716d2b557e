/** Joins the segments of an archived log, and checks that each continues the one before. */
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

/** What a segment adds to the chain. Segments may overlap, because several archivers may write the same log. */
export interface Continuation {
  readonly entries: readonly ArchivedEntry[];
  readonly marks: readonly Mark[];
}

export class SegmentChain {
  #clusterId: bigint | null = null;
  /** The chain's last entry. */
  #position: LogPosition;

  /** Starts the chain after the entry with this index and term, such as the last entry in a snapshot. Its data are not needed. */
  constructor(index: number, term: number) {
    this.#position = { index, term, hash: UNKNOWN_HASH };
  }

  get position(): LogPosition {
    return this.#position;
  }

  /**
   * Returns the entries of the segment that the chain does not have yet, and the marks from the chain's previous end on. Throws
   * "corruption" if the segment belongs to another log, and "outOfRange" if entries are missing before it.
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
    // For example, if the chain ends at entry 10 and the segment has the entries 8 to 12, the first 3 are known, and 11 and 12
    // are added. A segment with the entries 5 to 9 adds nothing, and has no entry 10 to compare with the chain's.
    const knownCount = index - head.previous.index;
    const added = entries.slice(knownCount);
    const reachesChainEnd = knownCount <= entries.length;
    if (reachesChainEnd) {
      this.#checkSameLog(knownCount === 0 ? head.previous : knownPosition(segment, knownCount));
      this.#position = positionAfter(this.#position, added.length, added.at(-1));
    }
    return {
      entries: added.map(({ term, data }, place) => ({ index: index + 1 + place, term, data })),
      marks: marks.filter((mark) => mark.index >= index),
    };
  }

  /**
   * Throws unless the chain's last entry matches `other`, the entry with the same index in a new segment. A term of 0 and
   * `UNKNOWN_HASH` stand for unknown values, and match anything.
   */
  #checkSameLog(other: LogPosition): void {
    const { index, term, hash } = this.#position;
    const isSame =
      (other.term === 0 || term === 0 || other.term === term) &&
      (other.hash.equals(UNKNOWN_HASH) || hash.equals(UNKNOWN_HASH) || other.hash.equals(hash));
    if (isSame) return;
    throw damaged(
      `it belongs to a different log: its entry ${index} does not match the previous part`,
    );
  }
}

/** Returns the position of the segment's entry number `count`, counted from 1. */
function knownPosition({ head, entries }: Segment, count: number): LogPosition {
  const entry = entries[count - 1];
  return entry === undefined ? head.last : positionOf(head.previous.index + count, entry);
}
