/**
 * Delays the deletion of a few keys from a large Map or Set, because they may soon be added again, as a lock's key is.
 *
 * V8 keeps a deleted entry in its hash chain until it rebuilds the table, which is the rarer the larger the table is. Adding the
 * key again walks that chain. So a key that keeps coming and going would cost time in proportion to the number of all keys.
 */
import type { Key } from "../base/bytes.ts";

/** A collection with fewer keys is rebuilt often enough. */
export const LARGE_SIZE = 1_024;
/** These two bound the memory that deleted keys keep. */
const PENDING_MAX = 64;
const KEY_BYTES_MAX = 1_024;

interface Collection {
  readonly size: number;
  delete(key: Key): unknown;
}

export class LateDeletes {
  readonly #collection: Collection;
  /** The keys that count as deleted, but are still in the collection. */
  readonly #pending = new Set<Key>();

  constructor(collection: Collection) {
    this.#collection = collection;
  }

  get size(): number {
    return this.#pending.size;
  }

  has(key: Key): boolean {
    return this.#pending.has(key);
  }

  /** Deletes the key now or later. It must be in the collection, and not be pending. */
  add(key: Key): void {
    const isLarge = this.#collection.size >= LARGE_SIZE;
    if (this.#pending.size >= (isLarge ? PENDING_MAX : 1)) {
      for (const each of this.#pending) this.#collection.delete(each);
      this.#pending.clear();
    }
    if (isLarge && key.length <= KEY_BYTES_MAX) this.#pending.add(key);
    else this.#collection.delete(key);
  }

  /** Must be called when a key is added to the collection again. */
  cancel(key: Key): void {
    this.#pending.delete(key);
  }
}
