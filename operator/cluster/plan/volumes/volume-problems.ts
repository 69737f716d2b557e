/**
 * Finds the changes to volumes that are in progress, and those that cannot be made. A change is either a larger size or another
 * VolumeAttributesClass. A change is refused if Kubernetes rejects the update of the claim, and infeasible if the storage
 * provider gives up on it.
 *
 * The newest spec is that of the QuorateCluster. The accepted spec, `view.spec`, is the one in the journal, which may be older.
 */
import { quantityOf } from "../../../api/quantity.ts";
import { type ClusterView, memberClaims } from "../../model/cluster-view.ts";
import { type Claim, isTerminating } from "../../model/kube-types.ts";
import {
  type ClaimChange,
  capacityOf,
  changeKey,
  claimChanges,
  quotaOf,
  smallestVolume,
  specForClaims,
} from "../../model/volumes.ts";
import { askedQuota } from "../../model/quota.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";
import { awaitsProof, meetsDemand } from "../../model/proven-volumes.ts";
import { isSurge } from "../../model/surge.ts";

/**
 * Returns the changes that the members' claims need to match the newest spec. The exception is the claim of a surge member while
 * it tries out a new kind of volume, before all members move to that kind. That claim is left unchanged.
 */
export function neededClaimChanges(view: ClusterView): ClaimChange[] {
  const { observed, journal, slots } = view;
  const spec = specForClaims(observed.cluster, journal);
  return slots.flatMap((slot) =>
    slot.claim === null || (isSurge(view, slot) && awaitsProof(view))
      ? []
      : claimChanges(slot.claim, spec, observed.statefulSet),
  );
}

/** Why Kubernetes refuses the change; null if it does not. */
export function refusalOf({ observed }: ClusterView, change: ClaimChange): string | null {
  return observed.refusedClaimChanges.get(changeKey(change)) ?? null;
}

/**
 * Returns the description of a change that the storage provider has not completed, and the first claim that is still changing.
 * Returns null if no change is pending.
 */
export function pendingChange(
  view: ClusterView,
): { readonly claim: Claim; readonly text: string } | null {
  const { size, volumeAttributesClassName: attributes } = view.spec.storage;
  const growing = smallVolumes(view).filter(
    (claim) => !isInfeasible(claim) && requestedBytes(claim) >= quantityOf(size),
  );
  if (growing[0] !== undefined) {
    const text = `volumes that are still being expanded to ${size}: ${namesOf(growing)}${quotaClause(view)}`;
    return { claim: growing[0], text };
  }
  const changingClass = memberClaims(view).filter(
    ({ spec, status }) =>
      attributes !== undefined &&
      spec?.volumeAttributesClassName === attributes &&
      status?.modifyVolumeStatus !== undefined &&
      status.modifyVolumeStatus.status !== "Infeasible",
  );
  if (changingClass[0] === undefined) return null;
  const text = `volumes that are still being changed to the attributes of ${attributes}: ${namesOf(changingClass)}`;
  return { claim: changingClass[0], text };
}

/** Why volumes cannot be as the spec asks, and what to do; null if they can. */
export function volumeProblem(view: ClusterView): string | null {
  const problems = [
    refusedGrowth(view),
    infeasibleGrowth(view),
    refusedAttributesClass(view),
    infeasibleAttributesClass(view),
  ].filter((each) => each !== null);
  return problems.length === 0 ? null : problems.join("; ");
}

function refusedGrowth(view: ClusterView): string | null {
  // The task `moveVolumes` is running, and replaces the volumes that cannot grow.
  if (view.journal.volumeMove !== undefined) return null;
  const wantedBytes = quantityOf(specForClaims(view.observed.cluster, view.journal).storage.size);
  const { storageClassName } = view.observed.cluster.spec.storage;
  const refused = refusedChanges(view, "expandClaim").filter(({ name }) => {
    // A refusal is reported only if both of these hold:
    // - Both the request and the volume are too small. If Kubernetes refuses to lower a request, the request still covers the
    //   spec's size. A volume can be larger than its request, for example a whole local disk.
    // - The claim has the spec's StorageClass. Otherwise it has to be replaced anyway.
    const claim = view.observed.claims.get(name);
    return (
      claim !== undefined &&
      Math.max(requestedBytes(claim), capacityOf(claim)) < wantedBytes &&
      meetsDemand(claim, { storageClassName })
    );
  });
  const [first] = refused;
  if (first === undefined) return null;
  const names = refused.map(({ name }) => name).join(", ");
  const aboutQuota = quotaClause(view);
  const isRefusedForStorageClass = /storageclass/i.test(first.why);
  if (!isRefusedForStorageClass)
    return `Kubernetes refuses to resize ${names}${aboutQuota}: ${first.why}. ${REMEDIES.removeRefusal()}, or ${REMEDIES.setSizeBack()}`;
  const storageClass = view.observed.claims.get(first.name)?.spec?.storageClassName ?? "";
  return (
    `the storage class ${storageClass} does not allow volume expansion: ${names} cannot be resized${aboutQuota}. ` +
    inNamespace(view, REMEDIES.replaceForSize(view.observed.cluster.metadata.name))
  );
}

