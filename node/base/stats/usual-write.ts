/**
 * Tracks how long a durable write of the WAL usually takes, as the median of the recent writes. Unlike the mean, the median does
 * not rise if a few writes wait for the CPU.
 */

const SAMPLES = 32;
/** Larger writes are ignored, because they take long even on a good disk. */
const WRITE_BYTES_MAX = 256 * 1024;
/** Samples older than this are ignored. On an idle member, they would describe a disk that may have recovered since. */
const AGE_MS_MAX = 600_000;

export class UsualWrite {
  readonly #tookMs = new Float64Array(SAMPLES);
  readonly #atMs = new Float64Array(SAMPLES).fill(Number.NEGATIVE_INFINITY);
  #next = 0;

  observe(tookMs: number, bytes: number, nowMs: number = performance.now()): void {
    if (bytes > WRITE_BYTES_MAX) return;
    this.#tookMs[this.#next] = tookMs;
    this.#atMs[this.#next] = nowMs;
    this.#next = (this.#next + 1) % SAMPLES;
  }

  /** Returns the number of recent samples and their median, which is 0 if there are none. */
  read(nowMs: number = performance.now()): { readonly samples: number; readonly medianMs: number } {
    const isRecent = (_: number, at: number): boolean => nowMs - (this.#atMs[at] ?? 0) < AGE_MS_MAX;
    const sorted = this.#tookMs.filter(isRecent).toSorted();
    return { samples: sorted.length, medianMs: sorted[(sorted.length - 1) >> 1] ?? 0 };
  }
}
