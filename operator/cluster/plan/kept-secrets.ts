/**
 * Keeps the CA and the passwords of root for as long as the data exists. The volume claims own those Secrets together with the
 * cluster, and Kubernetes deletes an object only after its last owner. That also works while no operator runs.
 */
import { isSameJson } from "../../base/json.ts";
import type { KubeObject, OwnerReference } from "../../kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, SECRET, apiVersion } from "../../kube/resources.ts";
import type { Action } from "../model/action.ts";
import { type ClusterView, isWithTls } from "../model/cluster-view.ts";
import { isOrphanOf, isOwned } from "../model/drift.ts";
import { isTerminating } from "../model/kube-types.ts";
import { claimOrdinalOf, clusterNames } from "../model/names.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { NOT_PRUNED } from "../model/pruning.ts";
import { ownerOf } from "../objects/owned.ts";

/** Updates the owners when claims come and go, and takes the Secret over from an earlier cluster of this name. */
export function planKeptSecrets(view: ClusterView): readonly Action[] {
  const authority = isWithTls(view) ? planKeptSecret(view.observed, "authority") : null;
  return [authority, planKeptSecret(view.observed, "operatorAuth")].filter((each) => each !== null);
}

function planKeptSecret(
  observed: ObservedState,
  which: "authority" | "operatorAuth",
): Action | null {
  const { cluster, secrets } = observed;
  const secret = secrets.get(clusterNames(cluster.metadata.name)[which]);
  if (secret === undefined || isTerminating(secret)) return null;
  const {
    name,
    uid = "",
    resourceVersion = "",
    ownerReferences = [],
    annotations,
  } = secret.metadata;
  const foreignOwners = ownerReferences.filter((owner) => !isClusterOrClaim(owner, cluster));
  // The operator changes the Secret only if this cluster owns it, or if the operator made it and its only owners are claims or an
  // earlier cluster of this name.
  const withForeignOwnersOnly = {
    ...secret,
    metadata: { ...secret.metadata, ownerReferences: foreignOwners },
  };
  if (!isOwned(secret, cluster) && !isOrphanOf(withForeignOwnersOnly, cluster)) return null;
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
  const owners = [...claims.values()]
    .filter((claim) => !isTerminating(claim))
    .map(({ metadata: { name, uid = "" } }) => ({
      apiVersion: apiVersion(PERSISTENT_VOLUME_CLAIM),
      kind,
      name,
      uid,
    }));
  return {
    ownerReferences: [ownerOf(cluster), ...owners],
    annotations: { ...NOT_PRUNED, ...annotations },
  };
}

function isClusterOrClaim({ kind, name }: OwnerReference, cluster: KubeObject): boolean {
  return kind === PERSISTENT_VOLUME_CLAIM.kind
    ? claimOrdinalOf(cluster.metadata.name, name) !== null
    : kind === cluster.kind && name === cluster.metadata.name;
}
