/** Transfers leadership before the leader stops or is removed, so that the cluster does not wait for an election. */
import type { MemberId } from "../../../src/raft/types.ts";
import type { Replica } from "./replica.ts";
import type { States } from "./states.ts";

/**
 * If this member leads, transfers leadership to the recently active voter that has most of the log. A voter that is impaired, or
 * whose state says that it should not lead, is chosen only if there is no other. Returns whether a transfer was tried.
 */
export async function transferLeadershipAway(replica: Replica, states: States): Promise<boolean> {
  const status = replica.raftStatus();
  if (status.role !== "leader") return false;
  // A suspended member has lost votes or entries, so its log may be shorter than the leader believes.
  const voters = status.progress
    .filter((peer) => !peer.isLearner && peer.recentlyActive && !status.suspended.has(peer.id))
    .filter(({ id }) => states.of(id) !== "outvoted");
  const healthy = voters.filter(({ id }) => states.isFitToLead(id));
  const [best] = (healthy.length > 0 ? healthy : voters).toSorted((a, b) => b.match - a.match);
  if (best === undefined) return false;
  const moved = await replica.transferLeadership(best.id);
  replica.logger.info({ to: best.id, moved }, "transferred leadership");
  return true;
}

/** If the member `id` leads, transfers leadership away from it. Its removal goes on even if that fails. */
export async function transferBeforeRemoval(
  replica: Replica,
  states: States,
  id: MemberId,
): Promise<void> {
  const self = replica.identity.memberId;
  if (replica.leader() !== id) return;
  if (id === self) await transferLeadershipAway(replica, states);
  else if (!replica.isLearner()) await replica.transferLeadership(self);
}
