/** Moves files within a file system. After a crash, each file is either in its old place or in its new one. */
import { existsSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { makeDirectoryNow, syncDirectoryNow } from "../../../src/process/sync-directory.ts";

/** Moves the entries of `from` that `isMoved` selects into `to`, which is created if there are any. Can be repeated. */
export function moveFiles(from: string, to: string, isMoved: (name: string) => boolean): void {
  const names = existsSync(from) ? readdirSync(from).filter(isMoved) : [];
  if (names.length > 0) makeDirectoryNow(to);
  for (const name of names) renameSync(join(from, name), join(to, name));
  // Sync even if nothing was left to move, because an earlier attempt may have crashed between its moves and its syncs.
  for (const directory of [to, from]) if (existsSync(directory)) syncDirectoryNow(directory);
}
