/**
 * Observes a running member, records its events, and reports its vitals: the current figures about its health. The recorder only
 * reads counters that the member keeps anyway.
 */
import type { MemberVitals } from "../../src/api/gen/events.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import type { SoftState } from "../../src/raft/ready.ts";
import { ControlGroup } from "../runtime/control-group.ts";
import { limitOf, openFiles } from "../runtime/process-limits.ts";
import { QUORATE_VERSION } from "../runtime/version.ts";
import { CallEvents, type Listeners } from "./call-events.ts";
import { type ClientOfWatcher, mostConnections, repeatedWatchers } from "./client-shares.ts";
import type { RecorderContext } from "./context.ts";
import { DelayEvents } from "./delay-events.ts";
import { LeaderEvents } from "./leader-events.ts";
import { PeerEvents } from "./peer-events.ts";
import { endOf } from "./event-record.ts";
import { ProcessEvents } from "./process-events.ts";
import { SpaceEvents } from "./space-events.ts";
import { StandingEvents } from "./standing-events.ts";

/** How the member's previous run ended. */
export interface LastEnd {
  readonly wasShutDown: boolean;
  /** The member has never seen an election. */
  readonly isBlank: boolean;
  /** The member's data was damaged, and was replaced by that of a peer. */
  readonly rebuilt: boolean;
}

/** The parts that belong to the process instead of the member. */
export interface Serving extends Listeners {
  readonly stuck: () => string | null;
  readonly connectionsMax: number;
  readonly clientOfWatcher: ClientOfWatcher;
}

/**
 * A member is at rest while its heartbeats are cheap and on time. It then reads its Linux control group only once in this many
 * seconds, because that takes a dozen files, and the member lacks neither CPU time nor memory. The files' counters are totals, so
 * nothing is lost.
 */
const REST_SECONDS = 10;
/** A heartbeat is cheap if the event loop has used at most this share of its interval. */
const REST_CPU_SHARE = 1 / 20;
const REST_LATE_MS = 10;

export class Recorder {
  readonly #context: RecorderContext;
  readonly #startedUnixMs = Date.now();
  readonly #delays: DelayEvents;
  readonly #leader: LeaderEvents;
  readonly #peers: PeerEvents;
  readonly #process: ProcessEvents;
  readonly #space: SpaceEvents;
  readonly #standing: StandingEvents;
  /** Both are null until `attach`. */
  #serving: Serving | null = null;
  #calls: CallEvents | null = null;
  #secondsUntilGroupRead = 0;

  constructor(context: RecorderContext) {
    const group = new ControlGroup();
    this.#context = context;
    this.#delays = new DelayEvents(context, group);
    this.#leader = new LeaderEvents(context);
    this.#peers = new PeerEvents(context);
    this.#process = new ProcessEvents(context.events, group);
    this.#space = new SpaceEvents(context);
    this.#standing = new StandingEvents(context);
  }

  attach(serving: Serving): void {
    this.#serving = serving;
    this.#calls = new CallEvents(this.#context, serving);
  }

  start(last: LastEnd): void {
    this.#delays.start();
    void this.#recordStart(last);
  }

  async stop(): Promise<void> {
    const { events } = this.#context;
    this.#delays.stop();
    this.flush();
    events.add({ kind: "stop", cause: "" });
    await events.close();
  }

  onHeartbeat(lateMs: number, cpuMs: number): void {
    this.#delays.onHeartbeat(lateMs, cpuMs);
    const isBusy = cpuMs > REST_CPU_SHARE * this.#context.config.heartbeatMs;
    if (isBusy || lateMs > REST_LATE_MS) this.#secondsUntilGroupRead = 0;
    this.#leader.tick();
  }

  onSecond(): void {
    const readsGroup = --this.#secondsUntilGroupRead <= 0;
    if (readsGroup) this.#secondsUntilGroupRead = REST_SECONDS;
    this.#delays.tick(readsGroup);
    this.#peers.tick();
    this.#process.tick(readsGroup);
    this.#space.tick();
    this.#standing.tick(this.#serving);
    this.#calls?.tick();
    this.#context.events.tick();
  }

  onSoftState(next: SoftState, before: SoftState): void {
    this.#leader.onSoftState(next, before);
  }

  /** Records a failed request on a stream that stays open, so that the call itself does not fail. `text` is the error's text. */
  onStreamRequestFailed(call: ServerCall, text: string): void {
    this.#calls?.onStreamRequestFailed(call, text);
  }

  /** Records at once what would wait for the next second. */
  flush(): void {
    this.#calls?.flush();
    this.#space.tick();
  }

  vitals(): MemberVitals {
    const { config, loop, machine, watch } = this.#context;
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
      loopDelayMs: this.#delays.loopDelayMs,
      peers: this.#peers.vitals(),
      disk: { ...this.#delays.vitals(), ...this.#space.vitals() },
      process: this.#process.vitals(),
      certificates,
      traffic: this.#calls?.vitals() ?? null,
      limits: {
        openFiles: openFiles(),
        openFilesMax: Math.min(limitOf("Max open files"), Number.MAX_SAFE_INTEGER),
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
    const markUnixMs = logTimes.last?.unixMs ?? 0;
    await events.load();
    // The last sign of life of the previous run: the latest time before this start at which it applied an entry or had an event.
    const lastSeenUnixMs = [markUnixMs, ...events.list().map(endOf)].reduce(
      (last, end) => (end < unixMs ? Math.max(last, end) : last),
      0,
    );
    const orderly = isBlank && lastSeenUnixMs === 0 ? "first" : "clean";
    const cause = wasShutDown ? orderly : "unclean";
    events.add({ kind: "start", cause, unixMs, lastSeenUnixMs, version: QUORATE_VERSION });
    if (rebuilt) events.add({ kind: "dataReplaced", cause: "damaged", unixMs });
  }
}
