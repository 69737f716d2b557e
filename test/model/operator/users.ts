/** Creates and deletes QuorateUsers in the operator's model. */
import type { QuorateUserSpec } from "../../../operator/api/gen/types.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_USER,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { reconcileUser } from "../../../operator/users/reconcile-user.ts";
import { at } from "./problems.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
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
