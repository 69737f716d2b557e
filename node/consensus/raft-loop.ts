/**
 * The Raft loop. Each turn passes received messages and requests to Raft, then persists, sends and applies what Raft
 * returns.
 *
 * A turn takes everything that arrived since the last one, so that many requests share one log write, one message to
 * each peer and one write to each client socket. A turn never waits: slow work schedules another turn when it is done.
 */
import { assert } from "../../src/base/assert.ts";
import type { Message } from "../../src/raft/message.ts";
import type { Raft } from "../../src/raft/raft.ts";
import type { ReadState, Ready, SoftState } from "../../src/raft/ready.ts";
import { EntryKind, NO_MEMBER } from "../../src/raft/types.ts";
import type {
  Entry,
  HardState,
  Index,
  MemberId,
  Membership,
  SnapshotMark,
  Term,
} from "../../src/raft/types.ts";
import type { LoopStateMachine, LoopOptions } from "./loop-options.ts";
import { Proposals, type Proposal } from "./proposals.ts";
import { LinearizableReads, type ReadWaiter } from "./linearizable-reads.ts";
import { Timeline } from "../stats/log-timeline.ts";

/** A turn applies entries for this long at most. */
const APPLY_SLICE_MS = 8;
/** With more committed entries waiting to be applied, clients' proposals wait. */
const APPLY_BACKLOG_MAX = 5_000;
/**
 * While entries are applied, the clock is read after this many entries or bytes, whichever comes first. Reading it after every
 * entry would add a tenth to the time of a small one.
 */
const ENTRIES_PER_CLOCK_READ = 16;
const BYTES_PER_CLOCK_READ = 16_384;
/**
 * A turn also ends after it has applied this many bytes of entries. Clients then get their replies, and prepare their next large
 * writes while the remaining entries are applied. Flushing the replies within the turn would not work, because a TLS socket takes
 * only one write in each iteration of the event loop.
 */
const APPLY_SLICE_BYTES = 65_536;
/**
 * `APPLY_SLICE_BYTES` does not end a turn while the entries being applied were committed more than this long ago. A follower with
 * long turns would otherwise never catch up.
 */
