/** One heavy load beside the bystander, on a new cluster of three members with mutual TLS. */
import assert from "node:assert/strict";
import { parseMetrics, valueOf } from "../support/scrape.ts";
import { issue, type Pki } from "../support/tls.ts";
import { Running, tool, until } from "../support/tools.ts";
import type { Cluster } from "../support/cluster.ts";
import { startCluster } from "./comparison.ts";
import { flagsOfLoad } from "./heavy-rows.ts";
import { ownMemoryMiB, processorSeconds } from "../support/usage.ts";

/** `kubeload/tenants.go` explains the fields. */
interface OfBystander {
  readonly badPercent: number;
  readonly p99Ms: number;
  readonly watchP99Ms: number;
  readonly leasesLost: number;
  readonly elections: number;
  readonly newcomerSeconds: number;
}

/** `kubeload/heavy.go` explains the fields. */
export interface OfHeavyTenant {
  readonly perSecond: number;
  readonly seconds: number;
  readonly failed: number;
}

export interface Outcome extends OfBystander, OfHeavyTenant {
  readonly membersEnded: number;
  /** Calls that a member has passed to a peer, because it took itself for sick. */
  readonly forwarded: number;
  /** The most by which one member's memory grew. */
  readonly extraMiB: number;
  /** Of all members together. */
  readonly cpuSeconds: number;
}

export interface Trial {
  readonly load: string;
  /** A product, or the folder of a checkout. */
  readonly side: string;
  readonly seconds: number;
  readonly scale: number;
  readonly tls: Pki;
}

/** For the writing of a load's data, and for loads that are a single operation. */
const SLACK_MS = 240_000;
const MEMORY_SAMPLE_MS = 50;

/** A process of `kubeload/tenants.go`. */
export class Tenant extends Running implements Disposable {
  constructor(
    { load, scale, seconds, tls }: Omit<Trial, "side">,
    cluster: Cluster,
    user: "bystander" | "heavy",
  ) {
    tls.write(user, issue(tls.authority, { commonName: user, uses: ["client"] }));
    tls.write("nameless", issue(tls.authority, { commonName: null, uses: ["client"] }));
    const flags = [
      ...flagsOfLoad(user === "heavy" ? load : user),
      `--endpoints=${cluster.endpoints}`,
      `--interval=${seconds}s`,
      `--scale=${scale}`,
      `--cacert=${tls.path("ca.pem")}`,
      `--cert=${tls.path(`${user}.pem`)}`,
      `--key=${tls.path(`${user}.key`)}`,
      `--gateway=${cluster.members[0]?.httpUrl}`,
      `--gateway-cert=${tls.path("nameless.pem")}`,
      `--gateway-key=${tls.path("nameless.key")}`,
    ];
    super([tool("kubeload"), ...flags], { timeoutMs: seconds * 1000 + SLACK_MS });
  }

  async prepared(): Promise<void> {
    const hasEnded = (): boolean => (this.child.exitCode ?? this.child.signalCode) !== null;
    await until("the tenant is prepared", SLACK_MS, () => this.stdout !== "" || hasEnded(), 20);
    if (hasEnded()) assert.fail((await this.finished).stderr);
  }

  tell(): void {
    this.child.stdin?.write("\n");
  }

  async outcome(): Promise<unknown> {
    const { code, stdout, stderr } = await this.finished;
    assert.ok(code === 0, stderr);
    return JSON.parse(stdout.slice(stdout.indexOf("\n")));
  }

  [Symbol.dispose](): void {
    this.child.kill();
  }
}

export async function runTrial(trial: Trial): Promise<Outcome> {
  await using cluster = await startCluster(trial.side, {
    members: 3,
    tls: trial.tls,
    httpApart: true,
  });
  try {
    return await observe(trial, cluster);
  } finally {
    for (const member of cluster.members)
      if (!member.running)
        console.error(`${member.name} of ${trial.side} has ended:\n${member.logTail()}`);
  }
}

async function observe(trial: Trial, cluster: Cluster): Promise<Outcome> {
  using bystander = new Tenant(trial, cluster, "bystander");
  await bystander.prepared();
  using heavy = new Tenant(trial, cluster, "heavy");
  await heavy.prepared();

  const pids = cluster.members.flatMap(({ pid }) => pid ?? []);
  const memoryBefore = new Map(pids.map((pid) => [pid, ownMemoryMiB([pid])]));
  const cpuBefore = processorSeconds(pids);
  let extraMiB = 0;
  using _sampler = setInterval(() => {
    for (const [pid, before] of memoryBefore)
      extraMiB = Math.max(extraMiB, ownMemoryMiB([pid]) - before);
  }, MEMORY_SAMPLE_MS);
  bystander.tell();
  heavy.tell();
  const ofHeavy = (await heavy.outcome()) as OfHeavyTenant;
  const cpuSeconds = processorSeconds(pids) - cpuBefore;
  bystander.tell();
  const ofBystander = (await bystander.outcome()) as OfBystander;
  const membersEnded = cluster.members.filter(({ running }) => !running).length;
  const forwarded = trial.side === "etcd" ? 0 : await forwardedCalls(cluster, trial.tls);
  return { ...ofBystander, ...ofHeavy, membersEnded, extraMiB, cpuSeconds, forwarded };
}

async function forwardedCalls({ members }: Cluster, tls: Pki): Promise<number> {
  let calls = 0;
  for (const { httpUrl } of members.filter(({ running }) => running)) {
    const metrics = parseMetrics((await tls.get(`${httpUrl}/metrics`)).body);
    calls +=
      valueOf(metrics.get("quorate_server_forwarded_calls_total")) ??
      assert.fail("no count of forwarded calls");
  }
  return calls;
}
