/**
 * Reads and writes one value file, which holds large records outside LevelDB. Only the process that creates a file appends to it.
 * A finished file is sealed by appending its index. A deleted record is dead, but stays in the file until the live records are
 * rewritten into a new file.
 *
 * A file begins with a random salt, which the index repeats, so that a client's data cannot be mistaken for an index. Each record
 * has a header and a value, and the value is the payload followed by a CRC. `file-index.ts` has the exact format. Methods
 * identify a record by `at`, its number in the file, counted from 0.
 */
import { randomBytes } from "node:crypto";
import { readSync } from "node:fs";
import { copyFile, type FileHandle, open, rename } from "node:fs/promises";
import { dirname } from "node:path";

import { equalBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { QuorateError } from "../../base/errors.ts";
import { type CachedRead, prepareCachedReads, readCached } from "../../process/read-cached.ts";
import { syncDirectory } from "../../process/sync-directory.ts";
import type { BackendRow } from "../backend.ts";
import { isReadError, storageError } from "../level/errors.ts";
import { CRC_BYTES, corruption, crcOf, crcOfKey } from "../record.ts";
import {
  encodeHeader,
  FileIndex,
  HEADER_BYTES,
  indexBytesOf,
  positionOf,
  SALT_BYTES,
  TRAILER_BYTES,
} from "./file-index.ts";
import { FileScan } from "./file-scan.ts";
import { PUT_KEY_BYTES } from "./summary.ts";

/** Size of one read of many records: less than a millisecond of work. */
export const CHUNK_BYTES: number = 512 * 1024;
/** A sync is due after this many bytes. Many small syncs are better than a large one, since each delays the WAL's next write. */
const SYNC_BYTES: number = 512 * 1024;
/** The suffix of a rewritten file's name until the file is complete. */
export const DRAFT = ".draft";

/** Passed to `check` in place of a payload, to make it throw the error for a damaged record. */
const DAMAGED = null;

const scratchKey = Buffer.alloc(PUT_KEY_BYTES);

interface Content {
  readonly salt: Uint8Array;
  readonly index: FileIndex;
  readonly isSealed: boolean;
}

export class ValueFile {
  path: string;
  readonly index: FileIndex;
  /** Whether the file ends with its index. */
  isSealed: boolean;
  /** Size of the records that are known to be deleted. */
  deadBytes = 0;
  /** Whether `deadBytes` includes all deleted records. That number is not stored, so it must be counted again after a start. */
  areDeadBytesCounted = false;
  /** A part of the file was unreadable or damaged, so its live records should move to a new one. */
  isFaulty = false;
  readonly #salt: Uint8Array;
  #handle: FileHandle;
  /** The number of holders that keep the file open: the store, and each read or view (snapshot of the store) that may need it. */
  #holders = 1;
  #unsyncedBytes = 0;

  static async create(path: string): Promise<ValueFile> {
    const handle = await open(path, "wx+", 0o600);
    return new ValueFile(path, handle, {
      salt: randomBytes(SALT_BYTES),
      index: new FileIndex(),
      isSealed: false,
    });
  }

  /** Opens a file of an earlier process, which may have ended at any byte. */
  static async open(path: string): Promise<ValueFile> {
    const handle = await open(path, "r+");
    try {
      const { size } = await handle.stat();
      const salt = Uint8Array.from(await readAt(handle, 0, SALT_BYTES));
      const storedIndex = await readIndex(handle, size, salt);
      const index = storedIndex ?? FileIndex.ofHeaders(await readAt(handle, 0, size));
      return new ValueFile(path, handle, { salt, index, isSealed: storedIndex !== null });
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  private constructor(path: string, handle: FileHandle, { salt, index, isSealed }: Content) {
    this.#salt = salt;
    this.path = path;
    this.#handle = handle;
    this.index = index;
    this.isSealed = isSealed;
    prepareCachedReads(handle.fd);
  }

  /** The size of the file. `index.bytes` is where the records end, and `index.encodedBytes` is the size of the index itself. */
  get bytes(): number {
    return this.index.bytes + (this.isSealed ? this.index.encodedBytes : 0);
  }

  get liveBytes(): number {
    return this.index.bytes - this.deadBytes;
  }

  get isSyncDue(): boolean {
    return this.#unsyncedBytes >= SYNC_BYTES;
  }

  /** Writes whole records with ascending revisions, without a sync. They can be read when this resolves. */
  async append(rows: readonly BackendRow[]): Promise<void> {
    const positions = rows.map(([recordKey]) => positionOf(recordKey));
    const isFirst = this.index.count === 0;
    const parts: Uint8Array[] = isFirst ? [this.#salt] : [];
    for (const [at, position] of positions.entries()) {
      const [, value] = rows[at] as BackendRow;
      parts.push(encodeHeader(position, value.length - CRC_BYTES), value);
    }
    await this.#write(parts, isFirst ? 0 : this.index.bytes);
    for (const [at, position] of positions.entries()) {
      const [, value] = rows[at] as BackendRow;
      this.index.push(position, value.length - CRC_BYTES, crcOf(value));
    }
  }

  async seal(): Promise<void> {
    await this.#write([this.index.encode(this.#salt)], this.index.bytes);
    this.index.resize(this.index.count);
    this.isSealed = true;
  }

  async sync(): Promise<void> {
    this.#unsyncedBytes = 0;
    await this.#handle.datasync();
  }

  /** Whether the file ends with bytes that its index does not describe, such as those of an interrupted write. */
  async hasTrailingBytes(): Promise<boolean> {
    return (await this.#handle.stat()).size > this.bytes;
  }

  /** Durably removes everything after the first `count` records. */
  async cut(count: number): Promise<void> {
    this.index.resize(count);
    this.isSealed = false;
    if ((await this.#handle.stat()).nlink > 1) await this.#unshare();
    await this.#handle.truncate(this.index.bytes);
    await this.sync();
  }

  /** Replaces the file with a private copy, because a copy of the store has a hard link to it and may need all of it. */
  async #unshare(): Promise<void> {
    const draft = `${this.path}${DRAFT}`;
    await copyFile(this.path, draft);
    const shared = this.#handle;
    this.#handle = await open(draft, "r+");
    prepareCachedReads(this.#handle.fd);
    await shared.close();
    await this.sync();
    await rename(draft, this.path);
    await syncDirectory(dirname(this.path));
  }

  /**
   * Fills `into` with the file's bytes, starting at the payload of the record number `at`. Compares no checksum. Throws
   * "corruption" if the file ends too early.
   */
  readSync(at: number, into: Uint8Array): void {
    const from = this.index.offsetOf(at) + HEADER_BYTES;
    let done = 0;
    try {
      while (done < into.length) {
        const bytesRead = readSync(this.#handle.fd, into, done, into.length - done, from + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
    } catch (error) {
      this.#onReadFailed(error);
    }
    if (done < into.length) this.check(at, DAMAGED);
  }

  /** Like `readSync`, but succeeds only if the page cache has all the bytes. */
  readCached(at: number, into: Uint8Array): CachedRead {
    return readCached(this.#handle.fd, into, this.index.offsetOf(at) + HEADER_BYTES);
  }

  /** Like `readSync`, in the thread pool. */
  async read(at: number, into: Uint8Array): Promise<void> {
    await using _ = this.hold();
    const from = this.index.offsetOf(at) + HEADER_BYTES;
    const done = await readInto(this.#handle, from, into).catch(this.#onReadFailed);
    if (done < into.length) this.check(at, DAMAGED);
  }

  /**
   * Throws "corruption" unless `payload` matches the CRC of the record number `at`. A caller that already knows that the record
   * is damaged passes null, which always throws.
   */
  check(at: number, payload: Uint8Array | null): void {
    const recordKey = this.index.keyAt(at, scratchKey);
    if (payload !== null && crc32(payload, crcOfKey(recordKey)) === this.index.crcs[at]) return;
    throw corruption(recordKey, `${this.path} is damaged at offset ${this.index.offsetOf(at)}`);
  }

  /** Returns the values of the records with these ascending numbers, from one read. The caller must check their CRCs. */
  async readValues(numbers: readonly number[]): Promise<Uint8Array[]> {
    const { index } = this;
    const origin = index.offsetOf(numbers[0] as number);
    const bytes = await this.#readRecords(numbers[0] as number, (numbers.at(-1) as number) + 1);
    return numbers.map((at) =>
      bytes.subarray(index.offsetOf(at) + HEADER_BYTES - origin, index.offsetOf(at + 1) - origin),
    );
  }

  /** Compares every byte of the file with its checksum or with the index in memory. Yields the size of each part. */
  async *verify(): AsyncGenerator<number, void> {
    const { index, isSealed } = this;
    const { count } = index;
    using scan = this.beginScan();
    // Each round reads and checks the records [from, end), which take about `CHUNK_BYTES`.
    for (let from = 0, end = 0; from < count; from = end) {
      const origin = index.offsetOf(from);
      scan.reach(origin);
      while (end < count && index.offsetOf(end) - origin < CHUNK_BYTES) end++;
      const bytes = await this.#readRecords(from, end);
      for (let at = from; at < end; at++) {
        const record = bytes.subarray(index.offsetOf(at) - origin, index.offsetOf(at + 1) - origin);
        const header = encodeHeader(index.positionAt(at), index.sizeOf(at));
        const matchesIndex =
          equalBytes(record.subarray(0, HEADER_BYTES), header) && crcOf(record) === index.crcs[at];
        this.check(at, matchesIndex ? record.subarray(HEADER_BYTES, -CRC_BYTES) : DAMAGED);
      }
      yield bytes.length;
    }
    if (!equalBytes(await readAt(this.#handle, 0, SALT_BYTES), this.#salt))
      throw this.#damaged("its salt has changed");
    if (!isSealed) return;
    const stored = await readAt(this.#handle, index.bytes, index.encodedBytes);
    if (!equalBytes(stored, index.encode(this.#salt))) throw this.#damaged("its index has changed");
  }

  /** Prepares for reading most of the records in their order. The caller must `hold` the file until the result is disposed. */
  beginScan(): FileScan {
    return new FileScan(this.#handle, this.bytes);
  }

  /** Keeps the file open, even if it is deleted, until the result is disposed. */
  hold(): AsyncDisposable {
    this.#holders++;
    return { [Symbol.asyncDispose]: async () => this.release() };
  }

  /** Removes one holder. The file is closed when the last holder is gone. */
  async release(): Promise<void> {
    if (--this.#holders === 0) await this.#handle.close();
  }

  async #readRecords(from: number, end: number): Promise<Buffer> {
    await using _ = this.hold();
    const origin = this.index.offsetOf(from);
    const size = this.index.offsetOf(end) - origin;
    const bytes = await readAt(this.#handle, origin, size).catch(this.#onReadFailed);
    if (bytes.length < size) throw this.#damaged("it is shorter than its records");
    return bytes;
  }

  readonly #onReadFailed = (error: unknown): never => {
    if (isReadError(error)) this.isFaulty = true;
    throw storageError(`read ${this.path}`, error);
  };

  #damaged(how: string): QuorateError {
    return new QuorateError("corruption", `${this.path} is damaged: ${how}`);
  }

  async #write(parts: readonly Uint8Array[], offset: number): Promise<void> {
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    this.#unsyncedBytes += size;
    let { bytesWritten: done } = await this.#handle.writev(parts, offset);
    // A short write does not report its cause. Writing the rest either succeeds or throws that error.
    while (done < size) {
      const all = Buffer.concat(parts);
      done += (await this.#handle.write(all, done, size - done, offset + done)).bytesWritten;
    }
  }
}

/** Reads the index at the end of a file. Returns null unless it is valid and describes everything before it. */
async function readIndex(
  handle: FileHandle,
  size: number,
  salt: Uint8Array,
): Promise<FileIndex | null> {
  if (size < TRAILER_BYTES) return null;
  const indexBytes = indexBytesOf(await readAt(handle, size - TRAILER_BYTES, TRAILER_BYTES), salt);
  if (indexBytes === 0 || indexBytes > size) return null;
  const index = FileIndex.decode(await readAt(handle, size - indexBytes, indexBytes));
  return index?.bytes === size - indexBytes ? index : null;
}

/** Reads `size` bytes at `offset`, or fewer if the file ends before that. */
async function readAt(handle: FileHandle, offset: number, size: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(size);
  return bytes.subarray(0, await readInto(handle, offset, bytes));
}

/** Fills `into` with the bytes at `offset`. Resolves to their number, which is smaller if the file ends first. */
async function readInto(handle: FileHandle, offset: number, into: Uint8Array): Promise<number> {
  let done = 0;
  while (done < into.length) {
    const { bytesRead } = await handle.read(into, done, into.length - done, offset + done);
    if (bytesRead === 0) break;
    done += bytesRead;
  }
  return done;
}
