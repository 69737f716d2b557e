/** Tells a member that is catching up from one that never will, because the cluster writes faster than the member works. */

const PERIOD_SECONDS = 30;
/** A smaller lag is ordinary under load. */
const LAG_ENTRIES_MIN = 1_000;

export class LagTrend {
  /** Whether the member made progress in the last period, and yet was never closer than at its beginning. */
  isFallingBehind = false;
  #first: { readonly reached: number; readonly lag: number } | null = null;
  #seconds = 0;

  /** Called once a second with the entry that the member has reached, and the newest one. Returns true when it begins to fall behind. */
  tick(reached: number, newest: number): boolean {
    const lag = newest - reached;
    const first = this.#first;
    if (first !== null && lag >= first.lag && ++this.#seconds < PERIOD_SECONDS) return false;
    const wasFallingBehind = this.isFallingBehind;
    this.isFallingBehind = first !== null && lag > first.lag && reached > first.reached;
    this.#first = lag < LAG_ENTRIES_MIN ? null : { reached, lag };
    this.#seconds = 0;
    return this.isFallingBehind && !wasFallingBehind;
  }
}
