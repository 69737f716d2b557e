/** The figures that `npm run bench -- heavy --write` puts into docs/performance.md and the README. */
import { assertDefined } from "../../src/base/assert.ts";
import { toTable } from "./figures.ts";
import { DELETES, LOADS, type Outcomes } from "./heavy-rows.ts";
import type { Outcome } from "./heavy-trial.ts";
import { withBlocks } from "./page-blocks.ts";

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
  return withBlocks(page, "heavy", { table: table(rows), headline: headline(rows) });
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
  return b.perSecond > 0 ? (a.perSecond / b.perSecond).toFixed(2) : "etcd completes none";
}

function headline(rows: readonly Row[]): string {
  const steady = rows.filter(({ load }) => !DELETES.has(load));
  const badMax = (side: "a" | "b"): number =>
    Math.ceil(Math.max(...steady.map((row) => row[side]?.badPercent ?? 0)));
  const lost = (side: "a" | "b"): number =>
    rows.reduce((sum, row) => sum + (row[side]?.leasesLost ?? 0), 0);
  const { load, a } = assertDefined(
    rows.toSorted((x, y) => y.a.p99Ms - x.a.p99Ms)[0],
    "there are loads",
  );
  return `  Beside each of ${steady.length} heavy loads other than large deletes, at most ${badMax("a")}% of another tenant's requests fail or take over 250 ms. With etcd, up to ${badMax("b")}% do.
  That tenant lost ${lost("a")} leases in all, and ${lost("b")} with etcd. The worst case is "${LOADS[load]}", which delays its requests by ${(a.p99Ms / 1000).toFixed(1)} s.`;
}
