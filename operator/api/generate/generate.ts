/** The text of all generated files, by path from the repository's root. */
import { RESOURCE_SCHEMAS } from "../schema/catalog.ts";
import { emitCrd } from "./emit-crd.ts";
import { emitTypes } from "./emit-types.ts";

export function generate(): Map<string, string> {
  const files = new Map([["operator/api/gen/types.ts", emitTypes(RESOURCE_SCHEMAS)]]);
  for (const schema of RESOURCE_SCHEMAS)
    files.set(`manifests/crd/${schema.resource.plural}.yaml`, emitCrd(schema));
  return files;
}
