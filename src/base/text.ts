/**
 * Decodes text as editors and shells save it: UTF-8, or UTF-16 with a byte-order mark, and with any line ending. Errors have the
 * code "configuration", and contain nothing of the text, which may be a secret. Their messages begin with the parameter `where`,
 * which names the input, such as the path of a file.
 *
 * quorate-client must not import this file: it does not depend on `@exodus/bytes`.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { QuorateError } from "./errors.ts";

const LINE_FEED = 0x0a;
/** Far more than a line with a key and its value needs. */
const LINE_LENGTH_MAX = 128 * 1024 * 1024;

/** Returns the text with line feeds at the ends of lines. Throws if the bytes are not text. */
export function decodeText(where: string, bytes: Uint8Array): string {
  const decoder = new LineDecoder(where);
  decoder.add(bytes);
  return [...decoder.lines(), decoder.last()].join("\n");
}

/** For files of keys and certificates, whose comments may have any bytes. Bad bytes become U+FFFD, and NUL is dropped. */
export function decodeLoosely(bytes: Uint8Array): string {
  const text = new TextDecoder(getBOMEncoding(bytes) ?? "utf-8").decode(bytes);
  return normalize(text.replaceAll("\0", ""));
}

/** Decodes a password or a token. Drops the line endings and blank lines after it, but keeps its spaces. */
export function decodePassword(where: string, bytes: Uint8Array): string {
  const text = decodeText(where, bytes);
  // The password ends with the last line that is not blank. For example, "secret \n \n" becomes "secret ".
  const end = text.indexOf("\n", text.trimEnd().length);
  return end < 0 ? text : text.slice(0, end);
}

/**
 * Returns the passwords that any release may have set from these bytes, the most likely first. Some read any bytes as UTF-8, with
 * or without the last line ending. Others read UTF-16 without a mark if one of the first two bytes was zero.
 */
export function possiblePasswords(bytes: Uint8Array): readonly string[] {
  const verbatim = Buffer.from(bytes).toString();
  const earlier = [verbatim.replace(/\r?\n$/, ""), verbatim];
  const mark = bytes[0] === 0 ? [0xfe, 0xff] : bytes[1] === 0 ? [0xff, 0xfe] : [];
  try {
    return [
      ...new Set([decodePassword("", Buffer.concat([Buffer.from(mark), bytes])), ...earlier]),
    ];
  } catch {
    return [...new Set(earlier)];
  }
}

/** Like `decodeText`, for input of any size. */
export async function* decodeLines(
  where: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string, void, undefined> {
  const decoder = new LineDecoder(where);
  for await (const piece of pieces) {
    decoder.add(piece);
    yield* decoder.lines();
  }
  yield* decoder.last().split("\n");
}

/**
 * Decodes input that arrives in pieces. Unlike `node:readline`, it decodes no further than the line that is asked for, because a
 * binary value may follow a password on standard input.
 */
export class LineDecoder {
  readonly #where: string;
  #decoder: TextDecoder | null = null;
  /** The input that is not decoded yet. */
  #pending: Buffer = Buffer.alloc(0);
  /** Whether the last decoded byte may be the first half of a line feed. */
  #isInLineFeed = false;
  /** The decoded text after the last line feed. */
  #text = "";
  /** Lines that are not returned yet, in reverse order. There are several if only carriage returns separate them. */
  #lines: string[] = [];
  #lineNumber = 1;

  constructor(where: string) {
    this.#where = where;
  }

  add(bytes: Uint8Array): void {
    this.#pending = Buffer.concat([this.#pending, bytes]);
  }

  /** Yields the complete lines without their endings. */
  *lines(): Generator<string, void, undefined> {
    for (let line = this.next(); line !== null; line = this.next()) yield line;
  }

  /** Returns the next line without its ending, or null if it is not complete yet. */
  next(): string | null {
    while (this.#lines.length === 0) {
      const end = this.#isInLineFeed ? 1 : this.#pending.indexOf(LINE_FEED) + 1;
      // A single byte at the start may be half of a mark.
      if (this.#pending.length < (this.#decoder === null && end === 0 ? 2 : 1)) return null;
      if (this.#decode(this.take(end || undefined), true).endsWith("\n"))
        this.#lines = this.#takeText().split("\n").slice(0, -1).reverse();
    }
    this.#lineNumber++;
    return this.#lines.pop() ?? null;
  }

  /** Lets `next` return the lines that end with only a carriage return. Call it when `next` returns null at the end of input. */
  end(): void {
    const lines = this.last().split("\n");
    this.#text = lines.pop() ?? "";
    this.#lines = lines.reverse();
  }

  /** Returns the text after the last line feed. Call it at the end of the input, once `next` returns null. */
  last(): string {
    this.#decode(this.take(), false);
    return this.#takeText();
  }

  /** Removes bytes that were not decoded, and returns them as they are. */
  take(count: number = this.#pending.length): Buffer {
    const taken = this.#pending.subarray(0, count);
    this.#pending = this.#pending.subarray(count);
    return taken;
  }

  #takeText(): string {
    const text = normalize(this.#text);
    this.#text = "";
    return text;
  }

  /** Appends to the decoded text, and returns the new part. */
  #decode(bytes: Buffer, stream: boolean): string {
    this.#decoder ??= new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true });
    this.#isInLineFeed = this.#decoder.encoding === "utf-16le" && bytes.at(-1) === LINE_FEED;
    const notText = "is not UTF-8 text: save it as UTF-8";
    let part: string;
    try {
      part = this.#decoder.decode(bytes, { stream });
    } catch {
      throw this.#error(notText);
    }
    // UTF-16 without a mark, UTF-32, and binary data often decode without an error.
    if (part.includes("\0")) throw this.#error(notText);
    this.#text += part;
    if (this.#text.length > LINE_LENGTH_MAX) throw this.#error("is longer than 128 MiB");
    return part;
  }

  #error(problem: string): QuorateError {
    return new QuorateError("configuration", `${this.#where}: line ${this.#lineNumber} ${problem}`);
  }
}

/**
 * Converts line endings to LF, and removes byte-order marks at the start of lines. Files that were joined have a mark at the
 * start of each part, and files that were converted twice end their lines with CR CR LF.
 */
function normalize(text: string): string {
  return text.replaceAll(/\r{0,2}\n|\r/g, "\n").replaceAll(/(?<=^|\n)\ufeff+/g, "");
}

/** Returns the strings of a JSON array of passwords, or none if the text is anything else. */
export function parsePasswords(text: string): readonly string[] {
  try {
    const parsed: unknown = JSON.parse(text);
    return Array.isArray(parsed) ? parsed.filter((each) => typeof each === "string") : [];
  } catch {
    // The parser's message quotes the text.
    return [];
  }
}
