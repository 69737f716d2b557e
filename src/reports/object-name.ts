/** Finds the key of a Kubernetes object that is named like `deployments/prod/web`. The object need not exist any more. */
import { QuorateError } from "../base/errors.ts";
import type { KeyRange } from "../client/bytes.ts";
import type { Client } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import { MESSAGES } from "./gen/kubernetes-types.ts";
import { readStored } from "./key-changes.ts";
import { printable } from "./report.ts";
import { resourcePrefix } from "./resource-key.ts";

/** Matches `PLURAL[.GROUP]/[NAMESPACE/]NAME`. */
const OBJECT_NAME = /^([a-z][\da-z-]*)(?:\.([\da-z.-]+))?\/([^/]+(?:\/[^/]+)?)$/;
/** The built-in resources that are stored under their group, like custom ones. */
const GROUPS: ReadonlyMap<string, string> = new Map([
  ["customresourcedefinitions", "apiextensions.k8s.io"],
  ["apiservices", "apiregistration.k8s.io"],
]);
const DEFINITIONS = resourcePrefix("customresourcedefinitions.apiextensions.k8s.io");

/**
 * Returns the key of the object that `text` names. Returns `text` itself if it names no object, or if the store has a version of
 * a key with exactly that text. Rejects if several resources have that name.
 */
export async function resolveKey(client: Client, text: string): Promise<string> {
  const [, plural, group, path] = OBJECT_NAME.exec(text) ?? [];
  if (plural === undefined || path === undefined) return text;
  const [key, ...others] = await keysOf(client, plural, group ?? GROUPS.get(plural), path);
  if (key === undefined) return text;
  const query = { key: Buffer.from(text), before: Number.POSITIVE_INFINITY, count: 1 };
  const asLiteralKey = await readStored(client, query).catch(nullIfDenied);
  if (asLiteralKey !== null && asLiteralKey.changes.length > 0) return text;
  if (others.length === 0) return key;
  const all = [key, ...others].map((each) => printable(each)).join(", ");
  throw new QuorateError("invalidArgument", `${printable(text)} is ambiguous: name one of ${all}`);
}

/**
 * Returns the keys that the object could have: one for each resource with this plural name. `path` is `[NAMESPACE/]NAME`. Without
 * a `group`, the stored CustomResourceDefinitions tell which groups have such a resource.
 */
async function keysOf(
  client: Client,
  plural: string,
  group: string | undefined,
  path: string,
): Promise<readonly string[]> {
  const isBuiltIn = isBuiltInResource(plural, group);
  // The group of a custom resource has a dot.
  if (!isBuiltIn && group?.includes(".") === false) return [];
  const resource = isBuiltIn || group === undefined ? plural : `${plural}.${group}`;
  const exists = async (range: KeyRange): Promise<boolean> => {
    const found = await client.kv
      .range(range, { countOnly: true, serializable: true })
      .catch(nullIfDenied);
    return (found?.count ?? 0) > 0;
  };
  const definitions = await client.kv
    .range({ prefix: `${DEFINITIONS}${plural}.` }, { keysOnly: true, serializable: true })
    .catch(nullIfDenied);
  const candidateDefinitions = group === undefined ? (definitions?.rows ?? []) : [];
  const customKeys = candidateDefinitions.map(
    ({ keyText }) => resourcePrefix(keyText.slice(DEFINITIONS.length)) + path,
  );
  const prefix = resourcePrefix(resource);
  const hasKeys = (await exists(prefix + path)) || (await exists({ prefix }));
  if (hasKeys) return [prefix + path, ...customKeys];
  if (customKeys.length > 0) return customKeys;
  // A resource may have no keys, because its last object and its definition were deleted. It still counts if its name is built
  // in or has a group, and if the store belongs to Kubernetes.
  if (!isBuiltIn && group === undefined) return [];
  const isKubernetesStore = await exists({ prefix: resourcePrefix("namespaces") });
  return isKubernetesStore ? [prefix + path] : [];
}

/**
 * Whether `plural` names a built-in resource. The name of such a resource is the lowercase plural of its kind. The kinds are
 * those of Kubernetes' protobuf messages whose first field is an object's metadata.
 */
function isBuiltInResource(plural: string, group: string | undefined): boolean {
  return Object.entries(MESSAGES).some(([type, fields]) => {
    const kind = type.slice(type.lastIndexOf(".") + 1).toLowerCase();
    return (
      fields.startsWith("1 metadata meta.ObjectMeta") &&
      (group === undefined || type.startsWith(`${group}/`)) &&
      plural === pluralOf(kind)
    );
  });
}

/** Such as `networkpolicies` for `networkpolicy`, `ingresses` for `ingress`, and `endpoints` for `endpoints`. */
function pluralOf(kind: string): string {
  return `${kind.replace(/y$/, "ie").replace(/ss$/, "sse").replace(/s$/, "")}s`;
}

function nullIfDenied(thrown: unknown): null {
  if (toClientError(thrown).is("permissionDenied")) return null;
  throw thrown;
}
