/**
 * The interface of the Raft core, which turns inputs into a `Ready`: the work that the caller must do. The core uses no clock,
 * disk, or network, and no randomness but the `Random` it was given.
 *
 * The caller works in cycles. In each cycle, it passes any number of inputs in the order in which they happened, takes one
 * `Ready`, and carries it out. Further inputs report what became durable and what was applied.
 */
import { assert, unreachable } from "../base/assert.ts";
import { onVoteReply, onVote, becomeFollower, campaign, suspend } from "./election.ts";
import { type Contradiction, findContradiction } from "./contradiction.ts";
import { Core } from "./core.ts";
import { onDisconnected } from "./failover.ts";
import type { LeaderRole, Proposal, RaftConfig, StepOutcome } from "./core.ts";
import {
  acknowledge,
  flushFollower,
  forward,
  onAppend,
  onHeartbeat,
  onSnapshot,
  tickElection,
} from "./follower.ts";
import {
  flushLeader,
  leastMatch,
  onAppendReply,
  onHandedOut,
  onHeartbeatReply,
  onMembership,
  onPersisted,
  onSnapshotEnded,
  onUnreachable,
  propose,
  tickLeader,
} from "./leader.ts";
import { assertMembership, votersChanged } from "./membership.ts";
import type { Message } from "./message.ts";
import {
  expireReads,
  onReadIndex,
  onReadIndexReply,
  read,
  repeatReadRequests,
} from "./read-index.ts";
import type { ReadState, Ready, SoftState } from "./ready.ts";
import { maybeCommit } from "./replication.ts";
import { toStatus } from "./status.ts";
import type { RaftStatus } from "./status.ts";
import { reinstatementOf } from "./suspension.ts";
import { transfer } from "./transfer.ts";
import { NO_INDEX, NO_MEMBER } from "./types.ts";
import type { Entry, HardState, Index, MemberId, Membership, Term } from "./types.ts";

export type { Proposal, RaftConfig, StepOutcome } from "./core.ts";
export type { PeerStatus, RaftStatus } from "./status.ts";

export type Input =
  | { readonly kind: "tick" }
  /**
   * A message that is known not to contradict this member's state; `step` asserts that. Pass messages from the network to
   * `receive` instead. They can contradict it if the sender or this member runs on another disk than before.
   */
  | { readonly kind: "message"; readonly message: Message }
  | { readonly kind: "propose"; readonly entries: readonly Proposal[] }
  /** A linearizable read; its number comes back once, in `reads` or `readsLost`, unless the outcome is "noLeader". */
  | { readonly kind: "read"; readonly request: number }
  | { readonly kind: "transfer"; readonly target: MemberId }
  | { readonly kind: "campaign" }
  /**
   * Reports that a batch is durable. It names the batch's last entry, or the position of the snapshot if the log was reset to
   * one. The term makes an outdated report harmless. Each batch with `append` or `snapshot` is reported once, in order. Several
   * Readys that are written as one batch get one report, with the last entry.
   */
  | { readonly kind: "persisted"; readonly index: Index; readonly term: Term }
  /** All entries up to `index` are applied. A snapshot counts as applied once it is installed. */
  | { readonly kind: "applied"; readonly index: Index }
  /**
   * A membership entry was applied. `membership` is the old one if the change was rejected. This input must precede the input
   * "applied" for the same index.
   */
  | {
      readonly kind: "membershipApplied";
      readonly index: Index;
      readonly membership: Membership;
    }
  /**
   * A member was suspended, because it has forgotten votes or entries, or was reinstated (see `suspension.ts`). This input must
   * precede the member's messages to which it applies.
   */
  | { readonly kind: "suspension"; readonly member: MemberId; readonly isSuspended: boolean }
  | { readonly kind: "unreachable"; readonly peer: MemberId }
  /** No connection to or from `peer` is left, and the last `refusals` attempts found that nothing listens at its address. */
  | { readonly kind: "disconnected"; readonly peer: MemberId; readonly refusals: number }
  /** With `fetchedIndex`, the peer has fetched a snapshot up to that entry by itself, to rebuild its data. */
  | {
      readonly kind: "snapshotEnded";
      readonly peer: MemberId;
      readonly fetchedIndex?: Index | undefined;
    };

