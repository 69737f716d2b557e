/**
 * Writes and reads a document: `keys` maps each whole key to its value, and `prefix` says what they begin with. `prefix` is
 * written last, and is required, so that a document that was cut is not mistaken for one with fewer keys.
 */
import { isUtf8 } from "node:buffer";
import { type Key, toKey } from "../../../../src/base/bytes.ts";
import { escapeUnprintable } from "../../../../src/reports/plain-value.ts";
import { fromPrintable, printable } from "../../../../src/reports/report.ts";
import { badArgs } from "../exit.ts";
import { OutputBuffer } from "../output-buffer.ts";
import { type Entry, hasPrefix, limitText, LIMITS, quoted } from "./entries.ts";
import type { Field, Source } from "./fields.ts";
import { readJson } from "./read-json.ts";

type DocumentForm = "yaml" | "json";
type Value = string | { base64: string };

const EXAMPLE = '{"keys": {"/app/color": "red"}, "prefix": "/app/"}';
/** What `fromPrintable` decodes. */
const ESCAPE = /\\(\\|x[\da-fA-F]{2})/;

type Pages = AsyncIterable<readonly Entry[]>;
type Parts = AsyncGenerator<Buffer, void, undefined>;

/** Yields the text of a document in parts of whole entries. */
export function documentText(form: DocumentForm, prefix: Uint8Array, pages: Pages): Parts {
  return (form === "yaml" ? yamlParts : jsonParts)(prefix, pages);
}

async function* yamlParts(prefix: Uint8Array, pages: Pages): Parts {
  const { yamlText } = await import("../../../../src/reports/kubernetes/yaml.ts");
  let isEmpty = true;
  for await (const entries of pages) {
    if (entries.length === 0) continue;
    const fields = entries.map(({ key, value }) => [encodeKey(key), encodeValue(value)] as const);
    const text = yamlText({ keys: Object.fromEntries(fields) });
    yield Buffer.from(isEmpty ? text : text.slice("keys:\n".length));
    isEmpty = false;
  }
  yield Buffer.from(yamlText({ ...(isEmpty && { keys: {} }), prefix: encodeKey(prefix) }));
}

async function* jsonParts(prefix: Uint8Array, pages: Pages): Parts {
  const out = new OutputBuffer().ascii('{\n  "keys": {');
  let isEmpty = true;
  for await (const entries of pages) {
    for (const { key, value } of entries) {
      writeJson(out.ascii(isEmpty ? "\n    " : ",\n    "), key, encodeKey);
      writeJson(out.ascii(": "), value, encodeValue);
      isEmpty = false;
    }
    if (out.isFull) yield out.take();
  }
  writeJson(out.ascii(`${isEmpty ? "" : "\n  "}},\n  "prefix": `), prefix, encodeKey);
  yield out.ascii("\n}\n").take();
}

function writeJson(
  out: OutputBuffer,
  bytes: Uint8Array,
  encode: (bytes: Uint8Array) => Value,
): void {
  const start = out.size;
  // The spaces fill the last group of four bytes.
  out.ascii('"').raw(bytes).ascii("   ");
  const end = start + 1 + bytes.length;
  const isKept = isPlain(out.view, start + 1, end);
  out.size = isKept ? end : start;
  if (isKept) out.ascii('"');
  else out.raw(Buffer.from(escapeUnprintable(JSON.stringify(encode(bytes)))));
}

/** Whether the bytes are printable ASCII without `"` and `\`. Tests four at a time: any other byte sets its top bit in a term. */
function isPlain(view: DataView, start: number, end: number): boolean {
  let found = 0;
  for (let at = start; at < end; at += 4) {
    const four = view.getInt32(at, true);
    found |= four | (four - 0x20202020) | (four + 0x01010101);
    found |= ((four ^ 0x22222222) - 0x01010101) | ((four ^ 0x5c5c5c5c) - 0x01010101);
  }
  return (found & 0x80808080) === 0;
}

