/** Decodes a Kubernetes object from any of the encodings in which kube-apiserver stores it, so that it can be shown to a user. */
import { decode } from "cborg";
import type { ValueFormat } from "../shown-value.ts";
import { type Fields, type Tree, fieldsAt, isFields, parseJson, textOf } from "./tree.ts";

const HIDDEN = "(hidden)";
/** The length of "k8s\0", with which a value in protobuf begins. */
const PROTOBUF_PREFIX_BYTES = 4;
/** RFC 8949: "self-described CBOR", and "expected conversion to base64". */
const CBOR_TAGS = {
  55799: (content: () => unknown): unknown => content(),
  22: (content: () => unknown): unknown => textOf(content() as Uint8Array, "base64"),
};

export type Encoding = Extract<ValueFormat, `kubernetes-${string}`>;

export interface StoredObject {
  readonly object: Fields;
  /** If false, `object` has only its type and metadata. */
  readonly isKnownKind: boolean;
  /** What `object` lacks, as sentences. They may contain control characters, so escape them before printing. */
  readonly gaps: readonly string[];
}

/** Decodes a stored object. Returns null if the value is well-formed but not a Kubernetes object. Throws if it is damaged. */
export async function decodeObject(
  encoding: Encoding,
  value: Uint8Array,
): Promise<StoredObject | null> {
  if (encoding === "kubernetes-protobuf")
    return (await import("./protobuf.ts")).decodeProtobuf(value.subarray(PROTOBUF_PREFIX_BYTES));
  const tree =
    encoding === "kubernetes-json"
      ? parseJson(textOf(value))
      : fromCbor(decode(value, { useMaps: true, tags: CBOR_TAGS }));
  if (!isFields(tree)) return null;
  const { apiVersion, kind, metadata, ...rest } = tree;
  if (typeof apiVersion !== "string" || typeof kind !== "string" || !isFields(metadata))
    return null;
  // The object is rebuilt so that these three fields come first.
  return { object: { apiVersion, kind, metadata, ...rest }, isKnownKind: true, gaps: [] };
}

/**
 * Converts decoded CBOR to a tree. Kubernetes writes strings and field names as byte strings, which become text. It also sorts
 * field names by length, which is hard to read, so they are sorted alphabetically.
 */
function fromCbor(item: unknown): Tree {
  if (item instanceof Uint8Array) return textOf(item);
  if (Array.isArray(item)) return item.map(fromCbor);
  if (!(item instanceof Map)) return (item ?? null) as Tree;
  const entries = [...(item as Map<unknown, unknown>)].map(([name, value]): [string, Tree] => {
    const text = fromCbor(name);
    if (typeof text !== "string") throw new Error("a key of a map is no string");
    return [text, fromCbor(value)];
  });
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Hides the content of each Secret in a tree, and returns whether anything was hidden. It also hides all annotations of a Secret
 * and of any object that contains one, since kubectl and other tools keep a copy of the whole object there.
 */
export function hideSecrets(tree: Tree, isInSecretList = false): boolean {
  if (typeof tree !== "object" || tree === null) return false;
  const { kind } = fieldsAt(tree);
  // The items of a list from kube-apiserver have no kind, so `isInSecretList` tells that they are Secrets.
  const isSecret = isFields(tree) && (kind === "Secret" || isInSecretList);
  // A SecretList passes the flag to its array of items, and that array passes it to each item.
  const areChildrenInList = isFields(tree) ? kind === "SecretList" : isInSecretList;
  // Has an element for each part of the tree, which says whether something was hidden there.
  const didHide = Object.values(tree).map((child) => hideSecrets(child, areChildrenInList));
  if (isSecret) didHide.push(hide(tree, "data"), hide(tree, "stringData"));
  if (isSecret || didHide.includes(true))
    didHide.push(hide(fieldsAt(tree, "metadata"), "annotations"));
  return didHide.includes(true);
}

/** Hides a field's content, but keeps the keys if it is a map. Returns whether there was such a field. */
function hide(parent: Fields, name: string): boolean {
  const content = parent[name] ?? null;
  if (content === null) return false;
  parent[name] = isFields(content)
    ? Object.fromEntries(Object.keys(content).map((key) => [key, HIDDEN]))
    : HIDDEN;
  return true;
}

/**
 * Names the field manager that changed the object last, or returns null. The times in `managedFields` are whole seconds, so
 * several managers may tie, and are joined with "or".
 */
export function lastManager(object: Fields): string | null {
  const listed = fieldsAt(object, "metadata")["managedFields"];
  const entries = (Array.isArray(listed) ? listed : []).flatMap((entry) => {
    const { manager, time } = fieldsAt(entry);
    return typeof manager === "string" && typeof time === "string" ? [{ manager, time }] : [];
  });
  const latest = entries.reduce((max, { time }) => (time > max ? time : max), "");
  const names = entries.filter(({ time }) => time === latest).map(({ manager }) => manager);
  return names.length === 0 ? null : [...new Set(names)].join(" or ");
}
