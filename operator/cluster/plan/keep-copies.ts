/**
 * Keeps the steps of all operations from reducing the number of safe copies of the data (rule operator-13 in DESIGN.md). Each
 * voter has a copy. That copy is not safe if the voter's claim is being deleted, because Kubernetes then keeps the volume only
 * until the pod stops. This file also reports such claims.
 */
import { hasTrait } from "../../api/operations.ts";
import { type Action, type Wait, stalled, wait } from "../model/action.ts";
import { type ClusterView, mayServe, quorumOf, slotOf } from "../model/cluster-view.ts";
import type { Operation } from "../model/journal.ts";
import {
  awaitReplacement,
  isOnDeletedClaim,
  neededMembers,
  whyRemovalIsUnsafe,
  votersOnDeletedClaims,
  isReplacementManual,
} from "../model/safe-copies.ts";
import { write } from "../model/step.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";
import { interrupt } from "./operations.ts";
import { isClaimKept } from "./claim-deletion.ts";
import { awaitDecision } from "./kept-claims.ts";
import { deletesClaim } from "./membership/remove-member.ts";

/**
 * Returns `step`, the next step of the operation, unless it would take away a copy that is needed. The operation is then
 * abandoned instead of kept waiting: only one operation runs at a time, so it would keep a new member from joining and making
 * another copy.
 *
 * Checking operations is enough: only they remove members, and a disk is deleted only after its member (operator-5).
 */
export function keepingCopies(view: ClusterView, operation: Operation, step: Action): Action {
  const objection = objectionTo(view, operation, step);
  if (objection === null) return step;
  return interrupt(view, operation, "deadEnd", objection) ?? stalled("ClaimsDeleted", objection);
}

/** Returns a message that says why the step must not be taken, or null if it may be taken. */
function objectionTo(view: ClusterView, operation: Operation, step: Action): string | null {
  // In a recovery or a restore, the administrator has acknowledged the loss of the other disks.
  if (hasTrait(operation, "discardsDisks")) return null;
  if (step.kind === "deletePod") {
    const slot = slotOf(view, step.name);
    return slot !== null && isOnDeletedClaim(view, slot)
      ? `the pod ${slot.name} will not be deleted: its claim is being deleted, so deleting the pod would destroy its data`
      : null;
  }
  if (step.kind !== "memberRemove") return null;
  const slot = view.slots.find(({ member }) => member?.id === step.id);
  if (slot === undefined) return null;
  // Something may have become known against the claim since the operation began.
  const deletes =
    operation.type === "ReplaceMember" ||
    (operation.type === "RemoveMember" && deletesClaim(view, slot));
  if (deletes && isClaimKept(view, slot)) return awaitDecision(view, slot)?.message ?? null;
  if (operation.type !== "ReplaceMember") return whyRemovalIsUnsafe(view, slot);
  // A member that has a safe copy and may still serve is replaced only after the voters that have none. A member that is down
  // does not wait for them, because their replacements may in turn be waiting for it.
  const unsafeCopyMessage = mayServe(view, slot) ? whyRemovalIsUnsafe(view, slot) : null;
  // `awaitReplacement` objects while the cluster is short of a voter, or while an abandoned surge member still has its pod.
  return unsafeCopyMessage ?? awaitReplacement(view, slot)?.message ?? null;
}

/**
 * Plans for voters whose claims are being deleted. Adds a pod if such a voter cannot be replaced without one. Otherwise holds up
 * rollouts and scaling until all of them are replaced.
 */
export function planDeletedClaims(view: ClusterView): Action | null {
  const waiting = deletedClaimsWait(view);
  if (waiting === null) return null;
  const { size } = view.journal;
  // If every pod already has a voter, a new member needs another pod.
  const needsAnotherPod = view.voters.length >= size && size < neededMembers(view);
  return needsAnotherPod ? write(view, { size: size + 1 }) : waiting;
}

/**
 * Returns the wait that reports voters whose claims are being deleted, or null if there are none. The wait counts as stalled if
 * the other voters are no quorum, or if replacements are manual.
 */
export function deletedClaimsWait(view: ClusterView): Wait | null {
  const deleted = votersOnDeletedClaims(view);
  if (deleted.length === 0) return null;
  const voters = view.memberList === null ? view.journal.size : view.voters.length;
  const isManual = isReplacementManual(view);
  const growFirst = voters === 1 ? `${REMEDIES.growToThree()}, then ` : "";
  const replaceEach = inNamespace(view, REMEDIES.replaceEach(view.observed.cluster.metadata.name));
  const remedy = isManual
    ? `Repairs are manual: ${growFirst}${replaceEach}`
    : "The operator replaces these members one at a time, as long as there is a quorum and room for a new pod";
  const message =
    `the claims of ${deleted.map(({ name }) => name).join(", ")} are being deleted, and their data will be lost when their pods stop: ` +
    `do not delete these pods or drain their nodes. ${remedy}`;
  const isAtRisk = voters - deleted.length < quorumOf(voters);
  return isManual || isAtRisk ? stalled("ClaimsDeleted", message) : wait("ClaimsDeleted", message);
}
