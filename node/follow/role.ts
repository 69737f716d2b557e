/**
 * Declares the role that a cluster reports to another cluster with the same history, and decides what follows from the two roles.
 */
import { FollowState, type StoredFollow } from "../../src/api/gen/command.ts";
import { followRoleResponse, type FollowRoleResponse } from "../../src/api/gen/follow.ts";

export function roleOf(
  clusterId: bigint,
  follow: Readonly<StoredFollow>,
  isFrozen: boolean,
): FollowRoleResponse {
  if (follow.state !== FollowState.off) return followRoleResponse({ clusterId });
  return {
    clusterId,
    takesWrites: !isFrozen,
    predecessorId: follow.clusterId,
    predecessorIndex: follow.index,
    freezeId: follow.freezeId,
  };
}

/**
 * Whether `other` has taken over from the cluster `clusterId`, and that one has not taken over again since. After an exchange of
 * roles each names the other as its predecessor. The later one has read the other's log up to the entry of that one's takeover.
 */
export function isSuccessor(
  other: FollowRoleResponse,
  clusterId: bigint,
  own: Readonly<StoredFollow>,
): boolean {
  return other.predecessorId === clusterId && other.predecessorIndex >= own.endedIndex;
}

/** Whether `other` takes writes although this cluster has taken over from it, or from the same one as it. */
export function isRival(
  other: FollowRoleResponse,
  clusterId: bigint,
  own: Readonly<StoredFollow>,
): boolean {
  if (!other.takesWrites || own.clusterId === 0n || other.clusterId === clusterId) return false;
  return other.clusterId === own.clusterId || other.predecessorId === own.clusterId;
}
