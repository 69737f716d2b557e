/** What all reports have in common. A report is plain JSON: `-w json` prints it, and the console's pages receive it. */
import { bytesOfWord } from "../base/words.ts";

export interface Report {
  /** What could not be seen, and why, as sentences. Typical causes are a member that is down, or etcd. */
  readonly gaps: readonly string[];
}

/** A key or a prefix, which may be any bytes. */
export interface ShownKey {
  /** For people: see `printable`. A space at the end is escaped too, because nobody would see it. */
  readonly text: string;
  /** The exact bytes, as in etcd's JSON. */
  readonly base64: string;
}

/**
 * What `printable` escapes: controls, invisible formatting such as a change of the writing direction, line breaks, and the
 * backslash.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\\]/gu;
/**
 * Applies to bytes that are read as Latin-1, one character for each byte. It matches either a series of up to 4096 well-formed
 * UTF-8 characters (table 3-7 of the Unicode Standard), which it captures, or else one invalid byte.
 */
const UTF8_OR_BYTE =
  /((?:[^\x80-\xff]|[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]){1,4096})|[^]/g;

export function shownKey(bytes: Uint8Array): ShownKey {
  return {
    text: printable(bytes).replace(/ $/, String.raw`\x20`),
    base64: Buffer.from(bytes).toString("base64"),
  };
}

/**
 * One line of text that cannot control a terminal. Each byte that is unprintable or not UTF-8 becomes `\xNN`, and a backslash is
 * doubled, so different bytes never look the same.
 */
export function printable(content: Uint8Array | string): string {
  return Buffer.from(content)
    .toString("latin1")
    .replaceAll(UTF8_OR_BYTE, (found, valid?: string) => {
      const bytes = Buffer.from(found, "latin1");
      if (valid === undefined) return escaped(bytes);
      return bytes
        .toString()
        .replaceAll(UNPRINTABLE, (one) => (one === "\\" ? "\\\\" : escaped(Buffer.from(one))));
    });
}

/** The reverse of `printable`. A backslash that begins no escape stands for itself. */
export function fromPrintable(text: string): Uint8Array {
  const bytes = bytesOfWord(text)
    .toString("latin1")
    .replaceAll(/\\(?:\\|x([\da-fA-F]{2}))/g, (_, hex?: string) =>
      hex === undefined ? "\\" : String.fromCharCode(Number.parseInt(hex, 16)),
    );
  return Buffer.from(bytes, "latin1");
}

/** The ID of a member or a cluster, as `member list` prints it. */
export function idText(id: bigint): string {
  return id.toString(16);
}

function escaped(bytes: Buffer): string {
  return bytes.toString("hex").replaceAll(/../g, "\\x$&");
}
