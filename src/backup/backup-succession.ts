/** Applies the rules of `succession.ts` to a folder of backups. */
import { dirname } from "node:path/posix";
import { type BrokenBackup, listBackups } from "./list-backups.ts";
import type { ObjectStore } from "./store.ts";
import type { LeftBehind, Lineage, Period } from "./succession.ts";
import { readNotes, reportLeftBehind, updateNotes } from "./succession-notes.ts";
import { partsOf } from "./layout.ts";

/** The backups of all clusters that have had one name. Clusters with other names or namespaces may share the folder. */
export interface BackupFolder {
  /** Null for the root of the store. */
  readonly path: string | null;
  readonly namespace: string;
  readonly cluster: string;
}

interface BackupPeriod extends Period {
  readonly key: string;
  /** When the snapshot was written, by the clock of the store; null if that is unknown. */
  readonly storedMs: number | null;
}

export interface FolderContents {
  /** The path without extra slashes. */
  readonly folder: string;
  readonly periods: readonly BackupPeriod[];
  /** The backups in the folder that cannot be restored, and may be from a cluster with this name. */
  readonly broken: readonly BrokenBackup[];
  /** Describes the other backups of clusters with this name. */
  readonly doubts: readonly string[];
}

export async function readBackupFolder(
  store: ObjectStore,
  { path, namespace, cluster }: BackupFolder,
  signal: AbortSignal,
): Promise<FolderContents> {
  const folder = partsOf(path).join("/");
  const { backups, broken } = await listBackups(store, path, signal);
  const named = backups.filter(({ manifest }) => manifest.cluster === cluster);
  const own = named.filter(
    (each) => each.path === folder && each.manifest.backup.namespace === namespace,
  );
  const periods = own.toReversed().map(({ snapshot, manifest }): BackupPeriod => {
    const { clusterId, revision, created } = manifest;
    const times = { fromMs: Date.parse(created), toMs: Date.parse(created) };
    const file = { key: snapshot.key, storedBytes: snapshot.bytes, storedMs: snapshot.modifiedMs };
    return { name: clusterId, clusterId, ...times, firstRevision: revision, revision, ...file };
  });
  const doubts = named
    .filter((each) => !own.includes(each))
    .map(
      ({ snapshot, manifest }) =>
        `${snapshot.key} is from the namespace ${manifest.backup.namespace} or from a folder below this one`,
    );
  const mayBeOwn = (each: BrokenBackup): boolean =>
    dirname(each.folder) === (folder || ".") && (each.manifest?.cluster ?? cluster) === cluster;
  return { folder, periods, broken: broken.filter(mayBeOwn), doubts };
}

/** Updates the notes for the cluster with the ID `own`, and returns the newest backup of each that it has left behind. */
export async function reviewBackups(
  store: ObjectStore,
  wanted: BackupFolder,
  { own, lineage }: { readonly own: string; readonly lineage: Lineage },
  signal: AbortSignal,
): Promise<LeftBehind[]> {
  const { folder: path, periods } = await readBackupFolder(store, wanted, signal);
  const folder = { periods, notes: await readNotes(store, path, signal) };
  const succession = await updateNotes(store, path, { own, lineage, folder }, signal);
  return reportLeftBehind(succession, own, lineage);
}
