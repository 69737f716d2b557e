/** Runs one case after the other on three machines of its own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Checker } from "../../support/checker.ts";
import { Cluster, initialClusterOf } from "../../support/cluster.ts";
import { Ledger } from "../../support/ledger.ts";
import { type Survival, writeDisk } from "./disk.ts";
import type { Injection } from "./faults.ts";
import { Machine } from "./machine.ts";
import type { Phase, Scene } from "./phases.ts";
import { type Call, describeCall } from "./trace.ts";
import { Interrupted, Workload } from "./workload.ts";

/** Short times, and the smallest log files. */
const FLAGS = ["--heartbeat-interval=10", "--election-timeout=100", "--wal-segment-bytes=4194304"];
/** How long a phase is extended if its fault has not fired. Some calls are made only once a second. */
const EXTENSION_MS = 1_500;
/** A clean run waits longer for background work than a case, which knows the call that it waits for. */
const CLEAN_QUIET_MS = 250;

/** No fault damages data or breaks an invariant. A member that believes its data is damaged may discard it. */
const MISJUDGED =
  /broken invariant|AssertionError|"code":"corruption"|is damaged: |to rebuild it from|--corruption-repair/;

interface Prepared {
  /** The history of each machine's disk. */
  readonly disks: readonly (readonly Call[])[];
  readonly ledger: Ledger;
}

export interface Outcome {
  readonly hasFired: boolean;
  /** The calls of the phase. */
  readonly calls: readonly Call[];
  /** Null if the member has passed. */
  readonly failure: string | null;
}

export class Job {
  readonly #cluster: Cluster;
  readonly #machines: readonly [Machine, Machine, Machine];
  /** Each job prepares its own disks, since they contain the ports of the members. */
  readonly #prepared = new Map<Phase, Prepared>();
  #isClosed = false;

  /** `command` starts a member, and `shim` is the library of `compileShim`. */
  static async create(parent: string, command: readonly string[], shim: string): Promise<Job> {
    const options = { members: 3, parent, command, flags: FLAGS };
    return new Job(await Cluster.prepare({ product: "quorate", ...options }), shim);
  }

  private constructor(cluster: Cluster, shim: string) {
    const machine = (at: number): Machine => new Machine(cluster.member(at), shim);
    this.#cluster = cluster;
    this.#machines = [machine(0), machine(1), machine(2)];
  }

  /** Runs the phase with a fault, or without one, and then checks what the disk has kept. */
  async run(phase: Phase, injection: Injection | null): Promise<Outcome> {
    const [victim] = this.#machines;
    const prepared = await this.#prepare(phase);
    const ledger = prepared.ledger.copy();
    this.#load(prepared.disks);
    let calls: Call[] | null = null;
    let hasFired = false;
    let failure: string | null = null;
    try {
      const excuse = victim.member.mayExit();
      try {
        await this.#runPhase(phase, ledger, injection);
      } finally {
        if (injection !== null) await this.#cluster.kill();
        excuse[Symbol.dispose]();
        calls = victim.calls();
        hasFired = victim.hasFired;
      }
      const history = victim.history(calls);
      if (injection === null) await this.#checkTrace();
      const misjudged = MISJUDGED.exec(victim.member.log());
      assert.ok(misjudged === null, `the member has misjudged the fault: ${misjudged?.[0]}`);
      await this.#recover(phase, ledger, history, injection?.fault.survival ?? "none");
      // A start that finds what the failed sync has left in the cache must not take it for durable.
      if (injection?.call === "sync" && injection.fault.survival === "all") {
        await this.#cluster.kill();
        await this.#recover(phase, ledger, victim.history(), "none");
      }
      const peers = this.#cluster.members.slice(1).filter(({ running }) => running);
      await new Checker([victim.member, ...peers], ledger).verify();
    } catch (error) {
      failure = this.#describe(error, calls ?? []);
    }
    await this.#cluster.kill();
    return { hasFired, calls: calls?.filter(({ isArmed }) => isArmed) ?? [], failure };
  }

