/**
 * `quorate-operator transfer backup|restore|restore-copy|verify|delete`: the program that runs in Jobs. It does not use
 * Kubernetes.
 */
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { ObjectStore } from "../store.ts";
import { ArchiveStore } from "../archive/archive-store.ts";
import { type FetchOptions, checkRestore, fetchArchive } from "../archive/fetch.ts";
import { clusterIdOf } from "../archive/find-restore.ts";
import { archiveFolder } from "../archive/layout.ts";
import { readManifest, runBackup } from "./backup.ts";
import { runDelete } from "./delete.ts";
import { TransferOptions, openStore, restoreTargetOf } from "./options.ts";
import { type RestoreOptions, type SnapshotInfo, type StoredLog, runRestore } from "./restore.ts";
import {
  TransferError,
  type TransferResult,
  encodeResult,
  exitCodeOf,
  toFailure,
} from "./result.ts";
import { RunningCluster } from "./running.ts";
import { verifySnapshot, retryIfDamaged } from "./verify.ts";

/** What a transfer needs from its process. */
export interface TransferIo {
  /** Prints the result. */
  readonly print: (line: string) => void;
  /** Writes a line for users. */
  readonly log: (line: string) => void;
  /** Aborted by SIGTERM. Then unfinished uploads are aborted. */
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

interface Call {
  readonly options: TransferOptions;
  readonly store: ObjectStore;
  readonly signal: AbortSignal;
  readonly io: TransferIo;
}

const COMMANDS: Readonly<Record<string, (call: Call) => Promise<TransferResult>>> = {
  backup,
  restore,
  verify,
  delete: remove,
};
/** The command that needs no store. `restore` needs none either if it copies a running cluster. */
const RESTORE_COPY = "restore-copy";
/** Not shorter than the deadline of any backup Job: Kubernetes enforces that one and reports it to the operator. */
const DEADLINE_SECONDS = 86_400;
const BUMP_REVISION = 1_000_000_000;

/** Resolves with the exit code: 0, 1, or 2 if a retry cannot help. `args`: the arguments after "transfer". */
export async function runTransfer(args: readonly string[], io: TransferIo): Promise<number> {
  let resultFile: string | null = null;
  let result: TransferResult;
  try {
    const [name = "", ...rest] = args;
    const options = new TransferOptions(rest);
    resultFile = options.text("result");
    result = await dispatch(name, options, io);
  } catch (thrown) {
    result = toFailure(thrown);
  }
  const text = encodeResult(result);
  if (resultFile !== null) writeFileSync(resultFile, text);
  io.print(text);
  return exitCodeOf(result, args[0] ?? "");
}

async function dispatch(
  name: string,
  options: TransferOptions,
  io: TransferIo,
): Promise<TransferResult> {
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined && name !== RESTORE_COPY)
    throw new TransferError(
      "Misconfigured",
      `unknown command '${name}', must be one of ${[...Object.keys(COMMANDS), RESTORE_COPY].join(", ")}`,
    );
  const deadline = AbortSignal.timeout(options.count("deadline-seconds", DEADLINE_SECONDS) * 1000);
  const signal = AbortSignal.any([io.signal, deadline]);
  const isCopy = name === "restore" && options.text("follow") !== null;
  const store = command === undefined || isCopy ? null : await openStore(options);
  try {
    if (isCopy) return await copyRunning(options, signal, io);
    return command === undefined || store === null
      ? await runRestore({ snapshot: null, ...targetOf(options, signal, io) })
      : await command({ options, store, signal, io });
  } catch (thrown) {
    // After an abort the operation may fail with any error; the reason of the abort is what matters.
    if (io.signal.aborted)
      throw new TransferError("Interrupted", "the transfer was interrupted by a signal");
    if (deadline.aborted)
      throw new TransferError("DeadlineExceeded", "the transfer exceeded its deadline");
    throw thrown;
  } finally {
    store?.close();
  }
}

async function backup({ options, store, signal, io }: Call): Promise<TransferResult> {
  return await runBackup({
    store,
    path: options.text("path"),
    backup: {
      namespace: options.required("backup-namespace"),
      name: options.required("backup-name"),
      uid: options.required("backup-uid"),
    },
    cluster: options.required("cluster"),
    serverVersion: options.text("server-version"),
    compression: options.choice("compression", ["Gzip", "None"], "Gzip"),
    verify: options.has("verify"),
    source: {
      endpoints: options.required("endpoints").split(","),
      tlsDir: options.text("tls-dir"),
      serverNames: options.text("server-names")?.split(",") ?? [],
      passwordsFile: options.text("root-passwords"),
      policy: options.choice("source", ["PreferFollower", "Leader", "Any"], "PreferFollower"),
    },
    signal,
    now: io.now,
    log: io.log,
  });
}

