/** Runs one plan on a new cluster: the load, its end, and the search for what is left. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { putRequest } from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import { Prng } from "../../../src/base/prng.ts";
import { assertAlive, Checker } from "../../support/checker.ts";
import type { Member } from "../../support/cluster.ts";
import type { Bout } from "../../support/faults.ts";
import { withHeapProbe } from "../../support/heap.ts";
import { leaderFirst } from "../../support/members.ts";
import { Sickness } from "../../support/sickness.ts";
import { until } from "../../support/tools.ts";
import { bystand } from "./bystander.ts";
import { Client } from "./client.ts";
import { ELECTION_MS, Excuses } from "./excuses.ts";
import {
  browse,
  churn,
  compact,
  fillings,
  list,
  lock,
  pace,
  put,
  type Stage,
  visit,
} from "./jobs.ts";
import { Ledger } from "./ledger.ts";
import { type Census, checkCalls, checkConnections, takeCensus } from "./leftovers.ts";
import { PASSED_LAPS_MAX } from "./passing.ts";
import { type ClientPlan, isSlow, type Job, LOAD_MS, type Plan, SHELVES } from "./plan.ts";
import { Session } from "./session.ts";
import { watch } from "./watchers.ts";

/** Calls count as never answered once no call has been answered, and no event has come, for this long. */
const SILENCE_MS = 30_000;

const OBSERVER: ClientPlan = {
  name: "observer",
  member: 0,
  host: "127.0.0.1",
  windowBytes: 1024 * 1024,
  usesGzip: false,
  session: null,
  startMs: 0,
  conduct: { kind: "steady" },
  jobs: [],
};

/** Throws if the members break a rule. `onFigures` gets a line about the round in either case. */
export async function runRound(plan: Plan, onFigures: (line: string) => void): Promise<void> {
  const command = withHeapProbe("census");
  const flags = [
    `--election-timeout=${ELECTION_MS}`,
    `--proposal-budget-bytes=${plan.proposalBytes}`,
    `--response-budget-bytes=${plan.responseBytes}`,
    `--grpc-keepalive-timeout=${plan.patienceSeconds}s`,
  ];
  await Sickness.use({ product: "quorate", members: 3, command, flags }, async (sickness) => {
    const members = await leaderFirst(sickness.cluster);
    const [leader] = members;
    const round = new Round(plan, sickness, members);
    try {
      await round.run();
    } finally {
      round.stop();
    }
    const { figures, findings } = round.ledger.close();
    onFigures(figures);
    const setting = JSON.stringify({ ...plan, clients: plan.clients.length, leader: leader.name });
    if (findings.length > 0) assert.fail([setting, ...findings].join("\n"));
  });
}

function runJob(client: Client, stage: Stage, job: Job): Promise<void> {
  switch (job.kind) {
    case "put":
      return put(client, stage, job);
    case "list":
      return list(client, stage, job);
    case "browse":
      return browse(client, stage);
    case "bystand":
      return bystand(client, stage);
    case "churn":
      return churn(client, stage, job);
    case "watch":
      return watch(client, stage, job);
    case "lock":
      return lock(client, stage, job);
    case "compact":
      return compact(client, stage);
    case "pace":
      return pace(client, stage);
    case "visit":
      return visit(client, stage, job);
  }
}

function freezes({ conduct }: ClientPlan): boolean {
  return conduct.kind === "freezes";
}

function bystands({ jobs }: ClientPlan): boolean {
  return jobs[0]?.kind === "bystand";
}

/** These clients begin before the load, so that nothing but slow clients can hold up a bystander. */
function isEarly(plan: ClientPlan): boolean {
  return (isSlow(plan) && plan.startMs === 0) || plan.jobs[0]?.kind === "pace" || bystands(plan);
}

class Round {
  readonly ledger: Ledger;
  readonly #plan: Plan;
  readonly #sickness: Sickness;
  /** In the order of the plan, with the first leader first. */
  readonly #members: readonly Member[];
  #lastObserver: Client;
  readonly #clients: Client[] = [];
  readonly #sessions = new Map<Client, Session>();
  readonly #timers: NodeJS.Timeout[] = [];
  #bout: Bout | null = null;
  #isLoading = true;

