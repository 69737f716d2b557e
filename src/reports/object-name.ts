/**
 * Finds the key of a Kubernetes object that is named like `deployments/prod/web`, so that a user can pass such a name to commands
 * such as `history` and `undo`. The object need not exist any more.
 */
import { QuorateError } from "../base/errors.ts";
import type { KeyRange } from "../client/bytes.ts";
import type { Client } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import { MESSAGES } from "./gen/kubernetes-types.ts";
import { readStoredChanges } from "./key-changes.ts";
import { printable } from "./report.ts";
import { resourcePrefix } from "./resource-key.ts";

/** Matches `PLURAL[.GROUP]/[NAMESPACE/]NAME`. */
const OBJECT_NAME = /^([a-z][\da-z-]*)(?:\.([\da-z.-]+))?\/([^/]+(?:\/[^/]+)?)$/;
/** The few built-in resources whose keys contain their API group, as those of custom resources do. */
const GROUP_BY_PLURAL: ReadonlyMap<string, string> = new Map([
  ["customresourcedefinitions", "apiextensions.k8s.io"],
  ["apiservices", "apiregistration.k8s.io"],
]);
const CRD_PREFIX = resourcePrefix("customresourcedefinitions.apiextensions.k8s.io");

/**
 * Returns the key of the object that `text` names. Returns `text` itself if it names no object, or if the store has a version of
 * a key with exactly that text. Rejects if several resources have that name.
 */
export async function resolveKey(client: Client, text: string): Promise<string> {
  const [, plural, group, path] = OBJECT_NAME.exec(text) ?? [];
  if (plural === undefined || path === undefined) return text;
  const knownGroup = group ?? GROUP_BY_PLURAL.get(plural);
  const [key, ...others] = await findCandidateKeys(client, plural, knownGroup, path);
  if (key === undefined) return text;
  const query = { key: Buffer.from(text), before: Number.POSITIVE_INFINITY, count: 1 };
  const literalKeyHistory = await readStoredChanges(client, query).catch(nullIfDenied);
  if (literalKeyHistory !== null && literalKeyHistory.changes.length > 0) return text;
  if (others.length === 0) return key;
  const all = [key, ...others].map((each) => printable(each)).join(", ");
  throw new QuorateError("invalidArgument", `${printable(text)} is ambiguous: name one of ${all}`);
}

/**
 * Returns the keys that the object could have: one for each resource with this plural name. `path` is `[NAMESPACE/]NAME`. Without
 * a `group`, the stored CustomResourceDefinitions tell which groups have such a resource.
 */
async function findCandidateKeys(
  client: Client,
  plural: string,
  group: string | undefined,
  path: string,
): Promise<readonly string[]> {
  const isBuiltIn = isBuiltInResource(plural, group);
  // The group of a custom resource always has a dot, so this is neither a built-in resource nor a custom one.
  if (!isBuiltIn && group?.includes(".") === false) return [];
  const resource = isBuiltIn || group === undefined ? plural : `${plural}.${group}`;
  // A CustomResourceDefinition is named PLURAL.GROUP, so this finds the custom resources with this plural in all groups.
  const definitions = await client.kv
    .range({ prefix: `${CRD_PREFIX}${plural}.` }, { keysOnly: true, serializable: true })
    .catch(nullIfDenied);
  const candidateDefinitions = group === undefined ? (definitions?.rows ?? []) : [];
  const customKeys = candidateDefinitions.map(
    ({ keyText }) => resourcePrefix(keyText.slice(CRD_PREFIX.length)) + path,
  );
  const prefix = resourcePrefix(resource);
  const resourceHasKeys =
    (await hasAnyKey(client, prefix + path)) || (await hasAnyKey(client, { prefix }));
  if (resourceHasKeys) return [prefix + path, ...customKeys];
  if (customKeys.length > 0) return customKeys;
  // No key was found, but the resource's last object and its definition may have been deleted. To avoid mistaking an ordinary key
  // like `app/config` for an object, assume that only if the resource is built in or was named with its group, and only in a
  // store that has Kubernetes' namespaces.
  if (!isBuiltIn && group === undefined) return [];
  const isKubernetesStore = await hasAnyKey(client, { prefix: resourcePrefix("namespaces") });
  return isKubernetesStore ? [prefix + path] : [];
}

/** Whether the range has a key. False if the user may not read the range. */
async function hasAnyKey(client: Client, range: KeyRange): Promise<boolean> {
  const found = await client.kv
    .range(range, { countOnly: true, serializable: true })
    .catch(nullIfDenied);
  return (found?.count ?? 0) > 0;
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