const APPLY_LAG_MS = 100;
/**
 * A lone proposal, one with no other writes in flight, normally starts a turn at once. But every Nth one first waits until all
 * sockets are read, with N being this number. A single member with a fast disk completes a write before it reads the next socket.
 * Without the wait, the writes of many concurrent clients would all seem alone, and each would get its own sync.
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
  readonly timeline: Timeline = new Timeline();
  /** Called when the known leader changes, or is lost. */
  readonly leaderWatchers: Set<() => void> = new Set();
  turns = 0;
  /** Counts the parts of entries that were applied in several turns. */
  slices = 0;
  /** The latest term whose election was started by a leadership transfer, as far as this member knows; 0 if there was none. */
  transferTerm = 0;
  /** Counts the received messages that only a leader sends: appends and heartbeats. */
  leaderMessages = 0;

  #turnDue = false;
  #inTurn = false;
  #tickDue = false;
  #stopped = false;

  /** Committed entries, applied in order. Those from `#committedAt` on are not yet applied. */
  #committed: Entry[] = [];
  #committedAt = 0;
  /** The entry at `#committedAt` has been applied in part. */
  #applying = false;
  /** The disk read for which the partly applied entry waits, or null. */
  #loading: Promise<void> | null = null;
  /** Start time and first index of the entries that were applied since the clock was last read. */
  #applySinceMs = 0;
  #applySinceIndex = 0;
  #applied: Index;
  /** The index of the last entry that was appended to the log, if it was the only entry of its write. Otherwise 0. */
  #loneIndex = 0;
  #softState: SoftState = NO_SOFT_STATE;
  /** The newest hard state in which only `commit` moved. It is written together with the next entries. */
  #lazyHardState: HardState | null = null;
  #lazySinceMs = 0;
  #hardState: HardState;
  /** The highest commit index on disk: a restarted member knows that the entries up to it are committed. */
  #durableCommit: Index;
  /**
   * The term that a leadership transfer has begun. Once an entry of this term is applied, the proposals that the transfer has
   * dropped are submitted again. Infinity if no transfer is pending.
   */
  #resubmitTerm = Number.POSITIVE_INFINITY;
  /** Index of the last change of the members that was applied since the start. */
  #membersChangedAt = 0;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#raft = options.raft;
    this.#applied = options.applied;
    this.#hardState = options.hardState;
    this.#durableCommit = options.hardState.commit;
    this.proposals = new Proposals(options.proposalBudgetBytes, options.requestTimeoutMs);
    this.reads = new LinearizableReads(options.requestTimeoutMs);
  }

  get applied(): Index {
    return this.#applied;
  }

  /** Whether this member would know the current members after a restart. */
  get hasDurableMembers(): boolean {
    return this.#membersChangedAt <= this.#durableCommit;
  }

  /** Committed entries that are not yet applied. */
  get applyBacklog(): number {
    return this.#committed.length - this.#committedAt;
  }

  get softState(): SoftState {
    return this.#softState;
  }

  readonly isLeaderUpToDate = (): boolean => this.#raft.isLeaderUpToDate();

  leadsIn(term: Term): boolean {
    return this.#raft.leadsIn(term);
  }

  termAt(index: Index): Term | null {
    return this.#raft.termAt(index);
  }

  reinstatementOf(member: MemberId): Index | null {
    return this.#raft.reinstatementOf(member);
  }

  /** Bytes of clients' writes that can be accepted now; not positive if they have to wait. */
  get roomBytes(): number {
    return this.#isBehind() ? 0 : this.proposals.roomBytes;
  }

  /** The store has written data, so held proposals may continue. */
  onStored(): void {
    this.proposals.onStored();
    this.#maybeContinue();
  }

  #maybeContinue(): void {
    if (this.#softState.leader === NO_MEMBER) return;
    if (this.proposals.isDue && !this.#isBehind()) this.schedule();
  }

  /**
   * Called at each clock tick. A turn passes at most one tick to Raft. A late tick waits until the received messages are read, so
   * that a blocked event loop does not look like missed heartbeats. A tick that is on time runs its turn at once, which saves an
   * iteration of the event loop.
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
      // End the process. If the error were thrown, the caller would only fail one stream or transfer, and the member would serve
      // on.
      return this.#options.onFatal(error);
    }
    const { kind } = message;
    if (kind === "append" || kind === "heartbeat") this.leaderMessages++;
    else if (kind === "timeoutNow") this.transferTerm = message.term + 1;
    else if (kind === "vote" && message.transfer) this.transferTerm = message.term;
    if (kind === "readIndex" || (kind === "heartbeat" && message.context > 0))
      this.#options.stats.readActivity++;
    if (kind === "append" || kind === "appendReply" || kind === "propose") this.#scheduleWrite();
    else this.schedule();
  }

  /** Queues a command. If it is rejected, its `onFailure` is called before this returns. */
  propose(proposal: Proposal): void {
    if (!this.proposals.add(proposal, this.#options.clock.now())) return;
    if (this.#loneIndex % LONE_PROPOSALS_PER_WAIT === 0) this.schedule();
    else this.#scheduleWrite();
  }

  /**
   * Schedules the turn for the next step of a write. The turn normally waits until all sockets are read, so that writes are
   * batched. If this write is the only one in flight, and the previous write was alone too, the turn runs at once.
   */
  #scheduleWrite(): void {
    const isAlone = this.#loneIndex > 0 && this.#loneIndex - this.#applied <= 1;
    this.schedule(isAlone && this.proposals.count <= 1 && !this.#inTurn);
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
   * Tells Raft whether a member's vote is suspended. The resulting messages are sent with the next turn. No turn is scheduled
   * here, because this member may not have started yet.
   */
  setSuspended(member: MemberId, isSuspended: boolean): void {
    this.#raft.step({ kind: "suspension", member, isSuspended });
  }

  onUnreachable(peer: MemberId): void {
    this.#raft.step({ kind: "unreachable", peer });
    if (peer === this.#softState.leader) this.proposals.failSent("linkLost");
    this.schedule();
  }

  onDisconnected(peer: MemberId, refusals: number): void {
    this.#raft.step({ kind: "disconnected", peer, refusals });
    this.schedule();
  }

  onSnapshotEnded(peer: MemberId): void {
    this.#raft.step({ kind: "snapshotEnded", peer });
    this.schedule();
  }

  schedule(atOnce: boolean = false): void {
    if (this.#turnDue || this.#stopped) return;
    this.#turnDue = true;
    this.#options.soon(this.#turn, atOnce);
  }

  /** Ends the loop. Everything that waits fails with "server stopped". */
  stop(): void {
    this.#stopped = true;
    this.proposals.stop();
    this.reads.stop();
  }

  readonly #turn = (): void => {
    if (this.#stopped) return;
    this.#turnDue = false;
    this.#inTurn = true;
    this.turns++;
    const now = this.#options.clock.now();
    if (this.#tickDue) {
      this.#tickDue = false;
      this.#raft.step({ kind: "tick" });
      this.proposals.expire(now, this.#softState.leader === NO_MEMBER);
      this.reads.expire(now);
    }
    this.#submit(now);
    this.#drive(now);
    this.#maybeSaveCommit(now);
    this.#inTurn = false;
    this.#maybeContinue();
    this.#options.events.endOfTurn(this.#applied);
  };

  /** Submits all waiting proposals in one step, and all waiting reads as one read request. */
  #submit(now: number): void {
    if (this.#softState.leader === NO_MEMBER) return; // held until there is a leader
    const entries = this.proposals.takeUnsent(now, !this.#isBehind(), this.#raft.term);
    if (entries.length > 0) {
      this.#options.stats.proposalsPerTurn.observe(entries.length);
      const outcome = this.#raft.step({ kind: "propose", entries });
      if (outcome !== "done") this.proposals.requeue(entries, outcome);
    }
    const request = this.reads.takeUnsent(now);
    if (request !== null && this.#raft.step({ kind: "read", request }) !== "done") {
      this.reads.hold(request);
    }
  }

  /** Whether clients' proposals have to wait because applying or storing committed entries takes too long. */
  #isBehind(): boolean {
    return this.applyBacklog > APPLY_BACKLOG_MAX || this.#options.isStoreFull();
  }

  #drive(now: number): void {
    const until = now + APPLY_SLICE_MS;
    for (;;) {
      while (this.#raft.hasReady()) this.#handle(this.#raft.ready(), now);
      const before = this.#applied;
      const more = this.#applyUntil(until);
      this.#maybeDropApplied();
      if (this.#applied > before) this.#raft.step({ kind: "applied", index: this.#applied });
      this.reads.release(this.#applied, now);
      if (more) {
        this.schedule();
        return;
      }
      if (!this.#raft.hasReady()) return;
    }
  }

  #handle(ready: Ready, now: number): void {
    if (ready.softState !== null) this.#onSoftState(ready.softState);
    if (ready.hardState !== null) this.#hardState = ready.hardState;
    if (ready.snapshot !== null) this.#installSnapshot(ready.snapshot);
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
    const appended = this.timeline.appended.passedAt(last.index);
    if (appended !== null) this.#options.stats.commits.observe((now - appended) / 1000);
  }

  /** Writes the entries of a `Ready`. The acknowledgements in it are sent once the write is durable. */
  #persist(ready: Ready, now: number): void {
    const { append, sendAfterSync } = ready;
    const hardState = ready.hardState ?? this.#lazyHardState;
    if (append.length === 0 && !ready.mustSync && !this.#mustSaveCommit(ready, hardState)) {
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
        this.timeline.durable.add(last.index, this.#options.clock.now());
        this.#raft.step({ kind: "persisted", index: last.index, term: last.term });
      }
      if (hardState !== null) this.#durableCommit = hardState.commit;
      if (sendAfterSync.length > 0) this.#options.events.send(sendAfterSync);
      this.#afterDurable();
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

  /**
   * Sends messages that must follow earlier writes but need none of their own, such as the answer to a new commit
   * index.
   */
  #sendAfterAppends(messages: readonly Message[]): void {
    this.#options.log.afterAppends(() => {
      if (this.#stopped) return;
      this.#options.events.send(messages);
      if (!this.#inTurn) this.#afterDurable();
    });
  }

  /** Runs the next turn before the sockets are read, so that what this write committed is answered without delay. */
  #afterDurable(): void {
    if (this.#turnDue && !this.#inTurn) return;
    this.#turnDue = true;
    queueMicrotask(this.#turn);
  }

  #installSnapshot(mark: SnapshotMark): void {
    assert(mark.index > this.#applied, "an installed snapshot is newer than the store");
    this.#committed = [];
    this.#committedAt = 0;
    this.#applying = false;
    this.#loading = null;
    this.#options.events.installSnapshot(mark);
    this.#applied = mark.index;
    this.#lazyHardState = null;
    this.#options.log.reset(mark.index, mark.term, this.#hardState, () => {
      if (this.#stopped) return;
      this.#durableCommit = mark.index;
      this.#raft.step({ kind: "persisted", index: mark.index, term: mark.term });
      this.#afterDurable();
    });
    this.#raft.step({ kind: "applied", index: mark.index });
    this.proposals.failSent("leaderChanged");
  }

  #onSoftState(next: SoftState): void {
    const before = this.#softState;
    this.#softState = next;
    if (before.leader !== NO_MEMBER && next.leader !== before.leader) {
      // After a leadership transfer, the next leader is known at once. So clients' proposals wait for their outcome instead of
      // failing, which is quicker for the clients.
      if (next.term > before.term && next.term === this.transferTerm) {
        this.proposals.onTransfer();
        this.#resubmitTerm = next.term;
      } else this.proposals.failSent("leaderChanged");
      for (const watcher of this.leaderWatchers) watcher();
    }
    this.#options.events.onSoftState(next, before);
    if (next.leader !== NO_MEMBER) this.schedule(); // proposals and reads were held until now
  }

  #onRead(state: ReadState, now: number): void {
    const waitedMs = this.reads.confirm(state.request, state.index, now);
    if (waitedMs !== null) this.#options.stats.readIndexes.observe(waitedMs / 1000);
  }

  /** Applies committed entries until `until`. Returns true if some are left that the next turn can apply. */
  #applyUntil(until: number): boolean {
    if (this.#committedAt === this.#committed.length || this.#loading !== null) return false;
    const machine = this.#options.machine();
    let sinceClock = 0;
    let bytes = 0;
    let sliceBytes = 0;
    if (!this.#applying) this.#beginApply(this.#options.clock.now());
    while (this.#committedAt < this.#committed.length) {
      const entry = this.#committed[this.#committedAt];
      assert(entry !== undefined, "the queue of committed entries has no hole");
      if (!this.#applyOne(machine, entry)) return !this.#maybeLoad(machine);
      bytes += entry.data.length;
      if (++sinceClock >= ENTRIES_PER_CLOCK_READ || bytes >= BYTES_PER_CLOCK_READ) {
        sliceBytes += bytes;
        sinceClock = 0;
        bytes = 0;
        const now = this.#options.clock.now();
        this.#endApply(now);
        if (now >= until) break;
        if (sliceBytes < APPLY_SLICE_BYTES) continue;
        if (!this.#isLagging(now)) break;
        sliceBytes = 0;
      }
    }
    if (sinceClock > 0) this.#endApply(this.#options.clock.now());
    return this.applyBacklog > 0;
  }

  #isLagging(now: number): boolean {
    const committedAtMs = this.timeline.committed.passedAt(this.#applied);
    return committedAtMs === null || now - committedAtMs > APPLY_LAG_MS;
  }

  /**
   * Drops applied entries from the front of the queue, which never runs empty under load. Dropping copies the rest of the queue,
   * so it waits until half of the queue is applied. That keeps the cost per entry constant.
   */
  #maybeDropApplied(): void {
    if (this.#committedAt === 0 || this.#committedAt < this.applyBacklog) return;
    this.#committed = this.#committed.slice(this.#committedAt);
    this.#committedAt = 0;
  }

  /** Starts the disk read that the partly applied entry needs, if any. Returns whether the entry has to wait for that read. */
  #maybeLoad(machine: LoopStateMachine): boolean {
    const loading = machine.load();
    if (loading === null) return false;
    this.#loading = loading;
    // A snapshot or a stop may close the store during the read. The outcome of the read is ignored then.
    const isAwaited = (): boolean => this.#loading === loading && !this.#stopped;
    const onLoaded = (): void => {
      if (isAwaited()) this.#loading = null;
      this.schedule();
    };
    loading.then(onLoaded, (error: unknown) => {
      if (isAwaited()) this.#options.onFatal(error);
    });
    return true;
  }

  #beginApply(now: number): void {
    this.#applySinceMs = now;
    this.#applySinceIndex = this.#applied + 1;
  }

  /**
   * Records how long the entries since the last reading of the clock took, and warns if that was too long. For an entry that was
   * applied in parts, the time includes the turns in between.
   */
  #endApply(now: number): void {
    const { stats, logger, warnApplyMs } = this.#options;
    const tookMs = now - this.#applySinceMs;
    this.timeline.applied.add(this.#applied, now);
    if (tookMs > warnApplyMs) {
      stats.slowApplies++;
      const entries = { first: this.#applySinceIndex, last: this.#applied };
      const operations = stats.applies.pendingOps();
      logger.warn({ ...entries, operations, ms: Math.round(tookMs) }, "apply took too long");
    }
    stats.applies.onClock(tookMs / 1000);
    this.#beginApply(now);
  }

  /** Applies an entry, or its next part. Returns true once the entry is applied completely. */
  #applyOne(machine: LoopStateMachine, entry: Entry): boolean {
    assert(entry.index === this.#applied + 1, "entries are applied in order, each once");
    const done = this.#applying ? machine.resume() : machine.apply(entry);
    this.#applying = !done;
    if (!done) {
      this.slices++;
      return false;
    }
    this.#applied = entry.index;
    this.#committedAt++;
    if (entry.term >= this.#resubmitTerm) {
      this.#resubmitTerm = Number.POSITIVE_INFINITY;
      this.proposals.resubmitBefore(entry.term);
    }
    if (entry.kind === EntryKind.membership) {
      this.#membersChangedAt = entry.index;
      this.#raft.step({
        kind: "membershipApplied",
        index: entry.index,
        membership: machine.membership() as Membership,
      });
    }
    return true;
  }
}
