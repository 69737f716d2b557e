// @needs prometheus
/** A Prometheus that scrapes real members with the operator's flags has data for the dashboard and for each alert. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { withDefaults } from "../../operator/api/apply-defaults.ts";
import { wantedTransport } from "../../operator/cluster/model/transport.ts";
import { buildArguments } from "../../operator/cluster/objects/arguments.ts";
import { MemberClient } from "../support/client.ts";
import { Cluster, STABLE, freePorts } from "../support/cluster.ts";
import { PINNED } from "../support/fixtures/observed.ts";
import { type Rule, filledIn, metricsOf, readDashboard, readRules } from "../support/monitoring.ts";
import { Prometheus } from "./support/prometheus.ts";
import { scrape } from "../support/scrape.ts";
import { podMember, rulesOf } from "../support/scraped.ts";
import { Pki } from "../support/tls.ts";
import { run, Running, tool } from "../support/tools.ts";

/** Panels that are empty while nothing fails, or while a feature is not used. */
const MAY_BE_EMPTY: ReadonlySet<string> = new Set([
  "Slow requests, by phase",
  "Followers behind", // empty everywhere but on the leader, and before it has followers
  "Snapshots",
  "Store flushes", // one in half a minute
]);

/** Metrics that have a series only while something fails, or while a feature is used. */
const OCCASIONAL: ReadonlySet<string> = new Set([
  "etcd_network_snapshot_send_failures",
  "quorate_follow_lag_seconds",
  "quorate_prefix_limit_used_ratio",
]);

const KV = { namespace: "data", name: "kv" };
const SPEC = withDefaults({ storage: { size: "8Gi" } });

/** The flags of a cluster with the default spec, except for names, addresses, and paths, which the test has its own of. */
const OPERATOR_FLAGS = buildArguments(KV, SPEC, {
  ...PINNED,
  transport: wantedTransport(SPEC),
}).filter((flag) => !/^--(name|.*-(dir|file|urls|hostname))=/.test(flag));

const RULES = [...readRules(), ...rulesOf(KV).flatMap(({ rules }) => rules as readonly Rule[])];

/** Enough that at least one of them is measured. */
const RANGES_A_ROUND = 20;

/** Sends requests of every kind for some seconds, so that Prometheus can compute rates. */
async function load(cluster: Cluster, tls: Pki, seconds: number): Promise<void> {
  // A series has a rate only from a member's second request of that type on, so all writes go to one member.
  const etcdctl = [
    tool("etcdctl"),
    `--endpoints=${cluster.members[0].endpoint}`,
    ...tls.clientFlags,
  ];
  const watch = new Running([...etcdctl, "watch", "--prefix", "key"]);
  const end = performance.now() + seconds * 1000;
  for (let at = 0; at < 3 || performance.now() < end; at++) {
    await run([...etcdctl, "put", `key${at}`, "value"]);
    await run([...etcdctl, "get", `key${at}`]);
    await run([...etcdctl, "lease", "grant", "60"]);
    for (const { clientUrl, endpoint } of cluster.members) {
      await tls.get(`${clientUrl}/readyz`);
      const client = new MemberClient(endpoint, tls.channel());
      for (let read = 0; read < RANGES_A_ROUND; read++) {
        await client.call("KV/Range", { key: Buffer.from(`key${at}`) });
      }
      client.close();
    }
  }
  watch.child.kill("SIGTERM");
  await watch.finished;
}

