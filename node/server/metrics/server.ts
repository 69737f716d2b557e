/** Metrics `etcd_server_…` and `etcd_cluster_…`. Names, types and help texts are etcd's. */
import type { Registry } from "prom-client";
import { AlarmType } from "../../../src/api/gen/maintenance.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import {
  expose,
  exposeHistograms,
  exposeLabeled,
  type Sample,
  prefixed,
} from "../../../src/process/metrics.ts";
import { GATES } from "../../base/config/gate-flags.ts";
import { clusterVersionOf } from "../../replica/consensus/cluster-version.ts";
import { ETCD_VERSION } from "../../base/runtime/version.ts";
import type { CheckOutcome } from "../../base/stats/health-stats.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

export function exposeServer(registry: Registry, replica: Replica): void {
  exposeLeadership(registry, replica);
  exposeProposals(registry, replica);
  exposeApplies(registry, replica);
  exposeIdentity(registry, replica);
  exposeRuntimeGatesAndAlarms(registry, replica);
  exposeHealth(registry, replica);
}

function exposeLeadership(registry: Registry, replica: Replica): void {
  const { gauge, counter } = prefixed(registry, "etcd_server_");
  gauge("has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", () =>
    replica.leader() === NO_MEMBER ? 0 : 1,
  );
  gauge("is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", () =>
    replica.isLeader() ? 1 : 0,
  );
  gauge("is_learner", "Whether or not this member is a learner. 1 if is, 0 otherwise.", () =>
    replica.isLearner() ? 1 : 0,
  );
  counter(
    "leader_changes_seen_total",
    "The number of leader changes seen.",
    () => replica.leaderChanges,
  );
  counter(
    "heartbeat_send_failures_total",
    "The total number of leader heartbeat send failures (likely overloaded from slow disk).",
    () => replica.stats.lateHeartbeats,
  );
  counter(
    "learner_promote_successes",
    "The total number of successful learner promotions while this member is leader.",
    () => replica.stats.learnerPromotions,
  );
  exposeLabeled(
    registry,
    "counter",
    "etcd_server_learner_promote_failures",
    "The total number of failed learner promotions (likely learner not ready) while this member is leader.",
    ["Reason"],
    () =>
      Array.from(replica.stats.promotionFailures, ([Reason, count]): Sample => [{ Reason }, count]),
  );
  gauge(
    "snapshot_apply_in_progress_total",
    "1 if the server is applying the incoming snapshot. 0 if none.",
    () => {
      const transfers = [...replica.stats.snapshotsReceived.byPeer.values()];
      return transfers.some(({ inFlight }) => inFlight > 0) ? 1 : 0;
    },
  );
}

function exposeProposals(registry: Registry, replica: Replica): void {
  const { gauge, counter } = prefixed(registry, "etcd_server_");
  counter(
    "proposals_failed_total",
    "The total number of failed proposals seen.",
    () => replica.loop.proposals.failedCount,
  );
  gauge(
    "proposals_pending",
    "The current number of pending proposals to commit.",
    () => replica.loop.proposals.count,
  );
  // The next two metrics are gauges in etcd, although they only increase.
  gauge(
    "proposals_committed_total",
    "The total number of consensus proposals committed.",
    () => replica.raftStatus().commit,
  );
  gauge(
    "proposals_applied_total",
    "The total number of consensus proposals applied.",
    () => replica.loop.applied,
  );
  counter(
    "read_indexes_failed_total",
    "The total number of failed read indexes seen.",
    () => replica.loop.reads.failedCount,
  );
  counter(
    "slow_read_indexes_total",
    "The total number of pending read indexes not in sync with leader's or timed out read index requests.",
    () => replica.loop.reads.slowCount,
  );
  gauge("quota_backend_bytes", "Current backend storage quota size in bytes.", () =>
    Number.isFinite(replica.config.quotaBytes) ? replica.config.quotaBytes : 0,
  );
}

