/**
 * Checks whether a stored Kubernetes object has a `deletionTimestamp`. `quorate ctl undo` looks for such objects, because
 * Kubernetes would delete them again. Unlike decoding, this check is cheap enough to run on every value.
 */
import { openReader } from "../../api/reader.ts";
import { encodingOf } from "../value.ts";
import { uncompressed } from "./compression.ts";
import { fieldsAt } from "./tree.ts";

const FIELD_NAME = "deletionTimestamp";
/** The protobuf field numbers that lead to it: the envelope's object, the object's metadata, and `deletionTimestamp`. */
const FIELD_PATH = [2, 1, 9];
/** Protobuf's wire type for a nested message. A field's tag is its number times 8, plus its wire type. */
const MESSAGE_WIRE_TYPE = 2;
const NO_FIELD_NUMBERS: ReadonlySet<number> = new Set();

/** Whether the value is an object with a `deletionTimestamp`. False for an encrypted or damaged object. */
export async function isMarkedForDeletion(value: Uint8Array): Promise<boolean> {
  const bytes = uncompressed(value);
  if (bytes === null) return false;
  const encoding = encodingOf(bytes);
  try {
    // The envelope follows the four magic bytes "k8s\0".
    if (encoding === "kubernetes-protobuf") return hasField(bytes.subarray(4), FIELD_PATH);
    // The other encodings spell out field names, so a value without this name need not be decoded.
    if (encoding === null || !bytes.includes(FIELD_NAME)) return false;
    const stored = await (await import("./object.ts")).decodeObject(encoding, bytes);
    return typeof fieldsAt(stored?.object, "metadata")[FIELD_NAME] === "string";
  } catch {
    return false;
  }
}

/** Whether a protobuf message has the nested field at this path of field numbers. */
function hasField(message: Uint8Array, [number, ...rest]: readonly number[]): boolean {
  if (number === undefined) return true;
  const reader = openReader(message, 0, message.length);
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === number * 8 + MESSAGE_WIRE_TYPE) return hasField(reader.bytes(), rest);
    reader.skip(tag, NO_FIELD_NUMBERS);
  }
  return false;
}
