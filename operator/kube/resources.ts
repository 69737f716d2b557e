/** The kinds that the operator reads or writes. */
import type { Resource } from "./api.ts";

/** API group and version of Quorate's custom resources. */
export const GROUP = "quorate.io";
export const VERSION = "v1alpha1";
/** Field manager of the operator in server-side apply, and the label `managed-by` of its objects. */
export const FIELD_MANAGER = "quorate-operator";

type Scope = "Namespaced" | "Cluster";

function resource(
  group: string,
  version: string,
  kind: string,
  plural: string,
  scope: Scope = "Namespaced",
): Resource {
  return { group, version, kind, plural, namespaced: scope === "Namespaced" };
}

function quorate(kind: string, plural: string): Resource {
  return resource(GROUP, VERSION, kind, plural);
}

export const QUORATE_CLUSTER: Resource = quorate("QuorateCluster", "quorateclusters");
export const QUORATE_BACKUP: Resource = quorate("QuorateBackup", "quoratebackups");
export const QUORATE_BACKUP_SCHEDULE: Resource = quorate(
  "QuorateBackupSchedule",
  "quoratebackupschedules",
);
export const QUORATE_BACKUP_STORE: Resource = quorate("QuorateBackupStore", "quoratebackupstores");
export const QUORATE_TASK: Resource = quorate("QuorateTask", "quoratetasks");
export const QUORATE_USER: Resource = quorate("QuorateUser", "quorateusers");

function core(kind: string, plural: string, scope: Scope = "Namespaced"): Resource {
  return resource("", "v1", kind, plural, scope);
}

export const POD: Resource = core("Pod", "pods");
export const PERSISTENT_VOLUME_CLAIM: Resource = core(
  "PersistentVolumeClaim",
  "persistentvolumeclaims",
);
export const PERSISTENT_VOLUME: Resource = core("PersistentVolume", "persistentvolumes", "Cluster");
export const SERVICE: Resource = core("Service", "services");
export const CONFIG_MAP: Resource = core("ConfigMap", "configmaps");
export const SECRET: Resource = core("Secret", "secrets");
export const SERVICE_ACCOUNT: Resource = core("ServiceAccount", "serviceaccounts");
export const NODE: Resource = core("Node", "nodes", "Cluster");
export const NAMESPACE: Resource = core("Namespace", "namespaces", "Cluster");

export const STATEFUL_SET: Resource = resource("apps", "v1", "StatefulSet", "statefulsets");
export const DEPLOYMENT: Resource = resource("apps", "v1", "Deployment", "deployments");
export const JOB: Resource = resource("batch", "v1", "Job", "jobs");
export const LEASE: Resource = resource("coordination.k8s.io", "v1", "Lease", "leases");
export const EVENT: Resource = resource("events.k8s.io", "v1", "Event", "events");
export const POD_DISRUPTION_BUDGET: Resource = resource(
  "policy",
  "v1",
  "PodDisruptionBudget",
  "poddisruptionbudgets",
);
export const NETWORK_POLICY: Resource = resource(
  "networking.k8s.io",
  "v1",
  "NetworkPolicy",
  "networkpolicies",
);
export const STORAGE_CLASS: Resource = resource(
  "storage.k8s.io",
  "v1",
  "StorageClass",
  "storageclasses",
  "Cluster",
);
export const CSI_DRIVER: Resource = resource(
  "storage.k8s.io",
  "v1",
  "CSIDriver",
  "csidrivers",
  "Cluster",
);
export const CUSTOM_RESOURCE_DEFINITION: Resource = resource(
  "apiextensions.k8s.io",
  "v1",
  "CustomResourceDefinition",
  "customresourcedefinitions",
  "Cluster",
);

/**
 * Kinds of cert-manager, the Prometheus operator, the Gateway API and the snapshot controller, which may be installed or removed
 * at any time.
 */
export const CERTIFICATE: Resource = resource(
  "cert-manager.io",
  "v1",
  "Certificate",
  "certificates",
);
export const CERTIFICATE_REQUEST: Resource = resource(
  "cert-manager.io",
  "v1",
  "CertificateRequest",
  "certificaterequests",
);
export const POD_MONITOR: Resource = resource(
  "monitoring.coreos.com",
  "v1",
  "PodMonitor",
  "podmonitors",
);
export const TLS_ROUTE: Resource = resource(
  "gateway.networking.k8s.io",
  "v1",
  "TLSRoute",
  "tlsroutes",
);
export const VOLUME_SNAPSHOT: Resource = resource(
  "snapshot.storage.k8s.io",
  "v1",
  "VolumeSnapshot",
  "volumesnapshots",
);
export const PROMETHEUS_RULE: Resource = resource(
  "monitoring.coreos.com",
  "v1",
  "PrometheusRule",
  "prometheusrules",
);

/** Exists on OpenShift only. */
export const SECURITY_CONTEXT_CONSTRAINTS: Resource = resource(
  "security.openshift.io",
  "v1",
  "SecurityContextConstraints",
  "securitycontextconstraints",
  "Cluster",
);

/** The value of the field `apiVersion`, such as "v1" or "apps/v1". */
export function apiVersion({ group, version }: Resource): string {
  return group === "" ? version : `${group}/${version}`;
}
