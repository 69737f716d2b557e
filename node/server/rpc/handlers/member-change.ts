/** Validates a membership change and proposes it. The cluster makes one change at a time. */
import { API_ERRORS, toError, type ApiError } from "../../../../src/api/api-errors.ts";
import {
  type Caller,
  encodeMembershipChange,
  type MembershipChange,
} from "../../../../src/api/gen/command.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { CommandField, INTERNAL_ORIGIN } from "../../../../src/state-machine/command.ts";
import { EntryKind, type MemberId, NO_MEMBER } from "../../../../src/raft/types.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import {
  isQuorumConnected,
  type Reconfiguration,
  type ObservedMembership,
  reconfigurationError,
} from "../../../replica/consensus/strict-reconfig.ts";
import { linearize, proposeInternal } from "../../../replica/consensus/propose.ts";
import type { ClusterContext } from "../context.ts";

/** The error of a proposal while another membership change is pending, which means proposed but not applied yet. */
const PENDING_TEXT = API_ERRORS.tooManyRequests.text;
/** The wait for a pending change polls this many times, with this pause. */
const PENDING_ATTEMPTS = 50;
const PENDING_RETRY_MS = 100;

/** Checks that the change keeps a quorum, unless --strict-reconfig-check=false. */
export function strictReconfigError(
  context: ClusterContext,
  change: Reconfiguration,
  id: MemberId,
): ApiError | null {
  return context.replica.config.strictReconfigCheck
    ? reconfigurationError(change, id, observeMembership(context))
    : null;
}

/**
 * Calls `validate` on an up-to-date membership, and rejects with its error, if any. A linearizable read first waits until this
 * member has applied every change that was acknowledged earlier. Otherwise two changes that each look safe could together lose
 * the quorum. Without a leader or a quorum, that read cannot succeed, so `validate` is called at once.
 */
export async function validateUpToDate(
  context: ClusterContext,
  validate: () => ApiError | null,
): Promise<void> {
  if (context.replica.leader() !== NO_MEMBER && isQuorumConnected(observeMembership(context)))
    await linearize(context.replica);
  const error = validate();
  if (error !== null) throw toError(error);
}

/** Resolves once the change is applied here. Validates it again whenever another change came first. */
export async function changeMembers(
  context: ClusterContext,
  change: MembershipChange,
  caller: Caller | null,
  validate: () => ApiError | null,
): Promise<void> {
  const { replica } = context;
  const body = Buffer.from(encodeMembershipChange(change));
  for (let attempt = 0; ; attempt++) {
    await validateUpToDate(context, validate);
    if (!replica.isLeader()) await awaitLeaderApplied(replica);
    try {
      const reply = await proposeInternal(
        replica,
        CommandField.membership,
        body,
        EntryKind.membership,
        { ...INTERNAL_ORIGIN, caller },
      );
      if (reply.kind === "error") throw toError(reply.error);
      return;
    } catch (error) {
      // This error means that the change is not in the log, so it is safe to retry.
      const isAnotherPending = error instanceof QuorateError && error.message === PENDING_TEXT;
      if (!isAnotherPending || attempt === PENDING_ATTEMPTS) throw error;
      await new Promise((resolve) => setTimeout(resolve, PENDING_RETRY_MS));
    }
  }
}

/**
 * Waits until the leader has applied everything that this member has applied. If this member's disk is faster, it can acknowledge
 * one change, and forward the next, before the leader has applied the first. The leader would then drop the second change.
 * Errors are ignored, because the proposal will run into them, too.
 */
async function awaitLeaderApplied(replica: Replica): Promise<void> {
  const index = replica.machine.appliedIndex;
  for (let attempt = 0; attempt < PENDING_ATTEMPTS; attempt++) {
    const leaderStatus = await replica.peers.describe(replica.leader()).catch(() => null);
    if (leaderStatus === null || leaderStatus.raftAppliedIndex >= index) return;
    await new Promise((resolve) => setTimeout(resolve, PENDING_RETRY_MS));
  }
}

function observeMembership(context: ClusterContext): ObservedMembership {
  const { replica } = context;
  const nowMs = performance.now();
  return {
    self: replica.identity.memberId,
    members: replica.machine.members.list(),
    stateOf: (id) => context.states.of(id),
    connectedMs: (peer) => {
      const sinceMs = replica.links.activeSinceMs(peer);
      return sinceMs === null ? null : nowMs - sinceMs;
    },
  };
}
