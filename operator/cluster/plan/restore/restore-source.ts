/** Completes the source of a restore with what the QuorateCluster says. */
import type { ArchivedMoment, QuorateCluster, RestoreSource } from "../../../api/gen/types.ts";
import { isSameJson } from "../../../base/json.ts";
import type { DataSource } from "../../model/journal.ts";
import { hasWrites } from "../../model/stored-states.ts";
import { partsOf } from "../../../../src/backup/layout.ts";

/**
 * Fills in the defaults of a source that is an archive, and returns any other source unchanged.
 * - The name of the archived cluster defaults to this cluster's name.
 * - If the archive is the one that this cluster writes (`spec.archive`), the ID of the archived cluster defaults to `clusterId`.
 *   The name alone is not enough, because a cluster with the same name elsewhere may write to the same folder.
 * - The ID has no default while the archive has a history that was left behind, unless the source names a time. The restore then
 *   fails, and lists the IDs to choose from.
 *
 * `clusterId` is null if the cluster has no data yet.
 */
export function withArchiveDefaults(
  source: RestoreSource,
  { metadata, spec, status }: QuorateCluster,
  clusterId: string | null,
): RestoreSource {
  if (source.archive === undefined) return source;
  const archive = { cluster: metadata.name, ...source.archive };
  // The bucket or claim of an archive, and its folder, in a form that can be compared.
  const placeOf = ({ storeRef, pvc, path }: ArchivedMoment): unknown => [
    storeRef?.name ?? null,
    pvc?.claimName ?? null,
    partsOf(path ?? metadata.namespace),
  ];
  const isOwnArchive =
    spec.archive !== undefined &&
    archive.cluster === metadata.name &&
    isSameJson(placeOf(archive), placeOf(spec.archive));
  const mustChoose =
    status?.archive?.leftBehind?.some(hasWrites) === true && archive.at?.time === undefined;
  const hasDefault = isOwnArchive && clusterId !== null && !mustChoose;
  return { archive: hasDefault ? { clusterID: clusterId, ...archive } : archive };
}

/** Returns the source of a new cluster's initial data, or null if the cluster begins empty. */
export function initialDataSource(cluster: QuorateCluster): DataSource | null {
  const { follow, archive, bootstrap: { restoreFrom, restoreNewest } = {} } = cluster.spec;
  if (follow !== undefined) return { followed: { clusterId: null } };
  if (restoreFrom !== undefined) return withArchiveDefaults(restoreFrom, cluster, null);
  if (restoreNewest === undefined) return null;
  const { name } = cluster.metadata;
  const { backups } = restoreNewest;
  return {
    newest: {
      ...(archive === undefined ? {} : { archive: folderOf(archive, name) }),
      // Unlike an archive, backups are in the root by default.
      ...(backups === undefined ? {} : { backups: folderOf({ path: "/", ...backups }, name) }),
    },
  };
}

/** Leaves out the other settings of an archive, such as its window. */
function folderOf(place: ArchivedMoment, cluster: string): ArchivedMoment {
  const { storeRef, pvc, path, encryptionKeySecretRef } = place;
  return {
    ...(storeRef === undefined ? {} : { storeRef }),
    ...(pvc === undefined ? {} : { pvc }),
    ...(path === undefined ? {} : { path }),
    ...(encryptionKeySecretRef === undefined ? {} : { encryptionKeySecretRef }),
    cluster,
  };
}