const KEEP_NO_BYTES = 0;
const NO_MESSAGES: readonly Message[] = [];
const NO_READS: readonly ReadState[] = [];
const NO_LOST_READS: readonly number[] = [];
const NOTHING_UNWRITTEN: { readonly append: readonly Entry[]; readonly snapshot: null } = {
  append: [],
  snapshot: null,
};

type LeaderMessage = Extract<
  Message,
  { kind: "appendReply" | "heartbeatReply" | "readIndex" | "propose" | "transfer" }
>;

export class Raft {
  readonly #core: Core;
  /** The hard and soft state as of the last Ready. The next Ready includes each only if the core's state differs from it. */
  #hardState: HardState;
  #softState: SoftState;

  constructor(config: RaftConfig) {
    const core = new Core(config);
    this.#core = core;
    this.#hardState = { term: core.term, vote: core.vote, commit: core.log.committed };
    this.#softState = this.#currentSoftState();
  }

  /** Processes an input. The effects are handed out by `ready()`. */
  step(input: Input): StepOutcome {
    const core = this.#core;
    const { role } = core;
    switch (input.kind) {
      case "tick":
        return this.#tick();
      case "message":
        assert(this.receive(input.message) === null, "the message fits this history");
        return "done";
      case "propose":
        return this.#propose(input.entries);
      case "read":
        return read(core, input.request);
      case "transfer":
        return transfer(core, input.target);
      case "campaign":
        return campaign(core, "election");
      case "persisted":
        core.log.persistedTo(input.index, input.term);
        if (role.kind === "leader") onPersisted(core, role);
        return "done";
      case "applied":
        core.log.appliedTo(input.index);
        // Drops applied entries from memory, except that a leader keeps those that a follower still lacks. Dropping entries early
        // is cheapest for the garbage collector.
        core.log.trim(KEEP_NO_BYTES, role.kind === "leader" ? leastMatch(role) : Infinity);
        return "done";
      case "membershipApplied":
        this.#onMembershipApplied(input.index, input.membership);
        return "done";
      case "suspension":
        if (input.isSuspended) suspend(core, input.member);
        else core.suspended.delete(input.member);
        if (core.role.kind === "leader") maybeCommit(core, core.role);
        return "done";
      case "unreachable":
        if (role.kind === "leader") onUnreachable(core, role, input.peer);
        return "done";
      case "disconnected":
        onDisconnected(core, input.peer, input.refusals);
        return "done";
      case "snapshotEnded":
        if (role.kind === "leader") onSnapshotEnded(role, input.peer, input.fetchedIndex);
        return "done";
      default:
        return unreachable(input);
    }
  }

