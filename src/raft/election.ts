/**
 * Runs elections. Only this file changes a member's role.
 *
 * Two cases go beyond the Raft paper. A member that has applied its own removal (`core.removed`) may still be elected, because
 * the others may need its log. It then transfers leadership. A suspended member has forgotten votes or entries, so its vote
 * counts only if all voters agree.
 */
import { assert } from "../base/assert.ts";
import type { CandidateRole, Core, LeaderRole, StepOutcome } from "./core.ts";
import { makeFollower } from "./core.ts";
import { isVoter } from "./membership.ts";
import type { VoteMessage, VoteReply } from "./message.ts";
import { Progress } from "./progress.ts";
import { voteResult } from "./quorum.ts";
import { loseReads } from "./read-index.ts";
import { elects } from "./suspension.ts";
import { transferToBest } from "./transfer.ts";
import { EntryKind, makeEntry, NO_MEMBER, plus } from "./types.ts";
import type { MemberId, Term } from "./types.ts";

const NO_DATA: Uint8Array = new Uint8Array(0);

/** "transfer" if the leader has requested the campaign. For "early", see `campaignEarly`. */
type CampaignKind = "election" | "early" | "transfer";

/**
 * Follows `leader`, or NO_MEMBER while the leader is unknown. Restarts the election timeout, and clears the vote if the term is
 * new.
 */
export function becomeFollower(core: Core, term: Term, leader: MemberId): void {
  assert(leader !== core.id, "a member does not follow itself");
  const { role } = core;
  if (role.kind !== "follower" || role.leader !== leader || core.term !== term) {
    loseReads(core);
    core.role = makeFollower(leader);
    if (role.kind !== "follower" || core.term !== term) {
      const newLeader = leader.toString(16);
      core.config.logger.info({ term, leader: newLeader, was: role.kind }, "became follower");
    }
  }
  enterTerm(core, term);
  core.resetElapsed();
}

/** Begins a campaign, because the election timeout passed or a campaign was requested. */
export function campaign(core: Core, kind: "election" | "transfer"): StepOutcome {
  if (core.role.kind === "leader") return "done";
  const obstacle = obstacleToCampaign(core);
  if (obstacle !== null) return obstacle;
  // A transfer skips the pre-vote, because the leader has already agreed to step down.
  if (core.config.preVote && kind !== "transfer") startPreVote(core, kind);
  else startVote(core, kind);
  return "done";
}

/**
 * Campaigns before the election timeout, because the leader seems dead. The leader may seem dead only to this member, so the
 * campaign begins with a pre-vote even if pre-votes are turned off.
 */
export function campaignEarly(core: Core): void {
  if (obstacleToCampaign(core) === null) startPreVote(core, "early");
}

function obstacleToCampaign(core: Core): StepOutcome | null {
  if (!core.promotable) return "notVoter";
  // The election needs a quorum of the newest committed membership: quorums of memberships that are two changes apart may have no
  // voter in common.
  return core.log.mayHaveUnappliedMembershipChange() ? "membershipPending" : null;
}

/** Answers a request for a vote or a pre-vote. The caller has already compared the message's term with ours. */
export function onVote(core: Core, message: VoteMessage): void {
  const { log } = core;
  const pre = message.kind === "preVote";
  // A repeated request gets the same vote. A pre-vote promises nothing, so several candidates may get it.
  const isVoteAvailable =
    core.vote === message.from ||
    (core.vote === NO_MEMBER && core.leader === NO_MEMBER) ||
    (pre && message.term > core.term);
  // Learners vote as well, and so do members that are in no membership they know of: an entry that they do not have yet may have
  // made them voters. Example with voters 1 and 2 and learner 3: 1 and 2 commit the entry that promotes 3, and 1 fails. Now 2
  // needs the vote of 3, which learns of its promotion only once 2 leads. The candidate counts votes by its own, newer
  // membership.
  const granted = isVoteAvailable && log.isUpToDate(message.lastIndex, message.lastTerm);
  core.sendAfterSync.push({
    kind: pre ? "preVoteReply" : "voteReply",
    from: core.id,
    to: message.from,
    // A granted pre-vote names the requested term. A rejection names our term, so that a candidate with an older one learns it.
    term: granted ? message.term : core.term,
    rejected: !granted,
  });
  if (granted && !pre) {
    core.vote = message.from;
    core.electionElapsed = 0;
  }
  if (granted && pre && defersTo(core, message)) becomeFollower(core, core.term, NO_MEMBER);
}

