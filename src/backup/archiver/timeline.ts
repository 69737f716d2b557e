/**
 * Turns the times that members report into the marks of an archive. A mark says that an entry was the cluster's last one at a
 * certain time. Between two marks, a restore assumes that nothing was written until shortly before the second mark. Where that
 * assumption may be wrong, the archive gets an untimed mark, whose `unixMs` only keeps the marks in order.
 *
 * A time is confirmed if a clock other than the member's agrees with it. Each mark is normally at least 1 ms later than the one
 * before, because a restore takes equal times as a sign that a clock went back.
 */
import { MARK_DELAY_MS_MAX } from "../../api/log-marks.ts";
import type { Mark } from "../../archive/segment.ts";
import type { LogMark } from "../../client/client.ts";
import { SETTLE_MS } from "./clocks.ts";

/** Two members' marks for the same moment can differ by this much. A mark that goes back by no more counts as simultaneous. */
const BACK_MS_MAX = 1_000;
/** A mark is late if it covers entries that got no mark of their own and that existed more than this long before it. */
const MISSED_AGE_MS_MAX = MARK_DELAY_MS_MAX / 2;

export class Timeline {
  /** The last mark; null if there is none yet. */
  #last: Mark | null;
  /** The latest time at which no entry had followed the last mark; 0 if none is known. */
  #idleMs = 0;
  /** The earliest time that `onMissed` has reported since the last mark; null if it has reported none. */
  #missedMs: number | null = null;
  /** Since when, by the monotonic clock, confirmed times have been earlier than the last mark; null if they are not. */
  #behindAtMs: number | null = null;

  constructor(last: Mark | null) {
    this.#last = last;
  }

  get last(): Mark | null {
    return this.#last;
  }

  /**
   * Whether confirmed times have been earlier than the last mark for `SETTLE_MS`. The last mark is then in the future, and a new
   * timeline has to begin.
   */
  isAhead(nowMs: number): boolean {
    return this.#behindAtMs !== null && nowMs - this.#behindAtMs >= SETTLE_MS;
  }

  /**
   * Notes that some entries after the last mark cannot get a mark of their own. They existed at `unixMs`, which is 0 if unknown.
   */
  onMissed(unixMs: number): void {
    this.#missedMs = Math.min(this.#missedMs ?? unixMs, unixMs);
  }

  /** Notes that `index` was still the cluster's last entry at `unixMs`, a time that another clock has confirmed. */
  onIdle(index: number, unixMs: number, nowMs: number): void {
    if (index === this.#last?.index && !this.#isBehind(unixMs, nowMs)) this.#idleMs = unixMs;
  }

  /** A mark that says until when no entry followed the last mark; null if it would add nothing to the last mark. */
  get idleMark(): Mark | null {
    if (this.#last === null || this.#idleMs <= this.#last.unixMs) return null;
    const { index, revision } = this.#last;
    return { index, revision, unixMs: this.#idleMs };
  }

  /** Ends an idle period. Returns the marks to store before the next entry. */
  endPause(): readonly Mark[] {
    const idle = this.idleMark;
    return idle === null ? [] : [this.#add(idle)];
  }

  /** Returns the marks to store for a mark that a member has sent. `isConfirmed` says that another clock agrees with its time. */
  accept(told: LogMark, isConfirmed: boolean, nowMs: number): readonly Mark[] {
    const { index, revision, unixMs } = told;
    const lastMs = this.#last?.unixMs ?? 0;
    // A mark is late if its entries may be much older than its time. Missed entries of unknown time (0) always make it late.
    const missedAgeMs = unixMs - (this.#missedMs ?? unixMs);
    const isLate = told.isLate || missedAgeMs > MISSED_AGE_MS_MAX;
    this.#missedMs = null;
    const addUntimed = (ms: number): Mark =>
      this.#add({ index, revision, unixMs: ms, isUntimed: true });
    const addTimed = (earliestMs: number): Mark =>
      this.#add({ index, revision, unixMs: Math.max(unixMs, earliestMs) });
    if (!isConfirmed) return [addUntimed(lastMs + 1)];
    // The clock has gone back. Repeating the last time tells a restore that the earlier mark may be wrong as well.
    if (this.#isBehind(unixMs, nowMs)) return [addUntimed(lastMs)];
    if (!isLate) return [addTimed(lastMs + 1)];
    // A late mark becomes two marks. The untimed one says that it is unknown when the entries were written, and the timed one
    // says that they existed at `unixMs`.
    return [addUntimed(Math.max(unixMs - 1, lastMs + 1)), addTimed(lastMs + 2)];
  }

  /** Whether a confirmed time is clearly earlier than the last mark. Also tracks since when that has been so, for `isAhead`. */
  #isBehind(unixMs: number, nowMs: number): boolean {
    const isBehind = unixMs < (this.#last?.unixMs ?? 0) - BACK_MS_MAX;
    this.#behindAtMs = isBehind ? (this.#behindAtMs ?? nowMs) : null;
    return isBehind;
  }

  #add(mark: Mark): Mark {
    this.#last = mark;
    return mark;
  }
}
