/**
 * Nodes of the index, which is a B+tree of all keys. A leaf keeps its keys in parallel arrays, with one slot for each key. An
 * inner node counts the live (not deleted) keys below each child.
 *
 * A revision has two parts: `main` numbers the write, and `sub` the change within that write. A key's history is a list of
 * `Generation` objects, newest first, each with the revisions from a creation of the key to its deletion. A key whose only
 * revision is a put has no history, because its slot says all about it. Deleting such a key creates no object either,
 * since one request can delete millions: the history is "flat", which means that it is stored in the leaf's arrays.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { KeyHeads } from "./key-heads.ts";
import { Generation, isLiveAt, versionAt } from "./key-index.ts";
import { LeafKeys } from "./leaf-keys.ts";
import { tombstoneSize } from "./record.ts";
import type { CachedRecord, RecordPlace } from "./value-cache.ts";
import { Version } from "./version.ts";

export const LEAF_MAX = 128;
/** A leaf is also full once its keys exceed this size in total, because each insert moves the keys behind it. */
const LEAF_BYTES_MAX = 128 * 1024;
export const INNER_MAX = 128;

export type Node = Leaf | Inner;

/** Copies of this array have exactly the needed size and no holes. */
const BLANK_SLOTS: readonly null[] = Array.from({ length: LEAF_MAX }, () => null);

/** In place of a main revision in `Leaf.#deletedPuts`: a compaction has removed the put, and has kept only the tombstone. */
const PUT_REMOVED = -1;

export class Leaf implements RecordPlace {
  readonly keys: LeafKeys;
  /** The newest revision of each key, which may be a tombstone. */
  readonly mains: Float64Array;
  readonly subs: Uint32Array;
  /** The size of each key's newest record, or of the put in a flat history; 0 if unknown, as after a start from a checkpoint. */
  readonly sizes: Uint32Array;
  /** The history of each key; null if it has none, or a flat one. The array is null if no key needs it. */
  histories: (Generation | null)[] | null = null;
  /**
   * The create revision (at `2 * slot`) and the version (at `2 * slot + 1`) of each key without a history. Both are 0 if the
   * key's only put created it, since the create revision is then in `mains` and the version is 1. They are set if a compaction
   * has removed earlier puts. The array is null if no key needs it.
   */
  #origins: Float64Array | null = null;
  /**
   * The main revision (at `2 * slot`) and the sub revision (at `2 * slot + 1`) of the put in each flat history. Its tombstone is
   * in `mains` and `subs`. The main revision is 0 for all other keys. The array is null if no key needs it.
   */
  #deletedPuts: Float64Array | null = null;
  /** The cached record of each key, or null. The array is null if no key needs it. */
  cached: (CachedRecord | null)[] | null = null;
  /** Number of keys that are not deleted. */
  live = 0;

  constructor() {
    // The arrays share one buffer, since each buffer has an overhead of hundreds of bytes. A slot takes 24 bytes: 8 in `mains`,
    // and 4 in each of the four columns after it.
    const memory = new ArrayBuffer(LEAF_MAX * 24);
    const uint32Column = (column: number): Uint32Array =>
      new Uint32Array(memory, LEAF_MAX * (8 + 4 * column), LEAF_MAX);
    this.mains = new Float64Array(memory, 0, LEAF_MAX);
    this.subs = uint32Column(0);
    this.sizes = uint32Column(3);
    const keyHeads = uint32Column(1);
    const keyEnds = uint32Column(2);
    this.keys = new LeafKeys(keyHeads, keyEnds);
  }

  get count(): number {
    return this.keys.count;
  }

  get isFull(): boolean {
    const { count, size } = this.keys;
    return count === LEAF_MAX || (count > 1 && size > LEAF_BYTES_MAX);
  }

