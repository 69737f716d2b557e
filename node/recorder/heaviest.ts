/**
 * Finds the names with the greatest total weight among any number of names, in bounded memory. `writers.ts` uses it to find the
 * clients and prefixes with the most writes. Each name has a `Value`, in which the caller keeps its own counts.
 *
 * This is the Space-Saving algorithm, except that names are dropped in batches. A new name may have been dropped before, so its
 * weight is only an estimate, which starts at that of the heaviest dropped name. A name with more than 1/`namesKept` of all
 * weight is therefore never lost for good.
 */
export class Heaviest<Value> {
  readonly #namesKept: number;
  readonly #create: () => Value;
  readonly #onDropped: (value: Value) => void;
  readonly #entries = new Map<string, { estimate: number; readonly value: Value }>();
  #heaviestDroppedEstimate = 0;

  /** Holds up to twice `namesKept` names. */
  constructor(namesKept: number, create: () => Value, onDropped: (value: Value) => void) {
    this.#namesKept = namesKept;
    this.#create = create;
    this.#onDropped = onDropped;
  }

  /** Adds `weight` to the name, and returns the name's value. The value is newly created if the name was not being kept. */
  add(name: string, weight: number): Value {
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      if (this.#entries.size === 2 * this.#namesKept) this.#dropLighterHalf();
      entry = { estimate: this.#heaviestDroppedEstimate, value: this.#create() };
      this.#entries.set(name, entry);
    }
    entry.estimate += weight;
    return entry.value;
  }

  *[Symbol.iterator](): Generator<[name: string, value: Value]> {
    for (const [name, { value }] of this.#entries) yield [name, value];
  }

  #dropLighterHalf(): void {
    const lightestFirst = [...this.#entries].toSorted((a, b) => a[1].estimate - b[1].estimate);
    for (const [name, { estimate, value }] of lightestFirst.slice(0, this.#namesKept)) {
      this.#heaviestDroppedEstimate = estimate;
      this.#entries.delete(name);
      this.#onDropped(value);
    }
  }
}
