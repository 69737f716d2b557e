/**
 * Implements an object store for backups in a directory, such as a mounted PersistentVolumeClaim. An object is written to a
 * temporary file, its draft, which is then synced and renamed. So an object is never incomplete. Only the backup that owns an
 * object may replace it. Files do not record an owner, so the owner is recognized by the folder, whose name ends with the
 * backup's uid.
 *
 * A key is a path relative to the root, and so is a `folderKey`. A `path` or a `folder` includes the root.
 */
import { randomBytes } from "node:crypto";
import { type Dirent, createReadStream } from "node:fs";
import { type FileHandle, mkdir, opendir, readdir, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { codeOf } from "../base/errors.ts";
import { replaceFile } from "../process/replace-file.ts";
import {
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  StoreError,
  type StoreErrorKind,
  checkKey,
  nullIfNotFound,
} from "./store.ts";
import { chunksOf } from "./chunks.ts";
import { syncDirectory } from "../process/sync-directory.ts";

const READ_BYTES = 1024 * 1024;
const DRAFT_SUFFIX = ".part";
/** Only root can read this folder of a new volume. Kubernetes does not change that for a pod that mounts the volume read-only. */
const FSCK_FOLDER = "lost+found";

export class ClaimStore implements ObjectStore {
  readonly #root: string;
  /**
   * The folders from which the drafts of earlier processes were removed. That is done only once, because later drafts may belong
   * to uploads that this process is still running.
   */
  readonly #cleaned = new Set<string>();

  /** `root` is the existing directory where the PersistentVolumeClaim is mounted. */
  constructor(root: string) {
    this.#root = root;
  }

  uri(key: string): string {
    return `file://${join(this.#root, key)}`;
  }

  async probe(): Promise<void> {
    await withStoreErrors(this.#root, () => readdir(this.#root));
  }

  async put(key: string, body: AsyncIterable<Uint8Array>, options: PutOptions): Promise<number> {
    checkKey(key);
    const { owner, signal } = options;
    const path = join(this.#root, key);
    const folder = dirname(path);
    const isOwn = basename(folder).endsWith(owner);
    if (!isOwn && (await this.head(key)) !== null)
      throw new StoreError("conflict", `${this.uri(key)} exists and belongs to another backup`);
    await withStoreErrors(folder, () => this.#prepareFolder(folder));
    const draft = join(
      folder,
      `.${basename(path)}.${randomBytes(6).toString("hex")}${DRAFT_SUFFIX}`,
    );
    let copying: Promise<number> | undefined;
    const write = (file: FileHandle): Promise<number> =>
      (copying = writeAll(file, draft, body, signal));
    try {
      return await withStoreErrors(path, () => replaceFile(path, write, { draft, mode: 0o640 }));
    } catch (thrown) {
      // Every error has become a `StoreError` by now, but an error of `body` must reach the caller unchanged. If the copy has
      // failed, awaiting it again throws the original error.
      await copying;
      throw thrown;
    }
  }

  async *get(key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    checkKey(key);
    const path = join(this.#root, key);
    yield* chunksOf(createReadStream(path, { highWaterMark: READ_BYTES }), async (next) => {
      throwIfAborted(path, signal);
      return await withStoreErrors(path, next);
    });
  }

  async head(key: string): Promise<ObjectInfo | null> {
    checkKey(key);
    const path = join(this.#root, key);
    try {
      const { size, mtime } = await withStoreErrors(path, () => stat(path));
      return { key, bytes: size, owner: null, modifiedMs: mtime.getTime() };
    } catch (error) {
      return nullIfNotFound(error);
    }
  }

  async *list(prefix: string, signal: AbortSignal): AsyncGenerator<ObjectInfo, void, undefined> {
    // The folders that are still to be read. The root has the key "".
    const pending: string[] = [""];
    for (let folderKey = pending.pop(); folderKey !== undefined; folderKey = pending.pop()) {
      for (const entry of await this.#entries(folderKey)) {
        throwIfAborted(this.#root, signal);
        const key = folderKey === "" ? entry.name : `${folderKey}/${entry.name}`;
        if (key === FSCK_FOLDER) continue;
        // Enter a folder only if it contains the prefix or lies below it.
        if (entry.isDirectory()) {
          if (`${key}/`.startsWith(prefix) || prefix.startsWith(`${key}/`)) pending.push(key);
        } else if (key.startsWith(prefix) && !entry.name.endsWith(DRAFT_SUFFIX)) {
          const found = await this.head(key);
          if (found !== null) yield found;
        }
      }
    }
  }

  async delete(key: string): Promise<void> {
    checkKey(key);
    const path = join(this.#root, key);
    await withStoreErrors(path, () => rm(path, { force: true }));
    // If that was the folder's last object, remove the folder too, with any drafts that interrupted uploads have left in it.
    const folder = dirname(path);
    if (folder === this.#root || (await withStoreErrors(folder, () => this.#hasContent(folder))))
      return;
    await withStoreErrors(folder, async () => {
      const folderKey = dirname(key);
      for (const { name } of await this.#entries(folderKey))
        if (name.endsWith(DRAFT_SUFFIX)) await rm(join(folder, name), { force: true });
      // In the meantime, the folder may have been removed, or have received a new object.
      await rmdir(folder).catch((error: unknown) => {
        if (codeOf(error) !== "ENOENT" && codeOf(error) !== "ENOTEMPTY") throw error;
      });
    });
  }

  close(): void {}

  /** Creates the folder and its parents durably, and removes the drafts of interrupted uploads. */
  async #prepareFolder(folder: string): Promise<void> {
    const topmostCreated = await mkdir(folder, { recursive: true, mode: 0o750 });
    // Sync the parent of each new folder, from the bottom up. If `a` and `a/b` are new, that is `a` and then the root.
    let path = folder;
    while (topmostCreated !== undefined && path.length >= topmostCreated.length) {
      path = dirname(path);
      await syncDirectory(path);
    }
    if (this.#cleaned.has(folder)) return;
    this.#cleaned.add(folder);
    for (const name of await readdir(folder))
      if (name.endsWith(DRAFT_SUFFIX)) await rm(join(folder, name), { force: true });
  }

  /** Whether a folder has anything other than drafts. Reads no more of it than necessary. */
  async #hasContent(folder: string): Promise<boolean> {
    try {
      for await (const { name } of await opendir(folder))
        if (!name.endsWith(DRAFT_SUFFIX)) return true;
      return false;
    } catch (thrown) {
      if (codeOf(thrown) === "ENOENT") return false;
      throw thrown;
    }
  }

  /** Lists a folder. A missing one counts as empty, except for the root. */
  async #entries(folderKey: string): Promise<Dirent[]> {
    const path = join(this.#root, folderKey);
    try {
      return await withStoreErrors(path, () => readdir(path, { withFileTypes: true }));
    } catch (error) {
      if (error instanceof StoreError && error.kind === "notFound" && folderKey !== "") return [];
      throw error;
    }
  }
}

async function writeAll(
  file: FileHandle,
  path: string,
  body: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<number> {
  let bytes = 0;
  for await (const chunk of body) {
    throwIfAborted(path, signal);
    await withStoreErrors(path, () => file.appendFile(chunk));
    bytes += chunk.length;
  }
  throwIfAborted(path, signal);
  return bytes;
}

function throwIfAborted(path: string, signal: AbortSignal): void {
  if (signal.aborted) throw new StoreError("aborted", `${path}: aborted`, signal.reason);
}

const ERROR_KINDS: Readonly<Record<string, StoreErrorKind>> = {
  EACCES: "denied",
  EPERM: "denied",
  EROFS: "denied",
  ENOENT: "notFound",
  ENOTDIR: "notFound",
  ENOSPC: "full",
  EDQUOT: "full",
  ESTALE: "unreachable",
  ENOTCONN: "unreachable",
  ETIMEDOUT: "unreachable",
};

/** Runs `work`, and converts its error to a `StoreError` that names `path`. */
async function withStoreErrors<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    if (thrown instanceof StoreError) throw thrown;
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    throw new StoreError(
      ERROR_KINDS[codeOf(thrown) ?? ""] ?? "failed",
      `${path}: ${reason}`,
      thrown,
    );
  }
}
