/**
 * A Prometheus histogram that is cheap to update: an observation takes a dozen nanoseconds. It only counts, and the text for
 * Prometheus is built elsewhere, when the metrics are scraped.
 */
export class Histogram {
  /** Upper bounds, ascending; the last bucket, +Inf, is implied. */
  readonly bounds: readonly number[];
  /**
   * `counts[i]` is the number of observations in (bounds[i - 1], bounds[i]]. There is one more than there are bounds.
   */
  readonly counts: number[];
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  observe(value: number): void {
    this.observeMany(value, 1);
  }

  /** Adds the same value several times. */
  observeMany(value: number, times: number): void {
    const { bounds, counts } = this;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] ?? 0)) bucket++;
    counts[bucket] = (counts[bucket] ?? 0) + times;
    this.sum += value * times;
    this.count += times;
  }
}

/** `count` bounds from `start`, each `factor` times the previous one, as in etcd's histograms. */
export function exponentialBounds(start: number, factor: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => start * factor ** at);
}
