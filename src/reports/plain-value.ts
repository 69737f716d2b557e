/**
 * Formats a stored value that is text, JSON, or other bytes, for `quorate ctl` and the console (value.ts). The result has no
 * characters that could control a terminal. Each function stops soon after it has exceeded `sizeMax` characters, so the caller
 * can tell from the length that the result must be cut.
 */
import { printable } from "./report.ts";

/** A row of a hex dump shows this many bytes. */
const ROW_BYTES = 16;
/** About how many characters such a row takes. */
const ROW_LENGTH = 76;
/**
 * Matches a token of valid JSON: a string, an empty object or array, a bracket or separator, or a literal. A string ends at a
 * quote after an even number of backslashes. Matching its escapes with a repeated group instead would overflow the stack.
 */
const JSON_TOKEN = /"[^]*?(?<!\\)(?:\\\\)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
/** Control characters, invisible format characters, and line and paragraph separators. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Makes the text printable, and keeps its newlines and tabs. */
export function plainText(text: string, sizeMax: number): string {
  return text.slice(0, sizeMax + 1).replaceAll(/[^\n\t]+/g, (part) => printable(part));
}

/** Indents valid JSON. Parsing and printing it would round large numbers, reorder keys and drop repeated ones. */
export function indentedJson(text: string, sizeMax: number): string {
  let shown = "";
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(depth)}`;
  for (const [token] of text.matchAll(JSON_TOKEN)) {
    if (shown.length > sizeMax) break;
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") {
      depth--;
      shown += newLine() + token;
    } else if (token === "{" || token === "[" || token === ",") shown += token + newLine();
    else if (token === ":") shown += ": ";
    else if (token.startsWith('"')) shown += escapeUnprintable(token);
    else shown += token.replaceAll(/\s/g, "");
  }
  return shown;
}

/** Returns a JSON string with the same meaning that cannot control a terminal. */
export function escapeUnprintable(json: string): string {
  return json.replaceAll(UNPRINTABLE, jsonEscape);
}

/** As `hexdump -C` prints it. */
export function hexDump(bytes: Buffer, sizeMax: number): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length && lines.length * ROW_LENGTH <= sizeMax; at += ROW_BYTES) {
    const row = bytes.subarray(at, at + ROW_BYTES);
    const hex = row.toString("hex").replaceAll(/../g, "$& ");
    // A byte takes three characters, and an extra space follows the first eight bytes.
    const halves = `${hex.slice(0, 24)} ${hex.slice(24)}`.padEnd(49);
    const letters = row.toString("latin1").replaceAll(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${halves} |${letters}|`);
  }
  return lines.join("\n");
}

/** Writes a character as `\uXXXX`, or as two such escapes if it has two UTF-16 code units. */
function jsonEscape(character: string): string {
  return character.replaceAll(/[^]/g, (unit) => {
    return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
