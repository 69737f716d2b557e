/**
 * Lists the changes of some keys in the order of revisions, from the index alone. The store keeps the records of all keys in that
 * order, so reading them there would cost a watcher of one key as much as a watcher of all.
 */
import type { Key } from "../base/bytes.ts";
import { Heap, heapEntry } from "../base/heap.ts";
import type { Change, KeyRange } from "./change.ts";
import { type Generation, SUB_MAX } from "./key-index.ts";
import { generationOfOnlyPut } from "./leaf-slot.ts";
import type { Revision } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import { type Leaf, type LeafVisitor, OPEN_END } from "./tree-node.ts";

/** Checking this many keys for changes takes a few milliseconds. */
const KEYS_MAX = 131_072;
/** Checking this many keys costs little compared with reading one revision from the store. */
const KEYS_PER_REVISION = 16;
/** Searching more generations would take longer than reading a slice of the history from the store. */
const GENERATIONS_MAX = 24_576;

export type IndexedChange = Omit<Change, "record">;

export interface IndexedChanges {
  /** The index must not change while these are iterated. */
  readonly changes: Iterable<IndexedChange>;
  /** The revision before which they end. */
  readonly end: number;
}

/**
 * Returns the changes in `ranges` from the revision `from` on, or null if it is cheaper to read all records of the revisions.
 * They end at `endMax`, or earlier if there are many more than `wantedCount`.
 */
export function indexedChanges(
  index: TreeIndex,
  ranges: readonly KeyRange[],
  from: number,
  endMax: number,
  wantedCount: number,
): IndexedChanges | null {
  const disjoint = joinOverlapping(ranges);
  const visitAll = (visitor: LeafVisitor): boolean =>
    disjoint.every((range) => index.visit(range.key, range.end, visitor));
  let end = endMax;
  let keys = 0;
  let changedKeys = 0;
  let histories = 0;
  const areFew = visitAll((leaf, first, last) => {
    const { mains } = leaf;
    let changed = 0;
    for (let slot = first; slot < last; slot++) changed += Number((mains[slot] as number) >= from);
    changedKeys += changed;
    if (leaf.mayHaveHistories) histories += changed;
    keys += last - first;
    // If the changes are spread evenly, this end leaves out most of those that would be ordered in vain.
    end = from + Math.ceil((endMax - from) * Math.min(1, (2 * wantedCount) / changedKeys));
    return (
      keys <= Math.min(KEYS_MAX, KEYS_PER_REVISION * (end - from)) && histories <= GENERATIONS_MAX
    );
  });
  if (!areFew) return null;

  const cursors = new Heap<Cursor>();
  let generationsLeft = GENERATIONS_MAX;
  const areAllAdded = visitAll((leaf, first, last) => {
    for (let slot = first; slot < last; slot++) {
      const newest = leaf.mains[slot] as number;
      if (newest < from) continue;
      let generation = leaf.historyAt(slot);
      if (newest < end) generation ??= generationOfOnlyPut(leaf, slot);
      for (; generation !== null; generation = generation.older) {
        if (--generationsLeft < 0) return false;
        const at = generation.search(from - 1, SUB_MAX) + 1;
        const main = generation.mains[at] ?? end;
        if (main < end) cursors.set(heapEntry({ leaf, slot, generation, at }), main);
        if (at > 0) break;
      }
    }
    return true;
  });
  return areAllAdded ? { changes: inOrder(cursors, end), end } : null;
}

/** The next change of one generation, at the position `at` of its revisions. */
interface Cursor {
  readonly leaf: Leaf;
  readonly slot: number;
  readonly generation: Generation;
  at: number;
}

function* inOrder(cursors: Heap<Cursor>, end: number): Generator<IndexedChange> {
  let revision: IndexedChange[] = [];
  for (let entry = cursors.peek(); entry !== undefined; entry = cursors.peek()) {
    const { leaf, slot, generation, at } = entry.item;
    const main = entry.at as Revision;
    const tombstone = generation.ended && at === generation.mains.length - 1;
    revision.push({ key: leaf.keyAt(slot), main, sub: generation.subAt(at), tombstone });
    const nextMain = generation.mains[++entry.item.at] ?? end;
    if (nextMain < end) cursors.set(entry, nextMain);
    else cursors.remove(entry);
    if (cursors.peek()?.at === main) continue;
    yield* revision.toSorted((a, b) => a.sub - b.sub);
    revision = [];
  }
}

function joinOverlapping(ranges: readonly KeyRange[]): readonly KeyRange[] {
  const joined: { readonly key: Key; end: Key }[] = [];
  for (const { key, end } of ranges.toSorted(
    (a, b) => Number(a.key > b.key) - Number(a.key < b.key),
  )) {
    const last = joined.at(-1);
    if (last?.end === OPEN_END) break;
    if (last === undefined || key > last.end) joined.push({ key, end });
    else if (end === OPEN_END || end > last.end) last.end = end;
  }
  return joined;
}
