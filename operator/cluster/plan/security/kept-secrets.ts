/**
 * Keeps three Secrets for as long as the cluster's data exists: the CA, the record of users' certificates, and root's passwords.
 * The volume claims can outlive the QuorateCluster, so they own those Secrets together with it. Kubernetes deletes an object only
 * after its last owner is gone, so the Secrets go with the last claim even if no operator runs then.
 */
import { isSameJson } from "../../../base/json.ts";
import type { KubeObject, OwnerReference } from "../../../kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, SECRET, apiVersion } from "../../../kube/resources.ts";
import type { Action } from "../../model/action.ts";
import { type ClusterView, isWithTls } from "../../model/cluster-view.ts";
import { isOrphanOf, isOwned } from "../../model/drift.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { claimOrdinalOf, clusterNames } from "../../model/names.ts";
import type { ObservedState } from "../../model/observed-state.ts";
import { NOT_PRUNED } from "../../model/pruning.ts";
import { ownerOf } from "../../objects/owned.ts";

/**
 * Updates the owners of these Secrets when claims come and go, and takes the Secrets over from an earlier cluster of this name.
 */
export function planKeptSecrets(view: ClusterView): readonly Action[] {
  const forTls = isWithTls(view) ? (["authority", "userCertificates"] as const) : [];
  const kinds = [...forTls, "operatorAuth"] as const;
  return kinds.flatMap((kind) => planKeptSecret(view.observed, kind) ?? []);
}

function planKeptSecret(
  observed: ObservedState,
  secretKind: "authority" | "userCertificates" | "operatorAuth",
): Action | null {
  const { cluster, secrets } = observed;
  const secret = secrets.get(clusterNames(cluster.metadata.name)[secretKind]);
  if (secret === undefined || isTerminating(secret)) return null;
  const {
    name,
    uid = "",
    resourceVersion = "",
    ownerReferences = [],
    annotations,
  } = secret.metadata;
  const foreignOwners = ownerReferences.filter((owner) => !isClusterOrClaim(owner, cluster));
  // A Secret that this cluster does not own is taken over only if the operator made it, and if nothing owns it except claims and
  // an earlier cluster of this name. `isOrphanOf` is false if there is any owner, so it gets a copy without those owners.
  const withForeignOwnersOnly = {
    ...secret,
    metadata: { ...secret.metadata, ownerReferences: foreignOwners },
  };
  const mayChange = isOwned(secret, cluster) || isOrphanOf(withForeignOwnersOnly, cluster);
  if (!mayChange) return null;
  const wanted = keptMetadata(observed, annotations);
  wanted.ownerReferences.push(...foreignOwners);
  if (isSameJson(wanted, { ownerReferences, annotations })) return null;
  const change = { resourceVersion, ...wanted };
  return { kind: "metadata", changes: [{ resource: SECRET, name, uid, change }] };
}

/**
 * Returns the owners and annotations of a Secret that must live as long as the data. A restore of the namespace leaves the Secret
 * without owners, and the annotations keep GitOps tools from pruning it then.
 */
export function keptMetadata(
  { cluster, claims }: ObservedState,
  annotations: Readonly<Record<string, string>> = {},
): { ownerReferences: OwnerReference[]; annotations: Record<string, string> } {
  const { kind } = PERSISTENT_VOLUME_CLAIM;
  const claimOwners = [...claims.values()]
    .filter((claim) => !isTerminating(claim))
    .map(({ metadata: { name, uid = "" } }) => ({
      apiVersion: apiVersion(PERSISTENT_VOLUME_CLAIM),
      kind,
      name,
      uid,
    }));
  return {
    ownerReferences: [ownerOf(cluster), ...claimOwners],
    annotations: { ...NOT_PRUNED, ...annotations },
  };
}

/** Whether the owner is a cluster of this name, or the claim of one of its members. Only names are compared, and not UIDs. */
function isClusterOrClaim({ kind, name }: OwnerReference, cluster: KubeObject): boolean {
  return kind === PERSISTENT_VOLUME_CLAIM.kind
    ? claimOrdinalOf(cluster.metadata.name, name) !== null
    : kind === cluster.kind && name === cluster.metadata.name;
}
