/**
 * Converts the JSON bodies of the HTTP API's requests to protobuf messages, like Go's protojson and with the same error texts.
 * Fields have their proto or lowerCamelCase name, and unknown ones are ignored. 64-bit integers are strings or numbers, bytes are
 * base64, enums are names or numbers.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import { ENUMS, MESSAGES } from "../../../../src/api/gen/registry.ts";
import type { AnyMessage, FieldSpec } from "../../../../src/api/method.ts";
import { badJson, isSpace } from "./json-syntax.ts";
import { parseBase64, parseInteger } from "./json-scalar.ts";

type Fields = Record<string, unknown>;

/** Converts JSON to a message of `type`. `value` must be a JSON value that `checkJson` has accepted. */
export function decodeJson(type: AnyMessage, value: string): object {
  return new MessageReader(value).message(type);
}

interface NamedField {
  readonly spec: FieldSpec;
  /** The name in error texts. */
  readonly jsonName: string;
}

const FIELDS_BY_TYPE = new Map<AnyMessage, ReadonlyMap<string, NamedField>>();

/** Returns the fields of a message type, each under both its proto name and its JSON name. */
function fieldsOf(type: AnyMessage): ReadonlyMap<string, NamedField> {
  let fields = FIELDS_BY_TYPE.get(type);
  if (fields === undefined) {
    fields = new Map(
      type.fields.flatMap((spec) => {
        const jsonName = lowerCamel(spec.name);
        const named = { spec, jsonName };
        return [
          [spec.name, named],
          [jsonName, named],
        ] as const;
      }),
    );
    FIELDS_BY_TYPE.set(type, fields);
  }
  return fields;
}

/** The JSON name that protobuf derives from a field's name. */
function lowerCamel(name: string): string {
  return name.replaceAll(/_+([a-z0-9A-Z])/g, (_, letter: string) => letter.toUpperCase());
}

/** Returns the name of the property under which a message holds this oneof. */
export function oneofProperty(oneof: string): string {
  return lowerCamel(oneof);
}

/** The names of the field types in error texts. */
const ERROR_TYPE_NAMES: Readonly<Record<FieldSpec["type"], string>> = {
  bool: "bool",
  bytes: "bytes",
  string: "string",
  int32: "int32",
  uint32: "uint32",
  int64: "int64",
  uint64: "uint64",
  enum: "enum",
  message: "message",
};

