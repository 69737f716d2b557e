/** Tells the archiver and the backup Jobs where the cluster's data came from. Pure. */
import type { Lineage } from "../../../src/backup/succession.ts";
import { LINEAGE_VARIABLE } from "../../../src/backup/succession-notes.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import { dismissedBy } from "../../cluster/model/lineage.ts";
import { type Attached, NOTHING } from "./attached.ts";

export function attachLineage(cluster: QuorateCluster): Attached {
  const { lineage } = cluster.status ?? {};
  const dismissed = dismissedBy(cluster);
  if (lineage === undefined && dismissed.length === 0) return NOTHING;
  const { replaced = [], restoredFrom = [] } = lineage ?? {};
  // A cluster that follows another one gets data without a restore.
  const isComplete = lineage?.isComplete === true && cluster.spec.follow === undefined;
  const value = JSON.stringify({ isComplete, replaced, restoredFrom, dismissed } satisfies Lineage);
  return { ...NOTHING, env: [{ name: LINEAGE_VARIABLE, value }] };
}
