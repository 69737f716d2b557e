/** Formats and parses text like Go's fmt and strconv, which etcdctl uses. */
import { bytesOfWord, codePointAt, utf8Size, wordOf } from "../../../src/base/words.ts";
import { CtlError, Exit } from "./exit.ts";
import { OutputBuffer } from "./output-buffer.ts";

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
/** No escape is more than this many times as long as the bytes that it stands for. */
const ESCAPED_GROWTH_MAX = 4;

/** A text of at most four ASCII characters for each byte. `words` has them as little-endian integers, which are fast to write. */
interface ByteTexts {
  readonly words: Uint32Array;
  readonly lengths: Uint8Array;
}

function byteTexts(textOf: (byte: number) => string): ByteTexts {
  const [words, lengths] = [new Uint32Array(256), new Uint8Array(256)];
  for (let byte = 0; byte < 256; byte++) {
    const text = textOf(byte);
    lengths[byte] = text.length;
    for (let at = 0, word = 0; at < text.length; at++)
      words[byte] = word |= text.charCodeAt(at) << (8 * at);
  }
  return { words, lengths };
}

function hexEscape(byte: number): string {
  return `\\x${hexOf(byte, 2)}`;
}

function quoteByte(byte: number): string {
  const isPlain = byte >= 0x20 && byte < 0x7f;
  return ESCAPES_BY_CODE.get(byte) ?? (isPlain ? String.fromCharCode(byte) : hexEscape(byte));
}

function hexOf(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}

// These tables are built at their first use, which most commands do not have.
let hexBytes: ByteTexts | undefined;
let quotedBytes: ByteTexts | undefined;
/** For each code point, 1 if it is printable, -1 if not, and 0 if that was not looked up yet. */
let printableCodes: Int8Array | undefined;

function isPrintable(code: number): boolean {
  printableCodes ??= new Int8Array(0x110000);
  printableCodes[code] ||= /[\p{L}\p{M}\p{N}\p{P}\p{S}]/u.test(String.fromCodePoint(code)) ? 1 : -1;
  return printableCodes[code] === 1;
}

/** Go's `%q`: in double quotes, with everything escaped that is not printable UTF-8. */
export function quote(bytes: Uint8Array | string): string {
  const source = typeof bytes === "string" ? bytesOfWord(bytes) : bytes;
  return writeQuoted(new OutputBuffer(), source).take().toString();
}

export function writeQuoted(out: OutputBuffer, source: Uint8Array): OutputBuffer {
  const { words, lengths } = (quotedBytes ??= byteTexts(quoteByte));
  const { length } = source;
  const target = out.ascii('"').reserve(length * ESCAPED_GROWTH_MAX);
  const { view } = out;
  let end = out.size;
  for (let at = 0; at < length;) {
    const byte = source[at] ?? 0;
    // No sequence of several bytes begins with a lower byte.
    const code = byte < 0xc2 ? -1 : codePointAt(source, at);
    if (code < 0) {
      view.setUint32(end, words[byte] ?? 0, /* littleEndian */ true);
      end += lengths[byte] ?? 0;
      at++;
      continue;
    }
    const next = at + utf8Size(code);
    if (isPrintable(code)) while (at < next) target[end++] = source[at++] ?? 0;
    else end += target.write(code > 0xffff ? `\\U${hexOf(code, 8)}` : `\\u${hexOf(code, 4)}`, end);
    at = next;
  }
  out.size = end;
  return out.ascii('"');
}

/** Writes each byte as `\xNN`. */
export function writeHex(out: OutputBuffer, source: Uint8Array): OutputBuffer {
  const { words } = (hexBytes ??= byteTexts(hexEscape));
  const { length } = source;
  out.reserve(4 * length);
  const { view, size } = out;
  for (let at = 0; at < length; at++)
    view.setUint32(size + 4 * at, words[source[at] ?? 0] ?? 0, /* littleEndian */ true);
  out.size += 4 * length;
  return out;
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
