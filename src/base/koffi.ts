/** The optional package koffi, which calls the C library where Node has no function. */
import { createRequire } from "node:module";

export type CFunction = (...values: unknown[]) => number;

/** Declared here, because the package and its own types may not be installed. */
export interface Koffi {
  load(library: null): { func(declaration: string): CFunction };
  address(bytes: Uint8Array): bigint;
  errno(): number;
}

/** Loads koffi. Throws if it is not installed. */
export function loadKoffi(): Koffi {
  return createRequire(import.meta.url)("koffi") as Koffi;
}
