/** The second layer of a member: what serves clients. It is built on the replica, and tells `observers` about their calls. */
import { EventEmitter } from "node:events";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import { systemTime } from "../../../src/process/time.ts";
import { type Accounts, openAccounts } from "../../base/config/memory.ts";
import { systemRandom } from "../../base/runtime/random.ts";
import { systemScheduler } from "../../base/runtime/scheduler.ts";
import { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import { standbyReaderName } from "../../replica/consensus/log-readers.ts";
import { PathChecks } from "../../replica/peer/path-checks.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import { authChangeLog } from "../auth/change-log.ts";
import { Freshness } from "../follow/freshness.ts";
import { SourceReader } from "../follow/source-reader.ts";
import { SuccessorWatch } from "../follow/successor-watch.ts";
import type { Contexts } from "../rpc/context.ts";
import { Forwarder } from "../rpc/forward/forwarder.ts";
import { ReadFloor } from "../rpc/forward/read-floor.ts";
import type { CallObservers } from "../rpc/observers.ts";
import { DiskReads } from "../rpc/range/disk-reads.ts";
import { catchUp } from "../rpc/range/fresh-reads.ts";
import { Routing } from "../rpc/routing/routing.ts";
import { StateKeeper } from "../rpc/routing/state-keeper.ts";
import { askLeader } from "../rpc/run-on-leader.ts";
import { PrefixLimits } from "../rpc/write/prefix-limits.ts";
import { SpaceQuota } from "../rpc/write/space-quota.ts";
import type { Part } from "./part.ts";
import type { ReplicaLayer } from "./replica-layer.ts";

export class ServiceLayer {
  readonly memory: Accounts;
  readonly authenticator: Authenticator;
  readonly watch: WatchStore;
  readonly leases: LeaseManager;
  readonly prefixLimits: PrefixLimits;
  /** Tracks how old the data is while this cluster follows another one. */
  readonly freshness: Freshness;
  /** Reads the changes of the cluster that this one follows. */
  readonly sourceReader: SourceReader;
  /** After a takeover, stops the writes of the cluster that was replaced, which may be this one. */
  readonly successor: SuccessorWatch;
  /** Determines the states of this member and of its peers, such as impaired. */
  readonly states: StateKeeper;
  readonly forwarder: Forwarder;
  /** Holds, forwards, or rejects the calls of clients while this member is not healthy. */
  readonly routing: Routing;
  readonly observers: CallObservers = new EventEmitter();
  readonly contexts: Contexts;
  readonly parts: readonly Part[];
  /** The gRPC server for clients; null before the start. */
  clients: Pick<GrpcServer, "flush"> | null = null;
  readonly #below: ReplicaLayer;

  constructor(
    below: ReplicaLayer,
    authenticator: Authenticator,
    onFatal: (error: unknown) => void,
  ) {
    const { replica, diskIdentity, fence, health, restartGate } = below;
    const { config } = replica;
    const memory = openAccounts(config, config.keepaliveTimeoutMs);
    const watch = new WatchStore({
      history: replica.machine.store,
      scheduler: systemScheduler,
      random: systemRandom,
      progressIntervalMs: config.watchProgressMs,
      onFatal,
      streamBytesMax: config.watchStreamBytes,
      readAhead: memory.readAhead,
    });
    this.#below = below;
    this.memory = memory;
    this.authenticator = authenticator;
    this.watch = watch;
    this.leases = new LeaseManager(replica, config.electionMs, systemTime);
    this.prefixLimits = new PrefixLimits(replica);

    const freshness = new Freshness({ replica, authenticator }, async () => {
      await askLeader(this.contexts.follow, catchUp, {});
    });
    const successor = new SuccessorWatch({ replica, freshness, leases: this.leases });
    this.freshness = freshness;
    this.successor = successor;
    this.sourceReader = new SourceReader({ replica, freshness, leases: this.leases });

    const paths = new PathChecks(replica);
    const states = new StateKeeper({
      replica,
      diskIdentity,
      fence,
      freshness,
      health,
      paths,
      restartGate,
    });
    const floor = new ReadFloor({ replica, states });
    const forwarder = new Forwarder({
      replica,
      authenticator,
      floor,
      memory,
      paths,
      states,
    });
    const facts = { replica, diskIdentity, floor, health, paths, restartGate, states, successor };
    this.states = states;
    this.forwarder = forwarder;
    this.routing = new Routing({ ...facts, forwarder, memory, watch });

    this.contexts = this.#buildContexts(floor);
    this.parts = this.#listParts();
    this.#subscribe();
  }

  #buildContexts(floor: ReadFloor): Contexts {
    const { replica, catchUps, diskIdentity, fence, health, integrity, logReaders, logTimes } =
      this.#below;
    const { authenticator, forwarder, freshness, leases, memory, observers, prefixLimits, states } =
      this;
    const call = { replica, authenticator, memory };
    const quota = new SpaceQuota(replica);
    const diskReads = new DiskReads(memory.diskReads);
    return {
      call,
      kv: { ...call, diskReads, freshness, observers, prefixLimits, quota },
      watch: { ...call, floor, freshness, observers, watch: this.watch },
      lease: { ...call, leases, observers, quota },
      cluster: { ...call, diskIdentity, fence, states },
      maintenance: { ...call, floor, logTimes, states },
      log: { ...call, logReaders, logTimes },
      follow: { ...call, sourceReader: this.sourceReader, successor: this.successor },
      peer: { replica, catchUps, diskIdentity, fence, forwarder, health, integrity, observers },
    };
  }

  #listParts(): Part[] {
    const { replica } = this.#below;
    const { authenticator, forwarder, prefixLimits, states, successor, watch } = this;
    return [
      {
        onSecond: (nowMs) => authenticator.tick(replica.machine.auth, nowMs),
        stop: () => authenticator.passwords.close(),
      },
      {
        // After a late heartbeat, the peers' answers may still be unread, so their links only seem to be down.
        onHeartbeat: ({ lateMs }) => {
          if (lateMs < replica.config.heartbeatMs) forwarder.tick();
        },
        stop: () => forwarder.stop(),
      },
      {
        start: () => states.start(),
        onHeartbeat: ({ nowMs, lateMs }) => states.tick(nowMs, lateMs),
      },
      { onHeartbeat: ({ nowMs }) => this.routing.tick(nowMs) },
      // This comes after routing has moved the streams, which would otherwise fail with what they wait for.
      { onHeartbeat: ({ nowMs }) => states.lag.failHopelessWaits(nowMs) },
      { onHeartbeat: () => this.leases.tick() },
      { onHeartbeat: ({ nowMs }) => watch.tick(nowMs), stop: () => watch.stop() },
      { start: () => successor.start(), stop: () => successor.stop() },
      { onSecond: () => this.freshness.tick(), stop: () => this.sourceReader.stop() },
      {
        start: () => prefixLimits.tick(),
        onSecond: () => prefixLimits.tick(),
        stop: () => prefixLimits.stop(),
      },
    ];
  }

  #subscribe(): void {
    const { replica, fence, restartGate } = this.#below;
    const { authenticator, leases, watch } = this;
    const openAuthLog = (): ReturnType<typeof authChangeLog> =>
      authChangeLog(replica.logger, replica.machine, (index) => restartGate.isReplay(index));
    let logAuthChange = openAuthLog();
    replica.on("changes", (revision, changes, _command, unlisted) =>
      watch.onChanges(revision, changes, unlisted),
    );
    replica.on("cycle", () => this.#endCycle());
    replica.on("auth", (command) => {
      logAuthChange(command);
      authenticator.openStreams.recheck();
    });
    replica.on("followState", () => this.#onFollowState());
    replica.on("softState", (next, before) => {
      if (next.role === before.role) return;
      if (next.role === "leader") leases.onLeadershipGained();
      if (before.role === "leader") leases.onLeadershipLost();
      this.sourceReader.update();
      this.successor.update();
    });
    replica.on("storeReplaced", () => {
      logAuthChange = openAuthLog();
      this.prefixLimits.tick(); // starts to count the sizes of prefixes in the new store
      watch.replaceHistory(replica.machine.store);
      authenticator.openStreams.recheck();
    });
    fence.watchers.add(() => {
      if (fence.isRaised) this.routing.endStreams();
    });
  }

  /** Sends the events and the replies of the entries that a cycle of the Raft loop has applied. */
  #endCycle(): void {
    // If the watchers need records from the store, send the replies first, so that they do not wait for those reads.
    if (this.watch.hasUnreadRecords) this.clients?.flush();
    this.watch.flush();
    this.#below.restartGate.onCycle();
    this.routing.onCycle();
    this.#below.logReaders.onCycle();
    this.clients?.flush();
  }

  /**
   * Updates the parts that depend on whether this cluster follows another one, its source. Called when the cluster starts or
   * stops following, or when the data of the two has diverged.
   */
  #onFollowState(): void {
    const { replica, logReaders } = this.#below;
    const { isActive, record } = replica.machine.following;
    if (!isActive) this.watch.replaceHistory(replica.machine.store); // promoting a standby raises the revision
    this.sourceReader.onChange(record);
    this.successor.update();
    if (!isActive && record.freezeId !== 0n) {
      // A freeze ID means that this cluster took over in a switch. The former source may now follow this cluster, and then needs
      // the log from this entry on.
      const name = standbyReaderName(record.clusterId);
      logReaders.begin(name, record.endedIndex, performance.now());
    }
    if (!replica.isLeader()) return;
    // While this cluster follows, the source decides when leases expire. So the leader handles leases as if it did not lead.
    if (isActive) this.leases.onLeadershipLost();
    else this.leases.onLeadershipGained();
  }
}
