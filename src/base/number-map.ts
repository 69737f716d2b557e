/**
 * A map from non-negative integers to objects that are soon removed again, such as the open streams of a connection.
 *
 * JavaScript's `Map` is slow for this. It replaces its table after some insertions, and the old table refers to the new one. Once
 * one table has reached V8's old generation, the garbage collector keeps all later tables until its next full collection, with
 * every object that they contained. With a `Map`, the collector would thus copy nearly every request twice.
 */
const SLOTS_MIN = 16;
/** A map that becomes empty shrinks if it has more slots than this. */
const SLOTS_KEPT_MAX = 1024;

export class NumberMap<Value extends object> {
  /** Linear probing: a key is in the first available slot from `key & mask` on, and no slot in between is empty. */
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
      if (this.#size >= this.#values.length >> 1) {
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
    this.#close(slot);
    if (this.#size === 0 && this.#values.length > SLOTS_KEPT_MAX) this.#resize(SLOTS_MIN);
    return true;
  }

  /** The entries in the order of their keys, without those that are added or deleted during the iteration. */
  *entries(): Generator<readonly [number, Value], void> {
    const keys: number[] = [];
    for (const [slot, value] of this.#values.entries())
      if (value !== null) keys.push(this.#keys[slot] as number);
    for (const key of keys.toSorted((a, b) => a - b)) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  /** The values of `entries`. */
  *values(): Generator<Value, void> {
    for (const [, value] of this.entries()) yield value;
  }

  /** The slot of `key`, or the free one in which it would be. */
  #slotOf(key: number): number {
    const values = this.#values;
    const mask = values.length - 1;
    let slot = key & mask;
    while (values[slot] !== null && this.#keys[slot] !== key) slot = (slot + 1) & mask;
    return slot;
  }

  /** Empties the slot `hole`, and moves later entries back if a lookup would otherwise stop at the hole and miss them. */
  #close(hole: number): void {
    const keys = this.#keys;
    const values = this.#values;
    const mask = values.length - 1;
    let free = hole;
    for (let slot = (hole + 1) & mask; values[slot] !== null; slot = (slot + 1) & mask) {
      const key = keys[slot] as number;
      const wanted = key & mask;
      // An entry stays if the slot where its lookup begins lies after the hole. The distances wrap around the end of the table.
      if (((slot - wanted) & mask) < ((slot - free) & mask)) continue;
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
