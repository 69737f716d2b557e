/**
 * Keeps a marker file, `member/RESTORING`, in a data directory while `quorate snapshot restore` is writing it. Without the file,
 * the directory of a killed restore would look like that of a new member, and a member would start there without the data. The
 * file contains the path of the WAL directory that the restore writes.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import type { DataDir } from "./data-dir.ts";
import { syncDirectoryNow } from "../../../src/process/sync-directory.ts";

function markerPath({ member }: DataDir): string {
  return join(member, "RESTORING");
}

function isRestoreUnfinished(dataDir: DataDir): boolean {
  return existsSync(markerPath(dataDir));
}

/**
 * Returns the WAL directory that an interrupted restore was writing. A WAL in any other directory does not belong to that
 * restore. Returns "" if the restore had not begun to write a WAL, and null if no restore was interrupted.
 */
export function unfinishedRestoreWalDir(dataDir: DataDir): string | null {
  if (isRestoreUnfinished(dataDir)) return readFileSync(markerPath(dataDir), "utf8");
  return isOnlyPrepared(dataDir) ? "" : null;
}

/** Whether there is nothing but the empty directories and the lock, which are created before the marker file. */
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
  for (const [markerName, text] of Object.entries(INTERRUPTED)) {
    if (existsSync(join(member, markerName)))
      throw new QuorateError("configuration", `${root} is incomplete, because ${text}`);
  }
}

export function beginRestore(dataDir: DataDir): void {
  writeFileSync(markerPath(dataDir), resolve(dataDir.wal), { mode: 0o600, flush: true });
  syncDirectoryNow(dataDir.member);
}

export function endRestore(dataDir: DataDir): void {
  rmSync(markerPath(dataDir));
  syncDirectoryNow(dataDir.member);
}
