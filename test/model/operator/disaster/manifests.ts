/** What a user keeps in Git, and the loss of everything else. */
import { findCondition } from "../../../../operator/api/conditions.ts";
import type { Condition, QuorateCluster } from "../../../../operator/api/gen/types.ts";
import { DISMISSED_ANNOTATION } from "../../../../operator/cluster/model/lineage.ts";
import {
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../../../../operator/kube/resources.ts";
import { sleep } from "../../../../src/process/time.ts";
import { restoreNamespace } from "../namespace-backup.ts";
import { CLUSTER, type Sandbox } from "../sandbox.ts";
import { made } from "../theme-backups.ts";
import { NAMESPACE } from "../world.ts";

export const ARCHIVE = { storeRef: { name: "s3" } };
export const BACKUPS = { storeRef: { name: "s3" }, path: "kv" };

export function applyStore({ api }: Sandbox): void {
  const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
  api.store.create(QUORATE_BACKUP_STORE, made("QuorateBackupStore", "s3", { s3 }), "person");
}

export function applySchedule({ api }: Sandbox): void {
  const backupTemplate = { spec: { clusterRef: { name: CLUSTER }, destination: BACKUPS } };
  const spec = { schedule: "* * * * *", retention: { keepLast: 2 }, backupTemplate };
  api.store.create(QUORATE_BACKUP_SCHEDULE, made("QuorateBackupSchedule", "often", spec), "person");
}

/** Deletes every object and every disk at once. */
export async function loseKubernetes(sandbox: Sandbox): Promise<void> {
  await restoreNamespace(sandbox, [], (milliseconds) => sleep(sandbox.time, milliseconds));
}

export function conditionOf(
  sandbox: Sandbox,
  type: "BootstrapApplied" | "HistoryLeftBehind" | "Stalled",
): Condition | null {
  return findCondition((sandbox.cluster as QuorateCluster | null)?.status?.conditions, type);
}

/** Runs the command with which HistoryLeftBehind says to dismiss the data. Returns the IDs in it. */
export function dismissAsTold(sandbox: Sandbox): string[] {
  const { message = "" } = conditionOf(sandbox, "HistoryLeftBehind") ?? {};
  const [, ids] = message.split(`${DISMISSED_ANNOTATION}=`);
  if (ids === undefined) return [];
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  const metadata = { annotations: { [DISMISSED_ANNOTATION]: ids } };
  sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
  return ids.split(",");
}
