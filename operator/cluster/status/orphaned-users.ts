/** Lists in the status the users that no longer have a QuorateUser. */
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { ORPHANED_USERS_MAX } from "../../api/schema/cluster-status.ts";
import type { ObservedState } from "../model/observed-state.ts";

/** The list stays as it is while the members do not answer. It has a deleted user until that user is removed again. */
export function orphanedUsersOf({
  cluster,
  orphanedUsers: found,
}: ObservedState): Pick<QuorateClusterStatus, "orphanedUsers"> {
  const names =
    found == null ? (cluster.status?.orphanedUsers ?? []) : [...found.deleted, ...found.others];
  return names.length === 0 ? {} : { orphanedUsers: names.slice(0, ORPHANED_USERS_MAX) };
}
