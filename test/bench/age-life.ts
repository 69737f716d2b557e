/** One run of `npm run bench -- age`. It takes the steps, checks the old clients after each, and goes on after errors. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { End } from "../support/control-plane.ts";
import type { Sickness } from "../support/sickness.ts";
import { OldClients } from "./age-clients.ts";
import { QUOTA_MIB, type Setup, withAgingCluster } from "./age-cluster.ts";
import { type AgeFigures, growthsOf, slowAfter } from "./age-figures.ts";
import { OldApiServer } from "./age-kubernetes.ts";
import { measure } from "./age-measurement.ts";
import type { Cycle, Step } from "./age-steps.ts";
import { shorten, toTable } from "./figures.ts";
import { type OfHeavyTenant, Tenant } from "./heavy-trial.ts";
import { diskMiB } from "../support/usage.ts";

export interface Plan extends Setup, Cycle {
  readonly minutes: number;
  /** Multiplies the keys, callers, and watchers of the heavy loads. */
  readonly scale: number;
  readonly leaseSeconds: number;
  readonly kubernetes: End;
  /** Ends the run after its current step. */
  readonly signal: AbortSignal;
}

/** With these, a cycle takes about ten minutes. */
const LOAD_SECONDS = 6;
const FAULT_SECONDS = 8;
/** The first measurement is after this share of the run. */
const YOUTH = 1 / 6;
const MEASURE_EVERY_MINUTES = 10;
/** A shorter run has brief measurements. */
const THOROUGH_MINUTES_MIN = 10;
/** The run ends early if a member's files take more. */
const DISK_MIB_MAX = 2 * QUOTA_MIB;

/** Also keeps the figures in `figures.json`, which is up to date after each step. */
export async function live(plan: Plan): Promise<AgeFigures> {
  const chronicle = new Chronicle(plan.output);
  await chronicle.attempt("the run", () =>
    withAgingCluster(plan, async (sickness) => {
      using clients = new OldClients(sickness.cluster, plan.tls, {
        leaseSeconds: plan.leaseSeconds,
        faultSeconds: FAULT_SECONDS,
        onLoss: (what) => chronicle.note("lost", what),
      });
      // The first answer comes when the users exist.
      await clients.order("leader");
      // On a busy machine, the turnover would leave kube-apiserver too little CPU time for its start.
      await clients.order("pause");
      await using apiServer = await OldApiServer.start(sickness.cluster, plan, plan.kubernetes);
      await clients.order("resume");
      await new Life(plan, chronicle, sickness, clients, apiServer).run();
    }),
  );
  return chronicle.figures;
}

/** Prints and saves what happens. */
class Chronicle {
  readonly figures: AgeFigures = { steps: [], measurements: [], lost: [], errors: [] };
  readonly #beganMs = performance.now();
  readonly #file: string;
  #activity = "";

  constructor(output: string) {
    this.#file = join(output, "figures.json");
  }

