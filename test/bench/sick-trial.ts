/**
 * One fault on a new cluster, under the load of a client program. The program prints a line when its load is steady. It reads a
 * line when the fault begins, when requests begin to count, and when the fault ends. Then it prints what it has seen.
 */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { Balancer } from "../support/balancer.ts";
import { Cluster, type Member, USUAL } from "../support/cluster.ts";
import { parseMetrics, scrape, valueOf } from "../support/scrape.ts";
import { type Fault, Sickness } from "../support/sickness.ts";
import type { Pki } from "../support/tls.ts";
import { Running, tool, until } from "../support/tools.ts";
import { commandOf } from "./comparison.ts";
import { median } from "./figures.ts";
import type { Row } from "./sick-rows.ts";

/** `kubeload/busy.go` explains the fields. */
interface BusySeen {
  readonly eventSeconds: number;
  readonly events: number;
  readonly eventsMissing: number;
  readonly listSeconds: number;
  readonly listsFailed: number;
  readonly sendLagMs: number;
  readonly clientCores: number;
}

/** `kubeload/sick.go` explains the fields. */
interface Seen {
  readonly requests: number;
  readonly bad: number;
  readonly silenceSeconds: number;
  readonly watchesEnded: number;
  readonly leasesEnded: number;
  readonly flooded: number;
  readonly busy?: BusySeen;
}

export interface Outcome extends Seen {
  readonly badPercent: number;
  readonly leaderChanges: number;
  readonly redirectedCalls: number;
  /** The 99th percentile of how late the timers of this process were, which carries the peer traffic. */
  readonly proxyLagMs: number;
  /** How long a member with bad links stayed behind the balancer. Null for other rows. */
  readonly leftSeconds: number | null;
}

export interface Trial {
  readonly row: Row;
  /** A product, or the folder of a checkout. */
  readonly side: string;
  readonly seconds: number;
  readonly tls: Pki;
  /** A folder for the members' logs. */
  readonly logs: string | undefined;
}

/** Requests count from this long after the fault began. */
export const GRACE_SECONDS = 3;
/**
 * With bad links behind a Service, they count from two seconds after the member has left it, which it must do within this time.
 */
export const LEAVE_SECONDS_MAX = 10;
const SETTLE_SECONDS = 2;
const LAG_SAMPLE_MS = 10;
const KEYS = 200;
/** Twice as many values as Quorate caches, so that gets need the disk. */
const UNCACHED_KEYS = 16_000;
/** For the client's start and end, which take seconds unless the cluster hangs. */
const SLACK_MS = 180_000;

export async function runTrial(trial: Trial): Promise<Outcome> {
  const { row, side, logs } = trial;
  const { fault } = row;
  const options = {
    product: side === "etcd" ? side : "quorate",
    command: commandOf(side),
    members: row.members ?? 3,
    flags: [`--quota-backend-bytes=${8 * 2 ** 30}`],
    ...(row.hasTls ? { tls: trial.tls } : {}),
    // etcd serves gRPC more slowly on a TLS port that also serves HTTP.
    httpApart: row.busy !== undefined,
  } as const;
  let outcome: Outcome | undefined;
  const body = async (cluster: Cluster, harm: Harm): Promise<void> => {
    outcome = await observe(trial, cluster, harm);
    if (logs === undefined) return;
    const folder = join(logs, `${row.name} ${side}`.replaceAll(/\W+/g, "-"));
    mkdirSync(folder, { recursive: true });
    for (const { name, logFile } of cluster.members)
      copyFileSync(logFile, join(folder, `${name}.log`));
  };
  // The proxy between members would limit a full load.
  if (fault === "full load")
    await (
      await Cluster.start({ ...options, flags: [...USUAL, ...options.flags] })
    ).use((cluster) => body(cluster, async () => {}));
  else
    await Sickness.use(options, (sickness, cluster) => {
      if (row.busy !== undefined)
        for (const member of cluster.members)
          sickness.begin(member, { kind: "late", ms: row.busy.roundTripMs / 2 });
      return body(cluster, async (victims, leader) => {
        if (fault !== "none") await inflict(trial, sickness, fault, victims, leader);
      });
    });
  assert.ok(outcome);
  return outcome;
}

/** Begins the fault at once, and resolves when it has ended. */
type Harm = (victims: readonly Member[], leader: Member) => Promise<void>;

function commandFor(
  row: Row,
  cluster: Cluster,
  victim: Member,
  balancer: Balancer | null,
): string[] {
  if (row.client === undefined)
    return [
      tool("kubeload"),
      "--sick",
      `--endpoints=${cluster.endpoints}`,
      `--keys=${isAboutReads(row) ? UNCACHED_KEYS : KEYS}`,
      `--flood=${row.fault === "full load"}`,
      `--pinned=${row.isPinned ? victim.endpoint : ""}`,
      `--service=${balancer?.endpoint ?? ""}`,
      `--poll=${row.polls === true}`,
      ...(row.busy === undefined ? [] : ["--busy"]),
      ...(cluster.tls?.clientFlags ?? []),
    ];
  const known = row.isPinned ? [victim] : [...new Set([victim, ...cluster.members])];
  const clients =
    balancer === null
      ? [known.map(({ endpoint }) => endpoint).join(",")]
      : cluster.members.map(() => balancer.endpoint);
  const program =
    row.client === "grpcio"
      ? [tool("python-clients"), join(import.meta.dirname, "sick_client.py")]
      : [process.execPath, join(import.meta.dirname, "sick-client.ts"), row.client];
  return [...program, String(row.polls === true), ...clients];
}

