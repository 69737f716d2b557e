/**
 * Connects the parts of one member, and starts and stops them. The decisions are made in the parts, most of which get the member
 * itself as their context. A cycle is one pass of the Raft loop, which persists, sends, and applies what has arrived.
 */
import type { ApiError } from "../../../src/api/api-errors.ts";
import { HeaderIds, type HeaderFields } from "../../../src/api/fast-encoders.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import { systemTime } from "../../../src/process/time.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import { Raft } from "../../../src/raft/raft.ts";
import type { SoftState } from "../../../src/raft/ready.ts";
import type { RaftStatus } from "../../../src/raft/status.ts";
import type { Index, MemberId, SnapshotPosition } from "../../../src/raft/types.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import type { Wal } from "../../../src/wal/wal.ts";
import { systemRandom } from "../../base/runtime/random.ts";
import { ClusterVersion } from "../../replica/consensus/cluster-version.ts";
import { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import { requestTimeoutMs, type Config } from "../../base/config/config.ts";
import { DEFAULT_PEER_URL } from "../../base/config/flags.ts";
import type { DataDir, Identity } from "../../replica/storage/data-dir.ts";
import type { Origin } from "../../replica/storage/origin.ts";
import { SelfRemoval } from "../../replica/upkeep/self-removal.ts";
import { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import { Fence } from "../../replica/integrity/fence.ts";
import { Integrity } from "../../replica/integrity/integrity.ts";
import { Usage } from "../../recorder/usage.ts";
import { Writers } from "../../recorder/writers.ts";
import { SavedPeers } from "../../replica/upkeep/saved-peers.ts";
import { PrefixLimits } from "../rpc/write/prefix-limits.ts";
import { StateKeeper } from "../rpc/routing/state-keeper.ts";
import { SpaceQuota } from "../rpc/write/space-quota.ts";
import { catchUp } from "../rpc/range/fresh-reads.ts";
import { Routing } from "../rpc/routing/routing.ts";
import { Forwarder } from "../rpc/forward/forwarder.ts";
import { ReadFloor } from "../rpc/forward/read-floor.ts";
import { RestartGate } from "../../replica/upkeep/restart-gate.ts";
import { askLeader } from "../rpc/run-on-leader.ts";
import { Freshness } from "../follow/freshness.ts";
import { SourceReader } from "../follow/source-reader.ts";
import { SuccessorWatch } from "../follow/successor-watch.ts";
import { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import { LeaseHolders } from "../../recorder/lease-holders.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import { authChangeLog } from "../auth/change-log.ts";
import { uncommittedBytesMaxOf } from "../../replica/consensus/proposals.ts";
import { RaftLoop } from "../../replica/consensus/raft-loop.ts";
import type { LoopEvents } from "../../replica/consensus/loop-options.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import { systemScheduler } from "../../base/runtime/scheduler.ts";
import { PeerCalls } from "../../replica/peer/calls.ts";
import type { PeerConnector, PeerDialer } from "../../replica/peer/dialer.ts";
import { Links } from "../../replica/peer/links.ts";
import { PathChecks } from "../../replica/peer/path-checks.ts";
import { AttributesPublisher } from "../../replica/upkeep/publish-attributes.ts";
import { MemberRaftStorage, REPLICATION_LIMITS } from "../../replica/consensus/raft-storage.ts";
import type { RequestIds } from "../../replica/consensus/request-ids.ts";
import { CatchUps } from "../../replica/consensus/catch-ups.ts";
import { LogRetention } from "../../replica/upkeep/log-retention.ts";
import { standbyReaderName, LogReaders } from "../../replica/consensus/log-readers.ts";
import { authorOf } from "../../recorder/change-author.ts";
import type { Authors } from "../../recorder/authors.ts";
import type { LogTimes } from "../../replica/storage/log-times.ts";
import { DiskReads } from "../rpc/range/disk-reads.ts";
import { type Accounts, openAccounts } from "../../base/config/memory.ts";
import { SnapshotTransfer } from "../../replica/upkeep/snapshot-transfer.ts";
import { StoreSpace } from "../../replica/storage/store-size.ts";
import { HeartbeatClock } from "./heartbeat-clock.ts";
import { PeriodicTasks } from "./periodic-tasks.ts";
import { EventRecord } from "../../recorder/event-record.ts";
import { Recorder } from "../../recorder/recorder.ts";
import type { Opened } from "../boot/open-member.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

/** A leadership transfer counts as failed after this many election timeouts, as in etcd. */
const TRANSFER_ELECTIONS = 2;
const POLL_TRANSFER_MS = 10;

export interface MemberOptions {
  readonly config: Config;
  readonly opened: Opened;
  readonly authenticator: Authenticator;
  readonly logger: MemberLogger;
  readonly stats: MemberStats;
  readonly dial: PeerDialer;
  readonly connect: PeerConnector;
  /** The member was removed from the cluster, or cannot continue. The process should end. */
  readonly onEnd: (reason: string) => void;
  readonly onFatal: (error: unknown) => void;
}

export class Member implements Replica {
  readonly config: Config;
  readonly identity: Identity;
  readonly logger: MemberLogger;
  readonly headerIds: HeaderIds;
  /** Tags this member's proposals, so that it recognizes them when they are applied. */
  readonly requestIds: RequestIds;
  readonly loop: RaftLoop;
  readonly watch: WatchStore;
  readonly leases: LeaseManager;
  /** Tracks which client uses each lease, in order to explain why a lease has ended. */
  readonly holders: LeaseHolders;
  /** Reads the changes of the cluster that this one follows. */
  readonly sourceReader: SourceReader = new SourceReader(this);
  /** After a takeover, stops the writes of the cluster that was replaced, which may be this one. */
  readonly successor: SuccessorWatch = new SuccessorWatch(this);
  /** Tracks how old the data is while this cluster follows another one. */
  readonly freshness: Freshness = new Freshness(this, async () => {
    await askLeader(this, catchUp, {});
  });
  /** Tells when the member has applied as much as it had before its start. */
  readonly restartGate: RestartGate;
  /** Finds out whether this member is much slower than its peers. */
  readonly health: HealthMonitor;
  /** Runs periodic work together with Raft's heartbeats. */
  readonly heartbeats: HeartbeatClock;
  /** Determines the states of this member and of its peers, such as impaired. */
  readonly states: StateKeeper = new StateKeeper(this);
  /** Holds, forwards, or rejects the calls of clients while this member is not healthy. */
  readonly routing: Routing;
  readonly forwarder: Forwarder = new Forwarder(this);
  readonly floor: ReadFloor = new ReadFloor(this);
  readonly paths: PathChecks = new PathChecks(this);
  readonly authenticator: Authenticator;
  /** Unary calls to other members. Raft messages travel on `links` instead. */
  readonly peers: PeerCalls;
  readonly memory: Accounts;
  /** Limits how many bytes short range requests read from the disk at a time. */
  readonly diskReads: DiskReads;
  readonly links: Links;
  readonly wal: Wal;
  /** Tracks the archives, standbys, and read replicas that read the log. */
  readonly logReaders: LogReaders;
  readonly catchUps: CatchUps = new CatchUps(this);
  /** Records when entries were applied, for a restore to a point in time. */
  readonly logTimes: LogTimes;
  /** Records who made each version of a key. */
  readonly authors: Authors;
  /** What has happened to this member, for the doctor and the console. `recorder` observes the member and adds events. */
  readonly events: EventRecord;
  readonly recorder: Recorder;
  readonly snapshots: SnapshotTransfer;
  /** Measures the store's size on disk, and reclaims unused space. */
  readonly space: StoreSpace;
  /** Measures which keys fill the store. */
  readonly usage: Usage = new Usage(this);
  /** Counts the writes of this member's clients, by client and prefix. */
  readonly writers: Writers = new Writers(performance.now(), (key) =>
    this.machine.store.sizeOf(key),
  );
  readonly prefixLimits: PrefixLimits = new PrefixLimits(this);
  readonly stats: MemberStats;
  readonly dataDir: DataDir;
  readonly origin: Origin;
  /** Looks for damaged data, and reacts to it. */
  readonly integrity: Integrity;
  /** Withholds the store after a majority has outvoted it. */
  readonly fence: Fence;
  /** Protects the cluster from members that have forgotten data, because they run on an empty disk or an older copy. */
  readonly diskIdentity: DiskIdentity;
  readonly version: ClusterVersion = new ClusterVersion(this);
  readonly openMachine: (backend: Backend) => Promise<StateMachine>;

  readonly #options: MemberOptions;
  readonly #raft: Raft;
  readonly #storage: MemberRaftStorage;
  readonly retention: LogRetention;
  readonly #selfRemoval: SelfRemoval;
  readonly #spaceQuota: SpaceQuota = new SpaceQuota(this);
  readonly #periodicTasks: PeriodicTasks;
  /** A snapshot from a peer replaces the state machine. So parts get a function that returns it, or read `machine`. */
  #machine: StateMachine;
  /** The directory of `#machine`'s store. It is cached because asking `dataDir` would wait for the disk. */
  #storePath: string;
  readonly #savedPeers: SavedPeers = new SavedPeers(this);
  readonly #publisher: AttributesPublisher = new AttributesPublisher(this);
  /** A single voter starts its election once this entry is applied. Null if no such election is pending. */
  #campaignAtIndex: Index | null = null;
  /** Null before `start`. */
  #clients: Pick<GrpcServer, "flush"> | null = null;
  leaderChanges = 0;

  constructor(options: MemberOptions) {
    const { config, opened, logger } = options;
    this.#options = options;
    this.config = config;
    this.heartbeats = new HeartbeatClock(config.heartbeatMs);
    this.logger = logger;
    this.stats = options.stats;
    this.authenticator = options.authenticator;
    this.identity = opened.identity;
    this.dataDir = opened.dataDir;
    this.origin = opened.origin;
    this.openMachine = opened.openMachine;
    this.wal = opened.wal;
    this.logTimes = opened.logTimes;
    this.authors = opened.authors;
    this.events = new EventRecord(opened.dataDir.eventsPath, logger);
    this.logReaders = new LogReaders(opened.logTimes.hadReaders, performance.now());
    this.requestIds = opened.requestIds;
    this.#machine = opened.machine;
    this.#storePath = opened.dataDir.storePath();
    this.fence = new Fence(this.#storePath, logger);
    this.headerIds = new HeaderIds(this.identity.clusterId, this.identity.memberId);
    this.memory = openAccounts(config, config.keepaliveTimeoutMs);
    this.diskReads = new DiskReads(this.memory.diskReads);
    this.#storage = new MemberRaftStorage(
      opened.wal,
      () => this.#machine,
      opened.hardState,
      () => this.loop.schedule(),
    );
    this.#raft = this.#buildRaft();
    this.loop = this.#buildLoop();
    this.health = new HealthMonitor(this);
    this.restartGate = new RestartGate(this, opened);
    this.routing = new Routing(this);
    this.peers = this.#buildPeerCalls();
    this.snapshots = new SnapshotTransfer(this, options.connect);
    this.space = new StoreSpace(() => this.#machine, config.quotaBytes);
    this.#selfRemoval = new SelfRemoval(this, options.onEnd);
    this.diskIdentity = new DiskIdentity(this, opened.diskAtStart, options.dial, options.onFatal);
    this.links = this.#buildLinks();
    this.watch = new WatchStore({
      history: this.#machine.store,
      scheduler: systemScheduler,
      random: systemRandom,
      progressIntervalMs: config.watchProgressMs,
      onFatal: options.onFatal,
      streamBytesMax: config.watchStreamBytes,
      readAhead: this.memory.readAhead,
    });
    this.integrity = new Integrity(this, opened.rebuilt, options.onFatal);
    this.leases = new LeaseManager(this, config.electionMs, systemTime);
    this.holders = new LeaseHolders(this);
    this.retention = this.#buildRetention();
    this.recorder = new Recorder(this);
    this.#periodicTasks = new PeriodicTasks(this, this.version, this.#selfRemoval, this.retention);
    this.#listenTo(this.#machine);
    this.fence.watchers.add(() => {
      if (!this.fence.isRaised) return;
      this.routing.endStreams();
      this.snapshots.abortSending();
    });
  }

  get machine(): StateMachine {
    return this.#machine;
  }

  /** Starts the parts. `clients`, the gRPC server for clients, is flushed after each cycle, so that replies leave at once. */
  start(clients: Pick<GrpcServer, "flush">): void {
    this.#clients = clients;
    const { lastRun, diskAtStart, rebuilt } = this.#options.opened;
    this.recorder.start({
      wasShutDown: lastRun.wasShutDown,
      isBlank: diskAtStart.isBlank,
      rebuilt,
    });
    this.#onMembers();
    this.diskIdentity.start();
    this.states.start();
    this.#periodicTasks.start();
    this.integrity.start();
    this.successor.start();
    const { voters } = this.#machine.membership();
    const isOnlyVoter = voters.length === 1 && voters[0] === this.identity.memberId;
    // A single voter campaigns as soon as it can. With --initial-election-tick-advance, any other member skips most of its first
    // election timeout: 8 ticks if the timeout has 10.
    if (isOnlyVoter) this.#campaignAtIndex = this.#options.opened.hardState.commit;
    else if (this.config.initialElectionTickAdvance)
      this.loop.advanceElection(this.#electionTicks() - 2);
    this.loop.schedule();
  }

  /** A single voter needs no votes, but Raft refuses to campaign before the committed entries are applied. */
  #maybeCampaign(applied: Index): void {
    if (this.#campaignAtIndex === null || applied < this.#campaignAtIndex) return;
    this.#campaignAtIndex = null;
    this.loop.campaign();
  }

  /** Fails all pending requests, and closes the log and the store. */
  async stop(): Promise<void> {
    this.#periodicTasks.stop();
    this.prefixLimits.stop();
    this.health.stop();
    this.integrity.stop();
    this.fence.stop();
    this.sourceReader.stop();
    this.successor.stop();
    this.watch.stop();
    this.loop.stop();
    this.snapshots.close();
    this.links.close();
    this.forwarder.stop();
    this.peers.close();
    this.authenticator.passwords.close();
    await this.diskIdentity.stop();
    await this.usage.stop();
    await this.retention.settle();
    await this.logTimes.close();
    await this.authors.close(this.#machine);
    await this.recorder.stop();
    await this.wal.close();
    await this.#machine.close();
    this.#options.opened.lastRun.onShutdown();
    await this.#options.opened.unlock();
  }

  /** The response header for a revision, with the current term. */
  header(revision: number): HeaderFields {
    return { ids: this.headerIds, revision, raftTerm: this.loop.softState.term };
  }

  raftStatus(): RaftStatus {
    return this.#raft.status();
  }

  trimLogCache(bytesMax: number): void {
    this.#raft.trim(bytesMax);
  }

  isLeader(): boolean {
    return this.loop.softState.role === "leader";
  }

  /** A member that is not in its own member list, for example because it has just joined, also counts as a learner. */
  isLearner(): boolean {
    return this.#machine.members.get(this.identity.memberId)?.isLearner ?? true;
  }

  leader(): MemberId {
    return this.loop.softState.leader;
  }

  /** Size of the store's files and of the data that is not yet written to them, in bytes; never 0. */
  dbSize(): number {
    return this.space.bytes;
  }

  /**
   * Returns the error for a write that adds `bytes` to the store, or null if it is allowed. Raises the NOSPACE alarm at the
   * quota.
   */
  spaceError(bytes: number): ApiError | null {
    return this.#spaceQuota.errorFor(bytes);
  }

  async transferLeadership(target: MemberId): Promise<boolean> {
    this.loop.transfer(target);
    const deadline = performance.now() + TRANSFER_ELECTIONS * this.config.electionMs;
    while (this.leader() !== target && performance.now() < deadline) {
      await new Promise((resolve) => setTimeout(resolve, POLL_TRANSFER_MS));
    }
    return this.leader() === target;
  }

  #electionTicks(): number {
    return Math.max(2, Math.round(this.config.electionMs / this.config.heartbeatMs));
  }

  #buildRaft(): Raft {
    const { config } = this;
    return new Raft({
      id: this.identity.memberId,
      storage: this.#storage,
      random: systemRandom,
      logger: this.logger,
      electionTicks: this.#electionTicks(),
      heartbeatTicks: 1,
      // The leader may skip every other heartbeat to a follower that is up to date. With 10 ticks, that still leaves 5 heartbeats
      // in an election timeout, which is the least that etcd accepts.
      skipsHeartbeats: this.#electionTicks() >= 10,
      preVote: config.preVote,
      checkQuorum: true,
      applied: this.#machine.appliedIndex as Index,
      removed: this.#machine.members.isRemoved(this.identity.memberId),
      ...REPLICATION_LIMITS,
      uncommittedBytesMax: uncommittedBytesMaxOf(
        config.proposalBudgetBytes,
        config.maxRequestBytes,
      ),
      cachedBytesMax: config.raftCacheBytes,
    });
  }

  #buildRetention(): LogRetention {
    return new LogRetention({
      wal: this.wal,
      readers: this.logReaders,
      catchUps: this.catchUps,
      copy: this.stats.copy,
      onReleased: (firstIndex) => this.catchUps.maybeGiveUp(firstIndex),
      machine: () => this.#machine,
      storePath: () => this.#storePath,
      disk: this.dataDir.space,
      catchUpEntries: this.config.snapshotCatchUpEntries,
      onFlush: () => this.authors.sync(this.#machine),
      logger: this.logger,
      onFatal: this.#options.onFatal,
    });
  }

  #buildPeerCalls(): PeerCalls {
    return new PeerCalls(
      (id) => this.#machine.members.get(id),
      this.#options.dial,
      (id) => this.links.routeTo(id),
    );
  }

  #buildLinks(): Links {
    const { config, logger } = this;
    return new Links(
      this.identity,
      this.#options.connect,
      {
        onUnreachable: (peer) => {
          this.diskIdentity.onTried(peer);
          this.loop.onUnreachable(peer);
        },
        onDisconnected: (peer, refusals) => this.loop.onDisconnected(peer, refusals),
        onAnswer: (peer, answer) => this.diskIdentity.onAnswer(peer, answer),
        reportFor: (peer) => this.health.reportFor(peer),
        evidenceFor: (peer) => this.diskIdentity.evidenceFor(peer),
        onRemoved: (peer) => this.#selfRemoval.onRemovalReported(peer),
        onSnapshot: (message) => this.snapshots.send(message),
      },
      logger,
      config.electionMs,
      // Handshakes carry these URLs, so that peers can find a member that has moved. The default only names localhost.
      config.advertisePeerUrls.filter((url) => url !== DEFAULT_PEER_URL),
    );
  }

  #buildLoop(): RaftLoop {
    const events: LoopEvents = {
      send: (messages) => {
        // The messages are dropped while the check for forgotten data keeps this member out of Raft.
        if (this.diskIdentity.isVerified) this.links.send(messages);
      },
      onSoftState: (next, before) => this.#onSoftState(next, before),
      onContradiction: (peer, found) => this.diskIdentity.onContradiction(peer, found),
      installSnapshot: (position) => this.#installSnapshot(position),
      endOfCycle: (applied) => {
        this.#maybeCampaign(applied);
        // If the watchers need records from the store, send the replies first, so that they do not wait for those reads.
        if (this.watch.hasUnreadRecords) this.#clients?.flush();
        this.watch.flush();
        this.restartGate.onCycle();
        this.routing.onCycle();
        this.logReaders.onCycle();
        this.#clients?.flush();
      },
    };
    return new RaftLoop({
      raft: this.#raft,
      log: this.wal,
      machine: () => this.#machine,
      events,
      clock: performance,
      logger: this.logger,
      soon: (cycle, atOnce) => (atOnce ? queueMicrotask(cycle) : setImmediate(cycle)),
      onFatal: this.#options.onFatal,
      applied: this.#machine.appliedIndex as Index,
      hardState: this.#options.opened.hardState,
      proposalBudgetBytes: this.config.proposalBudgetBytes,
      storeFill: () => this.#machine.buffer.memoryBytes / this.config.storeBufferBytes,
      requestTimeoutMs: requestTimeoutMs(this.config),
      warnApplyMs: this.config.warnApplyMs,
      stats: this.stats,
    });
  }

  /** Passes the events of `machine` to the other parts. While an entry is being applied, its index is `loop.applied + 1`. */
  #listenTo(machine: StateMachine): void {
    const logAuthChange = authChangeLog(this.logger, machine, (at) =>
      this.restartGate.isReplay(at),
    );
    machine.buffer.onCommitted(() => this.loop.onStored());
    machine.connect({
      isWaiting: (sequence) => this.loop.proposals.isWaiting(sequence),
      onReply: (sequence, reply) => this.loop.settle(sequence, reply),
      onChanges: (revision, changes, command, unlisted) => {
        this.authors.note(revision, authorOf(command));
        this.watch.onChanges(revision, changes, unlisted);
      },
      onRevoking: (lease, origin, request) => this.holders.onRevoking(lease, origin, request),
      onMembers: () => {
        this.#storage.membershipIndex = this.loop.applied + 1;
        this.#onMembers();
      },
      onApplied: (kind, succeeded) => this.stats.applies.onApplied(kind, succeeded),
      onAuth: (command) => {
        logAuthChange(command);
        this.authenticator.openStreams.recheck();
      },
      onFollowState: () => this.#onFollowState(),
    });
  }

  /**
   * Updates the parts that depend on whether this cluster follows another one, its source. Called when the cluster starts or
   * stops following, or when the data of the two has diverged.
   */
  #onFollowState(): void {
    const { isActive, record } = this.#machine.following;
    if (!isActive) this.watch.replaceHistory(this.#machine.store); // promoting a standby raises the revision
    this.sourceReader.onChange(record);
    this.successor.update();
    if (!isActive && record.freezeId !== 0n) {
      // A freeze ID means that this cluster took over in a switch. The former source may now follow this cluster, and then needs
      // the log from this entry on.
      const name = standbyReaderName(record.clusterId);
      this.logReaders.begin(name, record.endedIndex, performance.now());
    }
    if (!this.isLeader()) return;
    // While this cluster follows, the source decides when leases expire. So the leader handles leases as if it did not lead.
    if (isActive) this.leases.onLeadershipLost();
    else this.leases.onLeadershipGained();
  }

  /** Replaces the store and the state machine with those of the snapshot that was received for `position`. */
  #installSnapshot(position: SnapshotPosition): void {
    const { path, machine } = this.snapshots.take(position);
    const old = this.#machine;
    const oldPath = this.#storePath;
    this.events.add({ kind: "dataReplaced", cause: "behind" });
    machine.auth.inheritTokens(old.auth);
    this.#machine = machine;
    this.#storePath = path;
    this.#listenTo(machine);
    this.prefixLimits.tick(); // starts to count the sizes of prefixes in the new store
    this.watch.replaceHistory(machine.store);
    this.authenticator.openStreams.recheck();
    this.#onMembers();
    this.fence.onReplaced(path);
    this.integrity.onStoreReplaced();
    this.snapshots.retire(old, oldPath).catch(this.#options.onFatal);
  }

  /** Updates the parts that depend on the member list. Called at the start, after the list changes, and after a snapshot. */
  #onMembers(): void {
    const members = this.#machine.members.list();
    // A member that has just joined has no member list until its first snapshot, and uses the peers that it found at its start.
    const known = members.length === 0 ? this.#options.opened.peers : members;
    this.links.update(known);
    this.peers.update(known);
    const hasPeers = known.some(({ id }) => id !== this.identity.memberId);
    this.#options.opened.logDevice.setHasPeers(hasPeers);
    this.#savedPeers.update(known);
    this.#selfRemoval.onMembers();
  }

  /** Tells the parts about a change of the leader, the term, or this member's role. */
  #onSoftState(next: SoftState, before: SoftState): void {
    this.recorder.onSoftState(next, before);
    if (next.leader !== before.leader && next.leader !== NO_MEMBER) {
      this.leaderChanges++;
      this.logger.info({ leader: next.leader, term: next.term }, "elected leader");
    } else if (next.leader === NO_MEMBER && before.leader !== NO_MEMBER) {
      this.logger.warn({ leader: before.leader, term: next.term }, "lost leader");
    }
    if (next.role === "leader" && before.role !== "leader") {
      this.leases.onLeadershipGained();
      this.version.tick();
    }
    if (next.role !== "leader" && before.role === "leader") {
      this.leases.onLeadershipLost();
      this.#periodicTasks.onLeadershipLost();
    }
    if (next.role !== before.role) {
      this.sourceReader.update();
      this.successor.update();
    }
    if (next.leader === NO_MEMBER) return;
    this.diskIdentity.onLeader(next.leader);
    void this.#publisher.publish();
  }
}
