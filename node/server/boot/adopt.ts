/**
 * Converts etcd's data directory into a member's data directory, in place. serve.ts does this when a member starts on etcd's
 * data, and revert.ts converts back. Only the subdirectory `member` and the WAL directory change, because the data directory may
 * be a mount point, and because kubeadm rolls an upgrade back by replacing `member`.
 *
 * etcd's files are not deleted, but kept in directories with a name such as `kept-etcd.1` (`keptName`). The file `ADOPTING` holds
 * that name, and exists only while an adoption is in progress. The process may be killed during any of the three steps:
 *
 * 1. Write `ADOPTING`. Build the store from etcd's database and the entries that the database lacks. Then create a log and the
 *    identity. etcd ignores these files and may serve again after an interruption, so each attempt starts over.
 *
 * 2. Create `ETCD_BLOCKER`, which makes etcd fail to start. Rename `snap`, the directory with etcd's database, to `keptName`.
 *    This rename is the point of no return: from then on, each start completes step 3.
 *
 * 3. Give `snap` the placeholder, which also makes etcd fail. Move etcd's WAL files aside, move the new log in, and delete the
 *    blocker and `ADOPTING`. Each part can be repeated, and etcd fails to start after each part.
 */
import { createHash } from "node:crypto";
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { encodeStoredMember, storedMember } from "../../../src/api/gen/command.ts";
import { Bucket } from "../../../src/backend/buckets.ts";
import { openStore } from "../../../src/backend/open-store.ts";
import { toRecordKey } from "../../../src/backend/record.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { makeDirectoryNow, syncDirectoryNow } from "../../../src/process/sync-directory.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { Config } from "../../base/config/config.ts";
import { isFreshlyRestored } from "../../../src/etcd-files/members.ts";
import { translate } from "../../../src/etcd-files/requests.ts";
import { openStoppedEtcd, type StoppedEtcd } from "../../../src/etcd-files/stopped-etcd.ts";
import { DataDir, type Identity, NO_FENCE } from "../../replica/storage/data-dir.ts";
import { DiskError, explainDisk } from "../../replica/storage/disk-error.ts";
import { savePeers } from "../../replica/storage/peers-file.ts";
import { writePlaceholder } from "../../replica/storage/placeholder.ts";
import { applyEntry } from "../../replica/storage/replay-log.ts";
import { StoreWriter } from "../../replica/storage/store-writer.ts";
import {
  databaseOf,
  ensurePlaceholder,
  ETCD_LOCK,
  freeName,
  hasUsedDatabase,
  KEPT_ETCD,
  moveEtcdWalAside,
  needsAdoption,
  blockEtcd,
  unblockEtcd,
  twoStoresError,
} from "./etcd-data.ts";
import { moveFiles } from "./move-files.ts";
import {
  BOOTSTRAP_TERM,
  createMember,
  type OpenOptions,
  openStateMachine,
  takeLock,
} from "./open-member.ts";
import { quietOptions } from "./quiet-options.ts";
import { mayEndByItself, TooEarlyError } from "../../replica/storage/too-early.ts";

/**
 * The subfolder of the WAL directory in which the new log is created. Opening a log deletes files with certain endings, which
 * some of etcd's files have too.
 */
const NEW_LOG = "adopting";
/** The draft of the directory that replaces etcd's `snap`. */
const NEW_SNAP = "snap.new";
/**
 * The cluster version under which the pending entries are applied, which are those that etcd's WAL has and its database lacks.
 * They must have the effect that they would have in etcd. The cluster version selects the rules for applying entries: this one
 * selects etcd's rules, and an earlier one would select those of Quorate's first releases.
 */
const ETCD_RULES_VERSION = "3.7.0";
/** The values of --v2-deprecation with which etcd deletes the keys of the v2 API. */
const DROPPING_V2: readonly string[] = ["write-only-drop-data", "gone"];

/**
 * Adopts etcd's data directory, and resolves with the result of `checkCanStart`. That function runs before anything changes, and
 * should reject if the member could not start anyway, as with unreadable certificates. After a failure before `snap` is
 * renamed, the directory is left as it was.
 */
