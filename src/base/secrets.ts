import { timingSafeEqual } from "node:crypto";

/** Compares two secrets in constant time. The duration reveals only the length of `known`. */
export function isSameSecret(given: Uint8Array, known: Uint8Array): boolean {
  return given.length === known.length && timingSafeEqual(given, known);
}
