/** Exponential backoff with jitter. */
import type { Random } from "./ports.ts";

export interface Backoff {
  /** Delay after the first failure. */
  readonly firstMs: number;
  readonly longestMs: number;
}

/** Delay after so many failures in a row: doubled each time, then reduced by up to a half at random. */
export function backoffMs(
  { firstMs, longestMs }: Backoff,
  failures: number,
  random: Pick<Random, "next">,
): number {
  const delayMs = Math.min(longestMs, firstMs * 2 ** Math.min(failures - 1, 30));
  return delayMs * (0.5 + random.next() / 2);
}
