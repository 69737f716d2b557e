/** Takes one product through the steps of size.ts. Every process that holds data has a control group of its own. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { advise } from "../../src/process/read-cached.ts";
import { type Fields, MemberClient } from "../support/client.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import type { Pki } from "../support/tls.ts";
import { tool } from "../support/tools.ts";
import { PHASES } from "./bars.ts";
import { commandOf, startCluster, targetOf } from "./comparison.ts";
import type { Figures, Side } from "./figures.ts";
import { MIB, runPhases } from "./kubeload.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { diskMiB, mainThreadSeconds, ownMemoryMiB } from "../support/usage.ts";

export interface TrialOptions {
  readonly keys: number;
  /** The least and the greatest size of a value, as `kubeload` takes them. */
  readonly valueKiB: string;
  /** The memory limit of each product. */
  readonly memoryMiB: (product: string) => number;
  /** The bytes that clients write in each second of the catch-up, besides the small puts. */
  readonly writeBytes: number;
  /** The time limit of a step. */
  readonly seconds: number;
  /** Chooses the steps after the creates by their rows. The restore also runs the backup. */
  readonly only: RegExp;
  readonly tls: Pki;
  readonly interrupted: AbortSignal;
}

export const LOAD: readonly string[] = ["create", "update", "get", "list-namespace", "list"];
export const TIMES = {
  restart: "restart after SIGKILL, s",
  catchUp: "catch-up of a new member, s",
  writes: "p99 of a write meanwhile, ms",
  backup: "backup, s",
  restore: "snapshot restore, s",
  restoreAndStart: "restore and start, s",
} as const;

/** The limit for a catch-up and a restore. */
export const PLAIN_COPY = "plain copy of the files, s";

/** Updates, gets, and lists of a namespace touch this many keys. */
const SAMPLE_KEYS = 100_000;
/** No other step can run without the keys, so creating them may take this many time limits. */
const CREATE_LIMITS = 3;
const WRITES_PER_SECOND = 200;
const BULK_BYTES = 50_000;
const POLL_MS = 100;
const PODS = { key: Buffer.from("/registry/pods/"), rangeEnd: Buffer.from("/registry/pods0") };

type Work = (signal: AbortSignal) => Promise<void>;

export function rowOf(phase: string): string {
  return PHASES[phase]?.row ?? phase;
}

export class SizeTrial {
  /** What went wrong, by the row of its step. */
  readonly failures: Map<string, string> = new Map();
  readonly #figures: Figures;
  readonly #side: Side;
  readonly #options: TrialOptions;
  readonly #cluster: Cluster;
  readonly #member: Member;
  readonly #client: MemberClient;
  readonly #limits: Readonly<Record<"member" | "other", MemoryLimit>>;
  #anonymousMiB = 0;

  /** Notes the figures of the steps that finish, and returns the `failures` of the others. */
  static async run(
    figures: Figures,
    side: Side,
    options: TrialOptions,
  ): Promise<ReadonlyMap<string, string>> {
    const bytes = options.memoryMiB(figures.names[side]) * MIB;
    using member = new MemoryLimit(bytes);
    using other = new MemoryLimit(bytes);
    const setting = { members: 1, tls: options.tls, httpApart: true, quotaGiB: 64 };
    await using cluster = await startCluster(figures.names[side], {
      ...setting,
      wrapper: member.wrapper,
    });
    const trial = new SizeTrial(figures, side, options, cluster, { member, other });
    try {
      await trial.#runSteps();
    } finally {
      trial.#client.close();
    }
    return trial.failures;
  }

  private constructor(
    figures: Figures,
    side: Side,
    options: TrialOptions,
    cluster: Cluster,
    limits: Readonly<Record<"member" | "other", MemoryLimit>>,
  ) {
    this.#figures = figures;
    this.#side = side;
    this.#options = options;
    this.#cluster = cluster;
    this.#member = cluster.member(0);
    this.#client = new MemberClient(this.#member.endpoint, options.tls.channel());
    this.#limits = limits;
  }

