/**
 * Nodes of the index, which is a B+tree of all keys. A leaf keeps its keys in parallel arrays, with one slot for each key. An
 * inner node counts the live (not deleted) keys below each child.
 *
 * A revision has two parts: `main` numbers the write, and `sub` the change within that write. A key's history is a list of
 * `Generation` objects, newest first, each with the revisions from a creation of the key to its deletion. A key whose only
 * revision is a put has no history, because its slot says all about it.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { KeyHeads } from "./key-heads.ts";
import { type Generation, isLiveAt } from "./key-index.ts";
import { LeafKeys } from "./leaf-keys.ts";
import type { CachedRecord, RecordPlace } from "./value-cache.ts";

export const LEAF_MAX = 128;
/** A leaf is also full once its keys exceed this size in total, because each insert moves the keys behind it. */
const LEAF_BYTES_MAX = 128 * 1024;
export const INNER_MAX = 128;

export type Node = Leaf | Inner;

/** Copies of this array have exactly the needed size and no holes. */
const BLANK_SLOTS: readonly null[] = Array.from({ length: LEAF_MAX }, () => null);

export class Leaf implements RecordPlace {
  readonly keys: LeafKeys;
  /** The newest revision of each key, which may be a tombstone. */
  readonly mains: Float64Array;
  readonly subs: Uint32Array;
  /** The size of each key's newest record; 0 if that is not known, as after a start from a checkpoint. */
  readonly sizes: Uint32Array;
  /** The retained revisions of each key; null for a key whose only revision is a put. The array is null if no key needs it. */
  histories: (Generation | null)[] | null = null;
  /**
   * The create revision (at `2 * slot`) and the version (at `2 * slot + 1`) of each key without a history. Both are 0 if the
   * key's only put created it, since the create revision is then in `mains` and the version is 1. They are set if a compaction
   * has removed earlier puts. The array is null if no key needs it.
   */
  #origins: Float64Array | null = null;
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

  /** The memory that `#origins` takes. */
  get originBytes(): number {
    return this.#origins?.byteLength ?? 0;
  }

  keyAt(slot: number): Key {
    return this.cachedAt(slot)?.key ?? this.keys.at(slot);
  }

  /** The first slot with a key at or above `key`. */
  lowerBound(key: Key): number {
    return this.keys.lowerBound(key);
  }

  historyAt(slot: number): Generation | null {
    return this.histories === null ? null : (this.histories[slot] ?? null);
  }

  setHistory(slot: number, history: Generation | null): void {
    if (this.histories === null) {
      if (history === null) return;
      this.histories = blankSlots<Generation>();
    }
    this.histories[slot] = history;
  }

  /** The revision of the put that created the key. Not for deleted keys. */
  createRevisionAt(slot: number): number {
    const history = this.historyAt(slot);
    if (history !== null) return history.create;
    const create = this.#origins === null ? 0 : (this.#origins[2 * slot] as number);
    return create === 0 ? (this.mains[slot] as number) : create;
  }

  /** The number of puts since the key was created. Not for deleted keys. */
  versionAt(slot: number): number {
    const history = this.historyAt(slot);
    if (history !== null) return history.version;
    const version = this.#origins === null ? 0 : (this.#origins[2 * slot + 1] as number);
    return version === 0 ? 1 : version;
  }

  /** Drops the history of a key whose newest revision is a put. `create` and `version` are those of that put. */
  setOnlyPut(slot: number, create: number, version: number): void {
    this.setHistory(slot, null);
    const isCreatingPut = create === this.mains[slot] && version === 1;
    if (isCreatingPut && this.#origins === null) return;
    this.#origins ??= new Float64Array(2 * LEAF_MAX);
    this.#origins[2 * slot] = isCreatingPut ? 0 : create;
    this.#origins[2 * slot + 1] = isCreatingPut ? 0 : version;
  }

  /** Frees the array of histories if no key has a history. */
  dropEmptyHistories(): void {
    if (this.histories?.every((history) => history === null) === true) this.histories = null;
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
    const history = this.historyAt(slot);
    return history === null || !history.ended;
  }

  /** Whether the key was live at the end of `main`. */
  isLiveAt(slot: number, main: number): boolean {
    const history = this.historyAt(slot);
    return history === null ? (this.mains[slot] as number) <= main : isLiveAt(history, main);
  }

  /** Number of live keys in the slots [from, end). */
  countLive(from: number, end: number): number {
    const { histories } = this;
    if (histories === null) return end - from;
    let count = 0;
    for (let slot = from; slot < end; slot++) {
      const history = histories[slot];
      if (history === null || history === undefined || !history.ended) count++;
    }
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
    // Moves the pairs up by one slot, and clears the pair of the new key.
    this.#origins?.copyWithin(2 * slot + 2, 2 * slot, 2 * count).fill(0, 2 * slot, 2 * slot + 2);
    mains[slot] = main;
    subs[slot] = sub;
    sizes[slot] = 0;
    this.keys.insert(slot, key);
  }

  /** Like `insert` after the last slot, for the key in the bytes [from, end) of `bytes`. */
  append(bytes: Buffer, from: number, end: number, main: number, sub: number): void {
    const slot = this.count;
    this.#origins?.fill(0, 2 * slot, 2 * slot + 2);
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
    this.keys.remove(slot);
  }

  /** Moves the slots from `from` on to the end of `target`, which must have room for them. */
  moveTail(from: number, target: Leaf): void {
    for (let slot = from, to = target.count; slot < this.count; slot++, to++) {
      target.mains[to] = this.mains[slot] as number;
      target.subs[to] = this.subs[slot] as number;
      target.sizes[to] = this.sizes[slot] as number;
      const history = this.historyAt(slot);
      if (history === null)
        target.setOnlyPut(to, this.createRevisionAt(slot), this.versionAt(slot));
      else target.setHistory(to, history);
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
