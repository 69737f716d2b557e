/**
 * Implements `quorate-operator transfer`, the program that runs in backup and restore Jobs. The builders in
 * `operator/backup/jobs` write its command line. The store in this file is the object store that holds the backups.
 */
import { writeFileSync } from "node:fs";
import type { FlagValues } from "../../src/process/flag.ts";
import { checkRestore, fetchArchive } from "../../src/backup/archiver/fetch.ts";
import { type BackupFolder, reviewBackups } from "../../src/backup/backup-succession.ts";
import { ClaimStore } from "../../src/backup/claim.ts";
import {
  ARCHIVER,
  BACKUP,
  CHECK,
  FOLLOW,
  KEYS,
  MEMBER,
  ONE_TIME,
  OWNER,
  PLACE,
  RELAYED,
  RELAY_KEY,
  SET_ASIDE,
  SNAPSHOT,
  SOURCE,
  STORE,
  TARGET,
} from "../../src/backup/flags.ts";
import {
  type BackupProgram,
  command,
  maybeHelp,
  type ProcessIo,
  type Runnable,
  runOnce,
  timed,
  type TransferIo,
  transferIo,
} from "../../src/backup/program.ts";
import { startRelay } from "../../src/backup/relay.ts";
import { untilAborted } from "../../src/backup/store-attempt.ts";
import type { ObjectStore } from "../../src/backup/store.ts";
import { readLineage } from "../../src/backup/succession-notes.ts";
import { runBackup } from "../../src/backup/transfer/backup.ts";
import { runDelete } from "./delete.ts";
import { runExists } from "./exists.ts";
import { findNewestArchived, findNewestBackup } from "./newest.ts";
import {
  archiveIn,
  openRestoreStore,
  openStore,
  relayKeyOf,
  required,
  sourceOf,
  targetFlags,
  fetchOptionsOf,
} from "../../src/backup/transfer/options.ts";
import { checkRestoresArchives } from "../../src/backup/transfer/quorate.ts";
import { type RestoreOptions, type StoredLog, runReplace, runRestore } from "./restore.ts";
import {
  type BackupResult,
  type TransferResult,
  encodeResult,
  exitCodeOf,
  toFailure,
} from "../../src/backup/transfer/result.ts";
import { RunningCluster } from "./running.ts";
import { snapshotInfoOf, type SnapshotInfo } from "../../src/backup/transfer/stored-snapshot.ts";
import { verifySnapshot, retryIfDamaged } from "../../src/backup/transfer/verify.ts";

/** The flags that name the data to restore or verify: a snapshot, or a point in an archive. */
const STORED_DATA_FLAGS = { ...SNAPSHOT, ...PLACE, ...TARGET, ...ONE_TIME, ...STORE, ...RELAYED };
type StoredDataOptions = FlagValues<typeof STORED_DATA_FLAGS>;

const BACKUP_FOLDER_FLAGS = { ...PLACE, "backup-namespace": BACKUP["backup-namespace"] };
/** How long a backup may take to look at the other backups in its folder. */
const REVIEW_MS_MAX = 60_000;

const backup = command(
  {
    words: "backup",
    help: "stores a snapshot of a running cluster",
    flags: { ...BACKUP, ...PLACE, ...SOURCE, ...ONE_TIME, ...STORE },
  },
  async (options, { signal, now, log, onDifference }) => {
    using store = await openStore(options);
    const result = await runBackup({
      store,
      path: options.path,
      backup: {
        namespace: required(options, "backup-namespace"),
        name: required(options, "backup-name"),
        uid: required(options, "backup-uid"),
      },
      cluster: required(options, "cluster"),
      serverVersion: options["server-version"],
      compression: options.compression,
      verify: options.verify,
      source: { ...sourceOf(options), onDifference },
      signal,
      now,
      log,
    });
    return {
      ...result,
      ...(await leftBehindOf(store, options, result.clusterId, { signal, log })),
    };
  },
);

const newestArchived = command(
  {
    words: "newest-archived",
    help: "finds the newest state in an archive",
    flags: { ...PLACE, ...ONE_TIME, ...STORE },
  },
  async (options, { signal }) => {
    using store = await openStore(options);
    return await findNewestArchived(archiveIn(store, options), signal);
  },
);

const newestBackup = command(
  {
    words: "newest-backup",
    help: "finds the newest backup of a cluster",
    flags: { ...BACKUP_FOLDER_FLAGS, ...ONE_TIME, ...STORE },
  },
  async (options, { signal }) => {
    using store = await openStore(options);
    return await findNewestBackup(store, backupFolderOf(options), signal);
  },
);

