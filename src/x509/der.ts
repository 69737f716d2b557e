/**
 * Reads the part of DER (ITU-T X.690) that certificates need: definite lengths, and tags below 31. Every member with TLS and
 * quorate-client do that, and the library that writes DER takes 110 ms to load, and is an ES module.
 *
 * ```
 * element = tag (1 byte: class 2 bits, constructed 1 bit, number 5 bits)
 *           length (below 128: 1 byte; else 0x80 + count, then count bytes, big-endian, shortest form)
 *           content
 * ```
 */
import { QuorateError } from "../base/errors.ts";

export const Tag = {
  integer: 0x02,
  bitString: 0x03,
  oid: 0x06,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
} as const;

/** A context-specific tag: constructed (it contains elements) or primitive (it replaces the tag of a simple value). */
export function contextTag(number: number, constructed: boolean): number {
  return 0x80 | (constructed ? 0x20 : 0) | number;
}

/**
 * An object identifier, such as `1.2.840.10045`. Its first two numbers are combined into one. Each number is then written in base
 * 128, big-endian, with the top bit set in every byte but the last.
 */
export function oid(dotted: string): Uint8Array {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const bytes: number[] = [];
  for (const arc of [first * 40 + second, ...rest]) {
    const base128 = [arc & 0x7f];
    for (let left = Math.floor(arc / 128); left > 0; left = Math.floor(left / 128)) {
      base128.unshift((left & 0x7f) | 0x80);
    }
    bytes.push(...base128);
  }
  return Buffer.from([Tag.oid, bytes.length, ...bytes]);
}

/** A decoded element. Its bytes are views of the input. */
export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The element with its tag and length. */
  readonly whole: Uint8Array;
}

/** Decodes the only element in `bytes`. Throws QuorateError "invalidArgument" for anything else. */
export function readOne(bytes: Uint8Array): DerElement {
  const [only, ...more] = readAll(bytes);
  if (only === undefined || more.length > 0) throw malformed("it is not one element");
  return only;
}

/** Decodes consecutive elements. Throws QuorateError "invalidArgument" if they do not fill `bytes`. */
export function readAll(bytes: Uint8Array): DerElement[] {
  const found: DerElement[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at] ?? 0;
    if ((tag & 0x1f) === 0x1f) throw malformed("a tag is too large");
    const { size, from } = readLength(bytes, at + 1);
    const end = from + size;
    if (end > bytes.length) throw malformed("an element is cut off");
    found.push({ tag, content: bytes.subarray(from, end), whole: bytes.subarray(at, end) });
    at = end;
  }
  return found;
}

/** Decodes the length that begins at `at`. Returns the size of the element's content, and the offset `from` of that content. */
function readLength(bytes: Uint8Array, at: number): { size: number; from: number } {
  const first = bytes[at];
  if (first === undefined) throw malformed("an element is cut off");
  if (first < 0x80) return { size: first, from: at + 1 };
  const count = first & 0x7f;
  if (count === 0 || count > 4) throw malformed("a length is indefinite or too large");
  let size = 0;
  for (let i = 1; i <= count; i++) {
    const byte = bytes[at + i];
    if (byte === undefined) throw malformed("an element is cut off");
    size = size * 256 + byte;
  }
  return { size, from: at + 1 + count };
}

/** Decodes a UTCTime or GeneralizedTime in the form that RFC 5280 requires. Throws QuorateError "invalidArgument". */
export function readTime({ tag, content }: DerElement): Date {
  const text = Buffer.from(content).toString("latin1");
  // A UTCTime has a year of two digits, which stands for 1950 to 2049.
  const full = tag === Tag.utcTime ? `${Number(text.slice(0, 2)) < 50 ? "20" : "19"}${text}` : text;
  const match = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(full);
  if (match === null) throw malformed("a time is not one");
  const [, year, month, day, hour, minute, second] = match;
  return new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

export function malformed(what: string): QuorateError {
  return new QuorateError("invalidArgument", `malformed DER: ${what}`);
}
