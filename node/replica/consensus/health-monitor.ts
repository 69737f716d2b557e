/**
 * Finds out whether this member is much slower than its peers, and if so, transfers leadership away from it. The member's state,
 * which decides whether it serves its clients itself, also depends on the result.
 *
 * At each heartbeat, the member measures four delays: of its event loop (`process`), of its `disk`, of a round trip to a quorum
 * (`network`), and of a round trip to the leader (`leaderLink`). Members send each other these delays in reports. Each report
 * also echoes the send time of the last report from its receiver, which gives the round-trip time.
 *
 * A leader gives up leadership if its data is outvoted, and in three more cases:
 * - It is impaired: one of its delays has been much longer than those of a quorum of its peers for some time.
 * - It is distant: it is healthy, but its links are much slower than those of its peers, as in another region.
 * - It is outrun: its write to the WAL hangs, while its peers have committed the same entries.
 *
 * Two judges (impairment.ts) decide the first two cases. Each compares the delays over time, and reaches a verdict: the delay
 * that is at fault, or null. A verdict takes effect only if the cluster can do without this member (see `#applyVerdicts`).
 */
import { Peer } from "../../../src/api/gen/methods.ts";
import { encodePeerMessages, type HealthReport, peerMessages } from "../../../src/api/gen/peer.ts";
import { describeImpairment, type Impairment } from "../../../src/api/impairments.ts";
import { MEMBER_STATES, type MemberState, toMemberState } from "../../../src/api/member-states.ts";
import { majority } from "../../../src/raft/quorum.ts";
import { type MemberId, NO_MEMBER } from "../../../src/raft/types.ts";
import { makeHandshake } from "../peer/handshake.ts";
import type { Link } from "../peer/link.ts";
import { ReadProbe } from "../storage/read-probe.ts";
import { type Delays, ImpairmentJudge } from "./impairment.ts";
import { transferLeadershipAway } from "./leadership-transfer.ts";
import { LinkLoad } from "./link-load.ts";
import type { Replica } from "./replica.ts";
import type { States } from "./states.ts";

const REPORTS_PER_ELECTION = 5;
/**
 * How old, in report intervals, the last echoed report may be before the next echo is overdue. On a healthy link, it gets up to
 * two intervals old: one until the peer echoes it, and one until the peer's next report. The third allows for late reports.
 */
const ECHO_INTERVALS = 3;
/** An event loop that has used more than this share of the elapsed time was late because of its own work. */
const BUSY_CPU_SHARE = 1 / 4;
/** The delay that is assumed for a peer that was never heard, or for an unknown leader. */
const ENDLESS_MS = 1_000_000;
/** The pause between leadership transfers, in election timeouts. The leader accepts no writes during an attempt. */
const TRANSFER_PAUSE_ELECTIONS = 3;
const NEVER = Number.NEGATIVE_INFINITY;
const NO_DELAYS: Delays = { process: 0, disk: 0, network: 0, leaderLink: 0 };

/** What a peer has reported about its health. This member compares its own delays with the peer's. */
interface PeerHealth {
  readonly delays: Delays;
  /** Whether the peer's health judge has reached a verdict, even one that has not taken effect. */
  readonly isImpaired: boolean;
}

/**
 * Stands in for the report of a leader that a peer hears, but this member does not. Its `leaderLink` is 0, like that of any
 * leader, so it counts among the peers that reach the leader faster than this member does. Its other delays are unknown, and are
 * set so high that this member never looks slower.
 */
const UNHEARD_LEADER: PeerHealth = {
  delays: { process: ENDLESS_MS, disk: ENDLESS_MS, network: ENDLESS_MS, leaderLink: 0 },
  isImpaired: false,
};

/** The last report of a peer, which arrived at `atMs`. */
interface ReceivedReport extends PeerHealth {
  readonly report: HealthReport;
  readonly atMs: number;
  /**
   * When the peer last echoed a new report of this member. Echoes keep coming while the link works both ways, however slow it is.
   */
  readonly answeredAtMs: number;
}

