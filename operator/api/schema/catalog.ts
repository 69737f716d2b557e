/**
 * Declares each custom resource: its names, its schema, its validation rules, and its columns in `kubectl get`. The CRDs, the
 * TypeScript types, and the reference page are generated from this. That page lists the resources in the same order.
 */
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  QUORATE_USER,
} from "../../kube/resources.ts";
import {
  BACKUP_SPEC,
  BACKUP_STATUS,
  SCHEDULE_SPEC,
  SCHEDULE_STATUS,
  STORE_SPEC,
  STORE_STATUS,
} from "./backup.ts";
import { accessModeStays } from "./cluster-server.ts";
import { CLUSTER_SPEC } from "./cluster-spec.ts";
import { CLUSTER_STATUS } from "./cluster-status.ts";
import type { PrinterColumn, ResourceSchema } from "./node.ts";
import { REQUEST_NAME_MAX, nameRule } from "./shared.ts";
import { TASK_SPEC, TASK_STATUS } from "./task.ts";
import { USER_SPEC, USER_STATUS } from "./user.ts";

function column(
  name: string,
  jsonPath: string,
  description: string,
  options: { readonly type?: PrinterColumn["type"]; readonly priority?: 1 } = {},
): PrinterColumn {
  return { name, type: options.type ?? "string", jsonPath, description, ...options };
}

/** Returns the JSONPath of a field of the condition `type`. */
function conditionPath(type: string, field: "status" | "reason"): string {
  return `.status.conditions[?(@.type=="${type}")].${field}`;
}

const AGE = column("Age", ".metadata.creationTimestamp", "Time since the object was created.", {
  type: "date",
});
/** The options of a column that only `kubectl get -o wide` shows. */
const WIDE = { priority: 1 } as const;

const CLUSTER: ResourceSchema = {
  resource: QUORATE_CLUSTER,
  singular: "quoratecluster",
  shortNames: ["qc"],
  doc: "A Quorate cluster: an etcd-compatible, replicated key-value store.",
  spec: CLUSTER_SPEC,
  status: CLUSTER_STATUS,
  rules: [
    nameRule(40, "the names of pods, Services and certificates are made from it"),
    accessModeStays,
  ],
  columns: [
    column(
      "Ready",
      conditionPath("Ready", "status"),
      "Whether all members are healthy and match the spec.",
    ),
    column("Status", conditionPath("Ready", "reason"), "Reason of the Ready condition."),
    column("Replicas", ".spec.replicas", "Desired number of members.", { type: "integer" }),
    column("Version", ".status.version", "Lowest version of a running member."),
    column("Leader", ".status.leader", "Name of the leader."),
    column("Members", ".status.readyMembers", "Ready members, and the desired number."),
    AGE,
    column("DB Size", ".status.dbSize", "Size of the largest database.", WIDE),
    column("Quota", ".status.dbQuota", "Database size above which writes are rejected.", WIDE),
    column("Last Backup", ".status.backup.lastSuccess", "Time since the newest backup.", {
      type: "date",
      priority: 1,
    }),
    column("Operation", ".status.operation.type", "Current operation.", WIDE),
  ],
  scale: {
    specReplicasPath: ".spec.replicas",
    statusReplicasPath: ".status.replicas",
    labelSelectorPath: ".status.selector",
  },
};

const BACKUP: ResourceSchema = {
  resource: QUORATE_BACKUP,
  singular: "quoratebackup",
  shortNames: ["qb"],
  doc: "A single snapshot of a cluster, in an object store or on a volume. A backup is kept when its cluster is deleted.",
  spec: BACKUP_SPEC,
  status: BACKUP_STATUS,
  rules: [nameRule(REQUEST_NAME_MAX, "the name of a Job is made from it")],
  columns: [
    column("Cluster", ".spec.clusterRef.name", "The cluster to back up."),
    column("Phase", ".status.phase", "Current phase."),
    column("Revision", ".status.revision", "Revision of the snapshot.", { type: "integer" }),
    column("Size", ".status.storedSize", "Size of the stored file."),
    AGE,
    column("URI", ".status.uri", "Location of the snapshot.", WIDE),
    column("Message", ".status.message", "What the object is waiting for, or why it failed.", WIDE),
  ],
  selectable: [".spec.clusterRef.name"],
};