/** Characters within a string, up to a quote or a backslash. */
const PLAIN_CHARACTERS = /[^"\\]*/y;

/** Stands for an enum name that is not known. The field then stays unset. */
const UNKNOWN_ENUM = Symbol("unknown");

/** Reads JSON whose syntax is known to be valid, so it checks only that the values fit the fields. */
class MessageReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  message(type: AnyMessage): object {
    this.#expect("{");
    const fields: Fields = {};
    const seen = new Set<string>();
    const named = fieldsOf(type);
    while (this.#skipSpace() !== "}") {
      const from = this.#at;
      const name = this.#string();
      const quoted = this.#text.slice(from, this.#at);
      this.#skipSpace();
      this.#at++; // the colon
      const field = named.get(name);
      if (field === undefined) this.#skipValue();
      else {
        if (seen.has(field.spec.name)) throw this.#error(from, `duplicate field ${quoted}`);
        seen.add(field.spec.name);
        // Only `null` begins with "n". It leaves the field unset.
        if (this.#skipSpace() === "n") this.#skipValue();
        else this.#field(type, field, fields, seen, { from, quoted });
      }
      if (this.#skipSpace() === ",") this.#at++;
    }
    this.#at++;
    return type.create(fields);
  }

  /**
   * Reads the value of `field` into `fields`. `seen` has the fields and oneofs that the message has set so far. `name` is the
   * position and the text of the field's name, for error texts.
   */
  #field(
    type: AnyMessage,
    field: NamedField,
    fields: Fields,
    seen: Set<string>,
    name: { readonly from: number; readonly quoted: string },
  ): void {
    const { spec } = field;
    if (spec.repeated) {
      fields[spec.property] = this.#list(field);
      return;
    }
    if (spec.oneof === null) {
      const value = this.#value(field);
      if (value !== UNKNOWN_ENUM) fields[spec.property] = value;
      return;
    }
    const oneofKey = `oneof ${spec.oneof}`;
    if (seen.has(oneofKey)) {
      const oneof = `${type.fullName}.${spec.oneof}`;
      throw this.#error(name.from, `error parsing ${name.quoted}, oneof ${oneof} is already set`);
    }
    seen.add(oneofKey);
    fields[oneofProperty(spec.oneof)] = { kind: spec.property, value: this.#value(field) };
  }

  #list(field: NamedField): unknown[] {
    this.#expect("[");
    const list: unknown[] = [];
    while (this.#skipSpace() !== "]") {
      const value = this.#value(field);
      if (value !== UNKNOWN_ENUM) list.push(value);
      if (this.#skipSpace() === ",") this.#at++;
    }
    this.#at++;
    return list;
  }

  #value(field: NamedField): unknown {
    const { spec, jsonName } = field;
    if (spec.type === "message")
      return this.message(assertDefined(MESSAGES[spec.typeName ?? ""], "a message"));
    this.#skipSpace();
    const from = this.#at;
    const raw = this.#skipScalar();
    const value = this.#scalar(spec, raw, from);
    if (value !== null) return value;
    throw this.#error(
      from,
      `invalid value for ${ERROR_TYPE_NAMES[spec.type]} field ${jsonName}: ${raw}`,
    );
  }

  /** Converts the JSON text of a scalar to the field's type. Returns null if the value does not have that type. */
  #scalar(spec: FieldSpec, raw: string, from: number): unknown {
    // The content of a JSON string; null for any other value.
    const text = raw.startsWith('"') ? this.#unquote(raw, from) : null;
    switch (spec.type) {
      case "bool":
        if (raw === "true") return true;
        return raw === "false" ? false : null;
      case "string":
        return text;
      case "bytes":
        return text === null ? null : parseBase64(text);
      case "enum": {
        const names = assertDefined(ENUMS[spec.typeName ?? ""], "an enum");
        if (text === null) return parseInteger("int32", /* asBigint */ false, raw);
        return Object.hasOwn(names, text) ? names[text] : UNKNOWN_ENUM;
      }
      case "message":
        return null;
      default: {
        // IDs are bigints, and all other integers are numbers.
        const asBigint = spec.id;
        return parseInteger(spec.type, asBigint, text ?? raw);
      }
    }
  }

  /**
   * Consumes a scalar and returns its JSON text. At an array or an object, it consumes nothing and returns the opening bracket,
   * which the caller then shows in an error.
   */
  #skipScalar(): string {
    const from = this.#at;
    const first = this.#text.charAt(from);
    if (first === "{" || first === "[") return first;
    this.#skipValue();
    return this.#text.slice(from, this.#at);
  }

  #expect(bracket: string): void {
    if (this.#skipSpace() === bracket) {
      this.#at++;
      return;
    }
    const from = this.#at;
    throw this.#error(from, `unexpected token ${this.#skipScalar()}`, "syntax error ");
  }

  #string(): string {
    const from = this.#at;
    this.#skipString();
    return this.#unquote(this.#text.slice(from, this.#at), from);
  }

  #unquote(raw: string, from: number): string {
    const text = JSON.parse(raw) as string;
    if (text.isWellFormed()) return text;
    throw this.#error(from, `invalid escape code in string ${raw}`, "syntax error ");
  }

  #skipString(): void {
    this.#at++;
    for (;;) {
      PLAIN_CHARACTERS.lastIndex = this.#at;
      PLAIN_CHARACTERS.test(this.#text);
      this.#at = PLAIN_CHARACTERS.lastIndex;
      const code = this.#text.charCodeAt(this.#at++);
      if (code === 0x22) return; // the closing quote
      if (code === 0x5c) this.#at++; // a backslash, which escapes the next character
    }
  }

  /** Skips any value. */
  #skipValue(): void {
    let depth = 0;
    do {
      const first = this.#skipSpace();
      if (first === '"') this.#skipString();
      else if ("{[".includes(first)) {
        depth++;
        this.#at++;
      } else if ("}]".includes(first)) {
        depth--;
        this.#at++;
      } else if (",:".includes(first)) this.#at++;
      else while (/[-+.\w]/.test(this.#text.charAt(this.#at))) this.#at++;
    } while (depth > 0);
  }

  /** Skips whitespace, and returns the next character without consuming it. */
  #skipSpace(): string {
    while (isSpace(this.#text.charCodeAt(this.#at))) this.#at++;
    return this.#text.charAt(this.#at);
  }

  #error(at: number, text: string, kind = ""): Error {
    const before = this.#text.slice(0, at).split("\n");
    const column = Array.from(before.at(-1) ?? "").length + 1;
    return badJson(`proto: ${kind}(line ${before.length}:${column}): ${text}`);
  }
}
