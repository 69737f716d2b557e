/** Checks whether an object that the operator owns still matches what the operator applied. */
import type { KubeObject } from "../../kube/api.ts";
import { FIELD_MANAGER, SERVICE } from "../../kube/resources.ts";
import { APPLIED_ANNOTATION, CLUSTER_LABEL } from "./names.ts";
import { digestOf } from "../../base/digest.ts";

export function isOwned(object: KubeObject, owner: KubeObject): boolean {
  const uid = owner.metadata.uid;
  return object.metadata.ownerReferences?.some((reference) => reference.uid === uid) ?? false;
}

/**
 * Whether the operator made this object for a cluster of the same name, and the object has no owner now. `label` is the label
 * that holds the cluster's name.
 */
export function isOrphanOf(
  { metadata: { labels = {}, ownerReferences = [] } }: KubeObject,
  cluster: KubeObject,
  label: string = CLUSTER_LABEL,
): boolean {
  return (
    ownerReferences.length === 0 &&
    labels["app.kubernetes.io/managed-by"] === FIELD_MANAGER &&
    labels[label] === cluster.metadata.name
  );
}

/** Whether the cluster may write this existing object, which is so if the cluster owns it or can adopt it. */
export function belongsTo(object: KubeObject, cluster: KubeObject, label?: string): boolean {
  return isOwned(object, cluster) || isOrphanOf(object, cluster, label);
}

/** Adds a digest of the object as an annotation. On the live object, it later shows which version the operator applied last. */
export function withAppliedDigest<T extends KubeObject>(object: T): T {
  const { metadata } = object;
  const annotations = { ...metadata.annotations, [APPLIED_ANNOTATION]: digestOf(object) };
  return { ...object, metadata: { ...metadata, annotations } };
}

/**
 * Whether `desired` has to be applied. The digest shows whether it has changed since it was last applied. The fields are compared
 * too, in case another client has changed them. The pod template is not compared: the API server may store it in another
 * notation, and it would then be applied again and again.
 */
export function needsApply(desired: KubeObject, live: KubeObject): boolean {
  return !wasApplied(desired, live) || changedField(desired, live) !== null;
}

function wasApplied({ metadata }: KubeObject, live: KubeObject): boolean {
  return (
    live.metadata.annotations?.[APPLIED_ANNOTATION] === metadata.annotations?.[APPLIED_ANNOTATION]
  );
}

/** The first field that has changed since `desired` was applied; null if none has, or if another object was applied last. */
export function changedField(desired: KubeObject, live: KubeObject): string | null {
  if (!wasApplied(desired, live)) return null;
  // Drops the path's leading dot.
  return firstDifference(live, desired, "", desired.kind === SERVICE.kind)?.slice(1) ?? null;
}

/**
 * The fields of a StatefulSet that are not compared. The API server may store the templates in another notation, and scaling is a
 * separate action.
 */
const UNCOMPARED_PATHS: readonly string[] = [
  ".spec.template",
  ".spec.volumeClaimTemplates",
  ".spec.replicas",
];

/** The lists of a dual-stack Service that Kubernetes completes, by adding the other IP family. */
const DUAL_STACK_LISTS = ["ipFamilies", "clusterIPs"] as const;

/** Returns the path of the first value in `desired` that is different in `live`, or null if there is none. */
function firstDifference(
  live: unknown,
  desired: unknown,
  path: string,
  isService: boolean,
): string | null {
  if (UNCOMPARED_PATHS.includes(path) || desired === undefined) return null;
  if (isService && path.startsWith(".spec.") && isUnset(desired, live)) return null;
  if (desired === null || typeof desired !== "object") return live === desired ? null : path;
  // An empty object or list in `desired` matches a field that `live` omits.
  if (live === null || typeof live !== "object")
    return live === undefined && Object.keys(desired).length === 0 ? null : path;
  // A live object may have more fields than `desired`, but a live list must have the same length, unless Kubernetes extends it.
  if (Array.isArray(desired) && !DUAL_STACK_LISTS.some((name) => path === `.spec.${name}`)) {
    if (!Array.isArray(live) || live.length !== desired.length) return path;
  }
  const liveFields = live as Readonly<Record<string, unknown>>;
  for (const [key, value] of Object.entries(desired)) {
    const found = firstDifference(liveFields[key], value, `${path}.${key}`, isService);
    if (found !== null) return found;
  }
  return null;
}

/**
 * Whether a zero value in a Service's spec means "not set". Kubernetes omits such a field, or chooses a value for it, as for
 * `clusterIP: ""` and `nodePort: 0`.
 */
function isUnset(desired: unknown, live: unknown): boolean {
  if (desired === false) return live === undefined;
  return desired === null || desired === "" || desired === 0;
}

interface Service extends KubeObject {
  readonly spec?: { readonly ipFamilyPolicy?: string } & {
    readonly [name in (typeof DUAL_STACK_LISTS)[number]]?: readonly string[];
  };
}

/**
 * Returns `desired` with the second IP family that Kubernetes has given a dual-stack Service. Kubernetes rejects every request
 * that would take that family away.
 */
export function withAssignedFamily(desired: Service, live: Service): KubeObject {
  const { spec } = desired;
  if (spec?.ipFamilyPolicy === undefined || spec.ipFamilyPolicy === "SingleStack") return desired;
  // If `desired` lists one value and the live list begins with that value, the live list is kept as it is.
  const lists = DUAL_STACK_LISTS.flatMap((name) => {
    const [wanted, assigned] = [spec[name], live.spec?.[name]];
    return wanted?.length === 1 && wanted[0] === assigned?.[0] ? [[name, assigned] as const] : [];
  });
  const completed: Service = { ...desired, spec: { ...spec, ...Object.fromEntries(lists) } };
  return completed;
}
