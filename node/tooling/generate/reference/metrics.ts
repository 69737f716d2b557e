/** Builds docs/reference/metrics.md, the list of every metric of a member, for `npm run generate`. */
import { buildMetrics } from "../../../server/member/attach-metrics.ts";
import type { Family } from "../../../../src/process/metrics.ts";
import { code, GENERATED, page, prose, table } from "./markdown.ts";

const INTRODUCTION = `A member serves them at \`/metrics\`. [Monitoring](../monitoring.md) says how to scrape them, and has the alerts and the
dashboard. Labels are in braces. The label \`To\` is the id of another member.`;

/** The sections of the page. A metric goes into the first one whose pattern matches its name. */
const GROUPS: readonly (readonly [title: string, text: string, pattern: RegExp])[] = [
  ["Quorate's", "", /^quorate_/],
  [
    "etcd's",
    "Names, types, labels and buckets are those of etcd. Some parts of etcd do not exist here; their metrics stay 0.",
    /^etcd_/,
  ],
  ["gRPC", "`grpc_server_handling_seconds` needs `--metrics=extensive`.", /^grpc_/],
  [
    "Process",
    "The `nodejs_…` metrics of [prom-client](https://github.com/siimon/prom-client#default-metrics) come in addition. The statistics of `nodejs_eventloop_lag_…` have one sample for each iteration of the event loop.",
    /^/,
  ],
];

export function metricsPage(): string {
  const groups = Map.groupBy(families(), ({ name }) =>
    GROUPS.find(([, , pattern]) => pattern.test(name)),
  );
  return page(
    "# Metrics",
    GENERATED,
    INTRODUCTION,
    ...GROUPS.flatMap((group) => {
      const [title, text] = group;
      const rows = (groups.get(group) ?? []).map(metricRow);
      return [`## ${title}`, text, table(["metric", "type", "meaning"], rows)];
    }),
  );
}

/** The cells of one metric; a test compares them with what a member exports. */
export function metricRow({ name, type, help, labelNames }: Family): string[] {
  const braced = labelNames.length === 0 ? name : `${name}{${labelNames.join(",")}}`;
  return [code(braced), type, prose(help)];
}

/** Returns all metrics of a member. No real member is needed, because the collectors read the member only during a scrape. */
function families(): readonly Family[] {
  return buildMetrics(
    anything() as never,
    anything() as never,
  ).getMetricsAsArray() as unknown as Family[];
}

/**
 * Returns an object that can stand for any part of a member. Reading a property of it, or calling it, returns the object itself.
 * Iterating over it yields nothing.
 */
function anything(): unknown {
  const self: unknown = new Proxy(() => {}, {
    get: (_target, name) => (name === Symbol.iterator ? () => [].values() : self),
    apply: () => self,
  });
  return self;
}