export class HealthMonitor {
  readonly #replica: Replica;
  readonly #states: () => States;
  readonly #healthJudge: ImpairmentJudge;
  readonly #distanceJudge: ImpairmentJudge;
  readonly #readProbe: ReadProbe;
  readonly #linkLoad: LinkLoad;
  /** The time between two reports to a peer, rounded up to whole heartbeats. */
  readonly #intervalMs: number;
  /** When the next report is due: half a heartbeat before the interval ends, so that a timer that fires early still sends it. */
  readonly #dueAfterMs: number;
  /** The last report from each peer. */
  readonly #receivedReports = new Map<MemberId, ReceivedReport>();
  /**
   * This member's delays during the last election timeout. Reports carry the longest ones. Otherwise, of two members with the
   * same fault, one could compare its bad moment with the other's good moment.
   */
  #recentDelays: { readonly delays: Delays; readonly atMs: number }[] = [];
  /** The verdict of `#healthJudge`, or null while `#applyVerdicts` does not put that verdict into effect. */
  #impairment: Impairment | null = null;
  #isCutOff = false;
  #isDistant = false;
  #isOutrun = false;
  /** This member's state at the previous heartbeat. */
  #previousState: MemberState | null = null;
  /** When this member last sent a report to each peer. A peer without an entry is due for one. */
  readonly #reportSentAtMs = new Map<MemberId, number>();
  #trafficMeasuredAtMs = NEVER;
  /** The earliest time for the next leadership transfer. */
  #transferAtMs = 0;

  constructor(replica: Replica, states: () => States) {
    const { electionMs, heartbeatMs } = replica.config;
    this.#replica = replica;
    this.#states = states;
    this.#healthJudge = new ImpairmentJudge(electionMs);
    this.#distanceJudge = new ImpairmentJudge(electionMs, "distance");
    this.#linkLoad = new LinkLoad(electionMs);
    this.#readProbe = new ReadProbe(replica.dataDir.identityPath);
    this.#intervalMs = Math.ceil(electionMs / REPORTS_PER_ELECTION / heartbeatMs) * heartbeatMs;
    this.#dueAfterMs = this.#intervalMs - heartbeatMs / 2;
  }

  stop(): void {
    this.#readProbe.close();
  }

  /** Why clients should avoid this member. Null if the member is healthy, or if the healthy members have no quorum without it. */
  get impairment(): Impairment | null {
    return this.#impairment;
  }

  /** Whether the member is impaired so badly that the delay which causes it exceeds an election timeout. */
  get isStalled(): boolean {
    const { delays = NO_DELAYS } = this.#recentDelays.at(-1) ?? {};
    return this.#impairment !== null && delays[this.#impairment] > this.#replica.config.electionMs;
  }

  /** Whether the member is impaired, and too few peers answer it for a quorum. */
  get isCutOff(): boolean {
    return this.#isCutOff;
  }

  /** Whether the member is healthy, but a peer would be a clearly better leader. */
  get isDistant(): boolean {
    return this.#isDistant;
  }

  /** Whether the member is too slow to lead, because it is impaired or outrun. */
  get isSick(): boolean {
    return this.#impairment !== null || this.#isOutrun;
  }

