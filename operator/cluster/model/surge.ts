/**
 * Manages the surge member, which is one member more than the spec asks for. The surge member joins before a healthy member is
 * replaced, and leaves afterward. A move to other volumes requires a surge member. A repair can do without one, because there may
 * be no room for another pod.
 */
import { durationMs } from "../../../src/process/duration.ts";
import type { Action } from "./action.ts";
import { type ClusterView, type MemberSlot, mayServe, quorumOf } from "./cluster-view.ts";
import { unreadySince } from "./kube-types.ts";
import { valueOf } from "./observed-state.ts";
import { write } from "./step.ts";
import type { Journal, Surge } from "./journal.ts";

/** Returns the write that adds the pod of a surge member, or null if the replacement goes ahead without a new surge member. */
export function beginSurge(view: ClusterView): Action | null {
  const { journal, spec, voters, slots, observed } = view;
  const { size } = journal;
  if (journal.surge !== undefined || journal.operation !== null) return null;
  if (spec.replicas !== size || voters.length !== size) return null;
  // A claim with the next ordinal was retained after a scale-in, and belongs to the user.
  if (slots.some(({ ordinal }) => ordinal === size)) return null;
  // A failed read in this reconcile is no reason to skip the surge member. The join waits, and is abandoned if the wait lasts.
  if (slots.filter((slot) => mayServe(view, slot)).length < quorumOf(size + 1)) return null;
  if ((valueOf(observed.alarms) ?? []).length > 0) return null;
  // No node is known to be ready if the operator may not read nodes. `displacedMember` could then not see that two members end up
  // in one zone.
  if (observed.readyNodes.size === 0 && spec.scheduling.zones !== "Ignored") return null;
  return write(view, withSurge(view));
}

export function withSurge(
  { journal: { size }, observed }: ClusterView,
  move: Pick<Surge, "formerClass"> = {},
): Partial<Journal> {
  const since = new Date(observed.now).toISOString();
  return {
    size: size + 1,
    surge: { ordinal: size, since, isOver: false, displaced: null, ...move },
  };
}

export function isSurge({ journal }: ClusterView, { ordinal }: MemberSlot): boolean {
  return journal.surge?.ordinal === ordinal;
}

/** Returns how long the pod has been waiting for a node, or 0 if the pod has a node. */
export function unscheduledMs({ observed }: ClusterView, { pod }: MemberSlot): number {
  const since = pod === null || pod.spec?.nodeName !== undefined ? null : unreadySince(pod);
  return since === null ? 0 : observed.now - since;
}

/**
 * Whether this is a surge member that may have taken the only place for the pod of a replacement. Always false during a move to
 * other volumes, which is when `formerClass` is set. An unscheduled replacement then usually lacks a volume, and removing the
 * surge member would cost a voter for nothing.
 */
export function isInTheWay(view: ClusterView, slot: MemberSlot): boolean {
  const patienceMs = durationMs(view.spec.repair.notReadyAfter);
  return (
    isSurge(view, slot) &&
    view.journal.surge?.formerClass === undefined &&
    view.voters.length > 1 &&
    view.slots.some((each) => each.member === null && unscheduledMs(view, each) > patienceMs)
  );
}

/**
 * Returns a replacement that the surge member has pushed into the zone or onto the node of another member, or null if there is
 * none. The replacement's volume would keep it there permanently. This happens because the surge member may fill a node, and
 * because with the older pod layout (v1), the scheduler counts the surge member when it spreads pods.
 */
export function displacedMember(view: ClusterView, surge: MemberSlot): MemberSlot | null {
  const { hosts, zones } = view.spec.scheduling;
  const nodeOf = ({ pod }: MemberSlot): string | undefined => pod?.spec?.nodeName;
  const zoneOf = (slot: MemberSlot): string | undefined =>
    view.observed.zones.get(nodeOf(slot) ?? "");
  const createdAt = ({ claim }: MemberSlot): number =>
    Date.parse(claim?.metadata.creationTimestamp ?? "");
  const members = view.slots.filter(({ ordinal }) => ordinal < surge.ordinal);
  // A member is crowded if it would spread the members more evenly by moving to the surge member's zone or node.
  const isCrowded = (slot: MemberSlot, placeOf: typeof nodeOf): boolean => {
    const countAt = (one: MemberSlot): number =>
      members.filter((each) => placeOf(each) === placeOf(one)).length;
    const isKnown = placeOf(slot) !== undefined && placeOf(surge) !== undefined;
    return isKnown && countAt(slot) > countAt(surge) + 1;
  };
  const isDisplaced = (slot: MemberSlot): boolean =>
    (zones !== "Ignored" && isCrowded(slot, zoneOf)) ||
    (hosts !== "Ignored" && isCrowded(slot, nodeOf));
  // A member whose claim is newer than that of the surge member is a replacement.
  return members.find((slot) => createdAt(slot) > createdAt(surge) && isDisplaced(slot)) ?? null;
}
