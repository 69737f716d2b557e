/**
 * The placeholder is a directory with a note at `member/snap/db`, where etcd has its database.
 *
 * Start scripts that were written for etcd look for that path, and remove the member or erase its data if it is missing. So it
 * exists wherever a member has data. It is not a regular file, because a script would then copy it as a backup without an error.
 * etcd cannot open it, and so fails to start.
 *
 * `snap` is the path of the directory `member/snap`, or of a draft of it.
 */
import { existsSync, readdirSync, rmdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { makeDirectoryNow } from "../../../src/process/sync-directory.ts";

/** The note also keeps tar and rsync from replacing the directory with a file, as they would if it were empty. */
const NOTE_NAME = "NOT-A-BACKUP";
const NOTE_PATH = join("db", NOTE_NAME);
const NOTE = `This directory stands where etcd has its database, and holds no data. It tells scripts that the member has data,
and keeps etcd from starting.
To take a backup, run: etcdctl snapshot save FILE
To go back to etcd with the current data, stop Quorate and run: quorate revert --data-dir=DIR [--wal-dir=DIR]
`;

/** Whether `snap` has a database of etcd, rather than the placeholder or nothing. */
export function hasEtcdDatabase(snap: string): boolean {
  const path = join(snap, "db");
  return existsSync(path) && !statSync(path).isDirectory();
}

export function hasPlaceholder(snap: string): boolean {
  return existsSync(join(snap, NOTE_PATH));
}

export function isPlaceholderNote(path: string): boolean {
  return path.endsWith(join("/snap", NOTE_PATH));
}

/** Throws "configuration" if `path`, which a user has given as a snapshot, is the placeholder or a copy of it. */
export function refusePlaceholder(path: string): void {
  if (!existsSync(join(path, NOTE_NAME))) return;
  throw new QuorateError(
    "configuration",
    `${path} is only Quorate's placeholder for etcd's database, and holds no data: take backups with 'snapshot save'. 'snapshot restore' also takes the data directory itself`,
  );
}

/** Creates the placeholder, or completes it. The note is not synced, because a start replaces a missing one. */
export function writePlaceholder(snap: string): void {
  makeDirectoryNow(join(snap, "db"));
  writeFileSync(join(snap, NOTE_PATH), NOTE, { mode: 0o600 });
}

/** Deletes the placeholder and `snap`, but nothing else that is in them. */
export function dropPlaceholder(snap: string): void {
  if (!hasPlaceholder(snap)) return;
  rmSync(join(snap, NOTE_PATH));
  for (const path of [join(snap, "db"), snap]) if (readdirSync(path).length === 0) rmdirSync(path);
}
