/**
 * Protects the cluster from members that have forgotten data, because they run on an empty disk or on an older copy. Decides
 * which peers' Raft messages this member takes ("hears"), and which members are suspended. The vote of a suspended member counts
 * only if all voters agree, until the member has caught up and is reinstated.
 *
 * Peers exchange handshakes when they connect, and then every second. Both reach the same verdict, because a handshake carries
 * the sender's standing, and its sighting of the receiver (`forgotten.ts`).
 *
 * The verdict can find two things, and `disk-identity-rules.ts` decides what they mean for this member:
 *
 * - A member is accused if its disk lacks something that a sighting shows.
 * - Two members stay apart if they may have different histories, that is, different entries under the same term and index.
 *
 * A starting member first waits for its peers, and is then verified: it may exchange Raft messages. It is kept out instead while
 * its history conflicts with that of the cluster.
 *
 * When a peer opens a stream, `rpc/peers/peer-service.ts` calls these methods in turn:
 *
 * 1. `onHandshake` judges the peer's handshake, and updates this member's state.
 * 2. `meet` says whether to reject the stream, because of something that is wrong with the peer.
 * 3. `hears` says whether messages that arrive on the stream may go to Raft now. It repeats the check of `meet` if necessary, and
 *    adds that of `accepts`, which also depends on this member's own state.
 */
import { OTHER_HISTORY, SUSPENDED } from "../../../src/api/boot.ts";
import type { Handshake, Sighting, Standing } from "../../../src/api/gen/peer.ts";
import type { Contradiction } from "../../../src/raft/contradiction.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Replica } from "../consensus/replica.ts";
import { describePeer } from "../peer/calls.ts";
import type { PeerDialer } from "../peer/dialer.ts";
import type { Evidence } from "../peer/handshake.ts";
import {
  type DiskIdentityEffect,
  type DiskIdentityInput,
  type DiskIdentityState,
  hasMetPeers,
  stepDiskIdentity,
} from "./disk-identity-rules.ts";
import {
  duplicateMemberError,
  hasForgotten,
  isAccused,
  judge,
  runIdOf,
  type Verdict,
} from "./forgotten.ts";
import { KnownPeer, RUNNING_MS } from "./known-peer.ts";
import { OwnStanding } from "./own-standing.ts";
import { type DiskAtStart, RunRecords } from "./run-records.ts";

/**
 * A member's ID is contested while a peer is connected to another process with that ID. The member exits if that lasts this
 * long. Late packets of the member's own earlier run stop sooner.
 */
const CONTESTED_MS_MAX = 10_000;
/** The time limit for asking a peer for its member list. */
const DESCRIBE_MS = 2_000;

export class DiskIdentity {
  readonly #replica: Replica;
  readonly #dial: PeerDialer;
  readonly #onFatal: (error: unknown) => void;
  readonly #runRecords: RunRecords;
  readonly #own: OwnStanding;
  readonly #peers = new Map<bigint, KnownPeer>();
  /** This member has never heard of a leader. It is either new, or has lost its whole disk. */
  #isBlank: boolean;
  #state: DiskIdentityState = { kind: "meetingPeers" };
  #startedAtMs: number | null = null;

  constructor(
    replica: Replica,
    diskAtStart: DiskAtStart,
    dial: PeerDialer,
    onFatal: (error: unknown) => void,
  ) {
    this.#replica = replica;
    this.#dial = dial;
    this.#onFatal = onFatal;
    this.#runRecords = new RunRecords(replica, diskAtStart);
    this.#own = new OwnStanding(replica, this.#runRecords, diskAtStart);
    this.#isBlank = diskAtStart.isBlank;
    this.#updateOwnStanding();
  }

  /** While this is false, the member sends and receives no Raft messages. */
  get isVerified(): boolean {
    return this.#state.kind === "verified" && !this.#runRecords.isSuspensionUnsaved;
  }

  get isSuspended(): boolean {
    return this.#own.isSuspended;
  }

  /** Whether this member is excluded from Raft because its history conflicts with that of the cluster. */
  get isKeptOut(): boolean {
    return this.#state.kind === "keptOut";
  }

  /** Why this member must not hand out its data, to clients or to peers; null if it may. */
  get problem(): string | null {
    if (this.isKeptOut) return OTHER_HISTORY;
    return this.isSuspended ? SUSPENDED : null;
  }

  /** Whether the peer has another history, or may have. */
  isApart(id: bigint): boolean {
    return this.#peer(id).conflictingHandshake !== null;
  }

