/** Members as the operator runs them: with boot files in a volume like that of a ConfigMap, and probes on a separate port. */
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { BootFile, BootPhase, BootReport, BootTicket } from "../../src/api/boot.ts";
import { Cluster, freePorts, type Member } from "../support/cluster.ts";
import type { Fields } from "../support/client.ts";
import { until } from "../support/tools.ts";
import { STABLE, withClient } from "../support/members.ts";

export class BootCluster {
  readonly folder: string;
  readonly members: readonly Member[];
  readonly #bootDir: string;
  readonly #probes: readonly string[];
  readonly #files = new Map<string, string>();
  readonly #linked = new Set<string>();
  #swaps = 0;

  private constructor({ folder, members }: Cluster, probePorts: readonly number[]) {
    this.folder = folder;
    this.members = members;
    this.#bootDir = join(this.folder, "boot");
    mkdirSync(this.#bootDir);
    this.#probes = probePorts.map((port) => `http://127.0.0.1:${port}`);
  }

  /** Stops the members after `body`. Keeps data and logs if it throws. */
  static async with(count: number, body: (cluster: BootCluster) => Promise<void>): Promise<void> {
    const cluster = await Cluster.prepare({ product: "quorate", members: count });
    await cluster.use(async () => body(new BootCluster(cluster, await freePorts(count))));
  }

  member(at: number): Member {
    const member = this.members[at];
    if (member === undefined) throw new Error(`no member ${at}`);
    return member;
  }

  start(at: number, ...flags: readonly string[]): void {
    const own = [`--boot-dir=${this.#bootDir}`, `--listen-metrics-urls=${this.#probes[at]}`];
    this.member(at).start(null, "new", [...STABLE, ...own, ...flags]);
  }

  /** Replaces a boot file like Kubernetes: writes a new folder, then changes one link to it. */
  write(at: number, file: BootFile | string): void {
    const { name } = this.member(at);
    this.#files.set(name, typeof file === "string" ? file : JSON.stringify(file));
    const folder = `..${++this.#swaps}`;
    mkdirSync(join(this.#bootDir, folder));
    for (const [each, text] of this.#files) {
      writeFileSync(join(this.#bootDir, folder, `${each}.json`), text);
    }
    if (!this.#linked.has(name)) {
      symlinkSync(join("..data", `${name}.json`), join(this.#bootDir, `${name}.json`));
      this.#linked.add(name);
    }
    symlinkSync(folder, join(this.#bootDir, "..data_tmp"));
    renameSync(join(this.#bootDir, "..data_tmp"), join(this.#bootDir, "..data"));
  }

  /** The URL of the member's probes. */
  probe(at: number): string {
    const url = this.#probes[at];
    if (url === undefined) throw new Error(`no member ${at}`);
    return url;
  }

  /** The value of `--initial-cluster` for these members. */
  initialCluster(...places: readonly number[]): string {
    return places
      .map((at) => this.member(at))
      .map(({ name, peerUrl }) => `${name}=${peerUrl}`)
      .join(",");
  }

  async get(at: number, path: string): Promise<{ readonly status: number; readonly body: string }> {
    const response = await fetch(`${this.#probes[at]}${path}`, {
      signal: AbortSignal.timeout(5_000),
    });
    return { status: response.status, body: await response.text() };
  }

  /** Null if the process does not answer. */
  async report(at: number): Promise<BootReport | null> {
    try {
      return JSON.parse((await this.get(at, "/boot")).body) as BootReport;
    } catch {
      return null;
    }
  }

  /** Waits for a report for which `holds` returns true. */
  async awaitReport(
    at: number,
    what: string,
    holds: (report: BootReport) => boolean,
  ): Promise<BootReport> {
    let last: BootReport | null = null;
    try {
      await until(`m${at} ${what}`, 30_000, async () => {
        last = await this.report(at);
        return last !== null && holds(last);
      });
    } catch (error) {
      throw new Error(`${String(error)}; its last report: ${JSON.stringify(last)}`, {
        cause: error,
      });
    }
    if (last === null) throw new Error("a report was seen");
    return last;
  }

  async awaitPhase(at: number, phase: BootPhase): Promise<BootReport> {
    return await this.awaitReport(at, `is ${phase}`, (report) => report.phase === phase);
  }

  async awaitReady(at: number): Promise<void> {
    await until(`m${at} is ready`, 30_000, async () => {
      return (await this.get(at, "/ready").catch(() => null))?.status === 200;
    });
  }

  /** Starts member 0 as a cluster of one. */
  async bootstrap(nonce = "seed-1"): Promise<BootReport> {
    this.write(0, { ticket: ticket("bootstrap", nonce, this.initialCluster(0)), fence: null });
    this.start(0);
    await this.awaitReady(0);
    return await this.awaitPhase(0, "Running");
  }
}

/** A ticket of incarnation 1, unless `more` says otherwise. */
export function ticket(
  mode: BootTicket["mode"],
  nonce: string,
  initialCluster: string,
  more: Partial<BootTicket> = {},
): BootTicket {
  return { mode, nonce, initialCluster, incarnation: 1, clusterId: null, ...more };
}

/** Adds a member to the cluster of member 0. Resolves with its id in hexadecimal. */
export async function addMember(
  cluster: BootCluster,
  at: number,
  more: { readonly isLearner?: boolean } = {},
): Promise<string> {
  let id = "";
  await until(`the cluster takes m${at}`, 60_000, async () => {
    const answer = await withClient(cluster.member(0), (client) =>
      client.call("Cluster/MemberAdd", { peerURLs: [cluster.member(at).peerUrl], ...more }, 10_000),
    ).catch((error: unknown) => {
      // Refused until the members have been connected without a break for a while, which takes longer on a busy machine.
      if (/not enough started members|unhealthy cluster/.test(String(error))) return null;
      throw error;
    });
    if (answer !== null) id = BigInt(String((answer["member"] as Fields)["ID"])).toString(16);
    return answer !== null;
  });
  return id;
}

/** Starts a cluster of `count` voters. All but the first join with a ticket. */
export async function grow(cluster: BootCluster, count: number): Promise<BootReport> {
  const first = await cluster.bootstrap();
  for (let at = 1; at < count; at++) {
    const places = Array.from({ length: at + 1 }, (_, each) => each);
    const join = ticket("join", `join-${at}`, cluster.initialCluster(...places), {
      clusterId: first.clusterId,
    });
    cluster.write(at, { ticket: join, fence: null });
    await addMember(cluster, at);
    cluster.start(at);
    await cluster.awaitReady(at);
  }
  return first;
}
