import { timingSafeEqual } from "node:crypto";

/** Compares in a time that tells nothing about `known` but its length. */
export function isSameSecret(given: Uint8Array, known: Uint8Array): boolean {
  return given.length === known.length && timingSafeEqual(given, known);
}
