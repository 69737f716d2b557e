/**
 * Writes metrics in Prometheus' text format. Values are kept as plain numbers elsewhere and read at the scrape, so that
 * it takes only a few microseconds per metric.
 */
import type { Histogram } from "./histogram.ts";

export type Labels = Readonly<Record<string, string>>;
export type Sample = readonly [labels: Labels, value: number];

/** The part of a histogram that is written. */
export type HistogramValues = Pick<Histogram, "bounds" | "counts" | "sum" | "count">;

/** A metric's name, type and description. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  /** Names of the labels that its samples have. */
  readonly labels: readonly string[];
}

interface WrittenFamily extends Family {
  readonly head: string;
  /** Appends one line for each sample. */
  readonly write: (lines: string[]) => void;
}

/** All metrics of a member, in the order in which they were added. */
export class MetricsRegistry {
  readonly contentType = "text/plain; version=0.0.4; charset=utf-8";
  /** Counts the scrapes themselves. */
  readonly scrapes: { inFlight: number; succeeded: number; failed: number } = {
    inFlight: 0,
    succeeded: 0,
    failed: 0,
  };
  readonly #families = new Map<string, WrittenFamily>();
  readonly #others: () => Promise<string>;

  /** `others` returns further metrics as text, from a library. */
  constructor(others: () => Promise<string> = () => Promise.resolve("")) {
    this.#others = others;
  }

  get families(): readonly Family[] {
    return [...this.#families.values()];
  }

  /** Throws if the name is taken. `write` appends one line for each sample. */
  add(family: Family, write: (lines: string[]) => void): void {
    const { name, help, type } = family;
    if (this.#families.has(name)) throw new Error(`metric ${name} is exposed twice`);
    const head = `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${type}`;
    this.#families.set(name, { ...family, head, write });
  }

  /** The response to a scrape. */
  async metrics(): Promise<string> {
    this.scrapes.inFlight++;
    try {
      const text = await this.#print();
      this.scrapes.succeeded++;
      return text;
    } catch (error) {
      this.scrapes.failed++;
      throw error;
    } finally {
      this.scrapes.inFlight--;
    }
  }

  async #print(): Promise<string> {
    const others = await this.#others();
    const lines: string[] = [];
    for (const { head, write } of this.#families.values()) {
      lines.push(head);
      write(lines);
    }
    lines.push(others);
    return lines.join("\n");
  }
}

/** Adds a gauge or counter without labels, which is read at the scrape. */
export function expose(
  registry: MetricsRegistry,
  type: "gauge" | "counter",
  name: string,
  help: string,
  read: () => number,
): void {
  registry.add({ name, help, type, labels: [] }, (lines) => {
    lines.push(`${name} ${toText(read())}`);
  });
}

/** Adds a gauge or counter with labels. It has as many samples as `read` returns. */
export function exposeLabeled(
  registry: MetricsRegistry,
  type: "gauge" | "counter",
  name: string,
  help: string,
  names: readonly string[],
  read: () => Iterable<Sample>,
): void {
  const heads = new Rendered((labels) => `${name}{${labelText(labels)}} `);
  registry.add({ name, help, type, labels: names }, (lines) => {
    for (const [labels, value] of read()) lines.push(heads.of(labels) + toText(value));
  });
}

/** Adds a histogram without labels. */
export function exposeHistogram(
  registry: MetricsRegistry,
  name: string,
  help: string,
  read: () => HistogramValues,
): void {
  exposeHistograms(registry, name, help, [], () => [[NO_LABELS, read()]]);
}

const NO_LABELS: Labels = {};

/** Adds a histogram for each set of labels. */
export function exposeHistograms(
  registry: MetricsRegistry,
  name: string,
  help: string,
  names: readonly string[],
  read: () => Iterable<readonly [labels: Labels, histogram: HistogramValues]>,
): void {
  const heads = new Rendered((labels) => new HistogramHeads(name, labels));
  registry.add({ name, help, type: "histogram", labels: names }, (lines) => {
    for (const [labels, histogram] of read()) writeHistogram(lines, heads.of(labels), histogram);
  });
}

/** Caches the text that depends only on the labels. Callers that keep their labels object have it rendered once. */
class Rendered<T> {
  readonly #render: (labels: Labels) => T;
  readonly #known = new WeakMap<Labels, T>();

  constructor(render: (labels: Labels) => T) {
    this.#render = render;
  }

  of(labels: Labels): T {
    let rendered = this.#known.get(labels);
    if (rendered === undefined) {
      rendered = this.#render(labels);
      this.#known.set(labels, rendered);
    }
    return rendered;
  }
}

/** The lines of a histogram without their values. */
class HistogramHeads {
  readonly #before: string;
  readonly #buckets: string[] = [];
  readonly infinite: string;
  readonly sum: string;
  readonly count: string;

  constructor(name: string, labels: Labels) {
    const own = labelText(labels);
    const braced = own === "" ? "" : `{${own}}`;
    this.#before = `${name}_bucket{${own === "" ? "" : `${own},`}le="`;
    this.infinite = `${this.#before}+Inf"} `;
    this.sum = `${name}_sum${braced} `;
    this.count = `${name}_count${braced} `;
  }

  /** The line of the bucket at `at`. Its bound never changes. */
  bucket(at: number, bound: number): string {
    return (this.#buckets[at] ??= `${this.#before}${bound}"} `);
  }
}

function writeHistogram(lines: string[], heads: HistogramHeads, of: HistogramValues): void {
  const { bounds, counts } = of;
  let cumulative = 0;
  for (let at = 0; at < bounds.length; at++) {
    cumulative += counts[at] ?? 0;
    lines.push(heads.bucket(at, bounds[at] ?? 0) + cumulative);
  }
  lines.push(heads.infinite + of.count, heads.sum + toText(of.sum), heads.count + of.count);
}

function labelText(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${escapeLabel(value)}"`)
    .join(",");
}

function toText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  return value === Number.NEGATIVE_INFINITY ? "-Inf" : String(value);
}

function escapeHelp(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function escapeLabel(text: string): string {
  return escapeHelp(text).replaceAll('"', '\\"');
}
