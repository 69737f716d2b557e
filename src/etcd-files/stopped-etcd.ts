/**
 * Reads the files of a stopped etcd without changing them, so that Quorate can adopt its data directory. etcd's state is in up to
 * three places:
 *
 * - The database has the result of all entries up to its applied index.
 * - The WAL has the entries, including those after that index.
 * - Up to etcd 3.5, the last snapshot file has the v2 store. That is a tree with the members, and with the keys of the v2 API.
 */
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { lockDirectory } from "../backend/level.ts";
import { QuorateError } from "../base/errors.ts";
import type { BoltRow } from "./bbolt/pages.ts";
import type { Members } from "../state-machine/members.ts";
import { sourceOf } from "./file-bytes.ts";
import { EtcdFile } from "./import.ts";
import { EtcdBucket, MetaKey } from "./layout.ts";
import { isFreshlyRestored, membersAt } from "./members.ts";
import { readV2Store, type V2Store } from "./snap-file.ts";
import { v2KeysOf } from "./v2-keys.ts";
import { EntryType, type EtcdEntry, EtcdLog, walFilesOf } from "./wal.ts";

export interface StoppedEtcd {
  readonly database: EtcdFile;
  readonly log: EtcdLog;
  /** The last entry that the database includes. */
  readonly appliedIndex: number;
  /** The entries after `appliedIndex`, committed or not: a cluster's only member commits its whole log when it starts. */
  readonly pending: readonly EtcdEntry[];
  /** The members after the last entry. */
  readonly members: Members;
  /**
   * Whether this member is certain to have every entry that any other member has, so that adopting its directory loses nothing.
   */
  readonly isComplete: boolean;
  /** The keys of the v2 API, which are not in the database. */
  readonly v2Keys: readonly string[];
}

export interface EtcdPaths {
  readonly database: string;
  readonly wal: string;
  /** A temporary directory that `lockFile` creates, and removes again. */
  readonly lock: string;
}

/**
 * Locks and reads etcd's files. No etcd can start on them until `cleanup` is disposed of. Rejects with "configuration" if etcd is
 * running, and with "corruption" if the files are damaged.
 */
export async function openStoppedEtcd(
  paths: EtcdPaths,
  cleanup: AsyncDisposableStack,
): Promise<StoppedEtcd> {
  const walFiles = await openAndLockWal(paths, cleanup);
  const handle = cleanup.use(await open(paths.database));
  const database = await EtcdFile.open(sourceOf(handle, (await handle.stat()).size));
  const meta = await database.rows(EtcdBucket.meta);
  const appliedIndex = appliedIndexOf(meta);
  const log = await EtcdLog.read(walFiles, appliedIndex);
  const pending = pendingEntriesOf(log, appliedIndex);
  const lastIndex = appliedIndex + pending.length;
  const present = await database.rows(EtcdBucket.members);
  const storedMembers = {
    present,
    removed: await database.rows(EtcdBucket.membersRemoved),
    appliedIndex,
  };
  // Only etcd 3.6 and later write a storage version. Those releases no longer have the v2 store.
  const isEtcd36OrLater = meta.some(([key]) => key.toString() === MetaKey.storageVersion);
  const v2 = isEtcd36OrLater ? null : v2StoreOf(dirname(paths.database), log);
  const members = membersAt(storedMembers, log, v2, lastIndex);
  const committedMembers = membersAt(storedMembers, log, v2, log.commit);
  const isComplete = hasEveryEntry(log, members, committedMembers);
  const v2Keys = isEtcd36OrLater ? [] : findV2Keys(v2, log);
  return { database, log, appliedIndex, pending, members, isComplete, v2Keys };
}

/**
 * Opens the WAL's files, locks the last one, and returns them by path. They stay open until `cleanup` is disposed of, because a
 * process loses its fcntl lock on a file as soon as it closes any descriptor of that file.
 */
async function openAndLockWal(
  paths: EtcdPaths,
  cleanup: AsyncDisposableStack,
): Promise<Map<string, FileHandle>> {
  const files = new Map<string, FileHandle>();
  for (const path of walFilesOf(paths.wal).map((name) => join(paths.wal, name)))
    files.set(path, cleanup.use(await open(path)));
  const lastWalFile = [...files.keys()].at(-1) ?? "";
  await lockFile(lastWalFile, paths.lock, cleanup);
  return files;
}

