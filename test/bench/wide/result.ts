/** The figures of one row on one store, and the verdict on them. */
import { WIDE, WIDE_BARS, WIDE_EXCUSES, type WideBar } from "../bars.ts";
import { median, shorten, type Side, toTable } from "../figures.ts";
import type { Cost } from "./meter.ts";
import type { Row } from "./row.ts";
import type { Store } from "./scene.ts";

type Figure = WideBar["figure"];

/** Smaller differences and costs say more about the machine than about the product. */
const NOISE_MS = 0.2;
const GROWTH_NOISE_MS = 50;
const LABELS = {
  ms: "time",
  cpuMs: "CPU time",
  memberMs: "member's CPU time",
  memberMiB: "memory",
};

function valueOf(cost: Cost, figure: keyof Cost | "cpuMs"): number {
  return (figure === "cpuMs" ? (cost.clientMs ?? 0) + cost.memberMs : cost[figure]) ?? Number.NaN;
}

export class Result {
  readonly row: Row;
  readonly store: Store;
  readonly samples: Readonly<Record<Side, Cost[]>> = { a: [], b: [] };
  /** Why the row could not be measured. */
  failure: string | null = null;
  /** A checkout lacks the command. */
  isSkipped = false;
  /** `etcd`, `none`, or a checkout. */
  readonly #other: string;
  readonly #tenth: Result | undefined;

  /** `tenth` is the same row on a tenth of the data. */
  constructor(row: Row, store: Store, other: string, tenth?: Result) {
    this.row = row;
    this.store = store;
    this.#other = other;
    this.#tenth = tenth;
  }

  get title(): string {
    const { keys, valueBytes } = this.store;
    const data = this.row.isFixed ? "" : `, ${keys.toLocaleString("en")} × ${valueBytes} B`;
    return `\`${this.row.name}\`${data}`;
  }

  /** A row that runs on all stores has its bar on the large store of small values. */
  get bar(): WideBar | undefined {
    const isJudged = this.row.isFixed || (this.store.tenth && this.store.valueBytes < 1024);
    const bar = isJudged ? WIDE_BARS[this.row.name] : undefined;
    return bar?.isAbsolute || this.#other === "etcd" ? bar : undefined;
  }

  median(side: Side, figure: keyof Cost | "cpuMs"): number {
    return median(this.samples[side].map((cost) => valueOf(cost, figure)));
  }

  ratio(figure: Figure): number {
    return this.median("a", figure) / this.median("b", figure);
  }

  /** The figures by which the row is compared. */
  get #figures(): Figure[] {
    const measured = (["ms", "cpuMs"] as const).filter((each) => this.median("a", each) >= 0);
    return measured.length > 0 ? measured : ["memberMiB"];
  }

  /** How many times as much the row costs as on a tenth of the data. */
  growth(figure: Figure): number {
    return this.median("a", figure) / (this.#tenth?.median("a", figure) ?? Number.NaN);
  }

  /** The figure that the bar judges. */
  get #judged(): number {
    const { figure, isAbsolute } = this.bar;
    return isAbsolute ? this.median("a", figure) : this.ratio(figure);
  }

  get complaints(): string[] {
    if (this.failure !== null) return [`failed: ${this.failure}`];
    if (this.isSkipped) return [];
    const found: string[] = [];
    for (const figure of this.#figures) {
      const [a, b] = [this.median("a", figure), this.median("b", figure)];
      if (this.growth(figure) > WIDE.growth && a > GROWTH_NOISE_MS)
        found.push(`${LABELS[figure]} grows ${shorten(this.growth(figure))} times`);
      if (this.#other !== "etcd" && a > b * WIDE.ofCheckout && a > b + NOISE_MS)
        found.push(`${LABELS[figure]} is ${Math.round((a / b - 1) * 100)}% worse`);
    }
    const isLong = this.#other === "etcd" && this.median("a", "ms") > WIDE.longMs;
    const isBound = this.row.baseline === undefined && WIDE_EXCUSES[this.row.name] === undefined;
    if (isLong && isBound && this.ratio("ms") > WIDE.ofEtcd)
      found.push(`takes over ${WIDE.ofEtcd} times etcd's time`);
    if (this.bar?.floor !== undefined && !(this.#judged <= this.bar.floor))
      found.push("misses its floor");
    return found;
  }

  /** How much longer the first side takes. */
  get lostMs(): number {
    return this.median("a", "ms") - (this.median("b", "ms") || 0) || 0;
  }

  get notes(): string[] {
    const { bar, row } = this;
    const bounds = [
      bar?.floor && `floor ${bar.floor}`,
      bar?.goal && `goal ${bar.goal}`,
      bar?.reason,
    ];
    return [
      ...this.complaints.map((complaint) => `**${complaint.split("\n")[0]}**`),
      this.isSkipped && "skipped: a side lacks the command",
      bar &&
        `${LABELS[bar.figure]} ${shorten(this.#judged)} (${bounds.filter(Boolean).join(", ")})`,
      this.#other === "etcd" && WIDE_EXCUSES[row.name],
      this.#other === "etcd" && row.baseline && `baseline \`${row.baseline}\``,
    ].filter(Boolean);
  }

  toJSON(): object {
    const { row, store, samples, complaints } = this;
    const { keys, valueBytes } = store;
    return { row: row.name, keys, valueBytes, baseline: row.baseline, complaints, samples };
  }
}

/** The rows with complaints come first. Then the time that is lost decides, because the start of Node dominates most ratios. */
export function worstFirst(results: readonly Result[]): Result[] {
  const isFaulty = ({ complaints }: Result): number => Math.sign(complaints.length);
  return results.toSorted((x, y) => isFaulty(y) - isFaulty(x) || y.lostMs - x.lostMs);
}

export function tableOf(results: readonly Result[]): string {
  const heads = ["time, ms", "ratio", "CPU of the client, ms", "of the member", "ratio"];
  const lines = results.map((result) => {
    const both = (figure: keyof Cost): string =>
      [result.median("a", figure), result.median("b", figure)]
        .map(shorten)
        .filter(Boolean)
        .join(" / ");
    return [
      result.title,
      both("ms"),
      result.ratio("ms"),
      both("clientMs"),
      both("memberMs"),
      result.ratio("cpuMs"),
      both("clientMiB"),
      both("memberMiB"),
      result.growth("ms"),
      result.notes.join("; "),
    ];
  });
  return toTable(
    ["row", ...heads, "peak of the client, MiB", "of the member", "growth", "notes"],
    lines,
  );
}
