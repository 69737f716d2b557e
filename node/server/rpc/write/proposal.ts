/** Hands an admitted write to the Raft loop. */
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { EntryKind } from "../../../../src/raft/types.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import type { Timeline } from "../../../base/stats/log-timeline.ts";
import { type Phases, type Trace, writePhases } from "../../../base/stats/request-trace.ts";
import { describeCommand } from "../../../replica/consensus/describe-request.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import type { Proposal, ProposalFailure } from "../../../replica/consensus/proposals.ts";
import { PROPOSAL_ERRORS } from "../../../replica/consensus/propose.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { keysCostOf, keptBytesOf } from "../../../replica/consensus/write-cost.ts";
import type { ClientEntry } from "./admit.ts";

/** Ends a call with the reply of its applied entry. It is not called for replies that are errors. */
export type Answer<Context = Replica> = (context: Context, call: UnaryCall, reply: Reply) => void;

/**
 * Queues the entry until its client has a turn (`proposals.ts`). The Raft loop then proposes it, and calls `answer` with
 * `context` once it is applied. If that fails, the call ends with an error that etcd's clients know.
 */
export function proposeInTurn<Context>(
  replica: Replica,
  call: UnaryCall,
  entry: ClientEntry,
  answer: Answer<Context>,
  context: Context,
): void {
  replica.loop.propose(new ProposalCall(replica, call, entry, answer, context));
}

/** A client's write that waits for its entry. It is also the call's trace, which describes the write and where its time went. */
class ProposalCall<Context> implements Proposal, Trace {
  readonly sequence: number;
  readonly kind = EntryKind.normal;
  readonly data: Uint8Array;
  /** -1 until the proposal is submitted to Raft. */
  sentAtMs = -1;
  /** The index of its entry; 0 until that is applied. */
  index = 0;
  /** Unlike the member's own proposals, a client's may be held back while too many bytes of proposals are in flight. */
  readonly mayWait = true;
  readonly keysCost: number;
  readonly keptBytes: number;
  readonly caller: UnaryCall;
  readonly #answer: Answer<Context>;
  readonly #context: Context;

  constructor(
    replica: Replica,
    call: UnaryCall,
    entry: ClientEntry,
    answer: Answer<Context>,
    context: Context,
  ) {
    this.caller = call;
    this.#answer = answer;
    this.#context = context;
    this.sequence = entry.sequence;
    this.data = entry.data;
    this.keysCost = keysCostOf(replica.machine, entry.write);
    this.keptBytes = keptBytesOf(replica.machine, entry.write);
    call.trace = this;
  }

  get isAbandoned(): boolean {
    return this.caller.ended || this.caller.hasClientLeft === true;
  }

  onReply(reply: Reply): void {
    if (reply.kind === "error") return fail(this.caller, reply.error);
    this.caller.isApplied = true;
    this.#answer(this.#context, this.caller, reply);
  }

  onFailure(failure: ProposalFailure): void {
    fail(this.caller, PROPOSAL_ERRORS[failure]);
  }

  describe(): object {
    return describeCommand(this.data);
  }

  phases(timeline: Timeline, startMs: number, endMs: number): Phases {
    return writePhases(this, timeline, startMs, endMs);
  }
}
