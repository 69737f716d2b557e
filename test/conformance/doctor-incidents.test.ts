// @needs root
// @long 3
// @quiet
/**
 * Scores `quorate ctl doctor` on incidents that are staged on real members. Its first finding must name the cause, and its remedy
 * must end the incident. The incidents are in test/support/incidents.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Finding } from "../../src/reports/doctor-report.ts";
import { mountSmall } from "../support/small-disk.ts";
import { assertUnchecked, doctor, isAbout, type Verdict } from "../support/doctor.ts";
import { IS_LONG, partOf } from "../support/parts.ts";
import { IS_TIMED, recordTiming, timedSize } from "../support/timings.ts";
import { until } from "../support/tools.ts";
import { type Scene, STABLE, type Staged, WAIT_MS } from "../support/incidents/scene.ts";
import { COMMON, GROUPS } from "../support/incidents/table.ts";

// The members get a network, a resolver, and disks that only this process sees.
if (process.env["HAS_OWN_NETWORK"] === undefined) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const words = ["env", "HAS_OWN_NETWORK=1", "unshare", "--net", "--mount", ...again];
  process.execve?.("/usr/bin/env", words, process.env);
}
assert.ok(process.env["HAS_OWN_NETWORK"]);
const memory = mountSmall(4_096);
if (typeof memory === "string") throw new Error(memory);
const parent = memory.path;
writeFileSync(join(parent, "resolv.conf"), "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n");
execFileSync("mount", ["--bind", join(parent, "resolv.conf"), "/etc/resolv.conf"]);
execFileSync("ip", ["link", "set", "lo", "up"]);
after(() => memory[Symbol.dispose]());
// Loads the command's code now. Later, that would hold up the peer traffic that passes through this process.
await doctor(["--endpoints=127.0.0.1:1", "--command-timeout=100ms"]);

/** Members take a few seconds to notice a fault and its end, and a busy machine adds findings of its own for a while. */
async function awaitVerdict(
  args: readonly string[],
  isExpected: (verdict: Verdict) => boolean,
): Promise<Verdict> {
  const endMs = performance.now() + WAIT_MS;
  for (;;) {
    const verdict = await doctor(args);
    if (isExpected(verdict)) return verdict;
    assert.ok(performance.now() < endMs, JSON.stringify(verdict, null, 1));
    await sleep(1_500);
  }
}

function names(finding: Finding | undefined, staged: Staged): boolean {
  return (
    finding?.kind === staged.kind &&
    finding.isOngoing === (staged.follow !== null) &&
    isAbout(finding, staged.member) &&
    staged.cause.test(finding.cause) &&
    (staged.effect?.test(finding.effect) ?? true) &&
    staged.remedy.test(finding.remedy)
  );
}

function codeOf(findings: readonly Finding[]): number {
  return findings.some(({ severity }) => severity === "problem") ? 1 : 0;
}

/** Other tests can really make the members or the proxy between them late. */
const LATENESS: readonly string[] = ["stalled", "slowNetwork"];

/** Findings that are over are sorted by time, so real lateness before the incident would come first. */
function firstOf({ findings }: Verdict, staged: Staged): Finding | undefined {
  return findings.find(
    ({ kind, isOngoing }) => isOngoing || kind === staged.kind || !LATENESS.includes(kind),
  );
}

function isOver({ findings }: Verdict, staged: Staged): boolean {
  const excused = ["checked", "setAside", ...LATENESS].filter((kind) => kind !== staged.kind);
  return findings.every(({ kind, isOngoing }) => !isOngoing || excused.includes(kind));
}

async function check(scene: Scene, stage: () => Promise<Staged>): Promise<void> {
  await using _cleanup = (scene.cleanup = new AsyncDisposableStack());
  const args = [...scene.args, `--since=${new Date().toISOString()}`];
  const staged = await stage();
  const { findings, code } = await awaitVerdict(
    args,
    (one) =>
      names(firstOf(one, staged), staged) &&
      one.findings.some(({ remedy }) => staged.laterRemedy?.test(remedy) ?? true),
  );
  assert.equal(code, codeOf(findings));

  await staged.follow?.();
  await until("clients are served", WAIT_MS, staged.isServing ?? (() => scene.isServing()), 500);
  await awaitVerdict(args, (one) => isOver(one, staged));
  await scene.verify();
}

/**
 * Every answer counts here, so a finding cannot hide between two that are in order. Other tests can really make the members late,
 * so only the benchmark, which has the machine to itself, rules out those findings.
 */
async function assertHealthy(scene: Scene): Promise<Verdict> {
  const verdict = await doctor(scene.args);
  const rest = verdict.findings.filter(({ kind }) => !LATENESS.includes(kind));
  recordTiming("findings about a busy, healthy cluster", verdict.findings.length - rest.length);
  const said = [rest.map(({ severity }) => severity), verdict.gaps, verdict.code];
  assert.deepEqual(said, [["ok"], [], codeOf(verdict.findings)], JSON.stringify(verdict, null, 1));
  return verdict;
}

async function checkHealthy(scene: Scene): Promise<void> {
  await using _cleanup = scene.cleanup;
  assertUnchecked(await assertHealthy(scene), ["disk speed"], /wrote too little/);

  for (let count = 0; count < (IS_TIMED ? availableParallelism() : 0); count++) {
    const neighbor = spawn("sh", ["-c", "while :; do :; done"]);
    scene.cleanup.defer(() => void neighbor.kill("SIGKILL"));
  }
  const client = scene.clientOf(...scene.cluster.members);
  let calls = 0;
  scene.repeat(timedSize(16, 4), async (count) => {
    await (count % 4 === 0
      ? client.kv.put(`load/${count % 100}`, randomBytes(256))
      : client.kv.get("load/0"));
    // A client that recovers from a mistake is healthy.
    if (++calls === 50) await client.leases.revoke(1n);
  });
  // A forecast takes 15 seconds, and no rule needs longer.
  const endMs = performance.now() + 20_000;
  let verdict = await assertHealthy(scene);
  const isEnough = async (): Promise<boolean> => {
    verdict = await assertHealthy(scene);
    return calls >= 3_000 && performance.now() >= endMs && verdict.notChecked.length === 0;
  };
  await until("all was checked under load", WAIT_MS, isEnough, 2_000);
  assert.match(verdict.findings.at(-1)?.cause ?? "", /m0, m1, and m2 have the same data/);
}

for (const [group, all] of IS_TIMED ? [] : partOf(Object.entries(IS_LONG ? GROUPS : COMMON)))
  describe(`doctor names incidents of ${group}`, { concurrency: 3 }, () => {
    for (const { name, play } of all)
      it(name, (t) =>
        play(parent, (title, scene, stage) =>
          t.test(title, { timeout: 5 * WAIT_MS }, () => check(scene, stage)),
        ),
      );
  });

// In the first job only.
for (const setting of partOf([STABLE]))
  it("doctor says nothing of a healthy cluster that is idle or busy", () =>
    setting(parent, checkHealthy));
