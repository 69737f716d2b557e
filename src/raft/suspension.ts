/**
 * Counts quorums if some members are suspended, which means that they have forgotten votes or entries. A quorum is then either
 * all voters, or a majority of the voters in which none is suspended. That applies to elections, commits, and reads alike.
 * node/admission/DESIGN.md explains why this is safe.
 */
import type { Core, LeaderRole } from "./core.ts";
import { isVoter } from "./membership.ts";
import type { Progress } from "./progress.ts";
import { majority, majorityReached } from "./quorum.ts";
import type { Index, MemberId } from "./types.ts";

export function isSuspended({ suspended }: Core, id: MemberId): boolean {
  return suspended.size > 0 && suspended.has(id);
}

/** Whether the votes of these voters elect a leader. A suspended member that is the only voter cannot elect itself. */
export function elects(core: Core, supporters: readonly MemberId[]): boolean {
  const { length } = core.membership.voters;
  if (supporters.length === length && supporters.some((id) => id !== core.id)) return true;
  return supporters.filter((id) => !isSuspended(core, id)).length >= majority(length);
}

/** Returns the greatest value, such as a match index, that a quorum has reached. `own` is the leader's value. */
export function quorumReached(
  core: Core,
  leader: LeaderRole,
  own: number,
  valueOf: (progress: Progress) => number,
): number {
  // The values for the majority, in which a suspended voter counts as 0.
  const counted: number[] = [];
  let reachedByAll = Infinity;
  for (const progress of leader.others) {
    if (progress.isLearner) continue;
    const value = valueOf(progress);
    reachedByAll = Math.min(reachedByAll, value);
    counted.push(isSuspended(core, progress.id) ? 0 : value);
  }
  if (isVoter(core.membership, core.id)) {
    reachedByAll = Math.min(reachedByAll, own);
    counted.push(isSuspended(core, core.id) ? 0 : own);
  }
  return counted.length === 0 ? 0 : Math.max(reachedByAll, majorityReached(counted));
}

/**
 * A leader appends an empty entry at the start of its term, and whenever it learns of a suspension. A suspension ends once the
 * member has applied such an entry. Returns that entry's index if this member leads and every voter has the entry, otherwise
 * null.
 */
export function reinstatementOf(core: Core, id: MemberId): Index | null {
  const { role, log } = core;
  if (role.kind !== "leader" || !isSuspended(core, id)) return null;
  const index = role.suspensionIndex;
  const isUnanimous = role.others.every(({ isLearner, match }) => isLearner || match >= index);
  return isUnanimous && log.persisted >= index ? index : null;
}
