/**
 * Keeps the exact size of the current versions under a prefix, without counting them again. One walk adds up the keys in order. A
 * write adjusts the sum if the walk has already passed its key. Otherwise, the walk will find the key later.
 */
import { type Key, prefixEnd } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { measureKeys } from "./key-sizes.ts";
import { OPEN_END } from "./tree-node.ts";

export class PrefixSize {
  readonly #core: Core;
  readonly #prefix: Key;
  /** Where the walk continues; null once it has ended. */
  #next: Key | null;
  #bytes = 0;

  constructor(core: Core, prefix: Key) {
    this.#core = core;
    this.#prefix = prefix;
    this.#next = prefix;
  }

  get isExact(): boolean {
    return this.#next === null;
  }

  /** The size of the keys that the walk has passed. It is a lower bound until `isExact`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Walks the remaining keys; see `measureKeys`. May be called again after a failure, but not while an earlier call runs. */
  async count(pause: () => Promise<void>): Promise<void> {
    if (this.#next === null) return;
    const query = {
      from: this.#next,
      end: prefixEnd(this.#prefix) ?? OPEN_END,
      // An empty interval of revisions, because the number of writes to each key is not needed here.
      writes: { after: Infinity, upTo: Infinity },
      visit: (_key: Key, liveBytes: number): void => void (this.#bytes += liveBytes),
    };
    await measureKeys(this.#core, query, (next) => {
      this.#next = next;
      return pause();
    });
  }

  /**
   * Adjusts the sum for a write to a key that the walk has passed. For other keys, `addedBytes` may be wrong, since the index can
   * lack their sizes. That does no harm: such writes are ignored, and the walk counts those keys later.
   */
  onWrite(key: Key, addedBytes: number): void {
    if (key.startsWith(this.#prefix) && (this.#next === null || key < this.#next))
      this.#bytes += addedBytes;
  }
}
