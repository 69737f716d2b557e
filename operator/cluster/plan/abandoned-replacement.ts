/**
 * Finishes a replacement that was abandoned after it had removed its member (operator-7). A replacement removes a member, and
 * then deletes its claim and pod so that a new member can join. An ordinary join cannot finish that work. The join would wait
 * forever, because a pod that cannot start with the old disk never reports whose disk that is.
 *
 * Without a quorum, it is unknown whether the member was removed. So the journal records every abandoned replacement until the
 * member list can be read.
 */
import type { Action } from "../model/action.ts";
import { type ClusterView, type MemberSlot, slotOf } from "../model/cluster-view.ts";
import type { AbandonedReplacement, Journal, Operation } from "../model/journal.ts";
import { begin, write } from "../model/step.ts";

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

export function planUnfinishedReplacement(view: ClusterView): Action | null {
  const { abandonedReplacements: records = [] } = view.journal;
  const record = records.find((each) => isUnfinished(view, each));
  if (record === undefined) return null;
  const others = withRecords(records.filter((each) => each !== record));
  return begin(view, { ...record, type: "ReplaceMember", step: "Remove" }, others);
}

/** Whether an abandoned replacement has removed the member and left its claim. */
export function isPartlyReplaced(view: ClusterView, { name }: MemberSlot): boolean {
  const { abandonedReplacements: records = [] } = view.journal;
  return records.some((record) => record.member === name && isUnfinished(view, record));
}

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
