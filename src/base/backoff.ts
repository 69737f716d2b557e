/** Exponential backoff. */
import type { Random } from "./ports.ts";

export interface Backoff {
  /** Delay after the first failure. */
  readonly firstMs: number;
  readonly longestMs: number;
}

/** Returns the delay after `failures` failures in a row. It doubles with each failure. `random` reduces it by up to a half. */
export function backoffMs(
  { firstMs, longestMs }: Backoff,
  failures: number,
  random?: Pick<Random, "next">,
): number {
  const delayMs = Math.min(longestMs, firstMs * 2 ** Math.min(failures - 1, 30));
  return random === undefined ? delayMs : delayMs * (0.5 + random.next() / 2);
}
