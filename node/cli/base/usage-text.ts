/** The flags and the text that `quorate ctl usage` and `quorate snapshot usage` share. */
import { age, columns, size } from "../../../src/base/columns.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { fitText } from "../../../src/base/terminal-text.ts";
import { fromPrintable } from "../../../src/reports/report.ts";
import {
  limitsWithoutRow,
  NEAR_FULL_MS,
  TREND_MS_MIN,
  type UsageFigures,
  type UsageReport,
  type UsageSpace,
} from "../../../src/reports/usage-report.ts";
import { ROWS_DEFAULT, ROWS_MAX } from "../../../src/reports/usage-tally.ts";
import type { UsageOptions } from "../../../src/reports/usage.ts";
import type { ShownLimit } from "../../../src/reports/writers-report.ts";
import * as flag from "../../../src/process/flag.ts";

const LARGEST_SHOWN = 3;
/** A forecast of when the quota is reached is not shown if it is further away than this, because it would be meaningless. */
const FORECAST_MS_MAX = 1_000 * 86_400_000;

export const USAGE_FLAGS = {
  by: flag.choice(
    ["prefix", "resource", "namespace"],
    null,
    "how to group keys: by prefix, or by Kubernetes resource or namespace (default: resource if most keys are under /registry/, otherwise prefix)",
    { placeholder: "WHAT" },
  ),
  depth: flag.integer(null, "number of key segments after PREFIX to group by (default: 1)", {
    min: 1,
  }),
  limit: flag.integer(ROWS_DEFAULT, "maximum number of rows", { min: 1, max: ROWS_MAX }),
};

/** Converts the flags to the options of a usage report. `prefix` may contain the escapes with which the report prints keys. */
export function usageOptions(
  { by, depth, limit }: flag.FlagValues<typeof USAGE_FLAGS>,
  prefix: string = "",
): UsageOptions {
  if (depth !== null && by !== null && by !== "prefix")
    throw new QuorateError(
      "configuration",
      `--depth is for prefixes: leave it out with --by=${by}`,
    );
  return { prefix: fromPrintable(prefix), by: by ?? undefined, depth: depth ?? undefined, limit };
}

/** The numeric columns of the table of sizes, each with its title, its field, and its formatter. */
const FIGURES: readonly (readonly [string, keyof UsageFigures, (figure: number) => string])[] = [
  ["KEYS", "keys", (keys) => keys.toLocaleString("en-US")],
  ["LIVE", "liveBytes", size],
  ["HISTORY", "historyBytes", size],
  ["GREW", "grewBytes", (bytes) => (bytes < 0 ? `-${size(-bytes)}` : size(bytes))],
  ["WRITES/s", "writesPerSecond", (rate) => rate.toFixed(1)],
  ["LARGEST", "largestBytes", size],
];

/**
 * Formats a usage report. `writers` is the table of the clients that write the most, or empty. A warning comes last, so that it
 * does not scroll out of the terminal.
 */
export function usageText(report: UsageReport, width: number | null, writers: string = ""): string {
  const { rows, other, largest } = report;
  const limitRows = limitsWithoutRow(report).map((limit) => [
    limit.prefix.text,
    size(limit.usedBytes),
    limitText(limit),
  ]);
  const largestRows = largest
    .slice(0, LARGEST_SHOWN)
    .map(({ key, bytes }) => [key.text, size(bytes)]);
  const details = [
    limitRows.length === 0 ? "" : columns(["LIMITED PREFIX", "LIVE", "LIMIT"], limitRows, width),
    largestRows.length === 0 ? "" : columns(["LARGEST VALUES", "SIZE"], largestRows, width),
    writers,
    ...[summarySentences(report).join(" "), warningOf(report)].map(
      (text) => text && `${fitText(text, width)}\n`,
    ),
  ]
    .filter((part) => part !== "")
    .join("\n");
  const isEmpty = rows.length === 0 && other === null;
  return `${isEmpty ? "No keys found." : sizesText(report, width)}\n${details}`;
}

