/**
 * The index of all keys with their revisions: a B+tree. Inner nodes count the live (not deleted) keys below each child, so that
 * the current number of keys in a range is known after one descent for each bound. A leaf has one slot for each of its keys.
 *
 * Each change is stored as a record, outside the index. A slot has the revisions of its key, and may also have the size and a
 * cached copy of the key's newest record.
 *
 * The index has a cursor, which `#seek` moves to the slot of a key. The methods `noteSizeOfLastChange`, `cacheLast`, and
 * `uncacheLast` take no key, and work on the slot at which the previous call has left the cursor.
 *
 * Everything here is synchronous. Callers divide a long walk into slices, and continue each from the last key, because the nodes
 * may change in between.
 */
import { assert } from "../base/assert.ts";
import { type Key, keyIn, successor } from "../base/bytes.ts";
import { Generation, retainedAt } from "./key-index.ts";
import {
  compactLeaf,
  newestAt,
  generationOfOnlyPut,
  countRevisionsAt,
  slotVersionAt,
} from "./leaf-slot.ts";
import {
  Inner,
  INNER_MAX,
  Leaf,
  LEAF_MAX,
  type Node,
  type LeafVisitor,
  maybeMerge,
  OPEN_END,
  visitNode,
} from "./tree-node.ts";
import { type CachedRecord, ValueCache } from "./value-cache.ts";
import type { Version } from "./version.ts";

/** What `LeafKeys.find` returns for a key that is below all keys of the leaf. */
const BEFORE_FIRST_SLOT = ~0;

export class TreeIndex {
  readonly cache: ValueCache;
  #root: Node = new Leaf();
  #keyCount = 0;
  /** The path of the last `#seek`: inner nodes from the root down, and the position of the child in each. */
  readonly #path: Inner[] = [];
  readonly #childPositions: number[] = [];
  /** The length of the path. The two arrays are reused, so they may have stale elements beyond it. */
  #depth = 0;
  /** The result of the last `#seek`: the slot of the key, or the one at which it would be inserted. */
  #leaf: Leaf = this.#root as Leaf;
  #slot = 0;
  /** The lowest key that belongs to the next leaf; null if this is the last one. */
  #nextLeafKey: Key | null = null;
  /** Whether the path, `#leaf`, and `#nextLeafKey` are still valid. They are not after a node was split, merged or removed. */
  #isPathValid = false;
  /**
   * The key of the last `#seek`, while the path is valid. It saves repeated searches: a transaction compares a key, writes it,
   * and looks up its prev_kv.
   */
  #soughtKey: Key | null = null;
  /** Whether the index has `#soughtKey`. */
  #isFound = false;

  constructor(cacheBytesMax: number) {
    this.cache = new ValueCache(cacheBytesMax, (entry) => entry.place?.onEvicted(entry));
  }

  /** Number of keys, including deleted ones that are not compacted yet. */
  get keyCount(): number {
    return this.#keyCount;
  }

  /** Number of keys that are not deleted. */
  get liveCount(): number {
    return this.#root.live;
  }

  /** Whether the index has `key`, even if it is deleted. */
  has(key: Key): boolean {
    return this.#seek(key);
  }

