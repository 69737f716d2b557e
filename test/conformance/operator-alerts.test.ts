// @needs helm, prometheus
/**
 * promtool checks which alerts are raised on a Kubernetes with several clusters: those of the chart, and those that the operator
 * creates for each cluster. The series have the labels that the PodMonitors give them.
 */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../operator/api/gen/types.ts";
import { buildArchiveMonitor } from "../../operator/backup/jobs/archive.ts";
import type { ClusterKey } from "../../operator/cluster/model/names.ts";
import { Metrics } from "../../operator/metrics.ts";
import { type Labels, type PodMonitor, labelsOfTarget } from "../support/pod-monitor.ts";
import { type Rendered, objectsOf, render } from "./support/helm.ts";
import { OPERATOR_ALERTS_FILE, readRules } from "../support/monitoring.ts";
import {
  type ExpressionTest,
  type RuleGroup,
  type RuleTest,
  type Series,
  selector,
  testRules,
} from "../support/promtool.ts";
import { podMember, rulesOf } from "../support/scraped.ts";

const KV: ClusterKey = { namespace: "data", name: "kv" };
const OTHERS: readonly ClusterKey[] = [
  { namespace: "data", name: "db" },
  { namespace: "other", name: "kv" },
];

/** What happens to a target after five minutes. If it is `gone`, its pod does not exist any more. `unseen` was never scraped. */
type Fate = "up" | "down" | "gone" | "unseen";

type Gauges = Readonly<Record<string, number>>;

const UP: Readonly<Record<Fate, string>> = {
  up: "1x40",
  down: "1x5 0x35",
  gone: "1x5 stale",
  unseen: "_",
};

function seriesOf(target: Labels, fate: Fate, gauges: Gauges): Series[] {
  const scraped = fate === "up" ? "x40" : "x5 stale";
  const own = Object.entries(gauges).map(([name, value]) => ({
    series: `${name}${selector(target)}`,
    values: fate === "unseen" ? "_" : `${value}${scraped}`,
  }));
  return [{ series: `up${selector(target)}`, values: UP[fate] }, ...own];
}

/** A sidecar of each pod is scraped too, and stays up with its pod. */
function clusterSeries(key: ClusterKey, fates: readonly Fate[], gauges: Gauges = {}): Series[] {
  return fates.flatMap((fate, ordinal) => {
    const member = podMember(key, ordinal);
    const sidecar = { ...member, job: "istio-system/envoy", container: "istio-proxy" };
    return [
      ...seriesOf(member, fate, { etcd_server_has_leader: 1, quorate_members: 3, ...gauges }),
      ...seriesOf(sidecar, fate === "down" ? "up" : fate, {}),
    ];
  });
}

/** The etcd of the Kubernetes itself, as kube-prometheus-stack scrapes it. */
const CONTROL_PLANE: Labels = { job: "kube-etcd", namespace: "kube-system", container: "etcd" };

interface Scenario {
  /** Of the three members of `data/kv`. */
  readonly members?: readonly Fate[];
  /** What they report. */
  readonly gauges?: Gauges;
  readonly spec?: Partial<QuorateClusterSpec>;
  readonly operators?: readonly Fate[];
  readonly etcd?: readonly Fate[];
  readonly fires: readonly Labels[];
}

const ofChart = (alertname: string, severity: string): Labels => ({
  alertname,
  job: "data/kv",
  namespace: "data",
  quorate_io_cluster: "kv",
  severity,
});
const ofOperator = (alertname: string, severity: string): Labels => {
  const { job: _, ...labels } = ofChart(alertname, severity);
  return labels;
};

