/**
 * The Prometheus registry of a member. To the metrics that others register, it adds `nodejs_…` about the runtime, and
 * `promhttp_…` about the scrapes, which have the names that Prometheus's Go client uses.
 */
import { type Histogram, monitorEventLoopDelay } from "node:perf_hooks";
import { collectDefaultMetrics, Registry } from "prom-client";
import { expose, exposeLabeled } from "../../../src/process/metrics.ts";

/** The longest period of a timer, which is nearly 25 days. */
const NEVER_MS = 2 ** 31 - 1;
const NANOSECONDS_PER_SECOND = 1e9;

/** The statistics in `nodejs_eventloop_lag_…_seconds`. */
const LAGS: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

export class MemberRegistry extends Registry {
  /**
   * The runtime's metrics, which are collected before all others. Otherwise the measured lag of the event loop would be the
   * time that the other metrics take to render.
   */
  readonly #runtime = new Registry();
  /** prom-client's own monitor would wake an idle member 100 times a second, which takes a quarter of its CPU time. */
  readonly #delays = monitorEventLoopDelay({ samplePerIteration: true });
  #inFlight = 0;
  #succeeded = 0;
  #failed = 0;

  constructor() {
    super();
    collectDefaultMetrics({ register: this.#runtime, eventLoopMonitoringPrecision: NEVER_MS });
    this.#replaceLags();
    // prom-client's `process_…` metrics count only from the first scrape on, so process.ts replaces them.
    for (const { name } of this.#runtime.getMetricsAsArray()) {
      if (name.startsWith("process_")) this.#runtime.removeSingleMetric(name);
    }
    expose(
      this,
      "gauge",
      "promhttp_metric_handler_requests_in_flight",
      "Current number of scrapes being served.",
      () => this.#inFlight,
    );
    exposeLabeled(
      this,
      "counter",
      "promhttp_metric_handler_requests_total",
      "Total number of scrapes by HTTP status code.",
      ["code"],
      () => [
        [{ code: "200" }, this.#succeeded],
        [{ code: "500" }, this.#failed],
        [{ code: "503" }, 0],
      ],
    );
  }

  #replaceLags(): void {
    const delays = this.#delays;
    delays.enable();
    for (const { name, help } of this.#runtime.getMetricsAsArray()) {
      const read = LAGS[/^nodejs_eventloop_lag_(\w+)_seconds$/.exec(name)?.[1] ?? ""];
      if (read === undefined) continue;
      this.#runtime.removeSingleMetric(name);
      expose(this.#runtime, "gauge", name, help, () =>
        delays.count === 0 ? 0 : read(delays) / NANOSECONDS_PER_SECOND,
      );
    }
  }

  override async metrics(): Promise<string> {
    this.#inFlight++;
    try {
      const runtime = await this.#runtime.metrics();
      this.#delays.reset();
      const own = await super.metrics();
      this.#succeeded++;
      return own + runtime;
    } catch (error) {
      this.#failed++;
      throw error;
    } finally {
      this.#inFlight--;
    }
  }
}
