/**
 * Records elections in the member's events, with the reason why the member lost the previous leader. `quorate ctl doctor` reads
 * these events. `recorder.ts` calls `onSoftState` when Raft's leader, term, or role changes, and `tick` at each heartbeat.
 */
import type { EventCauses } from "../../src/api/event-kinds.ts";
import type { SoftState } from "../../src/raft/ready.ts";
import { NO_MEMBER, type MemberId } from "../../src/raft/types.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { Condition } from "./condition.ts";
import type { RecorderContext } from "./context.ts";

/**
 * How many election timeouts a starting member waits before it records that there is no leader. The members of a cluster do not
 * all start at the same moment.
 */
const START_ELECTION_TIMEOUTS = 5;

/** How the current period without a leader began. The member's start counts as a loss too. */
interface Loss {
  readonly cause: EventCauses["noLeader"];
  readonly formerLeader: MemberId;
  /** The term before the loss. */
  readonly term: number;
  /** When the member noticed the loss. */
  readonly atMs: number;
  /** How long the leader had already been unusable when the member noticed the loss. */
  readonly unnoticedMs: number;
}

export class LeaderEvents {
  readonly #context: RecorderContext;
  readonly #replica: Replica;
  /** Records a period without a leader as one event with a duration. */
  readonly #noLeader: Condition;
  /** Null while there is a leader. */
  #loss: Loss | null;
  /** The Raft loop counts the appends and heartbeats that it receives. This is that count at the previous `tick`. */
  #leaderMessagesAtLastTick = 0;
  /** When this member last got a message from a leader, to within a heartbeat. */
  #leaderHeardAtMs = 0;

  constructor(context: RecorderContext) {
    this.#context = context;
    this.#replica = context.replica;
    this.#noLeader = new Condition(context.events);
    const { term } = context.replica.raftStatus();
    this.#loss = {
      cause: "start",
      formerLeader: NO_MEMBER,
      term,
      atMs: performance.now(),
      unnoticedMs: 0,
    };
  }

  get leaderlessMs(): number {
    const loss = this.#loss;
    return loss === null ? 0 : Math.ceil(performance.now() - loss.atMs + loss.unnoticedMs);
  }

  onSoftState(next: SoftState, before: SoftState): void {
    if (next.leader === before.leader && next.term === before.term) return;
    if (before.leader !== NO_MEMBER) {
      const cause = this.#causeOfLoss(next, before);
      const { leader: formerLeader, term } = before;
      this.#loss = {
        cause,
        formerLeader,
        term,
        atMs: performance.now(),
        unnoticedMs: this.#unnoticedMs(cause),
      };
    }
    if (next.leader !== NO_MEMBER && this.#loss !== null) this.#onLeader(next, this.#loss);
  }

  /** Called at each heartbeat. Records that there is no leader, once that has lasted for an election timeout. */
  tick(): void {
    const { config, loop } = this.#replica;
    if (loop.leaderMessages !== this.#leaderMessagesAtLastTick)
      this.#leaderHeardAtMs = performance.now();
    this.#leaderMessagesAtLastTick = loop.leaderMessages;
    if (this.#loss === null) return;
    const { cause, formerLeader, term, atMs } = this.#loss;
    const electionTimeouts = cause === "start" ? START_ELECTION_TIMEOUTS : 1;
    if (performance.now() - atMs < electionTimeouts * config.electionMs) return;
    this.#noLeader.holds({ kind: "noLeader", cause, formerLeader, term }, this.leaderlessMs);
  }

  #causeOfLoss(next: SoftState, before: SoftState): Loss["cause"] {
    const { health } = this.#context;
    const { links, loop } = this.#replica;
    // A leadership transfer began the new term. If this member led and was too slow, its slowness is the cause.
    if (loop.transferTerm === next.term && next.term > before.term)
      return before.role === "leader" && health.isSick ? "impaired" : "transfer";
    // A leader steps down within its own term when it no longer hears from a quorum. A higher term means that it was deposed.
    if (before.role === "leader") return next.term === before.term ? "quorumLost" : "deposed";
    if (links.all().some(({ peer, isGone }) => peer === before.leader && isGone))
      return "leaderGone";
    return next.leader === NO_MEMBER ? "leaderSilent" : "unknown";
  }

  #unnoticedMs(cause: Loss["cause"]): number {
    // A leader steps down only after it has not heard from a quorum for an election timeout.
    if (cause === "quorumLost") return this.#replica.config.electionMs;
    return cause === "leaderSilent" ? performance.now() - this.#leaderHeardAtMs : 0;
  }

  /**
   * Ends the period without a leader, and records one of these events:
   * - `leaderFound` with the cause "start", if the member has just started and has not voted. The leader was already there.
   * - `leaderFound` with the cause "contact", if the term is unchanged. The member had only lost contact with the leader.
   * - `election` otherwise.
   */
  #onLeader({ leader: peer, term }: SoftState, loss: Loss): void {
    const { events } = this.#context;
    const { loop } = this.#replica;
    const fields = { peer, term, formerLeader: loss.formerLeader, totalMs: this.leaderlessMs };
    this.#noLeader.end();
    this.#loss = null;
    this.#leaderHeardAtMs = performance.now();
    const hasVotedInNewTerm = term > loss.term && this.#replica.raftStatus().vote !== NO_MEMBER;
    if (loss.cause === "start" && !hasVotedInNewTerm)
      events.add({ kind: "leaderFound", cause: "start", ...fields });
    else if (term === loss.term) events.add({ kind: "leaderFound", cause: "contact", ...fields });
    else {
      // An impaired leader also transfers its leadership, but the impairment is the cause to report.
      const isPlainTransfer = loop.transferTerm === term && loss.cause !== "impaired";
      const cause = isPlainTransfer ? "transfer" : loss.cause;
      events.add({ kind: "election", cause, ...fields });
    }
  }
}
