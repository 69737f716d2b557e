/**
 * Finds the orphaned users, which the operator has made but which have no QuorateUser. For example, a restore can bring back
 * users that were deleted.
 *
 * The operator gives each user that it makes a role of its own, and recognizes the user by that role. It records the users that
 * it has deleted in a ConfigMap.
 */
import type { QuorateBackup, QuorateCluster, QuorateUser } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import { CONFIG_MAP, QUORATE_BACKUP, QUORATE_USER } from "../../kube/resources.ts";
import type { Admin } from "../../members/port.ts";
import { roleOf, userOfRole } from "../../members/users.ts";
import { type OrphanedUsers, deletedUsersIn } from "../model/deleted-users.ts";
import { isFrozen } from "../model/freeze.ts";
import type { ConfigMap } from "../model/kube-types.ts";
import { clusterNames } from "../model/names.ts";
import { type ObservedState, isFollowing } from "../model/observed-state.ts";

const NONE: OrphanedUsers = { deleted: [], others: [] };

/**
 * Resolves to the orphaned users, split into those that the operator has deleted before and the others. Resolves to null if the
 * members do not answer or the cluster is frozen.
 */
export async function findOrphanedUsers(
  kube: KubeApi,
  admin: Admin,
  observed: ObservedState,
): Promise<OrphanedUsers | null> {
  // The users of a following cluster are copies of the source cluster's users.
  if (isFollowing(observed)) return NONE;
  if (!observed.memberList.known || isFrozen(observed)) return null;
  const roles = await admin.roles().catch(() => null);
  if (roles === null) return null;
  const createdUsers = roles.flatMap((role) => userOfRole(role) ?? []);
  if (createdUsers.length === 0) return NONE;
  const managed = await managedUsers(kube, observed.cluster);
  const orphans: string[] = [];
  for (const name of createdUsers.filter((each) => !managed.has(each)).toSorted()) {
    const userRoles = await admin.rolesOf(name).catch(() => null);
    if (userRoles === null) return null;
    // A user without the role was created by a person, and only has the same name.
    if (userRoles.includes(roleOf(name))) orphans.push(name);
  }
  if (orphans.length === 0) return NONE;
  const deleted = await recordedDeletions(kube, observed);
  return {
    deleted: orphans.filter((name) => deleted.has(name)),
    others: orphans.filter((name) => !deleted.has(name)),
  };
}

/** Resolves to the names of the cluster's users that have a QuorateUser. */
async function managedUsers(kube: KubeApi, cluster: QuorateCluster): Promise<ReadonlySet<string>> {
  const { name, namespace = "" } = cluster.metadata;
  const { items } = await kube.list<QuorateUser>(QUORATE_USER, { namespace });
  const own = items.filter(({ spec }) => spec.clusterRef.name === name);
  return new Set(own.map(({ metadata, spec }) => spec.userName ?? metadata.name));
}

/** Resolves to the users that were deleted from this cluster, or from the cluster whose data has just been restored into it. */
async function recordedDeletions(
  kube: KubeApi,
  observed: ObservedState,
): Promise<ReadonlySet<string>> {
  const { name, namespace = "" } = observed.cluster.metadata;
  const deleted: string[] = [];
  const restoredFrom = (await restoredCluster(kube, observed)) ?? name;
  for (const cluster of new Set([name, restoredFrom])) {
    const ref = { namespace, name: clusterNames(cluster).deletedUsers };
    deleted.push(...deletedUsersIn(await kube.get<ConfigMap>(CONFIG_MAP, ref), cluster));
  }
  return new Set(deleted);
}

/**
 * Resolves to the name of the cluster whose data has just been restored, if the restore's source names that cluster. That
 * cluster's record of deleted users counts only until the restore ends, because the two clusters are independent afterward.
 */
async function restoredCluster(
  kube: KubeApi,
  { cluster, journal }: ObservedState,
): Promise<string | undefined> {
  const operation = journal?.document.operation;
  if (operation?.type !== "Restore" || operation.restored === null) return undefined;
  const { archive, backupRef } = operation.source;
  if (backupRef === undefined) return archive?.cluster;
  const ref = { namespace: cluster.metadata.namespace ?? "", name: backupRef.name };
  return (await kube.get<QuorateBackup>(QUORATE_BACKUP, ref))?.spec.clusterRef.name;
}
