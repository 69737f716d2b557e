/** Fills in the defaults of a custom resource's schema, when the operator reads a spec and when the CRDs are generated. Pure. */
import type { Json, JsonObject, Node, ObjectNode } from "./node.ts";

/**
 * Which defaults to fill in. A field's schema can have two kinds: `value`, which the API server stores in the object, and
 * `implied`, which only the operator uses. "kept" selects the first kind, and "all" selects both.
 */
export type WhichDefaults = "kept" | "all";

/**
 * Returns a copy of `given` with the defaults filled in. Unknown fields stay unchanged. As in the API server, the fields of a
 * nested object get their defaults only if that object is present or has a default itself.
 */
export function fillIn(node: ObjectNode, given: JsonObject, extent: WhichDefaults): JsonObject {
  const filled: Record<string, Json> = { ...given };
  for (const [name, field] of Object.entries(node.fields)) {
    const value = given[name] ?? defaultOf(field, extent);
    if (value !== undefined) filled[name] = fillInside(field, value, extent);
  }
  return filled;
}

function defaultOf({ value, implied }: Node, extent: WhichDefaults): Json | undefined {
  return extent === "all" ? (value ?? implied) : value;
}

function fillInside(node: Node, value: Json, extent: WhichDefaults): Json {
  if (node.kind === "object" && isObject(value)) return fillIn(node, value, extent);
  if (node.kind === "list" && Array.isArray(value))
    return (value as readonly Json[]).map((item) => fillInside(node.item, item, extent));
  if (node.kind === "map" && isObject(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, fillInside(node.item, item, extent)]),
    );
  return value;
}

function isObject(value: Json): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