  /** The memory that `#origins` and `#deletedPuts` take. */
  get optionalBytes(): number {
    return (this.#origins?.byteLength ?? 0) + (this.#deletedPuts?.byteLength ?? 0);
  }

  /** If this is false, the only revision of each key is a put. */
  get mayHaveHistories(): boolean {
    return this.histories !== null || this.#deletedPuts !== null;
  }

  keyAt(slot: number): Key {
    return this.cachedAt(slot)?.key ?? this.keys.at(slot);
  }

  /** The first slot with a key at or above `key`. */
  lowerBound(key: Key): number {
    return this.keys.lowerBound(key);
  }

  /** The key's history. For a flat one this is a copy, so pass it to `setHistory` after a change. */
  historyAt(slot: number): Generation | null {
    return this.#isFlat(slot) ? this.#expand(slot) : this.#generationAt(slot);
  }

  /** The version of the key at (main, sub), which is before its newest revision; null if the key was absent or deleted. */
  pastVersionAt(slot: number, main: number, sub: number, key: Key | null): Version | null {
    if (!this.#isFlat(slot)) {
      const generation = this.#generationAt(slot);
      return generation && versionAt(key ?? this.keyAt(slot), generation, main, sub);
    }
    const puts = this.#deletedPuts as Float64Array;
    const putMain = puts[2 * slot] as number;
    const putSub = puts[2 * slot + 1] as number;
    if (putMain === PUT_REMOVED || putMain > main || (putMain === main && putSub > sub))
      return null;
    const create = this.#origins?.[2 * slot] || putMain;
    return new Version(
      key ?? this.keyAt(slot),
      create,
      putMain,
      putSub,
      this.versionAt(slot),
      null,
    );
  }

  #generationAt(slot: number): Generation | null {
    return this.histories === null ? null : (this.histories[slot] ?? null);
  }

