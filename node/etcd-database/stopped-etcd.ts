/** The files of an etcd that does not run. Nothing in them is changed. */
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join, resolve } from "node:path";
import { lockDirectory } from "../../src/backend/level.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { Members } from "../../src/state-machine/members.ts";
import { sourceOf } from "./file-bytes.ts";
import { EtcdFile } from "./import.ts";
import { EtcdBucket, MetaKey } from "./layout.ts";
import { isFreshlyRestored, membersAt } from "./members.ts";
import { type EtcdEntry, EtcdLog, walFilesOf } from "./wal.ts";

export interface StoppedEtcd {
  readonly database: EtcdFile;
  readonly log: EtcdLog;
  /** The last entry that the database includes. */
  readonly appliedIndex: number;
  /** The entries after it, committed or not: a cluster's only member commits its whole log when it starts. */
  readonly pending: readonly EtcdEntry[];
  /** After the last entry. */
  readonly members: Members;
  /** Whether no other member can have entries that this one lacks. */
  readonly isComplete: boolean;
}

export interface EtcdPaths {
  readonly database: string;
  readonly wal: string;
  /** A directory to create for the lock. */
  readonly lock: string;
}

/** No etcd can start on the files until `held` is disposed of. Rejects with "configuration" if one runs, or with "corruption". */
export async function openStoppedEtcd(
  paths: EtcdPaths,
  held: AsyncDisposableStack,
): Promise<StoppedEtcd> {
  const files = new Map<string, FileHandle>();
  // They stay open, because closing a file ends this process's lock on it.
  for (const path of walFilesOf(paths.wal).map((name) => join(paths.wal, name)))
    files.set(path, held.use(await open(path)));
  await lockFile([...files.keys()].at(-1) ?? "", paths.lock, held);
  const handle = held.use(await open(paths.database));
  const database = await EtcdFile.open(sourceOf(handle, (await handle.stat()).size));
  const meta = await database.rows(EtcdBucket.meta);
  const index = meta.find(([key]) => key.toString() === MetaKey.consistentIndex)?.[1];
  const appliedIndex = Number(index?.readBigUInt64BE() ?? 0);
  const log = await EtcdLog.read(files, appliedIndex);
  const pending = log.entries.filter((entry) => entry.index > appliedIndex);
  const lastIndex = appliedIndex + pending.length;
  const hasGap = pending.some((entry, at) => entry.index !== appliedIndex + 1 + at);
  if (hasGap || log.commit > lastIndex) {
    throw new QuorateError(
      "corruption",
      `its database ends at entry ${appliedIndex}, and its WAL lacks entries after that`,
    );
  }
  const present = await database.rows(EtcdBucket.members);
  const stored = { present, removed: await database.rows(EtcdBucket.membersRemoved), appliedIndex };
  const members = membersAt(stored, log, lastIndex);
  // The removal of another voter counts only if it is known to be committed.
  const voters = membersAt(stored, log, log.commit)
    .list()
    .filter(({ isLearner }) => !isLearner);
  const isAlone = [...voters, ...members.list()].every(({ id }) => id === log.memberId);
  const isComplete = members.get(log.memberId) !== null && (isAlone || isFreshlyRestored(log));
  return { database, log, appliedIndex, pending, members, isComplete };
}

/** No etcd can start on the WAL until `held` is disposed of. Rejects with "configuration" if one runs. */
export function lockWal(
  { wal, lock }: Omit<EtcdPaths, "database">,
  held: AsyncDisposableStack,
): Promise<void> {
  return lockFile(join(wal, walFilesOf(wal).at(-1) ?? ""), lock, held);
}

/**
 * etcd locks its last WAL file with fcntl, which Node cannot call. LevelDB takes such a lock on the file LOCK in its directory,
 * and follows a link there.
 */
async function lockFile(
  path: string,
  directory: string,
  held: AsyncDisposableStack,
): Promise<void> {
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  remove();
  held.defer(remove);
  mkdirSync(directory, { mode: 0o700 });
  symlinkSync(resolve(path), join(directory, "LOCK"));
  try {
    held.adopt(await lockDirectory(directory), (lock) => lock.close());
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "alreadyExists") throw error;
    throw new QuorateError("configuration", "etcd is running on it. Stop etcd first", error);
  } finally {
    // After a kill, it would soon lead nowhere, and fail kubeadm's copy of the directory.
    rmSync(join(directory, "LOCK"), { force: true });
  }
}
