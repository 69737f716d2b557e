/**
 * Implements `quorate-operator transfer backup`, which runs in a backup Job. It streams a member's snapshot to an object store
 * and verifies it. The manifest, a file that describes the snapshot, is written last, so a backup is complete if its manifest
 * exists.
 */
import { dirname, normalize } from "node:path";
import {
  type Compression,
  MANIFEST_BYTES_MAX,
  type Manifest,
  decodeManifest,
  encodeManifest,
  backupFolder,
  manifestKey,
  snapshotKey,
} from "../layout.ts";
import { type ObjectStore, StoreError, getSmall } from "../store.ts";
import { type BackupResult, TransferError } from "./result.ts";
import { type Source, type SourceOptions, copySource } from "./source.ts";
import { Meter, checkedSnapshot, compressed } from "./streams.ts";
import { type ExpectedHashes, verifySnapshot } from "./verify.ts";

/** Time limit for deleting an unverified snapshot. A pod that is being stopped has only thirty seconds left. */
const DELETE_MS = 10_000;

export interface BackupOptions {
  readonly store: ObjectStore;
  /** Folder of all backups of the destination; null: the root. */
  readonly path: string | null;
  readonly backup: Manifest["backup"];
  readonly cluster: string;
  /** Version of the members; null: the etcd version that they report. */
  readonly serverVersion: string | null;
  readonly compression: Compression;
  readonly verify: boolean;
  readonly source: Omit<SourceOptions, "signal">;
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  readonly log: (line: string) => void;
}

/** Makes the backup. If a previous attempt completed the backup but its result was lost, returns that result again. */
export async function runBackup(options: BackupOptions): Promise<BackupResult> {
  const { store, backup, signal, log } = options;
  const beganMs = options.now();
  const folder = backupFolder(options.path, backup.name, backup.uid);
  const existing = await readManifest(store, folder, signal);
  if (existing !== null && existing.backup.uid !== backup.uid)
    throw new TransferError(
      "StoreConflict",
      `${store.uri(manifestKey(folder))} belongs to the backup with uid ${existing.backup.uid}`,
    );
  if (existing !== null) log(`a previous attempt has already completed ${store.uri(folder)}`);
  const isNewUpload = existing === null;
  const manifest = existing ?? (await upload(options, folder));
  const key = `${folder}/${manifest.file}`;
  if (options.verify) {
    log(`verifying ${store.uri(key)}`);
    const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
    if (isNewUpload) await verifyUpload(store, key, expected, signal, log);
    else await verifySnapshot(store, key, expected, signal);
  }
  if (isNewUpload) {
    const text = encodeManifest(manifest);
    await store.put(manifestKey(folder), asStream(text), { owner: backup.uid, signal });
  }
  return {
    kind: "backup",
    uri: store.uri(key),
    member: manifest.member,
    revision: manifest.revision,
    clusterId: manifest.clusterId,
    serverVersion: manifest.serverVersion,
    authEnabled: manifest.authEnabled,
    sizeBytes: manifest.sizeBytes,
    storedBytes: manifest.storedBytes,
    sha256: manifest.storedSha256,
    verified: options.verify,
    confirmed: manifest.confirmed === true,
    seconds: Math.ceil((options.now() - beganMs) / 1000),
  };
}

/**
 * Verifies a snapshot before its manifest exists. Deletes the snapshot if verification fails or is interrupted, because no
 * manifest would ever refer to it: the next attempt stores a new snapshot.
 */
export async function verifyUpload(
  store: ObjectStore,
  key: string,
  expected: ExpectedHashes,
  signal: AbortSignal,
  log: (line: string) => void,
): Promise<void> {
  try {
    await verifySnapshot(store, key, expected, signal);
  } catch (thrown) {
    await deleteUnlessComplete(store, key, AbortSignal.timeout(DELETE_MS)).catch(
      (error: unknown) => {
        log(`${store.uri(key)} is left behind: ${String(error)}`);
      },
    );
    throw thrown;
  }
}

/**
 * Deletes the snapshot unless its folder has a manifest. A manifest can exist if Kubernetes has given up on this pod's node, and
 * a replacement pod has completed the backup while this pod was still running.
 */
async function deleteUnlessComplete(
  store: ObjectStore,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const manifest = normalize(manifestKey(dirname(key)));
  if ((await store.head(manifest, signal)) === null) await store.delete(key, signal);
}

/** Returns the folder's manifest, or null if there is none. Rejects with "SnapshotDamaged" if the manifest is invalid. */
export async function readManifest(
  store: ObjectStore,
  folder: string,
  signal: AbortSignal,
): Promise<Manifest | null> {
  const key = manifestKey(folder);
  try {
    return decodeManifest(await getSmall(store, key, MANIFEST_BYTES_MAX, signal));
  } catch (thrown) {
    if (thrown instanceof StoreError && thrown.kind === "notFound") return null;
    if (thrown instanceof StoreError) throw thrown;
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    throw new TransferError("SnapshotDamaged", `${store.uri(key)}: ${reason}`, thrown);
  }
}

async function upload(options: BackupOptions, folder: string): Promise<Manifest> {
  const { source, signal, log } = options;
  return await copySource({ ...source, signal }, log, (each) =>
    storeSnapshot(each, folder, options),
  );
}

/** Stores the snapshot in this folder, and returns the manifest that belongs to it. The caller verifies the file. */
export async function storeSnapshot(
  source: Source,
  folder: string,
  options: Omit<BackupOptions, "source" | "verify" | "path">,
): Promise<Manifest> {
  const { store, backup, compression, log } = options;
  const created = new Date(options.now()).toISOString();
  const { member } = source;
  log(
    `reading ${member.name} (${member.isLeader ? "the leader" : "a follower"}) at revision ${source.revision}`,
  );
  const { index, term } = await source.position();
  const key = snapshotKey(folder, compression);
  const { plain, stored } = await streamToStore(source, store, key, options);
  log(`stored ${store.uri(key)}: ${stored.bytes} bytes, uncompressed ${plain.bytes}`);
  return {
    formatVersion: 1,
    backup,
    cluster: options.cluster,
    clusterId: source.clusterId,
    serverVersion: options.serverVersion ?? member.version,
    member: member.name,
    revision: source.revision,
    // The index is 0 if the server does not report the snapshot's position in the log, as with etcd.
    ...(index === 0 ? {} : { index, term }),
    confirmed: source.isConfirmed,
    authEnabled: source.authEnabled,
    created,
    file: key.slice(folder.length + 1),
    compression,
    sizeBytes: plain.bytes,
    sha256: plain.sha256(),
    storedBytes: stored.bytes,
    storedSha256: stored.sha256(),
  };
}

async function streamToStore(
  source: Source,
  store: ObjectStore,
  key: string,
  { backup, compression, signal }: Pick<BackupOptions, "backup" | "compression" | "signal">,
): Promise<{ readonly plain: Meter; readonly stored: Meter }> {
  const plain = new Meter();
  const stored = new Meter();
  const bytes = plain.through(
    checkedSnapshot(source.bytes, `the snapshot from ${source.member.endpoint}`),
  );
  const body = stored.through(compression === "Gzip" ? compressed(bytes) : bytes);
  await store.put(key, body, { owner: backup.uid, signal });
  return { plain, stored };
}

async function* asStream(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, undefined> {
  yield bytes;
}