  /** Kills all members, and starts no further one. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#cluster.kill();
  }

  async #prepare(phase: Phase): Promise<Prepared> {
    const known = this.#prepared.get(phase);
    if (known !== undefined) return known;
    const ledger = new Ledger();
    this.#load([]);
    using work = new Workload(this.#machines[0], ledger);
    try {
      await phase.prepare(this.#scene(phase, work, ledger, null));
    } catch (error) {
      throw new Error(`cannot prepare ${phase.name}: ${this.#describe(error, [])}`);
    } finally {
      await this.#cluster.kill();
    }
    const prepared = { disks: this.#machines.map((machine) => machine.history()), ledger };
    this.#prepared.set(phase, prepared);
    return prepared;
  }

  #load(disks: Prepared["disks"]): void {
    for (const [at, machine] of this.#machines.entries()) {
      machine.load(disks[at] ?? []);
      writeFileSync(machine.member.logFile, "");
      machine.member.unexpectedExits.length = 0;
    }
  }

  #scene(phase: Phase, work: Workload, ledger: Ledger, injection: Injection | null): Scene {
    const [victim, ...peers] = this.#machines;
    const initial = initialClusterOf(this.#cluster.members.slice(0, phase.members ?? 1));
    const launch: Scene["launch"] = ({ member, dataDir }, flags = []) => {
      const own = [`--data-dir=${dataDir}`, `--initial-cluster=${initial}`, ...flags];
      if (!this.#isClosed) this.#cluster.restart(member, ...own);
    };
    const start: Scene["start"] = async (flags) => {
      launch(victim, flags);
      await work.awaitServing();
    };
    const workOn = (peer: Machine): Workload => new Workload(peer, ledger);
    return { victim, peers, work, ledger, start, launch, workOn, arm: () => victim.arm(injection) };
  }

  async #runPhase(phase: Phase, ledger: Ledger, injection: Injection | null): Promise<void> {
    const [victim] = this.#machines;
    using work = new Workload(victim, ledger, injection);
    try {
      await phase.run(this.#scene(phase, work, ledger, injection));
      if (!victim.member.running) return;
      const endMs = performance.now() + EXTENSION_MS;
      while (injection !== null && !victim.hasFired && performance.now() < endMs) await sleep(10);
      await work.awaitQuiet(injection === null ? CLEAN_QUIET_MS : undefined);
      // A member that has survived the fault must not serve wrong data.
      if (victim.hasFired) await work.check();
    } catch (error) {
      if (!(error instanceof Interrupted) || !victim.hasFired) throw error;
    }
  }

  /** Throws if the member has changed its disk with a call that the shim does not know. Faults could not reach such a call. */
  async #checkTrace(): Promise<void> {
    const [victim] = this.#machines;
    await victim.member.stop("SIGTERM");
    await this.#cluster.kill();
    const computed = `${victim.disk}.computed`;
    rmSync(computed, { recursive: true, force: true });
    writeDisk(computed, victim.history(), "all");
    try {
      execFileSync("diff", ["--recursive", "--brief", victim.disk, computed]);
    } catch (error) {
      assert.fail(`the shim has missed a call: ${String((error as { stdout: Buffer }).stdout)}`);
    }
  }

  /** Restarts the victim on a healthy disk. */
  async #recover(
    phase: Phase,
    ledger: Ledger,
    history: readonly Call[],
    survival: Survival,
  ): Promise<void> {
    const [victim] = this.#machines;
    victim.load(history, survival);
    using work = new Workload(victim, ledger);
    const scene = this.#scene(phase, work, ledger, null);
    await (phase.recover === undefined ? scene.start() : phase.recover(scene));
    await work.check();
    await work.put(1);
  }

  #describe(error: unknown, calls: readonly Call[]): string {
    const at = calls.findIndex(({ outcome }) => outcome === "fault" || outcome === "cut");
    const around = at < 0 ? [] : calls.slice(Math.max(0, at - 4), at + 4).map(describeCall);
    const log = this.#machines[0].member.log().trimEnd().split("\n");
    const lines = log.filter((line) => !/"level":"info"|environment variable/.test(line)).slice(-4);
    const message = error instanceof Error ? error.message : String(error);
    return [message, ...around, ...lines].map((line) => line.slice(0, 400)).join("\n    ");
  }
}