function refusedChanges(
  view: ClusterView,
  kind: ClaimChange["kind"],
): { readonly name: string; readonly why: string }[] {
  return neededClaimChanges(view).flatMap((change) => {
    const why = refusalOf(view, change);
    return change.kind !== kind || why === null ? [] : [{ name: change.name, why }];
  });
}

function infeasibleGrowth(view: ClusterView): string | null {
  // A claim whose request is about to change is not reported, because the provider may be able to meet the new request.
  const changing = new Set(
    neededClaimChanges(view).flatMap((change) =>
      refusalOf(view, change) === null ? change.name : [],
    ),
  );
  const failed = smallVolumes(view).filter(
    (claim) => isInfeasible(claim) && !changing.has(claim.metadata.name),
  );
  const [first] = failed;
  if (first === undefined) return null;
  return (
    `the storage provider cannot resize ${namesOf(failed)} to ${view.spec.storage.size}${quotaClause(view)}${errorClause(first)}. ` +
    `${REMEDIES.setPossibleSize()}, or back to ${first.status?.capacity?.storage ?? "the previous size"}`
  );
}

function refusedAttributesClass(view: ClusterView): string | null {
  const refused = refusedChanges(view, "modifyClaim");
  const [first] = refused;
  if (first === undefined) return null;
  const names = refused.map(({ name }) => name).join(", ");
  return `Kubernetes refuses storage.volumeAttributesClassName for ${names}: ${first.why}`;
}

function infeasibleAttributesClass(view: ClusterView): string | null {
  const failed = memberClaims(view).filter(
    ({ status }) => status?.modifyVolumeStatus?.status === "Infeasible",
  );
  const [first] = failed;
  if (first === undefined) return null;
  const name = first.status?.modifyVolumeStatus?.targetVolumeAttributesClassName ?? "";
  return (
    `the storage provider cannot give ${namesOf(failed)} the attributes of ${name}${errorClause(first)}. ` +
    REMEDIES.setAttributesClass()
  );
}

/** The last error that the claim reports, as the end of a sentence. */
function errorClause({ status }: Claim): string {
  const error = status?.conditions?.find(
    (condition) => condition.type.endsWith("Error") && condition.status === "True",
  );
  return error?.message === undefined ? "" : `: ${error.message}`;
}

/** Volumes that are smaller than the accepted spec asks for. */
function smallVolumes(view: ClusterView): Claim[] {
  const wantedBytes = quantityOf(view.spec.storage.size);
  return memberClaims(view).filter(
    (claim) => !isTerminating(claim) && capacityOf(claim) < wantedBytes,
  );
}

function requestedBytes({ spec }: Claim): number {
  return quantityOf(spec?.resources?.requests?.storage ?? 0);
}

/** Whether the provider has given up on the claim's current request. A failure of an earlier request does not count. */
function isInfeasible(claim: Claim): boolean {
  const { allocatedResources, allocatedResourceStatuses } = claim.status ?? {};
  const attemptedSize = allocatedResources?.storage;
  return (
    allocatedResourceStatuses?.storage?.endsWith("Infeasible") === true &&
    (attemptedSize === undefined || quantityOf(attemptedSize) === requestedBytes(claim))
  );
}

function namesOf(claims: readonly Claim[]): string {
  return claims.map(({ metadata }) => metadata.name).join(", ");
}

/**
 * Returns a clause for a message if the members keep a smaller quota than the spec asks for, or if their quota is too large for
 * their volumes. Otherwise returns an empty string.
 */
function quotaClause(view: ClusterView): string {
  const { accepted, pinned } = view.journal;
  const quota = quotaOf({ spec: accepted.spec, pinned });
  const inMiB = `${Math.floor(quota / 2 ** 20)}Mi`;
  if (quota < askedQuota(accepted.spec, pinned))
    return `, and the quota of the databases stays at ${inMiB}`;
  const smallest = smallestVolume(memberClaims(view));
  // A volume needs twice the quota, because a defragmentation writes a second copy of the database.
  return smallest !== null && quota > smallest / 2
    ? `, and the quota of the databases, ${inMiB}, is too large for these volumes until you ${REMEDIES.setSizeBack()}`
    : "";
}
