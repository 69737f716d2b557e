/**
 * Checks whether a stored object has a `deletionTimestamp`. Unlike decoding, this check is cheap enough to run on every value.
 */
import { openReader } from "../../api/reader.ts";
import { encodingOf } from "../value.ts";
import { uncompressed } from "./compression.ts";
import { fieldsAt } from "./tree.ts";

const NAME = "deletionTimestamp";
/** The protobuf field numbers that lead to it: the envelope's object, the object's metadata, and `deletionTimestamp`. */
const PATH = [2, 1, 9];
/** Protobuf's wire type for a length-delimited field, such as a nested message. */
const SIZED = 2;
const NO_NUMBERS: ReadonlySet<number> = new Set();

/** Whether the value is an object with a `deletionTimestamp`. False for an encrypted or damaged object. */
export async function isMarkedForDeletion(value: Uint8Array): Promise<boolean> {
  const bytes = uncompressed(value);
  if (bytes === null) return false;
  const encoding = encodingOf(bytes);
  try {
    if (encoding === "kubernetes-protobuf") return hasField(bytes.subarray(4), PATH);
    if (encoding === null || !bytes.includes(NAME)) return false;
    const stored = await (await import("./object.ts")).decodeObject(encoding, bytes);
    return typeof fieldsAt(stored?.object, "metadata")[NAME] === "string";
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
    if (tag === number * 8 + SIZED) return hasField(reader.bytes(), rest);
    reader.skip(tag, NO_NUMBERS);
  }
  return false;
}