  get #name(): string {
    return this.#figures.names[this.#side];
  }

  async #runSteps(): Promise<void> {
    const { only } = this.#options;
    const measuresLoad = LOAD.some((phase) => only.test(rowOf(phase)));
    const phases = LOAD.filter((phase) => phase === "create" || only.test(rowOf(phase)));
    if (!(await this.#load(measuresLoad ? phases : ["fill"]))) return;
    /** Returns false if the step has failed. */
    const maybeStep = async (row: string, work: Work): Promise<boolean> =>
      !only.test(row) || (await this.#step(row, work));
    this.#figures.note("disk after the load, MiB", this.#side, diskMiB(this.#member.dataDir));
    await maybeStep(PLAIN_COPY, (signal) => this.#copyFiles(signal));
    if (!(await maybeStep(TIMES.restart, (signal) => this.#timeRestart(signal)))) return;
    const caughtUp = await maybeStep(TIMES.catchUp, (signal) => this.#catchUp(signal));
    if (!caughtUp && !(await this.#recover())) return;
    const file = join(this.#cluster.folder, "backup.db");
    const wantsBackup = only.test(TIMES.backup) || only.test(TIMES.restore);
    if (wantsBackup && (await this.#step(TIMES.backup, (signal) => this.#backUp(file, signal))))
      await maybeStep(TIMES.restore, (signal) => this.#restore(file, signal));
    this.#figures.note("most anonymous memory of a member, MiB", this.#side, this.#anonymousMiB);
  }

  /** Returns whether `work` has finished. It must end when the signal says so. */
  async #step(row: string, work: Work, limits = 1): Promise<boolean> {
    const { interrupted } = this.#options;
    const seconds = limits * this.#options.seconds;
    const kills = (): number => this.#limits.member.kills + this.#limits.other.kills;
    const [killsBefore, beganMs, ended] = [kills(), performance.now(), new AbortController()];
    const check = (): void => {
      const each = this.#cluster.members.map(({ pid }) =>
        pid === undefined ? 0 : ownMemoryMiB([pid]),
      );
      this.#anonymousMiB = Math.max(this.#anonymousMiB, ...each);
      if (kills() > killsBefore) ended.abort("killed for memory");
      if (performance.now() - beganMs > seconds * 1000) ended.abort(`not finished in ${seconds} s`);
    };
    const timer = setInterval(check, 5 * POLL_MS);
    try {
      await work(AbortSignal.any([ended.signal, interrupted]));
    } catch (error) {
      interrupted.throwIfAborted();
      check();
      this.failures.set(row, String(ended.signal.reason ?? error));
    } finally {
      clearInterval(timer);
    }
    const outcome = this.failures.get(row) ?? `ended after ${secondsSince(beganMs).toFixed(1)} s`;
    console.error(`${this.#name}: ${row}: ${outcome}`);
    return !this.failures.has(row);
  }

  /** Ends what a failed step has left running in the member. Returns whether the next steps can run. */
  #recover(): Promise<boolean> {
    return this.#step("start after a failed step", (signal) => this.#restart(signal));
  }

  /** One client runs all phases, since a new one would draw the same sample again. Returns whether the next steps can run. */
  async #load(left: readonly string[]): Promise<boolean> {
    const { keys, valueKiB } = this.#options;
    const flags = [
      `--keys=${keys}`,
      `--value-kib=${valueKiB}`,
      `--sample=${SAMPLE_KEYS}`,
      `--phases=${left.join()}`,
    ];
    const ended = new AbortController();
    const phases = runPhases(targetOf(this.#cluster), flags, ended.signal);
    for (const [at, phase] of left.entries()) {
      const measure = async (signal: AbortSignal): Promise<void> => {
        signal.addEventListener("abort", () => ended.abort());
        const { pid = 0 } = this.#member;
        const mainBefore = mainThreadSeconds(pid);
        const { value } = await this.#withSameLeader(() => phases.next());
        const { perSecond, p99Ms, serverCpuSeconds, count } = value;
        const measured = {
          "per s": perSecond,
          "p99 ms": p99Ms,
          "CPU us": (serverCpuSeconds * 1e6) / count,
        };
        this.#figures.noteWorkload(rowOf(phase), this.#side, measured);
        if (this.#name === "etcd") return;
        const mainUs = ((mainThreadSeconds(pid) - mainBefore) * 1e6) / count;
        this.#figures.note(`main thread for each key, us: ${phase}`, this.#side, mainUs);
      };
      const createsKeys = phase === "create" || phase === "fill";
      if (await this.#step(rowOf(phase), measure, createsKeys ? CREATE_LIMITS : 1)) continue;
      await phases.return(undefined);
      if (createsKeys || !(await this.#recover())) return false;
      return at === left.length - 1 || (await this.#load(left.slice(at + 1)));
    }
    await phases.return(undefined);
    return true;
  }

  async #withSameLeader<T>(work: () => Promise<T>): Promise<T> {
    const before = await this.#header(this.#client);
    const result = await work();
    const after = await this.#header(this.#client);
    if (after["raftTerm"] !== before["raftTerm"]) throw new Error("the leader has changed");
    return result;
  }

  async #copyFiles(signal: AbortSignal): Promise<void> {
    const copy = join(this.#cluster.folder, "copy");
    // The member may delete a file meanwhile, which is no reason to fail.
    const script = 'cp -r --reflink=never "$0" "$1"; sync -f "$1"';
    const command = [...this.#limits.other.wrapper, "sh", "-c", script, this.#member.dataDir, copy];
    await finish(["sync", "-f", this.#member.dataDir], signal);
    await this.#time(PLAIN_COPY, () => finish(command, signal));
    rmSync(copy, { recursive: true });
  }

  async #timeRestart(signal: AbortSignal): Promise<void> {
    await this.#member.stop("SIGKILL");
    await this.#time(TIMES.restart, () => this.#restart(signal));
    await this.#expectKeys(this.#client);
  }

  async #restart(signal: AbortSignal): Promise<void> {
    await this.#member.stop("SIGKILL");
    this.#cluster.restart(this.#member);
    await poll(this.#member, signal, () => this.#member.healthy());
    // The client waits between two attempts to connect.
    await poll(this.#member, signal, () => this.#header(this.#client).then(Boolean, () => false));
  }

  /** Lasts until the learner has applied a revision that the leader had a moment before, and the leader has promoted it. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    const learner = await this.#cluster.prepareMember();
    learner.command = [...this.#limits.other.wrapper, ...commandOf(this.#name)];
    const client = new MemberClient(learner.endpoint, this.#options.tls.channel());
    const revisionOf = async (of: MemberClient): Promise<number> =>
      Number((await this.#header(of))["revision"]);
    let wanted = Number.POSITIVE_INFINITY;
    const isCurrent = async (): Promise<boolean> => {
      if ((await revisionOf(client).catch(() => 0)) >= wanted) return true;
      wanted = await revisionOf(this.#client);
      return false;
    };
    try {
      const added = await this.#call("Cluster/MemberAdd", {
        peerURLs: [learner.peerUrl],
        isLearner: true,
      });
      this.#cluster.join(learner);
      const id = { ID: (added["member"] as Fields)["ID"] };
      const succeeds = (method: string) => (): Promise<boolean> =>
        this.#call(method, id).then(Boolean, () => false);
      const arrived = (): Promise<void> =>
        this.#time(TIMES.catchUp, async () => {
          await poll(learner, signal, isCurrent);
          await poll(learner, signal, succeeds("Cluster/MemberPromote"));
        });
      await this.#withSameLeader(() => this.#writeDuring(arrived()));
      await this.#expectKeys(client);
      const snapshots = await snapshotsOf(learner, this.#options.tls);
      this.#figures.note("snapshots that it needed", this.#side, snapshots);
      await poll(this.#member, signal, succeeds("Cluster/MemberRemove"));
    } finally {
      client.close();
      await learner.stop("SIGKILL");
      this.#cluster.members.pop();
      rmSync(learner.dataDir, { recursive: true, force: true });
    }
  }

  /** Sends writes at a steady rate, whether or not earlier ones were answered. */
  async #writeDuring(work: Promise<void>): Promise<void> {
    const value = Buffer.alloc(6 * 1024, "x");
    const writes: Promise<number | Error>[] = [];
    const write = (): void => {
      const [key, sentMs] = [
        Buffer.from(`/registry/configmaps/${writes.length % 1000}`),
        performance.now(),
      ];
      const sent = this.#call("KV/Put", { key, value });
      writes.push(
        sent.then(
          () => performance.now() - sentMs,
          (error: unknown) => error as Error,
        ),
      );
    };
    const bulk = Buffer.alloc(BULK_BYTES, "x");
    const bulkWrites: Promise<unknown>[] = [];
    const beganMs = performance.now();
    const timer = setInterval(() => {
      write();
      while (bulkWrites.length * BULK_BYTES < secondsSince(beganMs) * this.#options.writeBytes) {
        const key = Buffer.from(`/bulk/${bulkWrites.length % 1000}`);
        bulkWrites.push(
          this.#call("KV/Put", { key, value: bulk }).catch((error: unknown) => error),
        );
      }
    }, 1000 / WRITES_PER_SECOND);
    await work.finally(() => clearInterval(timer));
    const outcomes = await Promise.all(writes);
    const all = [...outcomes, ...(await Promise.all(bulkWrites))];
    const failure = all.find((outcome) => outcome instanceof Error);
    if (failure !== undefined) throw failure;
    const latencies = (outcomes as number[]).toSorted((a, b) => a - b);
    this.#figures.note(
      TIMES.writes,
      this.#side,
      latencies[Math.floor(latencies.length * 0.99)] ?? Number.NaN,
    );
  }

  async #backUp(file: string, signal: AbortSignal): Promise<void> {
    const flags = [`--endpoints=${this.#member.endpoint}`, ...this.#options.tls.clientFlags];
    const save = (): Promise<void> =>
      finish([tool("etcdctl"), ...flags, "snapshot", "save", file], signal);
    await this.#withSameLeader(() => this.#time(TIMES.backup, save));
    // The restore must not profit from memory outside its limit.
    await using handle = await open(file);
    advise(handle.fd, "dontNeed");
  }

  async #restore(file: string, signal: AbortSignal): Promise<void> {
    const { name, dataDir, peerUrl } = this.#member;
    await this.#member.stop("SIGKILL");
    rmSync(dataDir, { recursive: true });
    const command = [
      ...this.#limits.member.wrapper,
      ...(this.#name === "etcd" ? [tool("etcdutl")] : commandOf(this.#name)),
      "snapshot",
      "restore",
      file,
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--initial-cluster=${this.#cluster.initialCluster}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    ];
    await this.#time(TIMES.restoreAndStart, async () => {
      await this.#time(TIMES.restore, () => finish(command, signal));
      await this.#restart(signal);
    });
    await this.#expectKeys(this.#client);
  }

  async #time(row: string, work: () => Promise<void>): Promise<void> {
    const beganMs = performance.now();
    await work();
    this.#figures.note(row, this.#side, secondsSince(beganMs));
  }

  #call(method: string, request: Fields, client = this.#client): Promise<Fields> {
    return client.call(method, request, this.#options.seconds * 1000);
  }

  /** A learner answers only serializable reads. */
  async #header(client: MemberClient): Promise<Fields> {
    const answer = await this.#call("KV/Range", { key: PODS.key, serializable: true }, client);
    return answer["header"] as Fields;
  }

  async #expectKeys(client: MemberClient): Promise<void> {
    const { count } = await this.#call(
      "KV/Range",
      { ...PODS, countOnly: true, serializable: true },
      client,
    );
    if (Number(count) !== this.#options.keys)
      throw new Error(`${client.endpoint} has ${String(count)} keys`);
  }
}

async function snapshotsOf(member: Member, tls: Pki): Promise<number> {
  const { body } = await tls.get(`${member.httpUrl}/metrics`);
  const counts = body.matchAll(/^etcd_network_snapshot_receive_(?:success|failures)\S* (\d+)/gm);
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}

async function poll(
  member: Member,
  signal: AbortSignal,
  holds: () => Promise<boolean>,
): Promise<void> {
  while (!(await holds())) {
    if (!member.running) throw new Error(`${member.name} has ended:\n${member.logTail()}`);
    await sleep(POLL_MS, null, { signal });
  }
}

/** Settles only when the program has ended, so that its control group can be removed. */
async function finish(
  [program = "", ...words]: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const running = promisify(execFile)(program, words);
  signal.addEventListener("abort", () => running.child.kill("SIGKILL"));
  await running;
}

function secondsSince(beganMs: number): number {
  return (performance.now() - beganMs) / 1000;
}
