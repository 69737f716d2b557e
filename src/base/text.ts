/**
 * Decodes text as editors and shells save it: UTF-8, or UTF-16 as on Windows, with or without byte-order marks, and with any
 * line ending. Errors have the code "configuration", and contain nothing of the text, which may be a secret. Their messages begin
 * with the parameter `where`, which names the input, such as the path of a file.
 */
import { QuorateError } from "./errors.ts";

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** Far more than a line with a key and its value needs. */
const LINE_BYTES_MAX = 128 * 1024 * 1024;

const NEWLINES: Readonly<Record<Encoding, Buffer>> = {
  "utf-8": Buffer.from([0x0a]),
  "utf-16le": Buffer.from([0x0a, 0]),
  "utf-16be": Buffer.from([0, 0x0a]),
};

/** Returns the text with line feeds at the ends of lines. Throws if the bytes are not text. */
export function decodeText(where: string, bytes: Uint8Array): string {
  const lines = new LineDecoder(where);
  lines.add(bytes);
  const found: string[] = [];
  for (let line = lines.next(); line !== null; line = lines.next()) found.push(line);
  return [...found, lines.last()].join("\n");
}

/** Like `decodeText`, but bytes that are not text become U+FFFD. For formats whose parser rejects or ignores those. */
export function decodeLoosely(bytes: Uint8Array): string {
  return normalize(new TextDecoder(encodingOf(bytes)).decode(bytes));
}

/**
 * Returns a PEM file in a form that OpenSSL can read, and anything else, such as DER, unchanged. It tolerates comments between
 * the blocks in any encoding, as tools write them. It also separates two blocks that share a line, as `cat` joins them if the
 * first file has no newline at its end.
 */
export function decodePemFile(bytes: Uint8Array): Buffer {
  const text = decodeLoosely(bytes);
  if (!text.includes("-----BEGIN ")) return Buffer.from(bytes);
  return Buffer.from(text.replaceAll(/-----\ufeff?-----BEGIN /g, "-----\n-----BEGIN "));
}

/** Decodes a password or a token. Drops the line endings and blank lines after it, but keeps its spaces. */
export function decodePassword(where: string, bytes: Uint8Array): string {
  const text = decodeText(where, bytes);
  // The password ends with the last line that is not blank. For example, "secret \n \n" becomes "secret ".
  const end = text.indexOf("\n", text.trimEnd().length);
  return end < 0 ? text : text.slice(0, end);
}

/**
 * Returns the passwords that may have been set from these bytes, the most likely first. Earlier releases read any bytes as UTF-8,
 * with or without the last line ending, and a password that they set must still work.
 */
export function possiblePasswords(bytes: Uint8Array): readonly string[] {
  const verbatim = Buffer.from(bytes).toString();
  const earlier = [verbatim.replace(/\r?\n$/, ""), verbatim];
  try {
    return [...new Set([decodePassword("", bytes), ...earlier])];
  } catch {
    return [...new Set(earlier)];
  }
}

