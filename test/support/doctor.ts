/** Runs `quorate ctl doctor` in this process. */
import assert from "node:assert/strict";
// The first call would otherwise load these, which can block this process for seconds, and with it the links that it proxies.
import "../../node/cli/ctl/commands.ts";
import "../../node/cli/ctl/ctl.ts";
import "../../src/reports/doctor.ts";
import type { Diagnosis, Finding, FindingKind } from "../../src/reports/doctor-report.ts";
import { command } from "./command-io.ts";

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

export function isAbout(finding: Finding, member: string | RegExp | null): boolean {
  return member instanceof RegExp ? member.test(finding.member ?? "") : finding.member === member;
}

/** Each subject must be listed as not checked for this reason, and not as in order. */
export function assertUnchecked(
  { findings, notChecked }: Diagnosis,
  subjects: readonly string[],
  reason: RegExp,
): void {
  const summary = findings.at(-1)?.cause ?? "";
  const fine = /Nothing found in: ([^.]*)/.exec(summary)?.[1]?.split(", ") ?? [];
  for (const subject of subjects) {
    const isListed = notChecked.some((one) => one.subject === subject && reason.test(one.reason));
    assert.ok(isListed && !fine.includes(subject), `${subject}: ${summary}`);
    assert.match(summary, new RegExp(`Not checked: [^(]*${subject}`));
  }
}

/** Asks until there is such a finding, and `isComplete` accepts it: members take a few seconds to notice a fault. */
export async function awaitFinding(
  args: readonly string[],
  kind: FindingKind,
  member: string | RegExp | null,
  isComplete: (finding: Finding) => boolean = () => true,
): Promise<Finding & { readonly verdict: Verdict }> {
  const endMs = performance.now() + 40_000;
  for (;;) {
    const verdict = await doctor(args);
    const found = verdict.findings.find(
      (one) => one.kind === kind && isAbout(one, member) && isComplete(one),
    );
    if (found !== undefined) return { ...found, verdict };
    assert.ok(
      performance.now() < endMs,
      `no ${kind} ${member}: ${JSON.stringify(verdict, null, 1)}`,
    );
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
}
