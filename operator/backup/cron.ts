/**
 * Computes the times at which a QuorateBackupSchedule is due, in a time zone with its clock changes. The cron expression has five
 * fields, or is a shortcut such as `@daily`.
 */
import { Cron } from "croner";

/** Counting stops here, because a schedule may run each minute and have been suspended for months. */
const COUNT_MAX = 100;

/** All times are milliseconds since 1970. */
export class Schedule {
  readonly #cron: Cron;

  /** Throws an Error that says what is wrong with the expression or the time zone. */
  constructor(expression: string, timeZone: string) {
    const modeOption = expression.startsWith("@") ? {} : { mode: "5-part" as const };
    this.#cron = new Cron(expression, { timezone: timeZone, paused: true, ...modeOption });
    // The library rejects an unknown time zone only when it computes a time.
    this.next(0);
  }

  /** The first time after `from`; null if there is none, such as for 31 February. */
  next(from: number): number | null {
    return this.#cron.nextRun(new Date(from))?.getTime() ?? null;
  }

  /** The last time up to and including `end`; null if there is none. */
  last(end: number): number | null {
    return this.#cron.previousRuns(1, new Date(end + 1))[0]?.getTime() ?? null;
  }

  /**
   * The mean time between the three runs that follow the last one up to `end`; null if there are fewer. It includes the nights
   * and weekends of an uneven schedule, so that three intervals have passed only once three runs were missed.
   */
  intervalAfter(end: number): number | null {
    const from = this.last(end) ?? end;
    const third = this.#cron.nextRuns(3, new Date(from))[2];
    return third === undefined ? null : (third.getTime() - from) / 3;
  }

  /** Number of times after `from` up to and including `end`, at most 100. */
  count(from: number, end: number): number {
    let count = 0;
    let at = this.next(from);
    while (at !== null && at <= end && count < COUNT_MAX) {
      count++;
      at = this.next(at);
    }
    return count;
  }
}
