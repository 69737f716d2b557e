/** What a user keeps in Git, and the loss of everything else. */
import { findCondition } from "../../../../operator/api/conditions.ts";
import type { Condition, QuorateCluster } from "../../../../operator/api/gen/types.ts";
import { DISMISSED_ANNOTATION } from "../../../../operator/cluster/model/lineage.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  STATEFUL_SET,
} from "../../../../operator/kube/resources.ts";
import {
  RESTORE_SOURCE_FLAGS,
  restoreSourceOf,
} from "../../../../operator/plugin/restore-source.ts";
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

export function applySchedule({ api }: Sandbox, deletionPolicy = "Retain"): void {
  const backupTemplate = {
    spec: { clusterRef: { name: CLUSTER }, destination: BACKUPS, deletionPolicy },
  };
  const spec = { schedule: "* * * * *", retention: { keepLast: 2 }, backupTemplate };
  api.store.create(QUORATE_BACKUP_SCHEDULE, made("QuorateBackupSchedule", "often", spec), "person");
}

/** Deletes every object and every disk at once. */
export async function loseKubernetes(sandbox: Sandbox): Promise<void> {
  await restoreNamespace(sandbox, [], (milliseconds) => sleep(sandbox.time, milliseconds));
}

/** Deletes the members and their data, but neither the QuorateCluster nor its backups. */
export function cleanUpCarelessly({ api: { store }, world }: Sandbox): void {
  for (const kind of [STATEFUL_SET, POD, PERSISTENT_VOLUME_CLAIM, CONFIG_MAP])
    for (const { metadata } of store.all(kind))
      store.delete(kind, { namespace: NAMESPACE, name: metadata.name }, { gracePeriodSeconds: 0 });
  for (const pod of world.processes.keys()) world.stop(pod);
}

export function conditionOf(
  sandbox: Sandbox,
  type: "BootstrapApplied" | "HistoryLeftBehind" | "Stalled",
): Condition | null {
  return findCondition((sandbox.cluster as QuorateCluster | null)?.status?.conditions, type);
}

/** Runs the first `kubectl quorate restore` in the message of this condition. */
export function restoreAsTold(sandbox: Sandbox, type: "HistoryLeftBehind" | "Stalled"): void {
  const { message = "" } = conditionOf(sandbox, type) ?? {};
  const [, words = ""] =
    /kubectl quorate restore \S+ -n \S+ (.*?) --acknowledge/.exec(message) ?? [];
  const given = new Map(
    [...words.matchAll(/--(\S+) '?([^\s']+)/g)].map(([, flag, value]) => [flag, value]),
  );
  const flags = Object.fromEntries(
    Object.keys(RESTORE_SOURCE_FLAGS).map((flag) => [flag, given.get(flag) ?? null]),
  );
  const from = restoreSourceOf(flags as never, sandbox.cluster);
  sandbox.task(`as-told-${sandbox.time.now()}`, { restore: { from, acknowledgeDataLoss: true } });
}

/** Runs the first `kubectl patch` in the message of Stalled. */
export function patchAsTold(sandbox: Sandbox): void {
  const [, patch = ""] = / -p '(.*?)'/.exec(conditionOf(sandbox, "Stalled")?.message ?? "") ?? [];
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, JSON.parse(patch) as object, "person");
}

/** Runs the command with which HistoryLeftBehind says to dismiss the data. Returns the IDs in it. */
export function dismissAsTold(sandbox: Sandbox): string[] {
  const { message = "" } = conditionOf(sandbox, "HistoryLeftBehind") ?? {};
  const [, ids] = message.split(`${DISMISSED_ANNOTATION}=`);
  if (ids === undefined) return [];
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  const metadata = { annotations: { [DISMISSED_ANNOTATION]: ids } };
  sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
  return ids.split(",").map((dismissal) => dismissal.replace(/@.*/, ""));
}
