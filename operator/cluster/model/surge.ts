/**
 * Manages the surge member. A move to other volumes requires a surge member. A repair can do without one, because there may be no
 * room for another pod.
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
  const isAtDesiredSize = spec.replicas === size && voters.length === size;
  if (!isAtDesiredSize) return null;
  // The surge member needs the next ordinal. If that has a claim, it was retained after a scale-in, and belongs to the user.
  if (slots.some(({ ordinal }) => ordinal === size)) return null;
  // The present members must be able to form a quorum of the larger cluster. `mayServe` also counts a member that only seems
  // unhealthy, for example after one failed request. The join then waits for that member, and is abandoned if the wait lasts.
  if (slots.filter((slot) => mayServe(view, slot)).length < quorumOf(size + 1)) return null;
  if ((valueOf(observed.alarms) ?? []).length > 0) return null;
  // `readyNodes` is empty if the operator may not read nodes. It then does not know their zones, so `displacedMember` could not
  // notice that the surge member has pushed two members into one zone.
  if (observed.readyNodes.size === 0 && spec.scheduling.zones !== "Ignored") return null;
  return write(view, withSurge(view));
}

/** Returns the changes to the journal that add a surge member. `move` is given for a move to other volumes. */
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
 * Whether `slot` is a surge member that may have taken the only node on which the pod of a replacement fits. The sign is a pod
 * that has not joined the cluster, and has waited for a node for longer than `repair.notReadyAfter`.
 *
 * Always false during a move to other volumes, which is when `formerClass` is set. An unscheduled replacement then usually lacks
 * a volume rather than a node, so removing the surge member would cost a voter for nothing.
 */
export function mayBlockReplacementPod(view: ClusterView, slot: MemberSlot): boolean {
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
  // A member is crowded if it would spread the members more evenly by moving to the surge member's zone or node. For example,
  // if zone A has two members and the surge member's zone has no other, a move turns 2 and 0 into 1 and 1. With 2 and 1, a move
  // gains nothing.
  const isCrowded = (slot: MemberSlot, placeOf: typeof nodeOf): boolean => {
    const membersAtPlaceOf = (one: MemberSlot): number =>
      members.filter((each) => placeOf(each) === placeOf(one)).length;
    const isKnown = placeOf(slot) !== undefined && placeOf(surge) !== undefined;
    return isKnown && membersAtPlaceOf(slot) > membersAtPlaceOf(surge) + 1;
  };
  const isDisplaced = (slot: MemberSlot): boolean =>
    (zones !== "Ignored" && isCrowded(slot, zoneOf)) ||
    (hosts !== "Ignored" && isCrowded(slot, nodeOf));
  // A member whose claim is newer than that of the surge member is a replacement.
  return members.find((slot) => createdAt(slot) > createdAt(surge) && isDisplaced(slot)) ?? null;
}
