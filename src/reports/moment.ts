/** Parses flags that name a time in the past, such as `--since=90m` or `--at=10:14:58`. */
import { QuorateError } from "../base/errors.ts";
import { parseTime } from "../base/time-text.ts";
import { parseDuration } from "../process/duration.ts";

const DAY_MS = 86_400_000;
const DAYS = /^(\d+)d$/;
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/;

/**
 * Returns the time that `text` names, in milliseconds since 1970. `text` is a duration before `nowMs` (`90m`, `7d`), a local time
 * of day (`03:12`, its most recent occurrence), or a time of RFC 3339. `name` is the flag, for the "configuration" error.
 */
export function parseMoment(name: string, text: string, nowMs: number): number {
  const days = DAYS.exec(text)?.[1];
  const agoMs = days === undefined ? parseDuration(text) : Number(days) * DAY_MS;
  if (agoMs !== null) return Math.max(0, Math.floor(nowMs - Math.abs(agoMs)));
  const [, hours, minutes, seconds = "0"] = TIME_OF_DAY.exec(text) ?? [];
  if (/^\d{4}-/.test(text)) return parseTime(name, text);
  if (hours === undefined) {
    const examples = "write it as 90m, 7d, 03:12, or 2026-12-19T10:14:59Z";
    throw new QuorateError("configuration", `${name}=${text} is not a time: ${examples}`);
  }
  const day = new Date(nowMs);
  const thatDay = (): number => day.setHours(Number(hours), Number(minutes), Number(seconds), 0);
  if (thatDay() > nowMs) day.setDate(day.getDate() - 1);
  return thatDay();
}