  get #wantsSuccessor(): boolean {
    return this.isSick || this.#isDistant || this.#states().own === "outvoted";
  }

  /** Whether the peer has echoed a new report of this member within the last election timeout. */
  isAnswering(peer: MemberId): boolean {
    const { answeredAtMs = NEVER } = this.#receivedReports.get(peer) ?? {};
    return performance.now() - answeredAtMs < this.#replica.config.electionMs;
  }

  /** Returns the state in the peer's last report, or null if the peer has sent no report lately. */
  stateOf(peer: MemberId): MemberState | null {
    const received = this.#receivedReports.get(peer);
    if (
      received === undefined ||
      performance.now() - received.atMs > this.#replica.config.electionMs
    )
      return null;
    // A state that this release does not know counts as slow.
    return toMemberState(received.report.state) ?? "slow";
  }

  /** Whether the peer is connected and has sent a report, so that this member can forward the calls of clients to it. */
  takesCalls(peer: MemberId): boolean {
    return this.#replica.links.activeSinceMs(peer) !== null && this.#receivedReports.has(peer);
  }

  /** Returns the round-trip time of a call that goes to the peer, and from there to the peer's leader. */
  roundTripViaMs(peer: MemberId): number {
    const received = this.#receivedReports.get(peer);
    return received === undefined
      ? ENDLESS_MS
      : lastRoundTripOf(received) + received.delays.leaderLink;
  }

  isPeerImpaired(peer: MemberId): boolean {
    return this.#receivedReports.get(peer)?.isImpaired === true;
  }

  onReport(peer: MemberId, report: HealthReport): void {
    const { processMs, diskMs, networkMs, leaderLinkMs } = report;
    const delays = {
      process: processMs,
      disk: diskMs,
      network: networkMs,
      leaderLink: leaderLinkMs,
    };
    const previous = this.#receivedReports.get(peer);
    const atMs = performance.now();
    const silentMs = atMs - (previous?.atMs ?? 0);
    // A peer that returns after a silence and knows no leader was down or cut off itself. Its silence was not this member's
    // fault, so the evidence against this member is dropped.
    if (silentMs > this.#replica.config.electionMs && report.leader === NO_MEMBER)
      for (const judge of [this.#healthJudge, this.#distanceJudge]) judge.forget();
    const isNewEcho = report.echoMs !== 0 && report.echoMs !== previous?.report.echoMs;
    const answeredAtMs = isNewEcho ? atMs : (previous?.answeredAtMs ?? NEVER);
    this.#receivedReports.set(peer, {
      report,
      delays,
      isImpaired: report.isImpaired,
      atMs,
      answeredAtMs,
    });
  }

  /** Returns the report for a peer, or null if none is due. The caller must send the report at once. */
  reportFor(peer: MemberId): HealthReport | null {
    return this.#takeReport(peer, performance.now(), this.#dueAfterMs);
  }

  /**
   * Measures this member's delays, updates the verdicts, sends the reports that are due, and starts a leadership transfer if one
   * is needed. Called at each heartbeat. This heartbeat came `lateMs` late, and the event loop has used `cpuMs` since the
   * previous one.
   */
  tick(nowMs: number, lateMs: number, cpuMs: number): void {
    const { identity, links, machine } = this.#replica;
    const allLinks = links.all();
    if (allLinks.length === 0 && !this.#wantsSuccessor) return;
    const { voters } = machine.membership();
    const otherVoters = allLinks.filter(({ peer }) => voters.includes(peer));
    const quorum = majority(voters.length);
    // The number of peers that form a quorum together with this member.
    const peersNeeded = quorum - Number(voters.includes(identity.memberId));
    const own = this.#measure(nowMs, lateMs, otherVoters, peersNeeded);
    this.#rememberDelays(own, nowMs);
    this.#noteSlowLeader(own, nowMs);
    this.#replica.loop.proposals.window.onRoundTrip(Math.max(own.network, own.leaderLink));

    const verdictBefore = this.#healthJudge.impairment;
    let isAnyDiskSlow = false;
    if (!this.#canSkipComparison(own, otherVoters))
      isAnyDiskSlow = this.#compareWithPeers(own, otherVoters, nowMs, cpuMs);
    // Reads from the disk are timed only if the peers could form a quorum without this member.
    if (otherVoters.length >= quorum) this.#maybeProbeReads(nowMs, isAnyDiskSlow);
    this.#updateCutOff(otherVoters, peersNeeded, lateMs);
    this.#isOutrun = this.#replica.isLeader() && this.#isOutrunBy(otherVoters, quorum, nowMs);

    this.#measureTraffic(allLinks, nowMs);
    this.#maybeMakeReportsDue(verdictBefore, lateMs);
    this.#sendReports(allLinks, nowMs);
    if (this.#wantsSuccessor && this.#replica.isLeader()) void this.#maybeTransfer(nowMs);
  }

  #rememberDelays(own: Delays, nowMs: number): void {
    const { electionMs } = this.#replica.config;
    this.#recentDelays = this.#recentDelays.filter(({ atMs }) => nowMs - atMs < electionMs);
    this.#recentDelays.push({ delays: own, atMs: nowMs });
  }

  /**
   * Times a read from the disk once per election timeout. While any member's disk is slow, it does so at every heartbeat, because
   * the fault may have ended, or may affect all members.
   */
  #maybeProbeReads(nowMs: number, isAnyDiskSlow: boolean): void {
    void this.#readProbe.maybeRead(nowMs, isAnyDiskSlow ? 0 : this.#replica.config.electionMs);
  }

  /**
   * Makes all reports due at once if the verdict or the state has changed. It does so after a late heartbeat too: the process may
   * have been paused, and a Raft message may just have carried a report with the delays from before the pause.
   */
  #maybeMakeReportsDue(verdictBefore: Impairment | null, lateMs: number): void {
    const state = this.#states().own;
    const { harmlessMs, impairment: verdict } = this.#healthJudge;
    if (lateMs > harmlessMs || verdict !== verdictBefore || state !== this.#previousState)
      this.#reportSentAtMs.clear();
    this.#previousState = state;
  }

  #updateCutOff(otherVoters: readonly Link[], peersNeeded: number, lateMs: number): void {
    if (this.#impairment !== "network") {
      this.#isCutOff = false;
      return;
    }
    // After a late heartbeat, the peers' echoes may still be unread, so the previous value stays.
    if (lateMs <= this.#healthJudge.harmlessMs)
      this.#isCutOff =
        otherVoters.filter(({ peer }) => this.isAnswering(peer)).length < peersNeeded;
  }

  /**
   * Whether the comparison with the peers can be skipped, because it would change nothing. That is so at nearly every heartbeat.
   */
  #canSkipComparison(own: Delays, otherVoters: readonly Link[]): boolean {
    if (
      this.#wantsSuccessor ||
      !this.#healthJudge.canSkipComparison(own) ||
      !this.#distanceJudge.canSkipComparison(own)
    )
      return false;
    const { harmlessMs } = this.#healthJudge;
    return otherVoters.every(
      ({ peer }) => (this.#receivedReports.get(peer)?.delays.disk ?? Infinity) <= harmlessMs,
    );
  }

  /** Compares this member's delays with those of the other voters, and updates the verdicts. Returns whether any disk is slow. */
  #compareWithPeers(
    own: Delays,
    otherVoters: readonly Link[],
    nowMs: number,
    cpuMs: number,
  ): boolean {
    const { config, machine } = this.#replica;
    const quorum = majority(machine.membership().voters.length);
    const peers = this.#healthOf(this.#usableVoters(otherVoters));
    const peerDelays = peers.map((peer) => peer.delays);
    const elapsedMs = config.heartbeatMs + own.process;
    const isLoopBusy = cpuMs > BUSY_CPU_SHARE * elapsedMs;
    const ownWithoutLoad = this.#withoutOwnLoad(own, nowMs, isLoopBusy);
    const cause = this.#healthJudge.causeOf(ownWithoutLoad, peerDelays, quorum);
    this.#healthJudge.observe(cause, elapsedMs);
    this.#distanceJudge.observe(
      this.#distanceJudge.causeOf(ownWithoutLoad, peerDelays, quorum),
      elapsedMs,
    );
    if (cause === "disk") this.#probeWrites();
    this.#applyVerdicts(own, peers, quorum);
    return [own, ...peerDelays].some(({ disk }) => disk > this.#healthJudge.harmlessMs);
  }

  /** Puts the judges' verdicts into effect, if peers that are better off can form a quorum without this member. */
  #applyVerdicts(own: Delays, peers: readonly PeerHealth[], quorum: number): void {
    const { avoidImpaired, electionMs } = this.#replica.config;
    const verdict = this.#healthJudge.impairment;
    const mayBeAvoided = avoidImpaired && !this.#replica.isLearner() && peers.length >= quorum;
    const hasHealthyQuorum = peers.filter(({ isImpaired }) => !isImpaired).length >= quorum;
    // Even impaired peers are the better choice if the cause is this member's disk, which is then much slower than theirs, or if
    // the delay has recently exceeded an election timeout.
    const isWorseThanImpairedPeers =
      verdict === "disk" ||
      (verdict !== null && this.#recentDelays.some(({ delays }) => delays[verdict] > electionMs));
    this.#setImpairment(
      mayBeAvoided && (hasHealthyQuorum || isWorseThanImpairedPeers) ? verdict : null,
      own,
    );
    this.#isDistant = mayBeAvoided && hasHealthyQuorum && this.#distanceJudge.impairment !== null;
  }

  /**
   * Whether this leader's log write has taken an election timeout, while a quorum of its peers has written the same entries. The
   * peers' disks must be fast enough for an election, because peers as slow as this member could never finish one.
   */
  #isOutrunBy(otherVoters: readonly Link[], quorum: number, nowMs: number): boolean {
    const { config, wal } = this.#replica;
    if (nowMs - (wal.writeBeganMs ?? nowMs) < config.electionMs) return false;
    const { commit, persisted } = this.#replica.raftStatus();
    const isFast = ({ peer }: Link): boolean =>
      (this.#receivedReports.get(peer)?.delays.disk ?? 0) < config.electionMs / 2;
    // The commit index can be ahead of this leader's disk only if a quorum has written the entries without it.
    return commit > persisted && this.#usableVoters(otherVoters).filter(isFast).length >= quorum;
  }

  /** Returns this member's current delays. `peersNeeded` is how many peers form a quorum together with this member. */
  #measure(
    nowMs: number,
    lateMs: number,
    otherVoters: readonly Link[],
    peersNeeded: number,
  ): Delays {
    // After a late heartbeat, the other delays are outdated, because the event loop has not yet handled what happened meanwhile.
    if (lateMs > this.#healthJudge.harmlessMs) return { ...NO_DELAYS, process: lateMs };
    const roundTrips = otherVoters.map((link) => this.#roundTripOf(link, nowMs));
    const leaderAt = otherVoters.findIndex(({ peer }) => peer === this.#replica.leader());
    return {
      process: lateMs,
      disk: Math.max(this.#writeDelayMs(nowMs), this.#readProbe.delayMs(nowMs)),
      // A quorum has responded once the slowest of the `peersNeeded` fastest peers has.
      network:
        peersNeeded <= 0
          ? 0
          : (roundTrips.toSorted((a, b) => a - b)[peersNeeded - 1] ?? ENDLESS_MS),
      leaderLink: this.#replica.isLeader() ? 0 : (roundTrips[leaderAt] ?? ENDLESS_MS),
    };
  }

  #writeDelayMs(nowMs: number): number {
    const { stats, wal } = this.#replica;
    return Math.max(stats.slowLogWrites.lastMs, nowMs - (wal.writeBeganMs ?? nowMs));
  }

  /**
   * Returns `delays` without the part that the member's own load causes. Avoiding the member would not cure that part, because
   * the load would move with the leadership and the clients to the next member.
   */
  #withoutOwnLoad(delays: Delays, nowMs: number, isLoopBusy: boolean): Delays {
    // The load explains slow links if they carry many bytes, or if this member leads and the previous leader's were slow too.
    const areLinksBusy =
      this.#linkLoad.isBusy(nowMs) ||
      (this.#replica.isLeader() && this.#linkLoad.isInherited(nowMs));
    return {
      ...delays,
      // A busy event loop learns late that a read has ended, so the read counts only for the time in which the loop was idle.
      disk: Math.min(delays.disk, Math.max(this.#writeDelayMs(nowMs), this.#readProbe.idleMs)),
      ...(isLoopBusy && { process: 0 }),
      ...(areLinksBusy && { network: 0, leaderLink: 0 }),
    };
  }

  /**
   * Tells `#linkLoad` when the leader's links are slow. A leader sees that in its own network delay. A follower sees it when only
   * its round trip to the leader is slow. If the links of the next leader are slow too, the load is the likely cause.
   */
  #noteSlowLeader({ network }: Delays, nowMs: number): void {
    const { harmlessMs } = this.#healthJudge;
    const isLeader = this.#replica.isLeader();
    const leader = this.#receivedReports.get(this.#replica.leader());
    // Only an echo that came late counts. A leader that has fallen silent says nothing about the load.
    const isSlow = isLeader
      ? network > harmlessMs
      : network <= harmlessMs && leader !== undefined && lastRoundTripOf(leader) > harmlessMs;
    if (isSlow) this.#linkLoad.onSlowLeader(isLeader, nowMs);
  }

  /** Returns the round-trip time of the link. The time grows without bound while the link fails in either direction. */
  #roundTripOf(link: Link, nowMs: number): number {
    const received = this.#receivedReports.get(link.peer);
    if (received === undefined || received.report.echoMs === 0) return ENDLESS_MS;
    const overdueMs = nowMs - received.report.echoMs - ECHO_INTERVALS * this.#intervalMs;
    return Math.max(lastRoundTripOf(received), overdueMs);
  }

  /**
   * Returns the health of those `otherVoters` that this member can compare itself with. A peer counts as silent if its last
   * report is an election timeout older than the newest report of any of them.
   * - A peer that is not silent counts with its last report. So if all peers stop reporting at once, they all still count,
   *   because this member is probably the one that is cut off.
   * - A silent peer that another peer names as its leader counts as `UNHEARD_LEADER`.
   * - Any other silent peer is left out.
   */
  #healthOf(otherVoters: readonly Link[]): PeerHealth[] {
    const newestMs = Math.max(
      ...otherVoters.map(({ peer }) => this.#receivedReports.get(peer)?.atMs ?? 0),
    );
    const recentReport = (peer: MemberId): ReceivedReport | null => {
      const received = this.#receivedReports.get(peer);
      return received !== undefined && newestMs - received.atMs < this.#replica.config.electionMs
        ? received
        : null;
    };
    const isNamedAsLeader = (id: MemberId): boolean =>
      otherVoters.some(({ peer }) => recentReport(peer)?.report.leader === id);
    return otherVoters.flatMap(
      ({ peer }) => recentReport(peer) ?? (isNamedAsLeader(peer) ? UNHEARD_LEADER : []),
    );
  }

  /**
   * Returns the voters that could keep the cluster running without this member. A voter that is behind is included, because it
   * still votes, and this member may be the reason why it is behind.
   */
  #usableVoters(otherVoters: readonly Link[]): Link[] {
    const { machine } = this.#replica;
    return otherVoters.filter(
      ({ peer, isGone }) =>
        !isGone && !machine.alarms.isCorrupt(peer) && MEMBER_STATES[this.#states().of(peer)].votes,
    );
  }

  /**
   * Times the disk with an empty write to the WAL. Otherwise an idle member would keep judging its disk by its last slow write.
   */
  #probeWrites(): void {
    const { wal } = this.#replica;
    if (wal.writeBeganMs === null && wal.queued === 0 && !wal.full) wal.append([], null, () => {});
  }

  #setImpairment(impairment: Impairment | null, own: Delays): void {
    if (impairment === this.#impairment) return;
    this.#impairment = impairment;
    const { logger } = this.#replica;
    if (impairment === null) return logger.info({}, "this member is no longer impaired");
    const fields = { cause: impairment, delayMs: Math.round(own[impairment]) };
    logger.warn(fields, describeImpairment(impairment));
  }

  #measureTraffic(links: readonly Link[], nowMs: number): void {
    if (nowMs - this.#trafficMeasuredAtMs < this.#dueAfterMs) return;
    this.#trafficMeasuredAtMs = nowMs;
    const { peerBytesReceived } = this.#replica.stats;
    const bytesOf = ({ peer, bytesSent }: Link): [MemberId, number] => [
      peer,
      bytesSent + (peerBytesReceived.get(peer) ?? 0),
    ];
    this.#linkLoad.onTraffic(new Map(links.map(bytesOf)), nowMs);
  }

  /**
   * Sends the reports that are due. A separate message costs both sides a wake-up, so a report to or from the leader first waits
   * for a Raft message that can carry it.
   */
  #sendReports(links: readonly Link[], nowMs: number): void {
    const replica = this.#replica;
    for (const link of links) {
      const hasRaftTraffic = replica.isLeader() || link.peer === replica.leader();
      // A Raft message can carry the report after `#dueAfterMs` (see `reportFor`). Waiting longer here lets that happen first.
      const afterMs = hasRaftTraffic
        ? this.#intervalMs + replica.config.heartbeatMs / 4
        : this.#dueAfterMs;
      const health = link.isActive ? this.#takeReport(link.peer, nowMs, afterMs) : null;
      if (health !== null) link.sendNews(encodePeerMessages(peerMessages({ health })));
    }
  }

  /**
   * Returns a report for the peer, and notes it as sent. Returns null if the peer got a report less than `afterMs` ago, or if
   * nothing has been measured yet.
   */
  #takeReport(peer: MemberId, nowMs: number, afterMs: number): HealthReport | null {
    const current = this.#recentDelays.at(-1)?.delays;
    if (current === undefined || nowMs - (this.#reportSentAtMs.get(peer) ?? NEVER) < afterMs)
      return null;
    this.#reportSentAtMs.set(peer, nowMs);
    const longestRecentMs = (cause: Impairment): number => {
      let ms = current[cause];
      // An earlier `ENDLESS_MS` is skipped. It means that a peer or the leader was unknown then, not that the network was slow.
      for (const { delays } of this.#recentDelays)
        if (delays[cause] < ENDLESS_MS) ms = Math.max(ms, delays[cause]);
      return Math.ceil(Math.min(ENDLESS_MS, ms));
    };
    const received = this.#receivedReports.get(peer);
    return {
      processMs: longestRecentMs("process"),
      diskMs: longestRecentMs("disk"),
      networkMs: longestRecentMs("network"),
      leaderLinkMs: longestRecentMs("leaderLink"),
      isImpaired: this.#healthJudge.impairment !== null,
      leader: this.#replica.leader(),
      state: this.#states().own,
      takesTokenFacts: true,
      applyLagMs: Math.ceil(this.#replica.loop.applyLagMs(nowMs)),
      sentMs: Math.ceil(nowMs),
      echoMs: received?.report.sentMs ?? 0,
      heldMs: Math.round(nowMs - (received?.atMs ?? nowMs)),
    };
  }

  async #maybeTransfer(nowMs: number): Promise<void> {
    if (nowMs < this.#transferAtMs) return;
    const { electionMs } = this.#replica.config;
    this.#transferAtMs = nowMs + TRANSFER_PAUSE_ELECTIONS * electionMs;
    // If the transfer takes an election timeout, try to force it.
    const timer = setTimeout(() => this.#maybeForceTransfer(), electionMs);
    const wasTried = await transferLeadershipAway(this.#replica, this.#states());
    // The pause applies only after an attempt.
    if (!wasTried) this.#transferAtMs = nowMs;
    clearTimeout(timer);
  }

  /**
   * Asks the target of an unfinished leadership transfer to campaign without the entries that it lacks, because a slow link can
   * take many seconds to deliver them. If that drops entries that followers had proposed, the followers propose them again. If
   * another voter has received more entries, the target loses, and an ordinary election follows.
   */
  #maybeForceTransfer(): void {
    const { identity, logger, peers } = this.#replica;
    const { transferTarget: to, term } = this.#replica.raftStatus();
    if (to === null || this.#impairment !== "network") return;
    logger.info({ to }, "asking a peer to take over leadership before it has all entries");
    // If the call fails, the transfer goes on as before.
    peers.ask(to, Peer.takeOver, { handshake: makeHandshake(identity, to), term }).catch(() => {});
  }
}

/**
 * Returns the round-trip time that a peer's last report shows, or 0 if it echoes nothing. `echoMs` is when this member sent the
 * echoed report, and `heldMs` is how long the peer had that report before it sent its own.
 */
function lastRoundTripOf({ report: { echoMs, heldMs }, atMs }: ReceivedReport): number {
  return echoMs === 0 ? 0 : Math.max(0, atMs - echoMs - heldMs);
}
