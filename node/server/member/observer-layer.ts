/**
 * The third layer of a member: what records its history and counts its work. These parts subscribe to the applied entries and to
 * the calls of clients, and change nothing of either. Only the handlers that return their reports know of them.
 */
import type { ServerCall } from "../../../src/grpc/service.ts";
import { certificateName } from "../../base/tls/certificate-name.ts";
import { recordAdministration } from "../../recorder/administration.ts";
import type { Authors } from "../../recorder/authors.ts";
import { authorOf } from "../../recorder/change-author.ts";
import { EventRecord } from "../../recorder/event-record.ts";
import type { ClientConnection } from "../../recorder/lease-holder.ts";
import { LeaseHolders } from "../../recorder/lease-holders.ts";
import { type LastEnd, Recorder } from "../../recorder/recorder.ts";
import { Usage } from "../../recorder/usage.ts";
import { Intent, Writers } from "../../recorder/writers.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Opened } from "../boot/open-member.ts";
import type { ReportContext } from "../rpc/handlers/reports/context.ts";
import type { CallObservers } from "../rpc/observers.ts";
import type { Heartbeat } from "./heartbeat-clock.ts";
import type { Part } from "./part.ts";
import type { ReplicaLayer } from "./replica-layer.ts";
import type { ServiceLayer } from "./service-layer.ts";

export class ObserverLayer {
  /** What has happened to this member, for the doctor and the console. */
  readonly events: EventRecord;
  /** Observes the member, and adds to `events`. */
  readonly recorder: Recorder;
  /** Tracks which client uses each lease, in order to explain why a lease has ended. */
  readonly holders: LeaseHolders;
  /** Measures which keys fill the store. */
  readonly usage: Usage;
  readonly reportContext: ReportContext;
  readonly parts: readonly Part[];
  /** Counts the writes of this member's clients, by client and prefix. */
  readonly #writers: Writers;
  /** Records who made each version of a key. */
  readonly #authors: Authors;