  #isFlat(slot: number): boolean {
    return this.#deletedPuts !== null && this.#deletedPuts[2 * slot] !== 0;
  }

  #expand(slot: number): Generation {
    const puts = this.#deletedPuts as Float64Array;
    const putMain = puts[2 * slot] as number;
    const hasPut = putMain !== PUT_REMOVED;
    const generation = hasPut
      ? new Generation(this.#origins?.[2 * slot] || putMain, this.versionAt(slot), null)
      : new Generation(0, 0, null);
    if (hasPut) generation.append(putMain, puts[2 * slot + 1] as number);
    generation.append(this.mains[slot] as number, this.subs[slot] as number);
    generation.ended = true;
    generation.addSize(this.#tombstoneSizeAt(slot));
    if (hasPut && this.sizes[slot] !== 0) generation.addSize(this.sizes[slot] as number);
    return generation;
  }

  #flatten(slot: number, history: Generation): void {
    const putMain = history.mains.length === 2 ? (history.mains[0] as number) : PUT_REMOVED;
    this.#setGeneration(slot, null);
    this.#setDeletedPut(slot, putMain, history.subAt(0));
    if (putMain !== PUT_REMOVED) this.#setOrigin(slot, putMain, history.create, history.version);
    this.sizes[slot] = history.sized === 2 ? history.bytes - this.#tombstoneSizeAt(slot) : 0;
  }

  #tombstoneSizeAt(slot: number): number {
    return tombstoneSize({ length: this.keys.sizeAt(slot) });
  }

  #setDeletedPut(slot: number, main: number, sub: number): void {
    this.#deletedPuts ??= new Float64Array(2 * LEAF_MAX);
    this.#deletedPuts[2 * slot] = main;
    this.#deletedPuts[2 * slot + 1] = sub;
  }

  /** Adds a tombstone at (main, sub) to a live key. The caller updates `live`. */
  addTombstone(slot: number, main: number, sub: number): void {
    const generation = this.#generationAt(slot);
    if (generation === null) {
      this.#setDeletedPut(slot, this.mains[slot] as number, this.subs[slot] as number);
    } else {
      generation.append(main, sub);
      generation.ended = true;
    }
    this.mains[slot] = main;
    this.subs[slot] = sub;
  }

  /** Notes the size of the record that was just added to the key. */
  noteSizeOfNewest(slot: number, bytes: number): void {
    if (this.#isFlat(slot)) return; // The size of its tombstone follows from the key.
    this.sizes[slot] = bytes;
    this.#generationAt(slot)?.addSize(bytes);
  }

  /** Notes the size of the record at (main, sub), if that is the record that `sizes` describes. */
  noteSizeOf(slot: number, main: number, sub: number, bytes: number): void {
    const puts = this.#isFlat(slot) ? this.#deletedPuts : null;
    const sizedMain = puts?.[2 * slot] ?? this.mains[slot];
    const sizedSub = puts?.[2 * slot + 1] ?? this.subs[slot];
    if (main === sizedMain && sub === sizedSub) this.sizes[slot] = bytes;
  }

  /** Sets the key's history. It is stored flat if it has only a tombstone and at most one put. */
  setHistory(slot: number, history: Generation | null): void {
    if (history !== null && history.ended && history.older === null && history.mains.length <= 2) {
      this.#flatten(slot, history);
      return;
    }
    if (this.#deletedPuts !== null) this.#deletedPuts[2 * slot] = 0;
    this.#setGeneration(slot, history);
  }

  #setGeneration(slot: number, history: Generation | null): void {
    if (this.histories === null) {
      if (history === null) return;
      this.histories = blankSlots<Generation>();
    }
    this.histories[slot] = history;
  }

  /** The revision of the put that created the key. Not for deleted keys. */
  createRevisionAt(slot: number): number {
    const history = this.#generationAt(slot);
    if (history !== null) return history.create;
    const create = this.#origins === null ? 0 : (this.#origins[2 * slot] as number);
    return create === 0 ? (this.mains[slot] as number) : create;
  }

  /** The number of puts since the key was created. Not for deleted keys. */
  versionAt(slot: number): number {
    const history = this.#generationAt(slot);
    if (history !== null) return history.version;
    const version = this.#origins === null ? 0 : (this.#origins[2 * slot + 1] as number);
    return version === 0 ? 1 : version;
  }

  /** Drops the history of a key whose newest revision is a put. `create` and `version` are those of that put. */
  setOnlyPut(slot: number, create: number, version: number): void {
    this.setHistory(slot, null);
    this.#setOrigin(slot, this.mains[slot] as number, create, version);
  }

  #setOrigin(slot: number, putMain: number, create: number, version: number): void {
    const isCreatingPut = create === putMain && version === 1;
    if (isCreatingPut && this.#origins === null) return;
    this.#origins ??= new Float64Array(2 * LEAF_MAX);
    this.#origins[2 * slot] = isCreatingPut ? 0 : create;
    this.#origins[2 * slot + 1] = isCreatingPut ? 0 : version;
  }

  /** Frees the arrays of histories that no key needs. */
  dropEmptyHistories(): void {
    if (this.histories?.every((history) => history === null) === true) this.histories = null;
    if (this.live === this.count) this.#deletedPuts = null;
  }

  cachedAt(slot: number): CachedRecord | null {
    return this.cached === null ? null : (this.cached[slot] ?? null);
  }

  setCached(slot: number, entry: CachedRecord | null): void {
    if (this.cached === null) {
      if (entry === null) return;
      this.cached = blankSlots<CachedRecord>();
    }
    this.cached[slot] = entry;
    if (entry !== null) entry.place = this;
  }

  onEvicted(entry: CachedRecord): void {
    const { cached } = this;
    const slot = cached === null ? -1 : cached.indexOf(entry);
    assert(cached !== null && slot >= 0, "a cached record belongs to the slot of its key");
    cached[slot] = null;
  }

  isLive(slot: number): boolean {
    const history = this.#generationAt(slot);
    return history === null ? !this.#isFlat(slot) : !history.ended;
  }

  /** Whether the key was live at the end of `main`. */
  isLiveAt(slot: number, main: number): boolean {
    const history = this.historyAt(slot);
    return history === null ? (this.mains[slot] as number) <= main : isLiveAt(history, main);
  }

  /** Number of live keys in the slots [from, end). */
  countLive(from: number, end: number): number {
    if (!this.mayHaveHistories) return end - from;
    let count = 0;
    for (let slot = from; slot < end; slot++) if (this.isLive(slot)) count++;
    return count;
  }

  /** Inserts `key` at `slot`, with a single revision and no cached record. The leaf must not be full. */
  insert(slot: number, key: Key, main: number, sub: number): void {
    const { mains, subs, sizes, histories, cached, count } = this;
    // For so few elements a loop is faster than `copyWithin`.
    for (let at = count; at > slot; at--) {
      mains[at] = mains[at - 1] as number;
      subs[at] = subs[at - 1] as number;
      sizes[at] = sizes[at - 1] as number;
    }
    if (histories !== null) openSlot(histories, slot, count);
    if (cached !== null) openSlot(cached, slot, count);
    if (this.#origins !== null) openPair(this.#origins, slot, count);
    if (this.#deletedPuts !== null) openPair(this.#deletedPuts, slot, count);
    mains[slot] = main;
    subs[slot] = sub;
    sizes[slot] = 0;
    this.keys.insert(slot, key);
  }

  /** Like `insert` after the last slot, for the key in the bytes [from, end) of `bytes`. */
  append(bytes: Buffer, from: number, end: number, main: number, sub: number): void {
    const slot = this.count;
    this.#origins?.fill(0, 2 * slot, 2 * slot + 2);
    this.#deletedPuts?.fill(0, 2 * slot, 2 * slot + 2);
    this.mains[slot] = main;
    this.subs[slot] = sub;
    this.sizes[slot] = 0;
    this.keys.append(bytes, from, end);
  }

  remove(slot: number): void {
    const { mains, subs, histories, cached, count } = this;
    mains.copyWithin(slot, slot + 1, count);
    subs.copyWithin(slot, slot + 1, count);
    this.sizes.copyWithin(slot, slot + 1, count);
    if (histories !== null) closeSlot(histories, slot, count);
    if (cached !== null) closeSlot(cached, slot, count);
    this.#origins?.copyWithin(2 * slot, 2 * slot + 2, 2 * count);
    this.#deletedPuts?.copyWithin(2 * slot, 2 * slot + 2, 2 * count);
    this.keys.remove(slot);
    if (this.live === this.count) this.#deletedPuts = null;
  }

  /** Moves the slots from `from` on to the end of `target`, which must have room for them. */
  moveTail(from: number, target: Leaf): void {
    for (let slot = from, to = target.count; slot < this.count; slot++, to++) {
      target.mains[to] = this.mains[slot] as number;
      target.subs[to] = this.subs[slot] as number;
      target.sizes[to] = this.sizes[slot] as number;
      const generation = this.#generationAt(slot);
      const puts = this.#isFlat(slot) ? this.#deletedPuts : null;
      target.setHistory(to, null);
      target.#setGeneration(to, generation);
      if (generation === null) {
        const putMain = puts?.[2 * slot] ?? (this.mains[slot] as number);
        target.#setOrigin(to, putMain, this.#origins?.[2 * slot] || putMain, this.versionAt(slot));
        if (puts !== null) target.#setDeletedPut(to, putMain, puts[2 * slot + 1] as number);
      }
      target.setCached(to, this.cachedAt(slot));
      this.setHistory(slot, null);
      this.setCached(slot, null);
    }
    this.keys.moveTail(from, target.keys);
    this.live = this.countLive(0, this.count);
    target.live = target.countLive(0, target.count);
  }
}

export class Inner {
  /** All keys of `children[i]` are below `separators[i]`, and all keys of `children[i + 1]` are at or above it. */
  readonly separators: Key[] = [];
  readonly children: Node[] = [];
  /** Number of live keys below each child. */
  readonly liveCounts: number[] = [];
  /** Speeds up the search in `separators`, and must be told of every change to them. */
  readonly #heads = new KeyHeads(INNER_MAX);

  /** The child to which `key` belongs. */
  childFor(key: Key): number {
    return this.#heads.upperBound(this.separators, this.separators.length, key);
  }

  get live(): number {
    let live = 0;
    for (const below of this.liveCounts) live += below;
    return live;
  }

  /** Inserts `right` after the child at `at`. `right` has taken over that child's keys from `separator` on. */
  insertAfter(at: number, separator: Key, right: Node): void {
    this.separators.splice(at, 0, separator);
    this.children.splice(at + 1, 0, right);
    this.liveCounts.splice(at + 1, 0, right.live);
    this.liveCounts[at] = this.children[at]?.live ?? 0;
    this.#heads.onInsert(this.separators, this.separators.length, at);
  }

  removeChild(at: number): void {
    this.separators.splice(Math.max(0, at - 1), 1);
    this.children.splice(at, 1);
    this.liveCounts.splice(at, 1);
    this.#heads.rebuild(this.separators, this.separators.length);
  }

  /** Moves the children from `from` on to a new node. `separator` is between the two. */
  split(from: number): { readonly separator: Key; readonly right: Inner } {
    const right = new Inner();
    right.children.push(...this.children.splice(from));
    right.liveCounts.push(...this.liveCounts.splice(from));
    const moved = this.separators.splice(from - 1);
    // The separator between the two halves belongs to neither. It moves up to the parent.
    const separator = moved.shift() ?? ("" as Key);
    right.separators.push(...moved);
    this.#heads.rebuild(this.separators, this.separators.length);
    right.#heads.rebuild(right.separators, right.separators.length);
    return { separator, right };
  }
}

function blankSlots<T>(): (T | null)[] {
  return BLANK_SLOTS.slice();
}

function openSlot<T>(slots: (T | null)[], slot: number, count: number): void {
  for (let at = count; at > slot; at--) slots[at] = slots[at - 1] ?? null;
  slots[slot] = null;
}

function openPair(pairs: Float64Array, slot: number, count: number): void {
  pairs.copyWithin(2 * slot + 2, 2 * slot, 2 * count).fill(0, 2 * slot, 2 * slot + 2);
}

function closeSlot<T>(slots: (T | null)[], slot: number, count: number): void {
  for (let at = slot + 1; at < count; at++) slots[at - 1] = slots[at] ?? null;
  slots[count - 1] = null;
}

/** The `end` of an interval without an upper bound. It is the empty key, so as a `from` it means no lower bound. */
export const OPEN_END: Key = "" as Key;

/** Called with the slots [from, end) of a leaf. Returns false to stop. Must not change the tree. */
export type LeafVisitor = (leaf: Leaf, from: number, end: number) => boolean;

/** Visits the keys [from, end) below `node` in order. Returns false if the visitor has stopped. */
export function visitNode(node: Node, from: Key, end: Key, visitor: LeafVisitor): boolean {
  if (node instanceof Leaf) {
    const fromSlot = from === "" ? 0 : node.lowerBound(from);
    const endSlot = end === OPEN_END ? node.count : node.lowerBound(end);
    return fromSlot >= endSlot || visitor(node, fromSlot, endSlot);
  }
  const first = from === "" ? 0 : node.childFor(from);
  const last = end === OPEN_END ? node.children.length - 1 : node.childFor(end);
  for (let at = first; at <= last; at++) {
    const child = node.children[at] as Node;
    // Only the first and the last child can have keys outside of the interval.
    const low = at === first ? from : ("" as Key);
    const high = at === last ? end : OPEN_END;
    if (!visitNode(child, low, high, visitor)) return false;
  }
  return true;
}

/**
 * Merges the children at `at` and `at + 1` if both are leaves, and together need at most three quarters of a leaf's slots and
 * half of its bytes for keys. Returns whether it did.
 */
export function maybeMerge(parent: Inner, at: number): boolean {
  const left = parent.children[at];
  const right = parent.children[at + 1];
  if (!(left instanceof Leaf) || !(right instanceof Leaf)) return false;
  const bytes = left.keys.size + right.keys.size;
  if (left.count + right.count > (LEAF_MAX >> 2) * 3 || bytes > LEAF_BYTES_MAX / 2) return false;
  right.moveTail(0, left);
  parent.removeChild(at + 1);
  parent.liveCounts[at] = left.live;
  return true;
}
