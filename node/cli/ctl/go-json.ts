/**
 * Formats responses for the JSON output of `quorate ctl`. etcdctl prints them with Go's encoding/json, so this does the same:
 * field names come from the .proto files, zero values are left out, and bytes are in base64.
 */
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { MESSAGES } from "../../../src/api/gen/registry.ts";
import { type FieldSpec, isLeftOutOfJson } from "../../../src/api/method.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import { OutputBuffer, type Pieces } from "./output-buffer.ts";

interface JsonField extends Pick<FieldSpec, "oneof" | "property"> {
  /** The text that precedes the value. */
  readonly label: string;
  /** Null if the value is not a message. */
  readonly messageName: string | null;
}

const fieldsByType = new Map<string, readonly JsonField[]>();

function listFields(name: string): JsonField[] {
  const type = assertDefined(MESSAGES[name], "the message is one of the protocol's");
  return type.fields
    .filter((field) => !isLeftOutOfJson(type, field))
    .map((field) => {
      const { oneof, property } = field;
      // In Go, a oneof is a struct field of its own, whose name has a capital first letter.
      const outer = oneof === null ? "" : `"${oneof.charAt(0).toUpperCase()}${oneof.slice(1)}":{`;
      const messageName = field.type === "message" ? field.typeName : null;
      return { oneof, property, label: `${outer}"${field.name}":`, messageName };
    });
}

/** Formats a message as JSON. `name` is the name of its type in `src/api/gen/registry.ts`. */
export function messageJson(name: string, message: object): string {
  const out = new OutputBuffer();
  return Buffer.concat([...writeJson(out, name, message), out.take()]).toString();
}

export function* writeJson(out: OutputBuffer, name: string, message: object): Pieces {
  let separator = "";
  out.ascii("{");
  for (const field of fieldsByType.getOrInsertComputed(name, listFields)) {
    const value = shownValue(field, message);
    if (value === undefined) continue;
    out.ascii(separator).ascii(field.label);
    separator = ",";
    if (Array.isArray(value)) yield* writeList(out, field.messageName, value);
    else if (field.messageName === null) writeScalar(out, value);
    else yield* writeJson(out, field.messageName, value as object);
    if (field.oneof !== null) out.ascii("}");
  }
  if (out.ascii("}").isFull) yield out.take();
}

/** Writes an array of messages with this name, or of other values if `name` is null. */
export function* writeList(
  out: OutputBuffer,
  name: string | null,
  values: readonly unknown[],
): Pieces {
  let separator = "";
  out.ascii("[");
  for (const value of values) {
    out.ascii(separator);
    separator = ",";
    if (name === null) writeScalar(out, value);
    else yield* writeJson(out, name, value as object);
  }
  out.ascii("]");
}

/** Returns undefined for a field that JSON leaves out. The chosen field of a oneof is shown even if it is zero. */
function shownValue({ oneof, property }: JsonField, message: object): unknown {
  const value = (message as Readonly<Record<string, unknown>>)[oneof ?? property];
  if (oneof === null) return isZero(value) ? undefined : value;
  const chosen = value as { readonly kind: string; readonly value: unknown } | null;
  return chosen?.kind === property ? chosen.value : undefined;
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

/** Whether the value is null, false, 0, or empty. */
function isZero(value: unknown): boolean {
  return !value || (typeof value === "object" && (value as { length?: number }).length === 0);
}

function writeScalar(out: OutputBuffer, value: unknown): void {
  if (value instanceof Uint8Array) out.ascii('"').ascii(base64Of(value)).ascii('"');
  else if (typeof value === "string") out.raw(Buffer.from(stringJson(value)));
  else out.ascii(`${value as number | bigint | boolean}`);
}

function base64Of(bytes: Uint8Array): string {
  return (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)).toString("base64");
}

export function bytesJson(bytes: Uint8Array): string {
  return `"${base64Of(bytes)}"`;
}

/** Formats a string as JSON. Like Go, it also escapes the characters that are special in HTML. */
export function stringJson(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
