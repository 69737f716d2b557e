/**
 * Finds the names with the greatest total weight among any number of names, in bounded memory. This is the Space-Saving
 * algorithm, except that names are dropped in batches. A new name starts with the weight of the heaviest dropped name, so a name
 * with more than 1/`kept` of all weight is never lost for good.
 */
export class Heaviest<Value> {
  readonly #kept: number;
  readonly #create: () => Value;
  readonly #onDropped: (value: Value) => void;
  readonly #entries = new Map<string, { rank: number; readonly value: Value }>();
  #floor = 0;

  /** Holds up to twice `kept` names. */
  constructor(kept: number, create: () => Value, onDropped: (value: Value) => void) {
    this.#kept = kept;
    this.#create = create;
    this.#onDropped = onDropped;
  }

  /** Adds `weight` to the name, and returns the name's value. The value is newly created if the name was not being kept. */
  add(name: string, weight: number): Value {
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      if (this.#entries.size === 2 * this.#kept) this.#dropLighterHalf();
      entry = { rank: this.#floor, value: this.#create() };
      this.#entries.set(name, entry);
    }
    entry.rank += weight;
    return entry.value;
  }

  *[Symbol.iterator](): Generator<[name: string, value: Value]> {
    for (const [name, { value }] of this.#entries) yield [name, value];
  }

  #dropLighterHalf(): void {
    const lightestFirst = [...this.#entries].toSorted((a, b) => a[1].rank - b[1].rank);
    for (const [name, { rank, value }] of lightestFirst.slice(0, this.#kept)) {
      this.#floor = rank;
      this.#entries.delete(name);
      this.#onDropped(value);
    }
  }
}
