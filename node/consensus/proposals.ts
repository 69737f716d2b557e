/**
 * Tracks proposals, which are writes that wait until their log entry is applied. A proposal comes from a client (`mayWait` is
 * true) or from the member itself. It is "waiting" for as long as it is tracked, in one of two states:
 *
 * - Held: `add` has queued it here.
 * - In flight, or "sent": the Raft loop has taken it with `takeUnsent`, and submitted it to Raft. It stays in flight until it is
 *   applied (`settle`), fails, or is held again.
 *
 * If the leader is lost while a proposal is in flight, the client gets an error. The exception is a leadership transfer: the
 * proposal is then submitted again, once it is certain that the old leader has dropped it.
 *
 * All proposals stay held while there is no leader. Clients' proposals also stay held while the member is behind in applying or
 * storing entries, and they are subject to a budget (--proposal-budget-bytes). With a budget of 64 MiB:
 *
 * - At most 8 MiB of clients' proposals are in flight, so that the member's own proposals never queue behind all of them.
 * - Once all proposals, held or in flight, take 32 MiB, the server accepts no more large requests.
 * - A client's proposal that would raise this total above 256 MiB is rejected.
 */
import { NumberMap } from "../../src/base/number-map.ts";
import { EntryKind } from "../../src/raft/types.ts";
import type { StepOutcome } from "../../src/raft/raft.ts";
import type { Reply } from "../../src/state-machine/reply.ts";

/** Why a proposal failed. Only after `tooMany` and `membershipPending` is it certain that it was not applied. */
export type ProposalFailure =
  | "tooMany"
  | "stopped"
  | "leaderChanged"
  | "linkLost"
  | "timedOut"
  | "timedOutNoLeader"
  | "stalled"
  | "membershipPending";

/** A command for the log, with the callbacks of the caller that waits for it. */
export interface Proposal {
  /** Lower 48 bits of the request id. */
  readonly sequence: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
  /** When the proposal was submitted to Raft, in monotonic milliseconds; -1 while it is not submitted. Set by `Proposals`. */
  sentAtMs: number;
  /** Index of its entry once that is applied; 0 before. Set by `Proposals`. */
  index: number;
  /**
   * True for a client's proposal, which may have to wait for the budget. False or absent for the member's own proposals, which
   * never do.
   */
  readonly mayWait?: boolean;
  /** True once the caller has gone, or no longer wants it. The proposal is then dropped, unless it was already submitted. */
  readonly isAbandoned?: boolean;
  /** True if it does no harm to apply the command twice, so that its client can repeat it after an unknown outcome. */
  readonly isRepeatable?: boolean;
  /** Called in the turn of the Raft loop that applied the entry. */
  onReply(reply: Reply): void;
  onFailure(failure: ProposalFailure): void;
}

/** A proposal that is held or in flight. */
interface Waiting {
  readonly proposal: Proposal;
  readonly addedAtMs: number;
  deadline: number;
  /** The term in which it was submitted last. */
  term: number;
}

/** Share of the budget that clients' proposals may use in flight. */
export const IN_FLIGHT_SHARE: number = 1 / 8;
/** Once this share of the budget is used, the server accepts no more large requests. */
const ROOM_SHARE = 1 / 2;
/** A client's proposal is rejected if all proposals together, including held ones, would exceed this multiple of the budget. */
const BUDGETS_MAX = 4;

export class Proposals {
  /**
   * All proposals by sequence number, in order of arrival. Their deadlines are not in order, because a proposal that was held for
   * lack of budget gets a new deadline when it is submitted.
   */
  readonly #waiting = new NumberMap<Waiting>();
  readonly #budgetBytes: number;
  readonly #timeoutMs: number;
  /** The held proposals of the member itself. This queue and the next may still list proposals that have timed out. */
  #heldOwn: Waiting[] = [];
  /** The held proposals of clients, in the order in which they will be submitted. */
  #heldOfClients: Waiting[] = [];
  /** Size of all proposals, held or in flight. */
  #bytes = 0;
  #clientBytesInFlight = 0;
  /** When clients' proposals were last submitted. */
  #clientsSubmittedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether a proposal was applied, or the store has written data, since the last call of `expire`. */
  #hasProgress = false;
  /** When `expire` last found `#hasProgress` true. */
  #progressAtMs = Number.NEGATIVE_INFINITY;
  /** Whether Raft rejected the last submission. `isDue` is then false, so the Raft loop does not retry in a busy loop. */
  #wasRejected = false;
  /** The Raft term as of the last call of `takeUnsent`. `#markSent` records it for each proposal, for `resubmitBefore`. */
  #term = 0;
  #stopped = false;
  failedCount = 0;

  constructor(budgetBytes: number, timeoutMs: number) {
    this.#budgetBytes = budgetBytes;
    this.#timeoutMs = timeoutMs;
  }