describe("a Prometheus that scrapes three members", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-monitoring-"));
  let metricsUrls: readonly string[] = [];
  let cluster: Cluster | null = null;
  let prometheus: Prometheus | null = null;
  const started = (): { readonly cluster: Cluster; readonly prometheus: Prometheus } => {
    assert.ok(cluster !== null && prometheus !== null, "both have started");
    return { cluster, prometheus };
  };

  before(async () => {
    const ports = await freePorts(3);
    const tls = new Pki(folder);
    metricsUrls = ports.map((port) => `http://127.0.0.1:${port}`);
    cluster = await Cluster.start({
      product: "quorate",
      members: 3,
      tls,
      flags: [...OPERATOR_FLAGS, ...STABLE],
      flagsOf: (at) => [`--listen-metrics-urls=${metricsUrls[at]}`],
    });
    prometheus = await Prometheus.start(
      ports.map((port, at) => ({ ...podMember(KV, at), instance: `127.0.0.1:${port}` })),
      [{ name: "shipped", rules: readRules() }, ...rulesOf(KV)],
    );
    await load(cluster, tls, 12);
  });

  after(async () => {
    await prometheus?.stop();
    await cluster?.stop();
    rmSync(folder, { recursive: true });
  });

  it("finds every target up, on the metrics URLs", async () => {
    const targets = await started().prometheus.targets();
    assert.deepEqual(
      targets.map(({ health, lastError }) => health + lastError),
      ["up", "up", "up"],
    );
  });

  it("provides the values of the dashboard's variables", async () => {
    const { prometheus: asked } = started();
    for (const { name, definition } of readDashboard().templating.list) {
      const [, selector = "", label = ""] =
        /^label_values\((.*), (\w+)\)$/.exec(definition ?? "") ?? [];
      if (selector === "") continue;
      const values = await asked.labelValues(filledIn(selector), label);
      assert.equal(values.length, name === "cluster" ? 1 : 3, name);
    }
  });

  for (const { title, targets } of readDashboard().panels) {
    for (const { refId, expr } of targets ?? []) {
      it(`has data for the panel '${title}' ${refId}`, async () => {
        const result = await started().prometheus.query(filledIn(expr));
        if (MAY_BE_EMPTY.has(title)) return;
        assert.ok(result.length > 0, expr);
        assert.ok(
          result.some(({ value }) => Number.isFinite(Number(value[1]))),
          `${expr} is a number somewhere`,
        );
      });
    }
  }

  it("finds the metrics of each panel and alert, or for the durations of calls, their substitute", async () => {
    const exported = await scrape(metricsUrls[0] ?? "");
    const panels = readDashboard().panels.flatMap(({ targets }) => targets ?? []);
    for (const { expr } of [...panels, ...RULES]) {
      const names = metricsOf(expr).map((name) => name.replace(/_(bucket|sum|count)$/, ""));
      const hasSubstitute = names.includes("etcd_server_request_duration_seconds");
      const needed = names.filter(
        (name) => !hasSubstitute || name !== "grpc_server_handling_seconds",
      );
      assert.deepEqual(
        needed.filter((name) => !exported.has(name)),
        [],
        expr,
      );
    }
  });

  it("has series for each selector in the alerts", async () => {
    const empty = new Set<string>();
    for (const { expr } of RULES)
      for (const [selector, name = ""] of expr.matchAll(/(\w+)\{.*?"\}/g))
        if (
          name !== "up" &&
          !name.startsWith("grpc_server_handling_seconds") &&
          !OCCASIONAL.has(name)
        )
          if ((await started().prometheus.query(selector)).length === 0) empty.add(selector);
    assert.deepEqual([...empty], []);
  });

  it("would report slow requests, if the limit were 0", async () => {
    const { expr = "" } = RULES.find(({ alert }) => alert === "QuorateGRPCRequestsSlow") ?? {};
    const slow = await started().prometheus.query(expr.replaceAll("> 0.15", "> 0"));
    const types = new Set(slow.map(({ metric }) => metric["type"]));
    assert.deepEqual([...types].toSorted(), ["LeaseGrant", "Put", "Range"]);
  });

  it("fires no alert for a healthy cluster", async () => {
    const firing = await started().prometheus.query('ALERTS{alertstate="firing"}');
    assert.deepEqual(
      firing.map(({ metric }) => metric),
      [],
    );
  });

  it("stores the same values that the members export", async () => {
    const { prometheus: asked } = started();
    const sum = async (expression: string): Promise<number> =>
      Number((await asked.query(expression))[0]?.value[1]);
    assert.equal(await sum("sum(etcd_server_is_leader)"), 1);
    assert.equal(await sum("min(etcd_server_has_leader)"), 1);
    assert.equal(await sum("min(quorate_members)"), 3);
    assert.equal(await sum("count(count by (etcd_cluster_version) (etcd_cluster_version))"), 1);
  });
});
