/** promtool's tests of rules, and series in its notation. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Labels } from "./pod-monitor.ts";
import { run, tool } from "./tools.ts";

/** It takes seconds of processor time. */
const TIMEOUT_MS = 300_000;

export interface Series {
  readonly series: string;
  /** One each minute, such as `1x60` for 61 times the same. */
  readonly values: string;
}

export interface ExpectedAlert {
  readonly exp_labels: Labels;
  readonly exp_annotations: Labels;
}

export interface ExpressionTest {
  readonly expr: string;
  readonly eval_time: string;
  readonly exp_samples: readonly { readonly labels: string; readonly value: number }[];
}

export interface RuleTest {
  readonly interval: "1m";
  readonly input_series: readonly Series[];
  readonly alert_rule_test?: readonly {
    readonly eval_time: string;
    readonly alertname: string;
    readonly exp_alerts: readonly ExpectedAlert[];
  }[];
  readonly promql_expr_test?: readonly ExpressionTest[];
}

export function selector(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return `{${pairs.join(", ")}}`;
}

export interface RuleGroup {
  readonly name: string;
  readonly rules: readonly { readonly alert: string }[];
}

/** Tests for one set of rules. */
export interface Suite {
  readonly groups: readonly RuleGroup[];
  readonly tests: readonly RuleTest[];
}

/** Throws promtool's report if a test fails. It names the file, which has the name of the suite. */
export async function testRules(suites: Readonly<Record<string, Suite>>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "conformance-promtool-"));
  try {
    const files = Object.entries(suites).map(([name, { groups, tests }]) => {
      const rules = `${name}.rules.yaml`;
      const file = join(folder, `${name}.yaml`);
      // JSON is YAML.
      writeFileSync(join(folder, rules), JSON.stringify({ groups }));
      const suite = { rule_files: [rules], evaluation_interval: "1m", tests };
      writeFileSync(file, JSON.stringify(suite));
      return file;
    });
    const { code, stderr } = await run([tool("promtool"), "test", "rules", ...files], {
      timeoutMs: TIMEOUT_MS,
    });
    assert.equal(code, 0, stderr);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
