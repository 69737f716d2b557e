/**
 * Observes a running member, records its events, and reports its vitals: the current figures about its health. The recorder only
 * reads counters that the member keeps anyway.
 */
import type { MemberVitals, SetAside } from "../../src/api/gen/events.ts";
import type { OnTurnedAway, ServerCall } from "../../src/grpc/service.ts";
import type { SoftState } from "../../src/raft/ready.ts";
import type { Lessor } from "../../src/lease/lessor.ts";
import { ignoredPeers } from "../base/config/initial-cluster.ts";
import { ControlGroup } from "../base/runtime/control-group.ts";
import { readSoftLimit, countOpenFiles } from "../base/runtime/process-limits.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { QUORATE_VERSION } from "../base/runtime/version.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { CallEvents, type Listeners } from "./call-events.ts";
import { type ClientOfWatcher, mostConnections, repeatedWatchers } from "./client-shares.ts";
import type { RecorderContext } from "./context.ts";
import { DelayEvents } from "./delay-events.ts";
import { recordIfExpiring } from "./expiring-certificates.ts";
import { LagTrend } from "./lag-trend.ts";
import { LeaderEvents } from "./leader-events.ts";
import { PeerEvents } from "./peer-events.ts";
import { endOf } from "./event-record.ts";
import { ProcessEvents } from "./process-events.ts";
import { SpaceEvents } from "./space-events.ts";
import { StandingEvents } from "./standing-events.ts";
import { type Shares, TurnEvents } from "./turn-events.ts";

/** How the member's previous run ended. */
export interface LastEnd {
  readonly wasShutDown: boolean;
  /** The member has never seen an election. */
  readonly isBlank: boolean;
  /** The member's data was damaged, and was replaced by that of a peer. */
  readonly rebuilt: boolean;
}

/** What the recorder needs from the servers, which `node/server/serving.ts` creates after the member and passes to `attach`. */
export interface Serving extends Listeners {
  /** Describes the work of the member that is stuck, or returns null if none is. */
  readonly stuck: () => string | null;
  readonly connectionsMax: number;
  readonly clientOfWatcher: ClientOfWatcher;
}

/**
 * Reading the member's Linux control group (cgroup) takes a dozen files. A member at rest is not short of CPU time or memory, so
 * it reads them only once in this many seconds, instead of every second. Nothing is lost, because the counters are totals.
 */
const REST_SECONDS = 10;
/** A member is at rest while its heartbeats are on time, and its event loop uses at most this share of a CPU between them. */
const REST_CPU_SHARE = 1 / 20;
/** A heartbeat is on time if it is late by at most this much. */
const REST_LATE_MS = 10;

const FALLS_BEHIND =
  "this member applies entries more slowly than the cluster writes them, so it cannot catch up: check its disk and CPU, or write less";

export class Recorder {
  readonly #context: RecorderContext;
  readonly #replica: Replica;
  readonly #startedUnixMs = Date.now();
  readonly #delays: DelayEvents;
  readonly #leader: LeaderEvents;
  readonly #peers: PeerEvents;
  readonly #process: ProcessEvents;
  readonly #space: SpaceEvents;
  /** Records states that need an administrator if they last, such as a backlog or an invalid certificate. */
  readonly #standing: StandingEvents;
  readonly #turns: TurnEvents;
  readonly #lag = new LagTrend();
  /** Both are null until `attach`. */
  #serving: Serving | null = null;
  #calls: CallEvents | null = null;
  #secondsUntilCgroupRead = 0;

  constructor(context: RecorderContext) {
    const cgroup = new ControlGroup();
    this.#context = context;
    this.#replica = context.replica;
    this.#delays = new DelayEvents(context, cgroup);
    this.#leader = new LeaderEvents(context);
    this.#peers = new PeerEvents(context);
    this.#process = new ProcessEvents(context.events, cgroup);
    this.#space = new SpaceEvents(context);
    this.#standing = new StandingEvents(context);
    this.#turns = new TurnEvents(context.events);
  }

