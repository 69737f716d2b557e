/**
 * Holds back a new StorageClass or a smaller size until the setting is proven, which means that a member has such a volume.
 *
 * There are two specs here. The newest spec (`asked`) is the one in the QuorateCluster. The accepted spec (`view.spec`) keeps the
 * earlier volume settings until the proof. So a mistake in the newest spec affects neither repairs nor the store's quota, which
 * is held back together with a smaller size.
 *
 * The first such volume usually comes from a move, which is a QuorateTask that puts all members on new volumes. A move begins by
 * adding a surge member with the new settings.
 */
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { parseQuantity, quantityOf } from "../../api/quantity.ts";
import { type ClusterView, type MemberSlot, memberClaims } from "./cluster-view.ts";
import type { Claim } from "./kube-types.ts";
import { INITIAL_SIZE_ANNOTATION } from "./names.ts";
import { specOf } from "./observed-state.ts";
import { type QuotaDefault, askedQuota } from "./quota.ts";
import { isDiskLow } from "./space.ts";
import { isSurge } from "./surge.ts";
import {
  type Storage,
  capacityOf,
  changeKey,
  hasRoomIn,
  largestDatabase,
  withStorageClass,
  withEarlierVolumes,
} from "./volumes.ts";

/** The settings that only a new volume can provide. An absent field is not required. */
interface Demand {
  readonly storageClassName?: string | undefined;
  readonly size?: string | number | undefined;
}

/**
 * Whether the claim has the demanded class, and at most the demanded size. Its size is the smaller of its capacity and its
 * request, because either can be misleading:
 * - A provider may round a request of 5Gi up to a capacity of 8Gi.
 * - After a failed expansion, a claim may request 20Gi and still have 10Gi.
 */
export function meetsDemand(claim: Claim, { storageClassName, size }: Demand): boolean {
  const bytes = Math.min(
    capacityOf(claim),
    quantityOf(claim.spec?.resources?.requests?.storage ?? 0),
  );
  return (
    (storageClassName === undefined || claim.spec?.storageClassName === storageClassName) &&
    (size === undefined || bytes <= quantityOf(size))
  );
}

/**
 * Returns the claim of a surge member with the request that the move gave it. That is the size that the member tests, even if an
 * autoresizer enlarges the claim during the join. A claim that the StatefulSet has created is returned as it is.
 */
export function asCreated(claim: Claim): Claim {
  const storage = claim.metadata.annotations?.[INITIAL_SIZE_ANNOTATION] ?? "";
  if (parseQuantity(storage) === null) return claim;
  return { ...claim, spec: { ...claim.spec, resources: { requests: { storage } } } };
}

/** Returns the settings in `asked` that need new volumes, or null if the existing volumes can be changed in place. */
function demandOf(asked: Storage, accepted: Storage): Demand | null {
  const { storageClassName = accepted.storageClassName, size } = asked;
  const isOtherClass = storageClassName !== accepted.storageClassName;
  const isSmaller = quantityOf(size) < quantityOf(accepted.size);
  if (!isOtherClass && !isSmaller) return null;
  return { ...(isOtherClass ? { storageClassName } : {}), ...(isSmaller ? { size } : {}) };
}

/** Whether the newest spec asks for volumes that are not accepted yet. */
export function awaitsProof({ observed, spec }: ClusterView): boolean {
  return demandOf(specOf(observed.cluster).storage, spec.storage) !== null;
}

/**
 * Returns the spec to accept next. If `asked` needs new volumes and none of `claims` is such a volume yet, the result keeps the
 * volume settings of `accepted`. If no claim is bound, nothing is at risk, and all of `asked` is accepted.
 */
export function withProvenVolumes(
  asked: DefaultedClusterSpec,
  {
    spec: accepted,
    pinned,
  }: { readonly spec: DefaultedClusterSpec; readonly pinned: QuotaDefault },
  claims: readonly Claim[],
  fallbackClass?: string,
): DefaultedClusterSpec {
  const bound = claims.filter(({ status }) => status?.phase === "Bound");
  if (bound.length === 0) return asked;
  const demand = demandOf(asked.storage, accepted.storage);
  if (demand !== null) {
    // A return to the class from before a move needs no proof (see `fallbackClassOf`), unless the size shrinks too.
    const onlyReturnsToFallbackClass =
      demand.size === undefined && demand.storageClassName === fallbackClass;
    if (!onlyReturnsToFallbackClass && !bound.some((claim) => meetsDemand(claim, demand)))
      return withEarlierVolumes(asked, accepted, pinned);
  }
  // The default class is not known to work, so a spec without a class keeps the accepted class.
  const { storageClassName = accepted.storage.storageClassName } = asked.storage;
  return { ...asked, storage: withStorageClass(asked.storage, storageClassName) };
}

/**
 * Returns the StorageClass that a move is leaving, if a member other than the surge member is waiting for a volume. Otherwise
 * returns undefined.
 *
 * This is the way back from a move that is stuck: the spec may return to that class without a proof. A proof could be impossible,
 * because the last volume of that class may already be gone.
 */
export function fallbackClassOf({ journal, slots }: ClusterView): string | undefined {
  const isWaiting = slots.some(
    ({ ordinal, claim }) =>
      ordinal !== journal.surge?.ordinal && claim?.status?.phase === "Pending",
  );
  return isWaiting ? journal.surge?.formerClass : undefined;
}

/**
 * Returns the claims that can prove new settings, which are the claims of the voters. The claim of a surge member counts only if
 * that member is healthy, the move is still wanted, and the data fits both the new quota and the new volume.
 */
