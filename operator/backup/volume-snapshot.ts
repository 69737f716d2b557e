/**
 * Builds and inspects VolumeSnapshots, for backups in which the storage system copies a member's volume. The functions are pure.
 */
import type { DefaultedBackupSpec, QuorateBackup } from "../api/gen/types.ts";
import { quantityOf } from "../api/quantity.ts";
import { CLUSTER_LABEL } from "../cluster/model/names.ts";
import type { KubeObject } from "../kube/api.ts";
import { QUORATE_BACKUP, VOLUME_SNAPSHOT, apiVersion } from "../kube/resources.ts";
import { BACKUP_LABEL, BACKUP_UID_ANNOTATION } from "./names.ts";
import { storedUid } from "./record.ts";

/** The fields of a VolumeSnapshot that the operator reads or writes. */
export interface VolumeSnapshot extends KubeObject {
  spec: {
    readonly source: { readonly persistentVolumeClaimName?: string };
    readonly volumeSnapshotClassName?: string;
  };
  status?: {
    /** When the storage system took the snapshot. The storage system may still be copying the data. */
    readonly creationTime?: string;
    readonly readyToUse?: boolean;
    /** The minimum size of a volume that is created from the snapshot. */
    readonly restoreSize?: string | number;
    /** The error of the last attempt. The snapshot controller keeps trying. */
    readonly error?: { readonly message?: string };
  };
}

/** The message for a Kubernetes API server that does not serve the resource VolumeSnapshot. */
export const VOLUME_SNAPSHOTS_NOT_SERVED =
  "this Kubernetes cluster does not support VolumeSnapshots: install the snapshot controller and its CustomResourceDefinitions (snapshot.storage.k8s.io/v1), or use a file in a store";

/**
 * Returns the VolumeSnapshot for a backup. The QuorateBackup is its owner until just before it is complete, so Kubernetes deletes
 * an unfinished snapshot with its backup.
 */
export function buildVolumeSnapshot(
  { metadata }: QuorateBackup,
  { clusterRef, destination }: DefaultedBackupSpec,
  claimName: string,
): VolumeSnapshot {
  const { name, namespace = "", uid = "" } = metadata;
  const { className } = destination.volumeSnapshot ?? {};
  const { kind } = QUORATE_BACKUP;
  return {
    apiVersion: apiVersion(VOLUME_SNAPSHOT),
    kind: VOLUME_SNAPSHOT.kind,
    metadata: {
      name,
      namespace,
      labels: { [BACKUP_LABEL]: name, [CLUSTER_LABEL]: clusterRef.name },
      annotations: { [BACKUP_UID_ANNOTATION]: uid },
      ownerReferences: [{ apiVersion: apiVersion(QUORATE_BACKUP), kind, name, uid }],
    },
    spec: {
      source: { persistentVolumeClaimName: claimName },
      ...(className === undefined ? {} : { volumeSnapshotClassName: className }),
    },
  };
}

/**
 * Whether the snapshot was made for this backup, and not for another one of the same name. `storedUid` is the UID that the backup
 * had at that time. It differs from `metadata.uid` if the QuorateBackup has since been restored from a copy.
 */
export function isSnapshotOfBackup({ metadata }: VolumeSnapshot, backup: QuorateBackup): boolean {
  return metadata.annotations?.[BACKUP_UID_ANNOTATION] === storedUid(backup);
}

/** Whether the backup's data is gone or soon will be. `snapshot` is the VolumeSnapshot that has the backup's name. */
export function isGone(snapshot: VolumeSnapshot | null, backup: QuorateBackup): boolean {
  return (
    snapshot === null ||
    snapshot.metadata.deletionTimestamp !== undefined ||
    !isSnapshotOfBackup(snapshot, backup)
  );
}

/** Returns the minimum size of a volume created from the snapshot, or null if the storage system does not report it. */
export function restoreBytes({ status }: VolumeSnapshot): number | null {
  return status?.restoreSize === undefined ? null : quantityOf(status.restoreSize);
}

/** The storage's last error as the end of a sentence; empty if there is none. */
export function errorText({ status }: VolumeSnapshot): string {
  const message = status?.error?.message;
  return message === undefined || message === "" ? "" : `: ${message}`;
}
