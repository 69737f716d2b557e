/**
 * Resolves the source of a restore, which is a QuorateBackup, another snapshot file, a VolumeSnapshot, or a moment in an archive.
 */
import { withBackupDefaults } from "../api/apply-defaults.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  VOLUME_SNAPSHOT,
} from "../kube/resources.ts";
import type {
  ArchivedMoment,
  QuorateBackup,
  QuorateBackupStore,
  RestoreSource,
} from "../api/gen/types.ts";
import type { KubeApi, ObjectRef } from "../kube/api.ts";
import type { ArchivedState, BackupStorage, FoundSnapshot } from "../cluster/model/backup-port.ts";
import type { Claim } from "../cluster/model/kube-types.ts";
import { archivePath } from "./jobs/archive.ts";
import { pathOf } from "./jobs/job.ts";
import { backupFolder, partsOf, snapshotKey } from "../../src/backup/layout.ts";
import type { WaitReason } from "../api/conditions.ts";
import { bucketOf, storageOfClaim } from "./observed-backup.ts";
import { storedUid } from "./record.ts";
import {
  type VolumeSnapshot,
  VOLUME_SNAPSHOTS_NOT_SERVED,
  errorText,
  restoreBytes,
} from "./volume-snapshot.ts";

/** Only the status of a QuorateBackup says whether authentication was enabled when the snapshot was taken. */
const AUTH_UNKNOWN = null;

/**
 * Resolves to the location of the snapshot, or to the reason why the snapshot cannot be used: "missing" if it may still appear,
 * and "refused" if it never will. Reads from the API server without a cache, and rejects with the API server's errors.
 */
export async function findSnapshot(
  kube: KubeApi,
  namespace: string,
  source: RestoreSource,
): Promise<FoundSnapshot> {
  if (source.backupRef !== undefined)
    return await findInBackup(kube, namespace, source.backupRef.name);
  if (source.store !== undefined) {
    const { storeRef, key, sha256 = null } = source.store;
    const found = await findStore(kube, { namespace, name: storeRef.name });
    return snapshotFileIn(found, partsOf(key).join("/"), sha256, AUTH_UNKNOWN);
  }
  if (source.pvc !== undefined) {
    const { claimName, path, sha256 = null } = source.pvc;
    const found = await findClaim(kube, { namespace, name: claimName });
    return snapshotFileIn(found, partsOf(path).join("/"), sha256, AUTH_UNKNOWN);
  }
  if (source.volumeSnapshot !== undefined)
    return await findVolumeSnapshot(kube, { namespace, name: source.volumeSnapshot.name });
  if (source.archive !== undefined) return await findInArchive(kube, namespace, source.archive);
  const message =
    source.setAside === undefined
      ? "the restore does not specify a source"
      : "data that was set aside can only be restored on the volume that has it";
  return { kind: "refused", reason: "NoSource", message };
}

async function findInBackup(
  kube: KubeApi,
  namespace: string,
  name: string,
): Promise<FoundSnapshot> {
  const backup = await kube.get<QuorateBackup>(QUORATE_BACKUP, { namespace, name });
  if (backup === null)
    return {
      kind: "missing",
      reason: "BackupNotFound",
      message: `there is no QuorateBackup ${name}: create it, or specify the store and the path of the backup file`,
    };
  const { metadata, status } = backup;
  const phase = metadata.deletionTimestamp === undefined ? status?.phase : "Deleting";
  switch (phase) {
    case "Complete":
      break;
    case "Failed":
    case "Deleting":
      return {
        kind: "refused",
        reason: "BackupUnusable",
        message: `the QuorateBackup ${name} has failed or is being deleted: choose another backup`,
      };
    default:
      return {
        kind: "missing",
        reason: "BackupNotComplete",
        message: `the QuorateBackup ${name} is not complete yet`,
      };
  }
  const spec = withBackupDefaults(backup.spec);
  // The operator gives a backup's VolumeSnapshot the name of the backup.
  if (spec.destination.volumeSnapshot !== undefined)
    return await findVolumeSnapshot(kube, { namespace, name });
  const { storeRef, pvc } = spec.destination;
  const sha256 = status?.sha256 ?? null;
  const authEnabled = status?.authEnabled ?? null;
  const found = await (pvc === undefined
    ? findStore(kube, { namespace, name: storeRef?.name ?? "" })
    : findClaim(kube, { namespace, name: pvc.claimName }));
  return snapshotFileIn(found, storedKey(backup), sha256, authEnabled);
}

