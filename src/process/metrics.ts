/**
 * Metrics whose values are kept in plain fields elsewhere, and read at the scrape. prom-client's own counters and histograms
 * hash their labels at each update, which is too slow for the request path, and its histograms cannot be set to given counts.
 */
import type { Metric, MetricValueWithName, Registry } from "prom-client";

export type Labels = Readonly<Record<string, string>>;
type ReadValue = () => number | null;
export type Sample = readonly [labels: Labels, value: number];

export interface HistogramValues {
  /** Upper bounds, ascending, without +Inf. */
  readonly bounds: readonly number[];
  /** Observations in each bucket alone, not cumulative. */
  readonly counts: readonly number[];
  readonly sum: number;
  readonly count: number;
}

/** What all samples of one metric have in common. Prometheus calls this a metric family. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labelNames: readonly string[];
}

/** One line of a scrape. prom-client formats `labels` anew for each line, but remembers the text of each `sharedLabels`. */
type Line = MetricValueWithName<string> & { readonly sharedLabels: Labels };

const NO_LABELS: Labels = {};

/**
 * A registry needs only `name` and `get` of a metric: prom-client's aggregator registers such objects too. For a scrape, it
 * prefers `getForPromString`, which may return `sharedLabels`, as its own histograms do.
 */
function register(registry: Registry, family: Family, read: () => Line[]): void {
  const metric = {
    ...family,
    get: async () => ({ ...family, values: read().map(withAllLabels) }),
    getForPromString: async () => ({ ...family, values: read() }),
  };
  registry.registerMetric(metric as unknown as Metric);
}

function withAllLabels({ sharedLabels, labels, ...line }: Line): MetricValueWithName<string> {
  return { ...line, labels: { ...labels, ...sharedLabels } };
}

/** Adds a gauge or counter without labels. It has no sample while `read` returns null. */
export function expose(
  registry: Registry,
  type: "gauge" | "counter",
  name: string,
  help: string,
  read: ReadValue,
): void {
  exposeLabeled(registry, type, name, help, [], () => {
    const value = read();
    return value === null ? [] : [[NO_LABELS, value]];
  });
}

type Expose<Source> = (name: string, help: string, source: Source) => void;
type PrefixedExposers = Record<"gauge" | "counter", Expose<ReadValue>> & {
  histogram: Expose<HistogramValues>;
};

/** Returns functions that add metrics without labels, and put `prefix` before their names. */
export function prefixed(registry: Registry, prefix: string): PrefixedExposers {
  return {
    gauge: (name, help, read) => expose(registry, "gauge", prefix + name, help, read),
    counter: (name, help, read) => expose(registry, "counter", prefix + name, help, read),
    histogram: (name, help, values) => exposeHistogram(registry, prefix + name, help, () => values),
  };
}

/** Adds a gauge or counter with labels. It has as many samples as `read` returns. */
export function exposeLabeled(
  registry: Registry,
  type: "gauge" | "counter",
  name: string,
  help: string,
  labelNames: readonly string[],
  read: () => readonly Sample[],
): void {
  register(registry, { name, help, type, labelNames }, () =>
    read().map(([labels, value]) => ({ labels: NO_LABELS, sharedLabels: labels, value })),
  );
}

/** Adds a histogram without labels. */
export function exposeHistogram(
  registry: Registry,
  name: string,
  help: string,
  read: () => HistogramValues,
): void {
  exposeHistograms(registry, name, help, [], () => [[NO_LABELS, read()]]);
}

/** Adds a histogram for each set of labels. */
export function exposeHistograms(
  registry: Registry,
  name: string,
  help: string,
  labelNames: readonly string[],
  read: () => readonly (readonly [labels: Labels, histogram: HistogramValues])[],
): void {
  const bucket = `${name}_bucket`;
  register(registry, { name, help, type: "histogram", labelNames }, () =>
    read().flatMap(([labels, { bounds, counts, sum, count }]) => {
      let cumulative = 0;
      const buckets = bounds.map((bound, at): Line => {
        cumulative += counts[at] ?? 0;
        return {
          metricName: bucket,
          labels: { le: String(bound) },
          sharedLabels: labels,
          value: cumulative,
        };
      });
      return [
        ...buckets,
        { metricName: bucket, labels: { le: "+Inf" }, sharedLabels: labels, value: count },
        { metricName: `${name}_sum`, labels: NO_LABELS, sharedLabels: labels, value: sum },
        { metricName: `${name}_count`, labels: NO_LABELS, sharedLabels: labels, value: count },
      ];
    }),
  );
}
