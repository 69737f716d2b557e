/**
 * The permissions of the operator, and those of its users. The chart's Roles are generated from this list, and a test compares it
 * with the requests that the code sends.
 */
import {
  CERTIFICATE,
  CERTIFICATE_REQUEST,
  CONFIG_MAP,
  DEPLOYMENT,
  EVENT,
  JOB,
  LEASE,
  NAMESPACE,
  NETWORK_POLICY,
  NODE,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  POD_DISRUPTION_BUDGET,
  POD_MONITOR,
  PROMETHEUS_RULE,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  QUORATE_USER,
  SECRET,
  SERVICE,
  SERVICE_ACCOUNT,
  STATEFUL_SET,
  STORAGE_CLASS,
  TLS_ROUTE,
  VOLUME_SNAPSHOT,
} from "../kube/resources.ts";
import type { Resource } from "../kube/api.ts";

/** A rule as in a Role. "" is the core group; `a/b` is a subresource. */
export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
}

/** A rule with its reason, for administrators who decide whether to grant it. */
export interface Permission extends PolicyRule {
  readonly why: string;
}

type Verb =
  | "get"
  | "list"
  | "watch"
  | "create"
  | "update"
  | "patch"
  | "delete"
  | "deletecollection";

const READ: readonly Verb[] = ["get", "list", "watch"];
/** A server-side apply needs `patch`, and `create` if the object does not exist. */
const APPLY: readonly Verb[] = ["create", "patch"];
const CUSTOM_RESOURCES: readonly Resource[] = [
  QUORATE_CLUSTER,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_TASK,
  QUORATE_USER,
];

/** Returns a permission. If `subresource` is given, the permission applies only to that subresource. */
function rule(
  resources: Resource | readonly Resource[],
  verbs: readonly Verb[],
  why: string,
  subresource: string | null = null,
): Permission {
  const all: readonly Resource[] = [resources].flat();
  return {
    apiGroups: [...new Set(all.map(({ group }) => group))],
    resources: all.map(({ plural }) =>
      subresource === null ? plural : `${plural}/${subresource}`,
    ),
    verbs,
    why,
  };
}

/** Permissions in the watched namespaces. */
export const NAMESPACED_RULES: readonly Permission[] = [
  rule(CUSTOM_RESOURCES, [...READ, "patch"], "Reads what you ask for, and sets its finalizers."),
  rule(CUSTOM_RESOURCES, ["patch"], "Writes the status.", "status"),
  rule(
    CUSTOM_RESOURCES,
    ["update"],
    "Owns objects that block the deletion of their owner.",
    "finalizers",
  ),
  rule(QUORATE_BACKUP, ["create", "delete"], "Creates and deletes the backups of a schedule."),
  rule(QUORATE_TASK, ["delete"], "Deletes finished tasks."),
  rule(STATEFUL_SET, [...READ, ...APPLY, "update", "delete"], "Runs the members."),
  rule(DEPLOYMENT, [...READ, ...APPLY, "delete"], "Runs the pods that archive clusters."),
  rule(JOB, [...READ, ...APPLY, "delete"], "Copies, checks and restores snapshots."),
  rule(POD, [...READ, "patch", "delete"], "Labels the members' pods and restarts them."),
  rule(POD, ["patch"], "Changes CPU and memory of the members without a restart.", "resize"),
  rule(
    PERSISTENT_VOLUME_CLAIM,
    [...READ, ...APPLY, "delete"],
    "Grows volumes, and deletes those of removed members.",
  ),
  rule(
    [SERVICE, SERVICE_ACCOUNT],
    [...READ, ...APPLY, "delete"],
    "Gives members and clients their addresses, and pods an account without rights.",
  ),
  rule(
    CONFIG_MAP,
    [...READ, ...APPLY, "update", "delete"],
    "Keeps the operator's journal, the members' boot files, and the record of deleted users.",
  ),
  rule(
    SECRET,
    ["get", ...APPLY, "update", "delete"],
    "Keeps certificates and passwords. Without list, the operator reads only Secrets that it knows by name.",
  ),
  rule(
    POD_DISRUPTION_BUDGET,
    [...READ, ...APPLY, "delete"],
    "Keeps a quorum while nodes are drained.",
  ),
  rule(NETWORK_POLICY, [...READ, ...APPLY, "delete"], "Protects the peer port."),
  rule([POD_MONITOR, PROMETHEUS_RULE], [...READ, ...APPLY, "delete"], "Sets up monitoring."),
  rule(CERTIFICATE, [...READ, ...APPLY, "delete"], "Requests certificates from cert-manager."),
  rule(TLS_ROUTE, [...READ, ...APPLY, "delete"], "Leads gateways to the members."),
  rule(
    VOLUME_SNAPSHOT,
    ["get", ...APPLY, "delete"],
    "Takes snapshots of volumes as backups, and deletes those that have expired.",
  ),
  rule(CERTIFICATE_REQUEST, ["list"], "Finds out why cert-manager issues no certificate."),
  rule(
    EVENT,
    ["list", ...APPLY],
    "Records events, and finds out why Kubernetes rejects a member's pod.",
  ),
  rule(
    NAMESPACE,
    ["get"],
    "Notices that a namespace is being deleted. In a Role this is the right to read its own namespace.",
  ),
];

/**
 * Permissions on cluster-scoped objects. Without these permissions, the operator waits for the user whenever a decision needs one
 * of those objects.
 */
export const CLUSTER_RULES: readonly Permission[] = [
  rule(NODE, ["get", "list"], "Finds out whether the node of a member still exists, and its zone."),
  rule(PERSISTENT_VOLUME, ["get"], "Finds the nodes of a volume, for repairs and restores."),
  rule(
    STORAGE_CLASS,
    ["list"],
    "Finds out who provides the volumes of a class, and on which nodes.",
  ),
  rule(
    PERSISTENT_VOLUME,
    ["list"],
    "Finds the access mode of volumes that an administrator provides.",
  ),
];

/** Permissions in the operator's own namespace. */
export const OWN_RULES: readonly Permission[] = [
  rule(LEASE, ["get", "create", "update"], "Elects the replica that works."),
  rule(EVENT, APPLY, "Records events."),
];

/** Added to the role `view`. */
export const VIEW_RULES: readonly Permission[] = [
  rule(CUSTOM_RESOURCES, READ, "Reads the resources."),
];

/** Added to the roles `edit` and `admin`. */
export const EDIT_RULES: readonly Permission[] = [
  rule(
    CUSTOM_RESOURCES,
    ["create", "update", "patch", "delete", "deletecollection"],
    "Changes the resources.",
  ),
  rule(QUORATE_CLUSTER, ["get", "update", "patch"], "Uses kubectl scale.", "scale"),
];