const WELL: readonly Fate[] = ["up", "up", "up"];

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "no alert while all is well": { fires: [] },
  "a member that is down": {
    members: ["up", "down", "up"],
    fires: [ofChart("QuorateMembersDown", "warning"), ofOperator("QuorateMembersDown", "warning")],
  },
  "members without a leader": {
    gauges: { etcd_server_has_leader: 0 },
    fires: [ofChart("QuorateNoLeader", "critical"), ofOperator("QuorateNoLeader", "critical")],
  },
  "a database that is nearly full": {
    gauges: { etcd_mvcc_db_total_size_in_bytes: 90, etcd_server_quota_backend_bytes: 100 },
    fires: [ofOperator("QuorateDatabaseNearlyFull", "warning")],
  },
  "no alert for large files that do not count toward the quota": {
    gauges: {
      quorate_store_quota_used_bytes: 50,
      etcd_mvcc_db_total_size_in_bytes: 90,
      etcd_server_quota_backend_bytes: 100,
    },
    fires: [],
  },
  "a full disk": {
    gauges: { quorate_log_full: 1 },
    fires: [ofChart("QuorateLogFull", "critical"), ofOperator("QuorateLogFull", "critical")],
  },
  "a member without a pod": {
    members: ["up", "gone", "up"],
    fires: [
      ofChart("QuorateTargetsMissing", "warning"),
      ofOperator("QuorateMembersDown", "warning"),
    ],
  },
  "a page if all members are down": {
    members: ["down", "down", "down"],
    fires: [
      ofChart("QuorateInsufficientMembers", "critical"),
      ofChart("QuorateMembersDown", "warning"),
      ofOperator("QuorateInsufficientMembers", "critical"),
      ofOperator("QuorateMembersDown", "warning"),
    ],
  },
  "a page if no member has a pod": {
    members: ["gone", "gone", "gone"],
    fires: [
      ofOperator("QuorateInsufficientMembers", "critical"),
      ofOperator("QuorateMembersDown", "warning"),
    ],
  },
  "no alert for a hibernating cluster": {
    members: ["gone", "gone", "gone"],
    spec: { replicas: 0 },
    fires: [],
  },
  "no page for a cluster that does not exist yet": {
    members: ["unseen", "unseen", "unseen"],
    fires: [ofOperator("QuorateMembersDown", "warning")],
  },
  "no alert for members that Prometheus need not scrape": {
    members: ["unseen", "unseen", "unseen"],
    spec: { monitoring: { podMonitor: "Disabled" } },
    fires: [],
  },
  "no alert for an operator in reserve that is down": { operators: ["up", "down"], fires: [] },
  "that no operator works": {
    operators: ["gone", "down"],
    fires: [
      {
        alertname: "QuorateOperatorDown",
        job: "quorate-system/quorate-quorate-operator",
        namespace: "quorate-system",
        severity: "warning",
      },
    ],
  },
  "the loss of another etcd as its own": {
    etcd: ["up", "down", "down"],
    fires: [
      ["QuorateInsufficientMembers", "critical"],
      ["QuorateMembersDown", "warning"],
    ].map(([alertname = "", severity = ""]) => ({
      alertname,
      job: "kube-etcd",
      namespace: "kube-system",
      severity,
    })),
  },
};

function firing(alerts: readonly Labels[]): ExpressionTest[] {
  const labels = "alertname, job, namespace, quorate_io_cluster, severity";
  return [
    {
      expr: `group by (${labels}) (ALERTS{alertstate="firing"})`,
      eval_time: "30m",
      exp_samples: alerts.map((each) => ({ labels: selector(each), value: 1 })),
    },
  ];
}

let chart: readonly Rendered[] = [];
before(async () => {
  const values = ["metrics.podMonitor.enabled=true", "metrics.rules.enabled=true"];
  chart = objectsOf(await render("crds.enabled=false", ...values));
});

function ofKind(kind: string): Rendered {
  const found = chart.find((object) => object.kind === kind);
  assert.ok(found !== undefined, kind);
  return found;
}

function chartRules(): readonly RuleGroup[] {
  return (ofKind("PrometheusRule")["spec"] as { readonly groups: readonly RuleGroup[] }).groups;
}

function operator(replica: number): Labels {
  return labelsOfTarget(ofKind("PodMonitor") as unknown as PodMonitor, {
    pod: `quorate-operator-${replica}`,
    podLabels: { "app.kubernetes.io/name": "quorate-operator" },
    container: "operator",
    port: "metrics",
    address: `10.2.0.${replica}:8080`,
  });
}

