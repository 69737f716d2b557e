/** Measures the members of `npm run bench -- age` at like moments: with the same leader and data, and after the same probe. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { HeapSpaceInfo } from "node:v8";
import type { Cluster, Member } from "../support/cluster.ts";
import { run, until } from "../support/tools.ts";
import type { OldClients } from "./age-clients.ts";
import { type Setup, TOKEN_SECONDS } from "./age-cluster.ts";
import type { Measurement, MemberFigures, Round } from "./age-figures.ts";
import { targetOf } from "./comparison.ts";
import { MIB } from "./kubeload.ts";
import { diskMiB, ownMemoryMiB, processorSeconds } from "../support/usage.ts";

export interface Occasion {
  readonly minute: number;
  /** A brief measurement is noisy, and includes tokens that have yet to expire. */
  readonly isBrief: boolean;
}

/** What `age-preload.ts` writes. */
type Heap = NodeJS.MemoryUsage & { readonly spaces: readonly HeapSpaceInfo[] };

const THOROUGH = { warmUps: 3, rounds: 11, samples: 5, seconds: TOKEN_SECONDS + 10 };
const BRIEF = { warmUps: 1, rounds: 1, samples: 1, seconds: 0 };
const SAMPLE_EVERY_MS = 1_500;
const COLLECTION_MS_MAX = 30_000;

/** The turnover must be paused. */
export async function measure(
  cluster: Cluster,
  clients: OldClients,
  setup: Setup,
  { minute, isBrief }: Occasion,
): Promise<Measurement> {
  const effort = isBrief ? BRIEF : THOROUGH;
  const rested = sleep(effort.seconds * 1000, null, { ref: false });
  // Prometheus scrapes a real member from its start. The first scrape loads the code for metrics, which would look like a leak.
  for (const member of cluster.members) await metricsOf(member, setup);
  await clients.order("lead", 0);
  await clients.order("tidy");
  const { pids } = targetOf(cluster);
  const rounds: Round[] = [];
  while (rounds.length < effort.warmUps + effort.rounds) {
    const before = processorSeconds(pids);
    const { requests, clientCpuSeconds } = await clients.order("probe");
    rounds.push({
      membersMicroseconds: ((processorSeconds(pids) - before) * 1e6) / requests,
      clientMicroseconds: (clientCpuSeconds * 1e6) / requests,
    });
  }
  // Collections come after the probe, because they discard optimized code.
  await clients.order("tidy");
  await rested;
  const members = await Promise.all(
    cluster.members.map((member) => lowestOf(member, effort.samples)),
  );
  for (const member of cluster.members) await saveDetails(member, setup, minute);
  return { minute, members, rounds: rounds.slice(effort.warmUps) };
}

/** Work in progress only adds to a figure, whereas a leak is in every sample. */
async function lowestOf(member: Member, count: number): Promise<MemberFigures> {
  const samples: MemberFigures[] = [];
  while (samples.length < count) {
    await sleep(SAMPLE_EVERY_MS);
    samples.push(await sample(member));
  }
  const lowest = (name: keyof MemberFigures): number =>
    Math.min(...samples.map((each) => each[name]));
  return {
    heapMiB: lowest("heapMiB"),
    codeMiB: lowest("codeMiB"),
    externalMiB: lowest("externalMiB"),
    anonymousMiB: lowest("anonymousMiB"),
    openFiles: lowest("openFiles"),
    storeMiB: lowest("storeMiB"),
    walMiB: lowest("walMiB"),
  };
}

async function sample(member: Member): Promise<MemberFigures> {
  const file = `${member.dataDir}.heap`;
  rmSync(file, { force: true });
  member.signal("SIGUSR2");
  await until(`${member.name} has collected`, COLLECTION_MS_MAX, () => existsSync(file));
  const { heapUsed, external, spaces } = JSON.parse(readFileSync(file, "utf8")) as Heap;
  const codeSpaces = spaces.filter(({ space_name }) => /^(code|trusted)_/.test(space_name));
  const walMiB = diskMiB(join(member.dataDir, "member/wal"));
  return {
    heapMiB: heapUsed / MIB,
    codeMiB: codeSpaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0) / MIB,
    externalMiB: external / MIB,
    anonymousMiB: ownMemoryMiB([member.pid ?? 0]),
    openFiles: readdirSync(`/proc/${member.pid}/fd`).length,
    storeMiB: diskMiB(member.dataDir) - walMiB,
    walMiB,
  };
}

/** Keeps what can explain a growth: the spaces of the heap, the open files, the files on disk, and the metrics. */
async function saveDetails(member: Member, setup: Setup, minute: number): Promise<void> {
  const heap = readFileSync(`${member.dataDir}.heap`, "utf8");
  // Files may vanish while they are listed.
  const files = await run(["ls", "-lRs", `/proc/${member.pid}/fd`, member.dataDir]);
  const metrics = await metricsOf(member, setup);
  writeFileSync(
    join(setup.output, `${member.name}-minute-${minute}.txt`),
    [heap, files.stdout, metrics].join("\n"),
  );
}

async function metricsOf(member: Member, { tls }: Setup): Promise<string> {
  return (await tls.get(`${member.httpUrl}/metrics`)).body;
}
