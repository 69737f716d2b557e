/**
 * Reads and sets the access mode of the members' volume claims, such as ReadWriteOnce. A user may leave the mode out of the spec,
 * and the operator then chooses one. Either way, the accepted spec in the journal has the mode.
 */
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { ACCESS_MODES } from "../../api/schema/cluster-server.ts";
import { belongsTo } from "./drift.ts";
import type { Claim } from "./kube-types.ts";
import type { ObservedState } from "./observed-state.ts";

export type AccessMode = (typeof ACCESS_MODES)[number];

export function withAccessMode(
  spec: DefaultedClusterSpec,
  accessMode: AccessMode,
): DefaultedClusterSpec {
  return { ...spec, storage: { ...spec.storage, accessMode } };
}

/** Returns the claim's access mode, or undefined if it has neither supported mode. That can happen if a user made the claim. */
export function accessModeOf(claim: Claim | undefined): AccessMode | undefined {
  return ACCESS_MODES.find((mode) => claim?.spec?.accessModes?.includes(mode));
}

/**
 * Returns the access mode that a cluster without a journal must use, or undefined if the operator is free to choose. The first of
 * these that exists decides:
 *
 * 1. the mode in the spec
 * 2. the claim template of the cluster's StatefulSet, which has outlived a lost journal
 * 3. a bound claim that has outlived a deleted cluster. An unbound claim does not count, because its mode may be the reason why
 *    it is unbound.
 */
export function givenAccessMode({
  cluster,
  statefulSet,
  claims,
}: Pick<ObservedState, "cluster" | "statefulSet" | "claims">): AccessMode | undefined {
  const { accessMode, storageClassName } = cluster.spec.storage;
  const ownStatefulSet =
    statefulSet !== null && belongsTo(statefulSet, cluster) ? statefulSet : null;
  const fitsStorageClass = ({ spec }: Claim): boolean =>
    storageClassName === undefined || spec?.storageClassName === storageClassName;
  const boundClaim = [...claims.values()].find(
    (claim) => claim.status?.phase === "Bound" && fitsStorageClass(claim),
  );
  return accessMode ?? accessModeOf(ownStatefulSet?.spec.volumeClaimTemplates?.[0] ?? boundClaim);
}
