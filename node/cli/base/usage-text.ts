/** The flags and the text that `quorate ctl usage` and `quorate snapshot usage` share. */
import { age, columns, size } from "../../../src/base/columns.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { fitText } from "../../../src/base/terminal-text.ts";
import { fromPrintable } from "../../../src/reports/report.ts";
import type { UsageFigures, UsageReport } from "../../../src/reports/usage-report.ts";
import { ROWS_DEFAULT, ROWS_MAX } from "../../../src/reports/usage-tally.ts";
import type { UsageOptions } from "../../../src/reports/usage.ts";
import * as flag from "../../../src/process/flag.ts";

const LARGEST_SHOWN = 3;
/** A forecast beyond this says nothing. */
const FORECAST_MS_MAX = 1_000 * 86_400_000;

export const USAGE_FLAGS = {
  by: flag.choice(
    ["prefix", "resource", "namespace"],
    null,
    "prefix, or Kubernetes resource or namespace (default: resource if most keys are under /registry/)",
    { placeholder: "WHAT" },
  ),
  depth: flag.integer(null, "segments of the key, after PREFIX, that make a row (default: 1)", {
    min: 1,
  }),
  limit: flag.integer(ROWS_DEFAULT, "number of rows", { min: 1, max: ROWS_MAX }),
};

/** `prefix` may have the escapes that the rows show. */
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

const FIGURES: readonly (readonly [string, keyof UsageFigures, (figure: number) => string])[] = [
  ["KEYS", "keys", (keys) => keys.toLocaleString("en-US")],
  ["LIVE", "liveBytes", size],
  ["HISTORY", "historyBytes", size],
  ["GREW", "grewBytes", (bytes) => (bytes < 0 ? `-${size(-bytes)}` : size(bytes))],
  ["WRITES/s", "writesPerSecond", (rate) => rate.toFixed(1)],
  ["LARGEST", "largestBytes", size],
];

/** Leaves out the columns of which nothing is known. */
export function usageText(report: UsageReport, width: number | null): string {
  const { rows, other, total, largest } = report;
  const summary = `${fitText(sentences(report).join(" "), width)}\n`;
  if (rows.length === 0 && other === null) return `No keys found.\n${summary}`;
  const lines = [
    ...rows,
    ...(other === null ? [] : [{ ...other, name: "(other)" }]),
    { ...total, name: "(total)" },
  ];
  const known = FIGURES.filter(([, field]) => lines.some((line) => line[field] !== null));
  const table = columns(
    [report.by.toUpperCase(), ...known.map(([title]) => title)],
    lines.map((line) => [
      line.name,
      ...known.map(([, field, text]) => (line[field] === null ? "-" : text(line[field]))),
    ]),
    width,
  );
  const keys = largest.slice(0, LARGEST_SHOWN).map(({ key, bytes }) => [key.text, size(bytes)]);
  const values = keys.length === 0 ? [] : [columns(["LARGEST VALUES", "SIZE"], keys, width)];
  return [table, ...values, summary].join("\n");
}

function sentences(report: UsageReport): string[] {
  const { revision, ageMs, sinceUnixMs, space } = report;
  const ago = ageMs === null ? "" : ageMs < 2_000 ? " just now" : ` ${age(ageMs)} ago`;
  const said = [`Counted${ago} at revision ${revision}.`];
  if (sinceUnixMs !== null)
    said.push(`Growth is since ${age(Date.now() - sinceUnixMs)} ago${growerOf(report)}.`);
  if (space === null) return said;
  const { dbBytes, quotaUsedBytes, quotaBytes, fullInMs } = space;
  const takes = `The database takes ${size(quotaBytes === null ? dbBytes : quotaUsedBytes)}`;
  if (quotaBytes === null) return [...said, `${takes}.`];
  const isDue = fullInMs !== null && fullInMs > 0 && fullInMs < FORECAST_MS_MAX;
  const due = isDue ? `, and reaches it in ${age(fullInMs)} at this rate` : "";
  return [...said, `${takes} of its quota of ${size(quotaBytes)}${due}.`];
}

function growerOf({ rows, total }: UsageReport): string {
  const [top] = rows.toSorted((a, b) => (b.grewBytes ?? 0) - (a.grewBytes ?? 0));
  const [own, all] = [top?.grewBytes ?? 0, total.grewBytes ?? 0];
  if (top === undefined || own <= 0 || all <= 0) return "";
  return `: ${Math.min(100, Math.round((100 * own) / all))}% of it is ${top.name}`;
}
