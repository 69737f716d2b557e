/**
 * Drives the periodic work of a member, by calling each of its parts in one of two rhythms:
 * - `#onHeartbeat` runs once in each of Raft's heartbeat intervals. "Heartbeat" means this local timer here, which fires on every
 *   member, whether or not it leads. How late the timer fires shows how long the event loop was blocked.
 * - `#everySecond` runs the work that is less urgent. It ends with the tasks that only the leader has.
 */
import { encodeCompactionRequest } from "../../../src/api/gen/kv.ts";
import { isReadError } from "../../../src/backend/level/errors.ts";
import { ConversionControl } from "../../../src/backend/migrations/conversion-control.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import { AutoCompaction } from "../../replica/upkeep/auto-compaction.ts";
import { DiskWatch, type DiskContext } from "../../replica/upkeep/disk-watch.ts";
import type { ClusterVersion } from "../../replica/consensus/cluster-version.ts";
import type { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import type { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import type { PrefixLimits } from "../rpc/write/prefix-limits.ts";
import type { SelfRemoval } from "../../replica/upkeep/self-removal.ts";
import type { HeartbeatClock } from "./heartbeat-clock.ts";
import type { LogRetention } from "../../replica/upkeep/log-retention.ts";
import { TimeKeeper, type TimeKeeperContext } from "../../replica/upkeep/time-keeper.ts";
import { proposeInternal } from "../../replica/consensus/propose.ts";
import type { Freshness } from "../follow/freshness.ts";
import type { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import type { Integrity } from "../../replica/integrity/integrity.ts";
import type { Links } from "../../replica/peer/links.ts";
import type { LeaseHolders } from "../../recorder/lease-holders.ts";
import type { Recorder } from "../../recorder/recorder.ts";
import type { Usage } from "../../recorder/usage.ts";
import type { Writers } from "../../recorder/writers.ts";
import type { Routing } from "../rpc/routing/routing.ts";
import type { Forwarder } from "../rpc/forward/forwarder.ts";
import { threadCpuMs } from "../../base/runtime/thread-cpu.ts";
import type { Authors } from "../../recorder/authors.ts";
import type { StoreSpace } from "../../replica/storage/store-size.ts";
import type { StateKeeper } from "../rpc/routing/state-keeper.ts";

interface TaskContext extends DiskContext, TimeKeeperContext {
  /** Protects the cluster from members that have forgotten data. */
  readonly diskIdentity: DiskIdentity;
  readonly authenticator: Authenticator;
  /** Records who made each version of a key. */
  readonly authors: Authors;
  /** Decides what happens to calls that this member cannot serve well itself. */
  readonly routing: Routing;
  readonly forwarder: Forwarder;
  /** Tracks how old the data of a standby or read replica is. */
  readonly freshness: Freshness;
  readonly health: HealthMonitor;
  readonly heartbeats: HeartbeatClock;
  /** Tracks which client uses each lease. */
  readonly holders: LeaseHolders;
  readonly integrity: Integrity;
  readonly leases: LeaseManager;
  readonly links: Links;
  readonly prefixLimits: PrefixLimits;
  readonly recorder: Recorder;
  readonly space: StoreSpace;
  /** Finds the state of this member and of its peers, such as impaired or behind. */
  readonly states: StateKeeper;
  /** Counts what fills the store. */
  readonly usage: Usage;
  readonly watch: WatchStore;
  /** Counts the writes of each client. */
  readonly writers: Writers;
}

const SECOND_MS = 1_000;
/** The timers of an idle event loop fire up to this much late. */
const ON_TIME_MS = 2;

export class PeriodicTasks {
  readonly #context: TaskContext;
  readonly #selfRemoval: SelfRemoval;
  readonly #logRetention: LogRetention;
  readonly #autoCompaction: AutoCompaction;
  readonly #clusterVersion: ClusterVersion;
  readonly #timeKeeper: TimeKeeper;
  readonly #diskWatch: DiskWatch;
  readonly #conversion: ConversionControl;
  #lastHeartbeatAtMs = 0;
  /** The thread's total CPU time at the last heartbeat. */
  #lastCpuMs = 0;
  #isMeasuringStore = false;

  constructor(
    context: TaskContext,
    version: ClusterVersion,
    selfRemoval: SelfRemoval,
    retention: LogRetention,
  ) {
    this.#context = context;
    this.#selfRemoval = selfRemoval;
    this.#logRetention = retention;
    this.#autoCompaction = new AutoCompaction(context.config.autoCompaction);
    this.#clusterVersion = version;
    this.#timeKeeper = new TimeKeeper(context);
    this.#diskWatch = new DiskWatch(context);
    const { config, dataDir, logger } = context;
    this.#conversion = new ConversionControl(config.quotaBytes, dataDir.space, logger);
  }

  start(): void {
    const { heartbeats, space } = this.#context;
    this.#lastHeartbeatAtMs = performance.now();
    this.#lastCpuMs = threadCpuMs();
    this.#diskWatch.start();
    this.#context.prefixLimits.tick();
    heartbeats.start(() => this.#onHeartbeat());
    heartbeats.every(SECOND_MS, () => this.#everySecond());
    void space.sample();
  }

  stop(): void {
    this.#context.heartbeats.stop();
    this.#diskWatch.stop();
  }

  onLeadershipLost(): void {
    this.#autoCompaction.reset();
  }

  #onHeartbeat(): void {
    const { config, leases, links, loop, stats, watch } = this.#context;
    const now = performance.now();
    // First, measure the interval that has just ended: how much too long it was, and how much CPU time the thread used in it.
    const lateMs = Math.max(0, now - this.#lastHeartbeatAtMs - config.heartbeatMs);
    stats.loopDelay.observe(lateMs / 1000);
    // For etcd's metric of failed heartbeats: a leader that is a whole interval late has missed one heartbeat to each peer.
    if (lateMs > config.heartbeatMs && this.#context.isLeader()) {
      stats.lateHeartbeats += links.all().length;
    }
    this.#lastHeartbeatAtMs = now;
    const cpuMs = threadCpuMs() - this.#lastCpuMs;
    this.#lastCpuMs += cpuMs;
    this.#context.recorder.onHeartbeat(lateMs, cpuMs);

    // Then let each part do its work.
    this.#context.diskIdentity.tick(now);
    // Raft takes a tick that is on time at once. A late tick waits until the received messages are read, so that a blocked event
    // loop does not look like a silent leader.
    const isOnTime = lateMs <= ON_TIME_MS;
    loop.tick(isOnTime);
    this.#context.health.tick(now, lateMs, cpuMs);
    // After a late heartbeat, the peers' answers may still be unread, so their links only seem to be down.
    if (lateMs < config.heartbeatMs) this.#context.forwarder.tick();
    this.#context.states.tick(now, lateMs);
    this.#context.routing.tick(now);
    // This comes after routing has moved the streams, which would otherwise fail with what they wait for.
    this.#context.states.lag.failHopelessWaits(now);
    this.#context.holders.tick(now);
    leases.tick();
    // A member that was removed from the cluster stops only when a quorum has applied the removal. It probes its peers at each
    // heartbeat to learn that soon. A removed leader does not, because it still needs its connections to transfer leadership.
    if (this.#selfRemoval.isRemoved && !this.#context.isLeader()) links.probe();
    watch.tick(now);
    this.#diskWatch.tick(now);
    this.#logRetention.tick(now);
  }

  #everySecond(): void {
    const { links, authenticator } = this.#context;
    const { backend, buffer } = this.#context.machine;
    this.#conversion.tick(backend.values, buffer);
    void this.#measureAndReclaimStore();
    this.#context.prefixLimits.tick();
    this.#context.usage.tick(performance.now());
    this.#context.writers.tick(performance.now());
    authenticator.tick(this.#context.machine.auth, performance.now());
    this.#context.recorder.onSecond();
    links.probe();
    this.#timeKeeper.tick();
    this.#context.authors.tick(this.#context.machine);
    this.#context.freshness.tick();
    if (this.#context.isLeader()) this.#everySecondAsLeader();
  }

  #everySecondAsLeader(): void {
    this.#clusterVersion.tick();
    const { following, store } = this.#context.machine;
    // A standby or read replica gets its compactions from the cluster that it follows.
    if (following.isActive) return;
    const revision = this.#autoCompaction.tick(performance.now(), store.revision);
    if (revision !== null) this.#compact(revision);
  }

  /** Measures the size of the store, and reclaims its unused space if that is due. */
  async #measureAndReclaimStore(): Promise<void> {
    const { dataDir, logger, space } = this.#context;
    // Run one measurement at a time. On a stalled disk, each further one would block another thread of libuv's pool, which also
    // writes the log output.
    if (this.#isMeasuringStore) return;
    this.#isMeasuringStore = true;
    await space.sample();
    this.#isMeasuringStore = false;
    await space.maybeReclaim(dataDir.space).catch((error: unknown) => {
      const { code, message: reason } = QuorateError.from(error);
      if (code === "corruption") throw error;
      if (isReadError(error)) this.#context.integrity.scrub.onReadError();
      logger.warn({ reason }, "cannot reclaim the store's unused space");
    });
  }

  #compact(revision: number): void {
    const { logger } = this.#context;
    const body = Buffer.from(encodeCompactionRequest({ revision, physical: false }));
    proposeInternal(this.#context, CommandField.compaction, body).then(
      () => logger.info({ revision }, "compacted automatically"),
      (error: unknown) => {
        const reason = QuorateError.from(error).message;
        logger.warn({ reason }, "automatic compaction failed");
      },
    );
  }
}
