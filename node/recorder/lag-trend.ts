/** Tells a member that is catching up from one that never will, because the cluster writes faster than the member works. */

const PERIOD_SECONDS = 30;
/** A member that has reached no further entry for this long is not slow, but has stopped. */
const STOPPED_SECONDS = 5;
/** A smaller lag is ordinary under load. */
const LAG_ENTRIES_MIN = 1_000;

export class LagTrend {
  /** Whether the member is making progress, and yet was never closer in the last period than at its beginning. */
  isFallingBehind = false;
  #firstLag: number | null = null;
  #seconds = 0;
  #reached = 0;
  #stillSeconds = 0;

  /** Called once a second with the member's last entry, and the newest one. Returns true when it begins to fall behind. */
  tick(reached: number, newest: number): boolean {
    const lag = newest - reached;
    const firstLag = this.#firstLag;
    this.#stillSeconds = reached > this.#reached ? 0 : this.#stillSeconds + 1;
    this.#reached = reached;
    if (firstLag !== null && lag >= firstLag && ++this.#seconds < PERIOD_SECONDS) return false;
    const wasFallingBehind = this.isFallingBehind;
    this.isFallingBehind =
      firstLag !== null && lag > firstLag && this.#stillSeconds < STOPPED_SECONDS;
    this.#firstLag = lag < LAG_ENTRIES_MIN ? null : lag;
    this.#seconds = 0;
    return this.isFallingBehind && !wasFallingBehind;
  }
}
