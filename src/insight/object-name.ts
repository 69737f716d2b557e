/** Finds the key of a Kubernetes object that is named like `deployments/prod/web`. The object need not exist any more. */
import { QuorateError } from "../base/errors.ts";
import type { KeyRange } from "../client/bytes.ts";
import type { Client } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import { readStored } from "./key-changes.ts";
import { printable } from "./report.ts";
import { resourcePrefix } from "./resource-key.ts";

/** The name of a built-in group may have no dot, and is then left out of the key. */
const OBJECT_NAME = /^(?:([a-z][\da-z-]*)(?:\.[a-z]+)?|([a-z][\da-z.-]*))\/([^/]+(?:\/[^/]+)?)$/;
const DEFINITIONS = resourcePrefix("customresourcedefinitions.apiextensions.k8s.io");

/** Any other text, and a key of which the store has a version, stands for itself. Rejects if several resources have that name. */
export async function resolveKey(client: Client, text: string): Promise<string> {
  const [, short, full, path] = OBJECT_NAME.exec(text) ?? [];
  const resource = short ?? full;
  if (resource === undefined || path === undefined) return text;
  const [key, ...others] = await keysOf(client, resource, path);
  if (key === undefined) return text;
  const query = { key: Buffer.from(text), before: Number.POSITIVE_INFINITY, count: 1 };
  if ((await readStored(client, query).catch(nullIfDenied))?.changes.length) return text;
  if (others.length === 0) return key;
  const all = [key, ...others].map((each) => printable(each)).join(", ");
  throw new QuorateError("invalidArgument", `${printable(text)} is ambiguous: name one of ${all}`);
}

async function keysOf(client: Client, resource: string, path: string): Promise<readonly string[]> {
  const exists = async (range: KeyRange): Promise<boolean> => {
    const found = await client.kv
      .range(range, { countOnly: true, serializable: true })
      .catch(nullIfDenied);
    return (found?.count ?? 0) > 0;
  };
  const definitions = await client.kv
    .range({ prefix: `${DEFINITIONS}${resource}.` }, { keysOnly: true, serializable: true })
    .catch(nullIfDenied);
  const custom = (definitions?.rows ?? []).map(
    ({ keyText }) => resourcePrefix(keyText.slice(DEFINITIONS.length)) + path,
  );
  const prefix = resourcePrefix(resource);
  const isResource =
    (await exists(prefix + path)) ||
    (await exists({ prefix })) ||
    // Its last object may have been deleted.
    (custom.length === 0 && (await exists({ prefix: resourcePrefix("namespaces") })));
  return isResource ? [prefix + path, ...custom] : custom;
}

function nullIfDenied(thrown: unknown): null {
  if (toClientError(thrown).is("permissionDenied")) return null;
  throw thrown;
}
