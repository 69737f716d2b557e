/**
 * Handles the inputs of a leader. The handlers only record what is due, and set `core.dirty`. `flushLeader` then builds the
 * messages for all inputs together, when the caller takes the next Ready.
 *
 * The leader has a `Progress` for each follower (progress.ts), in one of three states. In "probe", it searches for the last entry
 * that both logs share (`match`). In "replicate", it sends entries without waiting. In "snapshot", it sends a snapshot instead.
 *
 * A leader that has applied its own removal (`core.removed`) accepts no proposals, but keeps leading until it has transferred
 * leadership.
 */
import { assert, assertDefined } from "../base/assert.ts";
import type { Core, LeaderRole, Proposal, StepOutcome } from "./core.ts";
import { becomeFollower, trackMembers } from "./election.ts";
import { isVoter } from "./membership.ts";
import type { AppendReply, HeartbeatReply } from "./message.ts";
import type { Progress } from "./progress.ts";
import { batchReads, confirmReads, onReadAck } from "./read-index.ts";
import { maybeCommit, sendAppends, sendHeartbeats } from "./replication.ts";
import { quorumReached } from "./suspension.ts";
import {
  abortTransfer,
  markTransferDueIfCaughtUp,
  tickTransfer,
  transferToBest,
  sendTimeoutNow,
} from "./transfer.ts";
import { EntryKind, makeEntry, NO_MEMBER, NO_TERM, plus } from "./types.ts";
import type { Entry, Index, MemberId } from "./types.ts";

export function tickLeader(core: Core, leader: LeaderRole): void {
  const { config } = core;
  core.electionElapsed++;
  core.heartbeatElapsed++;
  if (core.electionElapsed >= config.electionTicks) {
    core.electionElapsed = 0;
    if (config.checkQuorum && !runQuorumCheck(core, leader)) {
      config.logger.warn({ term: core.term }, "lost contact with the quorum, stepping down");
      becomeFollower(core, core.term, NO_MEMBER);
      return;
    }
  }
  tickTransfer(core, leader);
  if (core.heartbeatElapsed < config.heartbeatTicks) return;
  core.heartbeatElapsed = 0;
  for (const progress of leader.others) {
    if (!maySkipHeartbeat(core, leader, progress)) progress.heartbeatDue = true;
    progress.hasReplied = false;
  }
  core.dirty = true;
  // The target of a removed leader's transfer ignores the request to campaign until it has applied that removal. So the request
  // is repeated with each heartbeat.
  if (core.removed) markTransferDueIfCaughtUp(core, leader);
}

/**
 * Whether the leader may skip this heartbeat, because the follower is up to date and has exchanged messages with it in the last
 * interval. So a busy leader sends few heartbeats. An idle leader sends every other one: a heartbeat and its reply allow it to
 * skip the next one, and the silence that follows does not.
 */
function maySkipHeartbeat(core: Core, leader: LeaderRole, progress: Progress): boolean {
  const { heartbeatTicks, skipsHeartbeats = false } = core.config;
  return (
    skipsHeartbeats &&
    // Messages went both ways in the last interval.
    core.ticks - progress.sentTick <= heartbeatTicks &&
    progress.hasReplied &&
    // After a quorum check has cleared this flag, a heartbeat is needed so that the reply sets it again. The choice of a
    // transfer's target depends on the flag.
    progress.recentlyActive &&
    // The follower has the whole log.
    progress.state === "replicate" &&
    progress.match === core.log.last &&
    // No read waits for the heartbeats that confirm it.
    leader.readBatches.length === 0
  );
}

/** Returns whether a quorum was heard from since the last check, and clears `recentlyActive` for the next one. */
function runQuorumCheck(core: Core, leader: LeaderRole): boolean {
  // `quorumReached` returns the greatest value that a quorum has. The leader and each active follower get 1, and the others 0.
  const reached = quorumReached(core, leader, 1, ({ recentlyActive }) => Number(recentlyActive));
  for (const progress of leader.others) progress.recentlyActive = false;
  return reached > 0;
}

export function propose(core: Core, leader: LeaderRole, entries: readonly Proposal[]): StepOutcome {
  if (core.removed || leader.transferTarget !== NO_MEMBER) return "transferring";
  const { log, config } = core;
  let bytes = 0;
  let membershipChanges = 0;
  for (const entry of entries) {
    bytes += entry.data.length;
    if (entry.kind === EntryKind.membership) membershipChanges++;
  }
  if (membershipChanges > 0) {
    if (membershipChanges > 1 || hasMembershipPending(core, leader)) return "membershipPending";
  }
  // One proposal is always accepted. Otherwise one that is larger than the budget never would be.
  if (leader.uncommittedBytes > 0 && leader.uncommittedBytes + bytes > config.uncommittedBytesMax) {
    return "overBudget";
  }
  leader.uncommittedBytes += bytes;
  for (const { kind, data } of entries) {
    const index = plus(log.last, 1);
    if (kind === EntryKind.membership) leader.pendingMembershipIndex = index;
    log.push(makeEntry(core.term, index, kind, data));
  }
  core.dirty = true;
  return "done";
}

/**
 * Whether a change of the membership may still be unapplied. A new leader does not search its log for one, but assumes that the
 * last entry from earlier terms is one. A change also counts as applied once its membership has taken effect
 * (`membershipIndex`), even if `log.applied` has not reached it.
 */
function hasMembershipPending(core: Core, leader: LeaderRole): boolean {
  return (
    leader.pendingMembershipIndex > core.log.applied &&
    leader.pendingMembershipIndex > core.membershipIndex
  );
}

