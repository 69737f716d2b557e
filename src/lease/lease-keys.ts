/**
 * The keys of a lease that has had more than one. Each put and each renewal needs permission for all of them, so this class
 * usually answers that question without visiting the keys. Its shortcuts never change the answer.
 */
import { type Key, successor } from "../base/bytes.ts";
import { LARGE_SIZE, LateDeletes } from "./late-deletes.ts";

/** The keys that a user may read or write. They never change: new permissions make a new object. */
export interface PermittedKeys {
  has(key: Key): boolean;
  covers(interval: { readonly from: Key; readonly end: Key }): boolean;
}

export class LeaseKeys {
  readonly #keys = new Set<Key>();
  /** Null until a key is deleted from a large set, because few leases need its memory. */
  #deleted: LateDeletes | null = null;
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

  get size(): number {
    return this.#keys.size - (this.#deleted?.size ?? 0);
  }

  *all(): Generator<Key, void> {
    for (const key of this.#keys) if (this.#deleted?.has(key) !== true) yield key;
  }

  add(key: Key): void {
    this.#keys.add(key);
    this.#deleted?.cancel(key);
    if (key < this.#lowest) this.#lowest = key;
    else if (key > this.#highest) this.#highest = key;
    if (this.#verified?.has(key) === false) this.#verified = null;
  }

  /** The key must be one of the lease's. */
  delete(key: Key): void {
    if (this.#keys.size >= LARGE_SIZE) this.#deleted ??= new LateDeletes(this.#keys);
    if (this.#deleted === null) this.#keys.delete(key);
    else this.#deleted.add(key);
  }

  areAllIn(permitted: PermittedKeys): boolean {
    if (permitted === this.#verified) return true;
    if (permitted.covers({ from: this.#lowest, end: successor(this.#highest) })) return true;
    for (const key of this.#keys) {
      if (!permitted.has(key) && this.#deleted?.has(key) !== true) return false;
    }
    this.#verified = permitted;
    return true;
  }
}
