/**
 * Finds the backups that have started, but whose pods are not running, or whose store is unreachable. Such a backup does not
 * read from a member, so no operation has to wait for it.
 */
import { decodeResult } from "../../../src/backup/transfer/result.ts";
import type { QuorateBackup } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import { JOB, POD } from "../../kube/resources.ts";
import type { Pod } from "../model/kube-types.ts";
import { JOB_NAME_LABEL, TRANSFER_CONTAINER } from "../model/transfer-pod.ts";

/**
 * A backup always counts as reading for this long after it starts, and after its Job is created, so that no member restarts just
 * as the backup's pod starts. The Job may come much later, for example if the operator was down in between.
 */
const START_MS = 60_000;

/** Resolves to the names of the idle backups. */
export async function findIdleBackups(
  kube: KubeApi,
  backups: readonly QuorateBackup[],
  now: number,
): Promise<ReadonlySet<string>> {
  const idle = new Set<string>();
  const isRecent = (time: string = ""): boolean => now - Date.parse(time) < START_MS;
  for (const { metadata, status } of backups) {
    if (status?.phase !== "Running" || status.jobName === undefined) continue;
    if (isRecent(status.startedAt)) continue;
    const { namespace = "" } = metadata;
    const job = await kube.get(JOB, { namespace, name: status.jobName });
    if (isRecent(job?.metadata.creationTimestamp)) continue;
    const labelSelector = `${JOB_NAME_LABEL}=${status.jobName}`;
    const { items } = await kube.list<Pod>(POD, { namespace, labelSelector });
    const isRunning = items.some((pod) => pod.status?.phase === "Running");
    if (!isRunning || isStoreUnreachable(items)) idle.add(metadata.name);
  }
  return idle;
}

/**
 * Whether the last attempt that has ended could not reach the store. An attempt reads from a member only after the store has
 * answered, so the next one most likely waits for the store too. If it does read, a restart of that member costs one attempt.
 */
function isStoreUnreachable(pods: readonly Pod[]): boolean {
  const last = pods
    .flatMap(({ status }) => status?.containerStatuses ?? [])
    .flatMap(({ name, state }) => (name === TRANSFER_CONTAINER ? (state?.terminated ?? []) : []))
    .toSorted((a, b) => (a.finishedAt ?? "").localeCompare(b.finishedAt ?? ""))
    .at(-1);
  const result = decodeResult(last?.message ?? "");
  return result?.kind === "failure" && result.reason === "StoreUnreachable";
}
