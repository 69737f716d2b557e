/**
 * The keys of a lease that has had more than one. Each put and each renewal needs permission for all of them, so this class
 * usually answers that question without visiting the keys. Its shortcuts never change the answer.
 */
import { type Key, successor } from "../base/bytes.ts";

/** The keys that a user may read or write. They never change: new permissions make a new object. */
export interface PermittedKeys {
  has(key: Key): boolean;
  covers(interval: { readonly from: Key; readonly end: Key }): boolean;
}

export class LeaseKeys {
  readonly #keys = new Set<Key>();
  /** The bounds of all keys that were ever added. They decide for users who have the whole interval. */
  #lowest: Key;
  #highest: Key;
  /** Known to include all keys. This decides for a user whose keys are under several prefixes. */
  #verified: PermittedKeys | null = null;

  constructor(first: Key, second: Key) {
    this.#keys.add(first);
    this.#lowest = first;
    this.#highest = first;
    this.add(second);
  }

  get all(): ReadonlySet<Key> {
    return this.#keys;
  }

  add(key: Key): void {
    this.#keys.add(key);
    if (key < this.#lowest) this.#lowest = key;
    else if (key > this.#highest) this.#highest = key;
    if (this.#verified?.has(key) === false) this.#verified = null;
  }

  delete(key: Key): void {
    this.#keys.delete(key);
  }

  areAllIn(permitted: PermittedKeys): boolean {
    if (permitted === this.#verified) return true;
    if (permitted.covers({ from: this.#lowest, end: successor(this.#highest) })) return true;
    for (const key of this.#keys) if (!permitted.has(key)) return false;
    this.#verified = permitted;
    return true;
  }
}
