/**
 * Declares the query and the result of a range, and walks the index to select the rows: the keys that the range returns.
 *
 * The walk keeps three numbers apart. It *counts* the keys that exist in the interval. Those that pass the revision filters
 * *match*. It *selects* as many of the matches as the limit requires. A slot is the place of one key in a leaf of the index.
 *
 * For example, take 100 keys, a limit of 10, and a filter. The walk selects the first 10 matches. The 11th match shows that there
 * are `more`. The walk then only counts the remaining keys. It skips that if the caller wants no count, or if the index already
 * knows it. If there is no filter and a count is wanted, no 11th match is needed: the count of 100 shows that there are `more`.
 *
 * A walk reads at a position (`main`, `sub`): it sees all changes up to the change number `sub` of the write at revision `main`.
 */
import { type Key, successor } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { SUB_MAX } from "./key-index.ts";
import { slotVersionAt } from "./leaf-slot.ts";
import type { Position } from "./pins.ts";
import type { Revision } from "./revision.ts";
import type { Leaf } from "./tree-node.ts";
import type { CachedRecord } from "./value-cache.ts";

/** Number of keys in one step of a walk: well under a millisecond of work. */
export const STEP_SLOTS = 2_048;
/** Counting this many unchanged keys takes as long as selecting one key. */
const COUNTED_PER_SLOT = 32;

export type SortOrder = "none" | "ascend" | "descend";
export type SortTarget = "key" | "version" | "create" | "mod" | "value";

/** A RangeRequest with keys as the index has them. A bound of 0 for a revision does not filter. */
export interface RangeQuery {
  readonly key: Key;
  /** Exclusive. Null for the single key `key`, `OPEN_END` for no upper bound. */
  readonly end: Key | null;
  /** 0 or below reads the newest revision. */
  readonly revision: number;
  /** 0 or below means no limit. */
  readonly limit: number;
  readonly countOnly: boolean;
  readonly keysOnly: boolean;
  readonly sortOrder: SortOrder;
  readonly sortTarget: SortTarget;
  readonly minMod: number;
  readonly maxMod: number;
  readonly minCreate: number;
  readonly maxCreate: number;
}

/** The result of a range without its rows. */
export interface RangeSummary {
  readonly kind: "rows";
  /** Number of keys in the interval at the requested revision, regardless of limit and filters. */
  readonly count: number;
  /** Whether there are more rows than the limit. */
  readonly more: boolean;
  /** The first key after the limit, if the caller asked for no count. Null if no key follows, or if the range is counted. */
  readonly next: Key | null;
  /** The current revision of the store, even if an older one was read. */
  readonly revision: Revision;
}

export interface RangeRows extends RangeSummary {
  /** Encoded mvccpb.KeyValue messages. Shared, so they must not be changed. */
  readonly rows: readonly Uint8Array[];
}

/** The requested revision is compacted or in the future. */
export type RevisionError =
  | { readonly kind: "compacted"; readonly compactRevision: number }
  | { readonly kind: "future"; readonly revision: Revision };

export type RangeOutcome = RangeRows | RevisionError;

/** A query without filters and options. */
export function plainQuery(key: Key, end: Key | null, revision = 0, limit = 0): RangeQuery {
  return {
    key,
    end,
    revision,
    limit,
    countOnly: false,
    keysOnly: false,
    sortOrder: "none",
    sortTarget: "key",
    minMod: 0,
    maxMod: 0,
    minCreate: 0,
    maxCreate: 0,
  };
}

function isFiltered(query: RangeQuery): boolean {
  return query.minMod !== 0 || query.maxMod !== 0 || query.minCreate !== 0 || query.maxCreate !== 0;
}

/** Whether the query asks for the whole record of one key, without a filter on revisions. */
export function isGet(query: RangeQuery): boolean {
  return query.end === null && !query.countOnly && !query.keysOnly && !isFiltered(query);
}

/** Whether the index alone has the result, so that no record is read. The rows then contain no lease, as in etcd. */
export function isAnsweredByIndex(query: RangeQuery): boolean {
  return query.keysOnly && query.sortTarget !== "value";
}

