/** Takes the place of `src/process/read-cached.ts`: the page cache has most of the bytes, and may drop them at any time. */
import { readSync } from "node:fs";
import { machine } from "simulated:machine";
import type { CachedRead } from "../../../../../src/process/read-cached.ts";

const MISSES = 0.2;

export function readCached(fd: number, into: Uint8Array, position: number): CachedRead {
  if (machine.random.chance(MISSES)) return "missed";
  try {
    return readSync(fd, into, 0, into.length, position) === into.length ? "read" : "missed";
  } catch {
    return "missed";
  }
}

export function prepareCachedReads(): void {}

export function advise(): void {}

export function uncachedParts(): never[] {
  return [];
}
