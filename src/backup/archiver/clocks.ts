/**
 * Decides whether to trust the time that a member reports for its log entries, which a restore to a point in time relies on. Any
 * one clock may be wrong, so the clock of the archiver or that of the object store must agree with the member's.
 *
 * `unixMs` is the time of a wall clock. All other points in time are from the archiver's monotonic clock, which never jumps.
 */
import type { Time } from "../../process/time.ts";

/** Clocks that differ by no more than this agree. */
export const SKEW_MS_MAX = 10_000;
/** A clock that gains or loses more than this between two readings has jumped. */
const DRIFT_MS_MAX = SKEW_MS_MAX / 2;
/**
 * After a clock has jumped, its new time is trusted only once this much time has passed, because the jump may be a mistake that
 * is soon corrected. Times in an archive never go back, so one time that is an hour ahead would spoil those of the next hour.
 */
export const SETTLE_MS = 300_000;
/** How often the clock of the object store is read. */
const STORE_READ_INTERVAL_MS = 60_000;
/**
 * An upload that takes longer than this tells little about the object store's clock, since the object store may note any moment
 * of it.
 */
const UPLOAD_MS_MAX = 3_000;

/** Follows a wall clock, but ignores a jump until it has lasted for `SETTLE_MS`. */
class SteadyClock {
  /** What the clock shows at the monotonic time 0; null before it was read. */
  #offsetMs: number | null = null;
  /** Since when the clock has disagreed with `#offsetMs`; null if it agrees. */
  #jumpedAtMs: number | null = null;

  get wasRead(): boolean {
    return this.#offsetMs !== null;
  }

  onRead(unixMs: number, atMs: number): void {
    const offsetMs = unixMs - atMs;
    const hasJumped = this.#offsetMs !== null && Math.abs(offsetMs - this.#offsetMs) > DRIFT_MS_MAX;
    if (hasJumped) {
      this.#jumpedAtMs ??= atMs;
      if (atMs - this.#jumpedAtMs < SETTLE_MS) return;
    }
    this.#offsetMs = offsetMs;
    this.#jumpedAtMs = null;
  }

  /** Returns what the clock shows at the monotonic time `atMs`, or null if the clock was never read. */
  at(atMs: number): number | null {
    return this.#offsetMs === null ? null : Math.floor(this.#offsetMs + atMs);
  }

  /** Whether the clock showed about `unixMs` between the monotonic times `fromMs` and `toMs`. False if it was never read. */
  agrees(unixMs: number, fromMs: number, toMs: number): boolean {
    if (this.#offsetMs === null) return false;
    const atMs = unixMs - this.#offsetMs;
    return fromMs - SKEW_MS_MAX <= atMs && atMs <= toMs + SKEW_MS_MAX;
  }
}

export class Clocks {
  readonly #time: Pick<Time, "now" | "wall">;
  /** The archiver's own wall clock. */
  readonly #own = new SteadyClock();
  /** The object store's clock, as the modification times of uploaded objects show it. */
  readonly #store = new SteadyClock();
  #storeReadAtMs = Number.NEGATIVE_INFINITY;

  constructor(time: Pick<Time, "now" | "wall">) {
    this.#time = time;
    this.#own.onRead(time.wall(), time.now());
  }

  /** Whether an upload has revealed the object store's clock yet. */
  get knowsStore(): boolean {
    return this.#store.wasRead;
  }

  /**
   * Whether the archiver's or the object store's clock confirms the time `unixMs` that a member has reported. The member read its
   * clock at some moment between `sinceMs` and now, so any time in that span is accepted, give or take `SKEW_MS_MAX`.
   */
  confirms(unixMs: number, sinceMs: number): boolean {
    const nowMs = this.#time.now();
    this.#own.onRead(this.#time.wall(), nowMs);
    return [this.#own, this.#store].some((clock) => clock.agrees(unixMs, sinceMs, nowMs));
  }

  /**
   * Converts a monotonic time to wall time without asking a member. Returns null unless the clocks of the archiver and the object
   * store agree.
   */
  agreedAt(atMs: number): number | null {
    this.#own.onRead(this.#time.wall(), this.#time.now());
    const unixMs = this.#own.at(atMs);
    return unixMs !== null && this.#store.agrees(unixMs, atMs, atMs) ? unixMs : null;
  }

  /**
   * Runs an upload, and uses it to read the object store's clock if a reading is due and the upload was quick. `readModifiedMs`
   * asks the object store for the modification time of the new object.
   */
  async observeUpload(
    upload: () => Promise<void>,
    readModifiedMs: () => Promise<number | null>,
  ): Promise<void> {
    const beganMs = this.#time.now();
    await upload();
    const endedMs = this.#time.now();
    const wasSlow = endedMs - beganMs > UPLOAD_MS_MAX;
    const wasReadRecently = endedMs - this.#storeReadAtMs < STORE_READ_INTERVAL_MS;
    if (wasSlow || wasReadRecently) return;
    this.#storeReadAtMs = endedMs;
    const unixMs = await readModifiedMs();
    if (unixMs !== null) this.#store.onRead(unixMs, endedMs);
  }
}
