/** Formats numbers, times, and messages for the pages of the console. */
import { size } from "../../../../src/base/columns.ts";

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const THREE_DIGITS = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});
const CLOCK = new Intl.DateTimeFormat("en-US", { timeStyle: "medium", hourCycle: "h23" });
const DAY = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric" });

/** Shown in place of a missing value. */
export const NONE = "–";

export function count(value: number): string {
  return WHOLE.format(value);
}

/** "1 key", "2,000 keys". */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** At most three significant digits and two decimals, such as "12.3K" or "0.05". */
export function rough(value: number): string {
  return THREE_DIGITS.format(Math.round(value * 100) / 100);
}

export function bytes(value: number): string {
  return `${value < 0 ? "−" : ""}${size(Math.round(Math.abs(value)))}`;
}

/** Formats a share of 1: 0.423 is "42%", 0.0423 is "4.2%", and 0.04 is "4%". */
export function percent(share: number): string {
  if (share > 0 && share < 0.001) return "<0.1%";
  const decimals = share < 0.1 ? 1 : 0;
  return `${Number((share * 100).toFixed(decimals))}%`;
}

export function clock(unixMs: number): string {
  return CLOCK.format(unixMs);
}

/** The local time, with the day unless that is today. */
export function moment(unixMs: number): string {
  const isToday = new Date(unixMs).toDateString() === new Date().toDateString();
  return isToday ? clock(unixMs) : `${DAY.format(unixMs)}, ${clock(unixMs)}`;
}

/**
 * Turns an error message into a sentence. Capitalizes the first word if it has only lowercase letters, and adds a missing period.
 */
export function sentence(text: string): string {
  return text
    .replace(/^\p{Ll}(?=\p{Ll}* )/u, (first) => first.toUpperCase())
    .replace(/(?<![.!?])$/, ".");
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
