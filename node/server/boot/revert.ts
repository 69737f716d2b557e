/**
 * Implements `quorate revert`, which converts the data directory of a cluster's only member to etcd's format, in place. The
 * cluster and the member keep their IDs. adopt.ts converts in the other direction.
 *
 * 1. Write etcd's files under other names. The member may serve again after an interruption, so each attempt starts over.
 *
 * 2. Write the file `REVERTING`. From then on no member starts here, and each attempt completes step 3.
 *
 * 3. Create `ETCD_BLOCKER`, which makes etcd fail to start. Put etcd's files in place, and move Quorate's files to the directory
 *    that `REVERTING` names. Delete the blocker, then `REVERTING`. Each part can be repeated, even after etcd has started.
 */
import { existsSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import { makeDirectoryNow, syncDirectoryNow } from "../../../src/process/sync-directory.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { Config } from "../../base/config/config.ts";
import { EtcdDatabase } from "../../../src/etcd-files/database.ts";
import { EtcdExport } from "../../../src/etcd-files/export.ts";
import { buildSnapFile } from "../../../src/etcd-files/snap-file.ts";
import { buildWalFile, FIRST_WAL_FILE, walFilesOf } from "../../../src/etcd-files/wal.ts";
import {
  DataDir,
  entriesOf,
  LOG_FILE,
  mayBeData,
  MEMBER_ENTRY,
} from "../../replica/storage/data-dir.ts";
import { readPeers } from "../../replica/storage/peers-file.ts";
import { hasEtcdDatabase, hasPlaceholder } from "../../replica/storage/placeholder.ts";
import { replayLog } from "../../replica/storage/replay-log.ts";
import { refuseUnfinishedRestore } from "../../replica/storage/unfinished-restore.ts";
import {
  ensurePlaceholder,
  freeName,
  hasUsedDatabase,
  moveEtcdWalAside,
  blockEtcd,
  refuseTwoStores,
  unblockEtcd,
} from "./etcd-data.ts";
import { moveFiles } from "./move-files.ts";
import { type Opened, openMember, takeLock } from "./open-member.ts";
import { quietOptions } from "./quiet-options.ts";

/** The directory for etcd's new files, below both the member's directory and that of the WAL. */
const NEW_FILES = "reverting";
/** Quorate's files are kept in numbered directories, such as `kept-quorate.1`, in the same two places. */
const KEPT_PREFIX = "kept-quorate";

/** Resolves with the name under which Quorate's files are kept. Rejects with "configuration" if the member runs, or has peers. */
export async function revert(config: Config, signal: AbortSignal): Promise<string> {
  const dataDir = new DataDir(config.dataDir, config.walDir);
  await using cleanup = new AsyncDisposableStack();
  let keptName = dataDir.readText("REVERTING")?.trim() ?? null;
  // If `REVERTING` exists, an earlier attempt has completed step 2, and only step 3 is left.
  if (keptName !== null) cleanup.adopt(await takeLock(dataDir), (lock) => lock.close());
  else {
    refuseUnfinishedRestore(dataDir);
    if (!dataDir.hasMember) {
      const text = hasEtcdDatabase(dataDir.snapPath) ? "is etcd's already" : "holds no member";
      throw new QuorateError("configuration", `--data-dir=${dataDir.root} ${text}`);
    }
    refuseTwoStores(dataDir);
    // This is checked before the member is opened, because opening would change its files.
    if (readPeers(dataDir).length > 0) throw notSoleMemberError(dataDir);
    const { options, failed } = quietOptions(config);
    const opened = cleanup.adopt(await openMember(options), ({ unlock }) => unlock());
    try {
      await Promise.race([writeEtcdFiles(opened, signal), failed]);
    } catch (error) {
      dropNewFiles(dataDir);
      throw error;
    } finally {
      await opened.machine.close();
      await opened.wal.close();
    }
    // This sets such a database aside, as a start would.
    if (await hasUsedDatabase(dataDir)) await ensurePlaceholder(dataDir, options.logger);
    keptName = freeName(dataDir, KEPT_PREFIX);
    dataDir.writeText("REVERTING", keptName);
  }
  finish(dataDir, keptName);
  return keptName;
}

/** Step 1: writes etcd's database, snapshot file, and WAL into the directories for new files. */
async function writeEtcdFiles(opened: Opened, signal: AbortSignal): Promise<void> {
  const { dataDir, identity, machine, wal, hardState } = opened;
  // In a cluster of one, every entry in the log will be committed. So the committed entries are applied first, to show that this
  // member is alone, and then the rest. The rest may add a member, which is why the check is repeated.
  await replayLog(machine, wal, hardState.commit, signal);
  requireSoleMember(opened);
  await replayLog(machine, wal, wal.lastIndex(), signal);
  const self = requireSoleMember(opened);
  dropNewFiles(dataDir);
  const [newSnap, newWal] = [join(dataDir.member, NEW_FILES), join(dataDir.wal, NEW_FILES)];
  for (const directory of [newSnap, newWal]) makeDirectoryNow(directory);
  const sealed = await machine.buffer.sealedView();
  try {
    const database = await EtcdDatabase.open(await EtcdExport.open(sealed, null));
    await replaceFile(join(newSnap, "db"), async (file) => {
      for await (const piece of database.pieces()) {
        signal.throwIfAborted();
        await file.writeFile(piece);
      }
    });
  } finally {
    await sealed.view.close();
  }
  const position = { ...identity, index: sealed.appliedIndex, term: sealed.term };
  const [name, bytes] = buildSnapFile(position, self);
  await replaceFile(join(newSnap, name), (file) => file.writeFile(bytes));
  await replaceFile(join(newWal, FIRST_WAL_FILE), (file) => file.writeFile(buildWalFile(position)));
}

/** Step 3: puts etcd's files in place, and moves Quorate's files into directories named `keptName`. */
function finish(dataDir: DataDir, keptName: string): void {
  const { member, wal } = dataDir;
  const [newSnap, newWal] = [join(member, NEW_FILES), join(wal, NEW_FILES)];
  if (!existsSync(newWal) && walFilesOf(wal).length === 0)
    throw new QuorateError(
      "configuration",
      `${wal} holds no log: use the same --wal-dir as before`,
    );
  // If `newSnap` is gone, an earlier attempt has already put it in place.
  if (existsSync(newSnap)) {
    blockEtcd(wal);
    // Any WAL files of etcd that are here now do not belong to the new database, so they are moved aside.
    moveEtcdWalAside(wal, keptName);
    // `snap` has the placeholder, or the remains of an etcd that failed to start. It is replaced at once, because a start script
    // would take the member for an empty one without it. Files that someone has put beside the placeholder are kept.
    if (hasPlaceholder(dataDir.snapPath) && entriesOf(dataDir.snapPath).some(mayBeData))
      moveFiles(member, join(member, keptName), (name) => name === basename(dataDir.snapPath));
    else rmSync(dataDir.snapPath, { recursive: true, force: true });
    renameSync(newSnap, dataDir.snapPath);
    syncDirectoryNow(member);
  }
  moveFiles(newWal, wal, () => true);
  moveFiles(wal, join(wal, keptName), (name) => LOG_FILE.test(name));
  // Two of Quorate's entries stay in `member`: `wal`, because etcd uses it too, and `LOCK`, because this process still holds it.
  const isMoved = (name: string): boolean =>
    MEMBER_ENTRY.test(name) && !["wal", "LOCK"].includes(name);
  moveFiles(member, join(member, keptName), isMoved);
  dropNewFiles(dataDir);
  unblockEtcd(wal);
  dataDir.writeText("REVERTING", null);
  rmSync(dataDir.lockPath, { recursive: true, force: true });
}

function dropNewFiles({ member, wal }: DataDir): void {
  for (const directory of [member, wal])
    rmSync(join(directory, NEW_FILES), { recursive: true, force: true });
}

/** Returns this member's record. Throws "configuration" unless it is the only member of the cluster. */
function requireSoleMember({ dataDir, identity, machine }: Opened): Member {
  const [self, other] = machine.members.list();
  if (self?.id === identity.memberId && other === undefined) return self;
  throw notSoleMemberError(dataDir);
}

function notSoleMemberError({ root }: DataDir): QuorateError {
  return new QuorateError(
    "configuration",
    `${root} belongs to one member of a larger cluster: run "quorate snapshot save", and restore that file for each member with etcd's own etcdutl`,
  );
}
