/** Metrics that count why leases end. */
import type { Registry } from "prom-client";
import { END_REASONS } from "../../../src/api/lease-ends.ts";
import { exposeLabeled, type Sample } from "../../../src/process/metrics.ts";
import type { LeaseHolders } from "../../recorder/lease-holders.ts";

export function exposeLeases(registry: Registry, holders: LeaseHolders): void {
  exposeLabeled(
    registry,
    "counter",
    "quorate_lease_ended_total",
    `Leases that have ended, by reason: ${END_REASONS.join(", ")}. Only one member counts each.`,
    ["reason"],
    () => Array.from(holders.ended.counts, ([reason, count]): Sample => [{ reason }, count]),
  );
}
