/**
 * Finds the state of this member and of its peers (`src/api/member-states.ts`). A member that is impaired or behind forwards the
 * calls of its clients to a ready peer, its forwarding peer, which is also chosen here.
 *
 * A member becomes behind, and recovers, in these steps:
 * 1. It may have missed entries after a start, an impairment, a pause of its process, or a time without a leader. So it must
 *    catch up with a linearizable read, which waits until everything committed is applied.
 * 2. Unless it forwards calls already, it gets one election timeout for that, counted from the end of the trouble. After that, it
 *    is behind, provided that it does not lead and some peer is ready.
 * 3. Once the read succeeds without an impairment, the member has caught up, and needs no forwarding peer.
 */
import { OUTVOTED } from "../../../../src/api/boot.ts";
import { describeImpairment } from "../../../../src/api/impairments.ts";
import {
  type CallHandling,
  MEMBER_STATES,
  type MemberState,
} from "../../../../src/api/member-states.ts";
import { type MemberId, NO_MEMBER } from "../../../../src/raft/types.ts";
import type { HealthMonitor } from "../../../replica/consensus/health-monitor.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { States } from "../../../replica/consensus/states.ts";
import type { Freshness } from "../../follow/freshness.ts";
import type { DiskIdentity } from "../../../replica/disk-identity/disk-identity.ts";
import type { Fence } from "../../../replica/integrity/fence.ts";
import type { RestartGate } from "../../../replica/upkeep/restart-gate.ts";
import { majority } from "../../../../src/raft/quorum.ts";
import type { PathChecks } from "../../../replica/peer/path-checks.ts";
import { Lag } from "./lag.ts";

/**
 * The forwarding peer is replaced only by a peer whose round trip is this much shorter, because each change moves all streams.
 */
const FORWARDING_PEER_BONUS_MS = 100;
/** The leader is preferred among peers that are about equally near, because it saves a round trip. */
const LEADER_BONUS_MS = 20;
/** After this many election timeouts without a leader or a ready peer, the member assumes that it has no quorum. */
const NO_QUORUM_ELECTIONS = 2;

interface StateContext {
  readonly replica: Replica;
  readonly diskIdentity: DiskIdentity;
  readonly fence: Fence;
  readonly freshness: Freshness;
  readonly health: HealthMonitor;
  readonly paths: PathChecks;
  readonly restartGate: RestartGate;
}

export class StateKeeper implements States {
  readonly #context: StateContext;
  readonly #replica: Replica;
  readonly lag: Lag;
  readonly #firstRead = Promise.withResolvers<void>();
  #isFirstReadDone = false;
  /** The member may have missed entries, and no linearizable read has succeeded since. */
  #mustCatchUp = true;
  /**
   * A token that identifies the read whose success will clear `#mustCatchUp`. Null if no read is waiting, or if an impairment has
   * made the waiting read useless, because the member may have missed more entries since that read began.
   */
  #pendingRead: object | null = null;
  /** A member that has not caught up by this time counts as behind. Most members catch up at once. */
  #catchUpDeadlineMs = Number.POSITIVE_INFINITY;
  #startedAtMs = Number.POSITIVE_INFINITY;
  #isBehind = false;
  #forwardingPeer: MemberId | null = null;
  /** The member cannot serve calls, and cannot get them to the peers that probably could. */
  #isStranded = false;
  /** The last heartbeat at which the member knew a leader or a ready peer. */
  #quorumSeenAtMs = Number.POSITIVE_INFINITY;
  #isStopping = false;

  constructor(context: StateContext) {
    this.#context = context;
    this.#replica = context.replica;
    this.lag = new Lag({ replica: context.replica, health: context.health, states: this });
  }

  /** Resolves after the first linearizable read. As in etcd, the member is not ready until then. */
  get firstRead(): Promise<void> {
    return this.#firstRead.promise;
  }

