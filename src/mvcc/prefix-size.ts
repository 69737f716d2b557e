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

  /** A lower bound until it is exact. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Walks the keys that are left. It can be called again after it has failed, but not while it runs. See `measureKeys`. */
  async count(pause: () => Promise<void>): Promise<void> {
    if (this.#next === null) return;
    const query = {
      from: this.#next,
      end: prefixEnd(this.#prefix) ?? OPEN_END,
      writes: { after: Infinity, upTo: Infinity },
      visit: (_key: Key, liveBytes: number): void => void (this.#bytes += liveBytes),
    };
    await measureKeys(this.#core, query, (next) => {
      this.#next = next;
      return pause();
    });
  }

  /** `addedBytes` may be wrong for a key that the walk has not passed, since the index can lack its size. */
  onWrite(key: Key, addedBytes: number): void {
    if (key.startsWith(this.#prefix) && (this.#next === null || key < this.#next))
      this.#bytes += addedBytes;
  }
}
