/**
 * Computes the SHA-256 of a file while the file is being read anyway. The hash keeps up with reads that go from front to back, as
 * those of Quorate's snapshots do. Whatever is left is read at the end.
 */
import type { FileHandle } from "node:fs/promises";
import type { ByteSource } from "./bbolt/pages.ts";
import { readAt } from "./file-bytes.ts";
import { type Sha256, openSha256 } from "../process/sha256.ts";

/** The most bytes that are read only for the hash at a time. A read that is further ahead of the hash does not advance it. */
const READ_BYTES = 1024 * 1024;

export class HashedSource implements ByteSource, Disposable {
  readonly size: number;
  readonly #handle: FileHandle;
  readonly #hash: Sha256;
  readonly #buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  #hashedBytes = 0;

  constructor(handle: FileHandle, size: number) {
    this.#handle = handle;
    this.size = size;
    this.#hash = openSha256(size);
  }

  /** Calls must not overlap. */
  async read(offset: number, length: number, spare?: Buffer): Promise<Buffer> {
    const gapBytes = offset - this.#hashedBytes;
    if (gapBytes > 0 && gapBytes <= READ_BYTES) await this.#readAndHash(gapBytes);
    const bytes = await readAt(this.#handle, offset, length, spare);
    const knownBytes = this.#hashedBytes - offset;
    if (knownBytes >= 0 && knownBytes < length) await this.#add(bytes.subarray(knownBytes));
    return bytes;
  }

  /** Reads the rest, and tells `onRead` the size of each part. */
  async digest(onRead: (bytes: number) => void): Promise<Buffer> {
    while (this.#hashedBytes < this.size) {
      const length = Math.min(READ_BYTES, this.size - this.#hashedBytes);
      await this.#readAndHash(length);
      onRead(length);
    }
    return Buffer.from(await this.#hash.digest());
  }

  [Symbol.dispose](): void {
    this.#hash[Symbol.dispose]();
  }

  async #readAndHash(length: number): Promise<void> {
    const spare = this.#buffer.subarray(0, length);
    await this.#add(await readAt(this.#handle, this.#hashedBytes, length, spare));
  }

  async #add(bytes: Buffer): Promise<void> {
    this.#hashedBytes += bytes.length;
    await this.#hash.update(bytes);
  }
}
