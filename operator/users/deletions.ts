/**
 * Keeps the record of a cluster's deleted users, a ConfigMap with their names. A restore of older data brings deleted users back.
 * The cluster's controller then removes each user that is in the record and has no QuorateUser.
 */
import type { QuorateCluster } from "../api/gen/types.ts";
import { DELETED_USERS_KEY, deletedUsersIn, isRecordOf } from "../cluster/model/deleted-users.ts";
import type { ConfigMap } from "../cluster/model/kube-types.ts";
import { clusterNames } from "../cluster/model/names.ts";
import { NOT_PRUNED } from "../cluster/model/pruning.ts";
import { metadataOf } from "../cluster/objects/owned.ts";
import type { KubeApi } from "../kube/api.ts";
import { CONFIG_MAP, apiVersion } from "../kube/resources.ts";
import { type Outcome, blocked } from "./status.ts";

/** A name has at most 64 characters, and a ConfigMap at most 1 MiB. Beyond this number, the oldest names are dropped. */
const NAMES_MAX = 10_000;

/** Records the deletion of a user. Resolves to null on success, and otherwise to the outcome that describes the obstacle. */
export async function recordDeletion(
  kube: KubeApi,
  cluster: QuorateCluster,
  user: string,
): Promise<Outcome | null> {
  const { name } = cluster.metadata;
  const record = await readRecord(kube, cluster);
  if (record !== null && !isRecordOf(record, name))
    return blocked(
      "ForeignObject",
      `the user ${user} was removed, but the operator cannot record the deletion, because the ConfigMap ${record.metadata.name} belongs to another owner: delete the ConfigMap, or set deletionPolicy to Retain`,
    );
  const names = deletedUsersIn(record, name);
  if (!names.includes(user)) await writeRecord(kube, cluster, record, [...names, user]);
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
  const record = await readRecord(kube, cluster);
  const names = deletedUsersIn(record, cluster.metadata.name);
  const others = names.filter((name) => name !== user);
  if (others.length < names.length) await writeRecord(kube, cluster, record, others);
}

async function readRecord(kube: KubeApi, cluster: QuorateCluster): Promise<ConfigMap | null> {
  const { name, namespace = "" } = cluster.metadata;
  const ref = { namespace, name: clusterNames(name).deletedUsers };
  return await kube.get<ConfigMap>(CONFIG_MAP, ref);
}

/** Writes the record. Rejects if the reconcile of another user has written the record since it was read. */
async function writeRecord(
  kube: KubeApi,
  cluster: QuorateCluster,
  record: ConfigMap | null,
  names: readonly string[],
): Promise<void> {
  const data = { [DELETED_USERS_KEY]: names.slice(-NAMES_MAX).join("\n") };
  if (record !== null) {
    await kube.update<ConfigMap>(CONFIG_MAP, { ...record, data });
    return;
  }
  const { deletedUsers } = clusterNames(cluster.metadata.name);
  // The record has no owner, because backups outlive their cluster. `NOT_PRUNED` keeps Argo CD from deleting it as a leftover.
  const { ownerReferences: _, ...metadata } = metadataOf(cluster, deletedUsers, {
    annotations: NOT_PRUNED,
  });
  const head = { apiVersion: apiVersion(CONFIG_MAP), kind: CONFIG_MAP.kind };
  await kube.create<ConfigMap>(CONFIG_MAP, { ...head, metadata, data });
}