  /**
   * Processes a peer's message and returns null. If the message contradicts this member's state, only returns the contradiction.
   */
  receive(message: Message): Contradiction | null {
    // Addressed to a member that this one replaced: ids are never reused.
    if (message.to !== this.#core.id) return null;
    const contradiction = findContradiction(this.#core, message);
    if (contradiction === null) this.#onMessage(message);
    return contradiction;
  }

  /**
   * Drops cached copies of durable and applied entries, the oldest first, until the cache takes at most `bytesMax`, by estimate.
   */
  trim(bytesMax: number): void {
    this.#core.log.trim(bytesMax);
  }

  /** Whether `ready()` has something for the caller to do. In rare cases this is true although there is nothing. */
  hasReady(): boolean {
    const core = this.#core;
    // `dirty` means that the role may have messages that `ready()` has yet to build.
    if (core.dirty || core.send.length > 0 || core.log.hasUnwritten()) return true;
    if (core.sendAfterSync.length > 0 && !core.log.isBlocked) return true;
    if (core.reads.length > 0 || core.readsLost.length > 0 || core.log.hasCommitted()) return true;
    return this.#hardStateChanged() || this.#softStateChanged();
  }

  /** Returns what the caller must do now. Each item is handed out once. */
  ready(): Ready {
    const core = this.#core;
    const { log, role } = core;
    // Builds the messages that were put off until the end of the cycle, so that several inputs can share one.
    if (role.kind === "leader") flushLeader(core, role);
    else if (role.kind === "follower") flushFollower(core, role);
    this.#answerHeartbeat();
    core.dirty = false;

    // The log is blocked if a leader has replaced entries whose write to disk is still in progress. Until that write ends, new
    // entries and the messages that wait for a sync are held back.
    const isHeldBack = log.isBlocked;
    const { append, snapshot } = isHeldBack ? NOTHING_UNWRITTEN : log.takeUnwritten();
    const committed = log.takeCommitted();
    if (role.kind === "leader") onHandedOut(role, committed);

    // The Ready has null for a state that has not changed since the last one.
    const oldHardState = this.#hardState;
    if (this.#hardStateChanged()) this.#hardState = this.#currentHardState();
    const hardState = oldHardState === this.#hardState ? null : this.#hardState;
    const softState = this.#softStateChanged() ? this.#currentSoftState() : null;
    if (softState !== null) this.#softState = softState;

    // A new commit index alone needs no sync, because the member can learn it again after a crash.
    const termOrVoteChanged = core.term !== oldHardState.term || core.vote !== oldHardState.vote;
    const ready: Ready = {
      append,
      hardState,
      mustSync: termOrVoteChanged || append.length > 0 || snapshot !== null,
      send: core.send.length === 0 ? NO_MESSAGES : core.send,
      sendAfterSync:
        isHeldBack || core.sendAfterSync.length === 0 ? NO_MESSAGES : core.sendAfterSync,
      committed,
      reads: core.reads.length === 0 ? NO_READS : core.reads,
      readsLost: core.readsLost.length === 0 ? NO_LOST_READS : core.readsLost,
      softState,
      snapshot,
    };

    // The arrays that were handed out now belong to the caller. The core keeps the empty ones, to save allocations.
    if (core.send.length > 0) core.send = [];
    if (!isHeldBack && core.sendAfterSync.length > 0) core.sendAfterSync = [];
    if (core.reads.length > 0) core.reads = [];
    if (core.readsLost.length > 0) core.readsLost = [];
    return ready;
  }

  status(): RaftStatus {
    return toStatus(this.#core);
  }

  /**
   * The commit index, if this member leads and has applied the first entry of its term; otherwise null. From then on, it is the
   * first to learn of each commit. This does not confirm the leadership: another member may lead by now without this one knowing.
   */
  get leaderCommit(): Index | null {
    const { role, log } = this.#core;
    return role.kind === "leader" && log.applied >= role.termStart ? log.committed : null;
  }

  /** The term of the entry at `index`; null if the log does not have the entry, or no longer has it. */
  termAt(index: Index): Term | null {
    return this.#core.log.term(index);
  }

  /** The index that a suspended member must apply to be reinstated; null unless this member leads and every voter has it. */
  reinstatementOf(member: MemberId): Index | null {
    return reinstatementOf(this.#core, member);
  }

  /** The current term. Like `leadsIn`, it may be ahead of the last Ready. */
  get term(): Term {
    return this.#core.term;
  }

  /** Whether this member leads in `term`. Unlike the last Ready, the answer reflects all inputs so far. */
  leadsIn(term: Term): boolean {
    return this.#core.role.kind === "leader" && this.#core.term === term;
  }

  #tick(): StepOutcome {
    const core = this.#core;
    core.ticks++;
    expireReads(core);
    repeatReadRequests(core);
    if (core.role.kind === "leader") tickLeader(core, core.role);
    else tickElection(core);
    return "done";
  }

  #propose(entries: readonly Proposal[]): StepOutcome {
    const core = this.#core;
    const { role } = core;
    if (role.kind === "leader") return propose(core, role, entries);
    if (role.kind === "follower") return forward(core, role, entries);
    return "noLeader";
  }

  #onMessage(message: Message): void {
    const core = this.#core;
    if (message.term > core.term) {
      if (!this.#maybeEnterTerm(message)) return;
    } else if (message.term < core.term) {
      this.#onEarlierTerm(message);
      return;
    }
    this.#dispatch(message);
  }

  /** Handles the newer term of a message. Returns whether the message needs further processing. */
  #maybeEnterTerm(message: Message): boolean {
    const core = this.#core;
    switch (message.kind) {
      case "vote":
      case "preVote":
        // A member that hears a live leader ignores other candidates (thesis, section 4.2.3), unless the leader requested the
        // election.
        if (!message.transfer && this.#hearsLeader()) {
          // There is one more exception. A pre-vote request names the term after its sender's. With this member in term 5:
          // - A request for term 6 comes from a member in term 5, and is ignored.
          // - A request for term 7 comes from a member in term 6, so the leader is being replaced. What this member still hears
          //   from the leader may be old messages that were queued on a slow link. So it moves to term 6, and answers.
          const senderTerm = (message.term - 1) as Term;
          if (message.kind === "vote" || senderTerm === core.term) return false;
          becomeFollower(core, senderTerm, NO_MEMBER);
        }
        // A pre-vote request only asks about its term, so the member does not enter that term.
        if (message.kind === "vote") becomeFollower(core, message.term, NO_MEMBER);
        return true;
      case "preVoteReply":
        // A granted pre-vote names the term that we asked about, which has not begun. A rejection names the term of the member
        // that rejects.
        if (message.rejected) becomeFollower(core, message.term, NO_MEMBER);
        return true;
      case "append":
      case "heartbeat":
      case "snapshot":
        becomeFollower(core, message.term, message.from);
        return true;
      default:
        becomeFollower(core, message.term, NO_MEMBER);
        return true;
    }
  }

  /**
   * Whether this member leads, or has heard from its leader within the election timeout. Always false without `checkQuorum`, and
   * once the leader counts as "dead" because connections to it are refused (`failover.ts`).
   */
  #hearsLeader(): boolean {
    const core = this.#core;
    const { checkQuorum, electionTicks } = core.config;
    if (core.role.kind === "follower" && core.role.contact === "dead") return false;
    return checkQuorum && core.leader !== NO_MEMBER && core.electionElapsed < electionTicks;
  }

  /** Handles a message of an earlier term: it is late, or its sender does not know the current term. */
  #onEarlierTerm(message: Message): void {
    const core = this.#core;
    const { preVote, checkQuorum } = core.config;
    switch (message.kind) {
      case "append":
      case "heartbeat":
        // A member that was cut off may have a higher term than the leader. Its vote requests are ignored, and it cannot accept
        // entries. So it sends an acknowledgement of no entries, only to tell the leader the higher term. The leader steps down,
        // and the next election uses a higher term than both.
        if (preVote || checkQuorum) acknowledge(core, message.from, NO_INDEX);
        return;
      case "preVote":
        // A candidate with a complete log but an old term must learn the current term, or no leader may ever be elected.
        core.sendAfterSync.push({
          kind: "preVoteReply",
          from: core.id,
          to: message.from,
          term: core.term,
          rejected: true,
        });
        return;
      default:
    }
  }

