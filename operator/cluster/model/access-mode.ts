/**
 * Reads and sets the access mode of the members' volumes. The accepted spec always has the mode, whether the user or the
 * operator chose it.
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
 * Returns the access mode that a cluster without a journal must use, or undefined if the operator is free to choose. The mode
 * comes from the spec, from a StatefulSet that has outlived a lost journal, or from volumes that have outlived a deleted cluster.
 * An unbound claim does not count, because its mode may be the reason why it is unbound.
 */
export function givenAccessMode({
  cluster,
  statefulSet,
  claims,
}: Pick<ObservedState, "cluster" | "statefulSet" | "claims">): AccessMode | undefined {
  const { accessMode, storageClassName } = cluster.spec.storage;
  const own = statefulSet !== null && belongsTo(statefulSet, cluster) ? statefulSet : null;
  // A bound claim counts if it has the spec's StorageClass, or if the spec names none.
  const kept = [...claims.values()].find(
    ({ spec, status }) =>
      status?.phase === "Bound" && [undefined, spec?.storageClassName].includes(storageClassName),
  );
  return accessMode ?? accessModeOf(own?.spec.volumeClaimTemplates?.[0] ?? kept);
}
