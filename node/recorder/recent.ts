/** The length of the recent period that a member's vitals describe. */
const RECENT_SECONDS = 10;

/** One figure for each of the last seconds. */
export class Recent {
  readonly #values: number[] = [];

  push(value: number): void {
    if (this.#values.push(value) > RECENT_SECONDS) this.#values.shift();
  }

  clear(): void {
    this.#values.length = 0;
  }

  get sum(): number {
    return this.#values.reduce((sum, value) => sum + value, 0);
  }

  /** Returns a quantile of the figures: 0 gives the least, and 1 the greatest. Returns 0 if there are no figures. */
  at(quantile: number): number {
    const sorted = this.#values.toSorted((a, b) => a - b);
    return sorted[Math.floor((sorted.length - 1) * quantile)] ?? 0;
  }
}
