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
 * storing entries, or while the `WriteWindow` is full. Clients then take turns, and a light client, which has only a few small
 * proposals held, passes the window. At most an eighth of --proposal-budget-bytes is in flight for clients, so that the member's
 * own proposals never queue behind all of them. The held proposals need no limit here, because their calls count in the account
 * `calls`.
 */
import { type Caller, FairQueue, type Share, UPKEEP } from "../../../src/base/fair-queue.ts";
import { NumberMap } from "../../../src/base/number-map.ts";
import { EntryKind } from "../../../src/raft/types.ts";
import type { StepOutcome } from "../../../src/raft/raft.ts";
import type { Reply } from "../../../src/state-machine/reply.ts";
import { ENTRY_COST } from "./write-cost.ts";
import { WriteWindow } from "./write-window.ts";

/** Why a proposal failed. Only after `membershipPending` is it certain that it was not applied. */
export type ProposalFailure =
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
  /** The call of a client's proposal. */
  readonly caller?: Caller;
  /** The cost of the keys that the entry visits: see `keysCostOf`. */
  readonly keysCost?: number;
  /** The size of the values that the entry stores without containing them: see `keptBytesOf`. */
  readonly keptBytes?: number;
  /** True once the caller has gone, or no longer wants it. The proposal is then dropped, unless it was already submitted. */
  readonly isAbandoned?: boolean;
  /** True if it does no harm to apply the command twice, so that its client can repeat it after an unknown outcome. */
  readonly isRepeatable?: boolean;
  /** Called in the cycle of the Raft loop that applied the entry. */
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
  readonly cost: number;
  /** Whether it is in flight outside the window, because its client is light. */
  isLight: boolean;
}

/** Share of the budget that clients' proposals may use in flight. */
const IN_FLIGHT_SHARE = 1 / 8;
/** A client is light if its held proposals cost at most this together, as 25 small puts do. */
const LIGHT_COST = 64 * 1024;
/** The most that all light clients together may have in flight outside the window. */
const LIGHT_IN_FLIGHT_COST = 256 * 1024;
/** The longest turn of a client or a connection. It has room for the largest put by default, or for 800 small ones. */
const TURN_COST_MAX = 2 * 1024 * 1024;
/** The queue of held proposals counts as moving for this long after one was submitted. */
const MOVING_MS = 1_000;

/** With more committed entries waiting to be applied, clients' proposals wait. */
const APPLY_BACKLOG_MAX = 5_000;
/** Light clients may write until the store's buffer has this multiple of its limit, so that they do not wait for an import. */
const LIGHT_STORE_FILL = 1.5;

/** More members than any cluster has. */
const SENDERS_MAX = 16;

/**
 * Returns how many uncommitted bytes a leader accepts. That is more than all members together can have in flight, because the
 * leader drops a follower's proposal beyond it in silence. A member may exceed its share of the budget by one request.
 */
export function uncommittedBytesMaxOf(budgetBytes: number, requestBytesMax: number): number {
  return SENDERS_MAX * (budgetBytes * IN_FLIGHT_SHARE + requestBytesMax);
}

/** Whose proposals may be submitted besides the member's own. */
export type TurnsFor = "allClients" | "lightClients" | "noClients";

/** Clients' proposals have to wait while applying or storing committed entries takes too long. See `LoopOptions.storeFill`. */
export function turnsFor(applyBacklog: number, storeFill: number): TurnsFor {
  if (applyBacklog > APPLY_BACKLOG_MAX || storeFill >= LIGHT_STORE_FILL) return "noClients";
  return storeFill >= 1 ? "lightClients" : "allClients";
}

export class Proposals {
  readonly window: WriteWindow = new WriteWindow();
  /**
   * All proposals by sequence number, in order of arrival. Their deadlines are not in order, because a proposal that was held for
   * lack of budget gets a new deadline when it is submitted.
   */
  readonly #waiting = new NumberMap<Waiting>();
  readonly #budgetBytes: number;
  readonly #timeoutMs: number;
  /** The held proposals of the member itself. This list and the next two may still list proposals that have timed out. */
  #heldOwn: Waiting[] = [];
  /** Clients' proposals that Raft has rejected or dropped. They have had their turn, and are submitted first. */
  #heldAgain: Waiting[] = [];
  /** Clients' proposals since the last `takeUnsent`. Most are submitted from here, and never enter `#turns`. */
  readonly #arrived: Waiting[] = [];
  /** Clients' proposals that could not be submitted at once. */
  readonly #turns = new FairQueue<Waiting>(TURN_COST_MAX);
  #clientBytesInFlight = 0;
  /** The cost of clients' proposals in flight, within the window and outside it. */
  #windowCost = 0;
  #lightCost = 0;
  /** Whether the window has held back a proposal since the last call of `expire`. */
  #wasWindowFull = false;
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

