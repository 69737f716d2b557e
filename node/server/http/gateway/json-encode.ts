/**
 * Converts messages to JSON like etcd's gateway: proto names, 64-bit integers as strings, bytes in base64, enums by name, and no
 * unset fields. It reads the encoded message field by field, so that a large reply neither blocks the event loop nor needs a
 * second copy.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { ENUMS, MESSAGES } from "../../../../src/api/gen/registry.ts";
import { type AnyMessage, type FieldSpec, isLeftOutOfJson } from "../../../../src/api/method.ts";

/** A part of the JSON is yielded once it has at least this many characters. */
const PART_CHARACTERS = 64 * 1024;
/** So many bytes make a part in base64. They are a multiple of three, so the slices of a value need no padding. */
const SLICE_BYTES = (PART_CHARACTERS / 4) * 3;
/** The protobuf wire type of integers, booleans, and enums. */
const VARINT = 0;
/** The protobuf wire type of strings, bytes, messages, and packed lists. */
const LENGTH_DELIMITED = 2;

/**
 * Returns the JSON of a message. The fields of the message must be in the order of their numbers, with the elements of a list
 * together, as Quorate's encoders write them. `escapeHtml` escapes like Go's encoding/json, which writes the lines of a stream in
 * etcd.
 */
export function encodeJson(type: AnyMessage, message: Uint8Array, escapeHtml: boolean): string {
  const writer = new MessageWriter(escapeHtml);
  writer.feed(message);
  return [...writer.message(type, message.length), writer.text].join("");
}

/**
 * Like `encodeJson`, for a message of `size` bytes that comes in `parts`. Yields the JSON in parts of limited size. A part of the
 * message may end within a nested message, but not within another field.
 */
export async function* encodeJsonParts(
  type: AnyMessage,
  size: number,
  parts: AsyncIterator<Uint8Array, void>,
  escapeHtml: boolean,
): AsyncGenerator<string, void> {
  const writer = new MessageWriter(escapeHtml);
  for (const text of writer.message(type, size)) {
    if (text !== null) yield text;
    else writer.feed(assertDefined((await parts.next()).value ?? null, "the message has its size"));
  }
  // This lets the last part be reused.
  await parts.next();
  yield writer.text;
}

export function quoteJson(text: string, escapeHtml: boolean): string {
  const quoted = JSON.stringify(text.toWellFormed());
  return escapeHtml ? quoted.replaceAll(/[<>&\u2028\u2029]/g, toEscape) : quoted;
}

