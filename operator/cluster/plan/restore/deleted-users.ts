/** Removes deleted users that a restore of older data has brought back. A restore waits for this before it ends. */
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";

export function planDeletedUsers({ observed }: ClusterView): Action | null {
  const names = observed.orphanedUsers?.deleted ?? [];
  return names.length === 0 ? null : { kind: "removeUsers", names };
}
