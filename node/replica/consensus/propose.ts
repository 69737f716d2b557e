/**
 * Proposes commands to Raft, and ends calls with the applied reply or with an error that etcd's clients know. A command is the
 * content of a log entry: `field` says which kind of request it has, and `body` is that request, encoded.
 */
import { API_ERRORS, toError, type ApiError } from "../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import { decodeCommand } from "../../../src/api/gen/command.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import type { UnaryCall } from "../../../src/grpc/service.ts";
import {
  CommandField,
  commandName,
  encodeCommand,
  INTERNAL_ORIGIN,
  type Origin,
  type Write,
} from "../../../src/state-machine/command.ts";
import type { Reply } from "../../../src/state-machine/reply.ts";
import { EntryKind } from "../../../src/raft/types.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import type { Proposal, ProposalFailure } from "./proposals.ts";
import type { ReadFailure, ReadWaiter } from "./linearizable-reads.ts";
import type { Timeline } from "../../base/stats/log-timeline.ts";
import { writePhases, type Phases, type Trace } from "../../base/stats/request-trace.ts";
import { describeCommand } from "./describe-request.ts";
import { fail, failWith } from "./fail.ts";
import type { Replica } from "./replica.ts";
import { keptBytesOf, keysCostOf } from "./write-cost.ts";

const STALLED: ApiError = {
  code: "unavailable",
  text: "quorate: this member is not applying new entries in time: try again, or use another member",
};

export const PROPOSAL_ERRORS: Readonly<Record<ProposalFailure, ApiError>> = {
  stopped: API_ERRORS.stopped,
  leaderChanged: API_ERRORS.leaderChanged,
  linkLost: API_ERRORS.timeoutConnectionLost,
  timedOut: API_ERRORS.timeout,
  timedOutNoLeader: API_ERRORS.timeoutLeaderFail,
  stalled: STALLED,
  membershipPending: API_ERRORS.tooManyRequests,
};

export const READ_ERRORS: Readonly<Record<ReadFailure, ApiError>> = {
  timedOut: API_ERRORS.timeout,
  stopped: API_ERRORS.stopped,
  stalled: STALLED,
};

/**
 * Returns the error with which a member that is not a voter rejects a call. A removed member still has clients until it stops, so
 * it returns an error that makes them try another member.
 */
export function nonVoterError({ machine, identity }: Replica): ApiError {
  return machine.members.isRemoved(identity.memberId)
    ? API_ERRORS.noLeader
    : API_ERRORS.notSupportedForLearner;
}

/** Returns the error for reads if this member has the alarm CORRUPT, and null otherwise. */
export function corruptError(context: Pick<Replica, "machine" | "identity">): ApiError | null {
  return context.machine.alarms.isCorrupt(context.identity.memberId) ? API_ERRORS.corrupt : null;
}

/**
 * Returns an error if a linearizable read could miss the writes of another cluster, and null otherwise. That is the case if this
 * cluster is frozen, because another one may have taken over. It is also the case if this cluster follows another one, unless
 * `isFresh` says that the read has waited until this cluster had all writes of the followed cluster.
 */
export function takeoverError(
  { machine }: Pick<Replica, "machine">,
  isFresh: boolean,
): ApiError | null {
  if (machine.alarms.isFrozen) return FOLLOW_ERRORS.frozen;
  return machine.following.isActive && !isFresh ? FOLLOW_ERRORS.begun : null;
}

/** Ends a call with the reply of its applied entry. It is not called for replies that are errors. */
export type Answer<Context> = (context: Context, call: UnaryCall, reply: Reply) => void;

/** A client's write that waits for its entry. It is also the call's trace, which describes the write and where its time went. */
export class ProposalCall<Context> implements Proposal, Trace {
  readonly sequence: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
  /** -1 until the proposal is submitted to Raft. */
  sentAtMs = -1;
  /** The index of its entry; 0 until that is applied. */
  index = 0;
  /** Unlike the member's own proposals, a client's may be held back while too many bytes of proposals are in flight. */
  readonly mayWait = true;
  keysCost = 0;
  keptBytes = 0;
  readonly caller: UnaryCall;
  readonly #context: Context;
  readonly #answer: Answer<Context>;

