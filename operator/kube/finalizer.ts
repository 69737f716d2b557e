/** Adds and removes the operator's finalizers on custom resources, and detects that their namespace is being deleted. */
import { type KubeApi, KubeError, type KubeObject, type ObjectRef, type Resource } from "./api.ts";
import { NAMESPACE } from "./resources.ts";

/**
 * Returns the state of a namespace, or "unknown" if the operator may not read it. A Role in that namespace is enough to read it,
 * because a request for a namespace by name counts as a request within it.
 */
export async function stateOfNamespace(
  kube: KubeApi,
  name: string,
): Promise<"present" | "ending" | "gone" | "unknown"> {
  try {
    const found = await kube.get(NAMESPACE, { namespace: null, name });
    if (found === null) return "gone";
    return found.metadata.deletionTimestamp === undefined ? "present" : "ending";
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "forbidden") return "unknown";
    throw thrown;
  }
}

/**
 * Reads a custom resource on behalf of `reader`. If that is being deleted, a kind that is not served counts as a missing object,
 * because the CRDs may be deleted in any order.
 */
export async function readRelated<T extends KubeObject>(
  kube: KubeApi,
  reader: KubeObject,
  resource: Resource,
  ref: ObjectRef,
): Promise<T | null> {
  try {
    return await kube.get<T>(resource, ref);
  } catch (thrown) {
    const isUnserved = thrown instanceof KubeError && thrown.code === "notFound";
    if (isUnserved && reader.metadata.deletionTimestamp !== undefined) return null;
    throw thrown;
  }
}

/**
 * Adds or removes a finalizer. Rejects with "forbidden" if one is to be added in a namespace that is being deleted, as the API
 * server does for new objects. The operator's rights may be deleted with the namespace, and it could then never remove the
 * finalizer.
 */
export async function setFinalizer(
  kube: KubeApi,
  resource: Resource,
  { metadata }: KubeObject,
  finalizer: string,
  change: "add" | "remove",
): Promise<void> {
  const { name, namespace = "", resourceVersion } = metadata;
  if (change === "add" && (await stateOfNamespace(kube, namespace)) === "ending")
    throw new KubeError("forbidden", `the namespace ${namespace} is being deleted`);
  const others = (metadata.finalizers ?? []).filter((each) => each !== finalizer);
  const finalizers = change === "add" ? [...others, finalizer] : others;
  // With the resourceVersion, an outdated list cannot remove another client's finalizer.
  const patch = { metadata: { finalizers, resourceVersion } };
  await kube.mergePatch(resource, { namespace, name }, patch);
}
