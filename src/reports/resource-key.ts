/**
 * The paths at which kube-apiserver stores objects.
 *
 * ```
 * /registry/RESOURCE/[NAMESPACE/]NAME            built-in resources, without their group
 * /registry/GROUP/RESOURCE/[NAMESPACE/]NAME      custom resources and a few others; such a group always has a dot
 * ```
 */

/** The default of kube-apiserver's `--etcd-prefix`. */
export const REGISTRY = "/registry/";

/** Resources that are stored under an older name. */
const RENAMED: ReadonlyMap<string, string> = new Map([
  ["minions", "nodes"],
  ["controllers", "replicationcontrollers"],
  ["ingress", "ingresses"],
  ["services/specs", "services"],
  ["services/endpoints", "endpoints"],
]);

export interface ResourceKey {
  /** As kubectl names it: `pods`, `certificates.cert-manager.io`. */
  readonly resource: string;
  /** What all keys of the resource begin with. */
  readonly prefix: string;
  /** Null for an object that is in no namespace. */
  readonly namespace: string | null;
  /** Empty if the key is only the prefix of a resource or of a namespace. */
  readonly name: string;
}

/** Splits a key into resource, namespace, and name. Returns null if it is not below a resource. `root` ends with a slash. */
export function parseResourceKey(key: string, root: string = REGISTRY): ResourceKey | null {
  if (!key.startsWith(root)) return null;
  let end = key.indexOf("/", root.length);
  if (end <= root.length) return null;
  const first = key.slice(root.length, end);
  const isGroup = first.includes(".");
  if (isGroup || first === "services") end = key.indexOf("/", end + 1);
  if (end < 0) return null;
  const path = key.slice(root.length, end);
  const slash = key.indexOf("/", end + 1);
  return {
    resource: isGroup ? `${path.slice(first.length + 1)}.${first}` : (RENAMED.get(path) ?? path),
    prefix: key.slice(0, end + 1),
    namespace: slash < 0 ? null : key.slice(end + 1, slash),
    name: key.slice(Math.max(end, slash) + 1),
  };
}

/** The prefix of a resource's keys. Built-in resources are named without their group: `deployments`, not `deployments.apps`. */
export function resourcePrefix(resource: string, root: string = REGISTRY): string {
  const dot = resource.indexOf(".");
  if (dot >= 0) return `${root}${resource.slice(dot + 1)}/${resource.slice(0, dot)}/`;
  return `${root}${[...RENAMED].find(([, name]) => name === resource)?.[0] ?? resource}/`;
}
