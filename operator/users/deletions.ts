/**
 * Keeps the record of a cluster's deleted users, a ConfigMap with their names. A restore of older data brings deleted users back,
 * and so do the kept volumes of a cluster that was deleted first. The cluster's controller then removes each user that is in the
 * record and has no QuorateUser.
 */
import type { QuorateCluster } from "../api/gen/types.ts";
import { DELETED_USERS_KEY, deletedUsersIn, isRecordOf } from "../cluster/model/deleted-users.ts";
import { inheritedFrom } from "../cluster/model/inherited.ts";
import type { ConfigMap } from "../cluster/model/kube-types.ts";
import { type ClusterKey, clusterNames, labelsOf } from "../cluster/model/names.ts";
import { NOT_PRUNED } from "../cluster/model/pruning.ts";
import type { KubeApi } from "../kube/api.ts";
import { stateOfNamespace } from "../kube/finalizer.ts";
import { CONFIG_MAP, apiVersion } from "../kube/resources.ts";
import { type Outcome, blocked } from "./status.ts";

/** A name has at most 64 characters, and a ConfigMap at most 1 MiB. Beyond this number, the oldest names are dropped. */
const NAMES_MAX = 10_000;

/**
 * Records the deletion of a user. `cluster` is null if the cluster is gone. Resolves to null on success, and otherwise to the
 * outcome that describes the obstacle.
 */
export async function recordDeletion(
  kube: KubeApi,
  clusterRef: ClusterKey,
  cluster: QuorateCluster | null,
  user: string,
): Promise<Outcome | null> {
  const record = await readRecord(kube, clusterRef);
  if (record !== null && !isRecordOf(record, clusterRef.name))
    return blocked(
      "ForeignObject",
      `the operator cannot record the deletion of the user ${user}, because the ConfigMap ${record.metadata.name} belongs to another owner: delete the ConfigMap, or set deletionPolicy to Retain`,
    );
  const names = deletedUsersIn(record, clusterRef.name);
  if (names.includes(user)) return null;
  if (record !== null) await updateRecord(kube, record, [...names, user]);
  // A namespace that is being deleted takes no new object, and would delete the record anyway.
  else if ((await stateOfNamespace(kube, clusterRef.namespace)) !== "ending")
    await createRecord(kube, clusterRef, cluster, user);
  return null;
}

/**
 * Removes a user from the record. Call this before a user with the same name is created again. If the name stayed, and the new
 * QuorateUser were later deleted with the policy Retain, the operator would take its user for a deleted one, and remove it.
 */
export async function forgetDeletion(
  kube: KubeApi,
  cluster: QuorateCluster,
  user: string,
): Promise<void> {
  const { name, namespace = "" } = cluster.metadata;
  const record = await readRecord(kube, { name, namespace });
  const names = deletedUsersIn(record, name);
  const others = names.filter((each) => each !== user);
  if (record !== null && others.length < names.length) await updateRecord(kube, record, others);
}

async function readRecord(
  kube: KubeApi,
  { name, namespace }: ClusterKey,
): Promise<ConfigMap | null> {
  return await kube.get<ConfigMap>(CONFIG_MAP, {
    namespace,
    name: clusterNames(name).deletedUsers,
  });
}

/** Rejects if the reconcile of another user has written the record since it was read. */
async function updateRecord(
  kube: KubeApi,
  record: ConfigMap,
  names: readonly string[],
): Promise<void> {
  const data = { [DELETED_USERS_KEY]: names.slice(-NAMES_MAX).join("\n") };
  await kube.update<ConfigMap>(CONFIG_MAP, { ...record, data });
}

/** The record has no owner, because backups and volumes outlive their cluster. `NOT_PRUNED` keeps Argo CD from deleting it. */
async function createRecord(
  kube: KubeApi,
  { name, namespace }: ClusterKey,
  cluster: QuorateCluster | null,
  user: string,
): Promise<void> {
  const inherited = inheritedFrom(cluster?.spec.inheritedMetadata);
  await kube.create<ConfigMap>(CONFIG_MAP, {
    apiVersion: apiVersion(CONFIG_MAP),
    kind: CONFIG_MAP.kind,
    metadata: {
      name: clusterNames(name).deletedUsers,
      namespace,
      labels: { ...inherited.labels, ...labelsOf(name) },
      annotations: { ...inherited.annotations, ...NOT_PRUNED },
    },
    data: { [DELETED_USERS_KEY]: user },
  });
}
