/**
 * Computes the SHA-256 of a file while the file is being read anyway. A window moves through the file and hashes it, and the next
 * window is read meanwhile. It serves the reads that go from front to back, as those of Quorate's snapshots do. Whatever is left
 * is read at the end.
 */
import type { FileHandle } from "node:fs/promises";
import { assert } from "../base/assert.ts";
import type { ByteSource } from "./bbolt/pages.ts";
import { readAt } from "./file-bytes.ts";
import { type Sha256, openSha256 } from "../process/sha256.ts";

/** A read that is further ahead of the window than this size does not move it. */
export const WINDOW_BYTES: number = 1024 * 1024;

export class HashedSource implements ByteSource, Disposable {
  readonly size: number;
  readonly #handle: FileHandle;
  readonly #hash: Sha256;
  /** The last bytes that were hashed, and the offset at which they end. */
  #window: Buffer = Buffer.allocUnsafeSlow(WINDOW_BYTES).subarray(0, 0);
  #hashedBytes = 0;
  #nextWindow: Promise<Buffer>;

  constructor(handle: FileHandle, size: number) {
    this.#handle = handle;
    this.size = size;
    this.#hash = openSha256(size);
    this.#nextWindow = this.#readNext(new ArrayBuffer(WINDOW_BYTES));
  }

  /** Calls must not overlap. */
  async read(
    offset: number,
    length: number,
    bytes: Buffer = Buffer.allocUnsafeSlow(length),
  ): Promise<Buffer> {
    assert(offset + length <= this.size, "a read is within the file");
    const isFarAhead = offset > this.#hashedBytes + WINDOW_BYTES;
    const bytesBehind = Math.max(0, this.#windowFrom - offset);
    let done = isFarAhead ? length : Math.min(length, bytesBehind);
    await readAt(this.#handle, offset, done, bytes);
    while (done < length) {
      if (offset + done >= this.#hashedBytes) await this.#advance();
      else done += this.#window.copy(bytes, done, offset + done - this.#windowFrom);
    }
    return bytes;
  }

  /** Reads the rest, and tells `onRead` the size of each part. */
  async digest(onRead: (bytes: number) => void): Promise<Buffer> {
    while (this.#hashedBytes < this.size) {
      await this.#advance();
      onRead(this.#window.length);
    }
    return Buffer.from(await this.#hash.digest());
  }

  [Symbol.dispose](): void {
    this.#hash[Symbol.dispose]();
  }

  get #windowFrom(): number {
    return this.#hashedBytes - this.#window.length;
  }

  async #advance(): Promise<void> {
    const freed = this.#window.buffer;
    this.#window = await this.#nextWindow;
    this.#hashedBytes += this.#window.length;
    this.#nextWindow = this.#readNext(freed);
    await this.#hash.update(this.#window);
  }

  #readNext(memory: ArrayBufferLike): Promise<Buffer> {
    const length = Math.min(WINDOW_BYTES, this.size - this.#hashedBytes);
    const reading = readAt(this.#handle, this.#hashedBytes, length, Buffer.from(memory, 0, length));
    reading.catch(() => {}); // thrown when it is awaited
    return reading;
  }
}
