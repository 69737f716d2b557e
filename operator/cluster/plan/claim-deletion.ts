/**
 * The only place that plans the deletion of a member's claim (rule operator-15 in DESIGN.md). Each function describes the claim
 * and what remains without it, and `reasonToKeep` decides. A function returns null if the claim must stay.
 */
import { assertDefined } from "../../../src/base/assert.ts";
import { type Copy, type Keeper, type Waiver, reasonToKeep } from "../../../src/base/copies.ts";
import { findCondition } from "../../api/conditions.ts";
import type { Action } from "../model/action.ts";
import { type ClusterView, type MemberSlot, quorumOf } from "../model/cluster-view.ts";
import { claimUidOf, coveredStateOf, doubtOf, holdOf } from "../model/doubts.ts";
import type { CoveredState } from "../model/findings.ts";
import type { Claim } from "../model/kube-types.ts";
import { ROLE_LABEL } from "../model/names.ts";
import { hasDataBeforeSeed, setAsideCopies } from "../model/set-aside.ts";
import { reportsEmptyDisk } from "./pod-diagnosis.ts";

interface Grounds {
  readonly copy: Copy;
  readonly keepers: readonly Keeper[];
  readonly waiver: Waiver | null;
}

/** For data from before a seed. Neither a quorum nor a decision about a member's own data covers it. */
const BEFORE_SEED: Grounds = {
  copy: { kind: "member", history: null, doubt: "apart" },
  keepers: [],
  waiver: null,
};

/** `vacated` is explained at the action. */
function planClaimDeletion(
  { metadata: { name, uid = "" } }: Claim,
  { copy, keepers, waiver }: Grounds,
  vacated: string | null,
): Action | null {
  if (reasonToKeep(copy, keepers, waiver) !== null) return null;
  return { kind: "deleteClaim", name, uid, vacated };
}

/** Deletes a claim that never had data of its own: an unbound claim, an unfinished copy, or the claim of a removed learner. */
export function deleteEmptyClaim(claim: Claim, vacated: string | null = null): Action {
  const grounds: Grounds = { copy: { kind: "empty" }, keepers: [], waiver: null };
  return assertDefined(planClaimDeletion(claim, grounds, vacated), "nothing keeps an empty claim");
}

/** Deletes a claim of a cluster that a person has deleted with `onDelete: Delete`, which gives up whatever the claim has. */
export function deleteClaimWithCluster(claim: Claim): Action {
  const waiver = { upTo: Infinity, end: null };
  const grounds: Grounds = { copy: { kind: "unreadable" }, keepers: [], waiver };
  return assertDefined(planClaimDeletion(claim, grounds, null), "the waiver covers every state");
}

/** Deletes the claim of a member that was removed, if the remaining quorum contains its data or a person has given it up. */
export function deleteMemberClaim(view: ClusterView, slot: MemberSlot): Action | null {
  return slot.claim === null
    ? null
    : planClaimDeletion(slot.claim, groundsOfMember(view, slot), slot.peerUrl);
}

/** Whether `deleteMemberClaim` would keep the claim. Operations ask this before they remove a member, which cannot be undone. */
export function isClaimKept(view: ClusterView, slot: MemberSlot): boolean {
  return slot.claim !== null && deleteMemberClaim(view, slot) === null;
}

function groundsOfMember(view: ClusterView, slot: MemberSlot): Grounds {
  if (hasDataBeforeSeed(view, slot)) return BEFORE_SEED;
  const doubt = doubtOf(view, slot);
  // Members that differ from each other vouch for no data. The member list is read linearizably, so it proves a quorum.
  const hasQuorum = view.memberList !== null && holdOf(view) === null;
  const end = slot.boot?.lastIndex ?? null;
  return {
    copy: copyOn(view, slot),
    keepers: hasQuorum ? [{ kind: "quorum", history: view.journal.clusterId ?? "" }] : [],
    waiver: doubt?.isGivenUp === true ? { upTo: doubt.end ?? Infinity, end } : null,
  };
}

function copyOn(view: ClusterView, slot: MemberSlot): Copy {
  if (reportsEmptyDisk(slot)) return { kind: "empty" };
  const { reason = null, clusterId = null } = doubtOf(view, slot) ?? {};
  return reason === "otherHistory"
    ? { kind: "member", history: clusterId, doubt: null }
    : { kind: "member", history: null, doubt: reason };
}

