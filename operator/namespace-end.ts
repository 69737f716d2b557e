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

/** The kinds that may have a finalizer. */
const HELD: readonly Resource[] = [QUORATE_CLUSTER, QUORATE_BACKUP, QUORATE_USER];
/** The time between two checks of a namespace. */
const LOOK_MS = 1_500;
/** How many objects are patched at the same time. */
const AT_ONCE = 16;

export function namespaceController(): ControllerDefinition {
  return {
    name: "namespaces",
    sources: HELD.map((resource) => ({
      resource,
      trim: ({ apiVersion, kind, metadata }) => ({ apiVersion, kind, metadata }),
      keysOf: ({ metadata: { namespace, finalizers = [] } }) =>
        namespace !== undefined && finalizers.some(isOwn) ? [namespace] : [],
    })),
    build: ({ api }) => ({
      // This controller's keys are the names of namespaces, and such a key has no namespace part. The periodic resync also passes
      // the keys of the watched objects, which are ignored.
      reconcile: async ({ namespace, name }) =>
        namespace === null ? await lookAt(api, name) : { afterMs: null },
    }),
  };
}

/**
 * Removes the finalizers if the namespace is being deleted. Asks to run again until the namespace is gone, because another object
 * may get a finalizer at any time.
 */
async function lookAt(kube: KubeApi, namespace: string): Promise<ReconcileResult> {
  const state = await stateOfNamespace(kube, namespace);
  if (state === "ending") await release(kube, namespace);
  return { afterMs: state === "present" || state === "ending" ? LOOK_MS : null };
}

async function release(kube: KubeApi, namespace: string): Promise<void> {
  const lists = await Promise.all(
    HELD.map(async (resource) => {
      const { items } = await kube.list(resource, { namespace });
      return items.map((object) => ({ resource, object }));
    }),
  );
  const held = lists
    .flat()
    .filter(({ object }) => object.metadata.finalizers?.some(isOwn) ?? false);
  for (let at = 0; at < held.length; at += AT_ONCE)
    await Promise.all(
      held.slice(at, at + AT_ONCE).map(async (each) => await removeFinalizers(kube, each)),
    );
}

async function removeFinalizers(
  kube: KubeApi,
  { resource, object }: { readonly resource: Resource; readonly object: KubeObject },
): Promise<void> {
  const { name, namespace = "", resourceVersion, finalizers = [] } = object.metadata;
  const others = finalizers.filter((each) => !isOwn(each));
  const patch = { metadata: { finalizers: others, resourceVersion } };
  await kube.mergePatch(resource, { namespace, name }, patch);
}

function isOwn(finalizer: string): boolean {
  return finalizer.startsWith(`${GROUP}/`);
}
