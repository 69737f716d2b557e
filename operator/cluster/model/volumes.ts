/**
 * Compares the members' volumes with the spec, and computes the database quota that fits those volumes.
 *
 * The newest spec is that of the QuorateCluster. The accepted spec may be older.
 */
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import { quantityOf } from "../../api/quantity.ts";
import { type ClusterView, memberClaims } from "./cluster-view.ts";
import type { Journal, PinnedSettings, TemplateSource } from "./journal.ts";
import { type Claim, type StatefulSet, isTerminating } from "./kube-types.ts";
import { CONTAINER } from "./names.ts";
import { specOf } from "./observed-state.ts";
import { type QuotaDefault, askedQuota, withRestoreRoom } from "./quota.ts";
import { SPACE_LOW_SHARE } from "./space.ts";
import { argumentsOf } from "./transport.ts";

export const QUOTA_FLAG = "--quota-backend-bytes=";

export type Storage = DefaultedClusterSpec["storage"];

/** Changes the claim of a volume in place. */
export type ClaimChange =
  | { readonly kind: "expandClaim"; readonly name: string; readonly size: string }
  | { readonly kind: "modifyClaim"; readonly name: string; readonly attributesClass: string };

/** Returns the key that identifies a change within its cluster. */
export function changeKey({ kind, name }: Pick<ClaimChange, "kind" | "name">): string {
  return `${kind} ${name}`;
}

/** Returns the change as a merge patch for the claim. */
export function claimPatch(change: ClaimChange): object {
  return change.kind === "expandClaim"
    ? { spec: { resources: { requests: { storage: change.size } } } }
    : { spec: { volumeAttributesClassName: change.attributesClass } };
}

/** Returns `storage` with the StorageClass `name`, or without a StorageClass if `name` is undefined. */
export function withStorageClass(storage: Storage, name: string | undefined): Storage {
  const { storageClassName: _before, ...rest } = storage;
  return name === undefined ? rest : { ...rest, storageClassName: name };
}

/**
 * Returns the spec `asked`, but holds back its changes that need new volumes, since a volume can neither change its StorageClass
 * nor shrink. These fields keep their values from `earlier`:
 *
 * - The StorageClass. If `asked` names another one, the attributes class is held back too, since it belongs to the class's
 *   driver.
 * - The size, if `asked` has a smaller one. The quota is then held back too, unless `asked` raises it.
 */
export function withEarlierVolumes(
  asked: DefaultedClusterSpec,
  earlier: DefaultedClusterSpec,
  quotaDefault: QuotaDefault,
): DefaultedClusterSpec {
  const {
    storageClassName: earlierClass,
    volumeAttributesClassName: earlierAttributes,
    size: earlierSize,
  } = earlier.storage;
  let { storage, server } = asked;
  const namesOtherClass = (storage.storageClassName ?? earlierClass) !== earlierClass;
  if (namesOtherClass) {
    const { volumeAttributesClassName: _asked, ...withoutAttributes } = storage;
    storage =
      earlierAttributes === undefined
        ? withoutAttributes
        : { ...withoutAttributes, volumeAttributesClassName: earlierAttributes };
  }
  const asksForSmallerSize = quantityOf(storage.size) < quantityOf(earlierSize);
  if (asksForSmallerSize) {
    storage = { ...storage, size: earlierSize };
    const { quotaBackend: _asked, ...withoutQuota } = server;
    const quota = askedQuota(asked, quotaDefault);
    const quotaBackend =
      quota > askedQuota(earlier, quotaDefault) ? String(quota) : earlier.server.quotaBackend;
    server = quotaBackend === undefined ? withoutQuota : { ...withoutQuota, quotaBackend };
  }
  return { ...asked, server, storage: withStorageClass(storage, earlierClass) };
}

/**
 * Returns the spec that existing claims are changed to match. Claims follow the newest spec without waiting for its acceptance,
 * because the current operation may be blocked by a full disk.
 */
