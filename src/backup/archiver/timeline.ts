/**
 * Turns the times that members report into the marks of an archive. Between two marks, a restore assumes that nothing was written
 * until shortly before the second mark. Where that is not known, the archive gets a mark without a time.
 */
import { MARK_DELAY_MS_MAX } from "../../api/log-marks.ts";
import type { Mark } from "../../archive/segment.ts";
import type { LogMark } from "../../client/client.ts";
import { SETTLE_MS } from "./clocks.ts";

/** The marks of two members for the same moment differ by this much. A mark that is earlier by no more counts as simultaneous. */
const BACK_MS_MAX = 1_000;

export class Timeline {
  /** Null if there is none yet. */
  #last: Mark | null;
  /** Until when nothing followed the last mark. */
  #idleMs = 0;
  /** The earliest time of entries after the last mark whose own mark cannot be stored; null if there are none. */
  #missedMs: number | null = null;
  /** Since when, by the monotonic clock, confirmed times are earlier than the last mark; null if they are not. */
  #behindAtMs: number | null = null;

  constructor(last: Mark | null) {
    this.#last = last;
  }

  get last(): Mark | null {
    return this.#last;
  }

  /** Whether the last mark is in the future, by clocks that have agreed on that for long. A new timeline has to begin then. */
  isAhead(nowMs: number): boolean {
    return this.#behindAtMs !== null && nowMs - this.#behindAtMs >= SETTLE_MS;
  }

  /** Entries after the last mark were there at this time, or at an unknown one (0), and get no mark of their own. */
  onMissed(unixMs: number): void {
    this.#missedMs = Math.min(this.#missedMs ?? unixMs, unixMs);
  }

  /** At this time, which is confirmed, the cluster had nothing after the entry. */
  onIdle(index: number, unixMs: number, nowMs: number): void {
    if (index === this.#last?.index && !this.#isBehind(unixMs, nowMs)) this.#idleMs = unixMs;
  }

  /** Says until when nothing followed the last mark; null if that tells nothing new. */
  get idleMark(): Mark | null {
    if (this.#last === null || this.#idleMs <= this.#last.unixMs) return null;
    const { index, revision } = this.#last;
    return { index, revision, unixMs: this.#idleMs };
  }

  /** The marks to store before the entry that follows the last mark. */
  endPause(): readonly Mark[] {
    const idle = this.idleMark;
    return idle === null ? [] : [this.#add(idle)];
  }

  /** The marks to store for one of a member. `isConfirmed`: another clock agrees with its time. */
  accept(told: LogMark, isConfirmed: boolean, nowMs: number): readonly Mark[] {
    const { index, revision, unixMs } = told;
    const lastMs = this.#last?.unixMs ?? 0;
    const isLate = told.isLate || unixMs - (this.#missedMs ?? unixMs) > MARK_DELAY_MS_MAX / 2;
    this.#missedMs = null;
    const untimed = (ms: number): Mark =>
      this.#add({ index, revision, unixMs: ms, isUntimed: true });
    const timed = (ms: number): Mark =>
      this.#add({ index, revision, unixMs: Math.max(unixMs, ms) });
    if (!isConfirmed) return [untimed(lastMs + 1)];
    // The same time twice tells a restore that the earlier mark may be wrong as well.
    if (this.#isBehind(unixMs, nowMs)) return [untimed(lastMs)];
    return isLate
      ? [untimed(Math.max(unixMs - 1, lastMs + 1)), timed(lastMs + 2)]
      : [timed(lastMs + 1)];
  }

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
