/**
 * The lowest layer of a member: its log, its store, Raft, and the links to its peers. It knows nothing of clients. The layers
 * above it read the replicated state, propose entries to `loop`, and subscribe to `ReplicaEvents`.
 */
import { EventEmitter } from "node:events";
import { HeaderIds, type HeaderFields } from "../../../src/api/fast-encoders.ts";
import { Raft } from "../../../src/raft/raft.ts";
import type { SoftState } from "../../../src/raft/ready.ts";
import type { RaftStatus } from "../../../src/raft/status.ts";
import { type HardState, type Index, type MemberId, NO_MEMBER } from "../../../src/raft/types.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { StateMachineEvents } from "../../../src/state-machine/ports.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Wal } from "../../../src/wal/wal.ts";
import { type Config, requestTimeoutMs } from "../../base/config/config.ts";
import { DEFAULT_PEER_URL } from "../../base/config/flags.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";
import { systemRandom } from "../../base/runtime/random.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import { PeerCalls } from "../peer/calls.ts";
import type { PeerConnector, PeerDialer } from "../peer/dialer.ts";
import { Links, type LinksEvents } from "../peer/links.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import type { Origin } from "../storage/origin.ts";
import { StoreSpace } from "../storage/store-size.ts";
import type { LoopEvents } from "./loop-options.ts";
import { uncommittedBytesMaxOf } from "./proposals.ts";
import { RaftLoop } from "./raft-loop.ts";
import { MemberRaftStorage, REPLICATION_LIMITS } from "./raft-storage.ts";
import type { RequestIds } from "./request-ids.ts";

/** A leadership transfer counts as failed after this many election timeouts, as in etcd. */
const TRANSFER_ELECTIONS = 2;
const POLL_TRANSFER_MS = 10;

/** The first five are those of `StateMachineEvents`. While an entry is being applied, its index is `loop.applied + 1`. */
export interface ReplicaEvents {
  applied: Parameters<StateMachineEvents["onApplied"]>;
  changes: Parameters<StateMachineEvents["onChanges"]>;
  revoking: Parameters<StateMachineEvents["onRevoking"]>;
  auth: Parameters<StateMachineEvents["onAuth"]>;
  followState: [];
  /** The members to talk to. Emitted at the start, after the list changes, and after a snapshot. */
  members: [known: readonly Member[]];
  /** The leader, the term, or this member's role has changed. */
  softState: [next: SoftState, before: SoftState];
  /** A snapshot from a peer has replaced `machine`. */
  storeReplaced: [];
  /** The store is about to be flushed. After that, a restart does not apply the entries up to this point again. */
  flush: [];
  /** The Raft loop has ended a cycle, so what that cycle has queued can be written to the sockets. */
  cycle: [];
}

/** What a replica finds on its disk. */
export interface ReplicaData {
  readonly dataDir: DataDir;
  readonly identity: Identity;
  readonly origin: Origin;
  readonly wal: Wal;
  readonly machine: StateMachine;
  readonly hardState: HardState;
  readonly requestIds: RequestIds;
  /** The members to contact while the store lists no members yet. The list arrives with the first snapshot. */
  readonly peers: readonly Member[];
}

export interface ReplicaOptions {
  readonly config: Config;
  readonly logger: MemberLogger;
  readonly stats: MemberStats;
  readonly dial: PeerDialer;
  readonly connect: PeerConnector;
  readonly onFatal: (error: unknown) => void;
}

/** What a replica leaves to the parts that guard it and that transfer its snapshots. */
export interface ReplicaHooks extends Pick<LoopEvents, "onContradiction" | "installSnapshot"> {
  /** Raft's messages are dropped while this returns false. */
  maySend(): boolean;
  readonly links: LinksEvents;
}

