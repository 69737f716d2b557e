/** Reads the leader's report about the cluster that this cluster follows. */
import { FollowState, type StoredFollow, storedFollow } from "../../src/api/gen/command.ts";
import type { FollowStatusResponse } from "../../src/api/gen/follow.ts";
import type { FollowReport } from "./port.ts";

export function toFollowReport(answer: FollowStatusResponse): FollowReport {
  const follow = answer.follow ?? storedFollow();
  return {
    phase: phaseOf(follow),
    clusterId: follow.clusterId === 0n ? null : follow.clusterId.toString(16),
    problem: answer.problem,
    revision: answer.header?.revision ?? 0,
    lagMs: answer.lagMs < 0 ? null : answer.lagMs,
    hashEqualAt: answer.hashEqualUnixMs === 0 ? null : answer.hashEqualUnixMs,
    needsSeed: answer.needsSeed,
  };
}

function phaseOf({ state, freezeId, thaws }: StoredFollow): FollowReport["phase"] {
  if (state === FollowState.off) return "Off";
  if (state === FollowState.diverged) return "Diverged";
  // `freezeId` is set when a switch begins. `thaws` means that this switch was given up.
  return freezeId !== 0n && !thaws ? "Switching" : "Following";
}