  /**
   * Returns the disk identity fields of a handshake for the peer `id`. `running` says that the sighted run of the peer is still
   * connected. `reinstatement` tells a suspended peer which index it must apply to end its suspension.
   */
  evidenceFor(id: MemberId): Evidence {
    const { isRunning, runId, suspension } = this.#peer(id);
    const sighting = this.#runRecords.sightingOf(id);
    const isPeerSuspended = suspension !== 0n;
    const index = isPeerSuspended ? this.#replica.loop.reinstatementOf(id) : null;
    return {
      standing: this.#standing(),
      sighting,
      running: isRunning && runId === sighting?.runId,
      reinstatement: index === null ? null : { suspension, index },
    };
  }

  /** Called with each handshake from a member of this cluster, whether it arrives on the peer's stream or as an answer. */
  onHandshake(theirs: Handshake): void {
    const { from, standing, sighting, reinstatement, peerUrls } = theirs;
    const peer = this.#peer(from);
    // The handshake is from a second process with the ID of a running peer. `meet` rejects it.
    if (peer.isDuplicatedBy(standing)) return;
    const verdict = this.#judge(theirs);
    if (verdict?.isAccused === true && sighting !== null)
      this.#onAccusation(theirs, sighting, verdict);
    // Handling an accusation changes this member's standing, so the handshake is judged again.
    this.#setApart(theirs, verdict?.isAccused === true ? this.#judge(theirs) : verdict);
    // Nothing else that the peer says about this member counts if their histories are known to differ.
    if (verdict?.kinship === "different") return;
    // A peer without a sighting may still know from its member list that this member has run before.
    if (sighting === null)
      this.#maybeAskForMembers(peer, this.#replica.machine.members.get(from)?.peerUrls ?? peerUrls);
    if (reinstatement !== null)
      this.#own.onReinstatement(reinstatement.suspension, reinstatement.index);
    this.#checkContested(peer, theirs);
  }

  /**
   * Called with the answer to a handshake. A member of another cluster answers with a rejection that has no standing. Such an
   * answer is not judged.
   */
  onAnswer(id: MemberId, answer: Handshake): void {
    const canBeJudged = answer.refusal === "" || answer.standing !== null;
    if (canBeJudged) this.onHandshake(answer);
    this.onTried(id);
  }

  /** Called when the peer has answered a handshake, or could not be reached. */
  onTried(id: MemberId): void {
    this.#peer(id).isTried = true;
    this.#maybeMarkVerified();
  }

  /** Returns why this member rejects the peer that sent `theirs` on `stream`, or an empty string if it accepts the peer. */
  meet(theirs: Handshake, stream: object): string {
    const refusal = this.#refusalOf(theirs);
    // A peer that is not verified yet is not recorded.
    if (refusal === "" && theirs.standing?.admitted === true) this.#hear(theirs, stream);
    return refusal;
  }

  /** Whether the messages that follow the handshake `theirs` on `stream` may be passed to Raft. */
  hears(theirs: Handshake, stream: object): boolean {
    if (!this.accepts(theirs)) return false;
    if (this.#peer(theirs.from).acceptedHandshake === theirs) return true;
    // The peer was verified after its handshake, or another stream has taken the place of this one.
    if (this.#refusalOf(theirs) !== "") return false;
    this.#hear(theirs, stream);
    return true;
  }

  /** Whether this member is in a state to take messages or a snapshot from that peer. Unlike `hears`, it records no sighting. */
  accepts({ from }: Handshake): boolean {
    const { conflictingHandshake, memberListRequest } = this.#peer(from);
    // A blank member waits for the peer's member list, which may show that the member must be suspended.
    const awaitsMemberList = this.#isBlank && memberListRequest === "pending";
    return this.isVerified && conflictingHandshake === null && !awaitsMemberList;
  }

  onStreamClosed(id: bigint, stream: object): void {
    const peer = this.#peer(id);
    if (peer.stream === stream) peer.stream = null;
  }

  /**
   * Called when Raft has dropped a message of the peer. An "impossible" message, such as a malformed one, is only logged. The
   * other kinds show that this member has lost entries, or has another history than the leader.
   */
  onContradiction(peer: MemberId, contradiction: Contradiction): void {
    if (contradiction !== "impossible") this.#step({ kind: "contradiction", found: contradiction });
    else
      this.#replica.logger.warn({ peer }, "dropped a message that contradicts this member's log");
  }

  /** Called once the links are open. */
  start(): void {
    this.#startedAtMs = performance.now();
    this.#maybeMarkVerified();
  }

  /** Called when the member learns of a leader. From then on the member may publish its client URLs, so it is no longer blank. */
  onLeader(leader: MemberId): void {
    this.#isBlank = false;
    this.#updateOwnStanding();
    // Followers compare the new leadership with their histories before they get its first entry.
    if (leader === this.#replica.identity.memberId) this.#replica.links.announce();
  }

  /** Resolves once everything that was seen is saved. */
  async stop(): Promise<void> {
    await this.#runRecords.close();
  }

  /** Rechecks the peers, and does the work that waits for time or for Raft's progress. Called at each heartbeat. */
  tick(nowMs: number): void {
    for (const [id, peer] of this.#peers) {
      // This member's ID is no longer contested once the peer has stopped reporting another process with that ID.
      const msSinceContested = nowMs - (peer.contested?.lastMs ?? nowMs);
      if (msSinceContested > RUNNING_MS) peer.contested = null;
      // This member's standing may have changed, so the handshake that set the peer apart is judged again.
      if (peer.conflictingHandshake !== null)
        this.#setApart(peer.conflictingHandshake, this.#judge(peer.conflictingHandshake));
      this.#maybeAnnounceReinstatement(id, peer);
    }
    this.#maybeMarkVerified();
    this.#updateOwnStanding();
    this.#own.tick();
    this.#runRecords.tick(nowMs);
  }

  /** If this member leads and the peer's suspension may end, sends handshakes that say so, once for each suspension. */
  #maybeAnnounceReinstatement(id: bigint, peer: KnownPeer): void {
    const { links, loop } = this.#replica;
    const isAnnounced = peer.lastEndedSuspension === peer.suspension;
    if (isAnnounced || loop.reinstatementOf(id as MemberId) === null) return;
    peer.lastEndedSuspension = peer.suspension;
    links.announce();
  }

  #peer(id: bigint): KnownPeer {
    return this.#peers.getOrInsertComputed(id, () => new KnownPeer());
  }

  /** Brings this member's standing up to date. For that, `OwnStanding` needs the history that each peer has last sent. */
  #updateOwnStanding(): void {
    this.#own.update((id) => this.#peers.get(id)?.acceptedHandshake?.standing?.history ?? []);
  }

