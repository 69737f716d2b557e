/**
 * Makes file names durable: creating, renaming or deleting a file survives a power cut only after its directory was
 * synced.
 */
import { closeSync, fsyncSync, mkdirSync, openSync, realpathSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { codeOf } from "../base/errors.ts";

export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Like `syncDirectory`, but blocks the thread. For use during the start, when there are no clients yet. */
export function syncDirectoryNow(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

/**
 * Creates a directory and its parents durably, if they do not exist. Unlike Node's recursive `mkdir`, which reports
 * ENOENT for most failures, it throws the actual cause.
 */
export function makeDirectoryNow(path: string): void {
  const parent = dirname(resolve(path));
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    const code = codeOf(error);
    if (code === "EEXIST" && statSync(path).isDirectory()) return;
    if (code !== "ENOENT" || parent === resolve(path)) throw error;
    makeDirectoryNow(parent);
    mkdirSync(path, { mode: 0o700 });
  }
  syncParentNow(path);
}

/** Makes the whole path of a directory durable, which an interrupted `makeDirectoryNow` may have left undone. */
export function syncPathNow(path: string): void {
  const { dev } = statSync(path);
  const hasParentOnSameDevice = (directory: string): boolean =>
    directory !== dirname(directory) && statSync(dirname(directory)).dev === dev;
  // Syncs each parent up to the mount point. The path above that existed before the file system was mounted.
  for (let at = realpathSync(path); hasParentOnSameDevice(at); at = dirname(at)) syncParentNow(at);
}

function syncParentNow(path: string): void {
  try {
    syncDirectoryNow(dirname(resolve(path)));
  } catch (error) {
    // A parent may be searchable but not readable, such as with mode 0711. It then cannot be opened for a sync.
    if (codeOf(error) !== "EACCES") throw error;
  }
}
