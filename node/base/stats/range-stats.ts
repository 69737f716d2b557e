/**
 * Measures how long ranges take. Most take a few microseconds, to which reading the clock would add much, so only one
 * in 16 is measured and counts for the others. Ranges that wait for the disk or run in steps are all measured.
 */
import { exponentialBounds, Histogram } from "./histogram.ts";
import { Sampling } from "./sampling.ts";

const RANGE_SECONDS = exponentialBounds(0.0001, 2, 20);

export class RangeStats {
  readonly succeeded: Histogram = new Histogram(RANGE_SECONDS);
  readonly failed: Histogram = new Histogram(RANGE_SECONDS);
  readonly #sampling = new Sampling();

  /** True for the one in 16 that must be measured with `onSampled`. */
  isSampled(): boolean {
    return this.#sampling.isDue();
  }

  /** Called when the sampled range was answered at once. */
  onSampled(seconds: number): void {
    this.succeeded.observeMany(seconds, this.#sampling.take());
  }

  /** Called for a range that waited for the disk or ran in steps. */
  onEnd(seconds: number, ok: boolean): void {
    (ok ? this.succeeded : this.failed).observe(seconds);
  }
}