export class Replica extends EventEmitter<ReplicaEvents> {
  readonly config: Config;
  readonly identity: Identity;
  readonly logger: MemberLogger;
  readonly stats: MemberStats;
  readonly dataDir: DataDir;
  readonly origin: Origin;
  readonly wal: Wal;
  /** Measures the store's size on disk, and reclaims unused space. */
  readonly space: StoreSpace;
  readonly loop: RaftLoop;
  /** Tags this member's proposals, so that it recognizes them when they are applied. */
  readonly requestIds: RequestIds;
  /** Carries Raft's messages. */
  readonly links: Links;
  /** Unary calls to other members. */
  readonly peers: PeerCalls;
  leaderChanges = 0;

  readonly #raft: Raft;
  readonly #storage: MemberRaftStorage;
  readonly #headerIds: HeaderIds;
  readonly #peersAtStart: readonly Member[];
  readonly #commitAtStart: Index;
  #machine: StateMachine;
  #storePath: string;
  /** A single voter starts its election once this entry is applied. Null if no such election is pending. */
  #campaignAtIndex: Index | null = null;

  constructor(options: ReplicaOptions, data: ReplicaData, hooks: ReplicaHooks) {
    super();
    const { config, logger } = options;
    this.config = config;
    this.logger = logger;
    this.stats = options.stats;
    this.identity = data.identity;
    this.dataDir = data.dataDir;
    this.origin = data.origin;
    this.wal = data.wal;
    this.requestIds = data.requestIds;
    this.#headerIds = new HeaderIds(this.identity.clusterId, this.identity.memberId);
    this.#peersAtStart = data.peers;
    this.#commitAtStart = data.hardState.commit;
    this.#machine = data.machine;
    this.#storePath = data.dataDir.storePath();
    this.space = new StoreSpace(() => this.#machine, config.quotaBytes);
    this.#storage = new MemberRaftStorage(
      data.wal,
      () => this.#machine,
      data.hardState,
      () => this.loop.schedule(),
    );
    this.#raft = this.#buildRaft();
    this.loop = this.#buildLoop(data.hardState, hooks, options.onFatal);
    this.links = new Links(
      this.identity,
      options.connect,
      hooks.links,
      logger,
      config.electionMs,
      // Handshakes carry these URLs, so that peers can find a member that has moved. The default only names localhost.
      config.advertisePeerUrls.filter((url) => url !== DEFAULT_PEER_URL),
    );
    this.peers = new PeerCalls(
      (id) => this.#machine.members.get(id),
      options.dial,
      (id) => this.links.routeTo(id),
    );
    this.#listenTo(this.#machine);
  }

  /** Replaced when a snapshot is installed, so read it at each use. */
  get machine(): StateMachine {
    return this.#machine;
  }

  /** The directory of `machine`'s store. It is cached because asking `dataDir` would wait for the disk. */
  get storePath(): string {
    return this.#storePath;
  }

