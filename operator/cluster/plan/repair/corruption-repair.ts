/**
 * Plans the operation RepairCorruption, which handles the alarm CORRUPT. The alarm may name the wrong member, so the hashes of
 * all members' key histories are compared at one revision. A member that differs from the majority is divergent, and is replaced.
 *
 * The journal shows these steps:
 *
 * - Compare: picks a revision that all members have reached, and compares their hashes at that revision.
 * - Choose: starts over with a new revision, because the hashes at the last one could not be compared.
 * - Acquit: clears the alarms that name healthy members, so that the divergent member can be removed.
 */
import { type Action, wait } from "../../model/action.ts";
import { isFreeze } from "../../model/freeze.ts";
import { valueOf } from "../../model/observed-state.ts";
import type { RaisedAlarm } from "../../../members/port.ts";
import { hasTrait } from "../../../api/operations.ts";
import { isOnDeletedClaim, isReplacementManual } from "../../model/safe-copies.ts";
import { begin, finish, proceed } from "../../model/step.ts";
import { type MemberSlot, type ClusterView, canRemove } from "../../model/cluster-view.ts";
import { beginReplacement, needsReplacement, planReplacementStart } from "./member-repair.ts";
import { REMEDIES } from "../../model/remedies.ts";
import type { Operation } from "../../model/journal.ts";
import type { Exit } from "../../model/exit.ts";

/** The delay before a comparison that found no majority is repeated, if the members have not changed. */
const RETRY_MS = 600_000;

/**
 * Returns the CORRUPT alarms that are about the data. A frozen cluster also has a CORRUPT alarm, because that is how the freeze
 * is stored. That alarm is left out.
 */
export function corruptAlarms(view: ClusterView): readonly RaisedAlarm[] {
  const raised = valueOf(view.observed.alarms) ?? [];
  return raised.filter((each) => each.alarm === "CORRUPT" && !isFreeze(each));
}

export function planCorruptionRepairStart(view: ClusterView): Action | null {
  if (corruptAlarms(view).length === 0) return null;
  if (isReplacementManual(view)) return null;
  if (planReplacementStart(view) !== null || recentlyFoundNoMajority(view)) return null;
  return begin(view, { type: "RepairCorruption", step: "Compare", revision: null });
}

/** Whether a recent comparison found no majority, and the members have not changed since. Then the administrator must decide. */
function recentlyFoundNoMajority({ journal: { history }, observed }: ClusterView): boolean {
  // This history is the journal's list of finished operations.
  const at = history.findLastIndex(({ type }) => type === "RepairCorruption");
  const lastRepair = history[at];
  if (lastRepair?.outcome !== "Failed") return false;
  const laterOperations = history.slice(at + 1);
  const haveMembersChanged = laterOperations.some(
    (each) => each.outcome === "Done" && hasTrait(each, "changesMembers"),
  );
  return !haveMembersChanged && observed.now - Date.parse(lastRepair.finishedAt) < RETRY_MS;
}

/** Returns the message for the cluster's status if the alarm remains and the last repair has failed. Otherwise returns null. */
export function corruptionRepairFailure(view: ClusterView): string | null {
  if (corruptAlarms(view).length === 0) return null;
  const lastRepair = view.journal.history.findLast(({ type }) => type === "RepairCorruption");
  return lastRepair?.outcome === "Failed" ? lastRepair.message : null;
}

export function planCorruptionRepairStep(
  view: ClusterView,
  operation: Operation<"RepairCorruption">,
): Action {
  if (!view.observed.alarms.known) return wait("AwaitAlarms", "the alarms cannot be read");
  // It is not enough that the alarms are gone, because the operation may have cleared them itself (see `planDivergentMember`).
  // The member list must also be readable, and must not have the divergent member, if one was recorded.
  const isDivergentGone =
    view.memberList !== null && !isMember(view, operation.divergentId ?? null);
  if (corruptAlarms(view).length === 0 && isDivergentGone)
    return finish(view, "Done", "all members have the same history");
  if (planReplacementStart(view) !== null)
    return finish(view, "Abandoned", "a member that has lost its data must be replaced first");
  const members = view.slots.filter((slot) => hasDataToCompare(view, slot));
  const silent = members.find(({ state }) => state === null);
  if (silent !== undefined || view.memberList === null)
    return wait(
      "AwaitMembers",
      `${silent?.name ?? "a member"} does not answer, and all members must be compared`,
    );
  if (operation.revision === null) {
    const revision = Math.min(...members.map(({ state }) => state?.revision ?? 0));
    return proceed(view, operation, { step: "Compare", revision });
  }
  return compareHistories(view, operation, members);
}

