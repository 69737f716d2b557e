/**
 * One run: members, clients and faults decided by a seed. While faults occur, no checker may find a violation. Then the faults
 * end, and the cluster must serve again within a bound, with the same data on every member.
 */
import { codeOf } from "../../../../src/base/errors.ts";
import type { Member as ApiMember } from "../../../../src/api/gen/cluster.ts";
import { check } from "../../../support/history/violation.ts";
import { Workload } from "../../../support/history/workload.ts";
import { Machine } from "../machines/machine.ts";
import { ProcessEnded } from "../machines/process.ts";
import { World } from "../machines/world.ts";
import { pick } from "../../../support/random.ts";
import { Administrator } from "./administrator.ts";
import { Archive } from "./archive.ts";
import type { ArchiveProgram } from "./archiver.ts";
import { Authentication } from "./authentication.ts";
import { Blackout } from "./blackout.ts";
import { BusyClients } from "./busy-clients.ts";
import { SimulatedClient } from "./client.ts";
import { Differences } from "./differences.ts";
import { Failovers } from "./failovers.ts";
import { Faults, type FaultTarget } from "./faults.ts";
import { HungTransfers, type ScenarioParts } from "./hung-transfers.ts";
import { JWT_FLAG, Member, type MemberProgram } from "./member.ts";
import { Mistakes } from "./mistakes.ts";
import { Resets } from "./resets.ts";
import { askAfterStart } from "./restarts.ts";
import { drawSettings, type Part, type Settings } from "./settings.ts";
import { Sickness } from "./sickness.ts";
import { Snapshots } from "./snapshots.ts";
import { Standby } from "./standby.ts";
import { User } from "./user.ts";
import { ValueFaults } from "./value-faults.ts";

export interface RunOptions {
  readonly seed: number;
  readonly program: MemberProgram;
  /** Earlier releases; none if their sources are missing. */
  readonly released: readonly MemberProgram[];
  /** These sources, serving an older version of etcd. */
  readonly before: MemberProgram;
  readonly archiver: ArchiveProgram;
  /** The parts of the run; null if the seed decides. */
  readonly needs: readonly Part[] | null;
  readonly log?: (line: string) => void;
}

export interface Outcome {
  readonly seed: number;
  /** Depends on everything that happened. Equal seeds have equal ones. */
  readonly hash: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly operations: number;
  readonly answered: number;
  readonly revisions: number;
  readonly healedMs: number;
  readonly reached: ReadonlyMap<string, number>;
}

/** Longer than any request of a client takes. */
const DRAIN_MS = 10_000;
/** Within this time after the last fault, every member must serve. */
const HEALING_MS_MAX = 30_000;
const MEMBERS_MAX = 9;
const TAKE_OVER_MS = 60_000;
const RESTORES_MS = 300_000;
const MISTAKE_MS = 60_000;
const RESETS_MS = 300_000;
const CLIENT_ADDRESS = "10.0.1.1";

export async function simulate(options: RunOptions): Promise<Outcome> {
  const cluster = new Cluster(options);
  const fail = (error: unknown): void => {
    if (!(error instanceof ProcessEnded)) cluster.world.fail(error);
  };
  // What a callback between two events throws ends the process whose code it is.
  const end = (error: unknown): void => {
    try {
      Machine.running.onThrown(error);
    } catch (thrown) {
      fail(thrown);
    }
  };
  // Background work leaves damaged data to the process's last handler, which rebuilds the member. Other rejections are bugs.
  const onRejection = (error: unknown): void =>
    codeOf(error) === "corruption" ? end(error) : fail(error);
  process.on("unhandledRejection", onRejection);
  process.on("uncaughtException", end);
  try {
    return await cluster.run();
  } finally {
    // What was rejected in the last event belongs to this run.
    await new Promise(setImmediate);
    process.off("unhandledRejection", onRejection);
    process.off("uncaughtException", end);
  }
}

class Cluster implements FaultTarget {
  readonly world: World;
  readonly clientAddress = CLIENT_ADDRESS;
  readonly #seed: number;
  readonly #log: (line: string) => void;
  readonly #settings: Settings;
  readonly #members: Member[];
  readonly #newMember: (number: number) => Member;
  readonly #clientMachine: Machine;
  readonly #client: SimulatedClient;
  readonly #workload: Workload;
  readonly #administrator: Administrator;
  /** Null if no client reads any. */
  readonly #snapshots: Snapshots | null = null;
  /** A second cluster that follows this one; null if there is none. */
  readonly #standby: Standby | null = null;
  /** Null if the run has none. */
  readonly #authentication: Authentication | null = null;
  /** Null if no archiver runs. */
  readonly #archive: Archive | null = null;
  readonly #faults: Faults;
  /** Null if the administrator makes none. */
  #mistakes: Mistakes | null = null;
  /** No more faults, and no more changes of the members. */
  #isQuiet = false;
  #hash = 0;

