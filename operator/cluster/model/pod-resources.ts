/** Decides whether the CPU and memory of a running pod can change without a restart, and computes the pod's new values. */
import { milliQuantityOf, quantityOf } from "../../api/quantity.ts";
import { digestOf } from "../../base/digest.ts";
import type { Condition, Container, Pod, Quantities } from "./kube-types.ts";
import { CONTAINER } from "./names.ts";

/** A pod that the kubelet cannot resize now is restarted after this time, and may find room on another node. */
const RESIZE_TIMEOUT_MS = 300_000;

interface Template {
  readonly spec: { readonly containers: readonly Container[] };
}

/**
 * Whether the templates differ only in CPU and memory, and no process has to restart for that difference. Kubernetes can add and
 * change the requests and limits of a running pod, but cannot remove them.
 */
export function isResizable(before: object, after: object): boolean {
  const [old, next] = [before as Template, after as Template];
  if (digestOf(withoutResources(old)) !== digestOf(withoutResources(next))) return false;
  return next.spec.containers.every((container, at) => {
    const from = old.spec.containers[at]?.resources ?? {};
    const to = container.resources ?? {};
    const removesNothing = (["requests", "limits"] as const).every((part) =>
      Object.keys(from[part] ?? {}).every((name) => to[part]?.[name] !== undefined),
    );
    const isUnchanged = digestOf(from) === digestOf(to);
    return isUnchanged || (removesNothing && !needsRestart(container, from.limits, to.limits));
  });
}

function withoutResources(template: Template): object {
  const containers = template.spec.containers.map(({ resources: _resources, ...rest }) => rest);
  return { ...template, spec: { ...template.spec, containers } };
}

/**
 * Whether the container must restart for the new limits, because its policy says so or its process reads them only at its start.
 */
function needsRestart(
  { name, env, resizePolicy }: Container,
  from: Quantities = {},
  to: Quantities = {},
): boolean {
  if (resizePolicy?.some(({ restartPolicy }) => restartPolicy === "RestartContainer") === true)
    return true;
  if (env?.some(({ valueFrom }) => valueFrom?.resourceFieldRef !== undefined) === true) return true;
  // The remaining reasons apply only to the member's own container, not to sidecars.
  if (name !== CONTAINER) return false;
  const [before, after] = [from["memory"], to["memory"]];
  return heapBytes(before) !== heapBytes(after) || budgetedBytes(before) !== budgetedBytes(after);
}

/**
 * Returns the part of the memory limit from which a member computes the sizes of its caches and budgets when it starts. A limit
 * above 4 GiB makes no difference to those sizes.
 */
function budgetedBytes(memoryLimit: string | number | undefined): number {
  return Math.min(memoryLimit === undefined ? Infinity : quantityOf(memoryLimit), 4 * 2 ** 30);
}

/**
 * Returns the largest heap of a member with this memory limit, or null without a limit. This repeats the rule by which Node.js
 * sizes its heap at the start: half of the limit, but between 256 MiB and 2 GiB, and 4 GiB from a limit of 15 GiB on.
 */
export function heapBytes(memoryLimit: string | number | undefined): number | null {
  if (memoryLimit === undefined) return null;
  const [mib, gib] = [2 ** 20, 2 ** 30];
  const bytes = quantityOf(memoryLimit);
  if (bytes >= 15 * gib) return 4 * gib;
  return Math.min(Math.max(bytes / 2, 256 * mib), 2 * gib);
}

/** The pod's containers with the resources of the template; null if it has them already. */
export function resizedContainers(pod: Pod, template: object): readonly Container[] | null {
  const wanted = new Map(
    (template as Template).spec.containers.map((container) => [container.name, container]),
  );
  let isChanged = false;
  const containers = (pod.spec?.containers ?? []).map((container) => {
    const resources = wanted.get(container.name)?.resources;
    if (resources === undefined) return container;
    const { requests, limits } = container.resources ?? {};
    // As in a new pod, a request that the template leaves out equals the limit. The pod's other values come from a LimitRange.
    const next = {
      requests: { ...requests, ...resources.limits, ...resources.requests },
      limits: { ...limits, ...resources.limits },
    };
    if (hasAllQuantities(requests, next.requests) && hasAllQuantities(limits, next.limits))
      return container;
    isChanged = true;
    return { ...container, resources: { ...container.resources, ...next } };
  });
  return isChanged ? containers : null;
}

/**
 * Whether a container of the pod has a request or a limit for a resource that the template does not set. A resize cannot remove
 * it. The amounts are not compared. A limit in the template also stands for a request, because Kubernetes defaults to that.
 */
export function hasResourcesNotInTemplate(pod: Pod, template: object): boolean {
  return (template as Template).spec.containers.some(({ name, resources }) => {
    const held = pod.spec?.containers?.find((each) => each.name === name)?.resources;
    const { limits = {}, requests = {} } = resources ?? {};
    return (
      Object.keys(held?.limits ?? {}).some((key) => !(key in limits)) ||
      Object.keys(held?.requests ?? {}).some((key) => !(key in requests || key in limits))
    );
  });
}

/** Whether `actual` has every quantity of `wanted`, in any notation: `1` equals `1000m`. */
function hasAllQuantities(actual: Quantities = {}, wanted: Quantities): boolean {
  return Object.entries(wanted).every(([name, value]) => {
    const held = actual[name];
    return held !== undefined && milliQuantityOf(held) === milliQuantityOf(value);
  });
}

/** Builds the patch for the subresource `resize`. A merge patch replaces a list as a whole, so the patch has all containers. */
export function resizePatch({
  uid,
  containers,
}: {
  readonly uid: string;
  readonly containers: readonly Container[];
}): object {
  return { metadata: { uid }, spec: { containers } };
}

/**
 * Whether the kubelet can resize this pod, as far as is known. That needs Kubernetes 1.34 or later, whose kubelet reports which
 * generation of the pod it has seen.
 */
export function mayResize({ status }: Pod, now: number): boolean {
  if (status?.observedGeneration === undefined) return false;
  const pending = resizeCondition(status.conditions);
  if (pending === null) return true;
  // The kubelet retries a resize that is deferred or has failed, but never one that is infeasible.
  const isBeingRetried = pending.reason === "Deferred" || pending.reason === "Error";
  const isLate = now - Date.parse(pending.lastTransitionTime ?? "") > RESIZE_TIMEOUT_MS;
  return pending.reason !== "Infeasible" && !(isBeingRetried && isLate);
}

/** What the kubelet says about a resize that is not complete; null if it is. */
export function pendingResize({ metadata, status }: Pod): string | null {
  const pending = resizeCondition(status?.conditions);
  if (pending !== null) return pending.message ?? pending.reason ?? "";
  const isSeen = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
  return isSeen ? null : "the kubelet has not seen the change yet";
}

function resizeCondition(conditions: readonly Condition[] = []): Condition | null {
  const find = (wanted: string): Condition | undefined =>
    conditions.find(({ type, status }) => type === wanted && status === "True");
  return find("PodResizePending") ?? find("PodResizeInProgress") ?? null;
}
