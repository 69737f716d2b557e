/** The dashboard, the alerts and the reference match the metrics that a member exports. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";

import {
  OPERATOR_ALERTS_FILE,
  filledIn,
  metricsOf,
  readDashboard,
  readRules,
} from "../support/monitoring.ts";
import { rulesOf } from "../support/scraped.ts";
import { metricRow } from "../../node/tooling/generate/reference/metrics.ts";
import { labelNames, type Metric, parseMetrics, scrape, valueOf } from "../support/scrape.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { STABLE, withMembers } from "../support/members.ts";

/** Removes the suffixes of histogram series. */
function withoutSuffixes(names: readonly string[], known: ReadonlySet<string>): string[] {
  return names.map((name) => {
    const base = name.replace(/_(bucket|sum|count)$/, "");
    return known.has(base) ? base : name;
  });
}

/** The table rows of the reference. */
function documentedRows(): string[] {
  const text = readFileSync(new URL("../../docs/reference/metrics.md", import.meta.url), "utf8");
  return text.split("\n").filter((line) => line.startsWith("| `"));
}

function rowOf(metric: Metric): string {
  return `| ${metricRow({ ...metric, labelNames: labelNames(metric) }).join(" | ")} |`;
}

/** Labels come with samples, so a metric that has no samples yet is compared without them. */
function fits(row: string, metric: Metric): boolean {
  if (metric.samples.length > 0) return row === rowOf(metric);
  return row.replace(/\{[^}]*\}/, "") === rowOf(metric);
}

describe("monitoring", () => {
  it("uses metrics that exist, and the reference lists each with its labels", async () => {
    await withMembers(2, ["--metrics=extensive"], async (cluster) => {
      const metrics = await scrape(cluster.member(0).clientUrl);
      const known = new Set(metrics.keys());
      const panels = readDashboard().panels.flatMap(({ targets }) => targets ?? []);
      const used = [...panels, ...readRules()].flatMap(({ expr }) => metricsOf(filledIn(expr)));
      assert.ok(used.length > 100, "the expressions were read");
      const unknown = withoutSuffixes(used, known).filter((name) => !known.has(name));
      assert.deepEqual([...new Set(unknown)], []);

      const documented = [...metrics.values()].filter(({ name }) => !name.startsWith("nodejs_"));
      const rows = documentedRows();
      const missing = documented.filter((metric) => !rows.some((row) => fits(row, metric)));
      assert.equal(missing.map(rowOf).join("\n"), "", "rows that the reference should have");
      assert.equal(rows.length, documented.length, "it has no others");
    });
  });

  it("gets metrics and health from --listen-metrics-urls with TLS", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-metrics-"));
    const [port = 0] = await freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    const tls = new Pki(folder);
    const flags = [...STABLE, `--listen-metrics-urls=${url}`];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags, tls });
    try {
      const metrics = parseMetrics((await tls.get(`${url}/metrics`)).body);
      assert.equal(valueOf(metrics.get("etcd_server_has_leader")), 1);
      const days = (valueOf(metrics.get("quorate_tls_certificate_expiry_seconds")) ?? 0) / 86_400;
      assert.ok(days > 0, "the expiry of the certificate is reported");
      assert.match((await tls.get(`${url}/health`)).body, /"health":"true"/);
      await assert.rejects(fetch(url.replace("https", "http")), "plaintext is rejected");
    } finally {
      await cluster.stop();
      rmSync(folder, { recursive: true });
    }
  });

  it("has only alerts that the manual explains", () => {
    const manual = readFileSync(new URL("../../docs/troubleshooting.md", import.meta.url), "utf8");
    const own = rulesOf({ namespace: "data", name: "kv" }).flatMap(({ rules }) => rules);
    const names = [...readRules(), ...readRules(OPERATOR_ALERTS_FILE), ...own].map(
      ({ alert }) => alert,
    );
    assert.ok(names.length > 30, "the rules were read");
    assert.deepEqual(
      names.filter((name) => !manual.includes(`\`${name}\``)),
      [],
    );
  });

  it("has a dashboard without overlapping panels, each with its own title", () => {
    const { panels, title, uid } = readDashboard();
    assert.deepEqual([title, uid], ["Quorate", "quorate"]);
    assert.equal(new Set(panels.map(({ id }) => id)).size, panels.length);
    assert.equal(new Set(panels.map((panel) => panel.title)).size, panels.length);
    const taken = new Set<string>();
    for (const { gridPos, title: name } of panels) {
      assert.ok(gridPos.x + gridPos.w <= 24, name);
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x++) {
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y++) {
          assert.ok(!taken.has(`${x},${y}`), `${name} overlaps another panel`);
          taken.add(`${x},${y}`);
        }
      }
    }
  });
});
