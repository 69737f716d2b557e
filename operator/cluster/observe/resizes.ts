/** Uses dry runs to find the pods whose CPU and memory cannot change without a restart. */
import { POD } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeErrorCode } from "../../kube/api.ts";
import { buildView } from "../model/cluster-view.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { resizePatch } from "../model/pod-resources.ts";
import { resizableSlots, resizeOf } from "../objects/resizes.ts";

/**
 * The errors that rule out a resize. Older versions of Kubernetes lack the subresource, and a pod may have been replaced since it
 * was read.
 */
const REFUSALS: ReadonlySet<KubeErrorCode> = new Set([
  "forbidden",
  "invalid",
  "notFound",
  "conflict",
]);

export async function findRefusedResizes(
  kube: KubeApi,
  observed: ObservedState,
): Promise<ReadonlySet<string>> {
  const refused = new Set<string>();
  if (observed.journal === null) return refused;
  const view = buildView(observed, observed.journal.document);
  const { namespace = "" } = observed.cluster.metadata;
  for (const slot of resizableSlots(view)) {
    const change = resizeOf(view, slot);
    if (change === null) continue;
    const { name } = change;
    try {
      const options = { subresource: "resize", dryRun: true };
      await kube.mergePatch(POD, { namespace, name }, resizePatch(change), options);
    } catch (thrown) {
      // Any other error, such as of a webhook, is reported when the change itself fails.
      if (!(thrown instanceof KubeError)) throw thrown;
      if (REFUSALS.has(thrown.code)) refused.add(name);
    }
  }
  return refused;
}
