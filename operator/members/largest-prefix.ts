/**
 * Caches which key prefix takes the most space in a cluster's store, so that the operator can name it when space is low. Counting
 * can take seconds, so it runs in the background, and a reconcile uses the latest result.
 */
import { UsageKind, type UsageResponse } from "../../src/api/gen/usage.ts";
import { printable } from "../../src/reports/report.ts";
import type { LargestPrefix } from "./port.ts";

/** The time between two counts. */
export const RECOUNT_MS = 300_000;
/** The wait after a failed count. */
const RETRY_MS = 30_000;
/** A result of this age is no longer reported. */
const STALE_MS = 3 * RECOUNT_MS;
const NAME_BYTES_MAX = 120;

export class LargestPrefixCache {
  #latest: { readonly largest: LargestPrefix | null; readonly atMs: number } | null = null;
  #nextCountMs = 0;

  /** Returns the latest result, or null if there is no recent one. If a count is due, starts it without waiting for it. */
  read(nowMs: number, requestCount: () => Promise<UsageResponse>): LargestPrefix | null {
    if (nowMs >= this.#nextCountMs) {
      this.#nextCountMs = nowMs + RECOUNT_MS;
      requestCount().then(
        (answer) => (this.#latest = { largest: largestOf(answer), atMs: nowMs }),
        () => (this.#nextCountMs = nowMs + RETRY_MS),
      );
    }
    return this.#latest !== null && nowMs - this.#latest.atMs < STALE_MS
      ? this.#latest.largest
      : null;
  }
}

/**
 * Returns the largest prefix. The count lists the largest rows first. Rows for single keys are skipped, because the name goes
 * into the cluster's status, which more people may read than the keys.
 */
function largestOf({ count }: UsageResponse): LargestPrefix | null {
  const row = count?.rows.find(({ kind }) => kind === UsageKind.keysWithPrefix);
  if (row === undefined || count?.total == null) return null;
  const { liveBytes, historyBytes } = count.total;
  return {
    name: printable(row.name.subarray(0, NAME_BYTES_MAX)),
    share: (row.liveBytes + row.historyBytes) / Math.max(1, liveBytes + historyBytes),
  };
}
