/** Collects the figures of two products, and prints them as the Markdown tables of docs/performance.md. */
import { type Bar, misses } from "./bars.ts";

export type Side = "a" | "b";
export const SIDES: readonly Side[] = ["a", "b"];

/** The sides take turns going first. */
export function sidesInTurn(round: number): readonly Side[] {
  return round % 2 === 0 ? SIDES : SIDES.toReversed();
}

/** The values of one figure: for each side, one from each round. */
type Values = Record<Side, number[]>;

/** Figures of a workload that have columns of their own. Everything else gets a line in a second table. */
const PER_SECOND = "per s";
const P99_MS = "p99 ms";
const CPU_US = "CPU us";

export interface Measured {
  readonly [PER_SECOND]: number;
  readonly [P99_MS]?: number;
  readonly [CPU_US]?: number;
}

export class Figures {
  /** Each is `etcd`, `quorate`, or the folder of a checkout. */
  readonly names: Readonly<Record<Side, string>>;
  readonly #workloads = new Map<string, Map<string, Values>>();
  readonly #limits = new Map<string, number[]>();
  readonly #others = new Map<string, Values>();
  readonly #bars: ReadonlyMap<string, Bar> | null;

  /** With `bars`, the tables show floors and goals. */
  constructor(names: Readonly<Record<Side, string>>, bars: ReadonlyMap<string, Bar> | null = null) {
    this.names = names;
    this.#bars = bars;
  }

  noteWorkload(workload: string, side: Side, measured: Measured): void {
    const row = this.#workloads.get(workload) ?? new Map<string, Values>();
    this.#workloads.set(workload, row);
    for (const [figure, value] of Object.entries(measured)) add(row, figure, side, value);
  }

  /** A rate that no server could exceed with this client on this machine. */
  noteLimit(workload: string, perSecond: number): void {
    const values = this.#limits.get(workload) ?? [];
    this.#limits.set(workload, values);
    values.push(perSecond);
  }

  note(figure: string, side: Side, value: number): void {
    add(this.#others, figure, side, value);
  }

  /** The names of all rows that were measured. */
  get rows(): string[] {
    return [...this.#workloads.keys(), ...this.#others.keys()];
  }

  /** The medians of a and b. They are NaN if the row was not measured. */
  mediansOf(row: string): number[] {
    return sides(this.#valuesOf(row));
  }

  ratioOf(row: string): number {
    return ratio(this.#valuesOf(row));
  }

  #valuesOf(row: string): Values | undefined {
    return this.#workloads.get(row)?.get(PER_SECOND) ?? this.#others.get(row);
  }

  /** What a bar judges: the ratio of a to b for a workload or a relative bar, else a's own figure. NaN if it was not measured. */
  figureOf(row: string): number {
    const isRatio = this.#workloads.has(row) || this.#bars?.get(row)?.isRelative;
    return isRatio ? this.ratioOf(row) : median(this.#valuesOf(row)?.a ?? []);
  }

  /** The rows that were measured and miss their floor. */
  missedFloors(): string[] {
    return this.rows.filter((row) => {
      const bar = this.#bars?.get(row) ?? {};
      return misses(bar, this.figureOf(row), bar.floor);
    });
  }

  tables(): string {
    const { a, b } = this.names;
    const bars = this.#bars === null ? [] : ["floor", "goal"];
    const rates = [...this.#workloads].map(([workload, row]) => {
      const [rate, p99, cpu] = [row.get(PER_SECOND), row.get(P99_MS), row.get(CPU_US)];
      const limit = ratio({ a: this.#limits.get(workload) ?? [], b: rate?.b ?? [] });
      return [...this.#firstCells(workload, rate), limit, ...sides(p99), ...sides(cpu)];
    });
    const others = [...this.#others].map(([figure, values]) => this.#firstCells(figure, values));
    const details = ["limit", `p99 ms: ${a}`, b, `CPU µs: ${a}`, b];
    return [
      toTable(["per second", a, b, "ratio", ...bars, ...details], rates),
      toTable(["measurement", a, b, "ratio", ...bars], others),
    ]
      .filter((table) => table !== "")
      .join("\n\n");
  }

  #firstCells(row: string, values: Values | undefined): Cell[] {
    const cells = [row, ...sides(values), ratio(values)];
    if (this.#bars === null) return cells;
    const { floor = "", goal = "" } = this.#bars.get(row) ?? {};
    const isMissed = this.missedFloors().includes(row);
    return [...cells, isMissed ? `**${floor} MISSED**` : `${floor}`, `${goal}`];
  }

  toJSON(): object {
    const workloads = [...this.#workloads].map(([name, row]) => [name, Object.fromEntries(row)]);
    return {
      workloads: Object.fromEntries(workloads),
      limits: Object.fromEntries(this.#limits),
      others: Object.fromEntries(this.#others),
    };
  }
}

function add(to: Map<string, Values>, figure: string, side: Side, value: number): void {
  const values = to.get(figure) ?? { a: [], b: [] };
  to.set(figure, values);
  values[side].push(value);
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/** The median of the rounds' ratios, because the machine's speed changes from round to round. */
function ratio(values: Values | undefined): number {
  const { a, b } = values ?? { a: [], b: [] };
  return median(a.flatMap((value, at) => (b[at] === undefined ? [] : [value / b[at]])));
}

function sides(values: Values | undefined): number[] {
  return SIDES.map((side) => median(values?.[side] ?? []));
}

type Cell = string | number;

/** Empty without rows. */
export function toTable(heads: readonly string[], rows: readonly (readonly Cell[])[]): string {
  if (rows.length === 0) return "";
  return [toHead(heads), ...rows.map(toLine)].join("\n");
}

export function toHead(heads: readonly string[]): string {
  return [heads, heads.map((_, at) => (at === 0 ? "---" : "---:"))].map(toLine).join("\n");
}

export function toLine(cells: readonly Cell[]): string {
  return `| ${cells.map((cell) => (typeof cell === "string" ? cell : shorten(cell))).join(" | ")} |`;
}

export function shorten(value: number): string {
  if (Number.isNaN(value)) return "";
  if (value >= 100) return Math.round(value).toLocaleString("en");
  return value.toPrecision(3);
}
