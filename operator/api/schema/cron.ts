/**
 * Declares the pattern and the CEL rules with which the API server validates cron expressions in custom resources.
 * operator/backup/cron.ts must be able to parse every expression that they accept, and to find its next time. The tests in
 * test/conformance/operator check this with many examples.
 */
import type { Pattern, Rule } from "./node.ts";
import { celString } from "./shared.ts";

const MONTHS = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
const DAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/**
 * Returns the regular expression for one field of a cron expression, which is a list of values, ranges, and steps. `numbers`
 * matches the field's values, and `steps` matches what may follow a slash. The ends of a range are both numbers or both names.
 */
function fieldRegex(numbers: string, steps: string, names?: readonly string[]): string {
  const step = `(/(${steps}))?`;
  const range = (value: string): string => `(${value})(-(${value})${step})?`;
  const parts = [
    `\\*${step}`,
    range(numbers),
    ...(names === undefined ? [] : [range(names.join("|"))]),
  ];
  const part = `(${parts.join("|")})`;
  return `${part}(,${part})*`;
}

/** Minute, hour, day of month, month, and day of week. */
const FIELDS = [
  fieldRegex("[0-5]?[0-9]", "[1-9]|[1-5][0-9]"),
  fieldRegex("[01]?[0-9]|2[0-3]", "[1-9]|1[0-9]|2[0-3]"),
  fieldRegex("0?[1-9]|[12][0-9]|3[01]", "[1-9]|[12][0-9]|3[01]"),
  fieldRegex("0?[1-9]|1[0-2]", "[1-9]|1[0-2]", MONTHS),
  fieldRegex("[0-7]", "[1-7]", DAYS),
];

export const CRON: Pattern = {
  regex: `^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|${FIELDS.join(" +")})$`,
  says:
    'must be five fields (minute, hour, day of month, month, day of week) such as "0 */6 * * *", or @hourly, @daily, @weekly, @monthly, ' +
    "@yearly; the time zone is spec.timeZone",
};

/**
 * Returns a regular expression for the numbers below `end`, with or without a leading zero. For 34, it has three parts, which
 * match 0 to 9, 10 to 29, and 30 to 33.
 */
function numbersBelow(end: number): string {
  const tens = Math.floor(end / 10);
  const units = end % 10;
  const parts = [
    tens === 0 ? `0?[0-${units - 1}]` : "0?[0-9]",
    ...(tens > 1 ? [`[1-${tens - 1}][0-9]`] : []),
    ...(tens > 0 && units > 0 ? [`${tens}[0-${units - 1}]`] : []),
  ];
  return parts.length === 1 ? parts.join("") : `(${parts.join("|")})`;
}

/**
 * Returns a regular expression for ranges that end before they begin, such as 18-8 or FRI-MON. It lists all such ranges, because
 * parsing a range in CEL would exceed the API server's cost limit.
 */
function backwardRanges(): string {
  // Pairs each number from 1 to 59, the highest minute, with the numbers below it, as in 18-(0?[0-9]|1[0-7]).
  const numbers = Array.from({ length: 59 }, (_, at) => {
    const from = at + 1;
    return `${from < 10 ? "0?" : ""}${from}-${numbersBelow(from)}`;
  });
  // Pairs each name with the names before it, as in MAR-(JAN|FEB).
  const named = [MONTHS, DAYS].flatMap((names) =>
    names.slice(1).map((name, at) => `${name}-(${names.slice(0, at + 1).join("|")})`),
  );
  return `(^|[ ,])(${[...numbers, ...named].join("|")})([ ,/]|$)`;
}

const SHORT_MONTHS = "0?4|0?6|0?9|11|APR|JUN|SEP|NOV";
const FEBRUARY = "0?2|FEB";

/** Returns a regular expression for schedules that never run, because they name only dates such as February 30 or April 31. */
function impossibleDates(): string {
  // Matches the fields for the day of month and the month if they list nothing but these values.
  const onlyDates = (days: string, months: string): string =>
    `${days}(,${days})* +(${months})(,(${months}))*`;
  const dates = [onlyDates("3[01]", FEBRUARY), onlyDates("31", `${FEBRUARY}|${SHORT_MONTHS}`)];
  // The day of week must be `*`. With any other value, cron also runs on those days of the week, whatever the date.
  return `^[^ ]+ +[^ ]+ +(${dates.join("|")}) +\\*$`;
}

export const CRON_RULES: readonly Rule[] = [
  {
    rule: `!self.matches(${celString(backwardRanges())})`,
    message:
      "a range must not end before it begins: write two, such as FRI-SAT,SUN-MON, or 18-23,0-8 for hours",
  },
  {
    rule: `!self.matches(${celString(impossibleDates())})`,
    message: "there is no such day in that month: use an earlier day",
  },
];
