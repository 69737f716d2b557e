/** Permissions on ranges of keys. The permissions of all roles of a user are merged into sorted intervals. */
import { successor, toKey, type Key } from "../base/bytes.ts";

/** The same values as authpb.Permission.Type. */
export const PermissionType = { read: 0, write: 1, readWrite: 2 } as const;

/** The same fields as authpb.Permission. `rangeEnd` is empty for a single key, and a single zero byte for no end. */
export interface Permission {
  readonly permType: number;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** A half-open interval; `end` is null if it has no end. */
export interface Interval {
  readonly from: Key;
  readonly end: Key | null;
}

/** Converts the key and the range end of a request or a permission. The result may end before it begins. */
export function toInterval(key: Uint8Array, rangeEnd: Uint8Array): Interval {
  const from = toKey(key);
  if (rangeEnd.length === 0) return singleKey(from);
  if (isOpenEnd(rangeEnd)) return { from, end: null };
  return { from, end: toKey(rangeEnd) };
}

export function singleKey(key: Key): Interval {
  return { from: key, end: successor(key) };
}

function isOpenEnd(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/** Returns whether a permission may have this range: it needs a key, and must not end before it begins. */
export function isValidRange(key: Uint8Array, rangeEnd: Uint8Array): boolean {
  if (key.length === 0) return false;
  const { from, end } = toInterval(key, rangeEnd);
  return end === null || from < end;
}

/** An immutable set of keys, stored as intervals. Invariant: they are sorted, and each ends before the next begins. */
export class Coverage {
  /** The interval at position `at` is [#starts[at], #ends[at]). Its end is null if it has none. */
  readonly #starts: Key[] = [];
  readonly #ends: (Key | null)[] = [];

  constructor(intervals: readonly Interval[]) {
    const sorted = intervals.toSorted((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0));
    for (const { from, end } of sorted) if (end === null || from < end) this.#append(from, end);
  }

  /** Returns whether every key of the interval is in the set; false for an interval that is empty or ends before it begins. */
  covers({ from, end }: Interval): boolean {
    if (end !== null && from >= end) return false;
    const at = this.#lastIntervalAtOrBefore(from);
    if (at < 0) return false;
    const storedEnd = this.#ends[at] as Key | null;
    return storedEnd === null || (end !== null && end <= storedEnd);
  }

  /** Returns whether the key is in the set. */
  has(key: Key): boolean {
    const at = this.#lastIntervalAtOrBefore(key);
    const storedEnd = this.#ends[at];
    return at >= 0 && (storedEnd === null || (storedEnd !== undefined && key < storedEnd));
  }

  /** Returns the parts of the interval that are in the set, in order. */
  within({ from, end }: Interval): Interval[] {
    return this.#starts
      .map((begin, at): Interval => {
        const storedEnd = this.#ends[at] as Key | null;
        const endsEarlier = storedEnd !== null && (end === null || storedEnd < end);
        return { from: begin > from ? begin : from, end: endsEarlier ? storedEnd : end };
      })
      .filter((part) => part.end === null || part.from < part.end);
  }

  /** Adds an interval that begins at or after all earlier ones. If it touches or overlaps the last one, the two are merged. */
  #append(from: Key, end: Key | null): void {
    const last = this.#ends.length - 1;
    const storedEnd = this.#ends[last];
    // The last interval has no end, so it already contains the new one.
    if (storedEnd === null) return;
    // `storedEnd` is undefined while the set is empty.
    if (storedEnd === undefined || storedEnd < from) {
      this.#starts.push(from);
      this.#ends.push(end);
    } else if (end === null || storedEnd < end) {
      this.#ends[last] = end;
    }
  }

  /** Finds the last interval that begins at or before `key`; -1 if there is none. */
  #lastIntervalAtOrBefore(key: Key): number {
    let low = 0;
    let high = this.#starts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#starts[middle] as Key) <= key) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/** All permissions of one user. */
export interface Grants {
  /** True if the user has the role root, which permits everything. */
  readonly root: boolean;
  readonly read: Coverage;
  readonly write: Coverage;
}

export function mergeGrants(root: boolean, permissions: Iterable<Permission>): Grants {
  const read: Interval[] = [];
  const write: Interval[] = [];
  for (const { permType, key, rangeEnd } of permissions) {
    const interval = toInterval(key, rangeEnd);
    if (permType === PermissionType.read || permType === PermissionType.readWrite) {
      read.push(interval);
    }
    if (permType === PermissionType.write || permType === PermissionType.readWrite) {
      write.push(interval);
    }
  }
  return { root, read: new Coverage(read), write: new Coverage(write) };
}
