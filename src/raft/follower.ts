/** A follower accepts the leader's log, and forwards proposals and reads to the leader. */
import type { Core, FollowerRole, Proposal, StepOutcome } from "./core.ts";
import { reachesLeader } from "./core.ts";
import { resendPreVotes, campaign } from "./election.ts";
import type { AppendMessage, HeartbeatMessage, SnapshotMessage } from "./message.ts";
import { requestReadIndex } from "./read-index.ts";
import { isSuspended } from "./suspension.ts";
import type { Index } from "./types.ts";
import { NO_INDEX, NO_TERM } from "./types.ts";
import type { MemberId } from "./types.ts";

/** One tick of a follower or a candidate. */
export function tickElection(core: Core): void {
  core.electionElapsed++;
  if (core.electionElapsed < core.electionTimeout || !core.promotable) {
    resendPreVotes(core);
    return;
  }
  core.electionElapsed = 0;
  campaign(core, "election");
}

/** Handles the leader's entries. A `quiet` message has none, and gets a reply only if it is rejected. */
export function onAppend(core: Core, message: AppendMessage): void {
  const { log } = core;
  const { previousIndex, entries, from, quiet } = message;
  // The message begins before this member's commit index, so it is outdated. Committed entries match the log of every later
  // leader, so they can be acknowledged without a comparison.
  if (previousIndex < log.committed) {
    if (!quiet) acknowledge(core, from, log.committed);
    return;
  }
  if (log.matches(previousIndex, message.previousTerm)) {
    const last = log.merge(previousIndex, entries);
    log.commitTo(Math.min(message.commit, last) as Index);
    if (!quiet) acknowledge(core, from, last);
    return;
  }
  // The logs differ at `previousIndex`. The hint tells the leader the last entry at which they may still agree.
  const hint = log.findConflict(Math.min(previousIndex, log.last) as Index, message.previousTerm);
  core.sendAfterSync.push({
    kind: "appendReply",
    from: core.id,
    to: from,
    term: core.term,
    index: previousIndex,
    rejected: true,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

export function onHeartbeat(core: Core, message: HeartbeatMessage): void {
  // A suspended member runs on an empty or older disk, and may lack entries that it has acknowledged. A leader that does not know
  // that yet still relies on them. So a suspended member accepts the commit index only if its own entry at that index is from the
  // leader's term, which proves that its log matches the leader's up to there.
  if (!isSuspended(core, core.id) || core.log.matches(message.commit, core.term))
    core.log.commitTo(message.commit);
  // The reply echoes the heartbeat's context, which confirms the leader's reads up to that number. All heartbeats since the last
  // Ready get one reply. It has the highest context, since the network may reorder heartbeats.
  const isReplyPending = core.heartbeatFrom === message.from;
  core.heartbeatContext = isReplyPending
    ? Math.max(core.heartbeatContext, message.context)
    : message.context;
  core.heartbeatFrom = message.from;
  core.dirty = true;
}

/**
 * Handles the offer of a snapshot, whose data is already durable beside the store. The snapshot is installed with the next Ready,
 * or not at all.
 */
export function onSnapshot(core: Core, message: SnapshotMessage): void {
  const { log } = core;
  const { position, from } = message;
  if (position.index <= log.committed) return acknowledge(core, from, log.committed);
  if (log.matches(position.index, position.term)) {
    // The log already contains this entry: commit up to it, and keep the entries after it.
    log.commitTo(position.index);
    return acknowledge(core, from, position.index);
  }
  log.restore(position);
  // The snapshot may be older than this member's addition, which then follows as an entry.
  core.setMembership(position.index, position.membership);
  core.config.logger.info({ term: core.term, index: position.index }, "accepted a snapshot");
  acknowledge(core, from, position.index);
}

/**
 * Forwards proposals of this member's own clients to the leader. They are sent once: a repeated proposal could be applied twice.
 */
export function forward(core: Core, role: FollowerRole, entries: readonly Proposal[]): StepOutcome {
  if (!reachesLeader(role)) return "noLeader";
  for (const entry of entries) role.proposalsToForward.push(entry);
  core.dirty = true;
  return "done";
}

/** Sends the leader the reads and proposals that have gathered since the last Ready. */
export function flushFollower(core: Core, role: FollowerRole): void {
  requestReadIndex(core, role);
  if (role.proposalsToForward.length === 0) return;
  const { id: from, term } = core;
  core.send.push({
    kind: "propose",
    from,
    to: role.leader,
    term,
    entries: role.proposalsToForward,
  });
  role.proposalsToForward = [];
}

/** Acknowledges all entries up to `index`. The acknowledgements of a cycle are merged into one, with the highest index. */
export function acknowledge(core: Core, to: MemberId, index: Index): void {
  const { sendAfterSync, id: from, term } = core;
  const lastQueued = sendAfterSync.at(-1);
  let highest = index;
  if (lastQueued?.kind === "appendReply" && !lastQueued.rejected) {
    if (lastQueued.to === to && lastQueued.term === term) {
      sendAfterSync.pop();
      if (lastQueued.index > highest) highest = lastQueued.index;
    }
  }
  sendAfterSync.push({
    kind: "appendReply",
    from,
    to,
    term,
    index: highest,
    rejected: false,
    hintIndex: NO_INDEX,
    hintTerm: NO_TERM,
  });
}