  #standing(): Standing {
    this.#updateOwnStanding();
    return this.#own.describe(this.#state.kind === "verified");
  }

  /** Returns the verdict on a handshake, or null if it has no standing. */
  #judge({ from, standing, sighting }: Handshake): Verdict | null {
    if (standing === null) return null;
    // Each member's standing is paired with what the other one has seen of it.
    const seenOfPeer = this.#runRecords.sightingOf(from);
    return judge({ standing: this.#standing(), seen: sighting }, { standing, seen: seenOfPeer });
  }

  #step(input: DiskIdentityInput): void {
    const { state, effects } = stepDiskIdentity(this.#state, input);
    this.#state = state;
    for (const effect of effects) this.#carryOut(effect);
  }

  #carryOut(effect: DiskIdentityEffect): void {
    const { links, logger } = this.#replica;
    switch (effect.kind) {
      case "announce":
        return links.announce();
      case "reportKeptOut":
        return logger.error({ reason: OTHER_HISTORY }, "this member is kept out of the cluster");
      case "suspend":
        return this.#suspend(effect.seen);
      case "settle":
        // Dismisses an accusation: sightings of that run no longer count against this member.
        return this.#runRecords.settleRun(effect.runId);
    }
  }

  #onAccusation(theirs: Handshake, seen: Sighting, { kinship }: Verdict): void {
    const own = this.#standing();
    const self = this.#replica.identity.memberId;
    const { knowsThisRun } = this.#peer(theirs.from);
    const { hasServed } = this.#own;
    this.#step({ kind: "accusation", own, theirs, seen, kinship, self, hasServed, knowsThisRun });
  }

  #suspend(seen: Sighting | null): void {
    if (this.#own.suspend(seen)) this.#replica.links.announce();
  }

  /** Records whether the peer must stay apart. If it must, or had to until now, checks again whether this member is kept out. */
  #setApart(theirs: Handshake, verdict: Verdict | null): void {
    const peer = this.#peer(theirs.from);
    if (verdict?.areApart !== true && peer.conflictingHandshake === null) return;
    peer.conflictingHandshake = verdict?.areApart === true ? theirs : null;
    this.#step({
      kind: "histories",
      own: this.#standing(),
      apart: [...this.#peers.values()].flatMap((each) => each.conflictingHandshake ?? []),
      isRemoved: (id) => this.#replica.machine.members.isRemoved(id),
    });
  }

  /** Notes whether the peer is connected to another run of this member, and ends this process if that lasts too long. */
  #checkContested(peer: KnownPeer, { sighting, running: isSightedRunAlive }: Handshake): void {
    const isThisRun = sighting?.runId === (this.#runRecords.runs.ids.at(-1) ?? 0n);
    peer.knowsThisRun ||= isThisRun;
    const nowMs = performance.now();
    const firstMs = peer.contested?.firstMs ?? nowMs;
    peer.contested = isSightedRunAlive && !isThisRun ? { firstMs, lastMs: nowMs } : null;
    if (peer.contested !== null && nowMs - firstMs > CONTESTED_MS_MAX)
      this.#onFatal(duplicateMemberError(this.#replica.identity.memberId));
  }

  /** Returns why this member rejects the handshake, or an empty string if it accepts the handshake. */
  #refusalOf({ from, standing }: Handshake): string {
    if (standing === null) return "";
    const peer = this.#peer(from);
    const name = `member ${from.toString(16)}`;
    if (peer.isDuplicatedBy(standing)) return duplicateMemberError(from).message;
    if (peer.conflictingHandshake !== null)
      return `${name} has another history than member ${this.#replica.identity.memberId.toString(16)}`;
    const seen = this.#runRecords.sightingOf(from);
    // A peer that has forgotten data is accepted only once it reports its suspension. A delayed handshake from before a known
    // suspension is rejected for the same reason.
    const mustBeSuspended = isAccused({ standing, seen }) || peer.isSuspendedInRunOf(standing);
    const reportsSuspension = standing.suspension !== 0n;
    return mustBeSuspended && !reportsSuspension
      ? `${name} has run with data that its disk lacks, or the network has delayed this connection`
      : "";
  }

  /**
   * Starts to hear the peer on `stream`, and records a sighting of it. The sighting of a suspended peer is not updated, so that
   * the peer can still return with the disk that it used last.
   */
  #hear(theirs: Handshake, stream: object): void {
    const { loop } = this.#replica;
    const from = theirs.from as MemberId;
    const peer = this.#peer(from);
    const { suspension: previousSuspension, runId: previousRunId } = peer;
    // `peer.suspension` and `peer.runId` are read from `peer.acceptedHandshake`, so they change with it.
    peer.acceptedHandshake = theirs;
    peer.stream = stream;
    peer.acceptedAtMs = performance.now();
    const isSuspended = peer.suspension !== 0n;
    if (peer.suspension !== previousSuspension) {
      // Marking a peer as suspended makes the leader forget the peer's progress. If a suspension ends with a new run, that run
      // may have another disk, so the progress must be forgotten then too. The peer is therefore marked and unmarked at once.
      const mustForgetProgress = isSuspended || peer.runId !== previousRunId;
      if (mustForgetProgress) loop.setSuspended(from, true);
      if (!isSuspended) loop.setSuspended(from, false);
    }
    const { standing } = theirs;
    if (standing === null || isSuspended) return;
    this.#own.learnFrom(standing.history);
    this.#recordSighting(from, standing);
  }

  #recordSighting(from: MemberId, standing: Standing): void {
    const { run, term, appliedIndex } = standing;
    const seen = this.#runRecords.sightingOf(from);
    // The sighting keeps the highest applied index, unless the earlier sighting shows data that the peer's disk no longer has.
    const index = Math.max(appliedIndex, hasForgotten(standing, seen) ? 0 : (seen?.index ?? 0));
    this.#runRecords.recordSighting(from, { run, runId: runIdOf(standing), term, index });
  }

  /**
   * Ends the wait for the peers once each has answered or has proved unreachable, or after an election timeout. The wait
   * continues while this member's ID is contested.
   */
  #maybeMarkVerified(): void {
    if (hasMetPeers(this.#state) || this.#startedAtMs === null) return;
    if ([...this.#peers.values()].some(({ contested }) => contested !== null)) return;
    const { config, links } = this.#replica;
    const peers = links.all().map(({ peer }) => this.#peer(peer));
    const hasWaitedLongEnough = performance.now() - this.#startedAtMs >= config.electionMs;
    const isAwaited = ({ isTried, memberListRequest }: KnownPeer): boolean =>
      !isTried || memberListRequest === "pending";
    if (!hasWaitedLongEnough && peers.some(isAwaited)) return;
    this.#step({ kind: "peersMet" });
  }

  /**
   * Asks a peer for its member list, to learn whether this blank member has run before. A peer may have lost its
   * sightings, or have none yet, but its list has the client URLs of each member that has run.
   */
  #maybeAskForMembers(peer: KnownPeer, [url]: readonly string[]): void {
    if (!this.#isBlank || peer.memberListRequest !== "no" || url === undefined) return;
    const { memberId } = this.#replica.identity;
    peer.memberListRequest = "pending";
    const askingPeer = describePeer(this.#dial, url, DESCRIBE_MS).then(
      ({ members }) =>
        members.some(({ id, clientUrls }) => id === memberId && clientUrls.length > 0),
      () => false,
    );
    void askingPeer.then((hasRunBefore) => {
      if (hasRunBefore && this.#isBlank) this.#suspend(null);
      peer.memberListRequest = "done";
      this.#maybeMarkVerified();
    });
  }
}