export async function adopt<T>(
  config: Config,
  logger: Logger,
  checkCanStart: () => Promise<T>,
): Promise<T> {
  const dataDir = new DataDir(config.dataDir, config.walDir);
  await using cleanup = new AsyncDisposableStack();
  cleanup.adopt(await takeLock(dataDir), (lock) => lock.close());
  if (!needsAdoption(dataDir)) return await checkCanStart(); // another process was faster
  let keptName = dataDir.readText("ADOPTING")?.trim() ?? null;
  let checkResult: T;
  // If `snap` is already renamed, an earlier attempt has completed step 2, and only step 3 is left.
  if (keptName !== null && existsSync(join(dataDir.member, keptName)))
    checkResult = await checkCanStart();
  else {
    keptName = freeName(dataDir, KEPT_ETCD);
    try {
      checkResult = await buildAndLockOut({ config, logger, dataDir }, keptName, checkCanStart);
    } catch (error) {
      const isSnapRenamed = existsSync(join(dataDir.member, keptName));
      if (isSnapRenamed) throw error; // too late to undo, so the next start completes the attempt
      dropAttempt(dataDir);
      // The lock is Quorate's too, and was not in etcd's directory before.
      rmSync(dataDir.lockPath, { recursive: true, force: true });
      throw error;
    }
  }
  await finish({ config, logger, dataDir }, keptName);
  logger.warn(
    { kept: [dataDir.member, dataDir.wal].map((directory) => join(directory, keptName)) },
    "adopted etcd's data directory; its files are kept, and 'quorate revert' converts the current data back",
  );
  return checkResult;
}

interface Adoption {
  readonly config: Config;
  readonly logger: Logger;
  readonly dataDir: DataDir;
}

/** Steps 1 and 2: builds the member's data beside etcd's, and then locks etcd out. */
async function buildAndLockOut<T>(
  adoption: Adoption,
  keptName: string,
  checkCanStart: () => Promise<T>,
): Promise<T> {
  const { config, logger, dataDir } = adoption;
  const { root, member, wal } = dataDir;
  const throwAdoptionError = (error: unknown): never => {
    throw adoptionError(error, root);
  };
  await using cleanup = new AsyncDisposableStack();
  const paths = { database: databaseOf(dataDir), wal, lock: join(member, ETCD_LOCK) };
  const etcd = await openStoppedEtcd(paths, cleanup).catch(throwAdoptionError);
  // `isComplete` is false if other etcd members may have entries that this member lacks, which an adoption would lose.
  if (!etcd.isComplete && !config.forceNewCluster) throw notSoleMemberError(root, etcd);
  if (etcd.v2Keys.length > 0 && !DROPPING_V2.includes(config.v2Deprecation))
    throw v2KeysError(root, etcd);
  const checkResult = await checkCanStart();
  if (etcd.v2Keys.length > 0)
    logger.warn(
      { keys: etcd.v2Keys.length },
      "dropping the keys of the v2 API, as --v2-deprecation allows",
    );
  const found = { dataDir: root, bytes: etcd.database.bytes, entries: etcd.pending.length };
  logger.info(found, "adopting etcd's data directory");
  const { options, failed: backgroundFailure } = quietOptions(config);
  dropAttempt(dataDir); // removes what an interrupted attempt has left
  await Promise.race([createData(options, dataDir, etcd, keptName), backgroundFailure]).catch(
    throwAdoptionError,
  );
  writePlaceholder(join(member, NEW_SNAP));
  blockEtcd(wal);
  // A start script would take the member for an empty one between these two calls. A directory cannot replace a file in one.
  renameSync(dataDir.snapPath, join(member, keptName));
  renameSync(join(member, NEW_SNAP), dataDir.snapPath);
  return checkResult;
}