/**
 * Whether the slot has a member whose history is compared. A member that needs a replacement is left out, because it has
 * lost its data. The exception is a voter whose claim is being deleted, and which still answers: it has its data until it stops.
 */
function hasDataToCompare(view: ClusterView, slot: MemberSlot): boolean {
  if (slot.member === null) return false;
  if (needsReplacement(view, slot) === null) return true;
  return isOnDeletedClaim(view, slot) && slot.state !== null;
}

function isMember({ memberList }: ClusterView, id: string | null): boolean {
  return id !== null && memberList?.some((member) => member.id === id) === true;
}

/**
 * Groups the members by their hashes, once all hashes are known and comparable. There are three outcomes:
 * - No group is a majority. The repair fails, and the administrator must decide.
 * - A member is outside the majority. It is replaced.
 * - All members agree. The alarms are then cleared one by one.
 */
function compareHistories(
  view: ClusterView,
  operation: Operation<"RepairCorruption">,
  members: readonly MemberSlot[],
): Action {
  const membersByHash = new Map<string, MemberSlot[]>();
  const compactRevisions = new Set<number>();
  for (const slot of members) {
    const found = view.observed.hashes.get(slot.name);
    if (found?.known !== true) {
      const why = found?.known === false ? found.why : "it has not been read yet";
      // If the hash is still missing at the deadline, the revision may have been compacted. `revision: null` chooses another one.
      return view.observed.now > Date.parse(operation.deadline ?? "")
        ? proceed(view, operation, { step: "Choose", revision: null })
        : wait("AwaitHashes", `the history of ${slot.name} cannot be compared yet: ${why}`);
    }
    compactRevisions.add(found.value.compactRevision);
    const key = `${found.value.hash}`;
    membersByHash.set(key, [...(membersByHash.get(key) ?? []), slot]);
  }
  // Hashes can be compared only if all members have compacted at the same revision.
  if (compactRevisions.size > 1)
    return proceed(view, operation, { step: "Choose", revision: null });
  const [largest = []] = [...membersByHash.values()].toSorted((a, b) => b.length - a.length);
  const isMajority = largest.length * 2 > (view.memberList?.length ?? 0);
  if (!isMajority) return finish(view, "Failed", noMajorityMessage([...membersByHash.values()]));
  const divergent = members.find((slot) => !largest.includes(slot));
  if (divergent !== undefined) return planDivergentMember(view, operation, divergent, largest);
  const [alarm] = corruptAlarms(view);
  return alarm === undefined
    ? finish(view, "Done", "all members have the same history")
    : { kind: "disarm", alarm };
}

function noMajorityMessage(groups: readonly (readonly MemberSlot[])[]): string {
  const sides = groups.map((group) => group.map(({ name }) => name).join(" and "));
  return (
    `the members have different histories, and no history has a majority: ${sides.join(" against ")}. ` +
    `Either ${REMEDIES.restoreBackup()}, or ${REMEDIES.replaceWrongMembers()}`
  );
}

/**
 * Replaces the divergent member as soon as the other members form a healthy quorum without it.
 *
 * A member that a CORRUPT alarm names stops serving reads. So an alarm that wrongly names a member of the majority can prevent
 * that quorum, and must be cleared first. The divergent member is recorded in the journal before that, because the repair must
 * continue even if no alarm is left.
 */
function planDivergentMember(
  view: ClusterView,
  operation: Operation<"RepairCorruption">,
  divergent: MemberSlot,
  majority: readonly MemberSlot[],
): Action {
  if (canRemove(view, divergent)) return beginReplacement(view, divergent, "Diverged", null);
  const alarm = corruptAlarms(view).find(({ memberId }) =>
    majority.some(({ member }) => member?.id === memberId),
  );
  if (alarm === undefined)
    return wait(
      "AwaitQuorum",
      `the data of ${divergent.name} differs from the majority. ${divergent.name} will be replaced when the other members are healthy`,
    );
  const id = divergent.member?.id ?? null;
  return operation.divergentId === id
    ? { kind: "disarm", alarm }
    : proceed(view, operation, { step: "Acquit", divergentId: id });
}

/**
 * Returns what may interrupt the repair. At first, any other work may, because the alarm will start the repair again. Once a
 * divergent member is recorded, alarms are being cleared, and only this operation knows about that member. From then on, only an
 * outage interrupts the repair.
 */
export function exitOfCorruptionRepair(
  _view: ClusterView,
  { divergentId = null }: Operation<"RepairCorruption">,
): Exit {
  if (divergentId === null) return { yieldsTo: "otherWork" };
  return { yieldsTo: "outage" };
}
