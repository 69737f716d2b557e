/**
 * A member may start on a machine where etcd ran with the same settings. This file finds the data that etcd has left, so that the
 * member does not hide it, and keeps etcd from starting on data that Quorate has taken over. Quorate takes it over in two ways:
 *
 * - In an adoption, Quorate converts etcd's data directory in place (adopt.ts).
 * - In a migration, the user has restored etcd's data into `<data-dir>/quorate`, and etcd's outdated files remain beside it.
 *
 * ```
 * <data-dir>/member/snap/    etcd's database `db`, and its snapshots. Quorate has a placeholder there (placeholder.ts)
 * <data-dir>/member/wal/     etcd's WAL, unless --wal-dir puts it elsewhere. Quorate's files there have other names
 * ```
 */
import { existsSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { codeOf, QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { syncDirectoryNow } from "../../../src/process/sync-directory.ts";
import type { Config } from "../../base/config/config.ts";
import { ETCD_WAL_ENTRY, walFilesOf } from "../../../src/etcd-files/wal.ts";
import { DataDir, entriesOf, mayBeData } from "../../replica/storage/data-dir.ts";
import { isDiskFull } from "../../replica/storage/disk-error.ts";
import {
  hasEtcdDatabase,
  hasPlaceholder,
  writePlaceholder,
} from "../../replica/storage/placeholder.ts";
import { moveFiles } from "./move-files.ts";
import { TooEarlyError } from "../../replica/storage/too-early.ts";

/**
 * The subdirectory of etcd's data directory into which users have migrated. Release 0.1.0 (commit 743dfa22), which had no
 * adoption, told them to use this name.
 */
const MIGRATED_DIR = "quorate";
/**
 * The blocker is a directory in etcd's WAL directory that is named like the last possible WAL file. etcd opens every WAL file, so
 * it fails to start while the blocker exists. Quorate ignores directories there.
 */
export const ETCD_BLOCKER = "ffffffffffffffff-ffffffffffffffff.wal";
/** The name of the temporary directory that a member needs while it locks etcd's WAL (stopped-etcd.ts). */
export const ETCD_LOCK = "ETCD-LOCK";
/** etcd's files are kept in numbered directories, such as `kept-etcd.1`. */
export const KEPT_ETCD = "kept-etcd";

/** Returns the path of etcd's database. */
export function databaseOf(dataDir: DataDir): string {
  return join(dataDir.snapPath, "db");
}

/**
 * Returns whether the member must adopt the directory before it starts. Throws "configuration" if starting would hide etcd's data
 * or Quorate's. The first case that applies decides:
 *
 * | The directory has                      | Result                                            |
 * | -------------------------------------- | ------------------------------------------------- |
 * | an interrupted adoption                | true, or throws if the adoption cannot continue   |
 * | an interrupted conversion back to etcd | false                                             |
 * | Quorate's data                         | false, or throws if it also has etcd's data       |
 * | no data                                | false                                             |
 * | etcd's data, which was migrated        | throws, because Quorate's newer data is elsewhere |
 * | etcd's database and WAL                | true                                              |
 * | only one of the two                    | throws                                            |
 */
export function needsAdoption(dataDir: DataDir): boolean {
  const { root, member, wal } = dataDir;
  const [hasDatabase, hasWal] = [hasEtcdDatabase(dataDir.snapPath), hasEtcdWal(wal)];
  // `ADOPTING` exists during an adoption, and names the directory in which etcd's files are kept.
  const keptName = dataDir.readText("ADOPTING")?.trim();
  if (keptName !== undefined) {
    // The adoption can start over from etcd's WAL, or only has to finish if it has already moved etcd's database aside.
    if (hasWal || existsSync(join(member, keptName))) return true;
    // --wal-dir has probably changed. Starting over would delete any log in this WAL directory, which may be another member's.
    throw new TooEarlyError(
      `the adoption of ${root} was interrupted, and ${wal} has no WAL: set --wal-dir as it was for etcd`,
    );
  }
  // A conversion back to etcd was interrupted. Opening the member reports what to do.
  if (dataDir.readText("REVERTING") !== null) return false;
  // Each of these shows that Quorate has data here. It writes `RUNS` at every start.
  if (dataDir.hasMember || dataDir.readText("RUNS") !== null || dataDir.hasLog) {
    refuseTwoStores(dataDir);
    return false;
  }
  if (!hasDatabase && !hasWal) return false;
  // No adoption or conversion is in progress here, so a blocker can only come from `blockMigratedEtcd`.
  const wasMigrated =
    existsSync(join(root, MIGRATED_DIR, "member")) || existsSync(join(wal, ETCD_BLOCKER));
  if (wasMigrated) {
    const hasSeparateWal = hasWal && wal !== join(member, "wal");
    const walDir = hasSeparateWal ? ` --wal-dir=${join(wal, MIGRATED_DIR)}` : "";
    throw refusal(
      `${root} holds etcd's data, which was migrated earlier: start this member with --data-dir=${join(root, MIGRATED_DIR)}${walDir}. To serve etcd's data instead, move ${join(root, MIGRATED_DIR)} elsewhere, and delete ${join(wal, ETCD_BLOCKER)} if it exists`,
    );
  }
  if (hasDatabase && hasWal) return true;
  // The disk with the other half may not be mounted yet.
  throw new TooEarlyError(
    hasWal
      ? `${wal} holds etcd's WAL, but ${databaseOf(dataDir)} is missing: set --data-dir as it was for etcd. To start with an empty store, specify new directories`
      : `${root} holds etcd's database, but ${wal} has no WAL: set --wal-dir as it was for etcd. If there is no WAL, run "quorate snapshot restore ${databaseOf(dataDir)} --skip-hash-check" with a new --data-dir. If etcd has never served here, delete ${member}`,
  );
}

/**
 * Checks a directory that has Quorate's data. Throws "configuration" if etcd's data was copied into it, or etcd has served there.
 */
export function refuseTwoStores(dataDir: DataDir): void {
  if (hasEtcdStore(dataDir)) throw twoStoresError(dataDir);
}

function hasEtcdStore({ member, wal, snapPath }: DataDir): boolean {
  // An etcd that fails on a directory without the placeholder leaves an empty database, but no WAL.
  return hasEtcdDatabase(snapPath) && [wal, join(member, "wal")].some(hasEtcdWal);
}

/** Whether `snap` has a database to which etcd has applied an entry, or one of which that cannot be determined. */
export async function hasUsedDatabase(dataDir: DataDir): Promise<boolean> {
  if (!hasEtcdDatabase(dataDir.snapPath)) return false;
  const { isUsedDatabase } = await import("../../../src/etcd-files/stopped-etcd.ts");
  return await isUsedDatabase(databaseOf(dataDir)).catch(() => true);
}

/**
 * Gives a directory that has Quorate's data the placeholder, if it lacks one. A database of etcd in that place is set aside, or
 * deleted if it is empty. A member can serve without the placeholder, so a lack of space or permission causes only a warning.
 */
export async function ensurePlaceholder(dataDir: DataDir, logger: Logger): Promise<void> {
  const { member, snapPath } = dataDir;
  // Only a person can choose between two stores.
  if (hasEtcdStore(dataDir)) return;
  try {
    if (hasPlaceholder(snapPath)) return warnOfCopiedFile(dataDir, logger);
    if (await hasUsedDatabase(dataDir)) {
      const kept = join(member, freeName(dataDir, KEPT_ETCD));
      renameSync(snapPath, kept);
      logger.warn({ kept }, "set aside a database of etcd that this member does not use");
    } else if (hasEtcdDatabase(snapPath)) rmSync(databaseOf(dataDir));
    // Up to 0.5.0, an adoption left a note with the name `snap`.
    else if (statSync(snapPath, { throwIfNoEntry: false })?.isFile() === true) rmSync(snapPath);
    writePlaceholder(snapPath);
  } catch (error) {
    if (!isDiskFull(error) && !["EACCES", "EPERM"].includes(codeOf(error) ?? "")) throw error;
    logger.warn(
      { path: databaseOf(dataDir), reason: QuorateError.from(error).message },
      "could not create the placeholder for etcd's database, so a start script may take this member for an empty one",
    );
  }
}

/** `cp FILE member/snap/db` replaces etcd's database. Here it succeeds too, but only puts the file into the placeholder. */
function warnOfCopiedFile(dataDir: DataDir, logger: Logger): void {
  const copied = entriesOf(databaseOf(dataDir)).find(mayBeData);
  if (copied === undefined) return;
  logger.warn(
    { path: join(copied.parentPath, copied.name) },
    "ignoring a file that was copied to member/snap/db, and serving the previous data: to restore a snapshot, use 'snapshot restore'",
  );
}

/** Returns the error for a directory that has the data of both etcd and Quorate. */
export function twoStoresError(dataDir: DataDir): QuorateError {
  return refusal(
    `${dataDir.root} holds data of both etcd and Quorate, which may differ. To serve Quorate's, move ${dataDir.snapPath} elsewhere. To serve etcd's, move only that directory and etcd's WAL files (*-*.wal) into a new data directory`,
  );
}

/**
 * Called before a new member is created. Looks for a member's data in the other directories that etcd may have used:
 * `ETCD_DATA_DIR`, which a flag or a configuration file may have overridden, and etcd's default, `NAME.etcd`.
 *
 * If there is such data, this only warns if the user has chosen the new member's directory. Otherwise it throws "configuration",
 * because clients would unexpectedly find an empty store.
 */
export function checkOtherDirectories(config: Config, envDataDir: string, logger: Logger): void {
  const { dataDir, name, isDataDirGiven } = config;
  const etcdDataDir = [envDataDir, `${name}.etcd`].find(
    (each) => each !== "" && resolve(each) !== resolve(dataDir) && mayHaveMember(each),
  );
  if (etcdDataDir === undefined) return;
  if (!isDataDirGiven)
    throw refusal(
      `${etcdDataDir} holds a member's data, but no setting points to it: set --data-dir=${etcdDataDir} to serve that data, or specify a new directory for an empty store`,
    );
  const fields = { dataDir, etcdDataDir };
  logger.warn(fields, "starting without etcd's data, since --data-dir names another directory");
}

/** Creates the blocker, so that etcd fails to start on this WAL. This takes one step, and changes none of etcd's files. */
export function blockEtcd(wal: string): void {
  mkdirSync(join(wal, ETCD_BLOCKER), { recursive: true, mode: 0o700 });
  syncDirectoryNow(wal);
}

export function unblockEtcd(wal: string): void {
  rmSync(join(wal, ETCD_BLOCKER), { recursive: true, force: true });
  syncDirectoryNow(wal);
}

/** Moves etcd's files in `wal` into its subdirectory `keptName`. The blocker is named like such a file, but stays. */
export function moveEtcdWalAside(wal: string, keptName: string): void {
  moveFiles(wal, join(wal, keptName), (name) => name !== ETCD_BLOCKER && ETCD_WAL_ENTRY.test(name));
}

/**
 * If the member serves migrated data from DIR/quorate, creates the blocker, so that etcd cannot serve its older data in DIR.
 * Never throws.
 */
export async function blockMigratedEtcd(
  { dataDir, walDir, follow }: Config,
  logger: Logger,
): Promise<void> {
  // In a live migration, this member follows that etcd, which must keep running. The switch that ends the migration makes etcd
  // reject writes.
  if (follow.endpoints.length > 0) return;
  // Returns DIR for the path DIR/quorate, and null for any other path.
  const etcdDirOf = (path: string | null): string | null =>
    path !== null && basename(resolve(path)) === MIGRATED_DIR ? dirname(resolve(path)) : null;
  const root = etcdDirOf(dataDir);
  if (root === null) return;
  const etcd = new DataDir(root, etcdDirOf(walDir));
  if (!hasEtcdDatabase(etcd.snapPath) || !hasEtcdWal(etcd.wal)) return;
  const blocker = join(etcd.wal, ETCD_BLOCKER);
  try {
    // Taking etcd's lock fails if etcd is running, as during a rehearsal of the migration. Such an etcd gets no blocker, because
    // it is still in use and must not fail at its next restart.
    const { lockWal } = await import("../../../src/etcd-files/stopped-etcd.ts");
    await using cleanup = new AsyncDisposableStack();
    await lockWal({ wal: etcd.wal, lock: join(dataDir, ETCD_LOCK) }, cleanup);
    if (hasChangedSinceMigration(etcd, new DataDir(dataDir, walDir)))
      logger.warn(
        { etcdDataDir: root },
        "etcd's files have changed since its data was migrated, so it may have accepted writes that this member lacks: save what you need, then delete its directory 'member'",
      );
    if (existsSync(blocker)) return;
    blockEtcd(etcd.wal);
    logger.warn(
      { fence: blocker },
      "etcd can no longer start on its outdated data: delete the fence to allow that",
    );
    const note = `Quorate serves newer data from ${MIGRATED_DIR}/. While this directory exists, etcd does not start.\n`;
    writeFileSync(join(blocker, "README"), note);
  } catch (error) {
    const reason = QuorateError.from(error).message;
    logger.warn(
      { etcdDataDir: root, reason },
      "could not keep etcd from serving its outdated data",
    );
  }
}

/** Whether etcd has written to its WAL since its data was restored into the directory `migrated`. */
function hasChangedSinceMigration(etcd: DataDir, migrated: DataDir): boolean {
  const changedMs = (path: string): number => statSync(path).mtimeMs;
  // The member's identity file was written when the data was migrated.
  const migratedMs = changedMs(migrated.identityPath);
  return walFilesOf(etcd.wal).some((name) => changedMs(join(etcd.wal, name)) > migratedMs);
}

/** Returns the first name `prefix.N` that exists neither in the member's directory nor in the WAL directory. */
export function freeName({ member, wal }: DataDir, prefix: string): string {
  for (let number = 1; ; number++) {
    const name = `${prefix}.${number}`;
    if (![member, wal].some((directory) => existsSync(join(directory, name)))) return name;
  }
}

/**
 * Returns whether the directory may hold a member. Only its owner can look into a data directory, so an unreadable one counts.
 */
function mayHaveMember(directory: string): boolean {
  try {
    return entriesOf(join(directory, "member")).some(mayBeData);
  } catch (error) {
    const code = codeOf(error);
    return code !== "ENOENT" && code !== "ENOTDIR" && existsSync(directory);
  }
}

function hasEtcdWal(directory: string): boolean {
  try {
    return walFilesOf(directory).length > 0;
  } catch {
    // Opening the log reports what is wrong with the directory.
    return false;
  }
}

function refusal(text: string): QuorateError {
  return new QuorateError("configuration", text);
}
