/**
 * Caches which key prefix takes the most space in a cluster's store. Counting can take seconds, so it runs in the background, and
 * a reconcile uses the latest result.
 */
import { UsageKind, type UsageResponse } from "../../src/api/gen/usage.ts";
import { printable } from "../../src/reports/report.ts";
import type { LargestPrefix } from "./port.ts";

/** The time between two counts. */
export const RECOUNT_MS = 300_000;
/** The wait after a failed count. A count always fails on members of older releases, which lack this call. */
const RETRY_MS = 30_000;
const STALE_MS = 3 * RECOUNT_MS;
const NAME_BYTES_MAX = 120;

export class LargestPrefixCache {
  #found: { readonly largest: LargestPrefix | null; readonly atMs: number } | null = null;
  #dueMs = 0;

  /** Returns the latest result, or null if there is no recent one. Starts a new `count` if one is due, without waiting for it. */
  read(nowMs: number, count: () => Promise<UsageResponse>): LargestPrefix | null {
    if (nowMs >= this.#dueMs) {
      this.#dueMs = nowMs + RECOUNT_MS;
      count().then(
        (answer) => (this.#found = { largest: largestOf(answer), atMs: nowMs }),
        () => (this.#dueMs = nowMs + RETRY_MS),
      );
    }
    return this.#found !== null && nowMs - this.#found.atMs < STALE_MS ? this.#found.largest : null;
  }
}

/** Returns the largest prefix. It is never a whole key, because more people may read the cluster's status than its keys. */
function largestOf({ count }: UsageResponse): LargestPrefix | null {
  const row = count?.rows.find(({ kind }) => kind === UsageKind.keysWithPrefix);
  if (row === undefined || count?.total == null) return null;
  const { liveBytes, historyBytes } = count.total;
  return {
    name: printable(row.name.subarray(0, NAME_BYTES_MAX)),
    share: (row.liveBytes + row.historyBytes) / Math.max(1, liveBytes + historyBytes),
  };
}