  /** Handles a message of the current term, or a pre-vote message, which may name the next. */
  #dispatch(message: Message): void {
    const core = this.#core;
    switch (message.kind) {
      case "vote":
      case "preVote":
        onVote(core, message);
        return;
      case "append":
        this.#onLeaderMessage(message.from);
        onAppend(core, message);
        return;
      case "heartbeat":
        this.#onLeaderMessage(message.from);
        onHeartbeat(core, message);
        return;
      case "snapshot":
        this.#onLeaderMessage(message.from);
        onSnapshot(core, message);
        return;
      case "voteReply":
      case "preVoteReply": {
        const { role } = core;
        if (role.kind === "candidate" || role.kind === "preCandidate")
          onVoteReply(core, role, message);
        return;
      }
      case "timeoutNow":
        if (core.role.kind === "follower") campaign(core, "transfer");
        return;
      case "readIndexReply":
        if (core.role.kind === "follower") onReadIndexReply(core, core.role, message);
        return;
      default:
        if (core.role.kind === "leader") this.#dispatchAsLeader(core.role, message);
    }
  }

  /** Handles messages that only a leader answers. Other members drop them. */
  #dispatchAsLeader(leader: LeaderRole, message: LeaderMessage): void {
    const core = this.#core;
    switch (message.kind) {
      case "appendReply":
        onAppendReply(core, leader, message);
        return;
      case "heartbeatReply":
        onHeartbeatReply(core, leader, message);
        return;
      case "readIndex":
        onReadIndex(core, leader, message);
        return;
      case "propose":
        propose(core, leader, message.entries);
        return;
      case "transfer":
        transfer(core, message.target);
        return;
      default:
        unreachable(message);
    }
  }

  /** Restarts the election timeout for a message of the current leader, and follows that leader if this member does not yet. */
  #onLeaderMessage(from: MemberId): void {
    const core = this.#core;
    const { role } = core;
    assert(role.kind !== "leader", "a term has one leader");
    if (role.kind === "follower" && role.leader === from) {
      core.electionElapsed = 0;
      role.contact = "connected";
    } else becomeFollower(core, core.term, from);
  }

  #onMembershipApplied(index: Index, membership: Membership): void {
    const core = this.#core;
    // A snapshot accepted meanwhile contained a newer membership.
    if (index <= core.membershipIndex) return;
    assert(index <= core.log.handedOut, "a membership belongs to an entry that was handed out");
    assertMembership(membership);
    const isFirstMembership = core.membership.voters.length === 0;
    assert(
      isFirstMembership || votersChanged(core.membership, membership) <= 1,
      "the voters change one at a time",
    );
    core.setMembership(index, membership);
    if (core.role.kind === "leader") onMembership(core, core.role);
  }

  /** Sends one reply for all heartbeats since the last Ready, if there were any. */
  #answerHeartbeat(): void {
    const core = this.#core;
    const { id: from, heartbeatFrom: to, heartbeatContext: context, term } = core;
    if (to === NO_MEMBER) return;
    core.heartbeatFrom = NO_MEMBER;
    core.send.push({ kind: "heartbeatReply", from, to, term, context });
  }

  #currentHardState(): HardState {
    const { term, vote, log } = this.#core;
    // While the log is blocked, new entries are not being written yet. The commit index must not reach the disk before them.
    return { term, vote, commit: log.isBlocked ? this.#hardState.commit : log.committed };
  }

  #hardStateChanged(): boolean {
    const { term, vote, log } = this.#core;
    const { term: oldTerm, vote: oldVote, commit } = this.#hardState;
    return term !== oldTerm || vote !== oldVote || (!log.isBlocked && log.committed !== commit);
  }

  #currentSoftState(): SoftState {
    const { role, leader, term } = this.#core;
    return { role: role.kind, leader, term };
  }

  #softStateChanged(): boolean {
    const { role, leader, term } = this.#core;
    const { role: oldRole, leader: oldLeader, term: oldTerm } = this.#softState;
    return role.kind !== oldRole || leader !== oldLeader || term !== oldTerm;
  }
}