  /** The current version of `key`, with its record if that is cached; null if the key is absent or deleted. */
  current(key: Key): Version | null {
    if (!this.#seek(key)) return null;
    return newestAt(this.#leaf, this.#slot, key);
  }

  /** The size of the current record of `key`; 0 if the key is absent or deleted, and null if the size is not known. */
  sizeOf(key: Key): number | null {
    if (!this.#seek(key) || !this.#leaf.isLive(this.#slot)) return 0;
    return this.#leaf.sizes[this.#slot] || null; // The leaf stores an unknown size as 0.
  }

  /** The average size of the records in the generation of `key` that has the revision `main`; null if it is not known. */
  averageSizeAt(key: Key, main: number): number | null {
    let generation = this.#seek(key) ? this.#leaf.historyAt(this.#slot) : null;
    while (generation !== null && generation.create > main) generation = generation.older;
    if (generation === null) return null;
    const { bytes, sized, mains } = generation;
    return (mains[mains.length - sized] ?? Infinity) <= main ? bytes / sized : null;
  }

  /** The cached record of `key`, which counts as used now; null if there is none. */
  cachedRecord(key: Key): CachedRecord | null {
    if (!this.#seek(key)) return null;
    const { cached } = this.#leaf;
    if (cached === null) return null;
    const entry = cached[this.#slot] ?? null;
    if (entry !== null) entry.used = true;
    return entry;
  }

  /** The version of `key` at (main, sub); null if the key was absent or deleted. */
  at(key: Key, main: number, sub: number): Version | null {
    if (!this.#seek(key)) return null;
    return slotVersionAt(this.#leaf, this.#slot, main, sub, key);
  }

  /** Returns the first live key in [from, end), or null. Leaves the cursor there, so that changing that key needs no search. */
  firstLive(from: Key, end: Key): Key | null {
    this.#seek(from);
    for (;;) {
      const leaf = this.#leaf;
      for (let slot = this.#slot; leaf.live > 0 && slot < leaf.count; slot++) {
        if (!leaf.isLive(slot)) continue;
        const key = leaf.keyAt(slot);
        this.#slot = slot;
        this.#soughtKey = key;
        this.#isFound = true;
        return end === OPEN_END || key < end ? key : null;
      }
      const next = this.#nextLiveSubtreeKey();
      if (next === null || (end !== OPEN_END && next >= end)) return null;
      this.#seek(next);
    }
  }

  /** Returns the lower bound of the first subtree behind the cursor's leaf that has a live key, or null if there is none. */
  #nextLiveSubtreeKey(): Key | null {
    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const { liveCounts, separators } = this.#path[depth] as Inner;
      for (let at = this.#childPositions[depth] as number; at < separators.length; at++)
        if ((liveCounts[at + 1] as number) > 0) return separators[at] as Key;
    }
    return null;
  }

  /** Adds a put at (main, sub), the newest revision of all. Returns the previous version, or null if the key was absent. */
  put(key: Key, main: number, sub: number): Version | null {
    if (!this.#seek(key)) {
      this.#insert(key, main, sub);
      this.#addLive(1);
      return null;
    }
    const leaf = this.#leaf;
    const slot = this.#slot;
    const previous = newestAt(leaf, slot, key);
    const history = leaf.historyAt(slot);
    if (history === null || !history.ended) {
      // The key is live, so the put continues its generation: its life from creation to deletion. A key with a single revision
      // has no `Generation` object yet.
      const generation = history ?? generationOfOnlyPut(leaf, slot);
      generation.append(main, sub);
      generation.version++;
      if (history === null) leaf.setHistory(slot, generation);
    } else {
      // The key was deleted, so the put creates it again, with version 1.
      const generation = new Generation(main, 1, history);
      generation.append(main, sub);
      leaf.setHistory(slot, generation);
      this.#addLive(1);
    }
    leaf.mains[slot] = main;
    leaf.subs[slot] = sub;
    return previous;
  }

  /**
   * Adds a delete at (main, sub), the newest revision of all. Returns the previous version. Does nothing if the key is absent.
   */
  tombstone(key: Key, main: number, sub: number): Version | null {
    if (!this.#seek(key)) return null;
    const leaf = this.#leaf;
    const slot = this.#slot;
    const previous = newestAt(leaf, slot, key);
    if (previous === null) return null;
    leaf.addTombstone(slot, main, sub);
    this.#addLive(-1);
    const entry = leaf.cachedAt(slot);
    if (entry !== null) {
      leaf.setCached(slot, null);
      this.cache.remove(entry);
    }
    return previous;
  }

  /** Notes the size of the record of the change that was just added or restored. No other key may be looked up in between. */
  noteSizeOfLastChange(bytes: number): void {
    this.#leaf.noteSizeOfNewest(this.#slot, bytes);
  }

  /** Notes the size of a record that was read from the store, if the slot of its key has a place for it. */
  noteSizeOfReadRecord(key: Key, main: number, sub: number, bytes: number): void {
    if (this.#seek(key)) this.#leaf.noteSizeOf(this.#slot, main, sub, bytes);
  }

  /** Caches the record of the last `put`. There must be no other call in between. */
  cacheLast(record: Uint8Array): void {
    this.#cacheAt(this.#leaf, this.#slot, record);
  }

  /** Drops the cached record of the key of the last `put`. Called instead of `cacheLast` if the new record must not be cached. */
  uncacheLast(): void {
    const entry = this.#leaf.cachedAt(this.#slot);
    if (entry === null) return;
    this.cache.remove(entry);
    this.#leaf.setCached(this.#slot, null);
  }

  /** Caches a record that was read from the store, if it is still the newest one of its key. */
  cacheReadRecord(key: Key, main: number, sub: number, record: Uint8Array): void {
    if (!this.#seek(key)) return;
    const leaf = this.#leaf;
    const slot = this.#slot;
    if (leaf.mains[slot] !== main || leaf.subs[slot] !== sub || !leaf.isLive(slot)) return;
    this.#cacheAt(leaf, slot, record);
  }

  /**
   * Adds a stored put while the index is rebuilt in the order of revisions. `create` and `version` matter only for the first
   * retained revision of a key.
   */
  restorePut(key: Key, main: number, sub: number, create: number, version: number): void {
    if (this.#seek(key)) {
      this.put(key, main, sub);
      return;
    }
    this.#insert(key, main, sub);
    this.#addLive(1);
    this.#leaf.setOnlyPut(this.#slot, create, version);
  }

  /** Like `restorePut`, for a tombstone. Returns false if the key is already deleted, which means that the store is damaged. */
  restoreTombstone(key: Key, main: number, sub: number): boolean {
    if (this.#seek(key)) return this.tombstone(key, main, sub) !== null;
    this.#insert(key, main, sub);
    // A compaction has removed the key's puts, so its create revision and version are not known.
    const generation = new Generation(0, 0, null);
    generation.append(main, sub);
    generation.ended = true;
    this.#leaf.setHistory(this.#slot, generation);
    return true;
  }

  /**
   * Appends the next key of a checkpoint, with a put as its only revision. The key is in the bytes [from, end) of `bytes`.
   * `create` and `version` are its create revision and its version. Returns false if it is not above all keys so far.
   */
  restoreNext(
    bytes: Buffer,
    [from, end]: readonly [number, number],
    [main, sub]: readonly [number, number],
    [create, version]: readonly [number, number],
  ): boolean {
    let leaf = this.#seekLastLeaf(bytes, from, end);
    if (leaf === null) return false;
    if (leaf.isFull) {
      // A split after the last slot adds an empty leaf, which is the last one from then on.
      this.#slot = leaf.count;
      this.#splitLeaf(keyIn(bytes, from, end));
      this.#isPathValid = false;
      leaf = this.#seekLastLeaf(bytes, from, end) as Leaf;
    }
    this.#slot = leaf.count;
    leaf.append(bytes, from, end, main, sub);
    leaf.setOnlyPut(this.#slot, create, version);
    this.#keyCount++;
    this.#addLive(1);
    return true;
  }

  /** Gives the key of the last `restoreNext` its retained revisions. There must be no other call in between. */
  restoreHistory(history: Generation): void {
    this.#leaf.setHistory(this.#slot, history);
    if (history.ended) this.#addLive(-1);
  }

  /** The number of retained revisions of all keys, which equals the number of records in the store. */
  countRevisions(): number {
    let count = 0;
    this.visit(OPEN_END, OPEN_END, (leaf, from, end) => {
      for (let slot = from; slot < end; slot++) count += countRevisionsAt(leaf, slot);
      return true;
    });
    return count;
  }

  /** The current number of live keys in [from, end). */
  countLive(from: Key, end: Key): number {
    if (end !== OPEN_END && end <= from) return 0;
    const liveBeforeRange = from === "" ? 0 : this.#liveBefore(from);
    return (end === OPEN_END ? this.liveCount : this.#liveBefore(end)) - liveBeforeRange;
  }

  /** Visits the keys [from, end) in order, leaf by leaf. Returns false if the visitor has stopped. */
  visit(from: Key, end: Key, visitor: LeafVisitor): boolean {
    return visitNode(this.#root, from, end, visitor);
  }

  /**
   * Whether a compaction at `compactMain` keeps the revision (main, sub) of `key`, which is at or below `compactMain`. See
   * `retainedAt`.
   */
  isRetained(key: Key, compactMain: number, main: number, sub: number): boolean {
    if (!this.#seek(key)) return false;
    const history = this.#leaf.historyAt(this.#slot);
    if (history === null) {
      return this.#leaf.mains[this.#slot] === main && this.#leaf.subs[this.#slot] === sub;
    }
    const kept = retainedAt(history, compactMain);
    if (kept === null) return false;
    return kept.generation.mains[kept.at] === main && kept.generation.subAt(kept.at) === sub;
  }

  /**
   * Drops the revisions that a compaction at `main` removes, for about `slotsMax` keys from `from` on. Returns the key at which
   * to continue, or null at the end.
   */
  compactSlice(from: Key, main: number, slotsMax: number): Key | null {
    const keysWithoutRevisions: Key[] = [];
    let visited = 0;
    let next: Key | null = null;
    this.visit(from, OPEN_END, (leaf, first, end) => {
      if (leaf.mayHaveHistories) compactLeaf(leaf, first, end, main, keysWithoutRevisions);
      visited += end - first;
      if (visited < slotsMax) return true;
      next = successor(leaf.keyAt(end - 1));
      return false;
    });
    for (const key of keysWithoutRevisions) this.#remove(key);
    return next;
  }

  #cacheAt(leaf: Leaf, slot: number, record: Uint8Array): void {
    const entry = leaf.cachedAt(slot);
    const newEntry =
      entry === null ? this.cache.add(leaf.keyAt(slot), record) : this.cache.replace(entry, record);
    if (newEntry !== entry) leaf.setCached(slot, newEntry);
  }

  /** Sets `#leaf` and `#slot` to the position of `key`. Returns false if the key is absent. */
  #seek(key: Key): boolean {
    if (this.#isPathValid && key === this.#soughtKey) return this.#isFound;
    // Keys often come in order, so the leaf of the last descent is tried first.
    const mayBelong = this.#isPathValid && (this.#nextLeafKey === null || key < this.#nextLeafKey);
    let found = mayBelong ? this.#leaf.keys.find(key) : BEFORE_FIRST_SLOT;
    if (found === BEFORE_FIRST_SLOT) {
      this.#descend(key);
      found = this.#leaf.keys.find(key);
    }
    this.#soughtKey = key;
    this.#isFound = found >= 0;
    this.#slot = found < 0 ? ~found : found;
    return this.#isFound;
  }

  #descend(key: Key): void {
    let node = this.#root;
    let depth = 0;
    let nextLeafKey: Key | null = null;
    while (node instanceof Inner) {
      const at = node.childFor(key);
      if (at < node.separators.length) nextLeafKey = node.separators[at] as Key;
      this.#path[depth] = node;
      this.#childPositions[depth] = at;
      depth++;
      node = node.children[at] as Node;
    }
    this.#depth = depth;
    this.#leaf = node;
    this.#nextLeafKey = nextLeafKey;
    this.#isPathValid = true;
  }

  /** Moves the path to the last leaf and returns that leaf. Returns null if the key in `bytes` is not above all keys. */
  #seekLastLeaf(bytes: Buffer, from: number, end: number): Leaf | null {
    this.#soughtKey = null;
    if (!this.#isPathValid || this.#nextLeafKey !== null) this.#descend(keyIn(bytes, from, end));
    const isAbove = this.#leaf.count === 0 || this.#leaf.keys.endsBelow(bytes, from, end);
    return this.#nextLeafKey === null && isAbove ? this.#leaf : null;
  }

  /** Adds `change` to the number of live keys in the cursor's leaf, and in all inner nodes above it. */
  #addLive(change: number): void {
    this.#leaf.live += change;
    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const lives = (this.#path[depth] as Inner).liveCounts;
      const at = this.#childPositions[depth] as number;
      lives[at] = (lives[at] as number) + change;
    }
  }

  /** Inserts `key` after a `#seek` that did not find it. The caller updates the live counts. */
  #insert(key: Key, main: number, sub: number): void {
    if (this.#leaf.isFull) {
      this.#splitLeaf(key);
      this.#isPathValid = false;
      this.#seek(key);
    }
    this.#leaf.insert(this.#slot, key, main, sub);
    this.#isFound = true;
    this.#keyCount++;
  }

  /**
   * Splits the leaf to make room for `key`. If the key belongs at the end, the leaf stays full and the new leaf starts empty.
   * Otherwise ascending keys would leave half-empty leaves.
   */
  #splitLeaf(key: Key): void {
    const left = this.#leaf;
    const atEnd = this.#slot === left.count;
    const right = new Leaf();
    if (!atEnd) left.moveTail(left.count >> 1, right);
    this.#insertChild(this.#depth - 1, atEnd ? key : right.keyAt(0), right);
  }

  /**
   * Adds `right`, the new half of a split node, to the inner node at `depth` of the path. Splits that node in turn if it
   * overflows. A `depth` of -1 means that the root was split, so the tree gets a new root.
   */
  #insertChild(depth: number, separator: Key, right: Node): void {
    if (depth < 0) {
      const root = new Inner();
      root.children.push(this.#root);
      root.liveCounts.push(this.#root.live);
      root.insertAfter(0, separator, right);
      this.#root = root;
      return;
    }
    const parent = this.#path[depth] as Inner;
    const at = this.#childPositions[depth] as number;
    parent.insertAfter(at, separator, right);
    if (parent.children.length <= INNER_MAX) return;
    // As in `#splitLeaf`: if the new child is the last one, the node stays full, and only that child moves to the new node.
    const atEnd = at === INNER_MAX - 1;
    const halves = parent.split(atEnd ? INNER_MAX : INNER_MAX >> 1);
    this.#insertChild(depth - 1, halves.separator, halves.right);
  }

  #remove(key: Key): void {
    const found = this.#seek(key);
    assert(found && !this.#leaf.isLive(this.#slot), "only deleted keys are removed from the index");
    assert(this.#leaf.cachedAt(this.#slot) === null, "a deleted key has no cached value");
    this.#leaf.remove(this.#slot);
    this.#keyCount--;
    this.#isPathValid = false;
    if (this.#depth === 0) return;
    const parent = this.#path[this.#depth - 1] as Inner;
    const at = this.#childPositions[this.#depth - 1] as number;
    if (this.#leaf.count === 0) {
      this.#removeChild(this.#depth - 1);
    } else if (this.#leaf.count < LEAF_MAX >> 2) {
      // The leaf is less than a quarter full. Try to merge it with its right neighbor, or else with its left one.
      if (!maybeMerge(parent, at)) maybeMerge(parent, at - 1);
      this.#dropSingleChildRoots();
    }
  }

  /** Removes the empty child from the inner node at `depth` of the path, and then that node too if it has no child left. */
  #removeChild(depth: number): void {
    const parent = this.#path[depth] as Inner;
    parent.removeChild(this.#childPositions[depth] as number);
    if (parent.children.length === 0) {
      if (depth === 0) this.#root = new Leaf();
      else this.#removeChild(depth - 1);
      return;
    }
    this.#dropSingleChildRoots();
  }

  #dropSingleChildRoots(): void {
    while (this.#root instanceof Inner && this.#root.children.length === 1) {
      this.#root = this.#root.children[0] as Node;
    }
  }

  /** The number of live keys that are lower than `key`. */
  #liveBefore(key: Key): number {
    let live = 0;
    let node = this.#root;
    while (node instanceof Inner) {
      const at = node.childFor(key);
      for (let before = 0; before < at; before++) live += node.liveCounts[before] as number;
      node = node.children[at] as Node;
    }
    return live + node.countLive(0, node.lowerBound(key));
  }
}