export function specForClaims(
  cluster: QuorateCluster,
  journal: Journal | undefined,
): DefaultedClusterSpec {
  const asked = specOf(cluster);
  return withEarlierVolumes(asked, journal?.accepted.spec ?? asked, journal?.pinned ?? {});
}

/** When a claim's request is lowered, the request must stay above the volume's capacity. This is the margin. */
const LEAST_GROWTH_BYTES = 2 ** 20;

/** Returns the changes that a claim needs. Kubernetes changes only claims that are bound. */
export function claimChanges(
  claim: Claim,
  { storage }: DefaultedClusterSpec,
  statefulSet: StatefulSet | null,
): ClaimChange[] {
  if (isTerminating(claim) || claim.status?.phase !== "Bound") return [];
  const { name } = claim.metadata;
  const size = changedSize(claim, storage.size, templateOf(statefulSet)?.resources?.requests);
  const attributesClass = storage.volumeAttributesClassName;
  const needsOtherAttributes =
    attributesClass !== undefined && claim.spec?.volumeAttributesClassName !== attributesClass;
  return [
    ...(size === null ? [] : [{ kind: "expandClaim", name, size } as const]),
    ...(needsOtherAttributes ? [{ kind: "modifyClaim", name, attributesClass } as const] : []),
  ];
}

/**
 * Returns the claim's new request, or null if the request stays. `size` is the spec's size, and `templateRequests` are those of
 * the StatefulSet's claim template.
 *
 * A request below the spec's size is raised. A larger request is lowered only to take back an expansion that the operator
 * requested for an earlier spec, and that has not happened. For example, a volume of 10Gi could not be expanded to 100Gi:
 *
 * - If the spec now says 20Gi, the request becomes 20Gi.
 * - If the spec says 10Gi again, the request becomes 10Gi plus `LEAST_GROWTH_BYTES`.
 */
function changedSize(
  claim: Claim,
  size: string | number,
  templateRequests: { readonly storage?: string } | undefined,
): string | null {
  const request = claim.spec?.resources?.requests?.storage;
  if (request === undefined) return null;
  const [requestBytes, specBytes] = [quantityOf(request), quantityOf(size)];
  if (requestBytes < specBytes) return String(size);
  const templateBytes = quantityOf(templateRequests?.storage ?? 0);
  if (requestBytes === specBytes) return null;
  // The request is larger than the spec's size. It can stem from an earlier spec only if the claim template still has that spec's
  // larger size, and the request does not exceed it.
  if (templateBytes <= specBytes || requestBytes > templateBytes) return null;
  const lowestRequestBytes = capacityOf(claim) + LEAST_GROWTH_BYTES;
  const isAlreadyExpanded = lowestRequestBytes >= requestBytes;
  if (isAlreadyExpanded) return null;
  return lowestRequestBytes <= specBytes ? String(size) : String(lowestRequestBytes);
}

/** Returns the spec of the StatefulSet's claim template. */
export function templateOf(statefulSet: StatefulSet | null): Claim["spec"] {
  return statefulSet?.spec.volumeClaimTemplates?.[0]?.spec;
}

/** Returns the size of the volume in bytes, or the claim's request if the claim is not bound yet. */
export function capacityOf({ spec, status }: Claim): number {
  return quantityOf(status?.capacity?.storage ?? spec?.resources?.requests?.storage ?? 0);
}

/** Returns the size of the smallest volume in bytes, or null if there are no volumes. */
export function smallestVolume(claims: Iterable<Claim>): number | null {
  const sizes = Array.from(claims, capacityOf);
  return sizes.length === 0 ? null : Math.min(...sizes);
}

/** The quota in the members' template. */
export function quotaOf({ spec, pinned }: TemplateSource): number {
  return pinned.quotaBytes ?? askedQuota(spec, pinned);
}

