/**
 * Finds records that are missing in a part of the history. A gap between the sub revisions of one main revision always means that
 * a record is missing. A gap between main revisions may come from a restore that raised the revision, so it counts only if the
 * index has a revision there.
 */
import { Bucket } from "../backend/buckets.ts";
import { corruption, toRecordKey } from "../backend/record.ts";
import type { Core } from "./core.ts";
import { anySlot } from "./hash.ts";
import { SUB_MAX } from "./key-index.ts";
import { type Revision, toRevisionKey } from "./revision.ts";
import type { Leaf } from "./tree-node.ts";

interface Gap {
  readonly from: number;
  readonly end: number;
}

/** Call `add` with the revision of each record that is read, in order. Compacted revisions are ignored: gaps are normal there. */
export class GapDetector {
  readonly #compactRevision: number;
  readonly #gaps: Gap[] = [];
  /** The lowest main revision that was not read yet. */
  #next: number;
  #main = -1;
  #sub = -1;

  constructor(from: number, compactRevision: number) {
    this.#compactRevision = compactRevision;
    this.#next = Math.max(from, compactRevision + 1);
  }

  /** Throws "corruption" if an earlier change of the same main revision is missing. */
  add(main: number, sub: number): void {
    if (main <= this.#compactRevision) return;
    const expected = main === this.#main ? this.#sub + 1 : 0;
    if (sub !== expected) throw lost(main, expected);
    if (main > this.#next) this.#gaps.push({ from: this.#next, end: main });
    this.#main = main;
    this.#sub = sub;
    this.#next = main + 1;
  }

  /** Called if all records below `end` were read. */
  finish(end: number): void {
    if (end > this.#next) this.#gaps.push({ from: this.#next, end });
  }

  /** Rejects with "corruption" if the index has a revision in a gap. */
  async check(core: Core): Promise<void> {
    for (const { from, end } of this.#gaps) {
      if (await anySlot(core, (leaf, slot) => hasRevision(leaf, slot, from, end))) {
        throw lost(from, 0);
      }
    }
  }
}

/** Whether the key has a retained revision in [from, end). */
function hasRevision(leaf: Leaf, slot: number, from: number, end: number): boolean {
  const newest = leaf.mains[slot] as number;
  if (newest < from) return false;
  if (newest < end) return true;
  for (let generation = leaf.historyAt(slot); generation !== null; generation = generation.older) {
    const at = generation.search(end - 1, SUB_MAX);
    if (at >= 0) return (generation.mains[at] as number) >= from;
  }
  return false;
}

function lost(main: number, sub: number): Error {
  const recordKey = toRecordKey(Bucket.keys, toRevisionKey(main as Revision, sub, false));
  return corruption(recordKey, "it is missing from the history");
}
