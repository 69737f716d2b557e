/** Sorts many keys at once. A radix sort reads a shared prefix once for each key, whereas comparisons would read it each time. */
import type { Key } from "../base/bytes.ts";

/** So few keys are sorted by insertion. */
const FEW_KEYS = 12;
/** One class for the keys that have ended, and one for each byte. */
const CLASSES = 257;

/** Returns the positions of `keys`, sorted by key. Equal keys stay in their order. */
export function positionsInKeyOrder(keys: readonly Key[]): Uint32Array {
  const order = new Uint32Array(keys.length);
  for (let at = 0; at < order.length; at++) order[at] = at;
  const unsorted = new Uint32Array(keys.length);
  const classes = new Uint16Array(keys.length);
  const offsets = new Uint32Array(CLASSES);
  // Each part is a range of `order` that is still to be sorted, and whose keys begin with the same `known` bytes.
  const parts = [{ from: 0, end: keys.length, known: 0 }];
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    const { from, end, known } = part;
    if (end - from <= FEW_KEYS) {
      sortByInsertion(keys, order, from, end);
      continue;
    }
    const shared = sharedLength(keys, order, from, end, known);
    offsets.fill(0);
    for (let at = from; at < end; at++) {
      const key = keys[(unsorted[at] = order[at] as number)] as Key;
      const own = (classes[at] = shared < key.length ? key.charCodeAt(shared) + 1 : 0);
      offsets[own] = (offsets[own] as number) + 1;
    }
    // The size of each class becomes its offset. The keys that have ended are equal, so they are sorted already.
    for (let own = 0, next = from; next < end; own++) {
      const count = offsets[own] as number;
      offsets[own] = next;
      if (own > 0 && count > 1) parts.push({ from: next, end: next + count, known: shared + 1 });
      next += count;
    }
    for (let at = from; at < end; at++)
      order[(offsets[classes[at] as number] as number)++] = unsorted[at] as number;
  }
  return order;
}

/** Returns the length of the prefix that the keys [from, end) of `order` share, which has at least `known` bytes. */
function sharedLength(
  keys: readonly Key[],
  order: Uint32Array,
  from: number,
  end: number,
  known: number,
): number {
  const first = keys[order[from] as number] as Key;
  let shared = first.length;
  for (let at = from + 1; at < end && shared > known; at++) {
    const key = keys[order[at] as number] as Key;
    const lengthMax = Math.min(shared, key.length);
    shared = known;
    while (shared < lengthMax && key.charCodeAt(shared) === first.charCodeAt(shared)) shared++;
  }
  return shared;
}

function sortByInsertion(
  keys: readonly Key[],
  order: Uint32Array,
  from: number,
  end: number,
): void {
  for (let next = from + 1; next < end; next++) {
    const position = order[next] as number;
    const key = keys[position] as Key;
    let at = next;
    for (; at > from && (keys[order[at - 1] as number] as Key) > key; at--)
      order[at] = order[at - 1] as number;
    order[at] = position;
  }
}
