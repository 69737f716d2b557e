/**
 * A hash map from non-negative integers to objects that are soon removed again, such as the open streams of a connection.
 *
 * JavaScript's `Map` is slow for this, because it keeps removed objects from being collected early:
 * - After some insertions, a `Map` replaces its internal table, and the discarded table refers to the new one.
 * - Once a table has reached V8's old generation, it counts as alive until the next full collection. So do all later tables, and
 *   every object that they contained.
 * - The collector thus copies nearly every request twice, as it does with any young object that survives.
 *
 * This map changes its table in place, and replaces it only to change its size.
 */
const SLOTS_MIN = 16;
/** A map that becomes empty shrinks if it has more slots than this. */
const SLOTS_KEPT_MAX = 1024;
/** 2^32 divided by the golden ratio. */
const GOLDEN_RATIO = 0x9e3779b9;

export class NumberMap<Value extends object> {
  /**
   * The table, as two parallel arrays whose length is a power of two. A slot is empty if its value is null. A key belongs in its
   * home slot (`homeOf`). If that is taken, the key goes into the next empty slot (linear probing). So a lookup can stop at the
   * first empty slot.
   */
  #keys: Float64Array = new Float64Array(SLOTS_MIN);
  #values: (Value | null)[] = Array.from<null>({ length: SLOTS_MIN }).fill(null);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: number): Value | undefined {
    return this.#values[this.#slotOf(key)] ?? undefined;
  }

  has(key: number): boolean {
    return this.#values[this.#slotOf(key)] !== null;
  }

  set(key: number, value: Value): void {
    let slot = this.#slotOf(key);
    if (this.#values[slot] === null) {
      const isHalfFull = this.#size >= this.#values.length >> 1;
      if (isHalfFull) {
        this.#resize(this.#values.length * 2);
        slot = this.#slotOf(key);
      }
      this.#size++;
      this.#keys[slot] = key;
    }
    this.#values[slot] = value;
  }

  /** Returns whether the key was there. */
  delete(key: number): boolean {
    const slot = this.#slotOf(key);
    if (this.#values[slot] === null) return false;
    this.#size--;
    this.#emptySlot(slot);
    if (this.#size === 0 && this.#values.length > SLOTS_KEPT_MAX) this.#resize(SLOTS_MIN);
    return true;
  }

  /**
   * The entries in the order of their keys, without those that are added or deleted during the iteration. `isWanted` selects them
   * before the iteration begins, so that the others need not be sorted.
   */
  *entries(isWanted?: (value: Value) => boolean): Generator<readonly [number, Value], void> {
    const keys: number[] = [];
    this.#values.forEach((value, slot) => {
      if (value !== null && isWanted?.(value) !== false) keys.push(this.#keys[slot] as number);
    });
    for (const key of keys.toSorted((a, b) => a - b)) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  /** The values of `entries`. */
  *values(isWanted?: (value: Value) => boolean): Generator<Value, void> {
    for (const [, value] of this.entries(isWanted)) yield value;
  }

  /** The slot of `key`, or the free one in which it would be. */
  #slotOf(key: number): number {
    const values = this.#values;
    const mask = values.length - 1;
    let slot = homeOf(key, mask);
    while (values[slot] !== null && this.#keys[slot] !== key) slot = (slot + 1) & mask;
    return slot;
  }

  /** Empties the slot `hole`, and moves later entries back if a lookup would otherwise stop at the hole and miss them. */
  #emptySlot(hole: number): void {
    const keys = this.#keys;
    const values = this.#values;
    const mask = values.length - 1;
    let free = hole;
    for (let slot = (hole + 1) & mask; values[slot] !== null; slot = (slot + 1) & mask) {
      const key = keys[slot] as number;
      const home = homeOf(key, mask);
      // An entry stays if its home lies after the free slot, because its lookup never passes that slot. Both distances are
      // measured back from `slot`, and wrap around the end of the table.
      if (((slot - home) & mask) < ((slot - free) & mask)) continue;
      keys[free] = key;
      values[free] = values[slot] as Value;
      free = slot;
    }
    values[free] = null;
  }

  #resize(slots: number): void {
    const keys = this.#keys;
    const values = this.#values;
    this.#keys = new Float64Array(slots);
    this.#values = Array.from<null>({ length: slots }).fill(null);
    for (let from = 0; from < values.length; from++) {
      const value = values[from] as Value | null;
      if (value === null) continue;
      const key = keys[from] as number;
      const slot = this.#slotOf(key);
      this.#keys[slot] = key;
      this.#values[slot] = value;
    }
  }
}

/**
 * Spreads consecutive keys evenly over the table (Fibonacci hashing). In neighboring slots, they would form one long run, which
 * each deletion would have to search to its end.
 */
function homeOf(key: number, mask: number): number {
  return Math.imul(key, GOLDEN_RATIO) >>> Math.clz32(mask);
}
