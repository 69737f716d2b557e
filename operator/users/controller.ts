/** Defines the controller of QuorateUser: which changes start a reconcile, and what `reconcileUser` gets to work with. */
import { QUORATE_CLUSTER, QUORATE_USER } from "../kube/resources.ts";
import { findCondition } from "../api/conditions.ts";
import type { QuorateCluster, QuorateUser } from "../api/gen/types.ts";
import type { ControllerDefinition } from "../runtime/context.ts";
import { STANDARD_FAILURE_CONDITIONS } from "../runtime/failures.ts";
import { type Source, ownKey } from "../kube/runner.ts";
import { keyOf } from "../kube/key.ts";
import { MemberAdminPool } from "../members/client.ts";
import { reconcileUser } from "./reconcile-user.ts";

/**
 * Reconciles the users of a cluster when one of the cluster's fields in `digest` changes. A user's certificate depends on the
 * cluster's Secrets, which the operator is not allowed to watch. But the cluster's condition `TLSReady` changes whenever a
 * certificate or a CA does.
 */
const CLUSTERS: Source = {
  resource: QUORATE_CLUSTER,
  digest: (object) => {
    const { metadata, status } = object as QuorateCluster;
    const tls = findCondition(status?.conditions, "TLSReady");
    const available = findCondition(status?.conditions, "Available")?.status;
    const { uid, generation } = metadata;
    return JSON.stringify([uid, generation, status?.endpoint, status?.clusterID, tls, available]);
  },
  keysOf: ({ metadata: { name, namespace } }, users = []) =>
    [...(users as Iterable<QuorateUser>)]
      .filter(
        ({ metadata, spec }) => metadata.namespace === namespace && spec.clusterRef.name === name,
      )
      .map((user) => keyOf(user)),
};

export function userController(): ControllerDefinition {
  return {
    name: "users",
    onFailure: STANDARD_FAILURE_CONDITIONS,
    sources: [{ resource: QUORATE_USER, keysOf: ownKey }, CLUSTERS],
    build: ({ api, recorder, time }) => {
      const admins = new MemberAdminPool();
      const context = { kube: api, admins, recorder, wall: () => time.wall() };
      return {
        reconcile: async (ref) => await reconcileUser(context, ref),
        close: async () => {
          admins.close();
          await Promise.resolve();
        },
      };
    },
  };
}
