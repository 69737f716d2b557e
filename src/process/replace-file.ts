/** Replaces a file so that a crash or a power cut leaves its old or its new content: a draft is written, synced, and renamed. */
import { closeSync, fsyncSync, openSync, renameSync, writeFileSync } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf } from "../base/errors.ts";
import { syncDirectory, syncDirectoryNow } from "./sync-directory.ts";

export interface ReplaceOptions {
  /** Where the new content is written first, in the same directory. Calls with the same draft must not overlap. */
  readonly draft?: string;
  readonly mode?: number;
  /**
   * Skips the sync of the directory, so a power cut may bring back the old content.
   *
   * A caller that ignores errors must set this. If the sync of a directory fails, changes to other files' names in it may be lost
   * too, and the kernel reports the failure only once. That caller would swallow the only report.
   */
  readonly isAdvisory?: boolean;
}

const OWNER_ONLY = 0o600;
/**
 * The errors of a directory that can never be synced, which `replaceFile` ignores. A user may choose a directory that is writable
 * but not readable, or a file system that cannot sync directories.
 */
const CANNOT_SYNC: ReadonlySet<string | null> = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP"]);

/**
 * Replaces the file with what `write` writes, and resolves with its result. A failure deletes the draft: the disk may be full.
 */
export async function replaceFile<T>(
  path: string,
  write: (file: FileHandle) => Promise<T>,
  { draft = draftOf(path), mode = OWNER_ONLY, isAdvisory = false }: ReplaceOptions = {},
): Promise<T> {
  const file = await open(draft, "w", mode);
  let result: T;
  try {
    try {
      result = await write(file);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {});
    throw error;
  }
  if (isAdvisory) return result;
  await syncDirectory(dirname(path)).catch((error: unknown) => {
    if (!CANNOT_SYNC.has(codeOf(error))) throw error;
  });
  return result;
}

/** Like `replaceFile`, but blocks the thread. A failure may leave the draft, which the next call overwrites. */
export function replaceFileNow(path: string, text: string): void {
  writeDraftNow(path, text);
  adoptDraftNow(path);
}

/** Writes and syncs the draft. This is the half of `replaceFileNow` that needs space on the disk. */
export function writeDraftNow(path: string, text: string): void {
  const file = openSync(draftOf(path), "w", OWNER_ONLY);
  try {
    writeFileSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Replaces the file with the draft that `writeDraftNow` has written. This is the other half of `replaceFileNow`. */
export function adoptDraftNow(path: string): void {
  renameSync(draftOf(path), path);
  syncDirectoryNow(dirname(path));
}

function draftOf(path: string): string {
  return `${path}.new`;
}
