/** Records what is known against claims, and tells the user about the claims that stay and about members that differ. */
import { isSameJson } from "../../base/json.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../kube/resources.ts";
import { type Action, type Wait, stalled } from "../model/action.ts";
import type { ClusterView, MemberSlot } from "../model/cluster-view.ts";
import {
  OUTVOTED_ANNOTATION,
  RELEASE_ANNOTATION,
  claimUidOf,
  doubtOf,
  doubtsWith,
  holdOf,
  idOfMismatch,
  membersAmong,
  mismatchOf,
  outvotedAnnotationOf,
} from "../model/doubts.ts";
import type { Doubt } from "../model/findings.ts";
import { REMEDIES, inNamespace } from "../model/remedies.ts";
import { hasDataBeforeSeed, setAsideOn } from "../model/set-aside.ts";
import { write } from "../model/step.ts";
import { planAnnotation } from "./annotation.ts";
import { bestSurvivor, recoveryCommand } from "./repair/quorum-recovery.ts";

/** Keeps `journal.doubts` up to date. */
export function planDoubtRecords(view: ClusterView): Action | null {
  const doubts = doubtsWith(view);
  return isSameJson(doubts ?? {}, view.journal.doubts ?? {}) ? null : write(view, { doubts });
}

/** Repeats on each claim whether its member is outvoted, because the claim can outlast the journal. */
export function planOutvotedAnnotations(view: ClusterView): Action | null {
  const changes = view.slots.flatMap((slot) => {
    const value = outvotedAnnotationOf(view, slot);
    // On a copy, the annotation is the only record until the journal has the doubt.
    const isRecorded = value === null || view.journal.doubts?.[claimUidOf(slot)] !== undefined;
    return slot.claim !== null && isRecorded
      ? planAnnotation(PERSISTENT_VOLUME_CLAIM, slot.claim, OUTVOTED_ANNOTATION, value)
      : [];
  });
  return changes.length === 0 ? null : { kind: "metadata", changes };
}

/** Returns the wait that says why this claim stays and who can decide, or null if nothing is known against it or holds it. */
export function awaitDecision(view: ClusterView, slot: MemberSlot): Wait | null {
  return (
    seedDataWait(view, slot) ??
    keptClaimWait(view, slot) ??
    (holdOf(view) === null ? null : mismatchWait(view))
  );
}

/** Returns the wait for an operation that would delete this claim, or null unless the claim has data from before a seed. */
export function seedDataWait(view: ClusterView, slot: MemberSlot): Wait | null {
  if (!hasDataBeforeSeed(view, slot)) return null;
  return stalled(
    "RetainedClaim",
    `the claim ${slot.claim?.metadata.name ?? ""} is kept, because its data from before a seed may have writes that the followed cluster has lost. ` +
      `status.setAside has the commands that restore and delete that data. If ${slot.name} cannot run, ${REMEDIES.deleteRetainedClaim()}`,
  );
}

/**
 * Returns why a task must not replace this member, or null unless the member is sound and its claim has data that is set aside.
 * The repair of a broken member does not wait, because the task of a restore has acknowledged the loss of that data.
 */
export function setAsideText(view: ClusterView, slot: MemberSlot): string | null {
  if (!slot.isHealthy || doubtOf(view, slot) !== null || setAsideOn(view, slot).length === 0)
    return null;
  return `the claim ${slot.claim?.metadata.name ?? ""} has earlier data that is set aside, which would be deleted with it. ${REMEDIES.clearSetAside()}`;
}

/** Returns the wait that reports this claim, or null unless something is known against it and no person has decided. */
export function keptClaimWait(view: ClusterView, slot: MemberSlot): Wait | null {
  const doubt = doubtOf(view, slot);
  if (slot.claim === null || doubt === null || doubt.isGivenUp === true) return null;
  const { name, namespace = "" } = view.observed.cluster.metadata;
  const { metadata, status, spec } = slot.claim;
  const size = status?.capacity?.["storage"] ?? spec?.resources?.requests?.["storage"];
  const recover = REMEDIES.recoverCommand(name, namespace, slot.name);
  const needsPod = slot.ordinal < view.journal.size ? "" : `once ${slot.name} has a pod again, `;
  const message =
    `the claim ${metadata.name} (${String(size)}) is kept, because ${describeDoubt(slot, doubt)}. ` +
    (doubt.reason === "differs" ? betterSurvivorText(view) : "") +
    `To continue with its data and give up that of the other members, ${needsPod}run ${recover}. ` +
    `To give up its data, run ${inNamespace(view, REMEDIES.replaceMember(name, slot.name))}`;
  if (doubt.reason === "differs") return stalled("MembersDiffer", message);
  const isApartMember = doubt.reason === "apart" && slot.member !== null;
  return stalled(isApartMember ? "DataLost" : "RetainedClaim", message);
}

/** Without a quorum, no member can be replaced. The only other advice would then be to continue with the data that differs. */
function betterSurvivorText(view: ClusterView): string {
  const best = view.memberList === null ? bestSurvivor(view) : null;
  if (best === null || doubtOf(view, best) !== null) return "";
  return `If the quorum is lost for good, leave that claim out, and run ${recoveryCommand(view)}. `;
}

function describeDoubt({ name }: MemberSlot, { reason, clusterId, isFenced }: Doubt): string {
  if (reason === "otherHistory") return `it has the data of another cluster, ${clusterId}`;
  if (reason === "apart") return `the other members may lack writes that only ${name} has`;
  const fenced = isFenced === true ? ", so the operator has fenced that member" : "";
  return `the data of ${name} differs from that of the other members${fenced}`;
}

/** Returns the wait that reports members that differ, or null if there are none. */
export function mismatchWait(view: ClusterView): Wait | null {
  const mismatch = mismatchOf(view);
  if (mismatch === null) return null;
  const { name, namespace = "" } = view.observed.cluster.metadata;
  const sides = mismatch.groups
    .map((ids) => membersAmong(view, ids).map((slot) => slot.name))
    .filter((names) => names.length > 0)
    .map((names) => names.join(" and "));
  const release = REMEDIES.releaseHold(
    name,
    namespace,
    `${RELEASE_ANNOTATION}=${idOfMismatch(mismatch)}`,
  );
  const sentences = [
    `the members have different data: ${sides.join(" against ")}`,
    mismatch.outvoted.length === 0 &&
      `No side has a majority of members whose data is not a recent copy. Either ${REMEDIES.restoreBackup()}, or ${REMEDIES.replaceWrongMembers()}: ${inNamespace(view, REMEDIES.replaceMember(name, "MEMBER"))}`,
    holdOf(view) !== null &&
      `Meanwhile, the operator deletes no volume and lets no member join. To release this hold, run ${release}`,
  ];
  return stalled("MembersDiffer", sentences.filter((each) => each !== false).join(". "));
}

/** Returns the waits for everything that keeps the cluster from having all its members with the same data. */
export function decisionWaits(view: ClusterView): Wait[] {
  const inUse = view.slots.filter(({ ordinal }) => ordinal < view.journal.size);
  const waits = [...inUse.map((slot) => keptClaimWait(view, slot)), mismatchWait(view)];
  return waits.filter((each) => each !== null);
}

/** Returns a clause for each kept claim that no pod needs, for the message of a cluster that is ready. */
export function spareClaimsText(view: ClusterView): string {
  const spare = view.slots.filter(({ ordinal }) => ordinal >= view.journal.size);
  const messages = spare.flatMap((slot) => keptClaimWait(view, slot)?.message ?? []);
  return messages.map((message) => `; ${message}`).join("");
}