describe("on Kubernetes, Prometheus reports", () => {
  for (const [title, scenario] of Object.entries(SCENARIOS))
    it(title, async () => {
      const { members = WELL, operators = ["up", "up"], etcd = WELL, spec, fires } = scenario;
      const series = [
        ...clusterSeries(KV, members, scenario.gauges),
        ...OTHERS.flatMap((key) => clusterSeries(key, WELL)),
        ...operators.flatMap((fate, replica) =>
          seriesOf(operator(replica), fate, { quorate_operator_leader: replica === 0 ? 1 : 0 }),
        ),
        ...etcd.flatMap((fate, at) =>
          seriesOf({ ...CONTROL_PLANE, instance: `10.3.0.${at}:2381` }, fate, {
            etcd_server_has_leader: 1,
          }),
        ),
      ];
      const groups = [
        ...chartRules(),
        ...rulesOf(KV, spec),
        ...OTHERS.flatMap((key) => rulesOf(key)),
      ];
      const test: RuleTest = {
        interval: "1m",
        input_series: series,
        promql_expr_test: firing(fires),
      };
      await testRules({ scenario: { groups, tests: [test] } });
    });
});

const HOUR = 3_600;
const HEALTHY = "quorate_operator_cluster_backup_healthy";
const ARCHIVED = "quorate_operator_cluster_archive_ready";
const LEFT_BEHIND = "quorate_operator_cluster_history_left_behind";
const SUCCESS = "quorate_operator_schedule_last_success_timestamp_seconds";
const INTERVAL = "quorate_operator_schedule_interval_seconds";

interface BackupCase {
  readonly at: string;
  /** Labels of the alert, besides those of the rule. */
  readonly labels: Labels;
  /** Metrics with their labels and values. */
  readonly series: readonly (readonly [string, Labels, string])[];
}

const BACKUP_CASES: Readonly<Record<string, BackupCase>> = {
  QuorateBackupUnhealthy: {
    at: "30m",
    labels: { namespace: "data", cluster: "kv" },
    series: [
      [HEALTHY, { namespace: "data", cluster: "kv" }, "1x5 0x60"],
      [HEALTHY, { namespace: "other", cluster: "kv" }, "1x60"],
      [HEALTHY, { namespace: "data", cluster: "short" }, "1x20 0x60"],
    ],
  },
  QuorateArchiveUnhealthy: {
    at: "30m",
    labels: { namespace: "data", cluster: "kv" },
    series: [
      [ARCHIVED, { namespace: "data", cluster: "kv" }, "1x5 0x60"],
      [ARCHIVED, { namespace: "other", cluster: "kv" }, "1x60"],
    ],
  },
  QuorateHistoryLeftBehind: {
    at: "30m",
    labels: { namespace: "data", cluster: "kv" },
    series: [
      [LEFT_BEHIND, { namespace: "data", cluster: "kv" }, "0x5 1x60"],
      [LEFT_BEHIND, { namespace: "other", cluster: "kv" }, "1x5 0x60"],
    ],
  },
  QuorateBackupOld: {
    at: "5h",
    labels: { namespace: "data", cluster: "kv", schedule: "hourly" },
    series: [
      [SUCCESS, { namespace: "data", cluster: "kv", schedule: "hourly" }, `${HOUR}x400`],
      [INTERVAL, { namespace: "data", cluster: "kv", schedule: "hourly" }, `${HOUR}x400`],
      [SUCCESS, { namespace: "other", cluster: "kv", schedule: "hourly" }, `${HOUR}+60x400`],
      [INTERVAL, { namespace: "other", cluster: "kv", schedule: "hourly" }, `${HOUR}x400`],
      [SUCCESS, { namespace: "data", cluster: "kv", schedule: "daily" }, `${HOUR}x400`],
      [INTERVAL, { namespace: "data", cluster: "kv", schedule: "daily" }, `${24 * HOUR}x400`],
      [SUCCESS, { namespace: "data", cluster: "kv", schedule: "suspended" }, "0x400"],
    ],
  },
};

