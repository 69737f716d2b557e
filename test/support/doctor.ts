/** Runs `quorate ctl doctor` in this process. */
import assert from "node:assert/strict";
import type { Diagnosis, Finding, FindingKind } from "../../src/reports/doctor-report.ts";
import { command } from "../unit/node/cli/command-io.ts";

export interface Verdict extends Diagnosis {
  readonly code: number;
}

export async function doctor(args: readonly string[]): Promise<Verdict> {
  const { code, stdout, stderr } = await command(["ctl", "doctor", "-w", "json", ...args]);
  assert.equal(stderr, "");
  return { ...(JSON.parse(stdout) as Diagnosis), code };
}

/** Kind and member of each finding but those that are in order. */
export function named({ findings }: Pick<Diagnosis, "findings">): string[] {
  return findings
    .filter(({ severity }) => severity !== "ok")
    .map(({ severity, kind, member }) => `${severity} ${kind} ${member ?? "-"}`);
}

/** Asks until there is such a finding, and `isComplete` accepts it: members take a few seconds to notice a fault. */
export async function awaitFinding(
  args: readonly string[],
  kind: FindingKind,
  member: string | null,
  isComplete: (finding: Finding) => boolean = () => true,
): Promise<Finding & { readonly verdict: Verdict }> {
  const endMs = performance.now() + 40_000;
  for (;;) {
    const verdict = await doctor(args);
    const found = verdict.findings.find(
      (one) => one.kind === kind && one.member === member && isComplete(one),
    );
    if (found !== undefined) return { ...found, verdict };
    assert.ok(
      performance.now() < endMs,
      `no ${kind} ${member}: ${JSON.stringify(verdict, null, 1)}`,
    );
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
}