  constructor(
    context: Context,
    call: UnaryCall,
    sequence: number,
    entry: { readonly kind: EntryKind; readonly data: Uint8Array },
    answer: Answer<Context>,
  ) {
    this.#context = context;
    this.caller = call;
    this.#answer = answer;
    this.sequence = sequence;
    this.kind = entry.kind;
    this.data = entry.data;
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

/**
 * Proposes the encoded request `body`, and ends the call once the request is applied. The permissions of `user` are checked when
 * it is applied. `user` is null if authentication was off when the request arrived.
 */
export function proposeCall<Context extends Replica>(
  context: Context,
  call: UnaryCall,
  field: CommandField,
  body: Uint8Array,
  answer: Answer<Context>,
  user: Origin | null,
): void {
  if (followingError(context, field) === null) {
    proposeAdmitted(context, call, field, body, answer, user, null);
    return;
  }
  // A cluster that follows another one rejects this write. But this member may lag, and its cluster may have stopped following.
  // So catch up, and check again.
  const copy = copyBytes(body);
  linearize(context).then(
    () => {
      const error = context.machine.following.errorFor(commandName(field));
      if (error === null) proposeAdmitted(context, call, field, copy, answer, user, null);
      else fail(call, error);
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Returns the error for a command that a cluster rejects while it follows another one, or null. */
export function followingError(
  { machine: { following } }: Replica,
  field: CommandField,
): ApiError | null {
  return following.isActive ? following.errorFor(commandName(field)) : null;
}

/** Like `proposeCall`, for a request that may enter the log. For a write of keys, `write` is the decoded request. */
export function proposeAdmitted<Context extends Replica>(
  context: Context,
  call: UnaryCall,
  field: CommandField,
  body: Uint8Array,
  answer: Answer<Context>,
  user: Origin | null,
  write: Write | null,
): void {
  const sequence = context.requestIds.next();
  const data = encodeCommand(context.requestIds.prefix, sequence, field, body, user);
  if (data.length > context.config.maxRequestBytes) {
    fail(call, API_ERRORS.requestTooLarge);
    return;
  }
  try {
    // Decode the entry first. An entry that cannot be decoded would crash every member, and again at each start.
    if (!isKnownToDecode(field)) decodeCommand(data);
  } catch (error) {
    failWith(call, error);
    return;
  }
  const entry = { kind: EntryKind.normal, data };
  const proposal = new ProposalCall(context, call, sequence, entry, answer);
  proposal.keysCost = keysCostOf(context.machine, write);
  proposal.keptBytes = keptBytesOf(context.machine, write);
  context.loop.propose(proposal);
}

/** Returns true for the frequent writes. Their handlers have already decoded them, so they need no second check. */
function isKnownToDecode(field: CommandField): boolean {
  const { put, deleteRange, txn } = CommandField;
  return field === put || field === deleteRange || field === txn;
}

type Proposer = Pick<Replica, "requestIds" | "loop"> & {
  readonly stats: Pick<MemberStats, "requests">;
};

/**
 * Proposes a command that this member has decided on as the leader. If the member loses leadership first, rejects instead of
 * forwarding the command, because the next leader has newer information.
 */
export function proposeAsLeader(
  context: Proposer,
  field: CommandField,
  body: Uint8Array,
): Promise<Reply> {
  const { loop } = context;
  const { term } = loop.softState;
  const isDeposed = (): boolean => !loop.leadsIn(term);
  return proposeInternal(context, field, body, EntryKind.normal, INTERNAL_ORIGIN, isDeposed);
}

/**
 * Proposes a command of the member itself. Rejects if the command fails before it is applied. If `isAbandoned` returns true
 * before the command is submitted to Raft, the command is dropped, which counts as such a failure.
 */
export function proposeInternal(
  context: Proposer,
  field: CommandField,
  body: Uint8Array,
  kind: EntryKind = EntryKind.normal,
  origin: Origin = INTERNAL_ORIGIN,
  isAbandoned: () => boolean = () => false,
): Promise<Reply> {
  const sequence = context.requestIds.next();
  const data = encodeCommand(context.requestIds.prefix, sequence, field, body, origin);
  const durations = context.stats.requests.ofCommand(field);
  const beganMs = performance.now();
  return new Promise((resolve, reject) => {
    context.loop.propose({
      sequence,
      kind,
      data,
      sentAtMs: -1,
      index: 0,
      isRepeatable: field === CommandField.authenticate,
      get isAbandoned(): boolean {
        return isAbandoned();
      },
      onReply: (reply) => {
        durations.succeeded.observe((performance.now() - beganMs) / 1000);
        resolve(reply);
      },
      onFailure: (failure) => {
        durations.failed.observe((performance.now() - beganMs) / 1000);
        reject(toError(PROPOSAL_ERRORS[failure]));
      },
    });
  });
}

/** Resolves once everything that is committed now has been applied here. */
export function linearize(context: Pick<Replica, "loop">): Promise<void> {
  return new Promise((resolve, reject) => {
    const waiter: ReadWaiter = {
      onReadable: () => resolve(),
      onReadFailure: (failure) => reject(toError(READ_ERRORS[failure])),
    };
    context.loop.linearize(waiter);
  });
}