const SCHEDULE: ResourceSchema = {
  resource: QUORATE_BACKUP_SCHEDULE,
  singular: "quoratebackupschedule",
  shortNames: ["qbs"],
  doc: "Creates QuorateBackups on a schedule, and deletes old ones.",
  spec: SCHEDULE_SPEC,
  status: SCHEDULE_STATUS,
  rules: [nameRule(36, "the names of its backups are made from it and the time")],
  columns: [
    column("Schedule", ".spec.schedule", "The schedule, in cron format."),
    column("Cluster", ".spec.backupTemplate.spec.clusterRef.name", "The cluster to back up."),
    column("Suspend", ".spec.suspend", "Whether the schedule is suspended.", { type: "boolean" }),
    column("Last Success", ".status.lastSuccessTime", "Time since the newest backup.", {
      type: "date",
    }),
    column("Kept", ".status.kept", "Number of complete backups.", { type: "integer" }),
    AGE,
    column("Next", ".status.nextScheduleTime", "When the next backup is due.", WIDE),
    column(
      "Message",
      ".status.message",
      "What the schedule is waiting for, or why the last backup failed.",
      WIDE,
    ),
  ],
  selectable: [".spec.backupTemplate.spec.clusterRef.name"],
};

const STORE: ResourceSchema = {
  resource: QUORATE_BACKUP_STORE,
  singular: "quoratebackupstore",
  shortNames: ["qbst"],
  doc: "An object storage bucket for backups and archives, with its credentials.",
  spec: STORE_SPEC,
  status: STORE_STATUS,
  rules: [],
  columns: [
    column("Ready", conditionPath("Ready", "status"), "Whether the store can be used."),
    column("Bucket", ".spec.*['bucket','container']", "Name of the bucket or the container."),
    column("Endpoint", ".spec.*.endpoint", "URL of the service."),
    AGE,
    column("Message", ".status.message", "Why the object is not ready.", WIDE),
  ],
};

const TASK: ResourceSchema = {
  resource: QUORATE_TASK,
  singular: "quoratetask",
  shortNames: ["qt"],
  doc: "An action that runs once on a QuorateCluster, such as a defragmentation or a restore. Applying an existing task again does not repeat the action.",
  spec: TASK_SPEC,
  status: TASK_STATUS,
  rules: [nameRule(REQUEST_NAME_MAX, "the names of what it makes are made from it")],
  columns: [
    column("Cluster", ".spec.clusterRef.name", "The cluster of the task."),
    column("Phase", ".status.phase", "Current phase."),
    AGE,
    column("Message", ".status.message", "What the object is waiting for, or why it failed.", WIDE),
  ],
  selectable: [".spec.clusterRef.name"],
};

const USER: ResourceSchema = {
  resource: QUORATE_USER,
  singular: "quorateuser",
  shortNames: ["qu"],
  doc: "An etcd user in a QuorateCluster, with its permissions and a Secret that an application uses to log in.",
  spec: USER_SPEC,
  status: USER_STATUS,
  rules: [
    nameRule(64, "it is the common name of a certificate"),
    {
      rule: "self.metadata.name != 'root' || has(self.spec.userName)",
      message:
        "metadata.name must not be root: the operator manages that user. Choose another name, or set spec.userName",
    },
  ],
  columns: [
    column("Cluster", ".spec.clusterRef.name", "The cluster of the user."),
    column("Ready", conditionPath("Ready", "status"), "Whether an application can log in."),
    column("Secret", ".status.secretName", "The Secret for applications."),
    AGE,
    column("Message", ".status.message", "Why the object is not ready.", WIDE),
  ],
  selectable: [".spec.clusterRef.name"],
};

export const RESOURCE_SCHEMAS: readonly ResourceSchema[] = [
  CLUSTER,
  BACKUP,
  SCHEDULE,
  STORE,
  TASK,
  USER,
];
