/** Allocates many small buffers from larger slabs. A slab stays in memory as long as any of its buffers. */
export class SlabAllocator {
  readonly #slabBytes: number;
  #slab: Buffer | null = null;
  #used = 0;

  /** Callers should copy a small buffer that they keep for long, because it keeps its whole slab in memory. */
  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes;
  }

  /** Returns uninitialized bytes. */
  take(size: number): Buffer {
    const max = this.#slabBytes;
    if (size > max >> 3) return Buffer.allocUnsafeSlow(size);
    if (this.#slab === null || this.#used + size > max) {
      this.#slab = Buffer.allocUnsafeSlow(max);
      this.#used = 0;
    }
    const from = this.#used;
    this.#used += size;
    return this.#slab.subarray(from, this.#used);
  }
}
