/**
 * Remembers the records that a compaction has kept, as runs of neighboring records, each with its share of the hash. The next
 * compaction reads only the runs from which it removes a record, so its cost depends on the number of writes instead of the size
 * of the store.
 */
import { joinCrc32c } from "../base/checksum.ts";
import type { HashPart } from "./hash.ts";
import { type Generation, retainedAt } from "./key-index.ts";
import type { Leaf } from "./tree-node.ts";

/** Records in a run. Reading this many takes a few times as long as seeking past them. */
const RUN_RECORDS = 64;

/** The records from the main revision `from` up to the next run. */
export interface Run extends HashPart {
  readonly from: number;
  readonly records: number;
}

interface OpenRun {
  readonly from: number;
  records: number;
  crc: number;
  bytes: number;
  /** Whether the next compaction removes one of its records. */
  isTouched: boolean;
}

/** A step of a compaction: either a run to take over without reading it, or the main revisions [from, end) to read. */
export type Step = Run | { readonly from: number; readonly end: number };

export class KeptRuns {
  /** The compaction's revision, which is the last one that the runs cover; 0 for none. */
  readonly #main: number;
  readonly #runs: OpenRun[] = [];
  /** The `from` of the last call of `add`. */
  #lastFrom = -1;

  constructor(main: number) {
    this.#main = main;
  }

  /** Adds a record, or a run of an earlier compaction, in the order of revisions. */
  add({ from, records, crc, bytes }: Run): void {
    const last = this.#runs.at(-1);
    // The records of one main revision stay in one run even if that run is full, because runs are found by main revision.
    if (last !== undefined && (last.records + records <= RUN_RECORDS || from === this.#lastFrom)) {
      last.records += records;
      last.crc = joinCrc32c(last.crc, crc, bytes);
      last.bytes += bytes;
    } else this.#runs.push({ from, records, crc, bytes, isTouched: false });
    this.#lastFrom = from;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** Marks the run from which a compaction at `main` removes a revision of this key, if there is one. */
  touch(leaf: Leaf, slot: number, main: number): void {
    const history = leaf.historyAt(slot);
    if (history === null) return;
    const keptLastTime = keptMain(history, this.#main);
    if (keptLastTime === null) return;
    const keptNow = keptMain(history, main);
    if (keptNow !== keptLastTime) this.#runAt(keptLastTime).isTouched = true;
  }

  /** What a compaction at `main` has to do, in order, after `touch` was called for every key. */
  *steps(main: number): Generator<Step, void> {
    // Neighboring touched runs merge into one range to read, which begins at `readFrom`. Without runs, everything is read.
    let readFrom: number | null = this.isEmpty ? 0 : null;
    for (const run of this.#runs) {
      if (run.isTouched) readFrom ??= run.from;
      else {
        if (readFrom !== null) yield { from: readFrom, end: run.from };
        readFrom = null;
        yield run;
      }
    }
    // The revisions since the previous compaction are in no run, so they are always read.
    yield { from: readFrom ?? this.#main + 1, end: main + 1 };
  }

  #runAt(main: number): OpenRun {
    let [low, high] = [0, this.#runs.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#runs[middle] as OpenRun).from <= main) low = middle;
      else high = middle;
    }
    return this.#runs[low] as OpenRun;
  }
}

/** Returns the main revision of the key's one record at or below `main` that a compaction at `main` keeps, or null. */
function keptMain(history: Generation, main: number): number | null {
  const kept = retainedAt(history, main);
  return kept === null ? null : (kept.generation.mains[kept.at] as number);
}
