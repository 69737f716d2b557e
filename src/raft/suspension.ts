/**
 * Counts quorums if some members are suspended, which means that they have forgotten votes or entries. A quorum is then either
 * all voters, or a majority of the voters in which none is suspended. That applies to elections, commits, and reads alike.
 * node/replica/disk-identity/DESIGN.md explains why this is safe.
 */
import type { Core, LeaderRole } from "./core.ts";
import { isVoter } from "./membership.ts";
import type { Progress } from "./progress.ts";
import { majority, majorityReached } from "./quorum.ts";
import type { Index, MemberId } from "./types.ts";

export function isSuspended({ suspended }: Core, id: MemberId): boolean {
  return suspended.size > 0 && suspended.has(id);
}

/**
 * Whether the votes of `supporters` elect this member. Votes of suspended members count only if all voters agree. Even then, one
 * vote must come from a peer, so a suspended member that is the only voter cannot elect itself.
 */
export function elects(core: Core, supporters: readonly MemberId[]): boolean {
  const { length } = core.membership.voters;
  const isUnanimousWithPeers =
    supporters.length === length && supporters.some((id) => id !== core.id);
  if (isUnanimousWithPeers) return true;
  return supporters.filter((id) => !isSuspended(core, id)).length >= majority(length);
}

/**
 * Returns the greatest value, such as a match index, that a quorum has reached. `valueOf` gives the value of each follower.
 *
 * In a majority, a suspended voter counts as 0. For example, if three voters have 9, 7, and 5, the result is normally 7. If the
 * first two are suspended, a majority has reached only 0, but all voters have reached 5, so the result is 5.
 */
export function quorumReached(
  core: Core,
  leader: LeaderRole,
  leaderValue: number,
  valueOf: (progress: Progress) => number,
): number {
  const majorityValues: number[] = [];
  let reachedByAll = Infinity;
  for (const progress of leader.others) {
    if (progress.isLearner) continue;
    const value = valueOf(progress);
    reachedByAll = Math.min(reachedByAll, value);
    majorityValues.push(isSuspended(core, progress.id) ? 0 : value);
  }
  if (isVoter(core.membership, core.id)) {
    reachedByAll = Math.min(reachedByAll, leaderValue);
    majorityValues.push(isSuspended(core, core.id) ? 0 : leaderValue);
  }
  return majorityValues.length === 0 ? 0 : Math.max(reachedByAll, majorityReached(majorityValues));
}

/**
 * Returns the index that the suspended member `id` must apply to end its suspension. It is the index of the empty entry that the
 * leader last appended, at the start of its term or when it learned of a suspension.
 *
 * Returns null until every voter has that entry, and also if this member does not lead or `id` is not suspended.
 */
export function reinstatementOf(core: Core, id: MemberId): Index | null {
  const { role, log } = core;
  if (role.kind !== "leader" || !isSuspended(core, id)) return null;
  const index = role.suspensionIndex;
  const allFollowersHaveIt = role.others.every(
    ({ isLearner, match }) => isLearner || match >= index,
  );
  return allFollowersHaveIt && log.persisted >= index ? index : null;
}
