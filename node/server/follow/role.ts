/**
 * Builds the role that a cluster reports to another cluster with the same history: whether it takes writes, and from which
 * cluster it has taken over. Also compares two roles, to find out whether both clusters take writes, and which one should.
 * `successor-watch.ts` uses that to keep a primary and its former standby from both taking writes.
 *
 * A `StoredFollow` is a cluster's record of the cluster that it follows or last followed. After a takeover, `clusterId` names
 * that predecessor, `index` is the last entry read from the predecessor's log, and `endedIndex` is the entry of the takeover in
 * the cluster's own log.
 */
import { freezeId, isFreezeId } from "../../../src/api/freeze-alarm.ts";
import { FollowState, type StoredFollow } from "../../../src/api/gen/command.ts";
import { followRoleResponse, type FollowRoleResponse } from "../../../src/api/gen/follow.ts";

export function roleOf(
  clusterId: bigint,
  follow: Readonly<StoredFollow>,
  isFrozen: boolean,
): FollowRoleResponse {
  // A cluster that still follows another one takes no writes, and reports no predecessor.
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
 * Whether `other` has taken over from this cluster (`clusterId`), and this cluster has not taken over again since.
 *
 * After a takeover in each direction, both clusters name each other as their predecessor, and the indexes tell which came last.
 * Suppose that this cluster took over at entry 100 of its own log. If `other` has read that log up to entry 100 or further, it
 * took over later. If it has read only up to entry 80, it took over earlier.
 */
export function isSuccessor(
  other: FollowRoleResponse,
  clusterId: bigint,
  own: Readonly<StoredFollow>,
): boolean {
  return other.predecessorId === clusterId && other.predecessorIndex >= own.endedIndex;
}

/**
 * Returns the ID of the alarm that freezes the predecessor of `successor`. Both clusters may raise it, and use the same ID. After
 * a switch, it is that switch's ID, so that the predecessor can still follow, provided that nothing was written there since.
 */
export function freezeIdOf(successor: FollowRoleResponse): bigint {
  if (isFreezeId(successor.freezeId)) return successor.freezeId;
  return freezeId(Number(BigInt.asUintN(32, successor.clusterId)));
}

/**
 * Whether `other` takes writes although this cluster has taken over from it, or although both took over from the same cluster.
 */
export function isRival(
  other: FollowRoleResponse,
  clusterId: bigint,
  own: Readonly<StoredFollow>,
): boolean {
  const ownPredecessorId = own.clusterId;
  const hasPredecessor = ownPredecessorId !== 0n;
  if (!other.takesWrites || !hasPredecessor || other.clusterId === clusterId) return false;
  return other.clusterId === ownPredecessorId || other.predecessorId === ownPredecessorId;
}
