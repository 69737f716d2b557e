/**
 * Removes deleted users that a restore of older data has brought back. This decision precedes the steps of a restore, so the
 * users are gone when the restore ends.
 */
import type { Action } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";

export function planDeletedUsers({ observed }: ClusterView): Action | null {
  const names = observed.orphanedUsers?.deleted ?? [];
  return names.length === 0 ? null : { kind: "removeUsers", names };
}
