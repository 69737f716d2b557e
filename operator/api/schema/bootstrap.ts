/** Declares the fields that say where a cluster's data comes from: `spec.bootstrap`, and what the status reports about it. */
import { boolean, int64, list, object, string, time } from "./node.ts";
import type { ListNode, ObjectNode } from "./node.ts";
import { dnsSubdomain, exactlyOne, folder, localReference, restoreSource } from "./shared.ts";

const HEX = { maxLength: 16 } as const;
/** The most clusters in each list of a status. */
export const LISTED_CLUSTERS_MAX = 10;

const backups: ObjectNode = object(
  "BackupPlace",
  "The directory with the cluster's backups, as in the destination of its QuorateBackupSchedule. Set exactly one of storeRef and pvc. If omitted, only the archive is searched.",
  {
    storeRef: localReference("The QuorateBackupStore that holds the backups."),
    pvc: object(
      "BackupClaim",
      "A PersistentVolumeClaim in the same namespace that holds the backups.",
      {
        claimName: dnsSubdomain("Name of the PersistentVolumeClaim.", { required: true }),
      },
    ),
    path: folder("Directory in the bucket or on the volume. Defaults to the root."),
  },
  {
    rules: [
      {
        rule: exactlyOne(["storeRef", "pvc"]),
        message:
          "exactly one of backups.storeRef and backups.pvc must be set: keep one and remove the other",
      },
    ],
  },
);

export const bootstrap: ObjectNode = object(
  "BootstrapSpec",
  "Initial data of a new cluster. Set exactly one of restoreNewest and restoreFrom. You can change this field at any time, but it has no effect once the cluster or its volumes have data. To restore an existing cluster, create a QuorateTask.",
  {
    restoreNewest: object(
      "RestoreNewestSpec",
      "Restores the newest state from the archive in spec.archive or from backups, whichever is later. The cluster starts empty only if they have no files of an earlier cluster with this name. While they cannot be read, the cluster waits.",
      { backups },
    ),
    restoreFrom: restoreSource("The backup that the new cluster starts from."),
  },
  {
    rules: [
      {
        rule: exactlyOne(["restoreNewest", "restoreFrom"]),
        message:
          "exactly one of bootstrap.restoreNewest and bootstrap.restoreFrom must be set: keep one, or remove bootstrap to start empty",
      },
    ],
  },
);

export const LINEAGE_STATUS: ObjectNode = object(
  "LineageStatus",
  "Where the cluster's data came from. The archiver and the backups use it to tell the cluster's predecessors from other clusters in their directory.",
  {
    isComplete: boolean(
      "Whether the cluster has no data from any cluster besides those listed here.",
    ),
    replaced: list(
      "The IDs that the cluster had before it was restored or recovered.",
      string("ID of a cluster, in hexadecimal.", HEX),
      { maxItems: LISTED_CLUSTERS_MAX },
    ),
    restoredFrom: list(
      "The clusters whose data was restored into this one, directly or through a predecessor, and those that it has replaced.",
      object("RestoredFrom", "A restore of another cluster's data.", {
        clusterID: string("ID of the other cluster, in hexadecimal.", { ...HEX, required: true }),
        time: time("When this cluster took over.", { required: true }),
      }),
      { maxItems: LISTED_CLUSTERS_MAX },
    ),
  },
);

export const LEFT_BEHIND: ListNode = list(
  "Other clusters that have data in the same directory, which this cluster did not get. See the HistoryLeftBehind condition of the QuorateCluster.",
  object("LeftBehind", "The last state of another cluster.", {
    clusterID: string("ID of the other cluster, in hexadecimal.", { ...HEX, required: true }),
    time: time("The time of its last state.", { required: true }),
    revision: int64("The etcd revision of its last state.", { required: true, minimum: 0 }),
    key: string("The file of its newest backup. Not set for an archive.", { maxLength: 1024 }),
    storedBytes: int64("The size of that backup, or of its files in the archive.", { minimum: 0 }),
    afterDismissal: boolean("Whether an earlier state of that cluster was dismissed."),
  }),
  { maxItems: LISTED_CLUSTERS_MAX },
);
