/** Changes the CPU and memory of running pods during a rollout, one pod at a time, if the change needs no restart. */
import { type Action, wait } from "../model/action.ts";
import { type ClusterView, updateRevision } from "../model/cluster-view.ts";
import { pendingResize } from "../model/pod-resources.ts";
import { RESIZING_ANNOTATION, REVISION_LABEL } from "../model/names.ts";
import { resizableSlots, resizeOf } from "../objects/resizes.ts";
import { describePod } from "./pod-diagnosis.ts";

/** Returns the next step of a resize without restarts, or null if the remaining pods must restart. */
export function planResize(view: ClusterView): Action | null {
  const [slot] = resizableSlots(view);
  if (slot?.pod == null) return null;
  const { name, pod } = slot;
  const lagging = view.slots.find(
    ({ member, isHealthy, name: other }) => member !== null && !isHealthy && other !== name,
  );
  if (slot.isHealthy && lagging !== undefined)
    return wait(
      "AwaitParticipating",
      `${lagging.name} is not healthy: ${describePod(view, lagging)}`,
    );
  const change = resizeOf(view, slot);
  const revision = updateRevision(view) ?? "";
  const label = { kind: "labelPod", name, uid: pod.metadata.uid ?? "" } as const;
  // Marks the pod before it changes. If the spec were reverted meanwhile, the old revision label alone would say that the pod
  // matches.
  if (change !== null && pod.metadata.annotations?.[RESIZING_ANNOTATION] !== revision)
    return { ...label, labels: {}, annotations: { [RESIZING_ANNOTATION]: revision } };
  if (change !== null) return change;
  const pending = pendingResize(pod);
  if (pending !== null)
    return wait("AwaitResize", `CPU and memory of ${name} are being changed: ${pending}`);
  // The pod now matches the newest template.
  const labels = { [REVISION_LABEL]: revision };
  return { ...label, labels, annotations: { [RESIZING_ANNOTATION]: null } };
}
