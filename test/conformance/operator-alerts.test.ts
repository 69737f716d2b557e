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
import { QUORATE_USER } from "../../operator/kube/resources.ts";
import { Metrics } from "../../operator/metrics.ts";
import { Replicas } from "../model/operator/replicas.ts";
import { MINUTE, idOf } from "../model/operator/settled.ts";
import { createStore } from "../model/operator/theme-differences.ts";
import { NAMESPACE } from "../model/operator/world.ts";
import { CONDITION_CASES } from "./support/condition-cases.ts";
import { SETUPS, type Scrapes, ingested, scrapesOf } from "./support/operator-scrapes.ts";
import { type Labels, type PodMonitor, labelsOfTarget } from "../support/pod-monitor.ts";
import { type Rendered, objectsOf, render } from "./support/helm.ts";
import { OPERATOR_ALERTS_FILE, readRules } from "../support/monitoring.ts";
import {
  type ExpressionTest,
  type RuleGroup,
  type RuleTest,
  type Series,
  type Suite,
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

const IDENTITY =
  "alertname, namespace, quorate_io_cluster, kind, name, schedule, condition, reason";

/** Checks the alerts that fire in each of the given minutes, however Prometheus is set up. */
async function expectAlerts(
  scrapes: Scrapes,
  byMinute: Readonly<Record<number, readonly Labels[]>>,
): Promise<void> {
  const expected = Object.entries(byMinute).map(([minute, alerts]) => ({
    expr: `group by (${IDENTITY}) (ALERTS{alertstate="firing"})`,
    eval_time: `${minute}m`,
    exp_samples: alerts.map((each) => ({ labels: selector(each), value: 1 })),
  }));
  const groups = chartRules().map((group) => ({
    ...group,
    rules: group.rules.filter((rule) => JSON.stringify(rule).includes("quorate_operator_")),
  }));
  const suites = Object.entries(SETUPS).map(([name, setup]): [string, Suite] => [
    name,
    {
      groups,
      tests: [
        {
          interval: "1m",
          input_series: ingested(scrapes, setup, operator),
          promql_expr_test: expected,
        },
      ],
    },
  ]);
  await testRules(Object.fromEntries(suites));
}

describe("the alerts for conditions", () => {
  const objects = CONDITION_CASES.map(({ kind = "QuorateCluster", conditions }, at) => ({
    apiVersion: "quorate.io/v1alpha1",
    kind,
    metadata: { namespace: "data", name: `case-${at}` },
    spec: kind === "QuorateBackupStore" ? {} : { clusterRef: { name: "kv" } },
    status: {
      conditions: conditions.map((text) => {
        const [type, status, reason] = text.split(" ");
        return { type, status, reason };
      }),
    },
  }));
  const during = (isThere: (minute: number) => boolean): Promise<Scrapes> =>
    scrapesOf(45, (metrics, minute) => {
      metrics.watched = ({ kind }) =>
        objects.filter((each) => each.kind === kind && isThere(minute));
    });

  it("fire for what waits for a person, and resolve when the resource is gone", async () => {
    const alerts = CONDITION_CASES.flatMap(({ kind, fires }, at) =>
      fires.map((labels) => ({
        ...labels,
        namespace: "data",
        ...(kind === undefined
          ? { quorate_io_cluster: `case-${at}` }
          : { kind, name: `case-${at}` }),
        ...(kind === undefined || kind === "QuorateBackupStore"
          ? {}
          : { quorate_io_cluster: "kv" }),
      })),
    );
    await expectAlerts(await during((minute) => minute <= 35), { 35: alerts, 41: [] });
  });

  it("stay quiet for what lasts only a few minutes, except for a lost quorum", async () => {
    const at = CONDITION_CASES.findIndex(({ conditions }) =>
      conditions.includes("QuorumLost True Suspected"),
    );
    const lost = {
      alertname: "QuorateQuorumLost",
      namespace: "data",
      quorate_io_cluster: `case-${at}`,
    };
    await expectAlerts(await during((minute) => minute <= 3), {
      3: [lost],
      10: [],
      15: [],
      30: [],
    });
  });
});

describe("with the real operator in a modeled Kubernetes, Prometheus reports", () => {
  const alert = (alertname: string, labels: Labels = {}): Labels => ({
    alertname,
    namespace: NAMESPACE,
    quorate_io_cluster: "kv",
    ...labels,
  });

  /** Scrapes two replicas for 45 minutes. Each of `changes` is made after the scrape of its minute. */
  async function history(
    changes: Readonly<Record<number, (operators: Replicas) => unknown>>,
  ): Promise<Scrapes> {
    await using operators = await Replicas.start();
    operators.sandbox.create();
    const scrapes: string[][] = [];
    for (let minute = 0; minute <= 45; minute++) {
      scrapes.push(await operators.scrape());
      await changes[minute]?.(operators);
      await operators.sandbox.time.run(MINUTE);
    }
    return scrapes;
  }

  it("nothing for a new cluster, which then hibernates", async () => {
    const scrapes = await history({ 8: ({ sandbox }) => sandbox.edit({ replicas: 0 }) });
    await expectAlerts(scrapes, { 2: [], 8: [], 20: [], 45: [] });
  });

  it("nothing for a cluster that is paused with work left", async () => {
    const scrapes = await history({
      5: ({ sandbox }) => sandbox.edit({ paused: true, replicas: 5 }),
    });
    assert.match(scrapes[45]?.[0] ?? "", /condition="Ready",status="False"/);
    await expectAlerts(scrapes, { 45: [] });
  });

  it("members that differ, also while the operator's leader changes", async () => {
    const scrapes = await history({
      5: ({ sandbox }) => {
        sandbox.world.odd.add(idOf(sandbox, "kv-2"));
        sandbox.clockAheadMs = 24 * 60 * MINUTE;
      },
      20: (operators) => operators.stopLeader(),
    });
    const differ = alert("QuorateMembersDiffer");
    const stalled = alert("QuorateClusterStalled", { reason: "MembersDiffer" });
    // No replica answers for two minutes.
    await expectAlerts(scrapes.with(21, []).with(22, []), {
      5: [],
      7: [differ],
      22: [differ, stalled],
      23: [differ, stalled],
      45: [differ, stalled, alert("QuorateClusterNotReady")],
    });
  });

  it("a lost quorum, until the members are back", async () => {
    const scrapes = await history({
      3: ({ sandbox }) => sandbox.world.cut.add("kv-1").add("kv-2"),
      37: ({ sandbox }) => sandbox.world.cut.clear(),
    });
    const lost = alert("QuorateQuorumLost");
    await expectAlerts(scrapes, {
      7: [],
      11: [lost],
      37: [lost, alert("QuorateClusterNotReady")],
      45: [],
    });
  });

  it("a task that has failed, a user without a cluster, and a store without its Secret", async () => {
    const scrapes = await history({
      5: (operators) => {
        operators.sandbox.task("lead", { moveLeader: { to: "kv-7" } });
        operators.create(QUORATE_USER, "app", { clusterRef: { name: "typo" } });
        createStore(operators.sandbox);
      },
    });
    const store = { kind: "QuorateBackupStore", name: "s3", reason: "SecretNotFound" };
    await expectAlerts(scrapes, {
      45: [
        alert("QuorateResourceStalled", { kind: "QuorateTask", name: "lead", reason: "Failed" }),
        alert("QuorateResourceNotReady", {
          kind: "QuorateUser",
          name: "app",
          quorate_io_cluster: "typo",
        }),
        { alertname: "QuorateResourceStalled", namespace: NAMESPACE, ...store },
      ],
    });
  });
});

describe("the alerts for backups", () => {
  const HOUR = 3_600;
  const WELL_KEPT = {
    lastSuccessSeconds: 0,
    healthy: true,
    archived: true,
    hasLeftHistoryBehind: false,
  };
  const kv = { namespace: "data", quorate_io_cluster: "kv" };

  for (const [alertname, trouble] of [
    ["QuorateBackupUnhealthy", { healthy: false }],
    ["QuorateArchiveUnhealthy", { archived: false }],
    ["QuorateHistoryLeftBehind", { hasLeftHistoryBehind: true }],
  ] as const)
    it(`${alertname} fires only for the cluster that has the problem`, async () => {
      const scrapes = await scrapesOf(30, ({ backups }, minute) => {
        backups.cluster(KV, { ...WELL_KEPT, ...(minute > 5 ? trouble : {}) });
        for (const key of OTHERS)
          backups.cluster(key, { ...WELL_KEPT, ...(minute > 5 ? {} : trouble) });
      });
      await expectAlerts(scrapes, { 30: [{ alertname, ...kv }] });
    });

  it("QuorateBackupUnhealthy waits 15 minutes", async () => {
    const scrapes = await scrapesOf(30, ({ backups }, minute) =>
      backups.cluster(KV, { ...WELL_KEPT, healthy: minute <= 20 }),
    );
    await expectAlerts(scrapes, { 30: [] });
  });

  it("QuorateBackupOld fires only for the schedule that has missed three backups", async () => {
    const scrapes = await scrapesOf(60, ({ backups }, minute) => {
      const set = (namespace: string, name: string, last: number, interval: number | null): void =>
        backups.schedule(
          { namespace, name },
          { cluster: "kv", lastSuccessSeconds: last, intervalSeconds: interval },
        );
      set("data", "often", 0, HOUR / 6);
      set("other", "often", 60 * minute, HOUR / 6);
      set("data", "daily", 0, 24 * HOUR);
      set("data", "suspended", 0, null);
    });
    await expectAlerts(scrapes, {
      60: [{ alertname: "QuorateBackupOld", schedule: "often", ...kv }],
    });
  });

  it("keep the label cluster, on the metrics and on the alerts", async () => {
    const scrapes = await scrapesOf(20, ({ backups }) =>
      backups.cluster(KV, { ...WELL_KEPT, healthy: false }),
    );
    const expression = (expr: string): ExpressionTest => ({
      expr: `group by (cluster) (${expr})`,
      eval_time: "20m",
      exp_samples: [{ labels: '{cluster="kv"}', value: 1 }],
    });
    const test: RuleTest = {
      interval: "1m",
      input_series: ingested(scrapes, { target: {} }, operator),
      promql_expr_test: [
        "quorate_operator_cluster_backup_healthy",
        'ALERTS{alertstate="firing"}',
      ].map(expression),
    };
    await testRules({ kept: { groups: chartRules(), tests: [test] } });
  });
});

describe("the operator's alerts", () => {
  it("use only metrics that the operator exports, and select only by their labels", () => {
    const { registry } = new Metrics("1.2.3");
    const queries = readRules(OPERATOR_ALERTS_FILE).flatMap(({ expr }) => [
      ...expr.matchAll(/(quorate_operator_\w+)(\{.*?\})?/g),
    ]);
    assert.ok(queries.length >= 20);
    for (const [query, name = "", matchers = ""] of queries) {
      const metric = registry.getSingleMetric(name);
      assert.ok(metric !== undefined, query);
      const labelNames = Reflect.get(metric, "labelNames") as readonly string[];
      for (const [, label = ""] of matchers.matchAll(/(\w+)(?:=|=~|!~)"/g))
        assert.ok(labelNames.includes(label), `${label} in ${query}`);
    }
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
