/**
 * The revisions of one key, in generations as in etcd: a generation begins with the put that creates the key, and ends with the
 * tombstone that deletes it. A key has no `Generation` object if its only retained revision is a put, because the leaf of the
 * index already describes that put.
 *
 * A revision is "retained" until a compaction removes it. The number `version` is etcd's: 1 for the put that creates the key, 2
 * for the next put, and so on. A `Version` object describes one put, including that number.
 *
 * ```
 * put 2, put 3, delete 5, put 8      Generation{create 8, [8]} -> older Generation{create 2, [2, 3, 5], ended}
 * compacted at 3                     Generation{create 8, [8]} -> older Generation{create 2, [3, 5], ended}
 * compacted at 5                     Generation{create 8, [8]} -> older Generation{create 2, [5], ended}
 * ```
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { Version } from "./version.ts";

/** Above every real sub revision: the end of a main revision. */
export const SUB_MAX: number = Number.MAX_SAFE_INTEGER;

/**
 * Arrays of revisions grow in steps of this many elements. Copying the array for each revision would cost more than the rest of a
 * put. Leaving the growth to V8 would reserve at least 16 places, although most keys have few revisions.
 *
 * The "room" of an array is the capacity that it has beyond its length. For example, an array of 5 revisions has room for 3 more.
 * Arrays of up to 4 revisions have no room.
 */
const GROWTH_STEP = 4;
/** From this length on, V8 decides how an array grows. */
const STEPWISE_LENGTH_MAX = 64;

export class Generation {
  /** Main revision of the put that created the key; 0 if only the tombstone is left. */
  readonly create: number;
  /** The version number of the newest put in `mains`. */
  version: number;
  /** Retained revisions, ascending. Invariant: never empty, except while it is compacted. */
  mains: number[];
  /** The sub revision for each of `mains`; null while all are 0. */
  subs: number[] | null;
  /** Whether the last retained revision is the tombstone. */
  ended: boolean;
  /** The previous generation, which has ended. */
  older: Generation | null;
  /**
   * The total size of the records of the newest `sized` revisions, for usage reports and the size limits of prefixes. With
   * `mains` [2, 3, 5] and `sized` 2, it covers 3 and 5. `key-sizes.ts` reads the sizes of the older records from disk when
   * needed.
   */
  bytes = 0;
  /** The number of revisions that `bytes` covers. */
  sized = 0;

  constructor(create: number, version: number, older: Generation | null) {
    assert(older === null || older.ended, "a key is created only where it is absent");
    this.create = create;
    this.version = version;
    this.mains = [];
    this.subs = null;
    this.ended = false;
    this.older = older;
  }

  append(main: number, sub: number): void {
    const { mains } = this;
    const count = mains.length;
    if (count > 0) {
      const last = mains[count - 1] ?? 0;
      assert(
        main > last || (main === last && sub > this.subAt(count - 1)),
        "revisions of a key ascend",
      );
    }
    this.mains = appended(mains, main);
    if (this.subs !== null) this.subs = appended(this.subs, sub);
    else if (sub !== 0) this.subs = appended(zeros(count), sub);
  }

  subAt(at: number): number {
    return this.subs === null ? 0 : (this.subs[at] ?? 0);
  }

  /**
   * Adds the size of one more record to `bytes`. That is either the revision that was just appended, or the newest of the older
   * revisions that `bytes` does not include yet.
   */
  addSize(bytes: number): void {
    this.bytes += bytes;
    this.sized++;
  }

  /** The version number of the put at the position `at`. */
  versionAt(at: number): number {
    const newestPut = this.mains.length - (this.ended ? 2 : 1);
    return this.version - (newestPut - at);
  }

  /** Position of the newest retained revision at or before (main, sub); -1 if there is none. */
  search(main: number, sub: number): number {
    let from = 0;
    let end = this.mains.length;
    while (from < end) {
      const middle = (from + end) >>> 1;
      const middleMain = this.mains[middle] ?? 0;
      if (middleMain < main || (middleMain === main && this.subAt(middle) <= sub))
        from = middle + 1;
      else end = middle;
    }
    return from - 1;
  }

  /** Drops the oldest `count` revisions. */
  dropFirst(count: number): void {
    if (count <= 0) return;
    this.mains = withRoom(this.mains.slice(count));
    if (this.subs !== null) this.subs = withRoom(this.subs.slice(count));
    // If `bytes` includes dropped revisions, it must be counted again, because their individual sizes are not known.
    if (this.sized > this.mains.length) this.bytes = this.sized = 0;
  }
}

/** Whether nothing is retained but one put. */
export function hasOnlyPut({ mains, ended, older }: Generation): boolean {
  return mains.length === 1 && !ended && older === null;
}

