/**
 * Keeps the exact size of the current versions under a prefix, for the size limits of prefixes
 * (node/server/rpc/write/prefix-limits.ts). The keys are added up only once, by a walk in key order that pauses to let writes
 * through. A write adjusts the sum if the walk has already passed its key. Otherwise, the walk will find the key later.
 */
import { type Key, prefixEnd } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { measureKeys } from "./key-sizes.ts";
import { OPEN_END } from "./tree-node.ts";

export class PrefixSize {
  readonly #core: Core;
  readonly #prefix: Key;
  /** Where the walk continues; null once it has ended. */
  #nextKey: Key | null;
  #bytes = 0;

  constructor(core: Core, prefix: Key) {
    this.#core = core;
    this.#prefix = prefix;
    this.#nextKey = prefix;
  }

  get isExact(): boolean {
    return this.#nextKey === null;
  }

  /** The size of the keys that the walk has passed. It is a lower bound until `isExact`. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Walks the remaining keys in slices, and awaits `pause` after each slice. May be called again after a failure, but not while
   * an earlier call runs.
   */
  async count(pause: () => Promise<void>): Promise<void> {
    if (this.#nextKey === null) return;
    const query = {
      from: this.#nextKey,
      end: prefixEnd(this.#prefix) ?? OPEN_END,
      // An empty interval of revisions, because the number of writes to each key is not needed here.
      writes: { after: Infinity, upTo: Infinity },
      visit: (_key: Key, liveBytes: number): void => void (this.#bytes += liveBytes),
    };
    await measureKeys(this.#core, query, (next) => {
      this.#nextKey = next;
      return pause();
    });
  }

  /**
   * Adjusts the sum for a write to a key that the walk has passed, and ignores other writes. `addedBytes` is reliable only for
   * such keys: the index can lack the old size of a key until the walk has read it.
   */
  onWrite(key: Key, addedBytes: number): void {
    if (key.startsWith(this.#prefix) && (this.#nextKey === null || key < this.#nextKey))
      this.#bytes += addedBytes;
  }
}
