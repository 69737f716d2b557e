/**
 * Decides whether the file of a deleted QuorateBackup goes with it. The operator cannot tell a deletion on purpose from one by a
 * GitOps tool, or from the deletion of the CRD. So the rule of a retention applies: the data goes only if a newer backup in the
 * same place has it, or if a person has given it up.
 */
import type { QuorateBackup, QuorateCluster } from "../api/gen/types.ts";
import { isSameJson } from "../base/json.ts";
import type { KubeApi } from "../kube/api.ts";
import { readRelated, setFinalizer } from "../kube/finalizer.ts";
import { QUORATE_BACKUP, QUORATE_CLUSTER } from "../kube/resources.ts";
import type { BackupContext } from "./context.ts";
import { describeEnded } from "./expire.ts";
import { pathOf } from "./jobs/job.ts";
import { FILE_FINALIZER, GIVE_UP_ANNOTATION } from "./names.ts";
import type { DataFate } from "./observed-backup.ts";
import { planRetention } from "./retention.ts";
import { partsOf } from "../../src/backup/layout.ts";

/** How long a backup whose data stays waits for the deletion of older ones, which need it as proof that theirs may go. */
const PROOF_MS_MAX = 60_000;

export const LAST_COPY_MESSAGE: string = `no newer backup in the same place has its data. To delete such data with its backup, first set the annotation ${GIVE_UP_ANNOTATION}=true`;

export async function readDataFate(
  kube: KubeApi,
  backup: QuorateBackup,
  now: number,
): Promise<DataFate> {
  if (isGivenUp(backup)) return "delete";
  const { name, namespace = "", deletionTimestamp = "" } = backup.metadata;
  const { items } = await kube.list<QuorateBackup>(QUORATE_BACKUP, { namespace });
  const related = items
    .filter((other) => isSameJson(placeOf(other), placeOf(backup)) && !isGivenUp(other))
    .map(asBeforeDeletion);
  const clusterRef = { namespace, name: backup.spec.clusterRef.name };
  const cluster = await readRelated<QuorateCluster>(kube, backup, QUORATE_CLUSTER, clusterRef);
  // Backups that are being deleted count too, because this rule keeps the data of the newest of them.
  const ended = await describeEnded(kube, cluster, related);
  const { expired } = planRetention(ended, { keepLast: 0 }, "UTC");
  const isExpired = ({ metadata }: QuorateBackup): boolean =>
    expired.some((each) => each.name === metadata.name);
  const hasNoData = ended.some((each) => each.name === name && each.data === null);
  if (hasNoData || isExpired(backup)) return "delete";
  const isProof = related.some((other) => isBeingRemoved(other) && isExpired(other));
  return isProof && now - Date.parse(deletionTimestamp) < PROOF_MS_MAX ? "keepAndWait" : "keep";
}

/** Lets a deleted backup go without its data, and says so in an event. */
export async function keepData(
  { kube, recorder }: BackupContext,
  backup: QuorateBackup,
  why: string,
): Promise<void> {
  await setFinalizer(kube, QUORATE_BACKUP, backup, FILE_FINALIZER, "remove");
  const what = backup.status?.uri ?? "the stored data";
  recorder.event(backup, "Warning", "DataKept", `${what} was not deleted, because ${why}`);
}

export function isGivenUp({ metadata }: QuorateBackup): boolean {
  return metadata.annotations?.[GIVE_UP_ANNOTATION] === "true";
}

function isBeingRemoved({
  metadata: { deletionTimestamp, finalizers = [] },
}: QuorateBackup): boolean {
  return deletionTimestamp !== undefined && finalizers.includes(FILE_FINALIZER);
}

/** A backup elsewhere is no substitute, because `restoreNewest` searches one folder, and a claim goes with its namespace. */
function placeOf({ spec: { clusterRef, destination } }: QuorateBackup): unknown {
  const { storeRef, pvc } = destination;
  const folder = partsOf(pathOf({ destination }));
  return [clusterRef.name, storeRef?.name ?? null, pvc?.claimName ?? null, folder];
}

/** The phase Deleting hides that a backup was complete. Only a complete backup to a file has the cluster's ID. */
function asBeforeDeletion(backup: QuorateBackup): QuorateBackup {
  const { status } = backup;
  return status?.phase === "Deleting" && status.clusterID !== undefined
    ? { ...backup, status: { ...status, phase: "Complete" } }
    : backup;
}
