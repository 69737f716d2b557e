/**
 * The Raft loop, which runs in cycles. Each cycle passes received messages and requests to Raft, and then persists, sends, and
 * applies what Raft returns.
 *
 * A cycle takes everything that arrived since the last one, so that many requests share one disk write, one message to each peer,
 * and one write to each client socket. A cycle never waits: slow work schedules another cycle when it is done. An entry that
 * takes long to apply is applied in parts, over several cycles.
 *
 * A cycle normally waits until all ready sockets are read, so that its batch is large. That wait only delays a lone proposal,
 * which is one with no other proposals in flight. So the cycles for a lone proposal run at once: see `#scheduleWrite`.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Message } from "../../../src/raft/message.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import type { ReadState, Ready, SoftState } from "../../../src/raft/ready.ts";
import {
  type Entry,
  EntryKind,
  type HardState,
  type Index,
  type MemberId,
  type Membership,
  NO_MEMBER,
  type SnapshotPosition,
  type Term,
} from "../../../src/raft/types.ts";
import type { Reply } from "../../../src/state-machine/reply.ts";
import { ApplyTimer } from "./apply-timer.ts";
import type { LoopStateMachine, LoopOptions } from "./loop-options.ts";
import { type Proposal, Proposals, type TurnsFor, turnsFor } from "./proposals.ts";
import { LinearizableReads, type ReadWaiter } from "./linearizable-reads.ts";
import { RenewalBlockers } from "./renewal-blockers.ts";
import { Timeline } from "../../base/stats/log-timeline.ts";

/** A cycle stops applying entries after this much time. It checks after each entry, because even a small one may take long. */
const CYCLE_APPLY_MS = 8;
/** The same while the member lags (`APPLY_LAG_MS`), because all its writes and linearizable reads then wait for applying. */
const LAGGING_CYCLE_APPLY_MS = 24;
/**
 * A cycle also ends after it has applied this many bytes of entries. Clients then get their replies, and prepare their next large
 * writes while the remaining entries are applied. Flushing the replies within the cycle would not work, because a TLS socket
 * takes only one write in each iteration of the event loop.
 */
const CYCLE_APPLY_BYTES = 65_536;
/**
 * `CYCLE_APPLY_BYTES` does not end a cycle while the entries being applied were committed more than this long ago. A follower
 * with long cycles would otherwise never catch up.
 */
const APPLY_LAG_MS = 100;
/**
 * One in this many lone proposals waits until all sockets are read, to find out whether it really is alone. A single member with
 * a fast disk completes a proposal before it reads the next socket. Without the wait, the proposals of many concurrent clients
 * would all seem alone, and each would get its own sync.
 */
const LONE_PROPOSALS_PER_WAIT = 8;
/** A new commit index is normally written with the next entries. If none follow within this time, it is written by itself. */
const IDLE_COMMIT_MS = 500;

const NO_SOFT_STATE: SoftState = { role: "follower", leader: NO_MEMBER, term: 0 as Term };

export class RaftLoop {
  readonly #options: LoopOptions;
  readonly #raft: Raft;
  readonly proposals: Proposals;
  readonly reads: LinearizableReads;
  readonly renewalBlockers: RenewalBlockers;
  readonly timeline: Timeline = new Timeline();
  /** Called when the known leader changes, or is lost. */
  readonly leaderWatchers: Set<() => void> = new Set();
  cycles = 0;
  /** Counts how often an entry was applied only in part, and had to be continued in a later cycle. */
  partialApplyCount = 0;
  /** The latest term whose election was started by a leadership transfer, as far as this member knows; 0 if there was none. */
  transferTerm = 0;
  /** Counts the received messages that only a leader sends: appends and heartbeats. */
  leaderMessages = 0;

  #cycleBeganMs = 0;
  #cycleDue = false;
  #inCycle = false;
  #tickDue = false;
  #stopped = false;

