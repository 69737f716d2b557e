// @needs prometheus, kubeload
/**
 * A Prometheus in the cluster scrapes the pods that the PodMonitors of chart and operator select, and the client port with mutual
 * TLS. It evaluates the PrometheusRules of both. The test configures it as the Prometheus operator would.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { POD_MONITOR, PROMETHEUS_RULE } from "../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef, Resource } from "../../operator/kube/api.ts";
import { until } from "../support/tools.ts";
import { api, eventually } from "./support/api.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { installKind, removeKind } from "../support/kinds.ts";
import { OPERATOR_NAMESPACE, installOperator, operatorPods } from "./support/operator.ts";
import { NO_PROGRAMS } from "./support/program.ts";
import type { PodMonitor } from "../support/pod-monitor.ts";
import { Prometheus, type PrometheusRule, SECURE_JOB } from "./support/prometheus.ts";

const KINDS = [POD_MONITOR, PROMETHEUS_RULE];
const SEEN_MS_MAX = 60_000;
const OPERATOR: ObjectRef = { namespace: OPERATOR_NAMESPACE, name: "quorate-operator" };

async function awaited<T extends KubeObject>(resource: Resource, ref: ObjectRef): Promise<T> {
  const what = `the ${resource.kind} ${ref.name} is there`;
  const found = await eventually<T>(what, resource, ref, (it) => it !== null, SEEN_MS_MAX);
  if (found === null) throw new Error(what);
  return found;
}

describe("a Prometheus beside a cluster of three", { skip: NO_PROGRAMS }, () => {
  let cluster: ClusterUnderTest;
  let prometheus: Prometheus;
  const alerts: string[] = [];

  before(async () => {
    for (const kind of KINDS) await installKind(api, kind);
    await installOperator("metrics.podMonitor.enabled=true", "metrics.rules.enabled=true");
    cluster = await ClusterUnderTest.create("e2e-monitoring", { replicas: 3 });
    await cluster.ready(120_000);
    const monitors: PodMonitor[] = [];
    const rules: PrometheusRule[] = [];
    for (const ref of [cluster.ref, OPERATOR]) {
      monitors.push(await awaited(POD_MONITOR, ref));
      rules.push(await awaited(PROMETHEUS_RULE, ref));
    }
    for (const { spec } of rules)
      alerts.push(...spec.groups.flatMap((group) => group.rules.map(({ alert }) => alert)));
    prometheus = await Prometheus.start(cluster.ref, monitors, rules);
  });
  after(async () => {
    await cluster.remove();
    await installOperator();
    for (const kind of KINDS) await removeKind(api, kind);
  });

  it("scrapes every member, over plaintext and mutual TLS, and every operator", async () => {
    const operators = (await operatorPods()).length;
    const jobs = {
      [`e2e-monitoring/kv`]: 3,
      [SECURE_JOB]: 3,
      [`${OPERATOR_NAMESPACE}/quorate-operator`]: operators,
    };
    let seen: Record<string, number> = {};
    await until(
      `all targets are up; they are ${JSON.stringify(await prometheus.targets())}`,
      SEEN_MS_MAX,
      async () => {
        const up = await prometheus.query("count by (job) (up == 1)");
        seen = Object.fromEntries(up.map(({ metric, value }) => [metric["job"] ?? "", value]));
        return Object.entries(jobs).every(([job, count]) => seen[job] === count);
      },
      500,
    );
    assert.deepEqual(seen, jobs);
  });

  it("has metrics that show the state of the members and their operator", async () => {
    const one = async (expression: string): Promise<number | undefined> =>
      (await prometheus.query(expression))[0]?.value;
    const members = 'namespace="e2e-monitoring",pod=~"kv-[0-9]+",quorate_io_cluster="kv"';
    assert.equal(await one(`sum(etcd_server_is_leader{${members}})`), 1);
    assert.equal(await one(`min(etcd_server_has_leader{${members}})`), 1);
    assert.equal(await one(`min(quorate_members{${members}})`), 3);
    assert.equal(await one(`count(etcd_server_is_leader{${members},quorate_io_role="voter"})`), 3);
    assert.equal(await one(`sum(etcd_server_is_leader{job="${SECURE_JOB}"})`), 1);
    assert.equal(await one("sum(quorate_operator_leader)"), 1);
  });

  it("evaluates the rules of the chart and of the cluster, and no alert fires", async () => {
    await until(
      "every rule was evaluated",
      SEEN_MS_MAX,
      async () => (await prometheus.rules()).every(({ health }) => health !== "unknown"),
      500,
    );
    const rules = await prometheus.rules();
    assert.deepEqual(rules.map(({ name }) => name).toSorted(), alerts.toSorted());
    for (const { name, health, state, lastError } of rules) {
      assert.equal(health, "ok", `${name}: ${lastError ?? ""}`);
      assert.notEqual(state, "firing", name);
    }
  });

  it("notices that a member is down", async () => {
    await cluster.replacePod(0, null, SEEN_MS_MAX);
    const expression =
      'max_over_time(ALERTS{alertname="QuorateMembersDown",alertstate="pending"}[5m])';
    await until(
      "QuorateMembersDown was pending",
      SEEN_MS_MAX,
      async () => (await prometheus.query(expression)).length > 0,
      500,
    );
    await cluster.ready(SEEN_MS_MAX);
  });
});
