/** The objects in which the operator records finished tasks, the data that a backup stands for, and deleted users. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { QuorateBackup, QuorateTask } from "../../operator/api/gen/types.ts";
import { reconcileBackup } from "../../operator/backup/reconcile-backup.ts";
import type { KubeObject } from "../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_TASK,
  VOLUME_SNAPSHOT,
} from "../../operator/kube/resources.ts";
import { ModelAdmins } from "../model/operator/model-admin.ts";
import { at } from "../model/operator/problems.ts";
import { CLUSTER, type Sandbox } from "../model/operator/sandbox.ts";
import { MINUTE, settled } from "../model/operator/settled.ts";
import { createUser, deleteUser } from "../model/operator/users.ts";

export interface RequestRecords {
  readonly task: QuorateTask;
  readonly claim: KubeObject;
  readonly backup: QuorateBackup;
  readonly backupMap: KubeObject | null;
  readonly snapshot: KubeObject;
  /** Lists the user "web". Absent before 0.3.0. */
  readonly deletedUsers?: KubeObject;
}

/** The object as a backup tool creates it again: without its UID and its status. */
export function copyOf(stored: KubeObject & { readonly status?: unknown }): KubeObject {
  const { status: _, ...object } = stored;
  const { name, labels = {}, annotations = {} } = object.metadata;
  return { ...object, metadata: { ...at(name), labels, annotations } };
}

/** Reconciles a backup for a minute. */
export async function runBackup(
  { api, time, gauges, world }: Sandbox,
  name: string,
): Promise<QuorateBackup> {
  const context = {
    kube: api.operator,
    admins: new ModelAdmins(world, async () => {}),
    recorder: { event: (): void => {} },
    gauges,
    wall: () => time.wall(),
    image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
  } as const;
  for (let second = 0; second < 60; second++) {
    await reconcileBackup(context, at(name));
    await time.run(1_000);
  }
  return api.store.get(QUORATE_BACKUP, at(name)) as unknown as QuorateBackup;
}

export async function recordRequests(target: string): Promise<void> {
  await settled(31, async (sandbox) => {
    const { store } = sandbox.api;
    const shelf = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: at("shelf") };
    store.create(PERSISTENT_VOLUME_CLAIM, shelf, "person");
    const from = { pvc: { claimName: "shelf", path: "kv.db" } };
    sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
    await sandbox.time.until(
      "it is restored",
      20 * MINUTE,
      () => sandbox.taskStatus("back")?.phase === "Complete" && sandbox.isSettled(3),
    );
    const spec = { clusterRef: { name: CLUSTER }, destination: { volumeSnapshot: {} } };
    const backup = {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateBackup",
      metadata: at("kept"),
      spec,
    };
    store.create(QUORATE_BACKUP, backup, "person");
    await createUser(sandbox, "web", { roles: ["root"] });
    await deleteUser(sandbox, "web");
    const records: Record<keyof RequestRecords, unknown> = {
      backup: await runBackup(sandbox, "kept"),
      backupMap: store.get(CONFIG_MAP, at("kept-record")),
      snapshot: store.get(VOLUME_SNAPSHOT, at("kept")),
      task: store.get(QUORATE_TASK, at("back")),
      claim: store.get(PERSISTENT_VOLUME_CLAIM, at(`data-${CLUSTER}-0`)),
      deletedUsers: store.get(CONFIG_MAP, at(`${CLUSTER}-deleted-users`)),
    };
    writeFileSync(
      join(target, "requests.json.gz"),
      gzipSync(JSON.stringify(records), { level: 9 }),
    );
  });
}