const restore = command(
  {
    words: "restore",
    help: "creates a member's data from a snapshot, an archive or a running cluster",
    flags: { ...MEMBER, ...FOLLOW, ...STORED_DATA_FLAGS },
  },
  async (options, io) => {
    if (options.follow !== null) return await copyRunning(options, options.follow, io);
    using store = await openRestoreStore(options);
    if (isFromArchive(options)) {
      const fetchOptions = fetchOptionsOf(options, archiveIn(store, options), io);
      const fetch: StoredLog["fetch"] = (folder, checkSpace) =>
        fetchArchive({ ...fetchOptions, checkSpace }, folder);
      const snapshot = { fetch, flags: targetFlags(options) };
      return await runRestore({ snapshot, ...destinationOf(options, io) });
    }
    const key = required(options, "key");
    const describe = (): Promise<SnapshotInfo> =>
      snapshotInfoOf(store, key, options.sha256, io.signal);
    return await runRestore({ snapshot: { store, key, describe }, ...destinationOf(options, io) });
  },
);

const verify = command(
  {
    words: "verify",
    help: "reads and checks the files that a restore would use",
    flags: { ...STORED_DATA_FLAGS, ...CHECK },
  },
  async (options, io): Promise<TransferResult> => {
    using store = await openRestoreStore(options);
    if (options["check-program"]) await checkRestoresArchives(options.quorate, io.signal);
    const checked = await timed(io, async () =>
      isFromArchive(options)
        ? await checkRestore(fetchOptionsOf(options, archiveIn(store, options), io))
        : await checkSnapshot(options, store, io),
    );
    const { uri, sizeBytes, storedBytes, storedSha256: sha256, seconds } = checked;
    return { kind: "verify", uri, sizeBytes, storedBytes, sha256, seconds };
  },
);

const remove = command(
  {
    words: "delete",
    help: "deletes the files of a backup",
    flags: { ...OWNER, path: PLACE.path, ...ONE_TIME, ...STORE },
    tolerates: ["backup-namespace"],
  },
  async (options, { signal, log }) => {
    using store = await openStore(options);
    const [name, uid] = [required(options, "backup-name"), required(options, "backup-uid")];
    return await runDelete({ store, path: options.path, name, uid, signal, log });
  },
);

const exists = command(
  {
    words: "exists",
    help: "reports which files are missing from a store, or are in a cold tier",
    flags: { ...KEYS, ...ONE_TIME, ...STORE },
  },
  async (options, io) => {
    using store = await openStore(options);
    return await runExists(store, options.keys, io);
  },
);

const restoreCopy = command(
  {
    words: "restore-copy",
    help: "turns a copy of a member's volume into the data of a new cluster",
    flags: { ...MEMBER, ...ONE_TIME },
  },
  (options, io) => runRestore({ snapshot: null, ...destinationOf(options, io) }),
);

const restoreSetAside = command(
  {
    words: "restore-set-aside",
    help: "creates a member's data from the data that an earlier restore has set aside, and keeps that data",
    flags: { ...MEMBER, ...SET_ASIDE, ...ONE_TIME },
  },
  (options, io) =>
    runRestore({
      snapshot: { directory: required(options, "set-aside") },
      ...destinationOf(options, io),
    }),
);

const replace = command(
  {
    words: "replace",
    help: "replaces a member's data with the data that 'restore --build-only' has built",
    flags: { "data-dir": MEMBER["data-dir"], nonce: MEMBER.nonce, ...ONE_TIME },
    tolerates: [
      "in-place",
      "member",
      "initial-cluster",
      "initial-cluster-token",
      "peer-urls",
      "incarnation",
    ],
  },
  (options, { log }) =>
    runReplace({ dataDir: required(options, "data-dir"), nonce: required(options, "nonce"), log }),
);

const relay = command(
  {
    words: "relay",
    help: "serves the files on a volume to restores that run on other machines, until the command is stopped",
    flags: {
      port: { ...ARCHIVER.port, help: "port to listen on" },
      host: ARCHIVER.host,
      ...RELAY_KEY,
      ...ONE_TIME,
      "claim-root": STORE["claim-root"],
    },
    tolerates: ["store"],
  },
  async (options, { signal, log }) => {
    const { port, host } = options;
    // Serve encrypted files without decrypting them, because only the reader has the encryption keys.
    const store = new ClaimStore(required(options, "claim-root"));
    using server = await startRelay(
      store,
      relayKeyOf(options),
      host === null ? { port } : { port, host },
    );
    log(`serving ${store.uri("")} on port ${server.port}`);
    // The promise never settles, so the relay serves until a signal or the deadline aborts the command.
    return await untilAborted(signal, () => new Promise<never>(() => {}));
  },
);

