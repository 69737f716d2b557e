/** Keeps one annotation of an object up to date. */
import type { KubeObject, Resource } from "../../kube/api.ts";
import type { ObjectMetadata } from "../model/action.ts";
import { isTerminating } from "../model/kube-types.ts";

/** Returns the change that sets an annotation, or none if the object has that value or is being deleted. Null removes it. */
export function planAnnotation(
  resource: Resource,
  object: KubeObject,
  key: string,
  value: string | null,
): ObjectMetadata[] {
  const { name, uid = "", annotations } = object.metadata;
  if (isTerminating(object) || (annotations?.[key] ?? null) === value) return [];
  return [{ resource, name, uid, change: { labels: {}, annotations: { [key]: value } } }];
}