  /** Committed entries, applied in order. `#nextToApply` is the position of the first one that is not yet applied. */
  #committed: Entry[] = [];
  #nextToApply = 0;
  /** The entry at `#nextToApply` has been applied in part. */
  #isPartlyApplied = false;
  /** The disk read for which the partly applied entry waits, or null. */
  #pendingLoad: Promise<void> | null = null;
  readonly #applyTimer: ApplyTimer;
  #applied: Index;
  /** The index of the last entry that was appended to the log, if it was the only entry of its disk write. Otherwise 0. */
  #loneIndex = 0;
  #softState: SoftState = NO_SOFT_STATE;
  /** A hard state in which only `commit` has changed. It is not written yet, but waits for the next entries. */
  #lazyHardState: HardState | null = null;
  /** When `#lazyHardState` last changed. */
  #lazySinceMs = 0;
  #hardState: HardState;
  /** The highest commit index on disk: a restarted member knows that the entries up to it are committed. */
  #durableCommit: Index;
  /**
   * The new leader's term after a leadership transfer, until an entry of that term is applied; otherwise Infinity. Only that
   * entry shows which proposals the transfer has dropped, and `#applyOne` then submits them again.
   */
  #resubmitTerm = Number.POSITIVE_INFINITY;
  /** Index of the last change of the members that was applied since the start. */
  #lastMembershipIndex = 0;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#raft = options.raft;
    this.#applied = options.applied;
    this.#applyTimer = new ApplyTimer(options, this.timeline);
    this.#hardState = options.hardState;
    this.#durableCommit = options.hardState.commit;
    this.proposals = new Proposals(options.proposalBudgetBytes, options.requestTimeoutMs);
    this.reads = new LinearizableReads(options.requestTimeoutMs);
    this.renewalBlockers = new RenewalBlockers(options.raft, options.applied);
  }

  get applied(): Index {
    return this.#applied;
  }

  /** Whether this member would know the current members after a restart. */
  get hasDurableMembers(): boolean {
    return this.#lastMembershipIndex <= this.#durableCommit;
  }

  /** Committed entries that are not yet applied. */
  get applyBacklog(): number {
    return this.#committed.length - this.#nextToApply;
  }

  /** For how long the oldest of those entries has waited; 0 if there is none, or if that is not known any more. */
  applyLagMs(now: number): number {
    if (this.applyBacklog === 0) return 0;
    return Math.max(0, now - (this.timeline.committed.passedAt(this.#applied + 1) ?? now));
  }

  get softState(): SoftState {
    return this.#softState;
  }

  leadsIn(term: Term): boolean {
    return this.#raft.leadsIn(term);
  }

  termAt(index: Index): Term | null {
    return this.#raft.termAt(index);
  }

  /** The index that a suspended member (see `setSuspended`) must apply before it votes again; null if that is not known yet. */
  reinstatementOf(member: MemberId): Index | null {
    return this.#raft.reinstatementOf(member);
  }

  /** Passes the reply to the proposal whose entry is being applied. */
  settle(sequence: number, reply: Reply): void {
    this.proposals.settle(sequence, reply, this.#applied + 1, this.#cycleBeganMs);
  }

  /** The store has written data, so held proposals may continue. */
  onStored(): void {
    this.proposals.onStored();
    this.#maybeScheduleHeld();
  }

  /** Schedules a cycle if a client's proposal that was held back, for lack of a leader or of room, can be submitted now. */
  #maybeScheduleHeld(): void {
    if (this.#softState.leader === NO_MEMBER) return;
    if (this.proposals.isDue(this.#turnsFor())) this.schedule();
  }

  /**
   * Called at each clock tick. A cycle passes at most one tick to Raft. A late tick waits until the received messages are read,
   * so that a blocked event loop does not look like missed heartbeats. A tick that is on time runs its cycle at once, which saves
   * an iteration of the event loop.
   */
  tick(isOnTime: boolean = false): void {
    this.#tickDue = true;
    this.schedule(isOnTime);
  }

  /** Takes a message of a peer. A snapshot message must come only after its snapshot is durable here. */
  receive(message: Message): void {
    try {
      const contradiction = this.#raft.receive(message);
      if (contradiction !== null)
        return this.#options.events.onContradiction(message.from, contradiction);
    } catch (error) {
      // End the process. A thrown error would fail only one stream or transfer, and the member would keep serving.
      return this.#options.onFatal(error);
    }
    const { kind } = message;
    if (kind === "append" || kind === "heartbeat") this.leaderMessages++;
    else if (kind === "timeoutNow") this.transferTerm = message.term + 1;
    else if (kind === "vote" && message.transfer) this.transferTerm = message.term;
    // A heartbeat has a context if the leader is confirming its leadership for a linearizable read.
    if (kind === "readIndex" || (kind === "heartbeat" && message.context > 0))
      this.#options.stats.readActivity++;
    if (kind === "append" || kind === "appendReply" || kind === "propose") this.#scheduleWrite();
    else this.schedule();
  }

  /** Queues a command. If it is rejected, its `onFailure` is called before this returns. */
  propose(proposal: Proposal): void {
    if (!this.proposals.add(proposal, this.#options.clock.now())) return;
    // While entries are written one by one, `#loneIndex` counts up, so one in `LONE_PROPOSALS_PER_WAIT` proposals waits. After a
    // batch it is 0, so the proposal waits, too.
    const waitsForSockets = this.#loneIndex % LONE_PROPOSALS_PER_WAIT === 0;
    if (waitsForSockets) this.schedule();
    else this.#scheduleWrite();
  }

  /** Schedules the cycle for the next step of a proposal: at once if it seems lone, and otherwise after the sockets are read. */
  #scheduleWrite(): void {
    const wasLastEntryAlone = this.#loneIndex > 0;
    const areEarlierEntriesApplied = this.#loneIndex - this.#applied <= 1;
    const seemsLone = wasLastEntryAlone && areEarlierEntriesApplied && this.proposals.count <= 1;
    this.schedule(seemsLone && !this.#inCycle);
  }

  /** Calls the waiter once everything that is committed now has been applied. */
  linearize(waiter: ReadWaiter): void {
    this.#options.stats.readActivity++;
    this.reads.add(waiter, this.#options.clock.now());
    this.schedule();
  }

  /** Starts a leadership transfer. The outcome shows in the soft state. */
  transfer(target: MemberId): void {
    this.#raft.step({ kind: "transfer", target });
    this.schedule();
  }

  /** Starts an election at once: a single voter needs no other votes. */
  campaign(): void {
    this.#raft.step({ kind: "campaign" });
    this.schedule();
  }

  /** Shortens the first election timeout, since a member that has just started was down for long enough already. */
  advanceElection(ticks: number): void {
    for (let tick = 0; tick < ticks; tick++) this.#raft.step({ kind: "tick" });
  }

  /**
   * Tells Raft whether a member is suspended. A suspended member has lost votes or entries from its disk, so it counts toward a
   * quorum only if all voters agree. The resulting messages are sent with the next cycle. No cycle is scheduled here, because
   * this member may not have started yet.
   */
  setSuspended(member: MemberId, isSuspended: boolean): void {
    this.#raft.step({ kind: "suspension", member, isSuspended });
  }

  onUnreachable(peer: MemberId): void {
    this.#raft.step({ kind: "unreachable", peer });
    if (peer === this.#softState.leader) this.proposals.failSent("linkLost");
    this.schedule();
  }

  /** Tells Raft that no connection to `peer` is left, and that the last `refusals` attempts to connect were refused. */
  onDisconnected(peer: MemberId, refusals: number): void {
    this.#raft.step({ kind: "disconnected", peer, refusals });
    this.schedule();
  }

  onSnapshotEnded(peer: MemberId, fetchedIndex?: Index): void {
    this.#raft.step({ kind: "snapshotEnded", peer, fetchedIndex });
    this.schedule();
  }

  /** Schedules a cycle. It runs after all ready sockets are read or, with `atOnce`, right after the current callback. */
  schedule(atOnce: boolean = false): void {
    if (this.#cycleDue || this.#stopped) return;
    this.#cycleDue = true;
    this.#options.soon(this.#cycle, atOnce);
  }

  /** Ends the loop. Everything that waits fails with "server stopped". */
  stop(): void {
    this.#stopped = true;
    this.proposals.stop();
    this.reads.stop();
  }

  readonly #cycle = (): void => {
    if (this.#stopped) return;
    this.#cycleDue = false;
    this.#inCycle = true;
    this.cycles++;
    const now = this.#options.clock.now();
    this.#cycleBeganMs = now;
    if (this.#tickDue) {
      this.#tickDue = false;
      this.#raft.step({ kind: "tick" });
      this.proposals.expire(now, this.#softState.leader === NO_MEMBER);
      this.reads.expire(now);
    }
    this.#submit(now);
    this.#drive(now);
    this.#maybeSaveCommit(now);
    this.#inCycle = false;
    this.#maybeScheduleHeld();
    this.#options.events.endOfCycle(this.#applied);
  };

  /** Submits the proposals whose turn has come in one step, and all waiting reads as one read request. */
  #submit(now: number): void {
    if (this.#softState.leader === NO_MEMBER) return; // held until there is a leader
    const entries = this.proposals.takeUnsent(now, this.#turnsFor(), this.#raft.term);
    if (entries.length > 0) {
      this.#options.stats.proposalsPerCycle.observe(entries.length);
      const outcome = this.#raft.step({ kind: "propose", entries });
      if (outcome !== "done") this.proposals.requeue(entries, outcome);
    }
    const request = this.reads.takeUnsent(now);
    if (request !== null && this.#raft.step({ kind: "read", request }) !== "done")
      this.reads.hold(request);
  }

  #turnsFor(): TurnsFor {
    return turnsFor(this.applyBacklog, this.#options.storeFill());
  }

  /** Handles Raft's output and applies committed entries, until nothing is left to do or this cycle has applied enough. */
  #drive(now: number): void {
    const deadlineMs =
      now +
      (this.applyBacklog > 0 && this.#isLagging(now) ? LAGGING_CYCLE_APPLY_MS : CYCLE_APPLY_MS);
    for (;;) {
      while (this.#raft.hasReady()) this.#handle(this.#raft.ready(), now);
      const appliedBefore = this.#applied;
      const hasMoreToApply = this.#applyUntil(deadlineMs);
      this.#applyTimer.endGroup();
      this.#maybeDropApplied();
      if (this.#applied > appliedBefore) this.#reportApplied();
      this.reads.release(this.#applied, now);
      if (hasMoreToApply) this.schedule();
      if (hasMoreToApply || !this.#raft.hasReady()) return;
    }
  }

  #reportApplied(): void {
    this.#raft.step({ kind: "applied", index: this.#applied });
    this.renewalBlockers.onApplied(this.#applied);
  }

  #handle(ready: Ready, now: number): void {
    if (ready.softState !== null) this.#onSoftState(ready.softState);
    if (ready.hardState !== null) this.#hardState = ready.hardState;
    if (ready.snapshot !== null) this.#installSnapshot(ready.snapshot);
    if (this.#softState.role === "leader") this.renewalBlockers.onAppended(ready.append);
    // Peers work on the messages while this member writes and applies.
    if (ready.send.length > 0) this.#options.events.send(ready.send);
    this.#persist(ready, now);
    for (const entry of ready.committed) this.#committed.push(entry);
    if (ready.committed.length > 0) this.#onCommitted(now);
    for (const state of ready.reads) this.#onRead(state, now);
    for (const request of ready.readsLost) this.reads.hold(request);
  }

  /** Records the commit time, with one observation for all entries that were committed together. */
  #onCommitted(now: number): void {
    const last = this.#committed[this.#committed.length - 1];
    if (last === undefined) return;
    this.timeline.committed.add(last.index, now);
    const appendedAtMs = this.timeline.appended.passedAt(last.index);
    if (appendedAtMs !== null) this.#options.stats.commits.observe((now - appendedAtMs) / 1000);
  }

  /**
   * Writes the entries and the hard state of a `Ready`, and sends its acknowledgements once that disk write is durable. If only
   * the commit index has changed, the disk write is usually put off.
   */
  #persist(ready: Ready, now: number): void {
    const { append, sendAfterSync } = ready;
    const hardState = ready.hardState ?? this.#lazyHardState;
    const mustWrite = append.length > 0 || ready.mustSync || this.#mustSaveCommit(ready, hardState);
    if (!mustWrite) {
      if (hardState !== this.#lazyHardState) this.#lazySinceMs = now;
      this.#lazyHardState = hardState;
      if (sendAfterSync.length > 0) this.#sendAfterAppends(sendAfterSync);
      return;
    }
    this.#lazyHardState = null;
    const last = append.at(-1);
    if (last !== undefined) {
      this.#loneIndex = append.length === 1 ? last.index : 0;
      this.timeline.appended.add(last.index, now);
    }
    this.#options.log.append(append, hardState, () => {
      if (this.#stopped) return;
      if (last !== undefined) {
        const durableAtMs = this.#options.clock.now();
        this.timeline.durable.add(last.index, durableAtMs);
        this.proposals.window.onSynced(durableAtMs - now);
        this.#raft.step({ kind: "persisted", index: last.index, term: last.term });
      }
      if (hardState !== null) this.#durableCommit = hardState.commit;
      if (sendAfterSync.length > 0) this.#options.events.send(sendAfterSync);
      this.#cycleAfterDurable();
    });
  }

  /**
   * Returns whether the commit index must be written now, instead of with the next entries. That is the case after a membership
   * change, since no further entries may come. A restarted member that did not know of a removal would need the vote of a member
   * that is gone.
   */
  #mustSaveCommit({ committed }: Ready, hardState: HardState | null): boolean {
    if (hardState === null) return false;
    return !this.hasDurableMembers || committed.some(({ kind }) => kind === EntryKind.membership);
  }

  /**
   * Writes the commit index if no entries have followed it for `IDLE_COMMIT_MS`. A member that crashes while it is idle can then
   * apply its whole log without a quorum.
   */
  #maybeSaveCommit(now: number): void {
    const hardState = this.#lazyHardState;
    if (hardState === null || now - this.#lazySinceMs < IDLE_COMMIT_MS) return;
    this.#lazyHardState = null;
    this.#options.log.append([], hardState, () => (this.#durableCommit = hardState.commit));
  }

  /** Resolves once everything that was written so far is durable. */
  async saved(): Promise<void> {
    await new Promise<void>((resolve) => this.#options.log.afterAppends(resolve));
  }

  /** Sends messages that must follow earlier disk writes but need none of their own, such as the reply to a new commit index. */
  #sendAfterAppends(messages: readonly Message[]): void {
    this.#options.log.afterAppends(() => {
      if (this.#stopped) return;
      this.#options.events.send(messages);
      if (!this.#inCycle) this.#cycleAfterDurable();
    });
  }

  /** Runs the next cycle before the sockets are read, so that entries that the disk write has committed get prompt replies. */
  #cycleAfterDurable(): void {
    // Between cycles, a scheduled cycle does the work. A write that completes within a cycle always gets a cycle right after it.
    if (this.#cycleDue && !this.#inCycle) return;
    this.#cycleDue = true;
    queueMicrotask(this.#cycle);
  }

  /**
   * Replaces the store and the log with a received snapshot. Proposals in flight fail, because the snapshot may include their
   * entries, which this member will then never apply.
   */
  #installSnapshot(position: SnapshotPosition): void {
    assert(position.index > this.#applied, "an installed snapshot is newer than the store");
    this.#committed = [];
    this.#nextToApply = 0;
    this.#isPartlyApplied = false;
    this.#pendingLoad = null;
    this.#options.events.installSnapshot(position);
    this.#applied = position.index;
    this.#lazyHardState = null;
    this.#options.log.reset(position.index, position.term, this.#hardState, () => {
      if (this.#stopped) return;
      this.#durableCommit = position.index;
      this.#raft.step({ kind: "persisted", index: position.index, term: position.term });
      this.#cycleAfterDurable();
    });
    this.#reportApplied();
    this.proposals.failSent("leaderChanged");
  }

  #onSoftState(next: SoftState): void {
    const previous = this.#softState;
    this.#softState = next;
    if (previous.leader !== NO_MEMBER && next.leader !== previous.leader) {
      // After a leadership transfer, the next leader is known at once. So clients' proposals wait for their outcome instead of
      // failing, which is quicker for the clients.
      if (next.term > previous.term && next.term === this.transferTerm) {
        this.proposals.onTransfer();
        this.#resubmitTerm = next.term;
      } else this.proposals.failSent("leaderChanged");
      for (const watcher of this.leaderWatchers) watcher();
    }
    this.#options.events.onSoftState(next, previous);
    if (next.leader !== NO_MEMBER) this.schedule(); // proposals and reads were held until now
  }

  #onRead(state: ReadState, now: number): void {
    const waitedMs = this.reads.confirm(state.request, state.index, now);
    if (waitedMs !== null) this.#options.stats.readIndexes.observe(waitedMs / 1000);
  }

  /**
   * Applies committed entries, and returns true if the next cycle has more to apply. It stops at an entry that is applied only in
   * part, at `deadlineMs`, or after `CYCLE_APPLY_BYTES`. The last limit does not stop a member that lags, so that it catches up.
   */
  #applyUntil(deadlineMs: number): boolean {
    if (this.#nextToApply === this.#committed.length || this.#pendingLoad !== null) return false;
    const machine = this.#options.machine();
    let cycleBytes = 0;
    if (!this.#isPartlyApplied) this.#applyTimer.start(this.#options.clock.now());
    while (this.#nextToApply < this.#committed.length) {
      const entry = this.#committed[this.#nextToApply];
      assert(entry !== undefined, "the queue of committed entries has no hole");
      if (!this.#applyOne(machine, entry)) {
        // A later cycle continues this partly applied entry. If it needs a disk read first, that read schedules the cycle.
        const waitsForDisk = this.#maybeLoad(machine);
        return !waitsForDisk;
      }
      const now = this.#options.clock.now();
      this.#applyTimer.onApplied(entry, now);
      cycleBytes += entry.data.length;
      const isAtByteLimit = cycleBytes >= CYCLE_APPLY_BYTES;
      if (now >= deadlineMs || (isAtByteLimit && !this.#isLagging(now))) break;
      if (isAtByteLimit) cycleBytes = 0;
    }
    return this.applyBacklog > 0;
  }

  /** Whether the last applied entry was committed more than `APPLY_LAG_MS` ago, or at an unknown time. */
  #isLagging(now: number): boolean {
    const committedAtMs = this.timeline.committed.passedAt(this.#applied);
    return committedAtMs === null || now - committedAtMs > APPLY_LAG_MS;
  }

  /**
   * Drops applied entries from the front of the queue, which never runs empty under load. Dropping copies the rest of the queue,
   * so it waits until half of the queue is applied. That keeps the cost per entry constant.
   */
  #maybeDropApplied(): void {
    if (this.#nextToApply === 0 || this.#nextToApply < this.applyBacklog) return;
    this.#committed = this.#committed.slice(this.#nextToApply);
    this.#nextToApply = 0;
  }

  /** Starts the disk read that the partly applied entry needs, if any. Returns whether the entry has to wait for that read. */
  #maybeLoad(machine: LoopStateMachine): boolean {
    const loading = machine.load();
    if (loading === null) return false;
    this.#pendingLoad = loading;
    // A snapshot or a stop may close the store during the read. The outcome of the read is ignored then.
    const isAwaited = (): boolean => this.#pendingLoad === loading && !this.#stopped;
    const onLoaded = (): void => {
      if (isAwaited()) this.#pendingLoad = null;
      this.schedule();
    };
    loading.then(onLoaded, (error: unknown) => {
      if (isAwaited()) this.#options.onFatal(error);
    });
    return true;
  }

  /** Applies an entry, or its next part. Returns true once the entry is applied completely. */
  #applyOne(machine: LoopStateMachine, entry: Entry): boolean {
    assert(entry.index === this.#applied + 1, "entries are applied in order, each once");
    const done = this.#isPartlyApplied ? machine.resume() : machine.apply(entry);
    this.#isPartlyApplied = !done;
    if (!done) {
      this.partialApplyCount++;
      return false;
    }
    this.#applied = entry.index;
    this.#nextToApply++;
    if (entry.term >= this.#resubmitTerm) {
      this.#resubmitTerm = Number.POSITIVE_INFINITY;
      this.proposals.resubmitBefore(entry.term);
    }
    if (entry.kind === EntryKind.membership) {
      this.#lastMembershipIndex = entry.index;
      this.#raft.step({
        kind: "membershipApplied",
        index: entry.index,
        membership: machine.membership() as Membership,
      });
    }
    return true;
  }
}
