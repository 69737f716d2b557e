/** The table that `npm run bench -- heavy --write` puts into docs/performance.md. */
import { toTable } from "./figures.ts";
import { LOADS, type Outcomes } from "./heavy-rows.ts";
import type { Outcome } from "./heavy-trial.ts";
import { ratioCell, withBlocks } from "./page-blocks.ts";

interface Row {
  readonly load: string;
  readonly a: Outcome;
  /** Absent if etcd's trial has failed. */
  readonly b: Outcome | undefined;
}

/** Throws unless `all` has Quorate's figures for every load. */
export function withHeavyFigures(page: string, all: Readonly<Record<string, Outcomes>>): string {
  const rows = Object.keys(LOADS).map((load): Row => {
    const { a, b } = all[load] ?? {};
    if (a === undefined)
      throw new Error(`the pages need the figures of Quorate for the load ${load}`);
    return { load, a, b };
  });
  return withBlocks(page, "heavy", { table: table(rows) });
}

function table(rows: readonly Row[]): string {
  const heads = [
    "the heavy tenant",
    "bad requests, %",
    "p99, ms",
    "new instance, s",
    "leases lost",
    "heavy tenant's rate, ratio",
  ];
  return toTable(
    heads,
    rows.map(({ load, a, b }) => {
      const both = (figure: keyof Outcome, digits: number = 0): string =>
        `${a[figure].toFixed(digits)} / ${b?.[figure].toFixed(digits) ?? "-"}`;
      const cells = [
        both("badPercent"),
        both("p99Ms"),
        both("newcomerSeconds", 1),
        both("leasesLost"),
      ];
      return [LOADS[load] ?? load, ...cells, b === undefined ? "-" : ratioOf(a, b)];
    }),
  );
}

function ratioOf(a: Outcome, b: Outcome): string {
  return b.perSecond > 0 ? ratioCell(a.perSecond / b.perSecond) : "etcd completes none";
}
