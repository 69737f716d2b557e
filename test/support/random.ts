/** Random choices for simulated runs and faults. */
import type { Prng } from "../../src/base/prng.ts";

/** Random numbers of `exponential` are at most this many times the mean. */
const EXPONENTIAL_MAX = 8;

export function pick<T>(random: Prng, values: readonly T[]): T {
  return values[random.between(0, values.length)] as T;
}

export function shuffled<T>(random: Prng, values: readonly T[]): T[] {
  const left = [...values];
  return values.flatMap(() => left.splice(random.between(0, left.length), 1));
}

/** An exponentially distributed random number, limited to `EXPONENTIAL_MAX` times the mean. */
export function exponential(random: Prng, mean: number): number {
  return Math.min(EXPONENTIAL_MAX, -Math.log(1 - random.next())) * mean;
}
