/**
 * Finishes the replacement of a member if it was interrupted halfway. A replacement removes a member, and then deletes its claim
 * (PersistentVolumeClaim) and pod so that a new member can join. Once the member is removed, the operation can only go forward
 * (rule operator-7 in operator/DESIGN.md). An ordinary join cannot finish that work: it would wait forever for the pod to report
 * which member's data it has, and the pod cannot start with the old disk.
 *
 * Without a quorum, the operator cannot tell whether the member was removed. So the journal records every abandoned replacement.
 * Once the member list can be read, the operator either forgets the record or begins the replacement again.
 */
import type { Action } from "../../model/action.ts";
import { type ClusterView, type MemberSlot, slotOf } from "../../model/cluster-view.ts";
import type { AbandonedReplacement, Journal, Operation } from "../../model/journal.ts";
import { begin, write } from "../../model/step.ts";
import { isClaimKept } from "../claim-deletion.ts";

/** Returns the change to the journal that records this replacement as abandoned. */
export function withAbandonedReplacement(
  { abandonedReplacements = [] }: Journal,
  { member, reason, memberId, claimUid, podUid }: Operation<"ReplaceMember">,
): Partial<Journal> {
  const record = { member, reason, memberId, claimUid, podUid };
  return withRecords([...abandonedReplacements, record]);
}

/** Forgets a replacement that has removed nothing, or whose claim is gone. */
export function planAbandonedReplacementCleanup(view: ClusterView): Action | null {
  const { abandonedReplacements: records = [] } = view.journal;
  if (view.memberList === null) return null;
  const kept = records.filter((record) => isUnfinished(view, record));
  return kept.length === records.length ? null : write(view, withRecords(kept));
}

/** Begins an unfinished replacement again, and drops its record. */
export function planUnfinishedReplacement(view: ClusterView): Action | null {
  const { abandonedReplacements: records = [] } = view.journal;
  const mayDelete = ({ member }: AbandonedReplacement): boolean =>
    view.slots.some((slot) => slot.name === member && !isClaimKept(view, slot));
  const record = records.find((each) => isUnfinished(view, each) && mayDelete(each));
  if (record === undefined) return null;
  const others = withRecords(records.filter((each) => each !== record));
  return begin(view, { ...record, type: "ReplaceMember", step: "Remove" }, others);
}

/** Whether an abandoned replacement has removed the member and left its claim. */
export function isPartlyReplaced(view: ClusterView, { name }: MemberSlot): boolean {
  const { abandonedReplacements: records = [] } = view.journal;
  return records.some((record) => record.member === name && isUnfinished(view, record));
}

/** Whether the member is known to be removed, while its old claim still exists and is in the way of a new member. */
function isUnfinished(view: ClusterView, record: AbandonedReplacement): boolean {
  const slot = slotOf(view, record.member);
  if (view.memberList === null || slot === null || slot.member !== null) return false;
  // After a scale-in, the retention policy decides about the claim.
  if (slot.ordinal >= view.journal.size) return false;
  // A member whose peer URL was changed is still in the list, although no slot has it.
  if (view.memberList.some(({ id }) => id === record.memberId)) return false;
  return slot.claim !== null && slot.claim.metadata.uid === record.claimUid;
}

function withRecords(records: readonly AbandonedReplacement[]): Partial<Journal> {
  return { abandonedReplacements: records.length === 0 ? undefined : records };
}
