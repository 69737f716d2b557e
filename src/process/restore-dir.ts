/** Names and deletes work directories, in which a restore builds the data that will replace a data directory. */
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";

/** The path of a work directory without its last part, which is the restore's nonce. */
export function workDirPrefix(dataDir: string): string {
  return `${dataDir}.restore-`;
}

/** Like `workDirPrefix`, for the directory in which a restore sets the previous data aside. */
export function previousDirPrefix(dataDir: string): string {
  return `${dataDir}.before-`;
}

/** Returns the nonce of the restore that has set this directory aside, or null for anything else, such as `member.before-…`. */
export function nonceOfPreviousDir(path: string): string | null {
  return /(?<!\/member)\.before-([^/]+)$/.exec(path)?.[1] ?? null;
}

/** Deletes the work directories of all restores, and resolves with their paths. Previous data that were moved aside stay. */
export async function deleteWorkDirs(dataDir: string): Promise<string[]> {
  const prefix = workDirPrefix(resolve(dataDir));
  const paths = (await readdir(dirname(prefix)))
    .filter((name) => name.startsWith(basename(prefix)))
    .map((name) => join(dirname(prefix), name));
  // The remains of an interrupted deletion have the longer names. They are deleted first, because they would block the rename.
  for (const path of paths.toSorted((a, b) => b.length - a.length)) {
    // The directory is renamed first, so that a restore Job that is still running cannot find half-deleted data.
    const deleted = path.replace(/(\.deleted)?$/, ".deleted");
    await rename(path, deleted);
    await rm(deleted, { recursive: true, force: true, maxRetries: 3 });
  }
  return paths;
}