export function provingClaims(view: ClusterView): Claim[] {
  const { memberList, slots } = view;
  const proves = (slot: MemberSlot): boolean => {
    if (isSurge(view, slot))
      return (
        slot.isHealthy &&
        isMoveWanted(view) &&
        sizeOfExcessData(view) === null &&
        crampedMember(view) === undefined
      );
    // Without a member list, every ordinal of the cluster counts as a voter.
    return memberList === null
      ? slot.ordinal < awakeMemberCount(view)
      : slot.member?.isLearner === false;
  };
  return slots.flatMap((slot) => {
    if (slot.claim === null || !proves(slot)) return [];
    return isSurge(view, slot) ? asCreated(slot.claim) : slot.claim;
  });
}

/** The number of members. For a cluster that hibernates, this is the number that it had before. */
function awakeMemberCount({ journal }: ClusterView): number {
  return journal.wakeSize ?? journal.size;
}

/** Whether a move has begun, and its task still exists. */
export function isMoveWanted({ journal: { volumeMove }, observed }: ClusterView): boolean {
  return observed.tasks.some(
    ({ metadata }) => metadata.uid === volumeMove?.task && metadata.deletionTimestamp === undefined,
  );
}

/**
 * Returns the size of the largest database if it is too large for the quota in the newest spec, and otherwise null. It is too
 * large if that quota is lower than a member's current one, and would leave little space.
 */
export function sizeOfExcessData(view: ClusterView): number | null {
  const quota = askedQuota(specOf(view.observed.cluster), view.journal.pinned);
  const lowersQuota = view.slots.some(({ state }) => state !== null && state.dbSizeQuota > quota);
  return lowersQuota && !hasRoomIn(view, quota) ? largestDatabase(view) : null;
}

/**
 * Returns a member whose new volume is too small for the data: it is nearly full, and smaller than an old volume that another
 * member still has. This checks the disk and not the quota, because the log needs space too.
 */
export function crampedMember(view: ClusterView): MemberSlot | undefined {
  const onOldVolumes = onOutdatedVolumes(view);
  const largestOldBytes = Math.max(
    0,
    ...onOldVolumes.map(({ claim }) => (claim ? capacityOf(claim) : 0)),
  );
  return view.slots.find((slot) => {
    const { claim, state } = slot;
    if (claim === null || state === null || onOldVolumes.includes(slot)) return false;
    const bytes = capacityOf(claim);
    return bytes < largestOldBytes && (state.disk?.isFull === true || isDiskLow(state, bytes));
  });
}

/** Returns the journal's `oversizedClaims` for a size that is accepted anew. */
export function oversizedClaimsOf(
  claims: Iterable<Claim>,
  size: string | number,
): readonly string[] {
  const larger = [...claims].filter((claim) => !meetsDemand(claim, { size }));
  return larger.map(({ metadata }) => metadata.uid ?? "");
}

/** Returns the journal's `oversizedClaims` for the time when `size` is accepted. Only a smaller size adds claims. */
export function nextOversizedClaims(view: ClusterView, size: string | number): readonly string[] {
  const claims = memberClaims(view).filter((claim) => mustNotExceed(view, claim, size));
  return oversizedClaimsOf(claims, size);
}

/** Whether `size` is also an upper limit for the claim. That is so only if the user has lowered the size. */
function mustNotExceed(view: ClusterView, { metadata }: Claim, size: string | number): boolean {
  const isLowered = quantityOf(size) < quantityOf(view.spec.storage.size);
  const { oversizedClaims, volumeMove } = view.journal;
  // A move without `crowding` was begun by 0.3.0, which does not update a list that a newer operator has left.
  const isListStale = volumeMove !== undefined && volumeMove.crowding === undefined;
  if (isLowered || isListStale) return true;
  return oversizedClaims?.includes(metadata.uid ?? "") ?? hasUnfinishedMove(view);
}

/** Whether a move is running, or the last one has stopped early. A journal of 0.3.0 has no other sign of a lowered size. */
function hasUnfinishedMove({ journal: { volumeMove, history } }: ClusterView): boolean {
  const last = history.findLast(({ type }) => type === "MoveVolumes");
  return volumeMove !== undefined || (last !== undefined && last.outcome !== "Done");
}

/** Whether the claim has the class of the newest spec, and is not too large for that spec. */
export function suitsNewestSpec(view: ClusterView, claim: Claim): boolean {
  const { size, storageClassName = view.spec.storage.storageClassName } = specOf(
    view.observed.cluster,
  ).storage;
  return meetsDemand(claim, {
    storageClassName,
    size: mustNotExceed(view, claim, size) ? size : undefined,
  });
}

/**
 * Returns the members whose volumes do not match the newest spec. Such a volume has another class, is too large, or is too small
 * and cannot grow.
 */
export function onOutdatedVolumes(view: ClusterView): MemberSlot[] {
  const { cluster, refusedClaimChanges } = view.observed;
  const cannotGrow = (claim: Claim): boolean =>
    capacityOf(claim) < quantityOf(specOf(cluster).storage.size) &&
    refusedClaimChanges.has(changeKey({ kind: "expandClaim", name: claim.metadata.name }));
  const memberCount = awakeMemberCount(view);
  return view.slots.filter(
    (slot) =>
      slot.ordinal < memberCount &&
      !isSurge(view, slot) &&
      slot.claim?.status?.phase === "Bound" &&
      (!suitsNewestSpec(view, slot.claim) || cannotGrow(slot.claim)),
  );
}
