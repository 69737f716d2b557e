/**
 * The record of the users that the operator has deleted from a cluster. The record is a ConfigMap, because a restore replaces
 * everything that the members store. It has no owner, because backups outlive their cluster.
 */
import type { ConfigMap } from "./kube-types.ts";
import { CLUSTER_LABEL } from "./names.ts";

/** The key in the ConfigMap. Its value has one name on each line, the newest last. */
export const DELETED_USERS_KEY = "users";

/** The users that the operator made, and that have no QuorateUser. */
export interface OrphanedUsers {
  /** The operator has deleted these users, and older data has brought them back. */
  readonly deleted: readonly string[];
  readonly others: readonly string[];
}

/** Whether the ConfigMap is this cluster's record. Another program may own a ConfigMap with the same name. */
export function isRecordOf({ metadata }: ConfigMap, cluster: string): boolean {
  return metadata.labels?.[CLUSTER_LABEL] === cluster;
}

export function deletedUsersIn(record: ConfigMap | null, cluster: string): string[] {
  if (record === null || !isRecordOf(record, cluster)) return [];
  return record.data?.[DELETED_USERS_KEY]?.match(/\S+/g) ?? [];
}