  attach(serving: Serving): void {
    this.#serving = serving;
    this.#calls = new CallEvents(this.#context, serving);
    serving.tls.client.onClientAccepted = (leaf, remoteAddress) =>
      recordIfExpiring(this.#context.events, leaf, remoteAddress);
  }

  start(previousRun: LastEnd): void {
    this.#delays.start();
    void this.#recordStart(previousRun);
  }

  async stop(): Promise<void> {
    const { events } = this.#context;
    this.#delays.stop();
    this.flush();
    events.add({ kind: "stop", cause: "" });
    await events.close();
  }

  /** `lateMs` is how late the heartbeat timer has fired. `cpuMs` is the event loop's CPU time since the previous heartbeat. */
  onHeartbeat(lateMs: number, cpuMs: number): void {
    this.#delays.onHeartbeat(lateMs, cpuMs);
    const isBusy = cpuMs > REST_CPU_SHARE * this.#replica.config.heartbeatMs;
    if (isBusy || lateMs > REST_LATE_MS) this.#secondsUntilCgroupRead = 0;
    this.#leader.tick();
  }

  onSecond(): void {
    const readsCgroup = --this.#secondsUntilCgroupRead <= 0;
    if (readsCgroup) this.#secondsUntilCgroupRead = REST_SECONDS;
    this.#delays.tick(readsCgroup);
    this.#peers.tick();
    if (this.#lag.tick(this.#replica.loop.applied, this.#replica.raftStatus().commit))
      this.#replica.logger.warn({}, FALLS_BEHIND);
    const { loop, stats } = this.#replica;
    stats.copy.onApplied(loop.applied, this.#lag.isFallingBehind, performance.now());
    this.#process.tick(readsCgroup);
    this.#space.tick();
    this.#standing.tick(this.#serving);
    this.#calls?.tick();
    this.#turns.tick(this.#heaviestShares());
    this.#context.events.tick();
  }

  #heaviestShares(): Shares {
    const { logins, memory } = this.#context;
    const { loop } = this.#replica;
    return {
      mainThread: systemScheduler.heaviest(),
      log: loop.proposals.heaviest(performance.now()),
      disk: memory.diskReads.heaviest(),
      memory: memory.responses.heaviest(),
      logins: logins.heaviest(),
      handshakes: this.#serving?.clients.heaviestInHandshakes() ?? null,
    };
  }

  onSoftState(next: SoftState, before: SoftState): void {
    this.#leader.onSoftState(next, before);
  }

  /** Records a failed request on a stream that stays open, so that the call itself does not fail. `text` is the error's text. */
  onStreamRequestFailed(call: ServerCall, text: string): void {
    this.#calls?.onStreamRequestFailed(call, text);
  }

  /** Notes that a request on a stream has succeeded: a watch has begun, or a lease was renewed. */
  onStreamRequestSucceeded(call: ServerCall): void {
    this.#calls?.failing.onSucceeded(call);
  }

  readonly onTurnedAway: OnTurnedAway = (caller, reason) =>
    this.#calls?.onTurnedAway(caller, reason);

  onDisconnected(remoteAddress: string): void {
    this.#calls?.failing.onDisconnected(remoteAddress);
  }

  /** Records at once what would wait for the next second. */
  flush(): void {
    this.#calls?.flush();
    this.#space.tick();
  }

  vitals(setAside: SetAside[] | null): MemberVitals {
    const { watch } = this.#context;
    const { config, loop, machine } = this.#replica;
    const tls = this.#serving?.tls;
    const certificates = (tls === undefined ? [] : [tls.client, tls.peer])
      .flatMap(({ material }) => material.loaded)
      .map(({ use, notAfter }) => ({ use, notAfterUnixMs: notAfter.getTime() }));
    return {
      unixMs: Date.now(),
      startedUnixMs: this.#startedUnixMs,
      heartbeatMs: config.heartbeatMs,
      electionMs: config.electionMs,
      leaderlessMs: this.#leader.leaderlessMs,
      applyBacklog: loop.applyBacklog,
      stuck: this.#serving?.stuck() ?? "",
      impairment: this.#context.health.impairment ?? "",
      state: this.#context.states.own,
      release: QUORATE_VERSION,
      ignoredPeers: ignoredPeers(config, machine.members).length,
      keepsAllHistory: config.autoCompaction.mode === "off",
      setAside: setAside ?? [],
      isFallingBehind: this.#lag.isFallingBehind,
      snapshotNeedsBytes: this.#replica.stats.copy.neededBytes(performance.now()),
      emptyLeases: countEmptyLeases(machine.lessor),
      knowsSetAside: setAside !== null,
      loopDelayMs: this.#delays.loopDelayMs,
      peers: this.#peers.vitals(),
      disk: { ...this.#delays.vitals(), ...this.#space.vitals() },
      process: this.#process.vitals(),
      certificates,
      traffic: this.#calls?.vitals() ?? null,
      limits: {
        openFiles: countOpenFiles(),
        openFilesMax: Math.min(readSoftLimit("Max open files"), Number.MAX_SAFE_INTEGER),
        connectionsMax: this.#serving?.connectionsMax ?? 0,
      },
      hasOtherCluster: machine.following.isActive || config.follow.endpoints.length > 0,
      mostConnections: mostConnections(this.#serving?.clients.remoteAddresses() ?? []),
      repeatedWatchers: this.#serving && repeatedWatchers(watch, this.#serving.clientOfWatcher),
    };
  }

  async #recordStart({ wasShutDown, isBlank, rebuilt }: LastEnd): Promise<void> {
    const { events, logTimes } = this.#context;
    const unixMs = this.#startedUnixMs;
    const lastAppliedUnixMs = logTimes.last?.unixMs ?? 0;
    await events.load();
    // The last sign of life of the previous run: the latest time before this start at which it applied an entry or had an event.
    const lastSeenUnixMs = [lastAppliedUnixMs, ...events.list().map(endOf)].reduce(
      (last, end) => (end < unixMs ? Math.max(last, end) : last),
      0,
    );
    const causeIfShutDown = isBlank && lastSeenUnixMs === 0 ? "first" : "clean";
    const cause = wasShutDown ? causeIfShutDown : "unclean";
    events.add({ kind: "start", cause, unixMs, lastSeenUnixMs, version: QUORATE_VERSION });
    if (rebuilt) events.add({ kind: "dataReplaced", cause: "damaged", unixMs });
  }
}

function countEmptyLeases(lessor: Lessor): number {
  let count = 0;
  for (const { keyCount } of lessor.all()) if (keyCount === 0) count++;
  return count;
}
