/**
 * Builds this member's standing, which is what it reports about itself in each handshake. Peers use the standing to detect that
 * the member has forgotten data, because it runs on an empty disk or on an older copy.
 *
 * The standing has:
 * - The member's runs. A run is settled if what peers saw in it no longer counts against the member.
 * - The history of its log: the terms that wrote the log, each with a random ID that its leader chose (history.ts).
 * - The history of the last leader that it has followed, which may reach further than its own log. Only this one is on disk.
 * - Whether it is suspended. A suspended member does not count toward a majority, so its vote matters only if all voters agree.
 *   The suspension ends, and the member is reinstated, once it has applied an entry that the leader names.
 */
import { isDeepStrictEqual } from "node:util";
import { SUSPENDED } from "../../../src/api/boot.ts";
import type { Sighting, Standing } from "../../../src/api/gen/peer.ts";
import type { RaftStatus } from "../../../src/raft/status.ts";
import { type Index, NO_MEMBER } from "../../../src/raft/types.ts";
import type { Replica } from "../consensus/replica.ts";
import { randomId } from "../../base/runtime/random.ts";
import { buildHistory, completeHistory, type History } from "./history.ts";
import type { DiskAtStart, RunRecords } from "./run-records.ts";

export class OwnStanding {
  readonly #replica: Replica;
  /** Saves the runs, the suspension, and the leader's history on disk. */
  readonly #runRecords: RunRecords;
  /** Tells this process from other leaders of the same term. A process leads a term at most once, so one ID serves for all. */
  readonly #leadershipId = randomId();
  /** The history of this member's own log. */
  #history: History;
  /** The last leader that `update` saw. Its history is still needed, since its entries may have arrived after that update. */
  #lastLeader: bigint = NO_MEMBER;
  /** The newest term that is known to be on disk. Only this term is reported, so that a crash cannot look like forgetting. */
  #durableTerm: number;
  /** A random ID of the current suspension, or 0 without one. It lets the member ignore reports about an earlier suspension. */
  #suspensionId = 0n;
  /**
   * The runs in which peers have seen data that this member has forgotten. These runs are settled when the member is reinstated.
   */
  readonly #forgottenRuns = new Set<bigint>();
  /** Once this entry is applied, the suspension ends. */
  #reinstatementIndex: number | null = null;
  #hasServed = false;

  /** `onDisk` is what the member read from its disk when it started. */
  constructor(replica: Replica, runRecords: RunRecords, onDisk: DiskAtStart) {
    this.#replica = replica;
    this.#runRecords = runRecords;
    this.#history = onDisk.seen.history;
    this.#durableTerm = onDisk.term;
    // A suspension outlasts a restart.
    if (runRecords.isSuspended) this.suspend(null);
  }

  get isSuspended(): boolean {
    return this.#suspensionId !== 0n;
  }

  /** Whether this process has been part of a quorum that commits. */
  get hasServed(): boolean {
    return this.#hasServed && !this.isSuspended;
  }

  /**
   * Returns this member's standing; see `Standing` in peer.proto for its fields. `isVerified` says whether it takes part in Raft.
   *
   * Without fsync, the standing has only the term at startup and no applied index. Otherwise, a power cut could erase what the
   * members have reported, and all of them would seem to have forgotten data.
   */
  describe(isVerified: boolean): Standing {
    const { config, identity, loop } = this.#replica;
    const { lastIndex, commit, membership, leader } = this.#replica.raftStatus();
    const { runs, settled, followed } = this.#runRecords;
    return {
      run: runs.count,
      runIds: runs.ids,
      term: this.#durableTerm,
      lastIndex,
      appliedIndex: config.fsync ? loop.applied : 0,
      admitted: isVerified,
      history: this.#history,
      commit,
      voters: membership.voters,
      suspension: this.#suspensionId,
      settled,
      followed,
      // Only a voter reports a leader. A learner never campaigns, so it keeps a leader that is gone.
      hasLeader: leader !== NO_MEMBER && membership.voters.includes(identity.memberId),
    };
  }

  /**
   * Updates the history from Raft's status, and saves the current leader's history. `historyOf` returns the last history that a
   * peer has sent.
   */
  update(historyOf: (peer: bigint) => History): void {
    const status = this.#replica.raftStatus();
    const { leader, term, commit } = status;
    this.#extendHistory(status, historyOf);
    if (leader === NO_MEMBER) return;
    const hasCommittedInTerm = this.#replica.loop.termAt(commit) === term;
    this.#hasServed ||= hasCommittedInTerm && !this.isSuspended;
    this.#maybeSaveLeaderHistory(status, hasCommittedInTerm, historyOf);
  }

