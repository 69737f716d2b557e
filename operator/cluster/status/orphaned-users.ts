/** Lists in the status the users that no longer have a QuorateUser. */
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { ORPHANED_USERS_MAX } from "../../api/schema/cluster-status.ts";
import type { ObservedState } from "../model/observed-state.ts";

/**
 * Returns the field `orphanedUsers`. The list stays unchanged while the members do not answer. A deleted user that a restore has
 * brought back is listed until the operator removes that user again.
 */
export function orphanedUsersOf({
  cluster,
  orphanedUsers: found,
}: ObservedState): Pick<QuorateClusterStatus, "orphanedUsers"> {
  const names =
    found == null ? (cluster.status?.orphanedUsers ?? []) : [...found.deleted, ...found.others];
  return names.length === 0 ? {} : { orphanedUsers: names.slice(0, ORPHANED_USERS_MAX) };
}