/** Whether the result has another order than ascending keys. */
export function needsSorting(query: RangeQuery): boolean {
  return query.sortTarget === "key" ? query.sortOrder === "descend" : true;
}

/** Receives the rows that a walk selects. */
export interface RowTarget {
  /** The key is in a slot of `leaf`, which may change after the call. `cached` is null if the record is not in the cache. */
  select(
    leaf: Leaf,
    slot: number,
    main: number,
    sub: number,
    create: number,
    version: number,
    cached: CachedRecord | null,
  ): void;
}

/**
 * Visits the keys of a query as they were at one position in the history, in steps. If the index can change between two steps,
 * the caller must pin the position, so that no compaction removes it. Each step continues after the last key of the step before.
 */
export class RangeWalk {
  isDone = false;
  readonly #core: Core;
  readonly #query: RangeQuery;
  readonly #main: number;
  readonly #sub: number;
  readonly #isFiltered: boolean;
  /**
   * Whether `more` compares the limit with the number of matches. Otherwise it uses the count of keys, which is possible only if
   * the keys are counted and no filter excludes any.
   */
  readonly #isMoreByMatches: boolean;
  /** Number of rows to select. Further ones are only counted. */
  readonly #selectMax: number;
  /**
   * After this many matches, the walk only counts keys, or stops if it need not count. It is `#selectMax`, plus one if `more`
   * depends on matches: the extra match shows that there are more rows.
   */
  readonly #matchesNeeded: number;
  /** Whether the walk need not count keys, because no count is wanted or the index has it. */
  readonly #skipsCounting: boolean;
  readonly #wantsCount: boolean;
  readonly #revision: Revision;
  #from: Key;
  readonly #end: Key;
  #next: Key | null = null;
  #count = 0;
  #matched = 0;
  readonly #target: RowTarget;

  /** Without `wantsCount`, `count` stays 0, and the walk stops as soon as it knows whether there are more rows than the limit. */
  constructor(
    core: Core,
    query: RangeQuery,
    position: Position,
    target: RowTarget,
    wantsCount: boolean,
  ) {
    this.#target = target;
    this.#core = core;
    this.#query = query;
    this.#main = position.main;
    this.#sub = position.sub;
    this.#wantsCount = wantsCount;
    this.#revision = core.revision;
    this.#from = query.key;
    this.#end = query.end ?? successor(query.key);
    this.#isFiltered = isFiltered(query);
    this.#selectMax = query.countOnly ? 0 : selectMax(query, this.#isFiltered);
    this.#isMoreByMatches = this.#isFiltered || !wantsCount;
    this.#matchesNeeded =
      this.#isMoreByMatches && !query.countOnly ? this.#selectMax + 1 : this.#selectMax;
    // For the newest position, the index knows how many keys an interval has.
    const takesCountFromIndex = wantsCount && query.end !== null && core.isHead(position);
    this.#skipsCounting = !wantsCount || takesCountFromIndex;
    if (takesCountFromIndex) this.#count = core.index.countLive(query.key, this.#end);
  }

