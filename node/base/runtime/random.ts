/** The system's random numbers. */
import { randomBytes } from "node:crypto";
import type { Random } from "../../../src/base/ports.ts";

export const systemRandom: Random = {
  next: () => fraction(),
  between: (from, end) => from + Math.floor(fraction() * (end - from)),
};

/** Returns a random 64-bit ID that is never 0. */
export function randomId(): bigint {
  return randomBytes(8).readBigUInt64BE() | 1n;
}

/** A fraction with 53 random bits. */
function fraction(): number {
  const bits = randomBytes(8).readBigUInt64BE() >> 11n;
  return Number(bits) / 2 ** 53;
}
