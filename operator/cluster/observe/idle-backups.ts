/**
 * Finds the backups that have started, but whose pods are not running. Such a backup does not read from a member, so no operation
 * has to wait for it.
 */
import type { QuorateBackup } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import { POD } from "../../kube/resources.ts";
import type { Pod } from "../model/kube-types.ts";
import { JOB_NAME_LABEL } from "../model/transfer-pod.ts";

/**
 * A backup always counts as reading for this long after it starts, so that no member restarts just as the backup's pod starts.
 */
const START_MS = 60_000;

/** Resolves to the names of the idle backups. */
export async function findIdleBackups(
  kube: KubeApi,
  backups: readonly QuorateBackup[],
  now: number,
): Promise<ReadonlySet<string>> {
  const idle = new Set<string>();
  for (const { metadata, status } of backups) {
    if (status?.phase !== "Running" || status.jobName === undefined) continue;
    if (now - Date.parse(status.startedAt ?? "") < START_MS) continue;
    const labelSelector = `${JOB_NAME_LABEL}=${status.jobName}`;
    const { items } = await kube.list<Pod>(POD, {
      namespace: metadata.namespace ?? "",
      labelSelector,
    });
    if (!items.some((pod) => pod.status?.phase === "Running")) idle.add(metadata.name);
  }
  return idle;
}
