/** A Kubernetes object as JSON has it. Integers that a number cannot hold are bigints. */

export type Tree = string | number | bigint | boolean | null | Tree[] | Fields;

export interface Fields {
  [name: string]: Tree;
}

export function isFields(tree: unknown): tree is Fields {
  return typeof tree === "object" && tree !== null && !Array.isArray(tree);
}

/** Returns the object at a path. If there is none, returns a new empty object, so that changing it has no effect. */
export function fieldsAt(tree: Tree | undefined, ...path: readonly string[]): Fields {
  const found = path.reduce((at, name) => (isFields(at) ? at[name] : undefined), tree);
  return isFields(found) ? found : {};
}

export function parseJson(text: string): Tree {
  // A reviver makes parsing several times slower, so it is used only if the text may have an integer that needs a bigint.
  if (!/\d{16}/.test(text)) return JSON.parse(text) as Tree;
  return JSON.parse(text, (_name, value: unknown, { source = "" }: { source?: string } = {}) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value,
  ) as Tree;
}

export function textOf(bytes: Uint8Array, encoding: "utf8" | "base64" = "utf8"): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding);
}