  constructor({ seed, program, before, released, archiver, needs, log = () => {} }: RunOptions) {
    this.world = new World(seed);
    this.#seed = seed;
    const { world } = this;
    const random = world.random.fork("cluster");
    const settings = drawSettings(random, needs);
    this.#settings = settings;
    const flags = [...settings.flags];
    const authentication = world.random.fork("authentication");
    const { usesAuthentication } = settings;
    if (usesAuthentication && authentication.chance(0.5)) flags.push(JWT_FLAG);
    const parts = { flags, before: null, log: (line: string) => this.#record(line, log) };
    const newMember = (number: number, more: readonly string[] = []): Member =>
      new Member(world, number, program, { ...parts, flags: [...flags, ...more] });
    this.#newMember = newMember;
    const first = { ...parts, before: settings.isUpgraded ? before : null };
    this.#members = Array.from(
      { length: settings.members },
      (_, at) => new Member(world, at, program, first),
    );
    this.#log = parts.log;
    if (released.length > 0 && settings.has("released")) this.#mixIn(released);
    const machine = new Machine(world, CLIENT_ADDRESS);
    machine.begin(() => {});
    this.#clientMachine = machine;
    this.#client = new SimulatedClient(
      machine,
      (path) => this.#authentication?.userOf(path) ?? null,
    );
    this.#workload = new Workload({
      client: this.#client,
      random: random.fork("workload"),
      endpoints: () => this.members(),
      ...settings.load,
      clockRateMax: Math.max(1, ...settings.clockRates),
    });
    if (usesAuthentication) {
      this.#authentication = new Authentication({
        machine,
        random: authentication,
        onCrash: () => this.#faults.counts.set("crash after a revocation", 1),
        history: this.#workload.history,
        members: () => this.members(),
        pace: settings.pace,
      });
    }
    const snapshots = world.random.fork("snapshots");
    if (snapshots.chance(0.2)) {
      this.#snapshots = new Snapshots({
        client: this.#client,
        random: snapshots,
        choose: () => pick(snapshots, this.members()),
        pace: settings.pace,
      });
    }
    if (settings.has("standby")) {
      this.#standby = new Standby({
        world,
        client: this.#client,
        random: world.random.fork("standby"),
        settings,
        history: this.#workload.history,
        sources: this.#members,
        newMember,
      });
    }
    if (settings.has("archive")) {
      this.#archive = new Archive({
        cluster: this,
        program: archiver,
        asRoot: this.#asRoot(),
        random: world.random.fork("archive"),
        settings,
        workload: this.#workload,
        newMember,
        log: parts.log,
      });
    }
    this.#administrator = new Administrator(this.#client, {
      random: random.fork("administrator"),
      voters: settings.members,
      every: pick(random, [500, 2_000, 5_000]) / settings.pace,
      members: () => this.members(),
      prepare: () => this.#prepare(),
      start: (member, peerUrls) => member.join(this.#initialCluster(peerUrls), "existing"),
      loseCopy: () => this.#faults.loseCopy(),
    });
    this.#faults = new Faults(this, random.fork("faults"), settings);
  }

  /** Members that were started, and have not left the cluster or do not know it yet. */
  members(): readonly Member[] {
    return this.#members.filter(({ hasJoined, hasLeft }) => hasJoined && !hasLeft);
  }

  get votersLeast(): number {
    return this.#administrator.votersLeast;
  }

  async run(): Promise<Outcome> {
    const initial = this.#initialCluster(this.#members.map(({ peerUrl }) => peerUrl));
    const mistakes = this.#planMistakes();
    for (const member of this.#members) member.join(initial, "new");
    if (this.#settings.has("resets")) return await this.#playAlone("resets", Resets);
    if (this.#settings.has("differences")) return await this.#playAlone("differences", Differences);
    for (const member of this.#members) {
      const asGuest = (): void => void this.#authentication?.readRevoked(member);
      member.onStart = () => void askAfterStart(this.#client, member, asGuest);
    }
    const working = this.#workload.run();
    if (this.#settings.changesMembers) void this.#administrator.run(() => this.#isQuiet);
    await this.world.run(1_000);
    if (mistakes !== null)
      await this.#await("a calm cluster serves", mistakes.prepare(), MISTAKE_MS);
    const reading = this.#snapshots?.run(() => this.#isQuiet) ?? Promise.resolve();
    const following = this.#standby?.run(() => this.#isQuiet) ?? Promise.resolve();
    const changingUsers = this.#authentication?.run(() => this.#isQuiet) ?? Promise.resolve();
    this.#faults.start();
    const values = this.#strainValueFiles();
    this.#archive?.start();
    if (this.#settings.isUpgraded) this.#upgrade();
    await this.world.run(this.#settings.faultsMs);
    this.#isQuiet = true;
    this.#faults.stop();
    values?.stop();
    this.#standby?.heal();
    this.#archive?.heal();
    for (const member of this.members()) member.start();
    if (mistakes !== null)
      await this.#await("the way out of a mistake works", mistakes.finish(), MISTAKE_MS);
    const healed = this.world.schedule.now();
    await this.#converge();
    const healedMs = this.world.schedule.now() - healed;
    this.#workload.stop();
    const ending = Promise.all([working, changingUsers, reading, following]);
    await this.#await("every request ends", ending, 2 * DRAIN_MS);
    await this.#playWithVoters("failover", Failovers);
    await this.#playWithVoters("sickness", Sickness);
    await this.#playWithVoters("busyClients", BusyClients);
    await this.#playWithVoters("blackout", Blackout);
    await this.#hangTransfer();
    const comparing = this.#workload.compareMembers();
    await this.#await("watchers see the newest revision", comparing, DRAIN_MS);
    const { history } = this.#workload;
    if (this.#snapshots !== null) {
      const asRoot = this.#asRoot();
      const restoring = this.#snapshots.restore(this.#newMember(MEMBERS_MAX), asRoot, history);
      await this.#await("a snapshot can be restored", restoring, DRAIN_MS);
    }
    if (this.#standby !== null) {
      if (this.#archive !== null)
        await this.#await("an archive begins", this.#archive.awaitRestorable(), RESTORES_MS);
      await this.#await("a standby takes over", this.#standby.takeOver(history.last), TAKE_OVER_MS);
    }
    await this.#finishArchive();
    return this.#verify(healedMs);
  }

  #verify(healedMs: number): Outcome {
    const { history } = this.#workload;
    const keys = history.verify().withPrefix("").length;
    const { operations } = history;
    return {
      seed: this.#seed,
      hash: `${(this.#hash >>> 0).toString(16)}-${keys}-${history.last}`,
      simulatedMs: this.world.schedule.now(),
      events: this.world.events,
      operations: operations.length,
      answered: operations.filter(({ reply }) => reply !== null).length,
      revisions: history.last,
      healedMs,
      reached: this.#reached(),
    };
  }

  #mixIn(releases: readonly MemberProgram[]): void {
    const random = this.world.random.fork("released");
    const released = pick(random.fork("which"), releases);
    const one = pick(random, this.#members);
    const mayExit = this.#settings.has("mistakes") || this.#settings.has("resets");
    for (const member of this.#members)
      if (member === one || random.chance(0.3)) member.useRelease(released, mayExit);
  }

  /** Plays a scenario that has its own clients, and that alone decides which data is lost. */
  async #playAlone(part: Part, Scenario: typeof Resets | typeof Differences): Promise<Outcome> {
    this.#faults.loseCopy();
    const scenario = new Scenario({
      client: this.#client,
      random: this.world.random.fork(part),
      members: this.#members,
      faults: this.#faults,
      faultsMs: this.#settings.faultsMs,
      log: this.#log,
    });
    await this.#await("every request ends", scenario.run(), RESETS_MS);
    return this.#verify(0);
  }

  #planMistakes(): Mistakes | null {
    if (!this.#settings.has("mistakes")) return null;
    this.#faults.loseCopy();
    this.#mistakes = new Mistakes({
      client: this.#client,
      random: this.world.random.fork("mistakes"),
      workload: this.#workload,
      members: this.#members,
      spare: this.#newMember(MEMBERS_MAX - 1),
      log: this.#log,
    });
    return this.#mistakes;
  }

  #strainValueFiles(): ValueFaults | null {
    if (!this.#settings.has("valueFiles")) return null;
    return new ValueFaults(this.#scenarioParts("valueFiles"), this, this.#faults);
  }

  #asRoot(): SimulatedClient {
    const root = new User("root", new SimulatedClient(this.#clientMachine), true);
    return new SimulatedClient(this.#clientMachine, () => root);
  }

  async #finishArchive(): Promise<void> {
    if (this.#archive === null) return;
    const { changesMembers, isUpgraded } = this.#settings;
    const successor = this.#standby?.members ?? null;
    const isChanged = changesMembers || isUpgraded || successor !== null;
    const restoring = this.#archive.finish(successor, !isChanged && this.#faults.counts.size === 0);
    await this.#await("every restore ends", restoring, RESTORES_MS);
  }

  async #hangTransfer(): Promise<void> {
    if (!this.#settings.has("hangs") || this.members().length < 3) return;
    await this.#play(new HungTransfers(this.#scenarioParts("hangs")));
  }

  async #playWithVoters(
    part: Part,
    Scenario: typeof Failovers | typeof Sickness | typeof BusyClients | typeof Blackout,
  ): Promise<void> {
    if (!this.#settings.has(part)) return;
    const listing = this.#administrator.list();
    await this.#await("a calm cluster serves", listing, DRAIN_MS);
    const list = (await listing).filter(({ isLearner }) => !isLearner);
    const voters = this.members().filter((member) => hasMember(list, member));
    await this.#play(new Scenario(this.#scenarioParts(part), voters));
  }

  #scenarioParts(part: Part): ScenarioParts {
    return {
      world: this.world,
      client: this.#client,
      random: this.world.random.fork(part),
      workload: this.#workload,
      members: this.members(),
      expect: (claim, work, withinMs) => this.#await(claim, work, withinMs),
    };
  }

  async #play(scenario: { run(): Promise<readonly string[]> }): Promise<void> {
    for (const event of await scenario.run()) this.#faults.counts.set(event, 1);
    await this.#converge();
  }

  /** Restarts the members in turn, each with the new release. */
  #upgrade(): void {
    const members = this.members();
    const pauseMs = this.#settings.faultsMs / (members.length + 1);
    for (const [at, member] of members.entries())
      this.world.schedule.after(pauseMs * (at + 0.5), () => member.restart());
  }

  #record(line: string, log: (line: string) => void): void {
    const text = `${this.world.schedule.now().toFixed(2)} ${line}`;
    for (let at = 0; at < text.length; at++)
      this.#hash = Math.imul(this.#hash ^ text.charCodeAt(at), 0x01000193);
    log(text);
  }

  #prepare(): Member | null {
    if (this.#members.length >= MEMBERS_MAX) return null;
    const member = this.#newMember(this.#members.length);
    this.#members.push(member);
    return member;
  }

  #initialCluster(peerUrls: readonly string[]): string {
    const chosen = this.#members.filter(({ peerUrl }) => peerUrls.includes(peerUrl));
    return chosen.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  }

  #reached(): ReadonlyMap<string, number> {
    const { leases, requests, watchers } = this.#workload;
    const streams = watchers.reduce((sum, each) => sum + each.streams, 0);
    const seen = new Map<string, number>();
    for (const { counts } of this.#members)
      for (const [event, count] of counts) seen.set(event, (seen.get(event) ?? 0) + count);
    return new Map([
      ...seen,
      ...this.#faults.counts,
      ...this.#administrator.counts,
      ...(this.#mistakes?.counts ?? []),
      ...(this.#authentication?.counts ?? []),
      ["lease expired", leases.expired],
      ["many keys put at once", requests.large],
      ["malformed request refused", requests.malformed],
      ["member upgraded", this.#members.filter(({ isUpgraded }) => isUpgraded).length],
      ["member of the last release", this.#members.filter((each) => each.hasRunRelease).length],
      ["write torn", this.#members.reduce((sum, { machine }) => sum + machine.disk.tornWrites, 0)],
      ["watch opened", streams],
      ...(this.#standby?.counts ?? []),
      ...(this.#archive?.counts ?? []),
      ["snapshot read", this.#snapshots?.read ?? 0],
      ["snapshot restored", this.#snapshots?.restored ?? 0],
    ]);
  }

  async #await(claim: string, work: Promise<unknown>, withinMs: number): Promise<void> {
    let isDone = false;
    work.then(
      () => (isDone = true),
      (error: unknown) => this.world.fail(error),
    );
    const isInTime = await this.world.run(withinMs, () => isDone);
    check(isInTime, claim, () => `not within ${withinMs} ms`);
  }

  /** Waits until each member of the cluster serves. Those that were removed are ended. */
  async #converge(): Promise<void> {
    const silent = new Set<Member>();
    let isListed = false;
    void this.#administrator.finalList().then((list) => {
      isListed = true;
      for (const member of this.members()) {
        if (!hasMember(list, member)) {
          member.leave();
          continue;
        }
        silent.add(member);
        void this.#workload.untilServing(member).then(() => silent.delete(member));
      }
    });
    const isHealed = await this.world.run(HEALING_MS_MAX, () => {
      return isListed && silent.values().every(({ hasLeft }) => hasLeft);
    });
    check(isHealed, "a healed cluster serves again", () => {
      const names = [...silent].map(({ name }) => name).join(", ");
      return `${isListed ? names : "the list of members"} after ${HEALING_MS_MAX} ms`;
    });
    if (silent.size > 0)
      await this.#await("only removed members end", this.#removed(silent), DRAIN_MS);
  }

  /** A removal that got no answer may be carried out after the list was read. */
  async #removed(members: ReadonlySet<Member>): Promise<void> {
    const list = await this.#administrator.list();
    for (const member of members)
      check(!hasMember(list, member), "only removed members end", () => member.name);
  }
}

function hasMember(list: readonly ApiMember[], { peerUrl }: Member): boolean {
  return list.some(({ peerUrls }) => peerUrls.includes(peerUrl));
}