export const SUBCOMMANDS: readonly Runnable<TransferResult>[] = [
  backup,
  newestArchived,
  newestBackup,
  restore,
  verify,
  remove,
  exists,
  restoreCopy,
  restoreSetAside,
  replace,
  relay,
];

const TRANSFER: BackupProgram<TransferResult> = {
  name: "quorate-operator transfer",
  commands: SUBCOMMANDS,
  abortMessages: {
    Interrupted: "the transfer was interrupted by a signal",
    DeadlineExceeded: "the transfer exceeded its deadline",
  },
};

/** Runs the program with the arguments that follow "transfer", and resolves with the exit code. */
export async function run(args: readonly string[], io: ProcessIo): Promise<number> {
  if (maybeHelp(TRANSFER, args, io)) return 0;
  return await runTransfer(args, transferIo(io));
}

/** Runs one command, and resolves with the exit code: 0 for success, 1 for a failure, or 2 if a retry cannot help. */
export async function runTransfer(args: readonly string[], io: TransferIo): Promise<number> {
  const { outcome, resultFile } = await runOnce(TRANSFER, args, io);
  const text = encodeResult(outcome);
  if (resultFile !== null) writeFileSync(resultFile, text);
  io.print(text);
  return exitCodeOf(outcome, args[0] ?? "");
}

function backupFolderOf(options: FlagValues<typeof BACKUP_FOLDER_FLAGS>): BackupFolder {
  const namespace = required(options, "backup-namespace");
  return { path: options.path, namespace, cluster: required(options, "cluster") };
}

/** Looks for backups of other clusters in the folder. The backup is complete by then, so a failure is only logged. */
async function leftBehindOf(
  store: ObjectStore,
  options: FlagValues<typeof BACKUP_FOLDER_FLAGS>,
  own: string,
  { signal, log }: Pick<TransferIo, "signal" | "log">,
): Promise<Pick<BackupResult, "leftBehind">> {
  const limited = AbortSignal.any([signal, AbortSignal.timeout(REVIEW_MS_MAX)]);
  try {
    const writer = { own, lineage: readLineage() };
    return { leftBehind: await reviewBackups(store, backupFolderOf(options), writer, limited) };
  } catch (thrown) {
    log(`warning: cannot look for backups of earlier clusters: ${toFailure(thrown).message}`);
    return {};
  }
}

/** Without the key of a snapshot, the source is the archive of a cluster. */
function isFromArchive({ key, cluster }: StoredDataOptions): boolean {
  return key === null && cluster !== null;
}

async function checkSnapshot(
  options: StoredDataOptions,
  store: ObjectStore,
  { signal, log }: TransferIo,
) {
  const key = required(options, "key");
  const checked = await retryIfDamaged(async () => {
    const { expected } = await snapshotInfoOf(store, key, options.sha256, signal);
    return await verifySnapshot(store, key, expected, signal);
  }, log);
  return { ...checked, uri: store.uri(key) };
}

/** Restores a member from a running cluster. The restored cluster then follows the running cluster. */
async function copyRunning(
  options: FlagValues<typeof FOLLOW & typeof MEMBER>,
  follow: "etcd" | "quorate",
  io: TransferIo,
): Promise<TransferResult> {
  const running = await RunningCluster.open(options, io);
  const describe = async (): Promise<SnapshotInfo> => {
    const sizeBytes = await running.size(io.signal);
    return { expected: { sha256: null, plainSha256: null }, sizeBytes };
  };
  const destination = destinationOf(options, io);
  try {
    const result = await running.tryMembers(() =>
      runRestore({
        ...destination,
        // `running` poses as an object store whose only object is a fresh snapshot, so it needs no key.
        snapshot: { store: running, key: "", describe },
        member: { ...destination.member, follow },
      }),
    );
    await running.handOver();
    return result;
  } finally {
    running.close();
  }
}

/** Returns the options of a restore except for its source: the data directory, and the member to create there. */
function destinationOf(
  options: FlagValues<typeof MEMBER>,
  { signal, now, log }: TransferIo,
): Omit<RestoreOptions, "snapshot"> {
  return {
    dataDir: required(options, "data-dir"),
    nonce: required(options, "nonce"),
    inPlace: options["in-place"],
    buildOnly: options["build-only"],
    minRevision: options["min-revision"],
    raiseTo: options["raise-to"],
    quorate: options.quorate,
    member: {
      name: required(options, "member"),
      initialCluster: required(options, "initial-cluster"),
      initialClusterToken: required(options, "initial-cluster-token"),
      peerUrls: required(options, "peer-urls"),
      bumpRevision: options["bump-revision"],
      incarnation: options.incarnation,
    },
    signal,
    now,
    log,
  };
}