/** Step 1: creates the store, the log, and the identity. */
async function createData(
  options: OpenOptions,
  dataDir: DataDir,
  etcd: StoppedEtcd,
  keptName: string,
): Promise<void> {
  dataDir.writeText("ADOPTING", keptName);
  const { idSeed, clusterVersion } = await copyDatabase(etcd, dataDir.storePath());
  const { clusterId, memberId } = etcd.log;
  const identity: Identity = {
    clusterId,
    memberId: memberId as MemberId,
    idSeed,
    ...NO_FENCE,
  };
  if (etcd.pending.length > 0)
    await applyPending(options, dataDir.storePath(), etcd, clusterVersion);
  savePeers(dataDir, etcd.members.list(), memberId);
  const withNewLog = new DataDir(dataDir.root, join(dataDir.wal, NEW_LOG));
  makeDirectoryNow(withNewLog.wal);
  await createMember(options, withNewLog, identity);
}

/**
 * Copies etcd's database into the store at `path`, and returns the ID seed and the cluster version.
 *
 * Two members must share the seed in order to connect. etcd's own IDs are not enough, because members with the same URLs get the
 * same IDs, whatever their data. So the seed is a hash of the data: all members that were restored from one snapshot share it,
 * and members with other data do not.
 */
async function copyDatabase(
  etcd: StoppedEtcd,
  path: string,
): Promise<{ readonly idSeed: bigint; readonly clusterVersion: string }> {
  const { database, members, appliedIndex, pending } = etcd;
  await using store = new StoreWriter(await openStore(path));
  const hash = createHash("sha256").update(`${appliedIndex + pending.length}`);
  const reading = await database.read();
  for await (const records of reading.records()) {
    for (const { recordKey, payload } of records) {
      store.add(recordKey, payload);
      hash.update(recordKey).update(payload);
    }
    if (store.isBatchFull) await store.writeBatch();
  }
  const removed = Array.from(members.removed, (id) => storedMember({ id, removed: true }));
  for (const member of [...members.list(), ...removed]) {
    const key = Buffer.alloc(8);
    key.writeBigUInt64BE(member.id);
    store.add(toRecordKey(Bucket.members, key), encodeStoredMember(member));
  }
  await store.finish(appliedIndex, startingTerm(etcd));
  const { clusterVersion } = reading.facts();
  // With `| 2n`, the result cannot be 1, which is the seed of a cluster that was not restored.
  return { idSeed: hash.digest().readBigUInt64BE() | 2n, clusterVersion };
}

/**
 * Returns the term to continue with. That is normally etcd's last term, because clients have seen it. The exception is a member
 * that was just restored from a snapshot. Its peers are adopted too, and all must begin with the same term, although etcd may
 * have raised the term of some by campaigning.
 */
function startingTerm({ log }: StoppedEtcd): number {
  return isFreshlyRestored(log) ? BOOTSTRAP_TERM : Math.max(log.term, BOOTSTRAP_TERM);
}

/**
 * Applies the entries that etcd's WAL has and its database lacks to the store at `path`. They are always applied under
 * `ETCD_RULES_VERSION`. `clusterVersion` is the version that etcd really had, which tells `translate` what etcd has checked.
 */
async function applyPending(
  options: OpenOptions,
  path: string,
  etcd: StoppedEtcd,
  clusterVersion: string,
): Promise<void> {
  const machine = await openStateMachine(options, path, {
    memberId: etcd.log.memberId as MemberId,
  });
  try {
    machine.versions.setCluster(ETCD_RULES_VERSION);
    const replay = { machine, clusterVersion, electionMs: options.config.electionMs };
    const term = startingTerm(etcd);
    for (const entry of etcd.pending) {
      let data: Uint8Array;
      try {
        data = translate(entry, replay);
      } catch (error) {
        throw new QuorateError(
          "configuration",
          `entry ${entry.index} is only in the WAL, and cannot be applied: ${QuorateError.from(error).message}. Start etcd once more, write a key, and stop it with SIGTERM`,
        );
      }
      await applyEntry(machine, { index: entry.index, term, data });
    }
  } finally {
    await machine.close();
  }
}

