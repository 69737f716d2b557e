/**
 * Part of the generator that turns the .proto files into src/api/gen. Decides how a protobuf field is represented in TypeScript:
 * its type and default, and the code that reads and writes it. A field with the option `id` needs all 64 bits, so it is a bigint
 * instead of a number.
 *
 * The strings that these functions return are source code. In that code, `r` is a `Reader` (../../../../src/api/reader.ts) and
 * `w` is a `Writer` (../../../../src/api/writer.ts).
 */
import { camel, pascal } from "./model.ts";
import type { Field, MessageType, Schema } from "./model.ts";
import { isScalar, resolve } from "./schema.ts";

export interface PlannedField {
  readonly field: Field;
  readonly property: string;
  /** The TypeScript type; for a repeated field that of one element. */
  readonly elementType: string;
  /** Name of the message type; null for scalars and enums. */
  readonly message: string | null;
  /** Name of the enum type; null for scalars and messages. */
  readonly enumeration: string | null;
  /** 0 for a varint, and 2 for a length followed by that many bytes. */
  readonly wireType: 0 | 2;
  /** True if a repeated field may be packed: all values after one length. */
  readonly packable: boolean;
}

export function planField(schema: Schema, owner: MessageType, field: Field): PlannedField {
  const property = camel(field.name);
  const base = { field, property, message: null, enumeration: null };
  if (!isScalar(field.type)) {
    const { type } = resolve(schema, field.type, owner.name);
    if (type.kind === "enum") {
      const enumeration = type.name;
      return { ...base, enumeration, elementType: "number", wireType: 0, packable: true };
    }
    const message = type.name;
    return { ...base, message, elementType: message, wireType: 2, packable: false };
  }
  switch (field.type) {
    case "bytes":
      return { ...base, elementType: "Uint8Array", wireType: 2, packable: false };
    case "string":
      return { ...base, elementType: "string", wireType: 2, packable: false };
    case "bool":
      return { ...base, elementType: "boolean", wireType: 0, packable: true };
    default:
      return { ...base, elementType: field.id ? "bigint" : "number", wireType: 0, packable: true };
  }
}

export function propertyType(planned: PlannedField): string {
  if (planned.field.repeated) return `readonly ${planned.elementType}[]`;
  return planned.message === null ? planned.elementType : `${planned.message} | null`;
}

export function defaultValue(planned: PlannedField): string {
  if (planned.field.repeated) return "[]";
  if (planned.message !== null) return "null";
  switch (planned.elementType) {
    case "Uint8Array":
      return "EMPTY";
    case "string":
      return '""';
    case "boolean":
      return "false";
    case "bigint":
      return "0n";
    default:
      return "0";
  }
}

/** Returns the tag that precedes the field on the wire: the field's number, with the wire type in the three lowest bits. */
export function tagOf(planned: PlannedField, wireType: number = planned.wireType): number {
  return planned.field.number * 8 + wireType;
}

/** Returns the expression that reads one scalar or enum. */
export function readScalar(planned: PlannedField): string {
  const { type, id } = planned.field;
  if (planned.enumeration !== null) return "r.int32()";
  return id ? `r.${type}Id()` : `r.${type}()`;
}

/** Returns the statement that writes one scalar with its tag. */
export function writeScalar(planned: PlannedField, value: string): string {
  return `w.${scalarWriter(planned)}(${tagOf(planned)}, ${value});`;
}

function scalarWriter(planned: PlannedField): string {
  switch (planned.elementType) {
    case "Uint8Array":
      return "bytes";
    case "string":
      return "string";
    case "boolean":
      return "bool";
    default:
      return planned.field.id ? "id" : "int";
  }
}

/** Returns the statement that writes one element of a packed field. */
export function writePacked(planned: PlannedField, value: string): string {
  if (planned.elementType === "boolean") return `w.integer(${value} ? 1 : 0);`;
  return planned.field.id ? `w.bigInteger(${value});` : `w.integer(${value});`;
}

/** Returns the expression that tests whether the field must be written. Protobuf omits a field that has its default value. */
export function presenceCondition(planned: PlannedField, value: string): string {
  switch (planned.elementType) {
    case "Uint8Array":
      return `${value}.length > 0`;
    case "string":
      return `${value} !== ""`;
    case "boolean":
      return value;
    case "bigint":
      return `${value} !== 0n`;
    default:
      return `${value} !== 0`;
  }
}

/** Returns the type name of a oneof: the message's name and the oneof's. */
export function oneofType(message: string, oneof: string): string {
  return message + pascal(oneof);
}

/** Returns the name of a message's factory: `keyValue` for `KeyValue`. */
export function factory(message: string): string {
  return camel(message);
}