  get minute(): number {
    return +((performance.now() - this.#beganMs) / 60_000).toFixed(2);
  }

  print(text: string): void {
    console.log(`${this.minute.toFixed(2).padStart(5)}  ${text}`);
    writeFileSync(this.#file, JSON.stringify(this.figures, null, 1));
  }

  note(list: "lost" | "errors", what: string): void {
    const time = new Date().toISOString();
    this.figures[list].push(`minute ${this.minute} (${time}), ${this.#activity}: ${what}`);
    this.print(`${list.toUpperCase()}: ${this.#activity}: ${what}`);
  }

  async attempt(activity: string, work: () => Promise<unknown>): Promise<void> {
    this.#activity = activity;
    try {
      await work();
    } catch (error) {
      this.note("errors", String(error));
    }
  }
}

class Life {
  readonly #plan: Plan;
  readonly #chronicle: Chronicle;
  readonly #sickness: Sickness;
  readonly #clients: OldClients;
  readonly #apiServer: OldApiServer;

  constructor(
    plan: Plan,
    chronicle: Chronicle,
    sickness: Sickness,
    clients: OldClients,
    apiServer: OldApiServer,
  ) {
    this.#plan = plan;
    this.#chronicle = chronicle;
    this.#sickness = sickness;
    this.#clients = clients;
    this.#apiServer = apiServer;
  }

  async run(): Promise<void> {
    const { minutes, signal, steps, stepsMin } = this.#plan;
    const chronicle = this.#chronicle;
    let dueMinute = minutes * YOUTH;
    for (let at = 0; at < stepsMin || chronicle.minute < minutes; at++) {
      await this.#take(steps[at % steps.length] ?? assert.fail());
      const obstacle = signal.aborted ? "it was interrupted" : this.#obstacle();
      if (obstacle !== null) return chronicle.note("errors", `the run ends early: ${obstacle}`);
      const isFirst = chronicle.figures.measurements.length === 0;
      if (chronicle.minute < dueMinute || (!isFirst && dueMinute >= minutes)) continue;
      await chronicle.attempt("a measurement", () => this.#measure());
      if (chronicle.figures.measurements.length > 0) dueMinute += MEASURE_EVERY_MINUTES;
    }
    const count = chronicle.figures.measurements.length;
    for (let left = 3; left > 0 && chronicle.figures.measurements.length === count; left--)
      await chronicle.attempt("the last measurement", () => this.#measure());
    await chronicle.attempt("the end", () => this.#check("the last measurement", ""));
  }

  #obstacle(): string | null {
    if (this.#clients.hasEnded) return "the clients have ended";
    const { members } = this.#sickness.cluster;
    const full = members.find(({ dataDir }) => diskMiB(dataDir) > DISK_MIB_MAX);
    return full === undefined ? null : `${full.name} takes over ${DISK_MIB_MAX} MiB of disk space`;
  }

  async #take(step: Step): Promise<void> {
    const chronicle = this.#chronicle;
    let outcome = "";
    await chronicle.attempt(step.name, async () => (outcome = await this.#inflict(step)));
    await chronicle.attempt(step.name, () => this.#revive());
    await chronicle.attempt(step.name, () => this.#check(step.name, outcome));
    await chronicle.attempt(`the cleanup after ${step.name}`, () => this.#clients.order("tidy"));
  }

  /** Returns a few words on the effect. */
  async #inflict(step: Step): Promise<string> {
    const { cluster } = this.#sickness;
    if (step.kind === "load") {
      const trial = { ...this.#plan, load: step.name, seconds: LOAD_SECONDS };
      using heavy = new Tenant(trial, cluster, "heavy");
      await heavy.prepared();
      heavy.tell();
      const { perSecond, failed } = (await heavy.outcome()) as OfHeavyTenant;
      return ` (${shorten(perSecond)} a second, ${failed} failed)`;
    }
    const leader = await this.#clients.order("leader");
    const follower = (leader + 1) % cluster.members.length;
    if (step.kind === "transfer") {
      await this.#clients.order("lead", follower);
      return ` (m${leader} to m${follower})`;
    }
    const victim = cluster.member(step.isOnLeader ? leader : follower);
    const bout = this.#sickness.begin(victim, step.fault);
    await sleep(FAULT_SECONDS * 1000);
    const hits = bout.hits();
    bout.end();
    assert.ok(hits > 0, `the fault had no effect on ${victim.name}`);
    return ` (${victim.name})`;
  }

  async #revive(): Promise<void> {
    const { cluster } = this.#sickness;
    const ended = cluster.members.filter(({ running }) => !running);
    for (const member of ended) {
      this.#chronicle.note("lost", `${member.name}, which ended with ${await member.exited}`);
      cluster.restart(member);
    }
    if (ended.length > 0) await cluster.awaitHealthy();
  }

  async #check(name: string, outcome: string): Promise<void> {
    const chronicle = this.#chronicle;
    const { minute } = chronicle;
    const [ofClients, ofApiServer] = await Promise.all([
      this.#clients.order("check"),
      this.#apiServer.check().then(
        (took) => ({ "kube-apiserver: list": took }),
        (error: unknown) => chronicle.note("lost", `kube-apiserver: ${String(error)}`),
      ),
    ]);
    const seconds = { ...ofClients, ...ofApiServer };
    const step = { minute, name, seconds, counts: await this.#clients.order("count") };
    chronicle.figures.steps.push(step);
    chronicle.print(
      `${name}${outcome}: all work after ${shorten(Math.max(...Object.values(seconds)))} s`,
    );
    for (const what of slowAfter(step)) chronicle.print(`SLOW: ${what}`);
  }

  async #measure(): Promise<void> {
    const { minute, figures } = this.#chronicle;
    const occasion = { minute, isBrief: this.#plan.minutes < THOROUGH_MINUTES_MIN };
    this.#apiServer.isPaused = true;
    await this.#clients.order("pause");
    try {
      const last = await measure(this.#sickness.cluster, this.#clients, this.#plan, occasion);
      figures.measurements.push(last);
      const rows = growthsOf(figures.measurements[0] ?? last, last).map(
        ({ name, before, after, max }) => [name, before, after, max],
      );
      this.#chronicle.print(`measured\n${toTable(["", "at first", "now", "at most"], rows)}`);
    } finally {
      this.#apiServer.isPaused = false;
      await this.#clients.order("resume");
    }
  }
}
