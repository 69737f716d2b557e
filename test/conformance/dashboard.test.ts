// @needs prometheus
/** promtool evaluates the dashboard's queries for one of several clusters, on Kubernetes and elsewhere. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Labels } from "../support/pod-monitor.ts";
import { metricsOf, readDashboard } from "../support/monitoring.ts";
import { type RuleTest, type Series, selector, testRules } from "../support/promtool.ts";
import { plainMember, podMember } from "../support/scraped.ts";

const { panels, templating } = readDashboard();
const QUERIES = panels.flatMap(({ targets }) => (targets ?? []).map(({ expr }) => expr));
const MEMBERS = [0, 1, 2];

const CLUSTERS: readonly (readonly Labels[])[] = [
  MEMBERS.map((ordinal) => podMember({ namespace: "data", name: "kv" }, ordinal)),
  MEMBERS.map((ordinal) => podMember({ namespace: "other", name: "kv" }, ordinal)),
  MEMBERS.map((ordinal) => plainMember("quorate", ordinal)),
];
const JOBS = ["data/kv", "other/kv", "quorate"];
const OPERATOR: Labels = { job: "quorate-system/quorate-operator", instance: "10.2.0.1:8080" };

/** As Grafana does for one cluster and all of its members. */
function filledIn(expression: string, job: string): string {
  return expression
    .replaceAll("$cluster", job)
    .replaceAll("$instance", ".*")
    .replaceAll("$__rate_interval", "4m");
}

/** Labels that the selectors of a metric ask for, besides those of the target. */
function askedLabels(matchers: string): Labels {
  const pairs = [...matchers.matchAll(/(\w+)(=|!=)"([^"$]*)"/g)];
  return Object.fromEntries(
    pairs.map(([, name = "", operator, value = ""]) => [name, operator === "=" ? value : "other"]),
  );
}

/** Every series that the queries select, as growing counters. */
function seriesOf(target: Labels): Series[] {
  const found = QUERIES.flatMap((query) => [...query.matchAll(/([a-z_]+)\{([^}]*)\}/g)]).flatMap(
    ([, name = "", matchers = ""]) => {
      const labels = { ...target, ...askedLabels(matchers) };
      const buckets = name.endsWith("_bucket") ? [{ le: "0.1" }, { le: "+Inf" }] : [{}];
      return buckets.map((bucket) => `${name}${selector({ ...labels, ...bucket })}`);
    },
  );
  return [...new Set(found)].map((series) => ({
    series,
    values: series.startsWith("up{") ? "1x10" : "1+60x10",
  }));
}

const SERIES = [
  ...CLUSTERS.flat().flatMap(seriesOf),
  { series: `up${selector(OPERATOR)}`, values: "1x10" },
];

async function expect(queries: Readonly<Record<string, readonly Labels[]>>): Promise<void> {
  const test: RuleTest = {
    interval: "1m",
    input_series: SERIES,
    promql_expr_test: Object.entries(queries).map(([expr, labels]) => ({
      expr,
      eval_time: "8m",
      exp_samples: labels.map((each) => ({ labels: selector(each), value: 1 })),
    })),
  };
  await testRules({ dashboard: { groups: [], tests: [test] } });
}

describe("the dashboard", () => {
  it("offers every cluster, and the members of the chosen one", async () => {
    const [clusters = "", members = ""] = templating.list.flatMap(
      ({ definition = "" }) => /^label_values\((.*), \w+\)$/.exec(definition)?.[1] ?? [],
    );
    await expect({
      [`group by (job) (${clusters})`]: JOBS.map((job) => ({ job })),
      [`group by (instance) (${filledIn(members, "data/kv")})`]: (CLUSTERS[0] ?? []).map(
        ({ instance = "" }) => ({ instance }),
      ),
    });
  });

  it("has data in each panel, of the chosen cluster alone", async () => {
    const selected = QUERIES.flatMap((query) => query.match(/\{job=~"\$cluster"/g) ?? []);
    assert.equal(selected.length, QUERIES.flatMap((query) => query.match(/\{/g) ?? []).length);
    assert.ok(QUERIES.flatMap(metricsOf).length > 80, "the queries were read");
    const queries = JOBS.flatMap((job) => QUERIES.map((query) => filledIn(query, job)));
    await expect(Object.fromEntries(queries.map((each) => [`group(${each})`, [{}]])));
  });
});