/** Like `decodeText`, for input of any size. */
export async function* decodeLines(
  where: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string, void, undefined> {
  const lines = new LineDecoder(where);
  for await (const piece of pieces) {
    lines.add(piece);
    for (let line = lines.next(); line !== null; line = lines.next()) yield line;
  }
  yield* lines.last().split("\n");
}

/** Decodes input that arrives in pieces, line by line. It decodes no further than the line that is asked for. */
export class LineDecoder {
  readonly #where: string;
  #encoding: Encoding | null = null;
  /** The input that is not decoded yet. */
  #pending: Buffer = Buffer.alloc(0);
  /**
   * The memory behind `#pending`: first the bytes that were already taken, then `#pending`, which ends at the offset `#filled`,
   * and then free space.
   */
  #buffer: Buffer = this.#pending;
  #filled = 0;
  /** Length of the start of `#pending` that is known to contain no newline. */
  #searched = 0;
  /** Decoded lines that are not returned yet, in reverse order. There are several if only carriage returns separate them. */
  #decoded: string[] = [];
  /** The number of lines that were returned, for error messages. */
  #lineCount = 0;

  constructor(where: string) {
    this.#where = where;
  }

  add(bytes: Uint8Array): void {
    const length = this.#pending.length + bytes.length;
    if (this.#filled + bytes.length > this.#buffer.length) {
      // Leave room for `#pending` to double, so that a long line is not copied again for each piece.
      this.#buffer = Buffer.alloc(length + this.#pending.length);
      this.#filled = this.#pending.copy(this.#buffer);
    }
    this.#buffer.set(bytes, this.#filled);
    this.#filled += bytes.length;
    this.#pending = this.#buffer.subarray(this.#filled - length, this.#filled);
  }

  /** Returns the next line without its ending, or null if it is not complete yet. */
  next(): string | null {
    if (this.#decoded.length === 0) {
      const end = this.#endOfLine();
      if (end < 0) return null;
      // The text ends with a line feed, so the last part of the split is empty, and is dropped.
      this.#decoded = this.#decode(end).split("\n").slice(0, -1).reverse();
    }
    this.#lineCount++;
    return this.#decoded.pop() ?? null;
  }

  /** Returns the text after the last line feed. Call it at the end of the input, once `next` returns null. */
  last(): string {
    return this.#decode(this.#pending.length);
  }

  /** Removes bytes that were not decoded, and returns them as they are. */
  take(count: number = this.#pending.length): Buffer {
    const taken = this.#pending.subarray(0, count);
    this.#pending = this.#pending.subarray(count);
    this.#searched = 0;
    return taken;
  }

  /** The offset after the next line feed, or -1. */
  #endOfLine(): number {
    const bytes = this.#pending;
    // It takes two bytes to detect the encoding. Until then assume UTF-8: a terminal sends an empty line as a single byte.
    if (bytes.length >= 2) this.#encoding ??= encodingOf(bytes);
    const newline = NEWLINES[this.#encoding ?? "utf-8"];
    let at = bytes.indexOf(newline, this.#searched);
    // In UTF-16, a match at an odd offset consists of the halves of two other characters.
    while (at >= 0 && at % newline.length !== 0) at = bytes.indexOf(newline, at + 1);
    if (at >= 0) return at + newline.length;
    if (bytes.length > LINE_BYTES_MAX)
      throw new QuorateError(
        "configuration",
        `${this.#where}: line ${this.#lineCount + 1} is longer than 128 MiB`,
      );
    // The last byte is searched again, because it may be the first half of a newline in UTF-16.
    this.#searched = Math.max(0, bytes.length - 1);
    return -1;
  }

  #decode(count: number): string {
    const bytes = this.take(count);
    const decoder = new TextDecoder(this.#encoding ?? "utf-8", { fatal: true });
    try {
      const text = decoder.decode(bytes);
      // UTF-32 and binary data often decode without an error.
      if (!text.includes("\0")) return normalize(text);
    } catch {
      // Invalid bytes get the error below.
    }
    throw new QuorateError(
      "configuration",
      `${this.#where} is neither UTF-8 nor UTF-16, see line ${this.#lineCount + 1}: save it as UTF-8`,
    );
  }
}

/**
 * Converts line endings to LF, and removes byte-order marks at the start of lines. Files that were joined have a mark at the
 * start of each part, and files that were converted twice end their lines with CR CR LF.
 */
function normalize(text: string): string {
  return text.replaceAll(/\r{0,2}\n|\r/g, "\n").replaceAll(/(?<=^|\n)\ufeff+/g, "");
}

/**
 * Detects the encoding from the first two bytes. Without a byte-order mark, a zero byte among them means UTF-16, because every
 * format that is read here begins with an ASCII character.
 */
function encodingOf([first, second]: Uint8Array): Encoding {
  if (first === undefined || second === undefined) return "utf-8";
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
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
