/** Names, labels and ports of everything that belongs to a cluster. */
import { digestOf } from "../../base/digest.ts";
import { FIELD_MANAGER } from "../../kube/resources.ts";

/** On the pods of members: "voter" or "learner". */
export const ROLE_LABEL = "quorate.io/role";
/** On the pod of a surge member: "true". */
export const SURGE_LABEL = "quorate.io/surge";
export const CLUSTER_LABEL = "quorate.io/cluster";
/** On pods, from the StatefulSet controller: the revision of the template that they match. */
export const REVISION_LABEL = "controller-revision-hash";
/**
 * On pods: a digest of their boot file, which has the member's boot ticket and fence. When the digest changes, the kubelet
 * refreshes the volume with that file at once.
 */
export const BOOT_ANNOTATION = "quorate.io/boot";
/** On a pod whose CPU and memory are being changed: the revision that it will get. Until then the pod matches no template. */
export const RESIZING_ANNOTATION = "quorate.io/resizing-to";
/** On applied objects: a digest of what was applied. */
export const APPLIED_ANNOTATION = "quorate.io/applied";

/** On objects with metadata from the spec: which keys these are, so that they can be removed again. */
export const INHERITED_ANNOTATION = "quorate.io/inherited";

/**
 * On a claim that was made from a VolumeSnapshot: the name of the snapshot. The annotation stays until the data belongs to this
 * cluster. No pod may start with the claim before that, since its member would join the cluster that the snapshot comes from.
 */
export const COPY_ANNOTATION = "quorate.io/copy-of";
/** On the claim that a move creates for its surge member: the size that the claim requested at first. */
export const INITIAL_SIZE_ANNOTATION = "quorate.io/initial-size";

/** The member's container in its pod. */
export const CONTAINER = "quorate";

export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;
export const PROBE_PORT = 2381;

export interface ClusterKey {
  readonly namespace: string;
  readonly name: string;
}

export interface ClusterNames {
  readonly statefulSet: string;
  readonly peerService: string;
  readonly clientService: string;
  /** The ConfigMap with the boot files of the members. */
  readonly boot: string;
  readonly journal: string;
  /** The ConfigMap that lists the users that the operator has deleted, because a restored backup may still have them. */
  readonly deletedUsers: string;
  /** The Secret with the CA that signs for the client port. */
  readonly authority: string;
  /** The Secret with the CA that signs for the peer port. Its name avoids `<name>-peer-ca`, which a user's own CA may have. */
  readonly peerAuthority: string;
  /** The Secret that lists the certificates of QuorateUsers, and those that are revoked. */
  readonly userCertificates: string;
  readonly serverTls: string;
  readonly peerTls: string;
  readonly clientTls: string;
  readonly operatorTls: string;
  /** The Secret with root's passwords. */
  readonly operatorAuth: string;
}

export function clusterNames(name: string): ClusterNames {
  return {
    statefulSet: name,
    peerService: `${name}-peers`,
    clientService: `${name}-client`,
    boot: `${name}-boot`,
    journal: `${name}-journal`,
    deletedUsers: `${name}-deleted-users`,
    authority: `${name}-ca`,
    peerAuthority: `${name}-peer-authority`,
    userCertificates: `${name}-user-certificates`,
    serverTls: `${name}-server-tls`,
    peerTls: `${name}-peer-tls`,
    clientTls: `${name}-client-tls`,
    operatorTls: `${name}-operator-tls`,
    operatorAuth: `${name}-operator-auth`,
  };
}

export function podName(cluster: string, ordinal: number): string {
  return `${cluster}-${ordinal}`;
}

export function claimName(cluster: string, ordinal: number): string {
  return `data-${podName(cluster, ordinal)}`;
}

/**
 * Returns the name of a Job of the restore that `nonce` identifies. The name is deterministic, so that two operators cannot
 * create the Job twice. A restore has one search for each `place`.
 *
 * The Job of the stage `Build` is named "build" instead of "restore". An operator of an earlier release would conclude from a
 * successful "restore" Job that the data is already replaced.
 */
export function restoreJobName(
  cluster: string,
  { nonce, stage }: { readonly nonce: string; readonly stage?: string | undefined },
  { purpose, place }: { readonly purpose: string; readonly place?: unknown },
): string {
  const word = purpose === "restore" && stage === "Build" ? "build" : purpose;
  return `${cluster}-${word}-${digestOf(purpose === "search" ? [nonce, place] : nonce).slice(0, 8)}`;
}

/** Returns "build", "relay", "restore", or "search" for the name of such a Job, and null for other Jobs. */
export function restoreJobPurpose(cluster: string, job: string): string | null {
  return new RegExp(`^${cluster}-(build|relay|restore|search)-[0-9a-f]{8}$`).exec(job)?.[1] ?? null;
}

/** The ordinal of a pod of this cluster; null for any other name. Sort by it, not by name: `kv-10` comes after `kv-9`. */
export function ordinalOf(cluster: string, pod: string): number | null {
  if (!pod.startsWith(`${cluster}-`)) return null;
  const rest = pod.slice(cluster.length + 1);
  return /^(0|[1-9]\d{0,8})$/.test(rest) ? Number(rest) : null;
}

export function claimOrdinalOf(cluster: string, claim: string): number | null {
  return claim.startsWith("data-") ? ordinalOf(cluster, claim.slice("data-".length)) : null;
}

/** The pod's own DNS name, under the headless Service. */
export function podHost({ namespace, name }: ClusterKey, pod: string, domain: string): string {
  return `${pod}.${clusterNames(name).peerService}.${namespace}.svc.${domain}`;
}

export function labelsOf(cluster: string): Record<string, string> {
  return {
    "app.kubernetes.io/name": "quorate",
    "app.kubernetes.io/instance": cluster,
    "app.kubernetes.io/managed-by": FIELD_MANAGER,
    [CLUSTER_LABEL]: cluster,
  };
}

/** Tells members, archives and Jobs apart. */
export const COMPONENT_LABEL = "app.kubernetes.io/component";

/** Labels of members' pods. */
export function memberLabels(cluster: string): Record<string, string> {
  return { ...labelsOf(cluster), [COMPONENT_LABEL]: "member" };
}

/** Selects members in Services, policies and the StatefulSet. The StatefulSet's selector cannot be changed. */
export function selectorOf(cluster: string): Record<string, string> {
  return { [CLUSTER_LABEL]: cluster, [COMPONENT_LABEL]: "member" };
}

/** No pod has this label, so a Service that asks for it selects no member. */
export const AWAITS_AUTH_LABEL = "quorate.io/awaits-authentication";

/** Selects members in the Services for clients. While `awaitsAuth`, it selects none. */
export function clientSelectorOf(cluster: string, awaitsAuth: boolean): Record<string, string> {
  return { ...selectorOf(cluster), ...(awaitsAuth ? { [AWAITS_AUTH_LABEL]: "true" } : {}) };
}

/** Velero sets it on every object that it restores. */
export const VELERO_LABEL = "velero.io/restore-name";

/** Labels that Kubernetes gives to nodes. */
export const HOSTNAME_LABEL = "kubernetes.io/hostname";
export const ZONE_LABEL = "topology.kubernetes.io/zone";
