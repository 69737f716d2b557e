/** The figures that `npm run bench -- --write` puts into docs/performance.md and the README. */
import { DAY, DAY_FIGURES, PHASES } from "./bars.ts";
import { type Figures, shorten, toTable } from "./figures.ts";
import { ratioCell, withBlocks } from "./page-blocks.ts";

export const DEFAULT_TABLES = ["day", "three", "one", "plain"] as const;
export type Run = Readonly<Record<(typeof DEFAULT_TABLES)[number], Figures>>;

/** `source` names the rounds and the machine. */
export function withFigures(page: string, run: Run, source: string): string {
  return withBlocks(page, "bench", {
    source,
    day: dayTable(run.day),
    throughput: throughputTable(run),
    headline: headline(run.three),
  });
}

function dayTable(day: Figures): string {
  const columns = Object.values(DAY_FIGURES);
  const cell = (row: string): string => day.mediansOf(row).map(shorten).filter(Boolean).join(" / ");
  const rows = Object.values(DAY).map(({ title }) => [
    title,
    ...columns.map((column) => cell(`${title}: ${column}`)),
  ]);
  return toTable(["load", ...columns], rows);
}

function throughputTable({ three, one, plain }: Run): string {
  const heads = [
    "three members: Quorate",
    "etcd",
    "ratio",
    "one member: ratio",
    "without TLS: ratio",
  ];
  const rows = [...new Set([...three.rows, ...plain.rows])].map((row) => [
    row,
    ...three.mediansOf(row),
    ...[three, one, plain].map((figures) => ratioCell(figures.ratioOf(row))),
  ]);
  return toTable(["keys or events per second", ...heads], rows);
}

function headline(three: Figures): string {
  const times = three.ratioOf(PHASES["update"].row).toFixed(1);
  return `  Three members on two cores serve ${times} times as many updates as etcd.`;
}
