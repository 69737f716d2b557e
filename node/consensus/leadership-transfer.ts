/** Transfers leadership before the leader stops or is removed, so that the cluster does not wait for an election. */
import type { MemberId } from "../../src/raft/types.ts";
import type { Replica } from "./replica.ts";

/** If this member leads, transfers leadership to the recently active voter that has most of the log. */
export async function transferLeadershipAway(context: Replica): Promise<void> {
  const status = context.raftStatus();
  if (status.role !== "leader") return;
  const voters = status.progress.filter(
    (peer) => !peer.isLearner && peer.recentlyActive && !status.suspended.has(peer.id),
  );
  const [best] = voters.toSorted((a, b) => b.match - a.match);
  if (best === undefined) return;
  const moved = await context.transferLeadership(best.id);
  context.logger.info({ to: best.id, moved }, "transferred leadership");
}

/** If the member `id` leads, transfers leadership away from it. Its removal goes on even if that fails. */
export async function transferBeforeRemoval(context: Replica, id: MemberId): Promise<void> {
  const self = context.identity.memberId;
  if (context.leader() !== id) return;
  if (id === self) await transferLeadershipAway(context);
  else if (!context.isLearner()) await context.transferLeadership(self);
}
