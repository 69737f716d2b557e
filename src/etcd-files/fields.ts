/**
 * Reads and writes the few protobuf messages that only etcd's files contain. Their fields are all numbers or bytes, and are
 * accessed by number.
 */
import { Reader } from "../api/reader.ts";
import { openWriter } from "../api/writer.ts";
import { EMPTY } from "../base/bytes.ts";

/** Protobuf's wire types. The tag before each value is the field's number times 8, plus the wire type. */
const VARINT = 0;
const LENGTH_DELIMITED = 2;

export class Fields {
  readonly #values: (readonly [field: number, value: bigint | Uint8Array])[] = [];

  /** Parses `message`, and throws if it is invalid. Fields of bytes are views of `message`, not copies. */
  constructor(message: Uint8Array) {
    const reader = new Reader();
    reader.open(message, 0, message.length);
    while (reader.at < reader.end) {
      const tag = reader.tag();
      const type = tag & 7;
      if (type !== VARINT && type !== LENGTH_DELIMITED) throw new Error(`wire type ${type}`);
      this.#values.push([tag >>> 3, type === VARINT ? reader.uint64Id() : reader.bytes()]);
    }
  }

  /** The numbers of the fields that are present. */
  get present(): number[] {
    return this.#values.map(([field]) => field);
  }

  /** Returns the values of a repeated number field that is not packed, with all 64 bits, as IDs need. */
  ids(field: number): bigint[] {
    return this.#values.flatMap(([number, value]) =>
      number === field && typeof value === "bigint" ? [value] : [],
    );
  }

  /** Returns a number field with all 64 bits, or 0 if the field is absent. */
  id(field: number): bigint {
    const value = this.#last(field);
    return typeof value === "bigint" ? value : 0n;
  }

  number(field: number): number {
    return Number(this.id(field));
  }

  bytes(field: number): Uint8Array {
    const value = this.#last(field);
    return typeof value === "object" ? value : EMPTY;
  }

  text(field: number): string {
    return Buffer.from(this.bytes(field)).toString();
  }

  #last(field: number): bigint | Uint8Array | undefined {
    return this.#values.findLast(([number]) => number === field)?.[1];
  }
}

export function encodeFields(
  fields: Readonly<Record<number, number | bigint | Uint8Array>>,
): Buffer {
  const writer = openWriter();
  // The writer fills its buffer from the end.
  for (const [field, value] of Object.entries(fields).toReversed()) {
    if (typeof value === "object") writer.bytes(Number(field) * 8 + LENGTH_DELIMITED, value);
    else writer.id(Number(field) * 8 + VARINT, BigInt(value));
  }
  return Buffer.from(writer.finish());
}
