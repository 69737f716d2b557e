/** URL paths of the Kubernetes API. */
import type { ObjectRef, Resource } from "./api.ts";
import { KubeError } from "./api.ts";

export type Query = Readonly<Record<string, string | undefined>>;

/** Path of a group and version, which lists its kinds. */
export function groupPath(resource: Resource): string {
  return resource.group === ""
    ? `/api/${resource.version}`
    : `/apis/${resource.group}/${resource.version}`;
}

/** Returns the path of a collection. `namespace` is null for all namespaces, and for cluster-scoped kinds. */
export function collectionPath(resource: Resource, namespace: string | null): string {
  const scope =
    resource.namespaced && namespace !== null ? `/namespaces/${checkedSegment(namespace)}` : "";
  return `${groupPath(resource)}${scope}/${resource.plural}`;
}

/**
 * Returns the path of an object. Throws if a namespaced object has no namespace, since the path would then name another object or
 * a whole collection.
 */
export function objectPath(resource: Resource, ref: ObjectRef, subresource?: string): string {
  if (resource.namespaced && ref.namespace === null) {
    throw new KubeError("invalid", `${resource.kind} ${ref.name} has no namespace`);
  }
  const subresourcePath = subresource === undefined ? "" : `/${subresource}`;
  return `${collectionPath(resource, ref.namespace)}/${checkedSegment(ref.name)}${subresourcePath}`;
}

/** Returns the query string with its leading question mark, or "" if there are no parameters. */
export function queryText(query: Query): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) search.set(name, value);
  }
  const text = search.toString();
  return text === "" ? "" : `?${text}`;
}

/** Encodes a name as one segment of a path. Throws if the name would lead to another path. */
function checkedSegment(text: string): string {
  if (text === "" || text === "." || text === ".." || text.includes("/")) {
    throw new KubeError("invalid", `"${text}" is not a valid object name`);
  }
  return encodeURIComponent(text);
}
