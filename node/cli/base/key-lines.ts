/**
 * Reads and writes keys with their values as lines of JSON, such as `{"key":"/a","value":"x"}`. A key or value that is not UTF-8
 * is encoded in base64, in the field `keyBase64` or `valueBase64`.
 */
import { QuorateError } from "../../../src/base/errors.ts";

export interface KeyLine {
  readonly key: Buffer;
  readonly value: Buffer;
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** With the newline. */
export function toKeyLine(key: Uint8Array, value: Uint8Array): string {
  return `${JSON.stringify({ ...field("key", key), ...field("value", value) })}\n`;
}

/** Throws "configuration", naming `where` and the number of the line. */
export function parseKeyLine(text: string, where: string, number: number): KeyLine {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    // See below.
  }
  const fields = typeof parsed === "object" && parsed !== null ? { ...parsed } : {};
  if (mayBeOfEtcd(fields))
    throw new QuorateError(
      "configuration",
      `${where}: line ${number} is output of 'get -w json', whose keys and values are base64. To bring back keys of a past revision, use 'quorate ctl undo'. Otherwise, write lines such as {"keyBase64":"L2E=","valueBase64":"eA=="}`,
    );
  const key = bytesOf("key", fields);
  const value = bytesOf("value", fields);
  if (key !== null && key.length > 0 && value !== null) return { key, value };
  throw new QuorateError(
    "configuration",
    `${where}: line ${number} is not a key with its value, such as {"key":"/a","value":"x"}`,
  );
}

/** In etcd's JSON, "key" and "value" are base64, and a missing value may be empty or left out by --keys-only. */
function mayBeOfEtcd(fields: Readonly<Record<string, unknown>>): boolean {
  const { key, value = "" } = fields;
  if (key === undefined) return "kvs" in fields;
  const isEncoded = (text: unknown): boolean =>
    typeof text === "string" && text.length % 4 === 0 && BASE64.test(text);
  return (
    ("create_revision" in fields || "mod_revision" in fields) && isEncoded(key) && isEncoded(value)
  );
}

function field(name: string, bytes: Uint8Array): Readonly<Record<string, string>> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const text = buffer.toString("utf8");
  return Buffer.from(text).equals(buffer)
    ? { [name]: text }
    : { [`${name}Base64`]: buffer.toString("base64") };
}

function bytesOf(name: string, fields: Readonly<Record<string, unknown>>): Buffer | null {
  const [text, base64] = [fields[name], fields[`${name}Base64`]];
  // Buffer.from would replace half of a surrogate pair, and drop a letter of base64 that is no whole byte.
  if (typeof text === "string" && base64 === undefined)
    return text.isWellFormed() ? Buffer.from(text) : null;
  const isBase64 =
    typeof base64 === "string" &&
    BASE64.test(base64) &&
    base64.replaceAll("=", "").length % 4 !== 1;
  return isBase64 && text === undefined ? Buffer.from(base64, "base64") : null;
}