function toEscape(letter: string): string {
  return `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

class MessageWriter {
  /** The JSON that was not yielded yet. */
  text = "";
  readonly #escapeHtml: boolean;
  /** The current part of the message, the offset in it, and the size of the earlier parts. */
  #bytes: Buffer = Buffer.alloc(0);
  #offset = 0;
  #earlierBytes = 0;

  constructor(escapeHtml: boolean) {
    this.#escapeHtml = escapeHtml;
  }

  feed(part: Uint8Array): void {
    // The previous part may have been freed, and then has no length.
    this.#earlierBytes += this.#offset;
    this.#bytes = Buffer.from(part.buffer, part.byteOffset, part.length);
    this.#offset = 0;
  }

  /** Converts the next `messageBytes`, which are one message. Yields null when it needs `feed`. */
  *message(type: AnyMessage, messageBytes: number): Generator<string | null, void> {
    const end = this.#earlierBytes + this.#offset + messageBytes;
    const fields = fieldsOf(type);
    this.text += "{";
    // The repeated field whose JSON array is still open.
    let openList: FieldSpec | null = null;
    let separator = "";
    while (this.#earlierBytes + this.#offset < end) {
      while (this.#offset === this.#bytes.length) yield null;
      // A tag has the wire type in its lowest three bits, and the field's number above them.
      const tag = Number(this.#varint());
      const field = fields.get(tag >>> 3);
      const wireType = tag & 7;
      // The size of the value in bytes; null for a varint.
      const size = wireType === LENGTH_DELIMITED ? Number(this.#varint()) : null;
      if (field === undefined || (wireType !== LENGTH_DELIMITED && wireType !== VARINT)) {
        throw new QuorateError("internal", `${type.fullName} has no field for the tag ${tag}`);
      }
      if (isLeftOutOfJson(type, field)) {
        this.#varint();
        continue;
      }
      const omitsDefault = !field.repeated && field.oneof === null;
      if (omitsDefault && this.#skipIfDefault(field, size)) continue;
      if (openList === field) this.text += ",";
      else {
        if (openList !== null) this.text += "]";
        this.text += `${separator}"${field.name}":${field.repeated ? "[" : ""}`;
      }
      openList = field.repeated ? field : null;
      separator = ",";
      if (field.type === "message") {
        const inner = assertDefined(MESSAGES[field.typeName ?? ""], "a message");
        yield* this.message(inner, size ?? 0);
      } else if (field.type === "bytes" && (size ?? 0) > SLICE_BYTES)
        yield* this.#longBytes(size ?? 0);
      else this.#scalar(field, size);
      if (this.text.length < PART_CHARACTERS) continue;
      const part = this.text;
      this.text = "";
      yield part;
    }
    this.text += openList === null ? "}" : "]}";
  }

  /** Converts a long value in slices, because its whole text would stay in the heap while the client reads. */
  *#longBytes(size: number): Generator<string, void> {
    this.text += '"';
    for (const end = this.#offset + size; this.#offset < end;) {
      const from = this.#offset;
      this.#offset = Math.min(end, from + SLICE_BYTES);
      const part = this.text + this.#bytes.toString("base64", from, this.#offset);
      this.text = "";
      yield part;
    }
    this.text = '"';
  }

  /** Skips the field and returns true if it has the default value, which counts as unset. Some encoders write such fields. */
  #skipIfDefault(field: FieldSpec, size: number | null): boolean {
    if (size !== null) return size === 0 && field.type !== "message";
    if (this.#bytes[this.#offset] !== 0) return false;
    this.#offset++;
    return true;
  }

  #scalar(field: FieldSpec, size: number | null): void {
    if (size === null) {
      this.text += varintJson(field, this.#varint());
      return;
    }
    const end = this.#offset + size;
    if (field.type === "string" || field.type === "bytes") {
      const bytes = this.#bytes.subarray(this.#offset, end);
      this.text +=
        field.type === "string"
          ? quoteJson(bytes.toString("utf8"), this.#escapeHtml)
          : `"${bytes.toString("base64")}"`;
      this.#offset = end;
      return;
    }
    // A packed list.
    let separator = "";
    while (this.#offset < end) {
      this.text += separator + varintJson(field, this.#varint());
      separator = ",";
    }
  }

  /**
   * Reads a varint as an unsigned 64-bit integer. The first four bytes are added up as a number, which is faster than a bigint.
   */
  #varint(): bigint {
    let value = 0;
    let factor = 1;
    for (let count = 0; count < 4; count++) {
      const byte = this.#bytes[this.#offset++] ?? 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return BigInt(value);
      factor *= 128;
    }
    let large = BigInt(value);
    for (let shift = 28n; shift < 70n; shift += 7n) {
      const byte = this.#bytes[this.#offset++] ?? 0;
      large |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return BigInt.asUintN(64, large);
  }
}

function varintJson(field: FieldSpec, value: bigint): string {
  switch (field.type) {
    case "bool":
      return value === 0n ? "false" : "true";
    case "int64":
      return `"${BigInt.asIntN(64, value)}"`;
    case "uint64":
      return `"${value}"`;
    case "enum": {
      const number = Number(BigInt.asIntN(32, value));
      const name = enumName(field.typeName ?? "", number);
      return name === undefined ? String(number) : `"${name}"`;
    }
    case "int32":
      return String(BigInt.asIntN(32, value));
    default:
      return String(BigInt.asUintN(32, value));
  }
}

const FIELDS_CACHE = new Map<AnyMessage, ReadonlyMap<number, FieldSpec>>();

/** Returns the fields of a message type by their numbers. */
function fieldsOf(type: AnyMessage): ReadonlyMap<number, FieldSpec> {
  return FIELDS_CACHE.getOrInsertComputed(
    type,
    ({ fields }) => new Map(fields.map((field) => [field.number, field])),
  );
}

const ENUM_NAMES_CACHE = new Map<string, ReadonlyMap<number, string>>();

function enumName(type: string, value: number): string | undefined {
  const names = ENUM_NAMES_CACHE.getOrInsertComputed(type, () => {
    const entries = Object.entries(assertDefined(ENUMS[type], "an enum"));
    return new Map(entries.map(([name, number]) => [number, name]));
  });
  return names.get(value);
}
