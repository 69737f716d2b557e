/** The optional package koffi, which calls the C library where Node has no function. */
import { createRequire } from "node:module";

export type CFunction = (...values: unknown[]) => number;

/** The package's own types may be missing. */
export interface Koffi {
  load(library: null): { func(declaration: string): CFunction };
  address(bytes: Uint8Array): bigint;
  errno(): number;
}

/** Throws if it is not installed. */
export function loadKoffi(): Koffi {
  return createRequire(import.meta.url)("koffi") as Koffi;
}
