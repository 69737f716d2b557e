/**
 * Records where a cluster's data came from. The archiver and the backup Jobs get this lineage from the status, and leave notes in
 * their folders that outlast Kubernetes (`src/backup/succession.ts`).
 */
import { DISMISSAL_PATTERN } from "../../../src/api/dismissal.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type { LineageStatus, QuorateCluster } from "../../api/gen/types.ts";
import { LISTED_CLUSTERS_MAX } from "../../api/schema/bootstrap.ts";
import type { Journal } from "./journal.ts";

/** On a QuorateCluster: the IDs of other clusters whose data the user no longer needs, separated by commas. */
export const DISMISSED_ANNOTATION = "quorate.io/dismissed-clusters";

export function dismissedBy({ metadata }: QuorateCluster): string[] {
  const words = metadata.annotations?.[DISMISSED_ANNOTATION]?.split(/[\s,]+/) ?? [];
  return words.filter((word) => DISMISSAL_PATTERN.test(word));
}

/** Returns the lineage for when the cluster gives up its present ID, in a restore or a recovery. */
export function withIdReplaced(
  { lineage = {}, clusterId }: Journal,
  unixMs: number,
): LineageStatus {
  if (clusterId === null) return lineage;
  // A copy of another cluster has the ID of the original, and parted from it when it was copied.
  const isCopy = lineage.restoredFrom?.some(({ clusterID }) => clusterID === clusterId) === true;
  const replaced = [...(lineage.replaced ?? []), clusterId].slice(-LISTED_CLUSTERS_MAX);
  return { ...(isCopy ? lineage : withSource(lineage, clusterId, unixMs)), replaced };
}

/** Returns the lineage after the cluster has got the data of the cluster `clusterID`, which is null if it is not known. */
export function withSource(
  lineage: LineageStatus,
  clusterID: string | null,
  unixMs: number,
): LineageStatus {
  if (clusterID === null || lineage.replaced?.includes(clusterID) === true) return lineage;
  const others = lineage.restoredFrom?.filter((each) => each.clusterID !== clusterID) ?? [];
  const restoredFrom = [...others, { clusterID, time: timeText(unixMs) }].slice(
    -LISTED_CLUSTERS_MAX,
  );
  return { ...lineage, restoredFrom };
}