async function remove({ options, store, signal, io }: Call): Promise<TransferResult> {
  return await runDelete({
    store,
    path: options.text("path"),
    name: options.required("backup-name"),
    uid: options.required("backup-uid"),
    signal,
    log: io.log,
  });
}

/** Without the key of a snapshot, the source is the archive of a cluster. */
function isFromArchive(options: TransferOptions): boolean {
  return options.text("key") === null && options.text("cluster") !== null;
}

function archivedOf({ options, store, signal, io }: Call): FetchOptions {
  const folder = archiveFolder(options.text("path"), options.required("cluster"));
  const archive = new ArchiveStore(store, folder);
  return {
    archive,
    target: restoreTargetOf(options),
    clusterId: clusterIdOf(options),
    signal,
    log: io.log,
  };
}

async function verify({ options, store, signal, io }: Call): Promise<TransferResult> {
  const began = io.now();
  if (isFromArchive(options)) {
    const found = await checkRestore(archivedOf({ options, store, signal, io }));
    const { uri, sizeBytes, storedBytes, storedSha256: sha256 } = found;
    const seconds = Math.ceil((io.now() - began) / 1000);
    return { kind: "verify", uri, sizeBytes, storedBytes, sha256, seconds };
  }
  const key = options.required("key");
  const read = await retryIfDamaged(async () => {
    const { expected } = await snapshotInfoOf(options, store, key, signal);
    return await verifySnapshot(store, key, expected, signal);
  }, io.log);
  return {
    kind: "verify",
    uri: store.uri(key),
    sizeBytes: read.sizeBytes,
    storedBytes: read.storedBytes,
    sha256: read.storedSha256,
    seconds: Math.ceil((io.now() - began) / 1000),
  };
}

async function restore({ options, store, signal, io }: Call): Promise<TransferResult> {
  if (isFromArchive(options)) {
    const wanted = archivedOf({ options, store, signal, io });
    const flags = (["to-time", "to-revision"] as const).flatMap((name) => {
      const text = options.text(name);
      return text === null ? [] : [`--${name}=${text}`];
    });
    const fetch: StoredLog["fetch"] = (folder, checkSpace) =>
      fetchArchive({ ...wanted, checkSpace }, folder);
    return await runRestore({ snapshot: { fetch, flags }, ...targetOf(options, signal, io) });
  }
  const key = options.required("key");
  const describe = (): Promise<SnapshotInfo> => snapshotInfoOf(options, store, key, signal);
  return await runRestore({
    snapshot: { store, key, describe },
    ...targetOf(options, signal, io),
  });
}

/** The restored cluster follows the one that it is copied from. */
async function copyRunning(
  options: TransferOptions,
  signal: AbortSignal,
  io: TransferIo,
): Promise<TransferResult> {
  const follow = options.choice("follow", ["etcd", "quorate"], "etcd");
  const running = await RunningCluster.open(options, signal);
  const describe = async (): Promise<SnapshotInfo> => {
    const sizeBytes = await running.size(signal);
    return { expected: { sha256: null, plainSha256: null }, sizeBytes };
  };
  const target = targetOf(options, signal, io);
  try {
    return await runRestore({
      ...target,
      snapshot: { store: running, key: "", describe },
      member: { ...target.member, follow },
    });
  } finally {
    running.close();
  }
}

function targetOf(
  options: TransferOptions,
  signal: AbortSignal,
  io: TransferIo,
): Omit<RestoreOptions, "snapshot"> {
  return {
    dataDir: options.required("data-dir"),
    nonce: options.required("nonce"),
    inPlace: options.has("in-place"),
    quorate: (options.text("quorate") ?? "quorate").split(" "),
    member: {
      name: options.required("member"),
      initialCluster: options.required("initial-cluster"),
      initialClusterToken: options.required("initial-cluster-token"),
      peerUrls: options.required("peer-urls"),
      bumpRevision: options.count("bump-revision", BUMP_REVISION),
      incarnation: options.count("incarnation", 1),
    },
    signal,
    now: io.now,
    log: io.log,
  };
}

/** The expected hashes and size, from the flags and, if there is one, from the manifest. */
async function snapshotInfoOf(
  options: TransferOptions,
  store: ObjectStore,
  key: string,
  signal: AbortSignal,
): Promise<SnapshotInfo> {
  const sha256 = options.text("sha256");
  const folder = dirname(key);
  const manifest = folder === "." ? null : await readManifest(store, folder, signal);
  const hasManifest = manifest !== null && key === `${folder}/${manifest.file}`;
  if (!hasManifest) return { expected: { sha256, plainSha256: null }, sizeBytes: null };
  return {
    expected: { sha256: sha256 ?? manifest.storedSha256, plainSha256: manifest.sha256 },
    sizeBytes: manifest.sizeBytes,
  };
}
