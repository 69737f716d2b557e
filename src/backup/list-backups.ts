/** Finds the backups in an object store from its files alone, so that neither a cluster nor a QuorateBackup has to exist. */
import { basename, dirname } from "node:path/posix";
import { archiveOfKey } from "./archiver/layout.ts";
import { type Manifest, manifestKey, partsOf, snapshotKey } from "./layout.ts";
import { lookUp, type ObjectInfo, type ObjectStore, StoreError } from "./store.ts";
import { readManifest } from "./transfer/backup.ts";
import { TransferError } from "./transfer/result.ts";

export interface ListedBackup {
  /** The folder in which the backup's own folder lies: the `path` of its destination, or "" for the root. */
  readonly path: string;
  /** The snapshot file. A restore takes its key. */
  readonly snapshot: ObjectInfo;
  readonly manifest: Manifest;
}

/** The folder of a backup that cannot be restored. */
export interface BrokenBackup {
  readonly folder: string;
  /** "unfinished": there is a snapshot without a manifest, so the upload is still running, or it was interrupted. */
  readonly fault: "unfinished" | "damaged";
  readonly message: string;
  /** Null if there is no valid one. */
  readonly manifest: Manifest | null;
  /** When the backup was made, by its manifest or else by its oldest file. Infinity if the store does not say. */
  readonly createdMs: number;
}

export interface BackupListing {
  /** The complete backups of all clusters, the newest first. */
  readonly backups: readonly ListedBackup[];
  readonly broken: readonly BrokenBackup[];
}

/** How many manifests are read at a time. */
const PARALLEL = 16;
/** A backup's folder is named NAME-UID. The UID keeps other programs' folders with a `manifest.json` out of the listing. */
const FOLDER_PATTERN = /-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Lists the backups at any depth below `path`, which is null for the root. The snapshots of archives are left out. Rejects if
 * the store cannot be listed completely or a manifest cannot be fetched, so an empty result means that there are no backups.
 */
export async function listBackups(
  store: ObjectStore,
  path: string | null,
  signal: AbortSignal,
): Promise<BackupListing> {
  return await backupsAmong(store, await listFolder(store, path, signal), signal);
}

/** Lists all objects below `path`, which is null for the root. */
export async function listFolder(
  store: ObjectStore,
  path: string | null,
  signal: AbortSignal,
): Promise<readonly ObjectInfo[]> {
  const prefix = partsOf(path)
    .map((part) => `${part}/`)
    .join("");
  const objects: ObjectInfo[] = [];
  for await (const object of store.list(prefix, signal)) objects.push(object);
  return objects;
}

/** Like `listBackups`, for objects that the caller has listed. */
export async function backupsAmong(
  store: ObjectStore,
  objects: readonly ObjectInfo[],
  signal: AbortSignal,
): Promise<BackupListing> {
  const files = objects.filter(({ key }) => isBackupFile(key));
  const folders = [...Map.groupBy(files, ({ key }) => dirname(key))];
  const found: (ListedBackup | BrokenBackup | null)[] = [];
  for (let at = 0; at < folders.length; at += PARALLEL) {
    const batch = folders.slice(at, at + PARALLEL);
    found.push(...(await Promise.all(batch.map((each) => readBackup(store, ...each, signal)))));
  }
  const existing = found.filter((each) => each !== null);
  return {
    backups: newestFirst(
      existing.filter((each) => "snapshot" in each),
      ({ path, manifest: { clusterId, created, revision } }) => ({
        history: `${path}/${clusterId}`,
        unixMs: Date.parse(created),
        revision,
      }),
    ),
    broken: existing.filter((each) => "fault" in each),
  };
}

function isBackupFile(key: string): boolean {
  const folder = dirname(key);
  const known = [manifestKey(folder), snapshotKey(folder, "Gzip"), snapshotKey(folder, "None")];
  return known.includes(key) && archiveOfKey(key) === null;
}

/** Returns null if the folder is not that of a backup, or if the backup was deleted after the listing. */
async function readBackup(
  store: ObjectStore,
  folder: string,
  files: readonly ObjectInfo[],
  signal: AbortSignal,
): Promise<ListedBackup | BrokenBackup | null> {
  const storedMs = Math.min(...files.map(({ modifiedMs }) => modifiedMs ?? Infinity));
  const broken = (fault: BrokenBackup["fault"], message: string): BrokenBackup | null =>
    FOLDER_PATTERN.test(basename(folder))
      ? { folder, fault, message, manifest: null, createdMs: storedMs }
      : null;
  const key = manifestKey(folder);
  if (!files.some((file) => file.key === key))
    return broken("unfinished", `${store.uri(folder)} has no manifest, so it is not complete`);
  let manifest: Manifest | null;
  try {
    manifest = await readManifest(store, folder, signal);
  } catch (thrown) {
    if (!(thrown instanceof TransferError && thrown.reason === "SnapshotDamaged")) throw thrown;
    return broken("damaged", thrown.message);
  }
  if (manifest === null) {
    if ((await lookUp(store, key, signal)) === null) return null;
    throw new StoreError("failed", `${store.uri(key)} is listed, but could not be read`);
  }
  const fileKey = `${folder}/${manifest.file}`;
  const snapshot = files.find((file) => file.key === fileKey);
  if (snapshot === undefined) {
    const message = `${store.uri(fileKey)} does not exist`;
    return { folder, fault: "damaged", message, manifest, createdMs: Date.parse(manifest.created) };
  }
  return { path: folder.split("/").slice(0, -1).join("/"), snapshot, manifest };
}

/**
 * Sorts states by their times. The states of each history then take its places in the order of their revisions, because the clock
 * of one Job can be wrong.
 */
export function newestFirst<State>(
  states: readonly State[],
  rankOf: (state: State) => { history: string; unixMs: number; revision: number },
): State[] {
  const byTime = states
    .map((state) => ({ state, ...rankOf(state) }))
    .toSorted((a, b) => b.unixMs - a.unixMs || b.revision - a.revision);
  const byRevision = Map.groupBy(
    byTime.toSorted((a, b) => b.revision - a.revision),
    ({ history }) => history,
  );
  return byTime.map((place) => (byRevision.get(place.history)?.shift() ?? place).state);
}
