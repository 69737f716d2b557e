/** Finds the worst rows in the text of docs/performance.md, because separate runs write its tables. */
import { assertDefined } from "../../src/base/assert.ts";
import { BARS, DAY } from "./bars.ts";

interface Comparison {
  readonly row: string;
  readonly column: string;
  /** How many times as long as etcd Quorate takes. */
  readonly factor: number;
}

const TIME_UNIT = /, m?s$/;

export function describeWorstRows(page: string): string {
  const all = (page.match(/(?:^\|.*\n)+/gm) ?? []).flatMap(comparisonsIn);
  const day = all.filter(({ row }) => Object.values(DAY).some(({ title }) => title === row));
  return `  In its worst benchmark, Quorate takes ${describeWorst(all)}.
  In its worst benchmark of everyday load, it takes ${describeWorst(day)}.`;
}

function describeWorst(all: readonly Comparison[]): string {
  const [worst] = all.toSorted((a, b) => b.factor - a.factor);
  const { row, column, factor } = assertDefined(worst, "the page compares Quorate with etcd");
  return `${factor.toFixed(1)} times as long as etcd (${row}: ${column.replace(TIME_UNIT, "")})`;
}

function comparisonsIn(table: string): Comparison[] {
  const [heads = [], , ...rows] = table
    .trimEnd()
    .split("\n")
    .map((line) => line.split(/ *\| */).slice(1, -1));
  return rows
    .flatMap((cells) => {
      const [row = ""] = cells;
      return heads.map((column, at) => ({
        row,
        column,
        factor: factorOf(row, column, cells[at] ?? ""),
      }));
    })
    .filter(({ factor }) => Number.isFinite(factor));
}

/** Is finite only if the cell has the times of both products, or the ratio of their rates. */
function factorOf(row: string, column: string, cell: string): number {
  const [first = Number.NaN, second = Number.NaN] = cell
    .split(" / ")
    .map((figure) => Number.parseFloat(figure.replaceAll(",", "")));
  if (TIME_UNIT.test(column)) return first / second;
  return column.endsWith("ratio") && BARS.get(row)?.isCost !== true ? 1 / first : Number.NaN;
}
