/** Records in the journal where the data of a finished restore came from. */
import type { RestoreResult } from "../../../../src/backup/transfer/result.ts";
import { digestOf } from "../../../base/digest.ts";
import { isSameJson } from "../../../base/json.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { type DataSource, type Journal, type Operation, askedSource } from "../../model/journal.ts";
import { withIdReplaced, withSource } from "../../model/lineage.ts";
import { withRestoreRoom } from "../../model/quota.ts";
import { initialDataSource } from "./restore-source.ts";

export function recordOfOrigin(
  { journal, observed: { cluster, now } }: ClusterView,
  { inPlace, source }: Operation<"Restore">,
  { sourceClusterId }: RestoreResult,
): Partial<Journal> {
  const earlier = inPlace ? withIdReplaced(journal, now) : { ...journal.lineage, isComplete: true };
  const isComplete = earlier.isComplete === true && sourceClusterId !== undefined;
  const lineage = withSource({ ...earlier, isComplete }, sourceClusterId ?? null, now);
  const { bootstrap } = cluster.spec;
  // The spec may have changed while the Job ran.
  const isAsAsked = isSameJson(askedSource(source), initialDataSource(cluster));
  // The data of another cluster may need the higher default quota. A source that is no file is data that was set aside.
  const isOwnData =
    sourceClusterId === undefined || earlier.replaced?.some((id) => id === sourceClusterId);
  if (inPlace && isOwnData !== true)
    return { lineage, pinned: withRestoreRoom(journal.pinned, false) };
  if (inPlace || source.followed !== undefined || !isAsAsked) return { lineage };
  const message = `the cluster was restored from ${describeSource(source)}`;
  return { lineage, bootstrapped: { digest: digestOf(bootstrap), reason: "Restored", message } };
}

function describeSource({ archive, backupRef, volumeSnapshot, store, pvc }: DataSource): string {
  if (archive !== undefined)
    return `the archive of the cluster ${archive.clusterID ?? archive.cluster}`;
  if (backupRef !== undefined) return `the QuorateBackup ${backupRef.name}`;
  if (volumeSnapshot !== undefined) return `the VolumeSnapshot ${volumeSnapshot.name}`;
  return `the file ${store?.key ?? pvc?.path}`;
}
