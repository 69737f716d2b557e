// @needs prometheus
/** promtool checks each alert for members: it fires for the cluster that has the problem, and for no other one. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ALERT_CASES, type AlertCase, type SeriesValues } from "./support/alert-cases.ts";
import { ALERTS_FILE, readRules } from "../support/monitoring.ts";
import {
  type RuleTest,
  type Series,
  type Suite,
  selector,
  testRules,
} from "../support/promtool.ts";
import { plainMember, podMember } from "../support/scraped.ts";
import type { Labels } from "../support/pod-monitor.ts";
import { run, tool } from "../support/tools.ts";

/** The labels of a member by its ordinal. */
type Cluster = (ordinal: number) => Labels;

interface Deployment {
  readonly bad: Cluster;
  readonly good: readonly Cluster[];
}

/** The last member of a cluster on Kubernetes is a learner, which must not make it a cluster of its own. */
function onKubernetes(namespace: string, name: string): Cluster {
  return (ordinal) => podMember({ namespace, name }, ordinal, ordinal === 2 ? "learner" : "voter");
}

const DEPLOYMENTS: readonly Deployment[] = [
  {
    bad: (ordinal) => plainMember("quorate-bad", ordinal),
    good: [(ordinal) => plainMember("etcd-good", ordinal)],
  },
  {
    bad: onKubernetes("data", "kv"),
    good: [onKubernetes("data", "db"), onKubernetes("other", "kv")],
  },
];

/** Labels in which the members of a cluster differ. */
const OF_MEMBERS: ReadonlySet<string> = new Set(["instance", "pod", "quorate_io_role"]);

/** Every member is up and knows a leader, unless the case says otherwise. */
const WELL: SeriesValues = Object.fromEntries(
  ["up", "etcd_server_has_leader"].flatMap((name) =>
    ["a", "b", "c"].map((member) => [`${name}{instance="${member}"}`, "1x100"]),
  ),
);

function seriesOf(cluster: Cluster, values: SeriesValues): Series[] {
  return Object.entries({ ...WELL, ...values }).map(([name, each]) => ({
    series: name.replace(/instance="([abc])"/, (_, member: string) =>
      selector(cluster("abc".indexOf(member))).slice(1, -1),
    ),
    values: each,
  }));
}

/** Puts `text` in place of the template that queries further series. */
function rendered(annotations: Labels, text: string): Labels {
  return Object.fromEntries(
    Object.entries(annotations).map(([name, template]) => [
      name,
      template.replace(/\{\{ range .*\{\{ end \}\}/, text),
    ]),
  );
}

function ruleTest(of: AlertCase, { bad, good }: Deployment): RuleTest {
  const rules = readRules().filter(({ alert }) => alert === of.alert);
  const expected = rules.filter(({ labels }) => of.severities.includes(labels["severity"] ?? ""));
  const { instance, ...own } = of.labels;
  const labels = Object.entries(bad(0)).filter(
    ([name]) => instance !== undefined || !OF_MEMBERS.has(name),
  );
  return {
    interval: "1m",
    input_series: [
      ...seriesOf(bad, of.fires),
      ...good.flatMap((cluster) => seriesOf(cluster, of.quiet)),
    ],
    alert_rule_test: [
      {
        eval_time: of.at,
        alertname: of.alert,
        exp_alerts: expected.map((rule) => ({
          exp_labels: { ...(Object.fromEntries(labels) as Labels), ...rule.labels, ...own },
          exp_annotations: rendered(rule.annotations, of.queried ?? ""),
        })),
      },
    ],
  };
}

describe("alert rules", () => {
  it("are accepted by promtool", async () => {
    const { code, stdout, stderr } = await run([tool("promtool"), "check", "rules", ALERTS_FILE]);
    assert.equal(code, 0, stdout + stderr);
  });

  it("are covered by test cases, for each severity", () => {
    const covered = ALERT_CASES.flatMap(({ alert, severities }) =>
      severities.map((severity) => `${alert} ${severity}`),
    );
    const rules = readRules().map(({ alert, labels }) => `${alert} ${labels["severity"]}`);
    assert.deepEqual([...new Set(covered)].toSorted(), rules.toSorted());
  });

  it("fire only when they should, for members on Kubernetes and elsewhere", async () => {
    const suites = ALERT_CASES.map((each, at): [string, Suite] => [
      `${each.alert}-${at}`,
      {
        groups: [
          { name: "tested", rules: readRules().filter(({ alert }) => alert === each.alert) },
        ],
        tests: DEPLOYMENTS.map((deployment) => ruleTest(each, deployment)),
      },
    ]);
    await testRules(Object.fromEntries(suites));
  });
});
