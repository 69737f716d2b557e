/**
 * Formats responses for the JSON output of `quorate ctl`. etcdctl prints them with Go's encoding/json, so this does the same:
 * field names come from the .proto files, zero values are left out, and bytes are in base64.
 */
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { MESSAGES } from "../../../src/api/gen/registry.ts";
import { type FieldSpec, isLeftOutOfJson } from "../../../src/api/method.ts";
import { assertDefined } from "../../../src/base/assert.ts";

/** Formats a message as JSON. `name` is the name of its type in `src/api/gen/registry.ts`. */
export function messageJson(name: string, message: object): string {
  const type = assertDefined(MESSAGES[name], "the message is one of the protocol's");
  const { fields } = type;
  const record = message as Readonly<Record<string, unknown>>;
  const parts: string[] = [];
  // A oneof has several fields, but is written only once, at the position of the first.
  const writtenOneofs = new Set<string>();
  for (const field of fields) {
    if (isLeftOutOfJson(type, field)) continue;
    if (field.oneof === null) {
      const value = record[field.property];
      if (!isZero(value)) parts.push(`"${field.name}":${valueJson(field, value)}`);
    } else if (!writtenOneofs.has(field.oneof)) {
      writtenOneofs.add(field.oneof);
      parts.push(...oneofJson(fields, field.oneof, record));
    }
  }
  return `{${parts.join(",")}}`;
}

/** The header's fields as JSON without braces, for responses that contain them directly. */
export function headerJson(header: ResponseHeader | null): string {
  const json = messageJson("ResponseHeader", assertDefined(header, "an answer has a header"));
  return json.slice(1, -1);
}

/** Encodes a message for the output format protobuf. */
export function messageBytes(name: string, message: object): Uint8Array {
  return Buffer.from(assertDefined(MESSAGES[name], "a message of the protocol").encode(message));
}

/** Formats the chosen field of a oneof. In Go, a oneof is a struct field of its own, whose name has a capital first letter. */
function oneofJson(
  fields: readonly FieldSpec[],
  oneof: string,
  record: Readonly<Record<string, unknown>>,
): string[] {
  const chosen = record[oneof] as { readonly kind: string; readonly value: unknown } | null;
  const field = fields.find(({ property }) => property === chosen?.kind);
  if (chosen === null || field === undefined) return [];
  const name = oneof.charAt(0).toUpperCase() + oneof.slice(1);
  return [`"${name}":{"${field.name}":${valueJson(field, chosen.value)}}`];
}

function isZero(value: unknown): boolean {
  if (value === null || value === undefined || value === false || value === "") return true;
  if (value === 0 || value === 0n) return true;
  return (Array.isArray(value) || value instanceof Uint8Array) && value.length === 0;
}

function valueJson(field: FieldSpec, value: unknown): string {
  if (!Array.isArray(value)) return scalarJson(field, value);
  return `[${value.map((each) => scalarJson(field, each)).join(",")}]`;
}

function scalarJson(field: FieldSpec, value: unknown): string {
  if (field.type === "message")
    return messageJson(assertDefined(field.typeName, "a message has a type"), value as object);
  if (value instanceof Uint8Array) return bytesJson(value);
  if (typeof value === "string") return stringJson(value);
  return String(value as number | bigint | boolean);
}

export function bytesJson(bytes: Uint8Array): string {
  return `"${Buffer.from(bytes).toString("base64")}"`;
}

/** Formats a string as JSON. Like Go, it also escapes the characters that are special in HTML. */
export function stringJson(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