/** Resolves when requests begin to count. */
async function awaitCounting(
  { fault }: Row,
  victim: Member,
  balancer: Balancer | null,
): Promise<number | null> {
  if (balancer === null || typeof fault === "string" || fault.kind === "writes")
    return await sleep(GRACE_SECONDS * 1000, null);
  const beganMs = performance.now();
  const seconds = (): number => (performance.now() - beganMs) / 1000;
  while (balancer.has(victim) && seconds() <= LEAVE_SECONDS_MAX) await sleep(50);
  return await sleep(SETTLE_SECONDS * 1000, seconds());
}

async function observe(
  { row, side, seconds }: Trial,
  cluster: Cluster,
  harm: Harm,
): Promise<Outcome> {
  const leader = await leaderOf(cluster);
  const victim = row.on === "follower" ? otherThan(leader, cluster) : leader;
  const floods = row.fault === "full load";
  using balancer = row.hasService
    ? await Balancer.start(cluster.members, side === "etcd" ? "/readyz" : "/ready")
    : null;
  const timeoutMs = seconds * 1000 + SLACK_MS;
  const client = new Running(commandFor(row, cluster, victim, balancer), { timeoutMs });
  const timers = monitorEventLoopDelay({ resolution: LAG_SAMPLE_MS });
  try {
    await until("the load is steady", SLACK_MS, () => {
      assert.equal(client.child.exitCode ?? client.child.signalCode, null, client.stderr);
      return client.stdout !== "";
    });
    const before = await countersOf(cluster);
    assert.ok(leader === (await leaderOf(cluster)), "the leader changed before the fault");
    const tell = (): unknown => client.child.stdin?.write("\n");
    tell();
    timers.enable();
    const [leftSeconds] = await Promise.all([
      awaitCounting(row, victim, balancer).finally(tell),
      harm(row.on === "all" ? cluster.members : [victim], leader),
      sleep(seconds * 1000),
    ]);
    tell();
    const proxyLagMs = timers.percentile(99) / 1e6 - LAG_SAMPLE_MS;
    const { code, stdout, stderr } = await client.finished;
    assert.equal(code, 0, stderr);
    const seen = JSON.parse(stdout.slice(stdout.indexOf("\n"))) as Seen;
    assert.ok(!floods || seen.flooded > 10 * seen.requests, `only ${seen.flooded} writes of load`);
    for (const member of cluster.members)
      assert.ok(member.running, `${member.name} has ended:\n${member.logTail()}`);
    const after = await countersOf(cluster);
    const growth = (name: keyof Counters): number[] =>
      after.map((counters, at) => counters[name] - (before[at]?.[name] ?? 0));
    return {
      ...seen,
      leftSeconds,
      proxyLagMs,
      badPercent: (100 * seen.bad) / seen.requests,
      // What a majority saw. A member that was cut off also counts the leader that it finds again.
      leaderChanges: median(growth("leaderChanges")),
      redirectedCalls: growth("redirectedCalls").reduce((sum, each) => sum + each),
    };
  } finally {
    timers.disable();
    client.child.kill();
  }
}

export function isAboutReads({ fault }: Row): boolean {
  return typeof fault === "object" && fault.kind === "reads";
}

/** Fails if the fault has not held up each victim. */
async function inflict(
  { row, seconds }: Trial,
  sickness: Sickness,
  fault: Fault,
  victims: readonly Member[],
  leader: Member,
): Promise<void> {
  const began = performance.now();
  const reach = (at: number): Promise<void> =>
    sleep(Math.max(0, began + Math.min(at, seconds) * 1000 - performance.now()));
  const faultOf = (victim: Member): Fault =>
    row.isOneLink && fault.kind === "cut"
      ? { ...fault, peer: victim === leader ? otherThan(leader, sickness.cluster) : leader }
      : fault;
  const { cycleSeconds = seconds } = row;
  for (let at = 0; at < seconds; at += 2 * cycleSeconds) {
    if (at > 0) await reach(at);
    const bouts = victims.map((victim) => sickness.begin(victim, faultOf(victim)));
    await reach(at + cycleSeconds);
    const missed = victims.filter((_, index) => bouts[index]?.hits() === 0);
    for (const bout of bouts) bout.end();
    assert.equal(missed.length, 0, `the fault had no effect on ${missed[0]?.name}`);
  }
}

function otherThan(member: Member, cluster: Cluster): Member {
  return cluster.member(member === cluster.member(0) ? 1 : 0);
}

interface Counters {
  readonly isLeader: number;
  readonly leaderChanges: number;
  readonly redirectedCalls: number;
}

function countersOf({ members, tls }: Cluster): Promise<Counters[]> {
  const read = async ({ name, httpUrl }: Member): Promise<Counters> => {
    const metrics =
      tls === null
        ? await scrape(httpUrl)
        : parseMetrics((await tls.get(`${httpUrl}/metrics`)).body);
    const required = (metric: string): number =>
      valueOf(metrics.get(metric)) ?? assert.fail(`${name} has no ${metric}`);
    const redirected = metrics.get("quorate_server_redirected_calls_total")?.samples ?? [];
    return {
      isLeader: required("etcd_server_is_leader"),
      leaderChanges: required("etcd_server_leader_changes_seen_total"),
      redirectedCalls: redirected.reduce((sum, { value }) => sum + value, 0),
    };
  };
  return Promise.all(members.map(read));
}

async function leaderOf(cluster: Cluster): Promise<Member> {
  let leaders: Member[] = [];
  await until("there is a single leader", SLACK_MS, async () => {
    const counters = await countersOf(cluster);
    leaders = cluster.members.filter((_, at) => counters[at]?.isLeader === 1);
    return leaders.length === 1;
  });
  return leaders[0] ?? assert.fail();
}
