/** Keeps small changes out of the status, because each write of the status starts another reconcile. */
import { isSameJson } from "../../base/json.ts";

const SECONDS = 60;

/** Names the fields of a status that change even while nothing notable happens: a time, an age in seconds, and a counter. */
export interface Progress<T> {
  readonly time: keyof T;
  readonly seconds: keyof T;
  readonly counter: keyof T;
}

/**
 * Whether `next` differs from `before` only in the `Progress` fields, and by less than a minute. The old status can then stay.
 */
export function hasOnlySmallProgress<T extends object>(
  before: T | undefined,
  next: T,
  { time, seconds, counter }: Progress<T>,
): before is T {
  if (before === undefined) return false;
  const passed = (Date.parse(String(next[time])) - Date.parse(String(before[time]))) / 1000;
  const older = Number(next[seconds] ?? 0) - Number(before[seconds] ?? 0);
  // `passed` is NaN if a status has no time. Then both must lack it.
  const isSoon = Number.isNaN(passed)
    ? next[time] === before[time]
    : Math.abs(passed) < SECONDS && Math.abs(older) < SECONDS;
  const moving = { [time]: null, [seconds]: null, [counter]: null };
  return isSoon && isSameJson({ ...next, ...moving }, { ...before, ...moving });
}
