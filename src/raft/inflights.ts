/**
 * A sliding window over messages that are not yet acknowledged. Each has the index of its last entry and a size in bytes. The
 * leader has one for each peer, to limit the appends in flight. The log has one to limit the entries that are being applied.
 */
import { assert } from "../base/assert.ts";
import type { Index } from "./types.ts";

export class Inflights {
  readonly #countMax: number;
  readonly #bytesMax: number;
  /** Ring buffers with the last index and the size of each message. Their length is a power of two, and grows on demand. */
  #indexes: number[] = [0];
  #sizes: number[] = [0];
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(countMax: number, bytesMax: number) {
    assert(countMax > 0, "a window holds at least one message");
    assert(bytesMax > 0, "a window holds at least one byte");
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether nothing more may be sent. One message may exceed the byte limit: otherwise a larger one could never be sent. */
  get full(): boolean {
    return this.#count === this.#countMax || this.#bytes >= this.#bytesMax;
  }

  /** Adds a message whose last entry is `last`. The window must not be full, and `last` must not decrease. */
  add(last: Index, bytes: number): void {
    assert(!this.full, "nothing is sent beyond the window");
    if (this.#count === this.#indexes.length) this.#grow();
    const at = (this.#start + this.#count) & (this.#indexes.length - 1);
    this.#indexes[at] = last;
    this.#sizes[at] = bytes;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Removes the messages whose last index is at or below `index`. */
  release(index: Index): void {
    const mask = this.#indexes.length - 1;
    while (this.#count > 0 && (this.#indexes[this.#start] ?? 0) <= index) {
      this.#bytes -= this.#sizes[this.#start] ?? 0;
      this.#start = (this.#start + 1) & mask;
      this.#count--;
    }
    assert(this.#bytes >= 0, "a window never holds less than nothing");
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  #grow(): void {
    const oldLength = this.#indexes.length;
    const indexes: number[] = [];
    const sizes: number[] = [];
    for (let at = 0; at < oldLength * 2; at++) {
      const from = (this.#start + at) & (oldLength - 1);
      indexes.push(at < oldLength ? (this.#indexes[from] ?? 0) : 0);
      sizes.push(at < oldLength ? (this.#sizes[from] ?? 0) : 0);
    }
    this.#indexes = indexes;
    this.#sizes = sizes;
    this.#start = 0;
  }
}
