/** A cluster on which incidents are staged one after the other, and what an incident declares. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../../src/client/client.ts";
import type { FindingKind } from "../../../src/reports/doctor-report.ts";
import { assertAlive, Checker } from "../checker.ts";
import { Cluster, type ClusterOptions, type Member } from "../cluster.ts";
import { Sickness } from "../sickness.ts";
import { command } from "../command-io.ts";

/** For anything that a busy machine delays. */
export const WAIT_MS = 120_000;

/** What the first finding must be, and how the incident ends. */
export interface Staged {
  /** The remedy of a further finding, which the first one explains. */
  readonly laterRemedy?: RegExp;
  readonly kind: FindingKind;
  /** A name, or a pattern for it. Null for the cluster as a whole. */
  readonly member: string | RegExp | null;
  readonly cause: RegExp;
  readonly effect?: RegExp;
  readonly remedy: RegExp;
  /** Does what the remedy says. Null for an incident that has ended by itself. */
  readonly follow: (() => unknown) | null;
  /** Whether clients are served again. Without this, each member must be healthy and accept a put. */
  readonly isServing?: () => Promise<boolean>;
}

export interface Incident<Props = unknown> {
  readonly title: string;
  /** The alerts that it would raise if it lasted, without the prefix "Quorate". */
  readonly alerts?: readonly string[];
  readonly stage: (scene: Scene, props: Props) => Promise<Staged> | Staged;
}

/** Incidents that share a cluster. Each leaves it healthy for the next. */
export interface Series {
  readonly name: string;
  readonly incidents: readonly Omit<Incident, "stage">[];
  /** `parent` is a folder in memory, so that the speed of the machine's disk causes no findings. */
  readonly play: (parent: string, check: Check) => Promise<void>;
}

export type Check = (title: string, scene: Scene, stage: () => Promise<Staged>) => Promise<void>;
export type Setting<Props> = (
  parent: string,
  body: (scene: Scene, props: Props) => Promise<void>,
) => Promise<void>;

export function series<Props>(
  name: string,
  setting: Setting<Props>,
  incidents: readonly Incident<Props>[],
): Series {
  const play: Series["play"] = (parent, check) =>
    setting(parent, async (scene, props) => {
      if (scene.cluster.members.every(({ running }) => running)) await scene.verify();
      for (const [at, { title, stage }] of incidents.entries())
        await check(title, scene, async () => {
          const staged = await stage(scene, props);
          // Past findings are listed oldest first, and a brief stall can extend an earlier incident beyond `--since`.
          assert.ok(at === 0 || staged.follow !== null, "a past incident must begin its series");
          return staged;
        });
    });
  return { name, incidents, play };
}

type Options = Partial<ClusterOptions>;

export class Scene {
  readonly cluster: Cluster;
  /** Of each `ctl` command, besides the endpoints. */
  ctlFlags: readonly string[];
  /** Disposed of when the current incident is over, also if it fails. */
  cleanup: AsyncDisposableStack = new AsyncDisposableStack();
  /** Null for a cluster that needs a login, or takes no writes. */
  checker: Checker | null;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.ctlFlags = cluster.tls?.clientFlags ?? [];
    this.checker = new Checker(cluster.members);
  }

  get args(): string[] {
    return [`--endpoints=${this.cluster.endpoints}`, ...this.ctlFlags];
  }

  /** Repeats the command until it succeeds, as an administrator would. */
  async ctl(...words: readonly string[]): Promise<string> {
    const endMs = performance.now() + WAIT_MS;
    // A command that times out may still take effect, and then one such as `user add` can never succeed.
    const timeout = `--command-timeout=${WAIT_MS / 2}ms`;
    const errors = new Set<string>();
    for (;;) {
      const { code, stdout, stderr } = await command(["ctl", timeout, ...this.args, ...words]);
      if (code === 0) return stdout;
      errors.add(stderr);
      assert.ok(performance.now() < endMs, `${words.join(" ")}: ${[...errors].join("")}`);
      await sleep(500);
    }
  }

  /** It is closed after the incident. */
  clientOf(...members: readonly Member[]): Client {
    const pki = this.cluster.tls;
    const tls = pki && { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
    const endpoints = members.map(({ clientUrl }) => clientUrl);
    return this.cleanup.use(
      new Client({ endpoints, timeoutMs: WAIT_MS, attemptTimeoutMs: 10_000, ...(tls && { tls }) }),
    );
  }

  /** Repeats a call in `workers` loops, whether it fails or not, until the result is called or the incident is over. */
  repeat(workers: number, call: (count: number) => Promise<unknown>, pauseMs = 0): () => void {
    let isOver = false;
    let count = 0;
    const loop = async (): Promise<void> => {
      for (;;) {
        if (isOver) return;
        await call(count++).catch(() => sleep(50));
        if (pauseMs > 0) await sleep(pauseMs);
      }
    };
    for (let started = 0; started < workers; started++) void loop();
    const stop = (): void => void (isOver = true);
    this.cleanup.defer(stop);
    return stop;
  }

  /** A few puts a second through each member. */
  trickle(): void {
    for (const member of this.cluster.members) {
      const client = this.clientOf(member);
      this.repeat(1, () => client.kv.put(`trickle/${member.name}`, "v"), 250);
    }
  }

  /** Shuts the member down if it runs, and starts it with these flags besides the usual ones. Does not wait until it serves. */
  async start(member: Member, ...flags: readonly string[]): Promise<void> {
    await member.stop("SIGTERM");
    this.cluster.restart(member, ...flags);
  }

  async idOf(member: Member): Promise<string> {
    const rows = (await this.ctl("member", "list", "--consistency=s")).split("\n");
    return rows.find((row) => row.includes(`${member.peerUrl},`))?.split(",")[0] ?? "";
  }

  /** No incident or remedy so far has lost a write. Every member gets further ones, which the next call expects too. */
  async verify(): Promise<void> {
    assertAlive(this.cluster.members);
    await this.checker?.write();
    await this.checker?.verify();
  }

  async isServing(): Promise<boolean> {
    const answers = this.cluster.members.map(async (member) => {
      const flags = [`--endpoints=${member.endpoint}`, ...this.ctlFlags];
      return (
        (await member.healthy()) && (await command(["ctl", ...flags, "put", "k", "v"])).code === 0
      );
    });
    return (await Promise.all(answers)).every(Boolean);
  }
}

/** Starts no member. */
export async function prepare(parent: string, options: Options): Promise<Scene> {
  return new Scene(await Cluster.prepare(completed(parent, options)));
}

export function plain(options: Options): Setting<null> {
  return async (parent, body) => {
    const scene = await prepare(parent, options);
    await scene.cluster.use(async ({ members }) => {
      await Promise.all(members.map((member) => scene.cluster.bounce(member)));
      await body(scene, null);
    });
  };
}

/** Other tests may take the CPUs for so long that the default timeout would cause an election that nobody staged. */
export const STABLE: Setting<null> = plain({ flags: ["--election-timeout=5000"] });

export function sick(options: Options): Setting<Sickness> {
  return (parent, body) =>
    Sickness.use(completed(parent, options), (sickness, cluster) =>
      body(new Scene(cluster), sickness),
    );
}

function completed(parent: string, options: Options): ClusterOptions {
  return { product: "quorate", members: 3, parent, ...options };
}
