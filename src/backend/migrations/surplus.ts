/**
 * Finds the records that a bucket should not have, so that `heal.ts` can delete them. In a store that an earlier release wrote,
 * LevelDB may have brought deleted records back. Only the bucket's totals reveal such surplus records.
 *
 * A bucket's totals are the records' count, their size, and a digest, whose two halves of 32 bits are `low` and `high`. The
 * totals are sums, and what one record adds to them is its share. So the shares of the surplus records add up to the difference
 * between the actual and the expected totals.
 *
 * To find N surplus records, the search tries each set of N - 1 records, and looks up the last record by the share that remains.
 * A record is identified by its place: 0 for the first one that was added, 1 for the second, and so on.
 */
import type { BucketTotals } from "../record.ts";

/** Sets that are tried in one search: a few seconds of work. */
const TRIES_MAX = 2 ** 24;
/**
 * Each try in effect compares a share with all records, and this limits the product of tries and records. With a digest of 64
 * bits, a wrong set then matches in fewer than one of 65,536 searches.
 */
const COMPARISONS_MAX = 2 ** 48;

/** The share of one record, or the sum of several shares. */
type Sums = Pick<BucketTotals, "count" | "bytes" | "low" | "high">;

export class SurplusSearch {
  readonly #surplus: Sums;
  /** The share of each record, indexed by its place. */
  readonly #bytes: Uint32Array;
  readonly #lows: Uint32Array;
  readonly #highs: Uint32Array;
  /**
   * A hash table that finds places by `low`. The places in one slot form a chain: `#heads[slot]` is the place that was added
   * last, and `#links[place]` is the one that was added before it. -1 ends a chain.
   */
  readonly #heads: Int32Array;
  readonly #links: Int32Array;
  readonly #suspects: number[] = [];
  #count = 0;

  /** `found` must count more records than `expected`. */
  constructor(found: BucketTotals, expected: BucketTotals) {
    this.#surplus = minus(found, expected);
    this.#bytes = new Uint32Array(found.count);
    this.#lows = new Uint32Array(found.count);
    this.#highs = new Uint32Array(found.count);
    this.#heads = new Int32Array(found.count).fill(-1);
    this.#links = new Int32Array(found.count);
  }

  /**
   * Must be called for each record that was found, with the totals of that record alone. `isSuspect` marks a record that is
   * likely to be surplus. `find` tries the sets of suspects first, because the sets of all records may be too many.
   */
  add({ bytes, low, high }: BucketTotals, isSuspect: boolean): void {
    const place = this.#count++;
    this.#bytes[place] = bytes;
    this.#lows[place] = low;
    this.#highs[place] = high;
    const slot = low % this.#heads.length;
    this.#links[place] = this.#heads[slot] as number;
    this.#heads[slot] = place;
    if (isSuspect) this.#suspects.push(place);
  }

  /** Returns the places of the surplus records, or null if no set of records matches or there are too many sets to try. */
  find(): number[] | null {
    // The second search takes all places. `#links` serves only as an array of the right length.
    return this.#search(this.#suspects) ?? this.#search(this.#links.map((_, place) => place));
  }

  /** Looks for a set of which all records but one are in `pool`. */
  #search(pool: ArrayLike<number>): number[] | null {
    const triesMax = Math.min(TRIES_MAX, COMPARISONS_MAX / this.#count);
    // `sets` is the number of ways to choose `size` records from the pool.
    for (let size = 1, sets = 1; size < this.#surplus.count; size++) {
      sets *= (pool.length - size + 1) / size;
      if (sets > triesMax) return null;
    }
    return this.#completeSet([], this.#surplus, pool, 0);
  }

  /**
   * Extends `chosen` with records whose shares add up to `missing`, and returns the whole set, or null if there is none. All but
   * the last of them come from `pool`, from the position `from` on.
   */
  #completeSet(
    chosen: number[],
    missing: Sums,
    pool: ArrayLike<number>,
    from: number,
  ): number[] | null {
    if (missing.count === 1) return this.#lookUpLast(chosen, missing);
    for (let at = from; at < pool.length; at++) {
      const place = pool[at] as number;
      chosen.push(place);
      const found = this.#completeSet(chosen, minus(missing, this.#shareOf(place)), pool, at + 1);
      if (found !== null) return found;
      chosen.pop();
    }
    return null;
  }

  /** Returns `chosen` and one more record whose share is exactly `missing`, or null if there is no such record. */
  #lookUpLast(chosen: readonly number[], missing: Sums): number[] | null {
    const head = this.#heads[missing.low % this.#heads.length] as number;
    for (let place = head; place >= 0; place = this.#links[place] as number) {
      const { bytes, low, high } = minus(missing, this.#shareOf(place));
      if (bytes === 0 && low === 0 && high === 0 && !chosen.includes(place))
        return [...chosen, place];
    }
    return null;
  }

  #shareOf(place: number): Sums {
    return {
      count: 1,
      bytes: this.#bytes[place] as number,
      low: this.#lows[place] as number,
      high: this.#highs[place] as number,
    };
  }
}

function minus(a: Sums, b: Sums): Sums {
  return {
    count: a.count - b.count,
    bytes: a.bytes - b.bytes,
    low: (a.low - b.low) >>> 0,
    high: (a.high - b.high) >>> 0,
  };
}
