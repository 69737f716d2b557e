/**
 * Finds what is known against the data on the members' claims, from the journal and from what the members report now. Also says
 * whether members that differ hold the operator's deletions and joins.
 */
import { digestOf } from "../../base/digest.ts";
import { parseObject } from "../../base/json.ts";
import { type ClusterView, type MemberSlot, containerOf } from "./cluster-view.ts";
import type { Comparison, CoveredState, Doubt, Mismatch } from "./findings.ts";
import { type Journal, isDiskInDoubt } from "./journal.ts";
import { type Claim, isTerminating } from "./kube-types.ts";

/** Annotation of the cluster: the ID of one mismatch, or of one unfinished comparison, that no longer holds anything. */
export const RELEASE_ANNOTATION = "quorate.io/released-mismatch";

/** Annotation of a claim: the JSON of `claimUid` and `clusterId`, which say which data the majority has outvoted. */
export const OUTVOTED_ANNOTATION = "quorate.io/outvoted";

/** The part of `OTHER_HISTORY` that all releases share. Earlier ones exit with it, instead of reporting it. */
const ONLY_COPY = "the only copy of acknowledged writes";

export function claimUidOf({ claim }: MemberSlot): string {
  return claim?.metadata.uid ?? "";
}

/** Returns what is known against the slot's claim, or null if nothing is. */
export function doubtOf(view: ClusterView, slot: MemberSlot): Doubt | null {
  const { claim, boot } = slot;
  if (claim === null) return null;
  const recorded = view.journal.doubts?.[claimUidOf(slot)] ?? annotatedDoubt(view, claim, "onCopy");
  const reported = reportedReason(view, slot);
  if (recorded === null || isDisproved(view, slot, recorded, reported))
    return reported === null ? null : newDoubt(view, slot, reported);
  // A person who has deleted the claim has decided.
  if (isTerminating(claim)) return { ...recorded, isGivenUp: true };
  // A decision covers only the state that was known.
  const hasGrown = recorded.end !== null && (boot?.lastIndex ?? 0) > recorded.end;
  const isWorse = recorded.reason === "differs" && reported !== null;
  if (recorded.isGivenUp === true && (hasGrown || isWorse))
    return newDoubt(view, slot, reported ?? recorded.reason);
  return recorded;
}

/**
 * Returns the doubt in the claim's annotation, or null if there is none. An existing journal is right about the claim that was
 * annotated, because 0.5.0 settles a doubt without removing the annotation. But it knows nothing about a copy.
 */
export function annotatedDoubt(
  view: Pick<ClusterView, "observed">,
  { metadata }: Claim,
  counts: "always" | "onCopy",
): Doubt | null {
  const text = metadata.annotations?.[OUTVOTED_ANNOTATION];
  if (text === undefined) return null;
  const { claimUid, clusterId } = parseObject(text) ?? {};
  if (typeof clusterId !== "string" || (counts === "onCopy" && claimUid === metadata.uid))
    return null;
  return {
    reason: "differs",
    clusterId,
    end: null,
    earlierTasks: taskUidsOf(view),
    isFenced: true,
  };
}

/** Returns the value that the slot's claim should have in `OUTVOTED_ANNOTATION`, or null if it should have none. */
export function outvotedAnnotationOf(view: ClusterView, slot: MemberSlot): string | null {
  const doubt = doubtOf(view, slot);
  if (doubt?.isFenced !== true) return null;
  const clusterId = doubt.clusterId ?? view.journal.clusterId;
  return JSON.stringify({ claimUid: claimUidOf(slot), clusterId });
}

