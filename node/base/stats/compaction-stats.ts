/** Measures how long compactions of the history take, and how long each of their steps blocks the event loop. */
import type { CompactionObserver } from "../../../src/mvcc/compaction.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";

/** Durations are in milliseconds, as in etcd. */
export class CompactionStats implements CompactionObserver {
  readonly pauses: Histogram = new Histogram(exponentialBounds(1, 2, 13));
  readonly indexPauses: Histogram = new Histogram(exponentialBounds(0.5, 2, 14));
  readonly totals: Histogram = new Histogram(exponentialBounds(100, 2, 14));
  /** End of the last compaction in seconds since 1970; 0 if there was none since the start. */
  lastAt = 0;

  onRows(milliseconds: number): void {
    this.pauses.observe(milliseconds);
  }

  onIndex(milliseconds: number): void {
    this.indexPauses.observe(milliseconds);
  }

  onEnd(milliseconds: number): void {
    this.totals.observe(milliseconds);
    this.lastAt = Math.floor(Date.now() / 1000);
  }
}