/** Formats the table of sizes. A column is left out if none of its values is known. */
function sizesText({ by, rows, other, total }: UsageReport, width: number | null): string {
  const lines = [
    ...rows,
    ...(other === null ? [] : [{ ...other, name: "(other)", limit: null }]),
    { ...total, name: "(total)", limit: null },
  ];
  const known = FIGURES.filter(([, field]) => lines.some((line) => line[field] !== null));
  const hasLimits = rows.some(({ limit }) => limit !== null);
  return columns(
    [by.toUpperCase(), ...known.map(([title]) => title), ...(hasLimits ? ["LIMIT"] : [])],
    lines.map((line) => [
      line.name,
      ...known.map(([, field, text]) => (line[field] === null ? "-" : text(line[field]))),
      ...(hasLimits ? [line.limit === null ? "-" : limitText(line.limit)] : []),
    ]),
    width,
  );
}

function limitText({ usedBytes, limitBytes }: ShownLimit): string {
  const used =
    usedBytes >= limitBytes ? "reached" : `${Math.floor((100 * usedBytes) / limitBytes)}% used`;
  return `${size(limitBytes)} (${used})`;
}

function warningOf({ space }: UsageReport): string {
  if (space === null || !isNearlyFull(space)) return "";
  return `WARNING: The database reaches its quota in ${age(space.fullInMs ?? 0)} at the current rate. The cluster then rejects writes.`;
}

/**
 * Whether the store would soon reach its quota at the rate at which it is growing right now. `growthMs` is the period over which
 * the growth was measured, and only a short period shows the current rate. A forecast from a long or unknown period gets no
 * warning, and appears in the summary instead.
 */
function isNearlyFull({ fullInMs, growthMs }: UsageSpace): boolean {
  return (fullInMs ?? Infinity) < NEAR_FULL_MS && (growthMs ?? Infinity) < TREND_MS_MIN;
}

/** Returns the summary below the tables: when the keys were counted, what has grown, and how much of the quota is used. */
function summarySentences(report: UsageReport): string[] {
  const { revision, ageMs, sinceUnixMs, space } = report;
  const ago = agoText(ageMs);
  const sentences = [`Counted${ago} at revision ${revision}.`];
  if (sinceUnixMs !== null)
    sentences.push(
      `Growth is since ${age(Date.now() - sinceUnixMs)} ago${topGrowthClause(report)}.`,
    );
  if (space === null) return sentences;
  const { dbBytes, quotaUsedBytes, quotaBytes, fullInMs, growthMs } = space;
  const sizeClause = `The database takes ${size(quotaBytes === null ? dbBytes : quotaUsedBytes)}`;
  if (quotaBytes === null) return [...sentences, `${sizeClause}.`];
  const hasForecast = fullInMs !== null && fullInMs > 0 && fullInMs < FORECAST_MS_MAX;
  const rate = growthMs === null ? "this rate" : `the rate of the last ${age(growthMs)}`;
  // If the quota is nearly full, the warning has the forecast.
  const forecast =
    hasForecast && !isNearlyFull(space) ? `, and reaches it in ${age(fullInMs)} at ${rate}` : "";
  return [...sentences, `${sizeClause} of its quota of ${size(quotaBytes)}${forecast}.`];
}

function agoText(ageMs: UsageReport["ageMs"]): string {
  if (ageMs === null) return "";
  return ageMs < 2_000 ? " just now" : ` ${age(ageMs)} ago`;
}

/** Returns a clause that names the row that grew the most, with its share of the growth. It is empty if nothing grew. */
function topGrowthClause({ rows, total }: UsageReport): string {
  const [top] = rows.toSorted((a, b) => (b.grewBytes ?? 0) - (a.grewBytes ?? 0));
  const [topBytes, totalBytes] = [top?.grewBytes ?? 0, total.grewBytes ?? 0];
  if (top === undefined || topBytes <= 0 || totalBytes <= 0) return "";
  return `: ${Math.min(100, Math.round((100 * topBytes) / totalBytes))}% of it is ${top.name}`;
}