/**
 * Whether the owner of `log` is certain to have every entry that any other member has. It must be a voter, and one of these must
 * hold:
 *
 * - It is the only member after the last entry, and there was no other voter at the commit index either. The second check is
 *   needed because an entry that removes another voter may not be committed. That voter may then have entries that `log` lacks.
 * - The log is as `etcdutl snapshot restore` wrote it. After a restore, all members have the same entries until one of them
 *   writes a new one.
 */
function hasEveryEntry(log: EtcdLog, lastMembers: Members, committedMembers: Members): boolean {
  const committedVoters = committedMembers.list().filter(({ isLearner }) => !isLearner);
  const isAlone = [...committedVoters, ...lastMembers.list()].every(
    ({ id }) => id === log.memberId,
  );
  const isVoter = lastMembers.get(log.memberId)?.isLearner === false;
  return isVoter && (isAlone || isFreshlyRestored(log));
}

/** Returns the keys of the v2 API. The v2 store may be old, so the later requests in the WAL are searched too. */
function findV2Keys(v2: V2Store | null, log: EtcdLog): readonly string[] {
  const laterRequests = log.entries
    .filter((entry) => entry.type === EntryType.normal && entry.index > (v2?.index ?? 0))
    .map(({ data }) => data);
  return v2KeysOf(v2?.values.keys() ?? [], laterRequests);
}

/** Returns the entries after `appliedIndex`. Throws "corruption" if they have a gap, or end before the commit index. */
function pendingEntriesOf(log: EtcdLog, appliedIndex: number): readonly EtcdEntry[] {
  const pending = log.entries.filter((entry) => entry.index > appliedIndex);
  const lastIndex = appliedIndex + pending.length;
  const hasGap = pending.some((entry, at) => entry.index !== appliedIndex + 1 + at);
  if (hasGap || log.commit > lastIndex) {
    throw new QuorateError(
      "corruption",
      `its database ends at entry ${appliedIndex}, and its WAL lacks entries after that`,
    );
  }
  return pending;
}

/**
 * Returns the v2 store with which etcd up to 3.5 would start. The result is:
 *
 * - the content of the snapshot file, if there is one;
 * - an empty store, if there is none but the WAL has all entries from the first one on;
 * - null otherwise. etcd could not start on such a directory.
 */
function v2StoreOf(directory: string, log: EtcdLog): V2Store | null {
  const isFromStart = log.hasAllEntries && log.entries[0]?.index === 1;
  const empty = isFromStart ? { index: 0, values: new Map<string, string>() } : null;
  return readV2Store(directory, log.snapshots) ?? empty;
}

/** Whether an etcd has applied an entry to this database. Rejects with "corruption" if that is unknown. */
export async function isUsedDatabase(path: string): Promise<boolean> {
  await using handle = await open(path);
  const { size } = await handle.stat();
  if (size === 0) return false;
  const database = await EtcdFile.open(sourceOf(handle, size));
  return appliedIndexOf(await database.rows(EtcdBucket.meta)) > 0;
}

function appliedIndexOf(meta: readonly BoltRow[]): number {
  const index = meta.find(([key]) => key.toString() === MetaKey.consistentIndex)?.[1];
  return Number(index?.readBigUInt64BE() ?? 0);
}

/** Keeps etcd from starting on the WAL until `cleanup` is disposed of. Rejects with "configuration" if etcd is running. */
export function lockWal(
  { wal, lock }: Omit<EtcdPaths, "database">,
  cleanup: AsyncDisposableStack,
): Promise<void> {
  return lockFile(join(wal, walFilesOf(wal).at(-1) ?? ""), lock, cleanup);
}

/**
 * Takes the lock that etcd takes on its last WAL file. etcd uses fcntl, which Node cannot call. LevelDB takes the same kind of
 * lock on the file LOCK in its directory, so LOCK is created as a symbolic link to the WAL file.
 */
async function lockFile(
  path: string,
  directory: string,
  cleanup: AsyncDisposableStack,
): Promise<void> {
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  remove();
  cleanup.defer(remove);
  mkdirSync(directory, { mode: 0o700 });
  symlinkSync(resolve(path), join(directory, "LOCK"));
  try {
    cleanup.adopt(await lockDirectory(directory), (lock) => lock.close());
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "alreadyExists") throw error;
    throw new QuorateError("configuration", "etcd is running on it. Stop etcd first", error);
  } finally {
    // If the process were killed, the link would soon dangle, and kubeadm's copy of the directory would fail on it.
    rmSync(join(directory, "LOCK"), { force: true });
  }
}
