/** A merge sort that pauses, for so many items that one call of `Array.prototype.sort` would block the event loop. */

/** So many items are sorted, or merged, in about a millisecond. */
const SORTED_PER_SLICE = 2_048;
const MERGED_PER_SLICE = 16_384;

type Comparator<Item> = (a: Item, b: Item) => number;

/** Returns the sorted items, and yields between slices. Equal items come in any order. `items` must not change meanwhile. */
export function* sortInSlices<Item>(
  items: Iterable<Item>,
  compare: Comparator<Item>,
): Generator<undefined, Item[]> {
  const runs: Item[][] = [];
  let run: Item[] = [];
  for (const item of items) {
    if (run.push(item) < SORTED_PER_SLICE) continue;
    runs.push(run.toSorted(compare));
    run = [];
    yield;
  }
  runs.push(run.toSorted(compare));
  for (;;) {
    const [left = [], right] = runs.splice(0, 2);
    if (right === undefined) return left;
    runs.push(yield* merge(left, right, compare));
  }
}

function* merge<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: Comparator<Item>,
): Generator<undefined, Item[]> {
  const merged: Item[] = [];
  let leftAt = 0;
  let rightAt = 0;
  while (leftAt < left.length && rightAt < right.length) {
    if (merged.length % MERGED_PER_SLICE === 0) yield;
    const takesLeft = compare(left[leftAt] as Item, right[rightAt] as Item) <= 0;
    merged.push((takesLeft ? left[leftAt++] : right[rightAt++]) as Item);
  }
  return merged.concat(left.slice(leftAt), right.slice(rightAt));
}
