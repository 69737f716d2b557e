/** Creates and deletes QuorateUsers in the operator's model, and restores a backup that has them. */
import { findCondition } from "../../../operator/api/conditions.ts";
import type { QuorateUser, QuorateUserSpec } from "../../../operator/api/gen/types.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_USER,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { reconcileUser } from "../../../operator/users/reconcile-user.ts";
import { at } from "./problems.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

export function make(
  { api }: Sandbox,
  resource: Resource,
  name: string,
  content: object = {},
): void {
  const metadata = { name, namespace: NAMESPACE };
  const object: KubeObject = { apiVersion: apiVersion(resource), kind: resource.kind, metadata };
  api.store.create(resource, { ...object, ...content }, "person");
}

export async function reconcile(sandbox: Sandbox, name: string): Promise<void> {
  const { kube, admins, recorder, now } = sandbox.reconciler();
  while ((await reconcileUser({ kube, admins, recorder, wall: now }, at(name))).afterMs === 0);
}

/** A condition of a QuorateUser, as "STATUS REASON: MESSAGE". */
export function userCondition({ api }: Sandbox, name: string, type = "Ready"): string {
  const user = api.store.get(QUORATE_USER, at(name)) as QuorateUser | null;
  const found = findCondition(user?.status?.conditions, type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

export async function createUser(
  sandbox: Sandbox,
  name: string,
  more: Partial<QuorateUserSpec> = {},
): Promise<void> {
  const spec = { clusterRef: { name: CLUSTER }, credential: "Password", ...more };
  make(sandbox, QUORATE_USER, name, { spec });
  await reconcile(sandbox, name);
}

export async function deleteUser(sandbox: Sandbox, name: string): Promise<void> {
  sandbox.api.store.delete(QUORATE_USER, at(name));
  await reconcile(sandbox, name);
  // Kubernetes deletes the user's Secret.
  await sandbox.time.run(1_000);
}

/** Creates the claim "shelf". Each restore then brings back the users that the cluster has now. */
export function backUp(sandbox: Sandbox): void {
  make(sandbox, PERSISTENT_VOLUME_CLAIM, "shelf");
  sandbox.restores.users = new Map(sandbox.world.users);
}

/** Restores the backup of `backUp` in place, and waits until the task is complete. */
export async function restoreBackup(sandbox: Sandbox, task = "back"): Promise<void> {
  const from = { pvc: { claimName: "shelf", path: "kv.db" } };
  sandbox.task(task, { restore: { from, acknowledgeDataLoss: true } });
  const isComplete = (): boolean => sandbox.taskStatus(task)?.phase === "Complete";
  await sandbox.time.until("the restore is complete", 20 * MINUTE, isComplete);
}
