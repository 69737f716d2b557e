/** What the API server does to a custom resource with the OpenAPI schema of its definition. It validates no values. */
import { rootSchema } from "../../../../operator/api/generate/emit-crd.ts";
import { RESOURCE_SCHEMAS } from "../../../../operator/api/schema/catalog.ts";
import type { Resource } from "../../../../operator/kube/api.ts";
import type { Tree } from "./fields.ts";
import { kindKey } from "./objects.ts";

export interface Schema {
  readonly default?: unknown;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema;
  readonly "x-kubernetes-preserve-unknown-fields"?: boolean;
}

const ANYTHING: Schema = { "x-kubernetes-preserve-unknown-fields": true };

const SCHEMAS: ReadonlyMap<string, Schema> = new Map(
  RESOURCE_SCHEMAS.map((each) => {
    const { properties }: Schema = rootSchema(each);
    return [kindKey(each.resource), { properties: { ...properties, metadata: ANYTHING } }];
  }),
);

/** The schema in Quorate's definition of this resource. Any other resource keeps what it is given. */
export function schemaOf(resource: Resource): Schema {
  return SCHEMAS.get(kindKey(resource)) ?? ANYTHING;
}

/**
 * Prunes nulls and unknown fields, and fills in defaults. A part that needs neither is returned as it is, so that it stays frozen
 * and shared.
 */
export function conformed<T>(schema: Schema, value: T, onUnknown?: (name: string) => void): T {
  if (typeof value !== "object" || value === null) return value;
  if (schema["x-kubernetes-preserve-unknown-fields"] === true) return value;
  const { items = ANYTHING, properties = {}, additionalProperties } = schema;
  if (Array.isArray(value)) {
    const list = value.map((item: unknown) => conformed(items, item, onUnknown));
    return list.every((item, at) => item === value[at]) ? value : (list as T);
  }
  const result: Tree = {};
  let isSame = true;
  for (const [name, held] of Object.entries(value)) {
    const field = properties[name] ?? additionalProperties;
    if (field === undefined && held !== undefined) onUnknown?.(name);
    if (field !== undefined && held != null) result[name] = conformed(field, held, onUnknown);
    isSame &&= result[name] === held;
  }
  for (const [name, field] of Object.entries(properties)) {
    if (field.default === undefined || name in result) continue;
    result[name] = conformed(field, field.default);
    isSame = false;
  }
  return isSame ? value : (result as T);
}