/** Returns the value of `journal.doubts` that has everything that is known now, with these changes by claim UID. */
export function doubtsWith(
  view: ClusterView,
  changes: ReadonlyMap<string, Doubt | null> = new Map(),
): Journal["doubts"] {
  const entries = view.slots.flatMap((slot) => {
    const uid = claimUidOf(slot);
    const doubt = changes.has(uid) ? changes.get(uid) : doubtOf(view, slot);
    return doubt == null || slot.claim === null ? [] : [[uid, doubt] as const];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

export function newDoubt(view: ClusterView, slot: MemberSlot, reason: Doubt["reason"]): Doubt {
  const { boot, claim, member, name } = slot;
  // A learner has only a copy, and what an abandoned restore has left on a disk has never been served.
  const hasNoDataOfItsOwn =
    (reason === "differs" && member?.isLearner === true) ||
    (reason === "otherHistory" && isDiskInDoubt(view.journal, name));
  return {
    reason,
    clusterId: boot?.clusterId ?? null,
    end: reason === "differs" ? null : (boot?.lastIndex ?? null),
    earlierTasks: taskUidsOf(view),
    ...(hasNoDataOfItsOwn || (claim !== null && isTerminating(claim)) ? { isGivenUp: true } : {}),
  };
}

/** Returns the UIDs of the tasks that could give up a claim. */
export function taskUidsOf({ observed }: Pick<ClusterView, "observed">): string[] {
  return observed.tasks
    .filter(({ spec }) => (spec.replaceMember ?? spec.recoverQuorum) !== undefined)
    .map(({ metadata }) => metadata.uid ?? "");
}

/** Whether the data on the slot's claim is in doubt, and the task with this UID was created after that was known. */
export function isDecisionAbout(view: ClusterView, slot: MemberSlot, task: string): boolean {
  return (doubtOf(view, slot) ?? mismatchOf(view))?.earlierTasks.includes(task) === false;
}

/** Returns the state of the claim that the running recovery or restore covers, or null if it does not cover the claim. */
export function coveredStateOf({ journal }: ClusterView, slot: MemberSlot): CoveredState | null {
  const { operation } = journal;
  if (operation?.type !== "RecoverQuorum" && operation?.type !== "Restore") return null;
  const uid = claimUidOf(slot);
  if (!operation.claimUids.includes(uid)) return null;
  return operation.covered?.[uid] ?? { clusterId: null, end: null };
}

/** Returns what the member's present report says against its disk. */
function reportedReason(view: ClusterView, slot: MemberSlot): Doubt["reason"] | null {
  const { boot, pod } = slot;
  const covered = coveredStateOf(view, slot);
  const ownClusterId = covered === null ? view.journal.clusterId : covered.clusterId;
  if (ownClusterId !== null && (boot?.clusterId ?? ownClusterId) !== ownClusterId)
    return "otherHistory";
  if (covered?.end != null && (boot?.lastIndex ?? 0) > covered.end) return "apart";
  const { state, lastState } = (pod === null ? null : containerOf(pod)) ?? {};
  const lastEnd = state?.terminated ?? lastState?.terminated;
  return (boot?.reason ?? lastEnd?.message)?.includes(ONLY_COPY) === true ? "apart" : null;
}

/** Whether the disk now has other data than the record describes, or its member has turned out to share the cluster's history. */
function isDisproved(
  { journal }: ClusterView,
  { boot, isHealthy }: MemberSlot,
  recorded: Doubt,
  reported: Doubt["reason"] | null,
): boolean {
  if (boot === null) return false;
  if (boot.phase === "AwaitingTicket" && boot.reason.includes("no ticket")) return true;
  if (boot.clusterId === null) return false;
  if (recorded.clusterId !== null && boot.clusterId !== recorded.clusterId) return true;
  // A member whose hash differs looks healthy. Only another comparison clears it.
  const takesPart = isHealthy && boot.clusterId === journal.clusterId;
  return recorded.reason !== "differs" && reported === null && takesPart;
}

/** Whether the member takes no part in the cluster because of what is known against its claim. */
export function isSetAside(view: ClusterView, slot: MemberSlot): boolean {
  const doubt = doubtOf(view, slot);
  return doubt !== null && (doubt.reason !== "differs" || doubt.isFenced === true);
}

/** Returns the last comparison, unless it was about the data before a restore or a recovery. */
export function lastComparison({ journal }: ClusterView): Comparison | null {
  const { comparison, clusterId } = journal;
  return comparison !== undefined && comparison.clusterId === clusterId ? comparison : null;
}

/** Whether members that had different hashes in the last comparison still take part. */
export function isDisputed(view: ClusterView): boolean {
  const groups = lastComparison(view)?.mismatch?.groups ?? [];
  return groups.filter((ids) => membersAmong(view, ids).length > 0).length > 1;
}

/** Returns the mismatch that was seen twice, as long as members with different hashes take part. Otherwise returns null. */
export function mismatchOf(view: ClusterView): Mismatch | null {
  const mismatch = lastComparison(view)?.mismatch;
  return mismatch?.isConfirmed === true && isDisputed(view) ? mismatch : null;
}

/** Returns the members with these IDs that still take part. */
export function membersAmong(view: ClusterView, ids: readonly string[]): MemberSlot[] {
  return view.slots.filter(
    (slot) => slot.member !== null && ids.includes(slot.member.id) && !isSetAside(view, slot),
  );
}

/** The same members with the same sides have the same ID, so that the next comparison does not undo a release. */
export function idOfMismatch({ groups }: Mismatch): string {
  return digestOf(groups.map((ids) => ids.toSorted().join()).toSorted()).slice(0, 10);
}

/** Returns the mismatch that holds deletions and joins, or null if there is none or a person has released it. */
export function holdOf(view: ClusterView): Mismatch | null {
  const mismatch = mismatchOf(view);
  return mismatch === null || isReleased(view, idOfMismatch(mismatch)) ? null : mismatch;
}

export function isReleased({ observed }: ClusterView, id: string): boolean {
  return observed.cluster.metadata.annotations?.[RELEASE_ANNOTATION] === id;
}
