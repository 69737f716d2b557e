/**
 * Proposes the member's own commands to Raft, waits for linearizable reads, and has the errors with which either fails. A command
 * is the content of a log entry: `field` says which kind of request it has, and `body` is that request, encoded.
 */
import { API_ERRORS, toError, type ApiError } from "../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import {
  CommandField,
  encodeCommand,
  INTERNAL_ORIGIN,
  type Origin,
} from "../../../src/state-machine/command.ts";
import type { Reply } from "../../../src/state-machine/reply.ts";
import { EntryKind } from "../../../src/raft/types.ts";
import type { ProposalFailure } from "./proposals.ts";
import type { ReadFailure, ReadWaiter } from "./linearizable-reads.ts";
import type { Replica } from "./replica.ts";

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
export function corruptError(replica: Pick<Replica, "machine" | "identity">): ApiError | null {
  return replica.machine.alarms.isCorrupt(replica.identity.memberId) ? API_ERRORS.corrupt : null;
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

type Proposer = Pick<Replica, "loop" | "requestIds" | "stats">;

/**
 * Proposes a command that this member has decided on as the leader. If the member loses leadership first, rejects instead of
 * forwarding the command, because the next leader has newer information.
 */
export function proposeAsLeader(
  replica: Proposer,
  field: CommandField,
  body: Uint8Array,
): Promise<Reply> {
  const { loop } = replica;
  const { term } = loop.softState;
  const isDeposed = (): boolean => !loop.leadsIn(term);
  return proposeInternal(replica, field, body, EntryKind.normal, INTERNAL_ORIGIN, isDeposed);
}

/**
 * Proposes a command of the member itself. Rejects if the command fails before it is applied. If `isAbandoned` returns true
 * before the command is submitted to Raft, the command is dropped, which counts as such a failure.
 */
export function proposeInternal(
  replica: Proposer,
  field: CommandField,
  body: Uint8Array,
  kind: EntryKind = EntryKind.normal,
  origin: Origin = INTERNAL_ORIGIN,
  isAbandoned: () => boolean = () => false,
): Promise<Reply> {
  const sequence = replica.requestIds.next();
  const data = encodeCommand(replica.requestIds.prefix, sequence, field, body, origin);
  const durations = replica.stats.requests.ofCommand(field);
  const beganMs = performance.now();
  return new Promise((resolve, reject) => {
    replica.loop.propose({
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
export function linearize(replica: Pick<Replica, "loop">): Promise<void> {
  return new Promise((resolve, reject) => {
    const waiter: ReadWaiter = {
      onReadable: () => resolve(),
      onReadFailure: (failure) => reject(toError(READ_ERRORS[failure])),
    };
    replica.loop.linearize(waiter);
  });
}