  constructor(
    { replica, health, integrity, logTimes, restartGate }: ReplicaLayer,
    services: ServiceLayer,
    { authors, diskAtStart, lastRun, rebuilt }: Opened,
  ) {
    const { authenticator, memory, prefixLimits, sourceReader, states, successor, watch } =
      services;
    const events = new EventRecord(replica.dataDir.eventsPath, replica.logger);
    const watched = { health, integrity, logTimes, memory, sourceReader, states, successor, watch };
    const writers = new Writers(performance.now(), (key) => replica.machine.store.sizeOf(key));
    const logins = authenticator.passwords;
    const recorder = new Recorder({ replica, events, writers, logins, ...watched });
    const holders = new LeaseHolders({ replica, events });
    const usage = new Usage(replica);
    this.events = events;
    this.recorder = recorder;
    this.holders = holders;
    this.usage = usage;
    this.#writers = writers;
    this.#authors = authors;
    const records = { authors, events, holders, logTimes, recorder, usage, writers };
    this.reportContext = { ...services.contexts.call, ...records, prefixLimits, watch };
    this.parts = this.#listParts(replica, {
      wasShutDown: lastRun.wasShutDown,
      isBlank: diskAtStart.isBlank,
      rebuilt,
    });
    this.#observeEntries(replica, restartGate);
    this.#observeCalls(services.observers);
    this.#observeLeases(services.observers);
  }

  #listParts(replica: Replica, previousRun: LastEnd): Part[] {
    const { holders, recorder, usage } = this;
    return [
      { onHeartbeat: (heartbeat) => countLateness(replica, heartbeat) },
      {
        start: () => recorder.start(previousRun),
        onHeartbeat: ({ lateMs, cpuMs }) => recorder.onHeartbeat(lateMs, cpuMs),
        onSecond: () => recorder.onSecond(),
        close: () => recorder.stop(),
      },
      {
        onSecond: () => this.#authors.tick(replica.machine),
        close: () => this.#authors.close(replica.machine),
      },
      { onSecond: (nowMs) => usage.tick(nowMs), close: () => usage.stop() },
      { onSecond: (nowMs) => this.#writers.tick(nowMs) },
      { onHeartbeat: ({ nowMs }) => holders.tick(nowMs) },
    ];
  }

  #observeEntries(replica: Replica, restartGate: ReplicaLayer["restartGate"]): void {
    const { events, holders, recorder } = this;
    replica.on("applied", (kind, succeeded, command) => {
      replica.stats.applies.onApplied(kind, succeeded);
      if (succeeded && command !== null && (kind === "membership" || kind === "compaction"))
        recordAdministration(
          replica,
          events,
          command,
          restartGate.isReplay(replica.machine.appliedIndex),
        );
    });
    replica.on("changes", (revision, _, command) =>
      this.#authors.note(revision, authorOf(command)),
    );
    replica.on("flush", () => this.#authors.sync(replica.machine));
    replica.on("revoking", (lease, origin, request) => holders.onRevoking(lease, origin, request));
    replica.on("softState", (next, before) => recorder.onSoftState(next, before));
    replica.on("storeReplaced", () => events.add({ kind: "dataReplaced", cause: "behind" }));
  }

  #observeCalls(calls: CallObservers): void {
    const writers = this.#writers;
    // The request's bytes are only borrowed. So the call carries a note of what it would write, until its outcome is known.
    calls.on("writeAdmitted", (call, write, user) => {
      call.context = writers.intentOf(call, user ?? certificateName(call), write);
    });
    calls.on("writeApplied", ({ context: intent }, reply) => {
      if (intent instanceof Intent) writers.onApplied(intent, reply);
    });
    calls.on("writeOutOfSpace", (call, write, user) => {
      const intent = writers.intentOf(call, user ?? certificateName(call), write);
      if (intent !== null) writers.onNoSpace(intent);
    });
    calls.on("streamRequestSucceeded", (call) => this.recorder.onStreamRequestSucceeded(call));
    calls.on("streamRequestFailed", (call, text) =>
      this.recorder.onStreamRequestFailed(call, text),
    );
  }

  #observeLeases(calls: CallObservers): void {
    const { holders } = this;
    const { outages } = holders;
    // A call keeps the record of its connection, because its outcome may come after the connection has closed.
    const connections = new WeakMap<ServerCall, ClientConnection>();
    const open = (call: ServerCall): ClientConnection => holders.connectionOf(call);
    const from = (call: ServerCall): ClientConnection =>
      connections.getOrInsertComputed(call, open);
    calls.on("leaseCallOpened", from);
    calls.on("leaseGranted", (call, id, user) => holders.onGranted(id, from(call), user));
    calls.on("revokeRequested", (call, id, user) =>
      holders.onRevokeRequested(id, open(call), user),
    );
    calls.on("renewalDelayed", (call, id, user) =>
      holders.onRenewalAttempted(id, from(call), user),
    );
    calls.on("renewedAtOnce", (call, lease, user, nowMs) =>
      holders.onRenewedAt(lease, from(call), user, nowMs),
    );
    calls.on("renewedLater", (call, id, user) => holders.onRenewed(id, from(call), user));
    calls.on("renewalRejected", (call, id) => holders.onRejected(id, from(call)));
    calls.on("renewalAwaited", (answer) => {
      const askedMs = performance.now();
      const onSettled = (): void => outages.onAnswer(askedMs, performance.now());
      outages.onWait(askedMs);
      answer.then(onSettled, onSettled);
    });
    calls.on("leaseNews", (peer, news) => holders.onNews(peer, news));
  }
}

function countLateness(replica: Replica, { lateMs }: Heartbeat): void {
  const { config, links, stats } = replica;
  stats.loopDelay.observe(lateMs / 1000);
  // For etcd's metric of failed heartbeats: a leader that is a whole interval late has missed one heartbeat to each peer.
  if (lateMs > config.heartbeatMs && replica.isLeader()) stats.lateHeartbeats += links.all().length;
}
