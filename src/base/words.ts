/**
 * A word is an argument or the value of a variable. It is a string, but may have bytes that are not UTF-8. As in Python, such a
 * byte is stored as a lone surrogate, so a word is plain text if it `isWellFormed()`.
 */
import { QuorateError } from "./errors.ts";

/** The code of the surrogate that stands for a byte is this number plus the byte. */
const BYTE_SURROGATE = 0xdc00;
/** Stands for bytes that were lost before this program could see them. */
export const LOST_BYTES = "\ud800";

export function wordOf(bytes: Buffer): string {
  let word = "";
  for (let at = 0; at < bytes.length;) {
    const code = codePointAt(bytes, at);
    word += String.fromCodePoint(code < 0 ? BYTE_SURROGATE + (bytes[at] ?? 0) : code);
    at += code < 0 ? 1 : utf8Size(code);
  }
  return word;
}

/** Throws if the word has `LOST_BYTES`. */
export function bytesOfWord(word: string): Buffer {
  if (word.isWellFormed()) return Buffer.from(word);
  const pieces = Array.from(word, (char) => {
    if (char === LOST_BYTES)
      throw new QuorateError(
        "configuration",
        "an argument or a variable has bytes that are not UTF-8, or U+FFFD, and its exact bytes are not available: run the program without npx, on Linux with /proc mounted",
      );
    return char.isWellFormed() ? Buffer.from(char) : Buffer.of(char.charCodeAt(0) - BYTE_SURROGATE);
  });
  return Buffer.concat(pieces);
}

/** Returns an error message if an argument before the index `bytesFrom` is not text. It shows no argument. */
export function notTextMessage(args: readonly string[], bytesFrom = Infinity): string | null {
  const at = args.slice(0, bytesFrom).findIndex((arg) => !arg.isWellFormed());
  return at < 0 ? null : `argument ${at + 1} must be valid UTF-8`;
}

/** Decodes the UTF-8 sequence at this offset. Returns -1 if the bytes are not valid UTF-8. */
export function codePointAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0;
  if (first < 0x80) return first;
  // The leading ones of the first byte count the bytes of the sequence.
  const size = Math.clz32(~first << 24);
  if (size < 2 || at + size > bytes.length) return -1;
  let code = first & (0x7f >> size);
  for (let next = at + 1; next < at + size; next++) {
    const byte = bytes[next] ?? 0;
    if (byte >> 6 !== 0b10) return -1;
    code = (code << 6) | (byte & 0x3f);
  }
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return utf8Size(code) === size && code <= 0x10ffff && !isSurrogate ? code : -1;
}

export function utf8Size(code: number): number {
  if (code < 0x800) return code < 0x80 ? 1 : 2;
  return code < 0x10000 ? 3 : 4;
}