/**
 * Whether this member gives up its early campaign (see `campaignEarly`) for a candidate to which it has granted a pre-vote.
 * Otherwise both could win the pre-vote, and would then split the vote.
 */
function defersTo({ id, log, role }: Core, { from, lastIndex, lastTerm }: VoteMessage): boolean {
  // A follower that considers its leader dead has not campaigned yet but is about to, so it lets the other member go first.
  if (role.kind === "follower") return role.contact === "dead";
  if (role.kind !== "preCandidate" || !role.isEarly) return false;
  // The requests of the two members have crossed. The member with the newer log goes on, or with equal logs the one with the
  // lower id. The candidate has got the pre-vote, so its log is newer if it differs.
  const hasNewerLog = lastIndex !== log.last || lastTerm !== log.lastTerm;
  return from < id || hasNewerLog;
}

export function onVoteReply(core: Core, role: CandidateRole, message: VoteReply): void {
  const pre = role.kind === "preCandidate";
  // Ignores a vote during a pre-vote, and the reverse.
  if (pre !== (message.kind === "preVoteReply")) return;
  // A pre-vote that was granted for an earlier campaign names an earlier term.
  if (pre && !message.rejected && message.term !== core.term + 1) return;
  if (!role.votes.has(message.from)) role.votes.set(message.from, !message.rejected);
  maybeDecideElection(core, role);
}

/** Clears the vote if the term is new. */
function enterTerm(core: Core, term: Term): void {
  assert(term >= core.term, "terms never fall");
  if (term === core.term) return;
  core.term = term;
  core.vote = NO_MEMBER;
  // A reply to the old leader's heartbeat must not be sent with the new term: it would confirm reads there.
  core.heartbeatFrom = NO_MEMBER;
}

/**
 * Called with every tick: repeats the pre-vote request to members that have not answered.
 *
 * When a leader dies, its followers time out at slightly different moments. A member that has heard the leader a moment later
 * still considers it alive, and ignores the first request. Without a repeat, the candidate would wait for another election
 * timeout, which would double the time without a leader.
 */
export function resendPreVotes(core: Core): void {
  const { role } = core;
  if (role.kind !== "preCandidate") return;
  const term = (core.term + 1) as Term;
  requestVotes(core, role, { kind: "preVote", term, transfer: false });
}

function startPreVote(core: Core, kind: CampaignKind): void {
  const role = becomeCandidate(core, "preCandidate", kind === "early");
  const term = (core.term + 1) as Term;
  if (maybeDecideElection(core, role)) return;
  requestVotes(core, role, { kind: "preVote", term, transfer: false });
}

function startVote(core: Core, kind: CampaignKind): void {
  enterTerm(core, (core.term + 1) as Term);
  const role = becomeCandidate(core, "candidate", kind === "early");
  core.vote = core.id;
  if (maybeDecideElection(core, role)) return;
  requestVotes(core, role, { kind: "vote", term: core.term, transfer: kind === "transfer" });
}

function becomeCandidate(core: Core, kind: CandidateRole["kind"], isEarly: boolean): CandidateRole {
  assert(core.role.kind !== "leader", "a leader does not stand for election");
  loseReads(core);
  const role: CandidateRole = { kind, votes: new Map([[core.id, true]]), isEarly };
  core.role = role;
  core.resetElapsed();
  const { term } = core;
  core.config.logger.info({ term, lastIndex: core.log.last }, `became ${kind}`);
  return role;
}

/**
 * Vote requests are sent only after this term and vote are durable; pre-vote requests are sent at once. So a member that wins has
 * a durable vote for itself, and no term can have two leaders. A sole voter requests no votes: see `voteDurable`.
 */
