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

/** Resources that are stored under an older name: the name in the key, and the name that kubectl uses. */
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
  // `resourceEnd` is the position of the slash after the resource.
  let resourceEnd = key.indexOf("/", root.length);
  if (resourceEnd <= root.length) return null;
  const firstSegment = key.slice(root.length, resourceEnd);
  const isGroup = firstSegment.includes(".");
  // These resources take two segments, such as `cert-manager.io/certificates` and `services/specs`.
  if (isGroup || firstSegment === "services") resourceEnd = key.indexOf("/", resourceEnd + 1);
  if (resourceEnd < 0) return null;
  const path = key.slice(root.length, resourceEnd);
  const namespaceEnd = key.indexOf("/", resourceEnd + 1);
  return {
    resource: isGroup
      ? `${path.slice(firstSegment.length + 1)}.${firstSegment}`
      : (RENAMED.get(path) ?? path),
    prefix: key.slice(0, resourceEnd + 1),
    namespace: namespaceEnd < 0 ? null : key.slice(resourceEnd + 1, namespaceEnd),
    name: key.slice(Math.max(resourceEnd, namespaceEnd) + 1),
  };
}

/** The prefix of a resource's keys. Built-in resources are named without their group: `deployments`, not `deployments.apps`. */
export function resourcePrefix(resource: string): string {
  const dot = resource.indexOf(".");
  if (dot >= 0) return `${REGISTRY}${resource.slice(dot + 1)}/${resource.slice(0, dot)}/`;
  const olderName = [...RENAMED].find(([, name]) => name === resource)?.[0];
  return `${REGISTRY}${olderName ?? resource}/`;
}