  /** The state of this member. If several states apply, the first one below wins. */
  get own(): MemberState {
    const context = this.#context;
    const { diskIdentity, freshness, health } = context;
    const { config, identity, machine } = context.replica;
    if (diskIdentity.isKeptOut) return "keptOut";
    if (diskIdentity.isSuspended) return "suspended";
    if (context.fence.isRaised) return "outvoted";
    if (context.replica.isLearner()) return "learner";
    if (machine.alarms.isCorrupt(identity.memberId)) return "corrupt";
    if (health.isCutOff) return "cutOff";
    if (health.impairment === "disk" || health.impairment === "leaderLink") return "impaired";
    if (health.impairment !== null) return "slow";
    if (this.#isBehind) return "behind";
    if (this.#isStopping) return "stopping";
    const hasLeader = context.replica.leader() !== NO_MEMBER;
    // A member that still has no leader one election timeout after its start is leaderless instead of starting.
    const isStarting =
      !this.#isFirstReadDone &&
      (hasLeader || performance.now() - this.#startedAtMs < config.electionMs);
    if (isStarting) return "starting";
    if (!hasLeader) return "leaderless";
    // Only a cluster that follows another one, with --follow-max-staleness, can be stale.
    if (freshness.error !== null) return "stale";
    return health.isDistant ? "distant" : "serving";
  }

  get withheld(): string | null {
    const { diskIdentity, fence } = this.#context;
    return diskIdentity.problem ?? (fence.isRaised ? OUTVOTED : null);
  }

  /** Why this member is not ready; empty if it is ready. */
  get reason(): string {
    const { freshness, health } = this.#context;
    const state = this.own;
    if (MEMBER_STATES[state].isReady) return "";
    if (this.withheld !== null) return this.withheld;
    if (health.impairment !== null) return describeImpairment(health.impairment);
    if (this.#replica.leader() === NO_MEMBER) return "there is no leader";
    if (state === "corrupt") return "alarm CORRUPT of this member";
    if (state === "stale" && freshness.error !== null) return freshness.error.text;
    return `this member ${MEMBER_STATES[state].means}`;
  }

  /**
   * What to do with the calls of clients. Without a forwarding peer, the member steers: it serves them, but asks clients to move.
   */
  get calls(): CallHandling {
    const { health } = this.#context;
    // This runs for every call, so a healthy member skips working out its exact state.
    if (!this.#mustCatchUp && health.impairment === null && this.withheld === null) return "serve";
    const { calls } = MEMBER_STATES[this.own];
    if (this.#isStranded && calls !== "withhold") return "reject";
    return calls === "forward" && this.#forwardingPeer === null ? "steer" : calls;
  }

  get forwardingPeer(): MemberId | null {
    return this.calls === "forward" ? this.#forwardingPeer : null;
  }

  get keepsUp(): boolean {
    return !this.lag.isLate;
  }

  get lacksQuorum(): boolean {
    if (this.#replica.leader() !== NO_MEMBER) return false;
    const unseenMs = performance.now() - this.#quorumSeenAtMs;
    return unseenMs >= NO_QUORUM_ELECTIONS * this.#replica.config.electionMs;
  }

  /**
   * Returns the state of any member. For a peer, that is the state that it last reported, or "serving" if it reports none. What
   * this member knows by itself takes precedence:
   * - The peer is kept out if its history differs from this member's, or may differ.
   * - The peer is suspended if its disk has lost data. Raft knows that before the peer reports it.
   */
  of(id: MemberId): MemberState {
    const { diskIdentity, health } = this.#context;
    const { identity } = this.#replica;
    if (id === identity.memberId) return this.own;
    if (diskIdentity.isApart(id)) return "keptOut";
    if (this.#replica.raftStatus().suspended.has(id)) return "suspended";
    return health.stateOf(id) ?? "serving";
  }

  isFitToLead(peer: MemberId): boolean {
    return MEMBER_STATES[this.of(peer)].mayLead && !this.#context.health.isPeerImpaired(peer);
  }

  start(): void {
    this.#startedAtMs = performance.now();
    this.#catchUpDeadlineMs = this.#startedAtMs + this.#replica.config.electionMs;
    this.#quorumSeenAtMs = this.#startedAtMs;
    this.lag.measure(this.#startedAtMs);
    this.#catchUp();
  }

  onStopping(): void {
    this.#isStopping = true;
  }

  /**
   * Decides whether this member must catch up, whether it is behind, and which peer is its forwarding peer. Called at each
   * heartbeat, after the member has judged its health. The heartbeat came `lateMs` late.
   */
  tick(nowMs: number, lateMs: number): void {
    const { health, paths } = this.#context;
    const { config } = this.#replica;
    const hasLeader = this.#replica.leader() !== NO_MEMBER;
    const wasPaused = lateMs > config.electionMs;
    if (health.impairment !== null || !hasLeader || wasPaused) this.#requireCatchUp(nowMs);
    if (hasLeader) this.#quorumSeenAtMs = nowMs;
    if (!this.#mustCatchUp) return;
    this.lag.measure(nowMs);
    // A read that succeeds during an impairment does not count as catching up, so an impaired member starts none. The exception
    // is the first read after the start, which `firstRead` waits for.
    const isReadUseful = health.impairment === null || !this.#isFirstReadDone;
    if (this.#pendingRead === null && isReadUseful) this.#catchUp();
    // After a pause of this process, even one too short for `wasPaused`, the reports that peers sent in the meantime are still
    // unread. The decisions below depend on those reports, so they wait for the next heartbeat.
    const mayHaveOldPeerStates = lateMs > config.electionMs / 2;
    if (mayHaveOldPeerStates) return;
    const ready = this.#readyPeers();
    if (ready.some((peer) => MEMBER_STATES[this.of(peer)].isReady)) this.#quorumSeenAtMs = nowMs;
    // A member is behind only if some peer is ready. The leader never is behind, however long its first commit takes.
    this.#isBehind =
      nowMs >= this.#catchUpDeadlineMs && ready.length > 0 && !this.#replica.isLeader();
    // A ready peer cannot take calls if it is disconnected.
    const candidates = ready.filter((peer) => health.takesCalls(peer));
    for (const peer of candidates) paths.maybeCheck(peer);
    this.#forwardingPeer = this.#nearest(candidates.filter((peer) => !paths.isDoubted(peer)));
    const losesCalls = candidates.length > 0 && this.#forwardingPeer === null;
    this.#isStranded =
      MEMBER_STATES[this.own].calls === "forward"
        ? losesCalls && this.lag.isLate
        : this.#isCutOffSinceStart();
  }

  /**
   * Whether no peer has answered since the start, although enough of them for a quorum may be running. The health monitor cannot
   * tell, because it has no reports to compare this member with.
   */
  #isCutOffSinceStart(): boolean {
    const { health } = this.#context;
    const { config, links, machine } = this.#replica;
    if (this.#isFirstReadDone || !config.avoidImpaired) return false;
    if (this.own !== "leaderless" || !this.lacksQuorum) return false;
    const { voters } = machine.membership();
    const silent = links
      .all()
      .filter(({ peer, isGone }) => voters.includes(peer) && !isGone && !health.isAnswering(peer));
    return silent.length >= majority(voters.length);
  }

  /**
   * Notes that this member may have missed entries, and sets the deadline for catching up. Called at each heartbeat while the
   * trouble lasts, so the deadline keeps moving.
   */
  #requireCatchUp(nowMs: number): void {
    const { health } = this.#context;
    const { config } = this.#replica;
    this.#mustCatchUp = true;
    // An impaired member may keep missing entries, so a read that has already begun proves nothing, and is discarded. The first
    // read after the start is always kept. So is a read that only waits for a leader, because it will cover all that the
    // member has missed without one.
    if (this.#isFirstReadDone && health.impairment !== null) this.#pendingRead = null;
    // A member that already forwards gets no time to catch up. It counts as behind at once, and so keeps forwarding.
    const graceMs = this.calls === "forward" || this.#isStranded ? 0 : config.electionMs;
    this.#catchUpDeadlineMs = nowMs + graceMs;
  }

  /**
   * Returns the other voters that answer and are ready. A member that already has a forwarding peer also accepts peers without a
   * leader, because every election leaves them without one for a moment.
   */
  #readyPeers(): MemberId[] {
    const { health } = this.#context;
    const { machine } = this.#replica;
    return (machine.membership().voters as readonly MemberId[]).filter((peer) => {
      if (!health.isAnswering(peer)) return false;
      const state = this.of(peer);
      return (
        MEMBER_STATES[state].isReady || (state === "leaderless" && this.#forwardingPeer !== null)
      );
    });
  }

  /** Chooses the forwarding peer: the peer through which a call reaches the leader soonest, after the bonuses are subtracted. */
  #nearest(peers: readonly MemberId[]): MemberId | null {
    const context = this.#context;
    const costOf = (peer: MemberId): number =>
      context.health.roundTripViaMs(peer) -
      (peer === this.#forwardingPeer ? FORWARDING_PEER_BONUS_MS : 0) -
      (peer === context.replica.leader() ? LEADER_BONUS_MS : 0);
    return peers.toSorted((a, b) => costOf(a) - costOf(b))[0] ?? null;
  }

  /**
   * Starts a linearizable read, and repeats it after a failure. If it succeeds without an impairment, the member has caught up.
   */
  #catchUp(): void {
    const { health, restartGate } = this.#context;
    const { loop } = this.#replica;
    if (loop.reads.isStopped) return;
    const read = {};
    this.#pendingRead = read;
    loop.linearize({
      outlastsStall: true,
      onReadable: () => {
        // After a start, the gate holds calls until the member has applied as much as it had before. This read proves that.
        if (!this.#isFirstReadDone) restartGate.onLinearized();
        this.#isFirstReadDone = true;
        this.#firstRead.resolve();
        const isDiscarded = this.#pendingRead !== read;
        if (isDiscarded) return;
        this.#pendingRead = null;
        if (health.impairment !== null) return;
        this.#mustCatchUp = false;
        this.#isBehind = false;
        this.#isStranded = false;
        this.#forwardingPeer = null;
        this.lag.onCaughtUp();
      },
      onReadFailure: () => {
        if (this.#pendingRead === read) this.#catchUp();
      },
    });
  }
}
