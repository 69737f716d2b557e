/** Deletes a disk that no member needs. The claim is deleted first, and disappears when its pod has stopped. */
import { type Action, wait } from "../../model/action.ts";
import { isTerminating } from "../../model/kube-types.ts";
import type { MemberSlot } from "../../model/cluster-view.ts";

/**
 * Returns the next step of the deletion. The caller has checked that the member list has no member at this ordinal.
 * `claimDeletion` is the action that deletes the claim.
 */
export function wipe({ name, claim, pod }: MemberSlot, claimDeletion: Action): Action {
  if (claim !== null && !isTerminating(claim)) return claimDeletion;
  if (pod !== null && !isTerminating(pod))
    return { kind: "deletePod", name: pod.metadata.name, uid: pod.metadata.uid ?? "" };
  return wait("AwaitDisk", `the disk of ${name} is still being deleted`);
}
