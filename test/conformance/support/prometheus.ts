/** A real Prometheus. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../support/cluster.ts";
import type { Labels } from "../../support/pod-monitor.ts";
import { Running, tool, until } from "../../support/tools.ts";
import type { RuleGroup } from "../../support/promtool.ts";

interface QueryResult {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

/** A Prometheus on a free port, which scrapes and evaluates once a second. */
export class Prometheus {
  readonly url: string;
  readonly #process: Running;
  readonly #folder: string;

  private constructor(url: string, process: Running, folder: string) {
    this.url = url;
    this.#process = process;
    this.#folder = folder;
  }

  /** Each target is given by the labels of its series. `instance` is its address. */
  static async start(
    targets: readonly Labels[],
    groups: readonly RuleGroup[],
  ): Promise<Prometheus> {
    const [port = 0] = await freePorts(1);
    const folder = mkdtempSync(join(tmpdir(), "conformance-prometheus-"));
    const [file, rules] = [join(folder, "prometheus.yaml"), join(folder, "rules.yaml")];
    const configs = targets.map((labels) => ({ targets: [labels["instance"]], labels }));
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: [rules],
      scrape_configs: [{ job_name: "members", static_configs: configs }],
    };
    // JSON is YAML.
    writeFileSync(rules, JSON.stringify({ groups }));
    writeFileSync(file, JSON.stringify(config));
    const command = [
      tool("prometheus"),
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(folder, "tsdb")}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ];
    const running = new Running(command, { timeoutMs: 300_000 });
    const started = new Prometheus(`http://127.0.0.1:${port}`, running, folder);
    await until(`prometheus is ready: ${running.stderr}`, 20_000, () => started.#isReady());
    return started;
  }

  async #isReady(): Promise<boolean> {
    try {
      return (await fetch(`${this.url}/-/ready`)).ok;
    } catch {
      return false;
    }
  }

  async #get(path: string): Promise<unknown> {
    const answer = await fetch(`${this.url}${path}`);
    const body = (await answer.json()) as { readonly status: string; readonly data: unknown };
    assert.equal(body.status, "success", `${path}: ${JSON.stringify(body)}`);
    return body.data;
  }

  async query(expression: string): Promise<readonly QueryResult[]> {
    const data = await this.#get(`/api/v1/query?query=${encodeURIComponent(expression)}`);
    return (data as { readonly result: readonly QueryResult[] }).result;
  }

  async targets(): Promise<readonly { readonly health: string; readonly lastError: string }[]> {
    const data = await this.#get("/api/v1/targets?state=active");
    return (data as { readonly activeTargets: { health: string; lastError: string }[] })
      .activeTargets;
  }

  async labelValues(selector: string, label: string): Promise<readonly string[]> {
    const match = encodeURIComponent(selector);
    return (await this.#get(`/api/v1/label/${label}/values?match[]=${match}`)) as string[];
  }

  async stop(): Promise<void> {
    this.#process.child.kill("SIGTERM");
    await this.#process.finished;
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