  #maybeSaveLeaderHistory(
    { role, leader, term, membership }: RaftStatus,
    hasCommittedInTerm: boolean,
    historyOf: (peer: bigint) => History,
  ): void {
    // Two IDs for one term look like two diverged logs. A sole voter could cause that by itself: if it crashes before its term is
    // on disk, it leads the same term again with a new ID. So it saves the history only once it has committed in the term, which
    // shows that the term is on disk. Without learners it saves nothing, since it has no peers.
    const isSoleVoter = role === "leader" && membership.voters.length === 1;
    if (isSoleVoter && (!hasCommittedInTerm || membership.learners.length === 0)) return;
    // Save a history that has the current term. Until this member's log has an entry of that term, only the leader's has it.
    const withCurrentTerm = [this.#history, historyOf(leader)].find(
      (history) => history.at(-1)?.term === term,
    );
    this.#runRecords.saveLeaderHistory(withCurrentTerm ?? this.#history);
  }

  /** Brings the history up to the end of the log. */
  #extendHistory(
    { role, leader, term, lastIndex }: RaftStatus,
    historyOf: (peer: bigint) => History,
  ): void {
    const { loop } = this.#replica;
    const previousLeader = this.#lastLeader;
    if (leader !== NO_MEMBER) this.#lastLeader = leader;
    const last = this.#history.at(-1);
    const reachesEndOfLog = last?.term === loop.termAt(lastIndex) && last.start <= lastIndex;
    // If the last ID is unknown (0), the history is rebuilt anyway, because a peer may have sent the real ID by now.
    if (reachesEndOfLog && last.id !== 0n) return;
    // The log shows which terms wrote it, but not their IDs. Those come from the history so far, and from the current and the
    // previous leader. `buildHistory` also corrects `start` from the log.
    const ownLeadership = [{ term, start: lastIndex, id: this.#leadershipId }];
    const log = { lastIndex, termAt: (index: number) => loop.termAt(index as Index) };
    const history = buildHistory(log, [
      this.#history,
      role === "leader" ? ownLeadership : historyOf(leader),
      historyOf(previousLeader),
    ]);
    if (!isDeepStrictEqual(history, this.#history)) this.#history = history;
  }

  /** Fills in the IDs that this member's history lacks from a peer's history. */
  learnFrom(history: History): void {
    this.#history = completeHistory(this.#history, history);
  }

  /** Suspends this member, and returns whether the suspension is new. `sighting` is the peer's record that caused it, if any. */
  suspend(sighting: Sighting | null): boolean {
    const { identity, logger, loop } = this.#replica;
    this.#runRecords.suspend(sighting?.run ?? 0);
    if (sighting !== null) this.#forgottenRuns.add(sighting.runId);
    if (this.isSuspended) return false;
    this.#suspensionId = randomId();
    loop.setSuspended(identity.memberId, true);
    logger.warn({ reason: SUSPENDED }, "suspended the vote of this member");
    return true;
  }

  /**
   * Called when a leader names the entry that ends the suspension with the ID `suspension`. The leader appended the entry `index`
   * after that suspension began, and every voter has it.
   */
  onReinstatement(suspension: bigint, index: number): void {
    if (this.isSuspended && suspension === this.#suspensionId) this.#reinstatementIndex ??= index;
  }

  tick(): void {
    const { config, loop } = this.#replica;
    const { term } = loop.softState;
    if (config.fsync && term > this.#durableTerm)
      void loop.saved().then(() => (this.#durableTerm = term));
    if (this.isSuspended) this.#maybeReinstate();
  }

  /** Ends the suspension once the entry that the leader has named is applied and in the WAL. */
  #maybeReinstate(): void {
    const { identity, links, logger, loop } = this.#replica;
    // If this member is the leader itself, its own Raft state names the entry.
    const index = (this.#reinstatementIndex ??= loop.reinstatementOf(identity.memberId));
    if (index === null || Math.min(loop.applied, this.#replica.wal.lastIndex()) < index) return;
    const isSaved = this.#runRecords.reinstate();
    if (!isSaved) return; // the disk is full, and the next tick tries again
    for (const runId of this.#forgottenRuns) this.#runRecords.settleRun(runId);
    this.#forgottenRuns.clear();
    this.#suspensionId = 0n;
    this.#reinstatementIndex = null;
    loop.setSuspended(identity.memberId, false);
    logger.info({ index }, "this member has caught up, and votes again");
    links.announce();
  }
}
