/** Keys, values and ranges in the form that callers use. */
import { EMPTY, fromKey, prefixEnd, toKey } from "../base/bytes.ts";
import { type Rule, check, isByteArray, isRecord, object, optional, rule } from "./check.ts";

/** Bytes, or a string that is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/**
 * A single key, all keys with a prefix (an empty prefix means all keys), or the keys from `from` on. `end` is exclusive;
 * without it the range has no end.
 */
export type KeyRange =
  | Bytes
  | { readonly prefix: Bytes }
  | { readonly from: Bytes; readonly end?: Bytes | undefined };

/** The form in requests: an empty `rangeEnd` stands for a single key, and a single zero byte for no end. */
export interface WireRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export const BYTES: Rule<Bytes> = rule(
  "a string or a Uint8Array",
  (value) => typeof value === "string" || isByteArray(value),
);

/** Checks the range of a read. Unknown fields are ignored, unless their names look like bounds. */
export const RANGE: Rule<KeyRange> = rangeRule((name) =>
  /^(from|end|to|until|rangeEnd)$/.test(name),
);

/** Checks the range of a write or delete. Rejects unknown fields: with a misspelled `end`, the range would have no end. */
export const EXACT_RANGE: Rule<KeyRange> = rangeRule(() => true);

const BUFFER_VIEW = rule<Uint8Array>("a Uint8Array", (value) => ArrayBuffer.isView(value));

/** As a key, the lowest possible key. As the end of a range, no end. */
const ZERO_BYTE = new Uint8Array(1);

export function toBytes(value: Bytes): Uint8Array {
  check("value", value, BYTES);
  return typeof value === "string" ? Buffer.from(value) : value;
}

/** Decodes UTF-8. Invalid bytes become U+FFFD. */
export function toText(bytes: Uint8Array): string {
  check("bytes", bytes, BUFFER_VIEW);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString();
}

export function toWireRange(range: KeyRange): WireRange {
  if (typeof range === "string" || isByteArray(range))
    return { key: toBytes(range), rangeEnd: EMPTY };
  if ("prefix" in range) {
    const key = toBytes(range.prefix);
    return { key: key.length === 0 ? ZERO_BYTE : key, rangeEnd: endOfPrefix(key) };
  }
  const from = toBytes(range.from);
  const end = range.end === undefined ? ZERO_BYTE : toBytes(range.end);
  return { key: from.length === 0 ? ZERO_BYTE : from, rangeEnd: end };
}

/** Returns the next possible key. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

function rangeRule(rejectsUnknown: (name: string) => boolean): Rule<KeyRange> {
  const prefix = object<Extract<KeyRange, { prefix: Bytes }>>({ prefix: BYTES }, rejectsUnknown);
  const bounds = object<Extract<KeyRange, { from: Bytes }>>(
    { from: BYTES, end: optional(BYTES) },
    rejectsUnknown,
  );
  const key = rule(
    "a string, a Uint8Array, { prefix } or { from, end }",
    (value) => BYTES(value) === null,
  );
  return (value) => {
    if (isRecord(value) && "prefix" in value) return prefix(value);
    return isRecord(value) && "from" in value ? bounds(value) : key(value);
  };
}

function endOfPrefix(prefix: Uint8Array): Uint8Array {
  const end = prefixEnd(toKey(prefix));
  return end === null ? ZERO_BYTE : fromKey(end);
}
