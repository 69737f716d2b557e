/**
 * Searches the separator keys of an inner node of the key index, a B+tree (`tree-node.ts`), with few cache misses. The separators
 * are strings that are scattered over the heap. So the search first compares their "heads", which are together in one array, and
 * compares strings only if the heads are equal.
 *
 * A head is a number made of the four bytes after the prefix that all separators share. For `/pods/alpha`, `/pods/alpha2`, and
 * `/pods/beta`, the prefix is `/pods/`, and the heads are the bytes of `alph`, `alph`, and `beta`.
 *
 * The node owns the separators, and passes them to each method as `keys`, of which the first `count` are in use.
 */
import type { Key } from "../base/bytes.ts";

export class KeyHeads {
  /** All keys begin with this. */
  #prefix: Key = "" as Key;
  readonly #heads: Uint32Array;

  constructor(keysMax: number) {
    this.#heads = new Uint32Array(keysMax);
  }

  /** The position of the first of the `count` keys that is at or above `key`. */
  lowerBound(keys: readonly Key[], count: number, key: Key): number {
    const prefix = this.#prefix;
    // A key without the prefix sorts before all separators, or after all of them.
    if (!key.startsWith(prefix)) return key < prefix ? 0 : count;
    const heads = this.#heads;
    const head = headOf(key, prefix.length);
    let from = firstHeadFrom(heads, count, head);
    if (from === count || heads[from] !== head || (keys[from] as Key) >= key) return from;
    // `keys[from]` has the same head as `key`, but is smaller. Search on, comparing strings only where the head is the same.
    let end = count;
    while (from < end) {
      const middle = (from + end) >>> 1;
      if (heads[middle] === head && (keys[middle] as Key) < key) from = middle + 1;
      else end = middle;
    }
    return from;
  }

  /** The position of the first key above `key`. */
  upperBound(keys: readonly Key[], count: number, key: Key): number {
    const at = this.lowerBound(keys, count, key);
    return at < count && keys[at] === key ? at + 1 : at;
  }

  /** Called after `keys[at]` was inserted; `count` includes it. */
  onInsert(keys: readonly Key[], count: number, at: number): void {
    const key = keys[at] as Key;
    const prefix = this.#prefix;
    if (count === 1 || !key.startsWith(prefix)) {
      this.rebuild(keys, count);
      return;
    }
    const heads = this.#heads;
    for (let to = count - 1; to > at; to--) heads[to] = heads[to - 1] as number;
    heads[at] = headOf(key, prefix.length);
  }

  /** Called after any other change of the keys. */
  rebuild(keys: readonly Key[], count: number): void {
    if (count === 0) {
      this.#prefix = "" as Key;
      return;
    }
    const first = keys[0] as Key;
    const last = keys[count - 1] as Key;
    // The keys are sorted, so a prefix that the first and the last one share is shared by all.
    let shared = 0;
    while (shared < first.length && first.charCodeAt(shared) === last.charCodeAt(shared)) shared++;
    this.#prefix = first.slice(0, shared) as Key;
    for (let at = 0; at < count; at++) this.#heads[at] = headOf(keys[at] as Key, shared);
  }
}

/** The position of the first of the `count` ascending numbers that is at or above `head`. */
export function firstHeadFrom(heads: Uint32Array, count: number, head: number): number {
  let from = 0;
  let end = count;
  while (from < end) {
    const middle = (from + end) >>> 1;
    if ((heads[middle] as number) < head) from = middle + 1;
    else end = middle;
  }
  return from;
}

/** Returns the four bytes from `from` on as a number that sorts like them. A shorter key counts as if zeros followed. */
export function headOf(key: Key, from: number): number {
  const { length } = key;
  if (from + 4 <= length) {
    return (
      ((key.charCodeAt(from) << 24) |
        (key.charCodeAt(from + 1) << 16) |
        (key.charCodeAt(from + 2) << 8) |
        key.charCodeAt(from + 3)) >>>
      0
    );
  }
  let head = 0;
  for (let at = from; at < from + 4; at++)
    head = head * 256 + (at < length ? key.charCodeAt(at) : 0);
  return head;
}
