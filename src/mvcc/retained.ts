/** Finds the revisions that a compaction keeps. One walk through the index is much faster than a search for each record's key. */
import { retainedAt } from "./key-index.ts";
import { keyOf } from "./record.ts";
import type { FullRevision } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import type { Leaf } from "./tree-node.ts";

/** The bits take 8 MiB at most. */
const REVISIONS_MAX = 2 ** 26;

export class Retained {
  isEmpty = true;
  readonly #index: TreeIndex;
  readonly #main: number;
  /** One bit for each main revision, set if its first change (sub revision 0) is kept. Bit n stands for `#main - n`. */
  readonly #bits: Uint8Array;

  constructor(index: TreeIndex, main: number) {
    this.#index = index;
    this.#main = main;
    this.#bits = new Uint8Array(Math.ceil(Math.min(main + 1, REVISIONS_MAX) / 8));
  }

  /** Notes which revision of the key in the slot is kept. Must be called for every key before `has`. */
  add(leaf: Leaf, slot: number): void {
    const history = leaf.historyAt(slot);
    if (history === null) return this.#keep(leaf.mains[slot] as number, leaf.subs[slot] as number);
    const kept = retainedAt(history, this.#main);
    if (kept === null) return;
    const { generation, at } = kept;
    this.#keep(generation.mains[at] as number, generation.subAt(at));
  }

  /**
   * Whether the compaction keeps a record, which must be at or below the compaction's revision. `head` is the record's KeyValue,
   * with or without the value.
   */
  has({ main, sub }: FullRevision, head: Uint8Array): boolean {
    const back = this.#main - main;
    // Such a record has no bit, so its key is looked up in the index.
    if (sub > 0 || back >= REVISIONS_MAX)
      return this.#index.isRetained(keyOf(head), this.#main, main, sub);
    return ((this.#bits[back >> 3] as number) & (1 << (back & 7))) !== 0;
  }

  #keep(main: number, sub: number): void {
    const back = this.#main - main;
    // The key's only revision is newer than the compaction.
    if (back < 0) return;
    this.isEmpty = false;
    if (sub > 0 || back >= REVISIONS_MAX) return;
    this.#bits[back >> 3] = (this.#bits[back >> 3] as number) | (1 << (back & 7));
  }
}