/** The key of a backup's snapshot in its store, or the path on its claim. */
export function storedKey(backup: QuorateBackup): string {
  const spec = withBackupDefaults(backup.spec);
  const folder = backupFolder(pathOf(spec), backup.metadata.name, storedUid(backup));
  return snapshotKey(folder, spec.compression);
}

async function findVolumeSnapshot(kube: KubeApi, ref: ObjectRef): Promise<FoundSnapshot> {
  const missing = (reason: WaitReason, message: string): FoundSnapshot => ({
    kind: "missing",
    reason,
    message,
  });
  if (!(await kube.serves(VOLUME_SNAPSHOT)))
    return missing("SnapshotsNotServed", VOLUME_SNAPSHOTS_NOT_SERVED);
  const snapshot = await kube.get<VolumeSnapshot>(VOLUME_SNAPSHOT, ref);
  if (snapshot === null)
    return missing("SnapshotNotFound", `there is no VolumeSnapshot ${ref.name}: create it`);
  if (snapshot.status?.readyToUse !== true)
    return missing(
      "SnapshotNotReady",
      `the VolumeSnapshot ${ref.name} is not ready to use yet${errorText(snapshot)}`,
    );
  return { kind: "volume", copy: { name: ref.name, bytes: restoreBytes(snapshot) } };
}

export async function findInArchive(
  kube: KubeApi,
  namespace: string,
  { storeRef, pvc, path, cluster = "", clusterID, encryptionKeySecretRef, at }: ArchivedMoment,
): Promise<{ readonly kind: "found"; readonly origin: ArchivedState } | Missing> {
  const found =
    pvc === undefined
      ? await findStore(kube, { namespace, name: storeRef?.name ?? "" })
      : await findClaim(kube, { namespace, name: pvc.claimName });
  if (found.kind !== "place") return found;
  const archive = {
    path: archivePath(path, namespace),
    cluster,
    ...(clusterID === undefined ? {} : { clusterId: clusterID }),
    keys: encryptionKeySecretRef?.name ?? null,
    at: at ?? null,
  };
  return { kind: "found", origin: { place: found.place, archive } };
}

/** Returns the location of the file `key` in a bucket or on a claim. If that place is missing, passes the reason on. */
function snapshotFileIn(
  found: FoundPlace,
  key: string,
  sha256: string | null,
  authEnabled: boolean | null,
): FoundSnapshot {
  if (found.kind !== "place") return found;
  return { kind: "found", origin: { place: found.place, key, sha256, authEnabled } };
}

type Missing = Extract<FoundSnapshot, { readonly kind: "missing" }>;

/** The bucket or the claim that holds the files, or the reason why it was not found. */
type FoundPlace = { readonly kind: "place"; readonly place: BackupStorage } | Missing;

async function findStore(kube: KubeApi, ref: ObjectRef): Promise<FoundPlace> {
  const store = await kube.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, ref);
  if (store !== null) return { kind: "place", place: bucketOf(store) };
  const message = `there is no QuorateBackupStore ${ref.name}: create it`;
  return { kind: "missing", reason: "StoreNotFound", message };
}

async function findClaim(kube: KubeApi, ref: ObjectRef): Promise<FoundPlace> {
  const claim = await kube.get<Claim>(PERSISTENT_VOLUME_CLAIM, ref);
  if (claim !== null) return { kind: "place", place: storageOfClaim(claim) };
  const message = `there is no PersistentVolumeClaim ${ref.name}: create it`;
  return { kind: "missing", reason: "ClaimNotFound", message };
}
