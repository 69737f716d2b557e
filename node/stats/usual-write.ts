/** Tracks the median duration of a durable write. Unlike the mean, the median does not rise if a few writes wait for the CPU. */

const SAMPLES = 32;
/** Larger writes take long on a good disk too. */
const WRITE_BYTES_MAX = 256 * 1024;
/** On an idle member, older samples would stand for a disk that may have recovered. */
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

  /** The median is 0 without samples. */
  read(nowMs: number = performance.now()): { readonly samples: number; readonly medianMs: number } {
    const isRecent = (_: number, at: number): boolean => nowMs - (this.#atMs[at] ?? 0) < AGE_MS_MAX;
    const sorted = this.#tookMs.filter(isRecent).toSorted();
    return { samples: sorted.length, medianMs: sorted[(sorted.length - 1) >> 1] ?? 0 };
  }
}
