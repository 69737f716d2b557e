/**
 * Keeps a move to other volumes from crowding the members into fewer zones or nodes. A volume usually ties its member to a zone
 * or a node, so the loss of spread would be permanent.
 *
 * Before each removal, a move fails if the nodes that accept new pods and have the StorageClass cannot keep the spread. Limits
 * that the class does not name show only when a replacement lands beside another member, and the move stops there. The journal
 * records that move, since each repetition of it would otherwise crowd one more member.
 */
import type { ClusterView } from "../../model/cluster-view.ts";
import type { CrowdedMove, Crowding, VolumeMove } from "../../model/journal.ts";
import {
  PLACE_KINDS,
  type PlaceKind,
  placeOf,
  spreadAdvice,
  votersByPlace,
} from "../../model/spread.ts";
import { specOf } from "../../model/observed-state.ts";
import { onOutdatedVolumes } from "../../model/proven-volumes.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";

const IN_ONE: Readonly<Record<PlaceKind, string>> = { zones: "in one zone", hosts: "on one node" };

/** Returns the crowding that a new move must not exceed: the current one, or that before an attempt that crowded members. */
export function allowedCrowding(view: ClusterView): Crowding {
  const { crowdedMove } = view.journal;
  if (
    crowdedMove?.storageClassName === newClassOf(view) &&
    crowdedMove.replicas === view.spec.replicas
  )
    return crowdedMove.crowding;
  return {
    zones: votersByPlace(view, "zones")[0]?.length ?? 0,
    hosts: votersByPlace(view, "hosts")[0]?.length ?? 0,
  };
}

/** Returns the record of a move that stops halfway because of the spread. */
export function crowdedMoveOf(
  view: ClusterView,
  { crowding }: VolumeMove,
): CrowdedMove | undefined {
  const { replicas } = view.spec;
  return crowding && { storageClassName: newClassOf(view), replicas, crowding };
}

function newClassOf({ observed, spec }: ClusterView): string {
  return specOf(observed.cluster).storage.storageClassName ?? spec.storage.storageClassName ?? "";
}

/** Returns why the move would leave the members less spread than it found them, or null if nothing says so. */
export function lessSpreadText(view: ClusterView, { task, crowding }: VolumeMove): string | null {
  const { cluster, tasks } = view.observed;
  const request = tasks.find(({ metadata }) => metadata.uid === task)?.spec.moveVolumes;
  if (crowding === undefined || request?.allowLessSpread === true) return null;
  const haveAllMoved = onOutdatedVolumes(view).length === 0;
  for (const kind of PLACE_KINDS) {
    // A crowding of 0 means that the zones are unknown.
    if (view.spec.scheduling[kind] === "Ignored" || crowding[kind] === 0) continue;
    const present = crowdingWithoutSurge(view, kind);
    const count = Math.max(present, haveAllMoved ? 0 : leastCrowding(view, kind));
    if (count <= crowding[kind]) continue;
    const spread = `${IN_ONE[kind]}, instead of ${crowding[kind]}`;
    const advice = [
      closedNodeAdvice(view, kind, crowding[kind]) ?? REMEDIES.chooseWiderClass(),
      ...(present > crowding[kind] ? [spreadAdvice(view, kind)] : []),
    ].join(". ");
    if (haveAllMoved)
      return `all members have moved, but ${count} of ${view.spec.replicas} are ${spread}. ${advice}`;
    const accept = inNamespace(view, REMEDIES.allowLessSpread(cluster.metadata.name));
    return `the new volumes would leave ${count} of ${view.spec.replicas} members ${spread}. ${advice}. To accept the risk: ${accept}`;
  }
  return null;
}

/** Returns the advice if the spread could be kept, were it not for nodes that accept no new pods. */
function closedNodeAdvice(view: ClusterView, kind: PlaceKind, allowed: number): string | null {
  const nodes = view.observed.placesForMove ?? [];
  const open = openPlaces(view, kind);
  const closed = nodes.filter((node) => node[kind] !== undefined && !open.has(node[kind]));
  const places = open.size + new Set(closed.map((node) => node[kind])).size;
  if (closed.length === 0 || places * allowed < view.spec.replicas) return null;
  // Other nodes may be closed for good, as those of the control plane are.
  const ofMembers = closed.filter(({ hosts }) =>
    view.slots.some((slot) => placeOf(view, slot, "hosts") === hosts),
  );
  const [node] = [...ofMembers, ...closed];
  return `The node ${node?.hosts} accepts no new pods: ${REMEDIES.reopenNode()}`;
}

/**
 * Returns the crowding that remains at best when the cluster has its usual size again. The surge member may stand for any other
 * member, because a member that it has displaced is moved once more (`surge-end.ts`).
 */
function crowdingWithoutSurge(view: ClusterView, kind: PlaceKind): number {
  const [first = 0, second = 0] = votersByPlace(view, kind).map(({ length }) => length);
  return view.voters.length > view.spec.replicas ? Math.max(first - 1, second) : first;
}

/**
 * Returns the crowding if the members are spread evenly over the open places, or 0 if those are unknown. A member that has moved
 * already keeps its place even if that is closed.
 */
function leastCrowding(view: ClusterView, kind: PlaceKind): number {
  // The scheduler then keeps the members apart, and an autoscaler may add the nodes for them.
  if (kind === "hosts" && view.spec.scheduling.hosts === "Required") return 0;
  const open = openPlaces(view, kind);
  const moving = onOutdatedVolumes(view);
  const elsewhere = view.slots.filter(
    (slot) =>
      slot.ordinal < view.spec.replicas &&
      !moving.includes(slot) &&
      !open.has(placeOf(view, slot, kind) ?? ""),
  );
  return open.size === 0 ? 0 : Math.ceil((view.spec.replicas - elsewhere.length) / open.size);
}

function openPlaces({ observed }: ClusterView, kind: PlaceKind): ReadonlySet<string> {
  return new Set(observed.placesForMove?.flatMap((node) => (node.isOpen && node[kind]) || []));
}
