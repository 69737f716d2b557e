/**
 * Reads and writes keys with their values as lines of JSON, such as `{"key":"/a","value":"x"}`. A key or value that is not UTF-8
 * is encoded in base64, in the field `keyBase64` or `valueBase64`. A key that had a lease has `"leased":true`.
 * `snapshot extract` and `ctl undo` write such lines, and `ctl load` reads them.
 */
import { toKey } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";

export interface KeyLine {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly isLeased: boolean;
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** The key of a lock or an election ends with the ID of its lease. The letter rules out decimal numbers, such as times. */
const LEASE_ID_AT_END = /\/(?=\d*[a-f])[1-9a-f][\da-f]{12,15}$/;

/** Formats a key and its value as one line of JSON, including the newline. */
export function toKeyLine(key: Uint8Array, value: Uint8Array, isLeased: boolean): string {
  const mark = isLeased || looksLikeLock(key) ? { leased: isLeased } : {};
  return `${JSON.stringify({ ...encodeField("key", key), ...encodeField("value", value), ...mark })}\n`;
}

/** Decides whether a line without the field `leased` had a lease. Extracts of 0.5.0 and earlier never have that field. */
function looksLikeLock(key: Uint8Array): boolean {
  return LEASE_ID_AT_END.test(toKey(key));
}

/** Parses one line. For an invalid line, throws a "configuration" error that names the source (`where`) and the line number. */
export function parseKeyLine(text: string, where: string, lineNumber: number): KeyLine {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    // A line that is not JSON has no fields, so it is rejected below.
  }
  const fields = typeof parsed === "object" && parsed !== null ? { ...parsed } : {};
  if (looksLikeEtcdctlOutput(fields))
    throw new QuorateError(
      "configuration",
      `${where}: line ${lineNumber} is output of 'get -w json', whose keys and values are base64. To bring back keys of a past revision, use 'quorate ctl undo'. Otherwise, write lines such as {"keyBase64":"L2E=","valueBase64":"eA=="}`,
    );
  const key = decodeField("key", fields);
  const value = decodeField("value", fields);
  if (key !== null && key.length > 0 && value !== null) {
    const isLeased = "leased" in fields ? fields.leased : looksLikeLock(key);
    if (typeof isLeased === "boolean") return { key, value, isLeased };
    throw new QuorateError(
      "configuration",
      `${where}: in line ${lineNumber}, "leased" must be true or false`,
    );
  }
  throw new QuorateError(
    "configuration",
    `${where}: line ${lineNumber} is not a key with its value, such as {"key":"/a","value":"x"}`,
  );
}

/**
 * Returns whether a line looks like output of `etcdctl get -w json`, which must not be loaded. There, "key" and "value" are
 * base64, and a missing value can mean either an empty value or that --keys-only omitted the value.
 */
function looksLikeEtcdctlOutput(fields: Readonly<Record<string, unknown>>): boolean {
  const { key, value = "" } = fields;
  if (key === undefined) return "kvs" in fields;
  const looksLikeBase64 = (text: unknown): boolean =>
    typeof text === "string" && text.length % 4 === 0 && BASE64.test(text);
  return (
    ("create_revision" in fields || "mod_revision" in fields) &&
    looksLikeBase64(key) &&
    looksLikeBase64(value)
  );
}

function encodeField(name: string, bytes: Uint8Array): Readonly<Record<string, string>> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const text = buffer.toString("utf8");
  const isUtf8 = Buffer.from(text).equals(buffer);
  return isUtf8 ? { [name]: text } : { [`${name}Base64`]: buffer.toString("base64") };
}

/** Returns the bytes in the field `name` or in its base64 variant. Returns null unless exactly one of them is set, and valid. */
function decodeField(name: string, fields: Readonly<Record<string, unknown>>): Buffer | null {
  const [text, base64] = [fields[name], fields[`${name}Base64`]];
  // Reject text that Buffer.from would silently change: a lone surrogate, or a last base64 character that completes no byte.
  if (typeof text === "string" && base64 === undefined)
    return text.isWellFormed() ? Buffer.from(text) : null;
  const isBase64 =
    typeof base64 === "string" &&
    BASE64.test(base64) &&
    base64.replaceAll("=", "").length % 4 !== 1;
  return isBase64 && text === undefined ? Buffer.from(base64, "base64") : null;
}
