/** A deep copy of JSON data. Much faster than structuredClone, and tests copy all the time. */
export function copyOf<T>(value: T): T {
  if (Array.isArray(value)) return value.map(copyOf) as T;
  if (typeof value !== "object" || value === null) return value;
  const copy: Record<string, unknown> = {};
  for (const [name, held] of Object.entries(value)) copy[name] = copyOf(held);
  return copy as T;
}

/**
 * A deeply frozen copy, which can be shared between readers. A frozen object is returned as it is, because this function never
 * freezes an object without its contents.
 */
export function frozen<T>(value: T): T {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  if (Array.isArray(value)) return Object.freeze(value.map(frozen)) as T;
  const copy: Record<string, unknown> = {};
  for (const [name, held] of Object.entries(value)) copy[name] = frozen(held);
  return Object.freeze(copy) as T;
}
