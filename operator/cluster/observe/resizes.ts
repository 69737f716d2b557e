/**
 * Finds the pods whose CPU and memory Kubernetes will not change in place. A rollout that changes only those resources resizes
 * the running pods if it can. The operator first tries each resize as a dry run, and restarts the pods for which that is
 * rejected.
 */
import { POD } from "../../kube/resources.ts";
import { type KubeApi, KubeError, type KubeErrorCode } from "../../kube/api.ts";
import { buildView } from "../model/cluster-view.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { resizePatch } from "../model/pod-resources.ts";
import { resizableSlots, resizeOf } from "../objects/resizes.ts";

/**
 * The errors that rule out a resize. They include "notFound" and "conflict", because older versions of Kubernetes lack the
 * subresource `resize`, and because a pod may have been replaced since it was read.
 */
const REJECTION_CODES: ReadonlySet<KubeErrorCode> = new Set([
  "forbidden",
  "invalid",
  "notFound",
  "conflict",
]);

/** Returns the names of the pods whose dry run was rejected. */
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
      if (!(thrown instanceof KubeError)) throw thrown;
      // Other API errors, such as that of a failing webhook, are ignored here. They are reported when the real resize fails.
      if (REJECTION_CODES.has(thrown.code)) refused.add(name);
    }
  }
  return refused;
}