/** Step 3: replaces etcd's remaining files with the placeholder and the new log. */
async function finish({ dataDir, logger }: Adoption, keptName: string): Promise<void> {
  const { member, wal } = dataDir;
  // The new log is still in `NEW_LOG`, unless an earlier attempt has moved it in.
  if (!dataDir.hasLog && !existsSync(join(wal, NEW_LOG)))
    throw new TooEarlyError(`${wal} holds no log: use the same --wal-dir as before`);
  syncDirectoryNow(member);
  // `snap` was renamed in step 2, so a database there comes from an etcd that has started since. If that etcd has used the
  // database, or if that cannot be determined, the user must choose which data to keep.
  if (await hasUsedDatabase(dataDir)) throw twoStoresError(dataDir);
  moveEtcdWalAside(wal, keptName);
  await ensurePlaceholder(dataDir, logger);
  moveFiles(join(wal, NEW_LOG), wal, () => true);
  for (const path of [join(wal, NEW_LOG), join(member, NEW_SNAP), join(member, ETCD_LOCK)])
    rmSync(path, { recursive: true, force: true });
  unblockEtcd(wal);
  dataDir.writeText("ADOPTING", null);
}

/** Undoes steps 1 and 2, as long as `snap` is in its place. */
function dropAttempt(dataDir: DataDir): void {
  dataDir.dropUnfinished();
  for (const path of [join(dataDir.wal, NEW_LOG), join(dataDir.member, NEW_SNAP)])
    rmSync(path, { recursive: true, force: true });
  unblockEtcd(dataDir.wal);
  syncDirectoryNow(dataDir.member);
  dataDir.writeText("ADOPTING", null);
}

function adoptionError(thrown: unknown, root: string): QuorateError {
  const error = QuorateError.from(explainDisk(thrown, root));
  const head = `cannot adopt etcd's data in ${root}, and nothing was changed`;
  if (error instanceof DiskError)
    return new DiskError(error.code, `${head}: ${error.message}`, thrown);
  if (error.code === "configuration" && mayEndByItself(error))
    return new TooEarlyError(`${head}: ${error.message}`);
  // The code is not "corruption", because that code would make the member ask to be replaced.
  const remedy = error.code === "configuration" ? "" : `. If etcd still starts, ${BY_SNAPSHOT}`;
  return new QuorateError("configuration", `${head}: ${error.message}${remedy}`);
}

const BY_SNAPSHOT = 'save a snapshot and run "quorate snapshot restore". If not, restore a backup';

function v2KeysError(root: string, { v2Keys }: StoppedEtcd): QuorateError {
  return new QuorateError(
    "configuration",
    `${root} holds keys of etcd's v2 API (${v2Keys.length}, such as ${JSON.stringify(v2Keys[0])}). Quorate does not have that API, so nothing was changed. Start etcd here again, move its applications to the v3 API, and delete these keys. To drop the keys instead, set --v2-deprecation=${DROPPING_V2[0]}`,
  );
}

function notSoleMemberError(root: string, { members, log }: StoppedEtcd): QuorateError {
  const nameOf = ({ name, id }: Member): string => name || id.toString(16);
  const others = members.list().filter(({ id }) => id !== log.memberId);
  const names = others.length === 0 ? "" : ` (with ${others.map(nameOf).join(", ")})`;
  return new QuorateError(
    "configuration",
    `${root} holds etcd's data of one member of a larger cluster${names}. Quorate cannot join etcd's members, so nothing was changed. Start etcd here again, then choose:

With a pause of seconds (docs/live-migration.md):
  1. etcdctl snapshot save backup.db
  2. For each new member, with a new --data-dir and its own URLs: quorate snapshot restore backup.db --follow=etcd
  3. Start these members with --follow-endpoints set to etcd's client URLs.
  4. Run "quorate ctl follow switch" against them, and move the clients.

With downtime (docs/backup-and-migration.md):
  1. Stop the clients that write, and run: etcdctl snapshot save backup.db
  2. Stop etcd on all members, and move their data directories aside.
  3. For each member, with its --name, --data-dir, --initial-cluster and --initial-advertise-peer-urls: quorate snapshot restore backup.db --keep-revision
  4. Start the members with etcd's flags.

If the other members are lost for good, start this one once with --force-new-cluster.`,
  );
}
