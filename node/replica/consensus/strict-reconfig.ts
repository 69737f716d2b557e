/**
 * The strict reconfiguration check rejects a membership change that would cost the cluster its quorum, before the change is
 * proposed. As in etcd, the member that received the request decides by its own connections, even if it is a follower. A member
 * counts toward the quorum if it is connected and its state allows that. For example, a member that is stopping or far behind
 * does not count.
 */
import { API_ERRORS, type ApiError } from "../../../src/api/api-errors.ts";
import { MEMBER_STATES, type MemberState } from "../../../src/api/member-states.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import { majority } from "../../../src/raft/quorum.ts";
import type { MemberId } from "../../../src/raft/types.ts";

export type Reconfiguration = "addVoter" | "addLearner" | "promote" | "remove";

export interface ObservedMembership {
  /** The member that decides. */
  readonly self: MemberId;
  readonly members: readonly Member[];
  /**
   * How long `self` has been connected to a peer without interruption, in milliseconds; null if it is not connected.
   */
  readonly connectedMs: (peer: MemberId) => number | null;
  readonly stateOf: (member: MemberId) => MemberState;
}

/** etcd's HealthInterval: after a disconnection, a member counts towards the quorum again only after this time. */
const STABLE_MS = 5_000;
/** Used in place of `STABLE_MS` where a member counts as soon as it connects. */
const NO_WAIT_MS = 0;

/**
 * Returns the error that rejects the membership change, or null if the change is allowed. `id` is the member to promote or
 * remove.
 */
export function reconfigurationError(
  change: Reconfiguration,
  id: MemberId,
  observed: ObservedMembership,
): ApiError | null {
  switch (change) {
    case "promote":
      return promoteError(id, observed);
    case "remove":
      return removeError(id, observed);
    default:
      return addError(change, observed);
  }
}

/** Whether a quorum of the voters is connected. */
export function isQuorumConnected(observed: ObservedMembership): boolean {
  const voters = votersOf(observed);
  return countConnected(voters, observed, NO_WAIT_MS) >= majority(voters.length);
}

/**
 * Checks that the present voters would form a quorum of the larger cluster. The new member counts as down, since it has not
 * started yet. For example, a fourth member raises the quorum to three, so all three present voters are needed.
 *
 * - To add a voter, that many voters must have started.
 * - To add a voter or a learner, that many must be connected. As in etcd, this applies to a learner since it will become a voter.
 *
 * A cluster of one started member may always grow.
 */
function addError(
  change: "addVoter" | "addLearner",
  observed: ObservedMembership,
): ApiError | null {
  const voters = votersOf(observed);
  const quorum = majority(voters.length + 1);
  const started = voters.filter(isStarted).length;
  const isOnlyVoterStarted = voters.length === 1 && started === 1;
  if (change === "addVoter" && !isOnlyVoterStarted && started < quorum)
    return API_ERRORS.notEnoughStarted;
  if (voters.length === 1) return null;
  return countConnected(voters, observed, STABLE_MS) < quorum ? API_ERRORS.unhealthy : null;
}

/**
 * Runs on the leader, which knows how far the learner has caught up. etcd ignores connections here, and may promote a
 * learner that has stopped. Quorate rejects the promotion if that would cost the quorum.
 */
function promoteError(id: MemberId, observed: ObservedMembership): ApiError | null {
  const voters = votersOf(observed);
  const quorum = majority(voters.length + 1);
  if (voters.filter(isStarted).length + 1 < quorum) return API_ERRORS.notEnoughStarted;
  const promoted = observed.members.filter((member) => member.id === id);
  const connected = countConnected([...voters, ...promoted], observed, NO_WAIT_MS);
  return connected < quorum ? API_ERRORS.unhealthy : null;
}

/**
 * The remaining voters must form a quorum of started and connected members. A voter that is down or has the wrong
 * disk can always be removed, because the quorum already does without it.
 */
function removeError(id: MemberId, observed: ObservedMembership): ApiError | null {
  const target = observed.members.find((member) => member.id === id);
  // `target` is undefined for a member that is already removed, even if it is still connected. Removing it again is allowed
  // here, and fails as an unknown member when the entry is applied.
  if (target === undefined || target.isLearner) return null;
  const voters = votersOf(observed);
  const remainingVoters = voters.filter((member) => member.id !== id);
  if (remainingVoters.filter(isStarted).length < majority(remainingVoters.length))
    return API_ERRORS.notEnoughStarted;
  const {
    calls: callHandling,
    counts: isTargetCounted,
    votes,
  } = MEMBER_STATES[observed.stateOf(id)];
  // A member withholds all calls if its disk lacks data or has another history. An outvoted one does too, but still votes.
  const hasWrongDisk = callHandling === "withhold" && !votes;
  if (hasWrongDisk) return null;
  const isDown = id !== observed.self && observed.connectedMs(id) === null;
  if (isDown) return null;
  // `voters` includes the member to remove, so subtract that member if its state counts.
  const connected = countConnected(voters, observed, STABLE_MS) - (isTargetCounted ? 1 : 0);
  return connected < majority(remainingVoters.length) ? API_ERRORS.unhealthy : null;
}

function votersOf({ members }: ObservedMembership): readonly Member[] {
  return members.filter((member) => !member.isLearner);
}

/**
 * Counts the `members` whose state counts toward a quorum, and that have been connected for at least `stableMs`. `self` is always
 * connected.
 */
function countConnected(
  members: readonly Member[],
  { self, connectedMs, stateOf }: ObservedMembership,
  stableMs: number,
): number {
  return members.filter(({ id }) => {
    const state = stateOf(id as MemberId);
    // The state "learner" does not count by itself. But `members` has a learner only if that learner is about to be promoted.
    if (!MEMBER_STATES[state].counts && state !== "learner") return false;
    if (id === self) return true;
    const forMs = connectedMs(id as MemberId);
    return forMs !== null && forMs >= stableMs;
  }).length;
}

/** A member publishes its name when it starts. */
function isStarted(member: Member): boolean {
  return member.name !== "";
}
