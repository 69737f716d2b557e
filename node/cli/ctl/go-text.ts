/** Formats and parses text like Go's fmt and strconv, which etcdctl uses. */
import { bytesOfWord, sequenceSize, wordOf } from "../../../src/base/words.ts";
import { CtlError, Exit } from "./exit.ts";

/** The character codes of Go's short escapes, by the character after the backslash. */
const ESCAPES: Readonly<Record<string, number>> = {
  a: 7,
  b: 8,
  t: 9,
  n: 10,
  v: 11,
  f: 12,
  r: 13,
  "\\": 92,
  "'": 39,
  '"': 34,
};
/** The escapes that `quote` writes, by character code. Within double quotes, a single quote needs none. */
const ESCAPES_BY_CODE: ReadonlyMap<number, string> = new Map(
  Object.entries(ESCAPES)
    .filter(([letter]) => letter !== "'")
    .map(([letter, code]) => [code, `\\${letter}`]),
);
const PRINTABLE = /[ \p{L}\p{M}\p{N}\p{P}\p{S}]/u;

/** Go's `%q`: in double quotes, with everything escaped that is not printable UTF-8. */
export function quote(bytes: Uint8Array | string): string {
  const buffer = typeof bytes === "string" ? bytesOfWord(bytes) : Buffer.from(bytes);
  let text = '"';
  for (let at = 0; at < buffer.length;) {
    const size = sequenceSize(buffer, at);
    if (size === 0) {
      text += `\\x${hexOf(buffer[at] ?? 0, 2)}`;
      at++;
      continue;
    }
    const char = buffer.toString("utf8", at, at + size);
    text += quoteChar(char);
    at += size;
  }
  return `${text}"`;
}

function quoteChar(char: string): string {
  const code = char.codePointAt(0) ?? 0;
  const named = ESCAPES_BY_CODE.get(code);
  if (named !== undefined) return named;
  if (PRINTABLE.test(char)) return char;
  if (code < 0x80) return `\\x${hexOf(code, 2)}`;
  return code > 0xffff ? `\\U${hexOf(code, 8)}` : `\\u${hexOf(code, 4)}`;
}

function hexOf(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}

/** The bytes of a Go string in double quotes or backquotes. Null if the text is not one. */
export function unquote(text: string): Buffer | null {
  if (/^`[^`]*`$/s.test(text)) return Buffer.from(text.slice(1, -1).replaceAll("\r", ""));
  if (!/^"(?:[^"\\\n]|\\.)*"$/.test(text)) return null;
  const pieces: Buffer[] = [];
  // The groups match, in order: \xFF, \377, \uFFFF, \U0010FFFF, a short escape such as \n, any other backslash, and plain text.
  const pattern =
    /\\x([0-9a-fA-F]{2})|\\([0-3][0-7]{2})|\\u([0-9a-fA-F]{4})|\\U([0-9a-fA-F]{8})|\\([abtnvfr\\"])|(\\)|([^\\]+)/g;
  for (const match of text.slice(1, -1).matchAll(pattern)) {
    const [, hex, octal, unicode4, unicode8, letter, invalid, plain] = match;
    if (invalid !== undefined) return null;
    if (plain !== undefined) pieces.push(Buffer.from(plain));
    else if (hex !== undefined) pieces.push(Buffer.of(Number.parseInt(hex, 16)));
    else if (octal !== undefined) pieces.push(Buffer.of(Number.parseInt(octal, 8)));
    else if (letter !== undefined) pieces.push(Buffer.of(ESCAPES[letter] ?? 0));
    else {
      const code = Number.parseInt(unicode4 ?? unicode8 ?? "0", 16);
      if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return null;
      pieces.push(Buffer.from(String.fromCodePoint(code)));
    }
  }
  return Buffer.concat(pieces);
}

/** Splits a line of input into words like etcdctl. Quoted text is one word. As in Go, only ASCII spaces separate words. */
export function splitLine(line: string): string[] {
  const words = line.match(/"(?:[^"\\]|\\.)*"|'[^']*'|[^'" \t\n\f\r][^ \t\n\f\r]*/g) ?? [];
  return words.map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const bytes = unquote(word);
    if (bytes === null) throw new CtlError(Exit.invalidInput, "invalid syntax");
    return wordOf(bytes);
  });
}

const INT64_MAX = 2n ** 63n - 1n;
const UINT64_MAX = 2n ** 64n - 1n;

/** strconv.ParseInt with 64 bits. Errors have Go's text. */
export function parseInt64(text: string, base: 10 | 16): bigint {
  return parseInteger("ParseInt", text, base, -INT64_MAX - 1n, INT64_MAX);
}

/** strconv.ParseUint with 64 bits. */
export function parseUint64(text: string, base: 10 | 16): bigint {
  return parseInteger("ParseUint", text, base, 0n, UINT64_MAX);
}

function parseInteger(name: string, text: string, base: 10 | 16, min: bigint, max: bigint): bigint {
  const digits = base === 16 ? "[0-9a-fA-F]" : "[0-9]";
  const sign = min < 0n ? "[+-]?" : "";
  const fail = (why: string): Error => new Error(`strconv.${name}: parsing ${quote(text)}: ${why}`);
  if (!new RegExp(`^${sign}${digits}+$`).test(text)) throw fail("invalid syntax");
  const bare = text.replace(/^[+-]/, "");
  const magnitude = BigInt(base === 16 ? `0x${bare}` : bare);
  const value = text.startsWith("-") ? -magnitude : magnitude;
  if (value < min || value > max) throw fail("value out of range");
  return value;
}
