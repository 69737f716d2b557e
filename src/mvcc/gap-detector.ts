/**
 * Notices records that are missing from the store while `history.ts` reads past changes for a watcher. With revisions as
 * main.sub:
 *
 * - If 7.0 is followed by 7.2, the record 7.1 is missing.
 * - If 7.0 is followed by 10.0, a restore may have raised the revision. So this gap counts as damage only if the index of keys
 *   has the revision 8 or 9.
 */
import { Bucket } from "../backend/buckets.ts";
import { corruption, toRecordKey } from "../backend/record.ts";
import type { Core } from "./core.ts";
import { anySlot } from "./hash.ts";
import { SUB_MAX } from "./key-index.ts";
import { type Revision, toRevisionKey } from "./revision.ts";
import type { Leaf } from "./tree-node.ts";

/** The main revisions in [from, end), for which no record was read. */
interface Gap {
  readonly from: number;
  readonly end: number;
}

/** Call `add` with the revision of each record that is read, in order. Compacted revisions are ignored: gaps are normal there. */
export class GapDetector {
  readonly #compactRevision: number;
  readonly #gaps: Gap[] = [];
  /** The lowest main revision that was not read yet. */
  #nextMain: number;
  #lastMain: number;
  #lastSub: number;

  constructor(from: number, fromSub: number, compactRevision: number) {
    this.#lastMain = from;
    this.#lastSub = fromSub - 1;
    this.#compactRevision = compactRevision;
    this.#nextMain = Math.max(from, compactRevision + 1);
  }

  /** Throws "corruption" if an earlier change of the same main revision is missing. */
  add(main: number, sub: number): void {
    if (main <= this.#compactRevision) return;
    const expected = main === this.#lastMain ? this.#lastSub + 1 : 0;
    if (sub !== expected) throw missingRecordError(main, expected);
    if (main > this.#nextMain) this.#gaps.push({ from: this.#nextMain, end: main });
    this.#lastMain = main;
    this.#lastSub = sub;
    this.#nextMain = main + 1;
  }

  /** Called if all records below `end` were read. */
  finish(end: number): void {
    if (end > this.#nextMain) this.#gaps.push({ from: this.#nextMain, end });
  }

  /** Rejects with "corruption" if the index has a revision in a gap. */
  async check(core: Core): Promise<void> {
    for (const { from, end } of this.#gaps) {
      if (await anySlot(core, (leaf, slot) => hasRevision(leaf, slot, from, end))) {
        throw missingRecordError(from, 0);
      }
    }
  }
}

/** Whether the key has a retained revision in [from, end). */
function hasRevision(leaf: Leaf, slot: number, from: number, end: number): boolean {
  const newest = leaf.mains[slot] as number;
  if (newest < from) return false;
  if (newest < end) return true;
  // Looks for the key's newest revision below `end`, from the newest generation to the oldest.
  for (let generation = leaf.historyAt(slot); generation !== null; generation = generation.older) {
    const at = generation.search(end - 1, SUB_MAX);
    if (at >= 0) return (generation.mains[at] as number) >= from;
  }
  return false;
}

function missingRecordError(main: number, sub: number): Error {
  const recordKey = toRecordKey(Bucket.keys, toRevisionKey(main as Revision, sub, false));
  return corruption(recordKey, "it is missing from the history");
}
