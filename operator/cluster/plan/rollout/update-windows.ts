/**
 * Evaluates `spec.update.windows`, the weekly times at which the operator may restart pods to apply a change. Examples are
 * "Sat 02:00-05:00", "Mon-Fri 22:00-24:00", and "* 03:00-04:00".
 */
import { isTimeZone } from "../../../api/time-zone.ts";

const DAYS: readonly string[] = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const MINUTES_A_DAY = 1_440;

interface LocalTime {
  /** 0 is Sunday. */
  readonly day: number;
  /** Minutes since midnight. */
  readonly minute: number;
}

/**
 * Whether a rollout is allowed at `now`, as it always is without windows. A window whose end is not after its start continues
 * into the next day: "Sat 22:00-02:00" ends on Sunday. With an unknown time zone no window opens, and the status says so.
 */
export function isWindowOpen(windows: readonly string[], timeZone: string, now: number): boolean {
  if (windows.length === 0) return true;
  if (!isTimeZone(timeZone)) return false;
  const local = localTime(now, timeZone);
  return windows.some((window) => contains(window, local));
}

function contains(window: string, { day, minute }: LocalTime): boolean {
  const [, days = "", fromHour, fromMinute, endHour, endMinute] =
    /^(\S+) (\d\d):(\d\d)-(\d\d):(\d\d)$/.exec(window) ?? [];
  const from = Number(fromHour) * 60 + Number(fromMinute);
  const end = Number(endHour) * 60 + Number(endMinute);
  if (from < end) return includesDay(days, day) && minute >= from && minute < end;
  const yesterday = (day + 6) % 7;
  const hasOpenedToday = includesDay(days, day) && minute >= from;
  return hasOpenedToday || (includesDay(days, yesterday) && minute < end);
}

/** `days` is "*", one day, or a range that includes both ends. A range may wrap around the end of the week, as "Fri-Mon" does. */
function includesDay(days: string, day: number): boolean {
  if (days === "*") return true;
  const [firstName = "", lastName = firstName] = days.split("-");
  const [first, last] = [DAYS.indexOf(firstName), DAYS.indexOf(lastName)];
  if (first < 0 || last < 0) return false;
  return first <= last ? day >= first && day <= last : day >= first || day <= last;
}

function localTime(now: number, timeZone: string): LocalTime {
  const parts = new Intl.DateTimeFormat("en-US", {
    timeZone,
    weekday: "short",
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
  }).formatToParts(now);
  const part = (type: string): string => parts.find((each) => each.type === type)?.value ?? "";
  const minute = (Number(part("hour")) * 60 + Number(part("minute"))) % MINUTES_A_DAY;
  return { day: DAYS.indexOf(part("weekday")), minute };
}
