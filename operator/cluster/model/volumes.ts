/** Compares the members' volumes with the spec, and computes the database quota that fits those volumes. */
import { quotaBackendBytes } from "../../api/apply-defaults.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import { quantityOf } from "../../api/quantity.ts";
import { type ClusterView, memberClaims } from "./cluster-view.ts";
import type { Journal, PinnedSettings, TemplateSource } from "./journal.ts";
import { type Claim, type StatefulSet, isTerminating } from "./kube-types.ts";
import { specOf } from "./observed-state.ts";

export const QUOTA_FLAG = "--quota-backend-bytes=";

export type Storage = DefaultedClusterSpec["storage"];

/** Changes the claim of a volume in place. */
export type ClaimChange =
  | { readonly kind: "expandClaim"; readonly name: string; readonly size: string }
  | { readonly kind: "modifyClaim"; readonly name: string; readonly attributesClass: string };

/** Identifies a change among those of a cluster. */
export function changeKey({ kind, name }: Pick<ClaimChange, "kind" | "name">): string {
  return `${kind} ${name}`;
}

/** As a merge patch. */
export function claimPatch(change: ClaimChange): object {
  return change.kind === "expandClaim"
    ? { spec: { resources: { requests: { storage: change.size } } } }
    : { spec: { volumeAttributesClassName: change.attributesClass } };
}

export function withClass(storage: Storage, name: string | undefined): Storage {
  const { storageClassName: _before, ...rest } = storage;
  return name === undefined ? rest : { ...rest, storageClassName: name };
}

/** The spec without the changes that need new volumes, and without the lower quota that goes with a smaller size. */
export function withEarlierVolumes(
  asked: DefaultedClusterSpec,
  before: DefaultedClusterSpec,
): DefaultedClusterSpec {
  const { storageClassName, volumeAttributesClassName: attributes, size } = before.storage;
  let { storage, server } = asked;
  if ((storage.storageClassName ?? storageClassName) !== storageClassName) {
    // The attributes belong to the driver of a class.
    const { volumeAttributesClassName: _asked, ...rest } = storage;
    storage = attributes === undefined ? rest : { ...rest, volumeAttributesClassName: attributes };
  }
  if (quantityOf(storage.size) < quantityOf(size)) {
    storage = { ...storage, size };
    const { quotaBackend: _asked, ...rest } = server;
    const [wanted, current] = [quotaBackendBytes(asked), quotaBackendBytes(before)];
    const quotaBackend = wanted > current ? String(wanted) : before.server.quotaBackend;
    server = quotaBackend === undefined ? rest : { ...rest, quotaBackend };
  }
  return { ...asked, server, storage: withClass(storage, storageClassName) };
}

/** What existing claims are changed to. They follow the newest spec at once, because an operation may wait for a full disk. */
export function specForClaims(
  cluster: QuorateCluster,
  journal: Journal | undefined,
): DefaultedClusterSpec {
  const asked = specOf(cluster);
  return withEarlierVolumes(asked, journal?.accepted.spec ?? asked);
}

/** A claim can only be lowered to more than its volume has. */
const LEAST_GROWTH_BYTES = 2 ** 20;

/** What to change about a claim. Kubernetes changes only bound ones. */
export function claimChanges(
  claim: Claim,
  { storage }: DefaultedClusterSpec,
  statefulSet: StatefulSet | null,
): ClaimChange[] {
  if (isTerminating(claim) || claim.status?.phase !== "Bound") return [];
  const { name } = claim.metadata;
  const size = changedSize(claim, storage.size, templateOf(statefulSet)?.resources?.requests);
  const attributesClass = storage.volumeAttributesClassName;
  const isOther =
    attributesClass !== undefined && claim.spec?.volumeAttributesClassName !== attributesClass;
  return [
    ...(size === null ? [] : [{ kind: "expandClaim", name, size } as const]),
    ...(isOther ? [{ kind: "modifyClaim", name, attributesClass } as const] : []),
  ];
}

/**
 * A claim that asks for less than the spec is raised. One that asks for more is lowered if the operator raised it for an earlier
 * spec, which the claim template shows, and the volume has not grown yet: a size that could not be reached is taken back.
 */
function changedSize(
  claim: Claim,
  size: string | number,
  template: { readonly storage?: string } | undefined,
): string | null {
  const request = claim.spec?.resources?.requests?.storage;
  if (request === undefined) return null;
  const [asked, wanted] = [quantityOf(request), quantityOf(size)];
  if (asked < wanted) return String(size);
  const before = quantityOf(template?.storage ?? 0);
  if (asked === wanted || before <= wanted || asked > before) return null;
  const least = capacityOf(claim) + LEAST_GROWTH_BYTES;
  if (least >= asked) return null;
  return least <= wanted ? String(size) : String(least);
}

export function templateOf(statefulSet: StatefulSet | null): Claim["spec"] {
  return statefulSet?.spec.volumeClaimTemplates?.[0]?.spec;
}

/** Size of the volume in bytes; before it is bound, what the claim asks for. */
export function capacityOf({ spec, status }: Claim): number {
  return quantityOf(status?.capacity?.storage ?? spec?.resources?.requests?.storage ?? 0);
}

/** Size in bytes that every volume has; null without volumes. */
export function smallestVolume(claims: Iterable<Claim>): number | null {
  const sizes = Array.from(claims, capacityOf);
  return sizes.length === 0 ? null : Math.min(...sizes);
}

/** The quota in the members' template. */
export function quotaOf({ spec, pinned }: TemplateSource): number {
  return pinned.quotaBytes ?? quotaBackendBytes(spec);
}

/**
 * The pinned settings with the quota for this spec. It rises when every volume has room for it, and falls only with the spec.
 * `smallest`: size in bytes that every volume has; null without volumes. `current`: the members' quota; 0 without members.
 */
export function withQuota(
  { spec, pinned }: TemplateSource,
  smallest: number | null,
  current: number,
): PinnedSettings {
  const { quotaBytes: _before, ...rest } = pinned;
  const wanted = quotaBackendBytes(spec);
  if (smallest === null || wanted <= current) return rest;
  const size = Math.min(quantityOf(spec.storage.size), smallest);
  const share = quotaBackendBytes({ storage: { size } });
  if (spec.server.quotaBackend === undefined)
    return share >= wanted ? rest : { ...rest, quotaBytes: Math.max(share, current) };
  // As in the rule of the resource: a defragmentation writes a second copy of the database.
  if (size > 2 * wanted) return rest;
  return { ...rest, quotaBytes: current === 0 ? share : current };
}

/** The same for a running cluster. */
export function withPossibleQuota(view: ClusterView, source: TemplateSource): PinnedSettings {
  const { accepted, pinned } = view.journal;
  const current = quotaOf({ spec: accepted.spec, pinned });
  return withQuota(source, smallestVolume(memberClaims(view)), current);
}
