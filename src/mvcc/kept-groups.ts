/**
 * Lets a compaction skip most of the records that the previous compaction has kept.
 *
 * Besides removing records, a compaction computes the checksum of the store's history (HashKV), for which it would have to read
 * every record that it keeps. So it remembers those records in groups. The next compaction reads a group only if it removes one
 * of its records, and otherwise reuses the checksum. The amount that it reads then depends on the number of writes instead of the
 * size of the store.
 *
 * A compaction at `main` compacts the store to that revision.
 */
import { joinCrc32c } from "../base/checksum.ts";
import type { HashPart } from "./hash.ts";
import { type Generation, retainedAt } from "./key-index.ts";
import type { Leaf } from "./tree-node.ts";

/** Records in a group. Reading this many takes a few times as long as seeking past them. */
const GROUP_RECORDS = 64;

/** Neighboring records with their combined checksum: those from the main revision `from` up to the next group. */
export interface Group extends HashPart {
  readonly from: number;
  readonly records: number;
}

interface MutableGroup {
  readonly from: number;
  records: number;
  crc: number;
  bytes: number;
  /** Whether the next compaction removes one of its records. */
  isTouched: boolean;
}

/** A step of a compaction: either a group to take over without reading it, or the main revisions [from, end) to read. */
export type Step = Group | { readonly from: number; readonly end: number };

export class KeptGroups {
  /** The revision of the compaction that kept these groups, which is the last revision that they cover; 0 for none. */
  readonly #compactedMain: number;
  readonly #groups: MutableGroup[] = [];
  /** The `from` of the last call of `add`. */
  #lastFrom = -1;

  constructor(main: number) {
    this.#compactedMain = main;
  }

  /** Adds a record, or a group of an earlier compaction, in the order of revisions. */
  add({ from, records, crc, bytes }: Group): void {
    const last = this.#groups.at(-1);
    // The records of one main revision stay in one group even if that group is full, because groups are found by main revision.
    if (
      last !== undefined &&
      (last.records + records <= GROUP_RECORDS || from === this.#lastFrom)
    ) {
      last.records += records;
      last.crc = joinCrc32c(last.crc, crc, bytes);
      last.bytes += bytes;
    } else this.#groups.push({ from, records, crc, bytes, isTouched: false });
    this.#lastFrom = from;
  }

  get isEmpty(): boolean {
    return this.#groups.length === 0;
  }

  /**
   * Checks whether the next compaction, at `main`, removes the record that the previous one kept for the key in this slot of the
   * index. If so, marks the group of that record as touched, which means that it must be read.
   */
  touch(leaf: Leaf, slot: number, main: number): void {
    const history = leaf.historyAt(slot);
    if (history === null) return;
    const keptLastTime = keptMain(history, this.#compactedMain);
    if (keptLastTime === null) return;
    const keptNow = keptMain(history, main);
    if (keptNow !== keptLastTime) this.#groupAt(keptLastTime).isTouched = true;
  }

  /** What a compaction at `main` has to do, in order, after `touch` was called for every key. */
  *steps(main: number): Generator<Step, void> {
    // Neighboring touched groups merge into one range to read, which begins at `readFrom`. Without groups, everything is read.
    let readFrom: number | null = this.isEmpty ? 0 : null;
    for (const group of this.#groups) {
      if (group.isTouched) readFrom ??= group.from;
      else {
        if (readFrom !== null) yield { from: readFrom, end: group.from };
        readFrom = null;
        yield group;
      }
    }
    // The revisions since the previous compaction are in no group, so they are always read.
    yield { from: readFrom ?? this.#compactedMain + 1, end: main + 1 };
  }

  /** Finds the group that covers this main revision. */
  #groupAt(main: number): MutableGroup {
    let [low, high] = [0, this.#groups.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#groups[middle] as MutableGroup).from <= main) low = middle;
      else high = middle;
    }
    return this.#groups[low] as MutableGroup;
  }
}

/** Returns the main revision of the key's one record at or below `main` that a compaction at `main` keeps, or null. */
function keptMain(history: Generation, main: number): number | null {
  const kept = retainedAt(history, main);
  return kept === null ? null : (kept.generation.mains[kept.at] as number);
}
