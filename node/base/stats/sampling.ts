/** Chooses which short operations are measured, since reading the clock would add much to each. */
const SAMPLE_EVERY = 16;

/** Chooses the first operation and then every 16th, which also counts for those before it. */
export class Sampling {
  /** Operations since the last measured one. The initial value makes the first operation due. */
  #untimed = SAMPLE_EVERY - 1;
  #weight = 1;

  /** True for an operation that must be measured. Call `take` then. */
  isDue(): boolean {
    return ++this.#untimed >= SAMPLE_EVERY;
  }

  /** Returns how many operations the measured one stands for, and starts the next interval. */
  take(): number {
    const weight = this.#weight;
    this.#untimed = 0;
    this.#weight = SAMPLE_EVERY;
    return weight;
  }
}
