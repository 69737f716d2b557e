/**
 * Removes the operator's finalizers from a namespace that is being deleted.
 *
 * With `--watch-namespaces`, the operator gets its rights from a RoleBinding in the namespace, which is deleted together with the
 * custom resources. After that the operator cannot remove a finalizer, so the deletion of the namespace would never finish.
 * Kubernetes deletes nothing in the first five seconds (`namespaceDeletionGracePeriod` of its namespace controller). The operator
 * therefore checks the namespace at a shorter interval, and removes the finalizers while it still has its rights.
 */
import type { ControllerDefinition } from "./runtime/context.ts";
import type { KubeApi, KubeObject, Resource } from "./kube/api.ts";
import { stateOfNamespace } from "./kube/finalizer.ts";
import type { ReconcileResult } from "./kube/queue.ts";
import { GROUP, QUORATE_BACKUP, QUORATE_CLUSTER, QUORATE_USER } from "./kube/resources.ts";

const KINDS_WITH_FINALIZERS: readonly Resource[] = [QUORATE_CLUSTER, QUORATE_BACKUP, QUORATE_USER];
const NAMESPACE_CHECK_INTERVAL_MS = 1_500;
const CONCURRENT_PATCHES_MAX = 16;

export function namespaceController(): ControllerDefinition {
  return {
    name: "namespaces",
    sources: KINDS_WITH_FINALIZERS.map((resource) => ({
      resource,
      trim: ({ apiVersion, kind, metadata }) => ({ apiVersion, kind, metadata }),
      keysOf: ({ metadata: { namespace, finalizers = [] } }) =>
        namespace !== undefined && finalizers.some(isOperatorFinalizer) ? [namespace] : [],
    })),
    build: ({ api }) => ({
      // This controller's keys are the names of namespaces, and such a key has no namespace part. The periodic resync also passes
      // the keys of the watched objects, which are ignored.
      reconcile: async ({ namespace, name }) =>
        namespace === null ? await checkNamespace(api, name) : { afterMs: null },
    }),
  };
}

/**
 * Removes the finalizers if the namespace is being deleted. Asks to run again until the namespace is gone, because another object
 * may get a finalizer at any time. It also stops asking if the state is "unknown": the operator may not read the namespace.
 */
async function checkNamespace(kube: KubeApi, namespace: string): Promise<ReconcileResult> {
  const state = await stateOfNamespace(kube, namespace);
  if (state === "ending") await removeAllFinalizers(kube, namespace);
  return {
    afterMs: state === "present" || state === "ending" ? NAMESPACE_CHECK_INTERVAL_MS : null,
  };
}

async function removeAllFinalizers(kube: KubeApi, namespace: string): Promise<void> {
  const lists = await Promise.all(
    KINDS_WITH_FINALIZERS.map(async (resource) => {
      const { items } = await kube.list(resource, { namespace });
      return items.map((object) => ({ resource, object }));
    }),
  );
  const withFinalizers = lists
    .flat()
    .filter(({ object }) => object.metadata.finalizers?.some(isOperatorFinalizer) ?? false);
  for (let at = 0; at < withFinalizers.length; at += CONCURRENT_PATCHES_MAX)
    await Promise.all(
      withFinalizers
        .slice(at, at + CONCURRENT_PATCHES_MAX)
        .map(async (each) => await removeFinalizers(kube, each)),
    );
}

async function removeFinalizers(
  kube: KubeApi,
  { resource, object }: { readonly resource: Resource; readonly object: KubeObject },
): Promise<void> {
  const { name, namespace = "", resourceVersion, finalizers = [] } = object.metadata;
  const others = finalizers.filter((each) => !isOperatorFinalizer(each));
  const patch = { metadata: { finalizers: others, resourceVersion } };
  await kube.mergePatch(resource, { namespace, name }, patch);
}

function isOperatorFinalizer(finalizer: string): boolean {
  return finalizer.startsWith(`${GROUP}/`);
}