  /** Whether a client's held proposal can be submitted now. The Raft loop then schedules a cycle. */
  isDue(allowed: TurnsFor): boolean {
    if (allowed === "noClients" || this.#wasRejected) return false;
    const [again] = this.#heldAgain;
    if (again !== undefined) return allowed === "allClients" && this.#fitsBudget(again);
    if (this.#arrived.length > 0) return true;
    if (this.#turns.size === 0) return false;
    const isNextDue = allowed === "allClients" && this.#fitsWindow(this.#turns.peek());
    return isNextDue || this.#fitsAsLight(this.#turns.peekLight(LIGHT_COST));
  }

  /** Returns null if no client has had a turn lately, because the member then waits for something other than a client. */
  heaviest(now: number): Share | null {
    return now - this.#clientsSubmittedAtMs < MOVING_MS ? this.#turns.heaviest() : null;
  }

  /** Queues a proposal. Returns false if the member has stopped; its `onFailure` has been called then. */
  add(proposal: Proposal, now: number): boolean {
    const cost = ENTRY_COST + bytesInFlightOf(proposal) + (proposal.keysCost ?? 0);
    if (this.#stopped) {
      this.failedCount++;
      proposal.onFailure("stopped");
      return false;
    }
    const deadline = now + this.#timeoutMs;
    const waiting: Waiting = { proposal, addedAtMs: now, deadline, term: 0, cost, isLight: false };
    this.#waiting.set(proposal.sequence, waiting);
    if (proposal.mayWait === true) this.#arrived.push(waiting);
    else this.#heldOwn.push(waiting);
    return true;
  }

  /**
   * Returns the proposals to submit now, and marks them as submitted: all of the member's own, and as many of the `allowed`
   * clients' as fit in flight.
   *
   * An abandoned proposal fails instead of being submitted. `ProposalFailure` has no value for that, so the member's own proposal
   * gets "leaderChanged", and a client's gets "timedOut".
   */
  takeUnsent(now: number, allowed: TurnsFor, term: number): readonly Proposal[] {
    const taken: Proposal[] = [];
    this.#term = term;
    this.#wasRejected = false;
    this.window.maybeEndPause(now);
    this.#takeOwn(now, taken);
    const ownCount = taken.length;
    if (allowed === "allClients" && this.#heldAgain.length > 0) this.#takeHeldAgain(now, taken);
    if (allowed === "noClients" || this.#heldAgain.length > 0) this.#queueArrived(0);
    else this.#takeInTurn(now, allowed, taken);
    if (taken.length > ownCount) this.#clientsSubmittedAtMs = now;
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

  #takeHeldAgain(now: number, taken: Proposal[]): void {
    let count = 0;
    for (const waiting of this.#heldAgain) {
      if (!this.#fitsBudget(waiting)) break;
      this.#takeOfClient(waiting, now, taken);
      count++;
    }
    this.#heldAgain = this.#heldAgain.slice(count);
  }

  #takeInTurn(now: number, allowed: TurnsFor, taken: Proposal[]): void {
    const [arrived, turns] = [this.#arrived, this.#turns];
    let count = 0;
    if (allowed === "allClients" && turns.size === 0)
      while (this.#fitsWindow(arrived[count]))
        this.#takeOfClient(arrived[count++] as Waiting, now, taken);
    this.#queueArrived(count);
    if (turns.size === 0) return;
    if (turns.clientCount > 1) this.window.onShared();
    if (allowed === "allClients") {
      while (this.#fitsWindow(turns.peek()))
        this.#takeOfClient(turns.shift() as Waiting, now, taken);
      const next = turns.peek();
      if (next !== undefined && !this.window.isPaused && this.#fitsBudget(next))
        this.#wasWindowFull = true;
    }
    while (this.#fitsAsLight(turns.peekLight(LIGHT_COST))) {
      const waiting = turns.shiftLight(LIGHT_COST) as Waiting;
      waiting.isLight = true;
      this.#takeOfClient(waiting, now, taken);
    }
  }

  /** Empties `#arrived`, and moves its proposals from position `from` on to `#turns`. */
  #queueArrived(from: number): void {
    for (let at = from; at < this.#arrived.length; at++) {
      const waiting = this.#arrived[at] as Waiting;
      if (this.#isStillWaiting(waiting))
        this.#turns.push(waiting.proposal.caller ?? UPKEEP, waiting, waiting.cost);
    }
    this.#arrived.length = 0;
  }

  #takeOfClient(waiting: Waiting, now: number, taken: Proposal[]): void {
    if (!this.#isStillWaiting(waiting)) return;
    // If other clients' proposals were submitted after this one arrived, it had to wait for its turn. That time does not count
    // toward its timeout, which starts again now.
    if (waiting.addedAtMs < this.#clientsSubmittedAtMs) waiting.deadline = now + this.#timeoutMs;
    if (waiting.proposal.isAbandoned === true) this.#fail(waiting, "timedOut");
    else this.#markSent(waiting, now, taken);
  }

  /** Returns whether a queued proposal is still waiting. It is not if it has timed out while it was held. */
  #isStillWaiting(waiting: Waiting): boolean {
    return this.#waiting.get(waiting.proposal.sequence) === waiting;
  }

  #fitsBudget({ proposal }: Waiting): boolean {
    // With nothing in flight, any proposal fits. Otherwise a proposal that is larger than the limit would never be submitted.
    return (
      this.#clientBytesInFlight === 0 ||
      this.#clientBytesInFlight + bytesInFlightOf(proposal) <= this.#budgetBytes * IN_FLIGHT_SHARE
    );
  }

  #fitsWindow(waiting: Waiting | undefined): boolean {
    if (waiting === undefined || this.window.isPaused) return false;
    // An empty window takes any proposal, even beside those of light clients, which may never all be applied at once.
    if (this.#windowCost === 0) return true;
    return this.#fitsBudget(waiting) && this.#windowCost + waiting.cost <= this.window.cost;
  }

  #fitsAsLight(waiting: Waiting | undefined): boolean {
    if (waiting === undefined || !this.#fitsBudget(waiting)) return false;
    return this.#lightCost + waiting.cost <= LIGHT_IN_FLIGHT_COST;
  }

  #markSent(waiting: Waiting, now: number, taken: Proposal[]): void {
    const { proposal } = waiting;
    waiting.term = this.#term;
    proposal.sentAtMs = now;
    this.#countInFlight(waiting, 1);
    taken.push(proposal);
  }

  /** Adds a proposal to what clients have in flight, or subtracts it. Does nothing for one that is held, or the member's own. */
  #countInFlight({ proposal, cost, isLight }: Waiting, sign: 1 | -1): void {
    if (proposal.mayWait !== true || proposal.sentAtMs < 0) return;
    this.#clientBytesInFlight += sign * bytesInFlightOf(proposal);
    if (isLight) this.#lightCost += sign * cost;
    else this.#windowCost += sign * cost;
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
      this.#markUnsent(waiting);
      if (outcome === "membershipPending" && proposal.kind === EntryKind.membership)
        this.#fail(waiting, "membershipPending");
      else if (proposal.mayWait === true) held.push(waiting);
      else this.#heldOwn.push(waiting);
    }
    if (held.length > 0) this.#heldAgain = [...held, ...this.#heldAgain];
    this.#wasRejected = true;
  }

  #markUnsent(waiting: Waiting): void {
    this.#countInFlight(waiting, -1);
    waiting.proposal.sentAtMs = -1;
  }

  isWaiting(sequence: number): boolean {
    return this.#waiting.has(sequence);
  }

  /** Passes the reply to the proposal whose entry was applied at `index`, in the cycle that began at `now`. */
  settle(sequence: number, reply: Reply, index: number, now: number): void {
    const waiting = this.#waiting.get(sequence);
    if (waiting === undefined) return;
    this.#forget(waiting);
    this.#hasProgress = true;
    if (waiting.proposal.mayWait === true) this.window.onApplied(now - waiting.proposal.sentAtMs);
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
   * Fails the clients' proposals that were added by `addedByMs`, because this member does not apply entries. A write may still be
   * applied, so it gets the error of a timeout, which no client library repeats by itself.
   */
  failStalled(addedByMs: number): void {
    for (const waiting of this.#waiting.values()) {
      if (waiting.addedAtMs > addedByMs) continue;
      if (waiting.proposal.isRepeatable === true) this.#fail(waiting, "stalled");
      else if (waiting.proposal.mayWait === true) this.#fail(waiting, "timedOut");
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
    for (const waiting of dropped) this.#markUnsent(waiting);
    this.#heldAgain = [...dropped, ...this.#heldAgain];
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
   * for its turn, unless its caller has left. Called at each heartbeat.
   */
  expire(now: number, noLeader: boolean): void {
    if (this.#hasProgress) this.#progressAtMs = now;
    this.#hasProgress = false;
    this.window.adjust(this.#wasWindowFull);
    this.#wasWindowFull = false;
    const hasRecentProgress = !noLeader && this.#progressAtMs + this.#timeoutMs > now;
    const failedBefore = this.failedCount;
    const hasExpired = ({ proposal, deadline }: Waiting): boolean => {
      const isHeld = proposal.sentAtMs < 0;
      const isLate = deadline <= now && !(isHeld && hasRecentProgress);
      const isDropped = isHeld && proposal.mayWait === true && proposal.isAbandoned === true;
      return isLate || isDropped;
    };
    for (const waiting of this.#waiting.values(hasExpired))
      this.#fail(waiting, noLeader ? "timedOutNoLeader" : "timedOut");
    if (this.failedCount === failedBefore) return;
    this.#queueArrived(0);
    this.#turns.remove((waiting) => !this.#isStillWaiting(waiting));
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
    this.#countInFlight(waiting, -1);
  }
}

function bytesInFlightOf({ data, keptBytes = 0 }: Proposal): number {
  return data.length + keptBytes;
}
