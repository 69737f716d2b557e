/** `npm run generate` writes docs/reference/operator-metrics.md from the metrics that the operator registers. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Metrics } from "./metrics.ts";

export const METRICS_REFERENCE = "docs/reference/operator-metrics.md";

const INTRODUCTION = `# The operator's metrics

<!-- Written by \`npm run generate\`. Change the definitions in the code instead. -->

The operator serves these metrics at \`/metrics\` on port 8080 (the chart's \`metrics.port\`), along with \`nodejs_…\` and \`process_…\`.
[Operate a cluster](../kubernetes-operations.md#metrics-and-alerts) shows how to collect them. Labels are in braces.

Only the leader among the operator's replicas exports the metrics about resources. Use \`quorate_io_cluster\` for the name of a QuorateCluster.
If Prometheus gives its targets a label \`cluster\` or \`namespace\`, it renames the metric's own to \`exported_cluster\` or \`exported_namespace\`.

| metric | type | meaning |
| --- | --- | --- |
`;

export function renderMetricsReference(): string {
  const rows = new Metrics("0.0.0").registry
    .getMetricsAsArray()
    .filter(({ name }) => name.startsWith("quorate_operator_"))
    .map((metric) => {
      // prom-client's types leave this field out.
      const labels: unknown = Reflect.get(metric, "labelNames");
      const braced = Array.isArray(labels) && labels.length > 0 ? `{${labels.join(",")}}` : "";
      return `| \`${metric.name}${braced}\` | ${metric.type} | ${metric.help} |\n`;
    });
  return INTRODUCTION + rows.join("");
}

if (process.argv[1] === import.meta.filename)
  writeFileSync(join(import.meta.dirname, "..", METRICS_REFERENCE), renderMetricsReference());