export function onAppendReply(core: Core, leader: LeaderRole, message: AppendReply): void {
  const progress = leader.progress.get(message.from);
  if (progress === undefined) return;
  const { log } = core;
  progress.recentlyActive = true;
  progress.hasReplied = true;
  core.dirty = true;
  if (message.rejected) {
    onAppendRejected(core, progress, message);
    return;
  }
  // A probed follower that is up to date acknowledges nothing new. That ends the probing as well.
  const confirmsProbe = progress.state === "probe" && message.index === progress.match;
  const hasAdvanced = progress.maybeMatch(message.index);
  if (!hasAdvanced && !confirmsProbe) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.release(message.index);
  } else {
    // The state is "snapshot". Whichever snapshot the follower has installed, entries can follow if the leader's log still has
    // the next one that the follower needs.
    const hasNextEntry = progress.match + 1 >= log.first;
    if (hasNextEntry) progress.becomeReplicate();
  }
  if (!progress.isLearner) maybeCommit(core, leader);
  if (message.from === leader.transferTarget) markTransferDueIfCaughtUp(core, leader);
}

/** Makes a probe of an earlier index due, unless the rejection is outdated. */
function onAppendRejected({ log }: Core, progress: Progress, message: AppendReply): void {
  // Each side skips its entries whose term is too high to match, so that each term needs at most one probe. For example:
  //
  //   index            1 2 3 4 5 6 7
  //   leader's term    1 1 3 3 3 3 3
  //   follower's term  1 1 2 2 2
  //
  // The follower rejects a probe of entry 7, in term 3. Its hint is its last entry whose term is at most 3: entry 5, in term 2.
  // The leader then probes its own last entry up to 5 whose term is at most 2, which is entry 2.
  const { hintIndex, hintTerm } = message;
  const guess = hintTerm === NO_TERM ? hintIndex : log.findConflict(hintIndex, hintTerm).index;
  if (!progress.maybeBackOff(message.index, guess)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  progress.appendDue = true;
}

export function onHeartbeatReply(core: Core, leader: LeaderRole, message: HeartbeatReply): void {
  const progress = leader.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentlyActive = true;
  progress.hasReplied = true;
  progress.waiting = false;
  core.dirty = true;
  // If the follower is alive but lacks entries, a probe or the appends in flight may be lost. So the leader sends another append,
  // even if it has to be empty. The reply shows what the follower has.
  if (progress.match < core.log.last || progress.state === "probe") progress.appendDue = true;
  // `context` echoes the number of the batch of reads that the heartbeat was to confirm, or is 0 if there was none.
  if (message.context > 0) onReadAck(core, leader, message);
}

/** Called when entries became durable here. Only from then on does this member count toward their quorum. */
export function onPersisted(core: Core, leader: LeaderRole): void {
  // A sole voter leads before its term and vote are on disk (see `flushLeader`). They are durable once the first entry of its
  // term (`termStart`) is.
  if (!leader.voteDurable && core.log.persisted >= leader.termStart) {
    leader.voteDurable = true;
    core.dirty = true;
  }
  maybeCommit(core, leader);
}

/** Called when the connection to `peer` broke: messages in flight are probably lost. */
export function onUnreachable(core: Core, leader: LeaderRole, peer: MemberId): void {
  const progress = leader.progress.get(peer);
  if (progress?.state !== "replicate") return;
  progress.becomeProbe();
  core.dirty = true;
}

/**
 * Called when the transfer of a snapshot to `peer` ended, whether or not it succeeded. The next probe tests the snapshot's index
 * in either case, because a failure can also mean that the follower rejected the snapshot since it already has those entries, for
 * example after a rebuild.
 */
export function onSnapshotEnded(leader: LeaderRole, peer: MemberId, fetchedIndex?: Index): void {
  const progress = leader.progress.get(peer);
  if (fetchedIndex !== undefined) progress?.becomeSnapshot(fetchedIndex);
  if (progress?.state !== "snapshot") return;
  progress.becomeProbe();
  // No append is sent until the follower replies. After a success, it acknowledges the snapshot. After a failure, its next
  // heartbeat reply starts the probe.
  progress.waiting = true;
}

/** Adapts the leader to a membership change that was just applied. */
export function onMembership(core: Core, leader: LeaderRole): void {
  trackMembers(core, leader);
  if (!isVoter(core.membership, leader.transferTarget)) abortTransfer(core, leader);
  // The new quorum may already have been reached.
  maybeCommit(core, leader);
  confirmReads(core, leader);
  if (core.removed) transferToBest(core, leader);
  core.dirty = true;
}

/**
 * Called when a Ready has handed committed entries to the caller. Those of this term no longer count toward
 * `uncommittedBytesMax`.
 */
export function onHandedOut(leader: LeaderRole, entries: readonly Entry[]): void {
  for (let at = entries.length - 1; at >= 0; at--) {
    const entry = assertDefined(entries[at], "within the batch");
    if (entry.index < leader.termStart) break;
    leader.uncommittedBytes -= entry.data.length;
  }
  assert(leader.uncommittedBytes >= 0, "no more is committed than was proposed");
}

/** The last index that all followers have; infinite without followers. */
export function leastMatch(leader: LeaderRole): number {
  let least = Infinity;
  for (const { match } of leader.others) least = Math.min(least, match);
  return least;
}

/** Builds the messages for the next Ready. Reads come first, because they need heartbeats. */
export function flushLeader(core: Core, leader: LeaderRole): void {
  batchReads(core, leader);
  // A sole voter elects itself before its term is on disk. If it sent entries now and crashed, it could later fill the same term
  // with other entries.
  if (!leader.voteDurable) return;
  sendAppends(core, leader);
  sendHeartbeats(core, leader);
  sendTimeoutNow(core, leader);
}