  /** The result without its rows. Valid only after the walk has ended. */
  get summary(): RangeSummary {
    const { limit, countOnly } = this.#query;
    const count = this.#count;
    const available = this.#isMoreByMatches ? this.#matched : count;
    const more = limit > 0 && !countOnly && available > limit;
    return { kind: "rows", count, more, next: this.#next, revision: this.#revision };
  }

  /** Visits about `slotsMax` further keys, or more if they are only counted. Returns true when the walk has ended. */
  step(slotsMax: number): boolean {
    this.isDone = true; // Set back below if the step ends before the walk does.
    if (this.#canStopEarly()) return true;
    let cost = 0;
    // The callback gets the slots [from, to) of one leaf at a time, and returns whether to continue with the next leaf.
    this.#core.index.visit(this.#from, this.#end, (leaf, from, to) => {
      let slot = from;
      for (; slot < to && this.#matched < this.#matchesNeeded; slot++) this.#visit(leaf, slot);
      if (this.#canStopEarly()) return false;
      cost += slot - from;
      if (slot < to) cost += this.#countWithoutSelecting(leaf, slot, to);
      if (cost < slotsMax) return true;
      // This step is used up. The next one continues after this leaf.
      this.#from = successor(leaf.keyAt(to - 1));
      this.isDone = false;
      return false;
    });
    return this.isDone;
  }

  #canStopEarly(): boolean {
    return this.#skipsCounting && this.#matched >= this.#matchesNeeded;
  }

  /**
   * Counts the keys in the slots [from, to), and returns the cost in the unit of `slotsMax`. This must be fast, because each page
   * of a list counts all keys after it. So it starts from the number of keys that are live (not deleted) now, and corrects that
   * only for keys that were changed after the position. `mains` has the revision of each key's last change.
   */
  #countWithoutSelecting(leaf: Leaf, from: number, to: number): number {
    const { mains } = leaf;
    const main = this.#main;
    let count = to - from === leaf.count ? leaf.live : leaf.countLive(from, to);
    let changed = 0;
    for (let slot = from; slot < to; slot++) {
      // A key that was last changed before the position is already counted correctly.
      if ((mains[slot] as number) < main) continue;
      changed++;
      if (leaf.isLive(slot)) count--;
      const wasLive =
        this.#sub === SUB_MAX
          ? leaf.isLiveAt(slot, main)
          : slotVersionAt(leaf, slot, main, this.#sub) !== null;
      if (wasLive) count++;
    }
    this.#count += count;
    return changed + (to - from) / COUNTED_PER_SLOT;
  }

  /** Finds the version that the key had at the position. If there is one, counts the key, and may select it. */
  #visit(leaf: Leaf, slot: number): void {
    const main = leaf.mains[slot] as number;
    const sub = leaf.subs[slot] as number;
    if (main < this.#main || (main === this.#main && sub <= this.#sub)) {
      // The key has not changed since the position. So the leaf's own fields apply, and no `Version` object is allocated.
      if (!leaf.isLive(slot)) return;
      const create = leaf.createRevisionAt(slot);
      const isSelected = this.#countKey(leaf, slot, main, create);
      if (!isSelected) return;
      this.#target.select(leaf, slot, main, sub, create, leaf.versionAt(slot), leaf.cachedAt(slot));
      return;
    }
    const old = slotVersionAt(leaf, slot, this.#main, this.#sub);
    if (old === null) return;
    const isOldSelected = this.#countKey(leaf, slot, old.main, old.create);
    if (!isOldSelected) return;
    this.#target.select(leaf, slot, old.main, old.sub, old.create, old.version, null);
  }

  /** Counts a key that exists at the position. Returns whether the key is selected as a row. */
  #countKey(leaf: Leaf, slot: number, mod: number, create: number): boolean {
    if (!this.#skipsCounting) this.#count++;
    if (!this.#passesFilters(mod, create)) return false;
    if (this.#matched++ < this.#selectMax) return true;
    // This is the first match after the limit.
    if (!this.#wantsCount) this.#next = leaf.keyAt(slot);
    return false;
  }

  #passesFilters(mod: number, create: number): boolean {
    if (!this.#isFiltered) return true;
    const { minMod, maxMod, minCreate, maxCreate } = this.#query;
    if (maxMod !== 0 && mod > maxMod) return false;
    if (minMod !== 0 && mod < minMod) return false;
    if (maxCreate !== 0 && create > maxCreate) return false;
    return minCreate === 0 || create >= minCreate;
  }
}

/**
 * Returns the number of rows that are selected before they are sorted and limited:
 * - Without a limit, all rows.
 * - For a result in ascending key order, the limit, because the walk finds the rows in that order.
 * - For any other order, all rows, because any of them may sort first.
 * - As an exception, `limit + 1` for a sort target other than the key, if there is no sort order and no filter. In that case,
 *   etcd sorts only the first `limit + 1` keys, and the result must be the same as etcd's.
 */
function selectMax(query: RangeQuery, filtered: boolean): number {
  const { limit, sortOrder, sortTarget } = query;
  if (limit <= 0) return Number.POSITIVE_INFINITY;
  if (filtered || sortOrder !== "none") {
    const inKeyOrder = sortTarget === "key" && sortOrder !== "descend";
    return inKeyOrder ? limit : Number.POSITIVE_INFINITY;
  }
  return sortTarget === "key" ? limit : limit + 1;
}