describe("the alerts for backups", () => {
  const rules = readRules(OPERATOR_ALERTS_FILE);

  /** Prometheus keeps the namespace of the pod, and renames that of the metric. With `honor_labels` it keeps the metric's. */
  const scraped = (labels: Labels, honored: boolean): Labels => {
    const { namespace = "", ...rest } = labels;
    const own = honored ? { namespace } : { exported_namespace: namespace };
    return { ...operator(0), ...own, ...rest };
  };

  for (const [alert, { at, labels, series }] of Object.entries(BACKUP_CASES))
    it(`${alert} fires only for the cluster that lacks them`, async () => {
      const rule = rules.find((each) => each.alert === alert);
      assert.ok(rule !== undefined);
      const expected = {
        exp_labels: { ...rule.labels, ...labels },
        exp_annotations: rule.annotations,
      };
      const tests = [false, true].map((honored): RuleTest => ({
        interval: "1m",
        input_series: series.map(([name, own, values]) => ({
          series: `${name}${selector(scraped(own, honored))}`,
          values,
        })),
        alert_rule_test: [{ eval_time: at, alertname: alert, exp_alerts: [expected] }],
      }));
      await testRules({ [alert]: { groups: [{ name: "tested", rules: [rule] }], tests } });
    });

  it("use only metrics that the operator exports", async () => {
    const exported = (await new Metrics("1.2.3").registry.getMetricsAsJSON()).map(
      ({ name }) => name,
    );
    const asked = rules.flatMap(({ expr }) => expr.match(/quorate_operator_\w+/g) ?? []);
    assert.deepEqual(
      asked.filter((name) => !exported.includes(name)),
      [],
    );
    assert.ok(asked.length >= 5);
  });
});

describe("the alerts for archives", () => {
  const rules = readRules(OPERATOR_ALERTS_FILE);
  const archive = ({ namespace, name }: ClusterKey): Labels => {
    const metadata = { namespace, name, uid: name };
    const spec = { storage: { size: "8Gi" } };
    const head = { apiVersion: "quorate.io/v1alpha1", kind: "QuorateCluster" };
    const { object } = buildArchiveMonitor({ ...head, metadata, spec });
    return labelsOfTarget(object as unknown as PodMonitor, {
      pod: `${name}-archive-0`,
      podLabels: {},
      container: "transfer",
      port: "metrics",
      address: "10.4.0.1:8080",
    });
  };
  const lag = "quorate_archive_lag_seconds";
  const gaps = "quorate_archive_gaps_total";

  for (const [alert, metric, bad, good] of [
    // One that stores every five minutes is up to date for a moment each time.
    [
      "QuorateArchiveBehind",
      lag,
      "4x5 100+60x40",
      "10 110 210 310 10 110 210 310 10 110 210 310 10 110 210 310 10 110 210 310 10 110 210 310 10 110 210 310 10 110 210",
    ],
    ["QuorateArchiveGap", gaps, "0x10 1x40", "3x50"],
  ] as const)
    it(`${alert} names the cluster`, async () => {
      const rule = rules.find((each) => each.alert === alert);
      assert.ok(rule !== undefined);
      const [one, other] = [archive(KV), archive({ namespace: "other", name: "kv" })];
      assert.equal(one["quorate_io_cluster"], "kv");
      const expected = {
        exp_labels: { ...rule.labels, ...one },
        exp_annotations: rule.annotations,
      };
      const test: RuleTest = {
        interval: "1m",
        input_series: [
          { series: `${metric}${selector(one)}`, values: bad },
          { series: `${metric}${selector(other)}`, values: good },
        ],
        alert_rule_test: [{ eval_time: "30m", alertname: alert, exp_alerts: [expected] }],
      };
      await testRules({ [alert]: { groups: [{ name: "tested", rules: [rule] }], tests: [test] } });
    });
});
