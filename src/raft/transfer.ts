/**
 * Leadership transfer (Ongaro's thesis, section 3.10). A leader that has applied its own removal (`core.removed`) starts
 * transfers by itself, until one succeeds.
 */
import { assertDefined } from "../base/assert.ts";
import type { Core, LeaderRole, StepOutcome } from "./core.ts";
import { isVoter } from "./membership.ts";
import type { Progress } from "./progress.ts";
import { isSuspended } from "./suspension.ts";
import { NO_MEMBER } from "./types.ts";
import type { MemberId } from "./types.ts";

/**
 * Starts a transfer to `target`. The leader brings the target's log up to date, then tells it to campaign, and rejects proposals
 * meanwhile. A follower passes the request on to its leader.
 */
export function transfer(core: Core, target: MemberId): StepOutcome {
  const { role } = core;
  if (role.kind === "follower" && role.leader !== NO_MEMBER) {
    const { id: from, term } = core;
    core.send.push({ kind: "transfer", from, to: role.leader, term, target });
    return "done";
  }
  if (role.kind !== "leader") return "noLeader";
  if (!isVoter(core.membership, target)) return "notVoter";
  // A suspended member has forgotten votes or entries, so it is no target. But a removed leader may have no other choice.
  if (!core.removed && isSuspended(core, target)) return "notVoter";
  if (target === core.id || role.transferTarget === target) return "done";
  role.transferTarget = target;
  role.transferElapsed = 0;
  core.config.logger.info(
    { term: core.term, target: target.toString(16) },
    "transferring leadership",
  );
  markTransferDueIfCaughtUp(core, role);
  const progress = role.progress.get(target);
  if (progress !== undefined) progress.appendDue = true;
  core.dirty = true;
  return "done";
}

/**
 * Called at each tick of the leader. Aborts a transfer after one election timeout, and starts the next one if the leader was
 * removed.
 *
 * Only ticks in which the whole log is committed count toward the timeout. An abort at another time would gain nothing, because
 * new proposals would wait behind the uncommitted entries. And a leader with slow links would never have enough time to bring the
 * target up to date.
 */
export function tickTransfer(core: Core, leader: LeaderRole): void {
  const { config, log } = core;
  if (leader.transferTarget !== NO_MEMBER && log.committed === log.last) leader.transferElapsed++;
  if (leader.transferElapsed >= config.electionTicks) abortTransfer(core, leader);
  if (core.removed) transferToBest(core, leader);
}

/**
 * Transfers leadership away from a removed leader. It prefers recently active voters, and among those the one with the longest
 * matching log.
 */
export function transferToBest(core: Core, leader: LeaderRole): void {
  if (leader.transferTarget !== NO_MEMBER) return;
  let best: Progress | null = null;
  for (const progress of leader.others) {
    if (!progress.isLearner && (best === null || isBetter(progress, best))) best = progress;
  }
  transfer(core, assertDefined(best, "another voter remains").id);
}

function isBetter(one: Progress, other: Progress): boolean {
  if (one.recentlyActive !== other.recentlyActive) return one.recentlyActive;
  return one.match > other.match;
}

/**
 * Makes the message `timeoutNow` due if the target has the whole log. Called when the transfer starts, and after each
 * acknowledgement of the target.
 */
export function markTransferDueIfCaughtUp(core: Core, leader: LeaderRole): void {
  const progress = leader.progress.get(leader.transferTarget);
  if (progress !== undefined && progress.match === core.log.last) leader.transferDue = true;
}

/** Tells the target to campaign at once, if `markTransferDueIfCaughtUp` has found it ready. */
export function sendTimeoutNow(core: Core, leader: LeaderRole): void {
  if (!leader.transferDue) return;
  leader.transferDue = false;
  const { id: from, term } = core;
  core.send.push({ kind: "timeoutNow", from, to: leader.transferTarget, term });
}

/** Called when the target took too long or can no longer lead. This member goes on leading. */
export function abortTransfer(core: Core, leader: LeaderRole): void {
  if (leader.transferTarget === NO_MEMBER) return;
  const target = leader.transferTarget.toString(16);
  core.config.logger.warn({ term: core.term, target }, "leadership transfer aborted");
  leader.transferTarget = NO_MEMBER;
  leader.transferDue = false;
}
