/**
 * Marks a data directory while `quorate snapshot restore` is writing it. If the restore were killed without this mark, the
 * directory would look like that of a new member, and a member would start there without the data.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { QuorateError } from "../../src/base/errors.ts";
import type { DataDir } from "./data-dir.ts";
import { syncDirectoryNow } from "../../src/process/sync-directory.ts";

function markOf({ member }: DataDir): string {
  return join(member, "RESTORING");
}

function isRestoreUnfinished(dataDir: DataDir): boolean {
  return existsSync(markOf(dataDir));
}

/**
 * Returns the directory of the log that an interrupted restore was writing. Any other log does not belong to that restore.
 * Returns "" if the restore had not begun to write a log, and null if no restore was interrupted.
 */
export function unfinishedLog(dataDir: DataDir): string | null {
  if (isRestoreUnfinished(dataDir)) return readFileSync(markOf(dataDir), "utf8");
  return isOnlyPrepared(dataDir) ? "" : null;
}

/** Whether there is nothing but the empty directories and the lock, which are created before the mark. */
function isOnlyPrepared({ root, member, wal, lockPath }: DataDir): boolean {
  if (!existsSync(member)) return false;
  const prepared = new Set([member, wal, lockPath].map((path) => resolve(path)));
  return [root, member, wal]
    .filter((directory) => existsSync(directory))
    .flatMap((directory) => readdirSync(directory).map((name) => resolve(directory, name)))
    .every((path) => prepared.has(path) || basename(path) === "lost+found");
}

/** For each file that marks an unfinished operation: what was interrupted, and how to continue. */
const INTERRUPTED = {
  RESTORING: 'a restore was interrupted: run the same "quorate snapshot restore" again',
  ADOPTING: "the adoption of etcd's data was interrupted: start the member as before",
  REVERTING: 'the return to etcd was interrupted: run the same "quorate revert" again',
} as const;

/** Throws "configuration" if a restore into this directory, or a conversion from or to etcd's files, did not finish. */
export function refuseUnfinishedRestore({ root, member }: DataDir): void {
  for (const [mark, text] of Object.entries(INTERRUPTED)) {
    if (existsSync(join(member, mark)))
      throw new QuorateError("configuration", `${root} is incomplete, because ${text}`);
  }
}

export function beginRestore(dataDir: DataDir): void {
  writeFileSync(markOf(dataDir), resolve(dataDir.wal), { mode: 0o600, flush: true });
  syncDirectoryNow(dataDir.member);
}

export function endRestore(dataDir: DataDir): void {
  rmSync(markOf(dataDir));
  syncDirectoryNow(dataDir.member);
}