/** A key has `\xNN` escapes only if it is not UTF-8, or would be read as having some. */
function encodeKey(key: Uint8Array): string {
  const text = textOf(key);
  return text === null || ESCAPE.test(text) ? printable(key) : text;
}

function encodeValue(value: Uint8Array): Value {
  return textOf(value) ?? { base64: Buffer.from(value).toString("base64") };
}

function textOf(bytes: Uint8Array): string | null {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  return text.includes("\0") || (text.includes("\uFFFD") && !isUtf8(bytes)) ? null : text;
}

/** Returns a document's prefix and its entries, in the document's order. */
export async function readDocument(
  form: DocumentForm,
  source: Source,
): Promise<{ readonly prefix: Uint8Array; readonly entries: Entry[] }> {
  const read = form === "json" ? readJson : (await import("./read-yaml.ts")).readYaml;
  const top = read(source);
  if (typeof top === "string")
    throw badArgs(`${source.name} is not a document of keys, such as ${EXAMPLE}`);
  const known = new Map<string, Field>();
  for (const field of top) {
    const { name, offset } = field;
    if (name !== "keys" && name !== "prefix")
      throw source.error(
        offset,
        `has the unknown field ${quoted(name)}. Check its indentation. A document looks like ${EXAMPLE}`,
      );
    if (known.has(name)) throw source.error(offset, `repeats "${name}"`);
    known.set(name, field);
  }
  const [keys, prefixField] = [known.get("keys"), known.get("prefix")];
  if (keys === undefined || prefixField === undefined)
    throw badArgs(
      `${source.name} has no "${keys ? "prefix" : "keys"}", so it may be cut. A document looks like ${EXAMPLE}`,
    );
  if (typeof prefixField.value !== "string")
    throw source.error(prefixField.offset, 'needs text as the "prefix"');
  if (typeof keys.value === "string")
    throw source.error(keys.offset, 'needs keys with their values under "keys"');
  if (keys.value.length > LIMITS[form].keys)
    throw badArgs(`${source.name} is too large: ${limitText(form)}`);
  const prefix = decodeKey(source, prefixField.value, prefixField.offset);
  return { prefix, entries: entriesOf(source, keys.value, prefix) };
}

function entriesOf(source: Source, fields: readonly Field[], prefix: Uint8Array): Entry[] {
  const [seen, prefixKey] = [new Set<Key>(), toKey(prefix)];
  return fields.map((field) => {
    const { name, offset } = field;
    const key = decodeKey(source, name, offset);
    if (key.length === 0) throw source.error(offset, "has an empty key");
    if (!hasPrefix(key, prefixKey))
      throw source.error(
        offset,
        `has the key ${quoted(key)}, outside the prefix ${quoted(prefix)}`,
      );
    if (seen.size === seen.add(toKey(key)).size)
      throw source.error(offset, `repeats the key ${quoted(key)}`);
    return { key, value: decodeValue(source, field) };
  });
}

function decodeKey(source: Source, text: string, offset: number): Uint8Array {
  const bytes = bytesOf(source, text, offset);
  return text.includes("\\") ? fromPrintable(text) : bytes;
}

function decodeValue(source: Source, { value, offset }: Field): Uint8Array {
  if (typeof value === "string") return bytesOf(source, value, offset);
  const [only, ...others] = value;
  if (only?.name !== "base64" || typeof only.value !== "string" || others.length > 0)
    throw source.error(
      offset,
      "has a nested value. Write each key in full, and put a value of JSON or YAML in quotes or in a block",
    );
  // Buffer.from skips what it cannot decode.
  const bytes = Buffer.from(only.value, "base64");
  if (bytes.toString("base64") === only.value.replaceAll(/\s/g, "")) return bytes;
  throw source.error(offset, "has a value that is not valid base64");
}

function bytesOf(source: Source, text: string, offset: number): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  throw source.error(offset, "has an escape for half of a character");
}
