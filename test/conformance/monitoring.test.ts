// @needs prometheus
/** A Prometheus that scrapes real members has data for the dashboard, and raises no alert. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { MemberClient } from "../support/client.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { filledIn, readDashboard, readRules } from "../support/monitoring.ts";
import { Prometheus } from "./support/prometheus.ts";
import { run, Running, tool } from "../support/tools.ts";

/** Panels that are empty while nothing fails, or while a feature is not used. */
const MAY_BE_EMPTY: ReadonlySet<string> = new Set([
  "Slow requests, by phase",
  "Followers behind", // empty everywhere but on the leader, and before it has followers
  "Snapshots",
  "Certificates",
  "Store flushes", // one in half a minute
]);

/** Enough that at least one of them is measured. */
const RANGES_A_ROUND = 20;

/** Sends requests of every kind for some seconds, so that Prometheus can compute rates. */
async function load(cluster: Cluster, seconds: number): Promise<void> {
  const etcdctl = [tool("etcdctl"), `--endpoints=${cluster.endpoints}`];
  const watch = new Running([...etcdctl, "watch", "--prefix", "key"]);
  const end = performance.now() + seconds * 1000;
  for (let at = 0; performance.now() < end; at++) {
    await run([...etcdctl, "put", `key${at}`, "value"]);
    await run([...etcdctl, "get", `key${at}`]);
    await run([...etcdctl, "lease", "grant", "60"]);
    for (const { clientUrl, endpoint } of cluster.members) {
      await fetch(`${clientUrl}/readyz`);
      const client = new MemberClient(endpoint);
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
  let cluster: Cluster | null = null;
  let prometheus: Prometheus | null = null;
  const started = (): { readonly cluster: Cluster; readonly prometheus: Prometheus } => {
    assert.ok(cluster !== null && prometheus !== null, "both have started");
    return { cluster, prometheus };
  };

  before(async () => {
    const ports = await freePorts(3);
    cluster = await Cluster.start({
      product: "quorate",
      members: 3,
      flags: ["--metrics=extensive"],
      flagsOf: (at) => [`--listen-metrics-urls=http://127.0.0.1:${ports[at] ?? 0}`],
    });
    prometheus = await Prometheus.start(
      ports.map((port) => ({ job: "quorate", instance: `127.0.0.1:${port}` })),
      [{ name: "shipped", rules: readRules() }],
    );
    await load(cluster, 12);
  });

  after(async () => {
    await prometheus?.stop();
    await cluster?.stop();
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