  get count(): number {
    return this.#waiting.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Bytes of large requests that the server may still accept. Not positive once `ROOM_SHARE` of the budget is used. */
  get roomBytes(): number {
    return this.#budgetBytes * ROOM_SHARE - this.#bytes;
  }

  /** Whether a client's held proposal can be submitted now. The Raft loop then schedules a turn. */
  get isDue(): boolean {
    const [next] = this.#heldOfClients;
    return next !== undefined && !this.#wasRejected && this.#fitsInFlight(next.proposal);
  }

  /** Queues a proposal. Returns false if the proposal was rejected; its `onFailure` has been called then. */
  add(proposal: Proposal, now: number): boolean {
    const isFull =
      proposal.mayWait === true &&
      this.#bytes + proposal.data.length > BUDGETS_MAX * this.#budgetBytes;
    if (this.#stopped || isFull) {
      this.failedCount++;
      proposal.onFailure(this.#stopped ? "stopped" : "tooMany");
      return false;
    }
    const waiting: Waiting = { proposal, addedAtMs: now, deadline: now + this.#timeoutMs, term: 0 };
    this.#waiting.set(proposal.sequence, waiting);
    if (proposal.mayWait === true) this.#heldOfClients.push(waiting);
    else this.#heldOwn.push(waiting);
    this.#bytes += proposal.data.length;
    return true;
  }

  /**
   * Returns the proposals to submit now, and marks them as submitted: all of the member's own and, if `withClients`, as many of
   * the clients' as the budget allows. `withClients` is false while the member is behind in applying or storing entries.
   *
   * An abandoned proposal fails instead of being submitted. `ProposalFailure` has no value for that, so the member's own proposal
   * gets "leaderChanged", and a client's gets "timedOut".
   */
  takeUnsent(now: number, withClients: boolean, term: number): readonly Proposal[] {
    const taken: Proposal[] = [];
    this.#term = term;
    this.#wasRejected = false;
    this.#takeOwn(now, taken);
    if (withClients && this.#heldOfClients.length > 0) this.#takeOfClients(now, taken);
    return taken;
  }

  /** Moves all held proposals of the member itself to `taken`. */
  #takeOwn(now: number, taken: Proposal[]): void {
    for (const waiting of this.#heldOwn) {
      if (!this.#isStillWaiting(waiting)) continue;
      if (waiting.proposal.isAbandoned === true) this.#fail(waiting, "leaderChanged");
      else this.#markSent(waiting, now, taken);
    }
    if (this.#heldOwn.length > 0) this.#heldOwn = [];
  }

  /** Moves the held proposals of clients to `taken`, in order, and stops at the first one that does not fit in flight. */
  #takeOfClients(now: number, taken: Proposal[]): void {
    let dequeued = 0;
    for (const waiting of this.#heldOfClients) {
      const { proposal } = waiting;
      if (this.#isStillWaiting(waiting)) {
        if (!this.#fitsInFlight(proposal)) break;
        // If other clients' proposals were submitted after this one arrived, it had to wait for its turn. That time does not
        // count toward its timeout, which starts again now.
        const wasHeldForBudget = waiting.addedAtMs < this.#clientsSubmittedAtMs;
        if (wasHeldForBudget) waiting.deadline = now + this.#timeoutMs;
        if (proposal.isAbandoned === true) this.#fail(waiting, "timedOut");
        else this.#markSent(waiting, now, taken);
      }
      dequeued++;
    }
    if (dequeued > 0) this.#clientsSubmittedAtMs = now;
    this.#heldOfClients =
      dequeued === this.#heldOfClients.length ? [] : this.#heldOfClients.slice(dequeued);
  }

  /** Returns whether a queued proposal is still waiting. It is not if it has timed out while it was held. */
  #isStillWaiting(waiting: Waiting): boolean {
    return this.#waiting.get(waiting.proposal.sequence) === waiting;
  }

  #fitsInFlight({ data }: Proposal): boolean {
    // With nothing in flight, any proposal fits. Otherwise a proposal that is larger than the limit would never be submitted.
    return (
      this.#clientBytesInFlight === 0 ||
      this.#clientBytesInFlight + data.length <= this.#budgetBytes * IN_FLIGHT_SHARE
    );
  }

  #markSent(waiting: Waiting, now: number, taken: Proposal[]): void {
    const { proposal } = waiting;
    waiting.term = this.#term;
    proposal.sentAtMs = now;
    if (proposal.mayWait === true) this.#clientBytesInFlight += proposal.data.length;
    taken.push(proposal);
  }

  /**
   * Holds proposals again, in their order, after Raft has rejected them. A membership change fails instead if Raft rejected it
   * because another change is pending.
   */
  requeue(taken: readonly Proposal[], outcome: StepOutcome): void {
    const held: Waiting[] = [];
    for (const proposal of taken) {
      const waiting = this.#waiting.get(proposal.sequence);
      if (waiting === undefined) continue;
      this.#markUnsent(proposal);
      if (outcome === "membershipPending" && proposal.kind === EntryKind.membership)
        this.#fail(waiting, "membershipPending");
      else if (proposal.mayWait === true) held.push(waiting);
      else this.#heldOwn.push(waiting);
    }
    if (held.length > 0) this.#heldOfClients = [...held, ...this.#heldOfClients];
    this.#wasRejected = true;
  }

  #markUnsent(proposal: Proposal): void {
    if (proposal.sentAtMs >= 0 && proposal.mayWait === true) {
      this.#clientBytesInFlight -= proposal.data.length;
    }
    proposal.sentAtMs = -1;
  }

  isWaiting(sequence: number): boolean {
    return this.#waiting.has(sequence);
  }

  /** Passes the reply to the proposal whose entry was applied at `index`. */
  settle(sequence: number, reply: Reply, index: number): void {
    const waiting = this.#waiting.get(sequence);
    if (waiting === undefined) return;
    this.#forget(waiting);
    this.#hasProgress = true;
    waiting.proposal.index = index;
    waiting.proposal.onReply(reply);
  }

  /** Fails all submitted proposals: the leader that would have committed them may be gone. */
  failSent(failure: ProposalFailure): void {
    for (const waiting of this.#waiting.values()) {
      if (waiting.proposal.sentAtMs >= 0) this.#fail(waiting, failure);
    }
  }

  /**
   * Fails the repeatable proposals that were added by `addedByMs`, because this member does not apply entries. Any other proposal
   * waits for its timeout, since its client would not know whether it was applied.
   */
  failStalled(addedByMs: number): void {
    for (const waiting of this.#waiting.values()) {
      if (waiting.proposal.isRepeatable === true && waiting.addedAtMs <= addedByMs)
        this.#fail(waiting, "stalled");
    }
  }

  /**
   * Called after a leadership transfer. Fails the member's own submitted proposals, because they rest on what the member knew
   * under the former leader. Clients' proposals keep waiting, since they may still be committed.
   */
  onTransfer(): void {
    for (const waiting of this.#waiting.values()) {
      const { mayWait, sentAtMs } = waiting.proposal;
      if (sentAtMs >= 0 && mayWait !== true) this.#fail(waiting, "leaderChanged");
    }
  }

  /**
   * Holds the clients' proposals of earlier terms again, so that they are resubmitted. Called when an entry of `term` was
   * applied. A leader accepts only proposals that were submitted in its own term, and no entry of an earlier term can follow the
   * applied one. So any proposal of an earlier term that is still in flight was dropped.
   */
  resubmitBefore(term: number): void {
    const dropped = [...this.#waiting.values()].filter(
      ({ proposal, term: sentInTerm }) =>
        proposal.mayWait === true && proposal.sentAtMs >= 0 && sentInTerm < term,
    );
    for (const { proposal } of dropped) this.#markUnsent(proposal);
    this.#heldOfClients = [...dropped, ...this.#heldOfClients];
  }

  /**
   * Records that the store has written data. Held proposals may be waiting for the store to catch up, so this counts as progress,
   * which keeps them from timing out in `expire`.
   */
  onStored(): void {
    this.#hasProgress = true;
  }

  /**
   * Fails the proposals whose deadlines have passed. A held proposal is spared if there is a leader, and if the member has
   * applied a proposal or stored data within the last timeout. The member is then busy, not stuck, and the proposal only waits
   * for its turn.
   */
  expire(now: number, noLeader: boolean): void {
    if (this.#hasProgress) this.#progressAtMs = now;
    this.#hasProgress = false;
    for (const waiting of this.#waiting.values()) {
      if (waiting.deadline > now) continue;
      const hasRecentProgress = !noLeader && this.#progressAtMs + this.#timeoutMs > now;
      const isHeld = waiting.proposal.sentAtMs < 0;
      if (isHeld && hasRecentProgress) continue;
      this.#fail(waiting, noLeader ? "timedOutNoLeader" : "timedOut");
    }
  }

  stop(): void {
    this.#stopped = true;
    for (const waiting of this.#waiting.values()) this.#fail(waiting, "stopped");
  }

  #fail(waiting: Waiting, failure: ProposalFailure): void {
    this.#forget(waiting);
    this.failedCount++;
    waiting.proposal.onFailure(failure);
  }

  #forget(waiting: Waiting): void {
    this.#waiting.delete(waiting.proposal.sequence);
    const { data, mayWait, sentAtMs } = waiting.proposal;
    this.#bytes -= data.length;
    if (mayWait === true && sentAtMs >= 0) this.#clientBytesInFlight -= data.length;
  }
}