  /** The response header for a revision, with the current term. */
  header(revision: number): HeaderFields {
    return { ids: this.#headerIds, revision, raftTerm: this.loop.softState.term };
  }

  raftStatus(): RaftStatus {
    return this.#raft.status();
  }

  /** NO_MEMBER while no leader is known. */
  leader(): MemberId {
    return this.loop.softState.leader;
  }

  isLeader(): boolean {
    return this.loop.softState.role === "leader";
  }

  /** A member that is not in its own member list, for example because it has just joined, also counts as a learner. */
  isLearner(): boolean {
    return this.#machine.members.get(this.identity.memberId)?.isLearner ?? true;
  }

  /** Resolves true once `target` leads, false if that does not happen in time. */
  async transferLeadership(target: MemberId): Promise<boolean> {
    this.loop.transfer(target);
    const deadline = performance.now() + TRANSFER_ELECTIONS * this.config.electionMs;
    while (this.leader() !== target && performance.now() < deadline) {
      await new Promise((resolve) => setTimeout(resolve, POLL_TRANSFER_MS));
    }
    return this.leader() === target;
  }

  trimLogCache(bytesMax: number): void {
    this.#raft.trim(bytesMax);
  }

  /** Opens, redirects, and closes the connections to match the member list. */
  connectPeers(): void {
    const members = this.#machine.members.list();
    // A member that has just joined has no member list until its first snapshot, and uses the peers that it found at its start.
    const known = members.length === 0 ? this.#peersAtStart : members;
    for (const { id, name } of known) this.logger.nameMember(id, name);
    this.links.update(known);
    this.peers.update(known);
    this.emit("members", known);
  }

  startRaft(): void {
    const { voters } = this.#machine.membership();
    const isOnlyVoter = voters.length === 1 && voters[0] === this.identity.memberId;
    // A single voter campaigns as soon as it can. With --initial-election-tick-advance, any other member skips most of its first
    // election timeout: 8 ticks if the timeout has 10.
    if (isOnlyVoter) this.#campaignAtIndex = this.#commitAtStart;
    else if (this.config.initialElectionTickAdvance)
      this.loop.advanceElection(this.#electionTicks() - 2);
    this.loop.schedule();
  }

  /** Replaces the state machine with that of a received snapshot, whose store is at `path`. The caller closes the old one. */
  replaceStore(machine: StateMachine, path: string): void {
    machine.auth.inheritTokens(this.#machine.auth);
    this.#machine = machine;
    this.#storePath = path;
    this.#listenTo(machine);
    this.emit("storeReplaced");
    this.connectPeers();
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

  #buildLoop(
    hardState: HardState,
    hooks: ReplicaHooks,
    onFatal: (error: unknown) => void,
  ): RaftLoop {
    const events: LoopEvents = {
      send: (messages) => {
        if (hooks.maySend()) this.links.send(messages);
      },
      onSoftState: (next, before) => this.#onSoftState(next, before),
      onContradiction: hooks.onContradiction,
      installSnapshot: hooks.installSnapshot,
      endOfCycle: (applied) => {
        this.#maybeCampaign(applied);
        this.emit("cycle");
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
      onFatal,
      applied: this.#machine.appliedIndex as Index,
      hardState,
      proposalBudgetBytes: this.config.proposalBudgetBytes,
      storeFill: () => this.#machine.buffer.memoryBytes / this.config.storeBufferBytes,
      requestTimeoutMs: requestTimeoutMs(this.config),
      warnApplyMs: this.config.warnApplyMs,
      stats: this.stats,
    });
  }

  #listenTo(machine: StateMachine): void {
    machine.buffer.onCommitted(() => this.loop.onStored());
    machine.connect({
      isWaiting: (sequence) => this.loop.proposals.isWaiting(sequence),
      onReply: (sequence, reply) => this.loop.settle(sequence, reply),
      onMembers: () => {
        this.#storage.membershipIndex = this.loop.applied + 1;
        this.connectPeers();
      },
      onApplied: (kind, succeeded, command) => this.emit("applied", kind, succeeded, command),
      onChanges: (revision, changes, command, unlisted) =>
        this.emit("changes", revision, changes, command, unlisted),
      onRevoking: (lease, origin, request) => this.emit("revoking", lease, origin, request),
      onAuth: (command) => this.emit("auth", command),
      onFollowState: () => this.emit("followState"),
    });
  }

  /** A single voter needs no votes, but Raft refuses to campaign before the committed entries are applied. */
  #maybeCampaign(applied: Index): void {
    if (this.#campaignAtIndex === null || applied < this.#campaignAtIndex) return;
    this.#campaignAtIndex = null;
    this.loop.campaign();
  }

  #onSoftState(next: SoftState, before: SoftState): void {
    if (next.leader !== before.leader && next.leader !== NO_MEMBER) {
      this.leaderChanges++;
      this.logger.info({ leader: next.leader, term: next.term }, "elected leader");
    } else if (next.leader === NO_MEMBER && before.leader !== NO_MEMBER) {
      this.logger.warn({ leader: before.leader, term: next.term }, "lost leader");
    }
    this.emit("softState", next, before);
  }
}
