/** The first layer of a member: the replica, and the parts that keep it sound. None of them knows of clients. */
import { type SnapshotPosition, NO_MEMBER } from "../../../src/raft/types.ts";
import { CatchUps } from "../../replica/consensus/catch-ups.ts";
import { ClusterVersion } from "../../replica/consensus/cluster-version.ts";
import { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import { LogReaders } from "../../replica/consensus/log-readers.ts";
import {
  Replica,
  type ReplicaHooks,
  type ReplicaOptions,
} from "../../replica/consensus/replica.ts";
import type { States } from "../../replica/consensus/states.ts";
import { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import { Fence } from "../../replica/integrity/fence.ts";
import { Integrity } from "../../replica/integrity/integrity.ts";
import type { LogTimes } from "../../replica/storage/log-times.ts";
import { DiskWatch } from "../../replica/upkeep/disk-watch.ts";
import { LogRetention } from "../../replica/upkeep/log-retention.ts";
import { AttributesPublisher } from "../../replica/upkeep/publish-attributes.ts";
import { RestartGate } from "../../replica/upkeep/restart-gate.ts";
import { SavedPeers } from "../../replica/upkeep/saved-peers.ts";
import { SelfRemoval } from "../../replica/upkeep/self-removal.ts";
import { SnapshotTransfer } from "../../replica/upkeep/snapshot-transfer.ts";
import { StoreUpkeep } from "../../replica/upkeep/store-upkeep.ts";
import { TimeKeeper } from "../../replica/upkeep/time-keeper.ts";
import type { Opened } from "../boot/open-member.ts";
import type { Part } from "./part.ts";

/** The timers of an idle event loop fire up to this much late. */
const ON_TIME_MS = 2;

interface Options extends ReplicaOptions {
  readonly onEnd: (reason: string) => void;
}

export class ReplicaLayer {
  readonly replica: Replica;
  /** Protects the cluster from members that have forgotten data, because they run on an empty disk or an older copy. */
  readonly diskIdentity: DiskIdentity;
  /** Looks for damaged data, and reacts to it. */
  readonly integrity: Integrity;
  /** Withholds the store after a majority has outvoted it. */
  readonly fence: Fence;
  /** Finds out whether this member is much slower than its peers. */
  readonly health: HealthMonitor;
  /** Tells when the member has applied as much as it had before its start. */
  readonly restartGate: RestartGate;
  readonly snapshots: SnapshotTransfer;
  readonly catchUps: CatchUps;
  /** Tracks the archives, standbys, and read replicas that read the log. */
  readonly logReaders: LogReaders;
  /** Records when entries were applied, for a restore to a point in time. */
  readonly logTimes: LogTimes;
  readonly parts: readonly Part[];
  readonly #retention: LogRetention;
  readonly #selfRemoval: SelfRemoval;
  readonly #version: ClusterVersion;
  readonly #storeUpkeep: StoreUpkeep;
  readonly #onFatal: (error: unknown) => void;

  /** `states` is the only thing that this layer asks of the services, and only once they are built. */
  constructor(options: Options, opened: Opened, states: () => States) {
    const { dial, connect, onFatal } = options;
    const replica = new Replica(options, opened, this.#hooks());
    const diskIdentity = new DiskIdentity(replica, opened.diskAtStart, dial, onFatal);
    const fence = new Fence(replica.storePath, replica.logger);
    const catchUps = new CatchUps(replica);
    this.replica = replica;
    this.diskIdentity = diskIdentity;
    this.fence = fence;
    this.catchUps = catchUps;
    this.#onFatal = onFatal;
    this.integrity = new Integrity(
      { replica, diskIdentity, fence, states },
      opened.rebuilt,
      onFatal,
    );
    this.health = new HealthMonitor(replica, states);
    this.restartGate = new RestartGate({ replica, diskIdentity }, opened);
    this.logTimes = opened.logTimes;
    this.logReaders = new LogReaders(opened.logTimes.hadReaders, performance.now());
    this.#retention = this.#buildRetention();
    const { openMachine } = opened;
    this.snapshots = new SnapshotTransfer(
      { replica, diskIdentity, fence, catchUps, retention: this.#retention, openMachine },
      connect,
    );
    this.#selfRemoval = new SelfRemoval(replica, options.onEnd);
    this.#version = new ClusterVersion(replica);
    this.#storeUpkeep = new StoreUpkeep(replica, () => this.integrity.scrub.onReadError());
    this.#subscribe(opened);
    this.parts = this.#listParts(new DiskWatch(replica, states));
  }

  #listParts(diskWatch: DiskWatch): Part[] {
    const { replica, diskIdentity, fence, health, integrity, logReaders, logTimes } = this;
    const { links, loop, peers } = replica;
    const timeKeeper = new TimeKeeper({ replica, logReaders, logTimes });
    return [
      { onSecond: () => timeKeeper.tick(), close: () => logTimes.close() },
      { stop: () => peers.close() },
      {
        start: () => replica.connectPeers(),
        onSecond: () => links.probe(),
        stop: () => links.close(),
      },
      { stop: () => this.snapshots.close() },
      {
        start: () => diskIdentity.start(),
        onHeartbeat: ({ nowMs }) => diskIdentity.tick(nowMs),
        close: () => diskIdentity.stop(),
      },
      {
        start: () => replica.startRaft(),
        // Raft takes a tick that is on time at once. A late tick waits until the received messages are read, so that a blocked
        // event loop does not look like a silent leader.
        onHeartbeat: ({ lateMs }) => loop.tick(lateMs <= ON_TIME_MS),
        stop: () => loop.stop(),
      },
      { stop: () => fence.stop() },
      { start: () => integrity.start(), stop: () => integrity.stop() },
      {
        onHeartbeat: ({ nowMs, lateMs, cpuMs }) => health.tick(nowMs, lateMs, cpuMs),
        stop: () => health.stop(),
      },
      {
        // A member that was removed from the cluster stops only when a quorum has applied the removal. It probes its peers at
        // each heartbeat to learn that soon. A removed leader does not, because it still needs its connections to transfer
        // leadership.
        onHeartbeat: () => {
          if (this.#selfRemoval.isRemoved && !replica.isLeader()) links.probe();
        },
      },
      {
        start: () => diskWatch.start(),
        onHeartbeat: ({ nowMs }) => diskWatch.tick(nowMs),
        stop: () => diskWatch.stop(),
      },
      {
        onHeartbeat: ({ nowMs }) => this.#retention.tick(nowMs),
        close: () => this.#retention.settle(),
      },
      {
        onSecond: () => {
          if (replica.isLeader()) this.#version.tick();
        },
      },
      { start: () => void replica.space.sample(), onSecond: () => this.#storeUpkeep.tick() },
    ];
  }

  #hooks(): ReplicaHooks {
    return {
      maySend: () => this.diskIdentity.isVerified,
      onContradiction: (peer, found) => this.diskIdentity.onContradiction(peer, found),
      installSnapshot: (position) => this.#installSnapshot(position),
      links: {
        onUnreachable: (peer) => {
          this.diskIdentity.onTried(peer);
          this.replica.loop.onUnreachable(peer);
        },
        onDisconnected: (peer, refusals) => this.replica.loop.onDisconnected(peer, refusals),
        onAnswer: (peer, answer) => this.diskIdentity.onAnswer(peer, answer),
        reportFor: (peer) => this.health.reportFor(peer),
        evidenceFor: (peer) => this.diskIdentity.evidenceFor(peer),
        onRemoved: (peer) => this.#selfRemoval.onRemovalReported(peer),
        onSnapshot: (message) => this.snapshots.send(message),
      },
    };
  }

  #subscribe({ logDevice }: Opened): void {
    const { replica, fence } = this;
    const savedPeers = new SavedPeers(replica);
    const publisher = new AttributesPublisher(replica);
    replica.on("members", (known) => {
      logDevice.setHasPeers(known.some(({ id }) => id !== replica.identity.memberId));
      savedPeers.update(known);
      this.#selfRemoval.onMembers();
    });
    replica.on("softState", (next, before) => {
      if (next.role === "leader" && before.role !== "leader") this.#version.tick();
      if (next.role !== "leader" && before.role === "leader") this.#storeUpkeep.onLeadershipLost();
      if (next.leader === NO_MEMBER) return;
      this.diskIdentity.onLeader(next.leader);
      void publisher.publish();
    });
    fence.watchers.add(() => {
      if (fence.isRaised) this.snapshots.abortSending();
    });
  }

  #buildRetention(): LogRetention {
    const { replica, catchUps } = this;
    return new LogRetention({
      wal: replica.wal,
      readers: this.logReaders,
      catchUps,
      copy: replica.stats.copy,
      onReleased: (firstIndex) => catchUps.maybeGiveUp(firstIndex),
      machine: () => replica.machine,
      storePath: () => replica.storePath,
      disk: replica.dataDir.space,
      catchUpEntries: replica.config.snapshotCatchUpEntries,
      onFlush: () => replica.emit("flush"),
      logger: replica.logger,
      onFatal: this.#onFatal,
    });
  }

  /** Replaces the store and the state machine with those of the snapshot that was received for `position`. */
  #installSnapshot(position: SnapshotPosition): void {
    const { path, machine } = this.snapshots.take(position);
    const { machine: old, storePath: oldPath } = this.replica;
    this.replica.replaceStore(machine, path);
    this.fence.onReplaced(path);
    this.integrity.onStoreReplaced();
    this.snapshots.retire(old, oldPath).catch(this.#onFatal);
  }
}
