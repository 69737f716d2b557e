/**
 * The Prometheus registry of a member. To the metrics that others register, it adds `nodejs_…` about the runtime, and
 * `promhttp_…` about the scrapes, which have the names that Prometheus's Go client uses.
 */
import { collectDefaultMetrics, Registry } from "prom-client";
import { expose, exposeLabeled } from "../../../src/process/metrics.ts";

export class MemberRegistry extends Registry {
  /**
   * The runtime's metrics, which are collected before all others. Otherwise the measured lag of the event loop would be the
   * time that the other metrics take to render.
   */
  readonly #runtime = new Registry();
  #inFlight = 0;
  #succeeded = 0;
  #failed = 0;

  constructor() {
    super();
    collectDefaultMetrics({ register: this.#runtime });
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

  override async metrics(): Promise<string> {
    this.#inFlight++;
    try {
      const runtime = await this.#runtime.metrics();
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