  constructor(plan: Plan, sickness: Sickness, members: readonly Member[]) {
    this.#plan = plan;
    this.#sickness = sickness;
    this.#members = members;
    this.ledger = new Ledger(plan, new Excuses(members));
    this.#lastObserver = this.#connect(OBSERVER);
  }

  async run(): Promise<void> {
    const { ledger } = this;
    const members = this.#members;
    const before = await Promise.all(members.map(takeCensus));
    const checker = new Checker(members);
    await checker.write();
    if (await this.#settle(this.#prepare(), () => true)) await this.#load();
    ledger.excuses.stop();
    if (members.every(({ running }) => running)) await this.#checkLeftovers(before);
    try {
      assertAlive(members);
      // A compaction may have reached the newest revision, whose hash the checker asks for.
      await checker.write();
      await checker.verify();
    } catch (error) {
      ledger.report("members", null, (error as Error).message);
    }
  }

  async #checkLeftovers(before: readonly Census[]): Promise<void> {
    const checkAll = (check: typeof checkCalls): Promise<void[]> =>
      Promise.all(
        this.#members.map((member, at) => check(member, before[at] ?? new Map(), this.ledger)),
      );
    for (const { line } of this.#clients) line.cancelAll();
    await checkAll(checkCalls);
    this.stop();
    await checkAll(checkConnections);
  }

  stop(): void {
    this.#isLoading = false;
    this.ledger.excuses.stop();
    for (const timer of this.#timers) clearTimeout(timer);
    for (const { line } of [this.#lastObserver, ...this.#clients]) line.close();
  }

  /** A member that finds itself impaired sends its clients away, the observer too. */
  get #observer(): Client {
    if (this.#lastObserver.line.isLost) {
      this.#lastObserver.line.close();
      this.#lastObserver = this.#lastObserver.reconnected();
    }
    return this.#lastObserver;
  }

  #connect(plan: ClientPlan): Client {
    const port = Number(new URL(this.#members[plan.member]?.clientUrl ?? "").port);
    return new Client(plan, port, new Prng(this.#plan.seed).fork(plan.name), this.ledger);
  }

  async #prepare(): Promise<void> {
    for (const [at, { count, bytes }] of SHELVES.entries())
      for (const request of fillings(`shelf/${at}/`, count, bytes))
        while ((await this.#observer.insist(KV.txn, request)) === null) await sleep(100);
    this.#clients.push(...this.#plan.clients.map((plan) => this.#connect(plan)));
    await Promise.all(
      this.#clients.map(async (client) => {
        if (client.plan.session === null) return;
        const session = new Session(client);
        this.#sessions.set(client, session);
        await session.age(client.plan.session.sentBytes);
      }),
    );
  }

  /** Frozen clients stay frozen until the others are done, so that a member cannot count on their return. */
  async #load(): Promise<void> {
    void this.#keepDisksBusy();
    const [begun, loaded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const work = this.#startClients(begun.promise, loaded.promise);
    const probes = [...work].filter(([{ plan }]) => bystands(plan)).map(([, done]) => done);
    if (!(await this.#settle(Promise.all(probes), bystands))) return;
    await this.#scheduleSickness();
    begun.resolve();
    await this.#awaitEnoughLoad();
    loaded.resolve();
    this.#isLoading = false;
    for (const { line } of this.#clients) line.speedUp();
    const finish = (clients: readonly Client[]): Promise<unknown> =>
      Promise.all(
        clients.map(async (client) => {
          await work.get(client);
          await this.#sessions.get(client)?.use();
        }),
      );
    const awake = this.#clients.filter(({ plan }) => !freezes(plan));
    const isAnswered = await this.#settle(finish(awake), (plan) => !freezes(plan));
    this.#heal();
    for (const { plan, line } of this.#clients) {
      if (plan.conduct.kind === "freezes" && !plan.conduct.returns) line.close();
      else line.halt(null);
    }
    if (isAnswered) await this.#settle(finish(this.#clients), () => true);
  }

  /** On a slow machine the load takes longer, so that a starved client still shows. */
  async #awaitEnoughLoad(): Promise<void> {
    const endMs = performance.now() + 2.5 * LOAD_MS;
    const endLaps = this.ledger.passing.laps + 2 * PASSED_LAPS_MAX;
    const isEnough = (): boolean => this.ledger.passing.laps >= endLaps;
    for (await sleep(LOAD_MS); !isEnough() && performance.now() < endMs;) await sleep(100);
  }

  /** Returns, for each client, a promise of the end of its jobs. */
  #startClients(begun: Promise<void>, loaded: Promise<void>): Map<Client, Promise<unknown>> {
    const written = Promise.withResolvers<void>();
    const stage: Stage = {
      isLoading: () => this.#isLoading,
      observer: () => this.#observer,
      firstRevision: this.ledger.revision,
      written: written.promise,
    };
    const writers: Promise<unknown>[] = [loaded];
    const work = new Map<Client, Promise<unknown>>();
    for (const client of this.#clients) {
      const { plan } = client;
      const started = isEarly(plan) ? Promise.resolve() : begun.then(() => sleep(plan.startMs));
      const jobs = plan.jobs.map((job) => started.then(() => runJob(client, stage, job)));
      if (!freezes(plan)) writers.push(...jobs.filter((_, at) => plan.jobs[at]?.kind === "churn"));
      const session = plan.session?.isBusy === true ? this.#sessions.get(client) : undefined;
      const busy = started.then(() => session?.keepBusy(stage));
      const conduct = started.then(() => client.behave(stage.isLoading));
      work.set(client, Promise.all([...jobs, conduct, busy]));
    }
    void Promise.all(writers).then(() => written.resolve());
    return work;
  }

  /** A member notices a sick disk only when it writes. */
  async #keepDisksBusy(): Promise<void> {
    const request = putRequest({ key: Buffer.from("tick") });
    for (; this.#isLoading; await sleep(100)) await this.#observer.call(KV.put, request);
  }

  async #scheduleSickness(): Promise<void> {
    const { sickness } = this.#plan;
    const member = this.#members[sickness?.member ?? -1];
    if (sickness === null || member === undefined) return;
    const { excuses } = this.ledger;
    const begin = (): void => {
      excuses.onSick(sickness.member);
      const ms = sickness.delay === "stall" ? Infinity : sickness.delay;
      this.#bout = this.#sickness.begin(member, { kind: "writes", ms });
    };
    if (sickness.fromMs === null) {
      begin();
      await until(`${member.name} is impaired`, 60_000, () => !excuses.isReady(sickness.member));
    } else this.#timers.push(setTimeout(begin, sickness.fromMs));
    this.#timers.push(setTimeout(() => this.#heal(), sickness.untilMs));
  }

  #heal(): void {
    this.#bout?.end();
    this.ledger.excuses.onHealed();
  }

  /** Waits for `work` while anything moves. Then reports what the `judged` clients still wait for, and returns false. */
  async #settle(work: Promise<unknown>, judged: (plan: ClientPlan) => boolean): Promise<boolean> {
    const { ledger } = this;
    const done = work.then(() => true);
    let last = { count: -1, atMs: 0 };
    while (!(await Promise.race([done, sleep(200, false)]))) {
      if (this.#members.some(({ running }) => !running)) return false;
      const count = ledger.answers + ledger.events;
      if (count !== last.count) last = { count, atMs: performance.now() };
      if (performance.now() - last.atMs < SILENCE_MS) continue;
      const waits = [...ledger.waits].filter(({ client }) => judged(client));
      for (const { client, describe } of waits) ledger.report("silence", client, describe());
      if (waits.length === 0) ledger.report("silence", null, "a call fails each time");
      return false;
    }
    return true;
  }
}