/** The put that was current for `key` at (main, sub); null if the key was absent or deleted. */
export function versionAt(key: Key, newest: Generation, main: number, sub: number): Version | null {
  for (
    let generation: Generation | null = newest;
    generation !== null;
    generation = generation.older
  ) {
    const at = generation.search(main, sub);
    if (at < 0) continue;
    if (generation.ended && at === generation.mains.length - 1) return null;
    return new Version(
      key,
      generation.create,
      generation.mains[at] ?? 0,
      generation.subAt(at),
      generation.versionAt(at),
      null,
    );
  }
  return null;
}

/** Whether the key was live at the end of `main`. */
export function isLiveAt(newest: Generation, main: number): boolean {
  for (
    let generation: Generation | null = newest;
    generation !== null;
    generation = generation.older
  ) {
    const at = generation.search(main, SUB_MAX);
    if (at >= 0) return !generation.ended || at < generation.mains.length - 1;
  }
  return false;
}

/**
 * The one revision at or below `main` that a compaction at `main` keeps: the live version, or a tombstone at exactly `main`,
 * which a watch from there must see (as in etcd since 3.5.16). Null if there is none.
 */
export function retainedAt(
  newest: Generation,
  main: number,
): { readonly generation: Generation; readonly at: number } | null {
  for (
    let generation: Generation | null = newest;
    generation !== null;
    generation = generation.older
  ) {
    const at = generation.search(main, SUB_MAX);
    if (at < 0) continue;
    const isTombstone = generation.ended && at === generation.mains.length - 1;
    if (isTombstone && generation.mains[at] !== main) return null;
    return { generation, at };
  }
  return null;
}

/**
 * Drops the revisions that a compaction at `main` removes. Returns the newest generation, or null if nothing of the key is left.
 *
 * Walks from the newest generation to the first one that has a revision at or below `main`. All older generations are
 * dropped. That one is dropped too if its tombstone is below `main`, and otherwise keeps the revisions from `retainedAt` on.
 */
export function compactGenerations(newest: Generation, main: number): Generation | null {
  let generation: Generation = newest;
  for (;;) {
    const at = generation.search(main, SUB_MAX);
    if (at < 0) {
      // The whole generation is above `main`, so it stays. If the next older one must be dropped, that has to happen now, because
      // generations have no link to the newer one.
      if (generation.older === null) return newest;
      const { older } = generation;
      if (isDeletedBefore(older, main)) {
        generation.older = null;
        return newest;
      }
      generation = older;
      continue;
    }
    // This generation has the newest revision at or below `main`, so nothing before that revision stays.
    generation.older = null;
    if (isDeletedBefore(generation, main)) {
      assert(
        generation === newest,
        "older generations without retained revisions were removed above",
      );
      return null;
    }
    generation.dropFirst(at);
    return newest;
  }
}

/** Whether the generation's tombstone is below `main`. A compaction at `main` then removes the whole generation. */
function isDeletedBefore(generation: Generation, main: number): boolean {
  return generation.ended && (generation.mains[generation.mains.length - 1] ?? 0) < main;
}

/** Returns `numbers` with `last` appended: the same array if it has room, else a copy. */
function appended(numbers: number[], last: number): number[] {
  const { length } = numbers;
  // An array literal has exactly the size of its elements, while `push` would reserve more.
  if (length === 0) return [last];
  if (length === 1) return [numbers[0] as number, last];
  if (length === 2) return [numbers[0] as number, numbers[1] as number, last];
  if (length === 3) {
    return [numbers[0] as number, numbers[1] as number, numbers[2] as number, last];
  }
  const needsRoom = length % GROWTH_STEP === 0 && length < STEPWISE_LENGTH_MAX;
  const roomy = needsRoom ? copyWithRoom(numbers, GROWTH_STEP) : numbers;
  roomy.push(last);
  return roomy;
}

/**
 * Returns the array, or a copy with room up to the next multiple of `GROWTH_STEP`. `appended` assumes that room, so call this for
 * arrays that `appended` has not made.
 */
export function withRoom(numbers: number[]): number[] {
  const { length } = numbers;
  if (length < GROWTH_STEP || length >= STEPWISE_LENGTH_MAX || length % GROWTH_STEP === 0)
    return numbers;
  return copyWithRoom(numbers, GROWTH_STEP - (length % GROWTH_STEP));
}

const ZEROS: readonly (readonly number[])[] = [[], [0], [0, 0], [0, 0, 0], [0, 0, 0, 0]];

/** Returns a copy with room for `spare` more elements. It adds elements and pops them, because V8 then keeps their memory. */
function copyWithRoom(numbers: readonly number[], spare: number): number[] {
  const copy = numbers.concat(ZEROS[spare] as readonly number[]);
  for (let at = 0; at < spare; at++) copy.pop();
  return copy;
}

function zeros(count: number): number[] {
  if (count === 0) return [];
  return count === 1 ? [0] : withRoom(Array.from({ length: count }, () => 0));
}