/** Deletes a claim that the running recovery or restore discards, if it still has the state that the operation covers. */
export function deleteDiscardedClaim(view: ClusterView, slot: MemberSlot): Action | null {
  const covered = coveredStateOf(view, slot);
  if (slot.claim === null || covered === null) return null;
  if (hasDataBeforeSeed(view, slot) || isSeedWithoutCopy(view))
    return planClaimDeletion(slot.claim, BEFORE_SEED, null);
  const doubt = doubtOf(view, slot);
  const isAsKnown = doubt === null || doubt.reason === covered.doubt;
  const waiver = { upTo: covered.end ?? Infinity, end: slot.boot?.lastIndex ?? null };
  const grounds = { copy: copyOn(view, slot), keepers: [], waiver: isAsKnown ? waiver : null };
  return planClaimDeletion(slot.claim, grounds, null);
}

/** Whether a seed is running whose previous data is not on the first volume, so that only the other claims have it. */
function isSeedWithoutCopy(view: ClusterView): boolean {
  const { operation } = view.journal;
  if (operation?.type !== "Restore" || operation.source.followed === undefined) return false;
  return !setAsideCopies(view).some(({ id }) => id === operation.nonce);
}

interface Discard {
  /** The member whose claim stays. */
  readonly keeps: MemberSlot | null;
  /** Whether a person asks for the operation. Otherwise it covers no claim against which something is known. */
  readonly isAsked: boolean;
  /** Whether members that answer now go on taking writes until the operation stops them. */
  readonly stopsLater: boolean;
}

/**
 * Returns the claims that a recovery or a restore discards, each in the state that is known as it begins. A member that does not
 * answer is covered up to the longest log that is known, unless it can have no acknowledged write that is unknown.
 */
export function discardedClaims(
  view: ClusterView,
  { keeps, isAsked, stopsLater }: Discard,
): { readonly claimUids: string[]; readonly covered: Record<string, CoveredState> } {
  const trusted = view.slots.filter((slot) => doubtOf(view, slot) === null);
  const longest = Math.max(0, ...trusted.map(({ boot }) => boot?.lastIndex ?? 0));
  const isBrief = isBriefOutage(view, trusted);
  const ownClusterId = view.journal.clusterId ?? keeps?.boot?.clusterId ?? null;
  const stateOf = (slot: MemberSlot): CoveredState => {
    const doubt = doubtOf(view, slot);
    const reported = slot.boot?.lastIndex ?? null;
    const clusterId = slot.boot?.clusterId ?? doubt?.clusterId ?? ownClusterId;
    const isOpenEnded = view.memberList !== null || (stopsLater && (reported !== null || isBrief));
    const end = doubt?.end ?? (isOpenEnded ? null : Math.max(longest, reported ?? 0));
    if (doubt === null) return { clusterId, end };
    const known = { clusterId, end: end === null ? null : Math.max(end, reported ?? 0) };
    return isAsked ? { ...known, doubt: doubt.reason } : known;
  };
  const others = view.slots.filter((slot) => slot !== keeps && slot.claim !== null);
  return {
    claimUids: others.map(claimUidOf),
    covered: Object.fromEntries(others.map((slot) => [claimUidOf(slot), stateOf(slot)])),
  };
}

/**
 * Whether a missing quorum hides no writes from the person who asks for a restore. Either the silent voters are too few to have
 * acknowledged a write alone, or all members are starting, as after an earlier restore has failed.
 */
function isBriefOutage(
  { journal, observed, slots }: ClusterView,
  trusted: readonly MemberSlot[],
): boolean {
  const voters = slots.filter(
    ({ name, pod }) =>
      journal.boot[name]?.fence?.memberId != null &&
      pod?.metadata.labels?.[ROLE_LABEL] !== "learner",
  );
  const silent = voters.filter((slot) => !trusted.includes(slot) || slot.boot?.lastIndex == null);
  if (silent.length < quorumOf(voters.length)) return true;
  const isQuorumLost =
    findCondition(observed.cluster.status?.conditions, "QuorumLost")?.status === "True";
  return silent.length === voters.length && !isQuorumLost;
}
