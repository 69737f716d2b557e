/**
 * The metrics `quorate_prefix_…`, which show what fills the store. From time to time, the member counts its keys and their sizes
 * by prefix (`recorder/usage.ts`). A scrape reports the last such count, `sources.usage.last`, and does not start a new one.
 */
import type { Registry } from "prom-client";
import { type UsageGroup, usageGroup, UsageKind } from "../../../src/api/gen/usage.ts";
import { toKey } from "../../../src/base/bytes.ts";
import { printable } from "../../../src/reports/report.ts";
import { REGISTRY } from "../../../src/reports/resource-key.ts";
import { bytesOf, isRowOf, restOf } from "../../../src/reports/usage-tally.ts";
import { expose, exposeLabeled, type Sample } from "../../../src/process/metrics.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { shownPrefix, type PrefixLimits } from "../rpc/write/prefix-limits.ts";
import { BY_RESOURCE, type Usage } from "../../recorder/usage.ts";

const PREFIXES_MAX = 64;
const OTHER = "other";

interface UsageSources {
  readonly replica: Replica;
  readonly prefixLimits: PrefixLimits;
  readonly usage: Usage;
}

export function exposeUsage(registry: Registry, sources: UsageSources): void {
  const gauge = (name: string, help: string, read: (group: UsageGroup) => number): void =>
    exposeLabeled(registry, "gauge", `quorate_prefix_${name}`, help, ["prefix"], () =>
      labeledGroupsOf(sources).map(([prefix, group]): Sample => [{ prefix }, read(group)]),
    );
  gauge(
    "bytes",
    `Size of keys and values with their history, for the ${PREFIXES_MAX} largest Kubernetes resources or first segments of keys, and for "${OTHER}". See --prefix-metrics.`,
    bytesOf,
  );
  gauge(
    "history_bytes",
    "The part of quorate_prefix_bytes that a compaction would remove.",
    ({ historyBytes }) => historyBytes,
  );
  gauge("keys", "Keys with this prefix.", ({ keys }) => keys);
  gauge(
    "writes_per_second",
    "Puts and deletes of keys with this prefix, in up to five minutes before the count.",
    // `writesMs` is the time in which the writes happened. If it is unknown or 0, dividing by Infinity makes the rate 0.
    ({ writes }) => (1000 * writes) / (sources.usage.last?.writesMs || Infinity),
  );
  exposeLabeled(
    registry,
    "gauge",
    "quorate_prefix_limit_used_ratio",
    "Current size of each prefix in --prefix-limits, divided by its limit. From 1 on, the prefix gets no new or larger keys.",
    ["prefix"],
    () =>
      sources.prefixLimits.states.map(({ prefix, usedBytes, limitBytes }): Sample => [
        { prefix: shownPrefix(prefix) },
        usedBytes / limitBytes,
      ]),
  );
  expose(
    registry,
    "gauge",
    "quorate_prefix_count_age_seconds",
    "Age of the count behind the quorate_prefix metrics, except that of limits. They are absent before the first.",
    () => sources.usage.last && Math.max(0, Date.now() - sources.usage.last.unixMs) / 1000,
  );
}

/** Returns the largest prefixes that may be shown, and one group for all other keys. Empty before the first count. */
function labeledGroupsOf(sources: UsageSources): (readonly [label: string, group: UsageGroup])[] {
  const { last } = sources.usage;
  if (last === null) return [];
  // The count has rows for several ways to group keys. Metrics use only the grouping by Kubernetes resource or first segment.
  const rows = last.rows
    .filter((row) => row.kind === UsageKind.keysWithPrefix && isRowOf(BY_RESOURCE, row))
    .filter(({ name }) => mayShowPrefix(sources.replica, toKey(name)))
    .slice(0, PREFIXES_MAX);
  return [
    ...rows.map((row) => [printable(row.name), row] as const),
    [OTHER, restOf(last.total ?? usageGroup(), rows)],
  ];
}

/**
 * Whether `prefix` may appear as a label. A scrape has no user, and needs no certificate on --listen-metrics-urls. So by default,
 * no prefix is shown if authentication is enabled, and only Kubernetes' prefixes are shown if clients need certificates.
 */
function mayShowPrefix({ config, machine }: Replica, prefix: string): boolean {
  // A prefix that does not end with a slash is only the beginning of a long key.
  if (!prefix.endsWith("/")) return false;
  if (config.prefixMetrics !== "auto") return config.prefixMetrics === "on";
  if (machine.auth.enabled) return false;
  return !config.clientTls.clientsMustProve || prefix.startsWith(REGISTRY);
}
