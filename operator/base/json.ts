/** Compares and parses JSON values. A comparison ignores undefined properties, and the order of properties. */

/** The value's JSON with sorted property names. A `toJSON` method is not called. */
export function canonicalJson(value: unknown): string {
  if (value === null || typeof value !== "object") return JSON.stringify(value) ?? "null";
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(",")}]`;
  const record = value as Readonly<Record<string, unknown>>;
  const parts: string[] = [];
  for (const name of Object.keys(record).toSorted())
    if (record[name] !== undefined)
      parts.push(`${JSON.stringify(name)}:${canonicalJson(record[name])}`);
  return `{${parts.join(",")}}`;
}

/** Whether two values have the same `canonicalJson`. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (a === null || b === null || typeof a !== "object" || typeof b !== "object") return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    return a.every((each, at) => isSameJson(each, b[at]));
  }
  const one = a as Readonly<Record<string, unknown>>;
  const other = b as Readonly<Record<string, unknown>>;
  for (const name of Object.keys(one)) if (!isSameJson(one[name], other[name])) return false;
  // It remains to check that `other` has no property that `one` lacks.
  return Object.keys(other).every((name) => other[name] === undefined || one[name] !== undefined);
}

/** Parses a text that users can edit, such as an annotation. Returns null unless it is a JSON object or array. */
export function parseObject(text: string | undefined): Readonly<Record<string, unknown>> | null {
  try {
    const parsed: unknown = JSON.parse(text ?? "null");
    return typeof parsed === "object" ? (parsed as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}