function requestVotes(
  core: Core,
  role: CandidateRole,
  election: Pick<VoteMessage, "kind" | "term" | "transfer">,
): void {
  const { id: from, log } = core;
  const queue = election.kind === "vote" ? core.sendAfterSync : core.send;
  for (const to of core.membership.voters) {
    if (role.votes.has(to)) continue;
    const { kind, term, transfer } = election;
    queue.push({ kind, from, to, term, lastIndex: log.last, lastTerm: log.lastTerm, transfer });
  }
}

/** Counts the votes and acts on the result. Returns whether the election is decided. */
function maybeDecideElection(core: Core, role: CandidateRole): boolean {
  const { voters } = core.membership;
  const supporters = voters.filter((id) => role.votes.get(id) === true);
  const rejected = voters.filter((id) => role.votes.get(id) === false).length;
  const result = voteResult(voters.length, supporters.length, rejected);
  // `elects` is false if the majority depends on the vote of a suspended member. The candidate then waits for more votes.
  if (result === "pending" || (result === "won" && !elects(core, supporters))) return false;
  if (result === "lost") becomeFollower(core, core.term, NO_MEMBER);
  else if (role.kind === "preCandidate") startVote(core, "election");
  else becomeLeader(core);
  return true;
}

function becomeLeader(core: Core): void {
  const { log, membership, config } = core;
  assert(core.vote === core.id, "a leader voted for itself");
  assert(core.removed || isVoter(membership, core.id), "a leader is a voter, or was one");
  const termStart = plus(log.last, 1);
  const leader: LeaderRole = {
    kind: "leader",
    termStart,
    // The vote was synced before any vote request was sent. Only a sole voter wins without such a request. A removed member is
    // not among the voters, so it always had to send one.
    voteDurable: core.removed || membership.voters.length > 1,
    progress: new Map(),
    others: [],
    transferTarget: NO_MEMBER,
    transferDue: false,
    transferElapsed: 0,
    // The log may end with an unapplied membership change: allow no other until all of it is applied.
    pendingMembershipIndex: log.last,
    suspensionIndex: termStart,
    uncommittedBytes: 0,
    newReads: [],
    readBatches: [],
    lastReadContext: 0,
  };
  core.role = leader;
  core.resetElapsed();
  trackMembers(core, leader);
  // `trackMembers` counts new members as active, but no follower has answered this leader yet.
  for (const progress of leader.others) progress.recentlyActive = false;
  log.push(makeEntry(core.term, termStart, EntryKind.normal, NO_DATA));
  core.dirty = true;
  config.logger.info({ term: core.term, termStart }, "became leader");
  // A removed member leads only to pass on its log, so it transfers leadership to a voter.
  if (core.removed) transferToBest(core, leader);
}

/**
 * Marks `id` as suspended: its disk may lack whatever it has acknowledged. Called for each new suspension. A leader forgets that
 * member's progress, and appends an empty entry, which every voter must have before the suspension can end.
 */
export function suspend(core: Core, id: MemberId): void {
  core.suspended.add(id);
  const { role, log } = core;
  if (id === core.id) {
    becomeFollower(core, core.term, NO_MEMBER);
  } else if (role.kind === "leader") {
    role.progress.delete(id);
    trackMembers(core, role);
    role.suspensionIndex = plus(log.last, 1);
    log.push(makeEntry(core.term, role.suspensionIndex, EntryKind.normal, NO_DATA));
    core.dirty = true;
  }
}

/** Aligns the leader's progress records with the membership. Remaining members keep theirs. */
export function trackMembers(core: Core, leader: LeaderRole): void {
  const { membership, log, config } = core;
  leader.others = [];
  for (const ids of [membership.voters, membership.learners]) {
    for (const id of ids) {
      if (id === core.id) continue;
      const isLearner = ids === membership.learners;
      // A new member counts as active, so that adding it does not cost the leader its quorum.
      const progress =
        leader.progress.get(id) ??
        new Progress(id, plus(log.last, 1), { isLearner, recentlyActive: true, ...config });
      progress.isLearner = isLearner;
      leader.others.push(progress);
    }
  }
  leader.progress.clear();
  for (const progress of leader.others) leader.progress.set(progress.id, progress);
}
