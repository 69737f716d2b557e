/**
 * Reads a snapshot file, which is an etcd database followed by its SHA-256 checksum. A database that was copied from etcd's data
 * directory has no checksum.
 */
import type { FileHandle } from "node:fs/promises";
import { QuorateError } from "../base/errors.ts";
import type { ProgressMonitor } from "../base/progress.ts";
import { readAt, sourceOf } from "./file-bytes.ts";
import { EtcdFile } from "./import.ts";
import { HashedSource } from "./hashed-source.ts";
import { DIGEST_BYTES, endsWithDigest } from "./snapshot-digest.ts";

export class SnapshotFile {
  readonly path: string;
  readonly database: EtcdFile;
  readonly #handle: FileHandle;
  readonly #databaseBytes: number;
  readonly #hasDigest: boolean;

  /** Takes over `handle`, and closes it after an error. Rejects with "corruption" if the file is not a database. */
  static async from(path: string, handle: FileHandle): Promise<SnapshotFile> {
    try {
      const { size } = await handle.stat();
      const hasDigest = endsWithDigest(size);
      const databaseBytes = hasDigest ? size - DIGEST_BYTES : size;
      const database = await EtcdFile.open(sourceOf(handle, databaseBytes));
      return new SnapshotFile(path, handle, database, databaseBytes, hasDigest);
    } catch (error) {
      await handle.close();
      throw withPathInMessage(path, error);
    }
  }

  private constructor(
    path: string,
    handle: FileHandle,
    database: EtcdFile,
    databaseBytes: number,
    hasDigest: boolean,
  ) {
    this.path = path;
    this.#handle = handle;
    this.database = database;
    this.#databaseBytes = databaseBytes;
    this.#hasDigest = hasDigest;
  }

  get databaseBytes(): number {
    return this.#databaseBytes;
  }

  /**
   * Resolves with the SHA-256 of the database. `policy` says how to treat the checksum at the end of the file. Rejects with
   * "corruption" if that checksum differs and is not `ignored`, and with "configuration" if it is missing but `required`.
   */
  async checkDigest(monitor: ProgressMonitor, policy: "required" | "ignored"): Promise<Buffer> {
    const expected = policy === "required" ? await this.storedDigest() : null;
    using progress = monitor.begin("comparing the checksum", this.#databaseBytes);
    using source = new HashedSource(this.#handle, this.#databaseBytes);
    return this.#compare(await source.digest((bytes) => progress.add(bytes)), expected);
  }

  /** Like `use`, but also compares the checksum if the file has one, without reading the file again for that. */
  async useChecking<T>(work: (database: EtcdFile) => Promise<T>, signal: AbortSignal): Promise<T> {
    if (!this.#hasDigest) return await this.use(work);
    const expected = await this.storedDigest();
    using source = new HashedSource(this.#handle, this.#databaseBytes);
    const check = async (): Promise<Buffer> =>
      this.#compare(await source.digest(() => signal.throwIfAborted()), expected);
    const result = await this.use(async () => work(await EtcdFile.open(source))).catch(
      async (error: unknown) => {
        // A wrong checksum explains any other damage.
        if (["corruption", "configuration"].includes(QuorateError.from(error).code)) await check();
        throw error;
      },
    );
    await check();
    return result;
  }

  /** Resolves with the checksum at the end of the file. Rejects with "configuration" if there is none. */
  async storedDigest(): Promise<Buffer> {
    if (this.#hasDigest) return await readAt(this.#handle, this.#databaseBytes, DIGEST_BYTES);
    throw new QuorateError(
      "configuration",
      `${this.path} has no checksum at its end: it is truncated, or was copied from a data directory, in which case add --skip-hash-check`,
    );
  }

  #compare(digest: Buffer, expected: Buffer | null): Buffer {
    if (expected === null || digest.equals(expected)) return digest;
    throw new QuorateError(
      "corruption",
      `${this.path} does not match the checksum at its end: it was modified or truncated`,
    );
  }

  /** Calls `work`, and adds the file's path to its errors. */
  async use<T>(work: (database: EtcdFile) => Promise<T>): Promise<T> {
    try {
      return await work(this.database);
    } catch (error) {
      throw withPathInMessage(this.path, error);
    }
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }
}

export function withPathInMessage(path: string, error: unknown): unknown {
  if (!(error instanceof QuorateError) || error.message.startsWith(path)) return error;
  return new QuorateError(error.code, `${path}: ${error.message}`, error);
}
