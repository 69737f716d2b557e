/** Describes how the voters are spread over zones and nodes. */
import type { ClusterView, MemberSlot } from "./cluster-view.ts";
import { inNamespace, REMEDIES } from "./remedies.ts";

/** The kinds of places, by their names in `spec.scheduling`. */
export const PLACE_KINDS = ["zones", "hosts"] as const;
export type PlaceKind = (typeof PLACE_KINDS)[number];

export function placeOf(
  { observed }: ClusterView,
  { pod }: MemberSlot,
  kind: PlaceKind,
): string | undefined {
  const node = pod?.spec?.nodeName;
  return kind === "hosts" ? node : observed.zones.get(node ?? "");
}

/** Returns the voters of each known place, the largest group first. */
export function votersByPlace(view: ClusterView, kind: PlaceKind): MemberSlot[][] {
  const voters = view.slots.filter(
    (slot) => slot.member?.isLearner === false && placeOf(view, slot, kind) !== undefined,
  );
  const groups = Map.groupBy(voters, (slot) => placeOf(view, slot, kind));
  return [...groups.values()].toSorted((a, b) => b.length - a.length);
}

/** Returns the advice to replace the member that came last to the fullest place. A new volume lets the scheduler choose again. */
export function spreadAdvice(view: ClusterView, kind: PlaceKind): string {
  const createdAt = ({ claim }: MemberSlot): string => claim?.metadata.creationTimestamp ?? "";
  const [newest] = (votersByPlace(view, kind)[0] ?? [])
    .filter(({ ordinal }) => ordinal !== view.journal.surge?.ordinal)
    .toSorted((a, b) => createdAt(b).localeCompare(createdAt(a)));
  const command = REMEDIES.replaceMember(
    view.observed.cluster.metadata.name,
    newest?.name ?? "MEMBER",
  );
  const place = kind === "zones" ? "zone" : "node";
  return `Once another ${place} has room for a member, spread them again: ${inNamespace(view, command)}`;
}
