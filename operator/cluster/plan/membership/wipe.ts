/** Deletes a disk that no member needs. The claim is deleted first, and disappears when its pod has stopped. */
import { type Action, wait } from "../../model/action.ts";
import { isTerminating } from "../../model/kube-types.ts";
import type { MemberSlot } from "../../model/cluster-view.ts";

/** Returns the next step of the deletion. The caller has checked that the member list has no member at this ordinal. */
export function wipe({ name, claim, pod, peerUrl }: MemberSlot): Action {
  if (claim !== null && !isTerminating(claim)) {
    const { name: claimName, uid = "" } = claim.metadata;
    return { kind: "deleteClaim", name: claimName, uid, vacated: peerUrl };
  }
  if (pod !== null && !isTerminating(pod))
    return { kind: "deletePod", name: pod.metadata.name, uid: pod.metadata.uid ?? "" };
  return wait("AwaitDisk", `the disk of ${name} is still being deleted`);
}