/**
 * Returns the pinned settings, which the journal stores beside the spec, with the quota for this spec. The quota rises only when
 * every volume has room for it, and falls only when the spec lowers it. While the volumes are too small for the spec's quota, the
 * result has `quotaBytes`, which overrides it:
 *
 * - Without an explicit quota in the spec, it is the default quota for the smallest volume, but at least the current quota.
 * - With an explicit quota, it is the current quota, or that default quota if there are no members yet.
 *
 * `smallestVolumeBytes` is null without volumes. `currentQuota` is the members' quota, or 0 without members.
 */
export function withPinnedQuota(
  { spec, pinned }: TemplateSource,
  smallestVolumeBytes: number | null,
  currentQuota: number,
): PinnedSettings {
  // A cluster that follows another one must be able to take all of its data.
  const leavesRoom = pinned.leavesRestoreRoom === true && spec.follow === undefined;
  const { quotaBytes: _before, ...withoutOverride } = withRestoreRoom(pinned, leavesRoom);
  const specQuota = askedQuota(spec, withoutOverride);
  if (smallestVolumeBytes === null || specQuota <= currentQuota) return withoutOverride;
  const size = Math.min(quantityOf(spec.storage.size), smallestVolumeBytes);
  const defaultQuota = askedQuota({ storage: { size } }, withoutOverride);
  if (spec.server.quotaBackend === undefined)
    return defaultQuota >= specQuota
      ? withoutOverride
      : { ...withoutOverride, quotaBytes: Math.max(defaultQuota, currentQuota) };
  // An explicit quota needs a volume of more than twice its size, because a defragmentation writes a second copy of the database.
  // The CRD has the same rule.
  if (size > 2 * specQuota) return withoutOverride;
  return { ...withoutOverride, quotaBytes: currentQuota === 0 ? defaultQuota : currentQuota };
}

/**
 * Returns the result of `withPinnedQuota` for the volumes and the current quota of a running cluster. If that would lower the
 * quota of a member too far for the data, the highest quota that a member has is pinned instead.
 */
export function withPossibleQuota(view: ClusterView, source: TemplateSource): PinnedSettings {
  const { accepted, pinned, clusterId } = view.journal;
  const current = quotaOf({ spec: accepted.spec, pinned });
  const forVolumes = withPinnedQuota(source, smallestVolume(memberClaims(view)), current);
  const quota = quotaOf({ ...source, pinned: forVolumes });
  if (view.slots.every(({ state }) => state === null)) {
    // The size of the data is unknown, unless the cluster has never started.
    return quota < current && clusterId !== null
      ? { ...forVolumes, quotaBytes: current }
      : forVolumes;
  }
  const highest = highestQuotaOfPods(view);
  return quota < highest && !hasRoomIn(view, quota)
    ? { ...forVolumes, quotaBytes: highest }
    : forVolumes;
}

export function highestQuotaOfPods({ slots }: ClusterView): number {
  return Math.max(0, ...slots.map(({ pod }) => quotaIn(pod ?? undefined)));
}

/** Returns the quota on the command line of a pod or a template, or 0 if there is none. */
export function quotaIn(podOrTemplate: object | undefined): number {
  const arg = argumentsOf(podOrTemplate, CONTAINER)?.find((each) => each.startsWith(QUOTA_FLAG));
  return Number(arg?.slice(QUOTA_FLAG.length) ?? 0);
}

/** Returns the most bytes that a member counts toward its quota. */
export function largestDatabase({ slots }: ClusterView): number {
  const states = slots.flatMap(({ state }) => state ?? []);
  return Math.max(0, ...states.map(({ dbSize, disk }) => disk?.quotaUsedBytes ?? dbSize));
}

/** Whether the data fits a quota without making space low. */
export function hasRoomIn(view: ClusterView, quotaBytes: number): boolean {
  return largestDatabase(view) < SPACE_LOW_SHARE * quotaBytes;
}