function exposeApplies(registry: Registry, replica: Replica): void {
  const { applies, ranges, requests } = replica.stats;
  exposeHistograms(
    registry,
    "etcd_server_request_duration_seconds",
    "Response latency distribution in seconds for each type.",
    ["success", "type"],
    () =>
      Array.from(requests.all())
        .flatMap(({ type, succeeded, failed }) => [
          [{ success: "true", type }, succeeded] as const,
          [{ success: "false", type }, failed] as const,
        ])
        .filter(([, { count }]) => count > 0),
  );
  expose(
    registry,
    "counter",
    "etcd_server_slow_apply_total",
    "The total number of slow apply requests (likely overloaded from slow disk).",
    () => replica.stats.slowApplies,
  );
  exposeHistograms(
    registry,
    "etcd_server_apply_duration_seconds",
    "The latency distributions of v2 apply called by backend.",
    ["op", "success", "version"],
    () =>
      Array.from(applies.outcomes(), ({ op, succeeded, seconds }) => [
        { op, success: String(succeeded), version: "v3" },
        seconds,
      ]),
  );
  exposeHistograms(
    registry,
    "etcd_server_range_duration_seconds",
    "The latency distributions of txn.Range",
    ["success"],
    () => [
      [{ success: "true" }, ranges.succeeded],
      [{ success: "false" }, ranges.failed],
    ],
  );
}

function exposeIdentity(registry: Registry, replica: Replica): void {
  exposeLabeled(
    registry,
    "gauge",
    "etcd_server_id",
    "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
    ["server_id"],
    () => [[{ server_id: replica.identity.memberId.toString(16) }, 1]],
  );
  exposeLabeled(
    registry,
    "gauge",
    "etcd_server_version",
    "Which version is running. 1 for 'server_version' label with current version.",
    ["server_version"],
    () => [[{ server_version: ETCD_VERSION }, 1]],
  );
  exposeLabeled(
    registry,
    "gauge",
    "etcd_cluster_version",
    "Which version is running. 1 for 'cluster_version' label with current cluster version",
    ["cluster_version"],
    () => {
      const version = clusterVersionOf(replica.machine);
      const majorMinor = version.replace(/\.\d+$/, "");
      return [[{ cluster_version: majorMinor }, 1]];
    },
  );
}

function exposeRuntimeGatesAndAlarms(registry: Registry, replica: Replica): void {
  exposeLabeled(
    registry,
    "gauge",
    "etcd_server_go_version",
    "Which runtime the server is running with, in the label that etcd has for its Go version.",
    ["server_go_version"],
    () => [[{ server_go_version: `node${process.versions.node}` }, 1]],
  );
  // `AllAlpha` and `AllBeta` are the feature gates that set all gates of their stage.
  const stages = new Map([
    ["AllAlpha", "ALPHA"],
    ["AllBeta", "BETA"],
    ...Array.from(GATES, ([name, { stage }]): [string, string] => [name, stage.toUpperCase()]),
  ]);
  exposeLabeled(
    registry,
    "gauge",
    "etcd_server_feature_enabled",
    "Whether or not a feature is enabled. 1 is enabled, 0 is not.",
    ["name", "stage"],
    () =>
      Array.from(replica.config.featureGates, ([name, enabled]): Sample => [
        { name, stage: stages.get(name) ?? "" },
        enabled ? 1 : 0,
      ]),
  );
  exposeLabeled(
    registry,
    "gauge",
    "etcd_debugging_server_alarms",
    "Alarms for every member in cluster. 1 for 'server_id' label with current ID. 2 for 'alarm_type' label with type of this alarm",
    ["alarm_type", "server_id"],
    () =>
      replica.machine.alarms
        .list()
        .map(({ memberId, alarm }): Sample => [
          { alarm_type: ALARM_NAMES.get(alarm) ?? "", server_id: memberId.toString(16) },
          1,
        ]),
  );
}

const ALARM_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(AlarmType).map(([name, type]) => [type, name.toUpperCase()]),
);

function exposeHealth(registry: Registry, replica: Replica): void {
  const { health } = replica.stats;
  expose(
    registry,
    "counter",
    "etcd_server_health_success",
    "The total number of successful health checks",
    () => health.succeeded,
  );
  expose(
    registry,
    "counter",
    "etcd_server_health_failures",
    "The total number of failed health checks",
    () => health.failed,
  );
  exposeLabeled(
    registry,
    "gauge",
    "etcd_server_healthcheck",
    "The result of each kind of healthcheck.",
    ["name", "type"],
    () =>
      Array.from(health.checks.values(), ({ type, name, lastOk }): Sample => [
        { name, type },
        lastOk ? 1 : 0,
      ]),
  );
  exposeLabeled(
    registry,
    "counter",
    "etcd_server_healthchecks_total",
    "The total number of each kind of healthcheck.",
    ["name", "status", "type"],
    () => [...health.checks.values()].flatMap(checkSamples),
  );
}

function checkSamples({ type, name, succeeded, failed }: CheckOutcome): Sample[] {
  return [
    [{ name, status: "success", type }, succeeded],
    [{ name, status: "error", type }, failed],
  ];
}
