/** Starts both sides of a comparison, and measures them in turn. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Cluster, USUAL } from "../support/cluster.ts";
import type { Pki } from "../support/tls.ts";
import { run, tool } from "../support/tools.ts";
import { type Figures, type Side, SIDES } from "./figures.ts";
import { requestCosts } from "./kubernetes.ts";
import type { EchoServer } from "./limits.ts";
import { measure, type Target } from "./measure.ts";
import { diskMiB, memoryMiB } from "../support/usage.ts";
import type { Workload } from "./workloads.ts";

export type Clusters = Readonly<Record<Side, Cluster>>;

/** A configuration of both sides. */
export interface Setting {
  readonly members: number;
  /** Prefix for the names of the workloads. */
  readonly prefix?: string;
  readonly tls?: Pki;
  /** Whether etcd serves HTTP on a separate port. Only then does it serve gRPC over TLS without Go's slower HTTP server. */
  readonly httpApart?: boolean;
  /** A command that runs the member, whose own command is appended, under the same process ID. */
  readonly wrapper?: readonly string[];
  readonly quotaGiB?: number;
}

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** A third kill within minutes would make a member of Quorate suspect damage, and verify all its files first. */
const RESTARTS = 2;
export const KUBERNETES = "kube-apiserver";

/** `side` is `quorate`, which is this checkout, or the folder of another one. */
export function folderOf(side: string): string {
  return side === "quorate" ? ROOT : resolve(side);
}

/** A build is preferred to its sources, since that is what users run. */
export function commandOf(side: string): string[] {
  if (side === "etcd") return [tool("etcd")];
  const main = ["dist/bin/quorate.js", "node/main.ts"]
    .map((path) => join(folderOf(side), path))
    .find(existsSync);
  if (main === undefined) throw new Error(`${side} is neither etcd, quorate nor a checkout`);
  return [process.execPath, main];
}

/** `side` is a product, or the folder of a checkout. */
export function startCluster(side: string, setting: Setting): Promise<Cluster> {
  const { members, tls, httpApart = false, wrapper = [], quotaGiB = 8 } = setting;
  return Cluster.start({
    product: side === "etcd" ? side : "quorate",
    command: [...wrapper, ...commandOf(side)],
    members,
    flags: [...USUAL, "--log-level=error", `--quota-backend-bytes=${quotaGiB * 2 ** 30}`],
    ...(tls === undefined ? {} : { tls }),
    httpApart: httpApart && side === "etcd",
  });
}

export function targetOf(cluster: Cluster): Target {
  return {
    endpoints: cluster.endpoints,
    pids: cluster.members.flatMap(({ pid }) => (pid === undefined ? [] : [pid])),
    clientFlags: cluster.tls?.clientFlags ?? [],
  };
}

/** One comparison: both clusters, and where their figures go. */
export class Comparison {
  readonly figures: Figures;

  constructor(figures: Figures) {
    this.figures = figures;
  }

  /** Starts both clusters for `work`, and stops them. */
  async with(setting: Setting, work: (clusters: Clusters) => Promise<void>): Promise<void> {
    const started: Cluster[] = [];
    const start = async (side: Side): Promise<Cluster> => {
      const began = performance.now();
      const cluster = await startCluster(this.figures.names[side], setting);
      started.push(cluster);
      if (setting.prefix === undefined)
        this.figures.note("start with no data, s", side, secondsSince(began));
      return cluster;
    };
    try {
      await work({ a: await start("a"), b: await start("b") });
    } finally {
      await Promise.all(started.map((cluster) => cluster.stop()));
    }
  }

  /** `echo` also runs each workload that it knows, which shows how fast any server could be at that moment. */
  async runWorkloads(
    clusters: Clusters,
    prefix: string,
    workloads: readonly Workload[],
    rounds: number,
    echo: EchoServer | null = null,
  ): Promise<void> {
    for (const side of SIDES) await putFoo(targetOf(clusters[side]));
    for (const workload of workloads) {
      const name = `${prefix}${workload.name}`;
      for (let round = 0; round < rounds; round++) {
        for (const side of SIDES) {
          const measured = await measure(targetOf(clusters[side]), workload);
          this.figures.noteWorkload(name, side, measured);
        }
        if (echo !== null && workload.hasLimit)
          this.figures.noteLimit(name, await echo.perSecond(workload));
      }
      console.error(`measured: ${name}`);
    }
  }

  async measureRest(clusters: Clusters, suffix: string): Promise<void> {
    for (const side of SIDES) {
      const { pids } = targetOf(clusters[side]);
      this.figures.note(`memory${suffix}, MiB`, side, memoryMiB(pids));
      this.figures.note(`disk${suffix}, MiB`, side, diskMiB(clusters[side].folder));
    }
    for (let round = 0; round < RESTARTS; round++) {
      for (const side of SIDES) {
        const cluster = clusters[side];
        await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
        const began = performance.now();
        for (const member of cluster.members) cluster.restart(member);
        await cluster.awaitHealthy(120_000);
        this.figures.note(`restart after SIGKILL${suffix}, s`, side, secondsSince(began));
      }
    }
  }

  async measureKubernetes(clusters: Clusters): Promise<void> {
    for (const side of SIDES) {
      const cluster = clusters[side];
      const urls = cluster.members.map(({ clientUrl }) => clientUrl);
      for (const [name, cost] of await requestCosts(urls, targetOf(cluster).pids))
        this.figures.note(`${KUBERNETES}: ${name}, CPU µs of the store`, side, cost);
    }
  }
}

function secondsSince(began: number): number {
  return (performance.now() - began) / 1000;
}

/** The key that the reads of the workloads want. */
async function putFoo({ endpoints, clientFlags }: Target): Promise<void> {
  const value = "x".repeat(256);
  await run([tool("etcdctl"), `--endpoints=${endpoints}`, ...clientFlags, "put", "foo", value]);
}
