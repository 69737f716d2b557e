const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 30_000;

/** Time until the next attempt, after so many others have failed. */
export function retryMs(failures: number): number {
  return Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** Math.min(failures, 10));
}
