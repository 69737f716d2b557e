/**
 * Tells a compaction (compaction.ts) which records to keep. Of each key's records at or below the compaction's revision, at most
 * one is kept. The compaction first walks through the index and calls `add` for each key. Then it reads the records and calls
 * `has` for each one. That is much faster than a search in the index for each record's key.
 *
 * A bitmap answers for the usual record, whose `sub` is 0. The other records are looked up in the index after all.
 */
import { retainedAt } from "./key-index.ts";
import { keyOf } from "./record.ts";
import type { FullRevision } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import type { Leaf } from "./tree-node.ts";

/** The most revisions that the bitmap covers, so that it takes at most 8 MiB. */
const REVISIONS_MAX = 2 ** 26;

export class Retained {
  /** Whether the compaction keeps no record at or below its revision. */
  isEmpty = true;
  readonly #index: TreeIndex;
  readonly #compactRevision: number;
  /** Bit n is set if the record with the main revision `#compactRevision - n` and the sub revision 0 is kept. */
  readonly #bitmap: Uint8Array;

  constructor(index: TreeIndex, compactRevision: number) {
    this.#index = index;
    this.#compactRevision = compactRevision;
    this.#bitmap = new Uint8Array(Math.ceil(Math.min(compactRevision + 1, REVISIONS_MAX) / 8));
  }

  /** Notes which revision is kept of the key at `slot` in a leaf of the index. Must be called for every key before `has`. */
  add(leaf: Leaf, slot: number): void {
    const history = leaf.historyAt(slot);
    // A key whose only revision is a put has no history, and the leaf itself holds that revision.
    if (history === null) return this.#keep(leaf.mains[slot] as number, leaf.subs[slot] as number);
    const kept = retainedAt(history, this.#compactRevision);
    if (kept === null) return;
    const { generation, at } = kept;
    this.#keep(generation.mains[at] as number, generation.subAt(at));
  }

  /**
   * Whether the compaction keeps a record, which must be at or below the compaction's revision. `keyValue` is the record's
   * encoded KeyValue. Only its key is read, so it may lack the value.
   */
  has({ main, sub }: FullRevision, keyValue: Uint8Array): boolean {
    const age = this.#compactRevision - main;
    if (isOutsideBitmap(age, sub))
      return this.#index.isRetained(keyOf(keyValue), this.#compactRevision, main, sub);
    return ((this.#bitmap[age >> 3] as number) & (1 << (age & 7))) !== 0;
  }

  #keep(main: number, sub: number): void {
    const age = this.#compactRevision - main;
    // The key's only revision is newer than the compaction.
    if (age < 0) return;
    this.isEmpty = false;
    if (isOutsideBitmap(age, sub)) return;
    this.#bitmap[age >> 3] = (this.#bitmap[age >> 3] as number) | (1 << (age & 7));
  }
}

/** Whether the bitmap has no bit for a record whose main revision is `age` revisions before the compaction's. */
function isOutsideBitmap(age: number, sub: number): boolean {
  return sub > 0 || age >= REVISIONS_MAX;
}
