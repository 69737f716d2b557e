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
    const size = sequenceSize(bytes, at);
    word +=
      size === 0
        ? String.fromCharCode(BYTE_SURROGATE + (bytes[at] ?? 0))
        : bytes.toString("utf8", at, at + size);
    at += Math.max(1, size);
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

/** Length of the UTF-8 sequence at this offset; 0 if the bytes are not valid UTF-8. */
export function sequenceSize(buffer: Buffer, at: number): number {
  const first = buffer[at] ?? 0;
  if (first < 0x80) return 1;
  let size = 2;
  if (first >= 0xf0) size = 4;
  else if (first >= 0xe0) size = 3;
  const part = buffer.subarray(at, at + size);
  // Decoding replaces invalid bytes, so only a valid sequence is the same after decoding and encoding.
  const isValid = part.length === size && Buffer.from(part.toString()).equals(part);
  return isValid ? size : 0;
}
