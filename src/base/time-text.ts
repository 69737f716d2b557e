/** Formats and reads times and durations as people write them. */
import { QuorateError } from "./errors.ts";

/** Seconds may be left out, and the offset may lack its colon, as `date +%z` prints it. */
const TIME =
  /^(\d{4}-\d\d-\d\d)(?:[Tt]| +)(\d\d:\d\d)(:\d\d)?(\.\d+)?(?: ?([Zz]|UTC)| ?([+-]\d\d):?(\d\d))?$/;

/**
 * Reads a time of RFC 3339, such as `2026-12-19T10:14:59Z` or `2026-12-19 11:14:59+01:00`, as milliseconds since 1970. `name` is
 * the flag or field, for the "configuration" error that says how to write it.
 */
export function parseTime(name: string, text: string): number {
  const [
    ,
    date = "",
    hourAndMinute = "",
    seconds = ":00",
    fraction = "",
    utc,
    offsetHours,
    offsetMinutes = "00",
  ] = TIME.exec(text.trim()) ?? [];
  const example =
    "write it as 2026-12-19T10:14:59Z, or with another offset as 2026-12-19T11:14:59+01:00";
  const isWellFormed = date !== "" && isCalendarDay(date);
  if (isWellFormed && utc === undefined && offsetHours === undefined)
    throw new QuorateError("configuration", `${name}=${text} has no time zone: ${example}`);
  const offset = offsetHours === undefined ? "Z" : `${offsetHours}:${offsetMinutes}`;
  const unixMs = isWellFormed
    ? Date.parse(`${date}T${hourAndMinute}${seconds}${fraction}${offset}`)
    : Number.NaN;
  if (Number.isNaN(unixMs))
    throw new QuorateError("configuration", `${name}=${text} is not a time: ${example}`);
  return unixMs;
}

/** Formats the time in UTC, without fractions of a second. The texts sort in the order of their times. */
export function timeText(unixMs: number): string {
  return `${new Date(unixMs).toISOString().slice(0, 19)}Z`;
}

/** Like `timeText`, by the local clock and without a zone. */
export function localTimeText(unixMs: number): string {
  return timeText(unixMs - new Date(unixMs).getTimezoneOffset() * 60_000).slice(0, -1);
}

/** As Go's `time.Duration` prints it, such as `3.8ms` or `1h2m3.5s`. */
export function durationText(ms: number): string {
  if (ms < 0) return `-${durationText(-ms)}`;
  const ns = Math.round(ms * 1e6);
  const withoutTrailingZeros = (value: number, digits: number): string =>
    value.toFixed(digits).replace(/\.?0+$/, "");
  if (ns === 0) return "0s";
  if (ns < 1e3) return `${ns}ns`;
  if (ns < 1e6) return `${withoutTrailingZeros(ns / 1e3, 3)}µs`;
  if (ns < 1e9) return `${withoutTrailingZeros(ns / 1e6, 6)}ms`;
  const hours = Math.floor(ns / 3.6e12);
  const minutes = Math.floor(ns / 6e10) % 60;
  const seconds = `${withoutTrailingZeros((ns % 6e10) / 1e9, 9)}s`;
  if (hours > 0) return `${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${minutes}m${seconds}` : seconds;
}

/**
 * Each entry has the shortest duration that uses the unit, the length of the unit, and its name. Durations are in ms. For
 * example, hours are used from 2 h on. Whole seconds are used from 9.95 s on, which would otherwise round to 10.0 s.
 */
const UNITS = [
  [172_800_000, 86_400_000, "days"],
  [7_200_000, 3_600_000, "h"],
  [120_000, 60_000, "min"],
  [9_950, 1_000, "s"],
] as const;

/** A measured duration, rounded for people to read: "0.25 ms", "38 ms", "1.9 s", or "3 days". Never negative. */
export function span(ms: number): string {
  const [, unitMs, unit] = UNITS.find(([fromMs]) => ms >= fromMs) ?? [];
  if (unitMs !== undefined) return `${Math.round(ms / unitMs)} ${unit}`;
  // From 999.5 ms on, the text would otherwise be "1000 ms".
  if (ms >= 999.5) return `${Math.round(ms / 100) / 10} s`;
  const decimals = ms < 1 ? 2 : ms < 10 ? 1 : 0;
  return `${Number(Math.max(0, ms).toFixed(decimals))} ms`;
}

/** Whether the date exists. `Date.parse` alone would accept the 30th of February as a day of March. */
function isCalendarDay(date: string): boolean {
  const parsed = new Date(`${date}T00:00:00Z`);
  return !Number.isNaN(parsed.getTime()) && parsed.toISOString().startsWith(date);
}
