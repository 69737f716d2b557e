/**
 * Reports whether a cluster is up to date with the cluster that it follows, its source. Seeding means copying a snapshot of the
 * source. Pure.
 */
import { timeText } from "../../../src/base/time-text.ts";
import { type ClusterCondition, type ClusterReason, condition } from "../../api/conditions.ts";
import type { FollowStatus, QuorateClusterStatus } from "../../api/gen/types.ts";
import type { FollowReport } from "../../members/port.ts";
import type { Action } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { type StatusEvent, newState } from "./new-state.ts";
import { hasOnlySmallProgress } from "./still.ts";
import { isFrozen } from "../model/freeze.ts";
import { REMEDIES } from "../model/remedies.ts";
import { setAsideCopies } from "../model/set-aside.ts";
import { seedObstacle } from "../plan/restore/seed.ts";

export interface FollowingState {
  readonly condition: ClusterCondition<"Following">;
  /** Null if nothing is known yet. */
  readonly status: FollowStatus | null;
}

const BEHIND_MS = 60_000;
/** The fields that change all the time. If only they have changed, `status.follow` is updated at most once a minute. */
const FOLLOW_PROGRESS_FIELDS = {
  time: "asOf",
  seconds: "lagSeconds",
  counter: "revision",
} as const;

/** Returns the condition Following and `status.follow`, or null if the cluster follows no other one. */
export function followingState(view: ClusterView, action: Action): FollowingState | null {
  const { observed, journal } = view;
  const { following, cluster, now } = observed;
  if (following === null) return null;
  const previous = cluster.status?.follow;
  const { operation } = journal;
  // Seeding is a Restore operation that takes its snapshot from the followed cluster.
  if (operation?.type === "Restore" && operation.source.followed !== undefined) {
    const progress = action.kind === "wait" ? `: ${action.message}` : "";
    const message = `the first member is copying a snapshot of the other cluster${progress}`;
    return {
      condition: condition("Following", false, "Seeding", message),
      status: { phase: "Seeding" },
    };
  }
  if (!following.known) {
    const [reason, message] =
      view.spec.replicas === 0
        ? (["Hibernating", "spec.replicas is 0: following is paused"] as const)
        : ([
            "NoAnswer",
            `could not get the replication status from any member: ${following.why}`,
          ] as const);
    return { condition: condition("Following", null, reason, message), status: previous ?? null };
  }
  const [phase, isConditionTrue, reason, message] = judge(view, following.value);
  const next = statusOf(following.value, phase, isConditionTrue ? null : message, now);
  return {
    condition: condition("Following", isConditionTrue, reason, message),
    status: hasOnlySmallProgress(previous, next, FOLLOW_PROGRESS_FIELDS) ? previous : next,
  };
}

/**
 * Builds the event for a new state of following. `Seeding` and `Done` are Normal events, although the condition is False for
 * them.
 */
export function followingEvents(
  before: QuorateClusterStatus | undefined,
  after: QuorateClusterStatus,
): StatusEvent[] {
  return newState(before, after, "Following", "following").map((event) =>
    event.reason === "Seeding" || event.reason === "Done" ? { ...event, type: "Normal" } : event,
  );
}

/** The phase for `status.follow`, followed by the status, the reason, and the message of the condition Following. */
type Judgment = readonly [
  phase: FollowStatus["phase"],
  isConditionTrue: boolean,
  reason: ClusterReason<"Following">,
  message: string,
];

function judge(view: ClusterView, { phase, problem, lagMs, needsSeed }: FollowReport): Judgment {
  // The cluster has taken over from its source, so following is done.
  if (phase === "Off") {
    const remark = problem === "" ? "" : `, but ${problem}`;
    const role = isFrozen(view.observed) ? "is frozen, and follows no other one" : "takes writes";
    return ["Done", false, "Done", `this cluster ${role}${remark}`];
  }
  if (phase === "Diverged")
    return ["Diverged", false, "Diverged", `${problem}. ${REMEDIES.createWithoutClaims()}`];
  if (needsSeed) {
    const obstacle = seedObstacle(view);
    const outlook =
      obstacle === null
        ? "The operator sets the present data aside and takes a new snapshot, unless spec.repair.mode is Manual"
        : `The operator cannot take a new snapshot yet: ${obstacle.message}`;
    return ["TooFarBehind", false, "TooFarBehind", `${problem}. ${outlook}`];
  }
  if (phase === "Switching")
    return ["Switching", true, "Switching", "this cluster is about to take over"];
  if (problem !== "") return ["Following", false, "SourceFails", problem];
  if (lagMs === null) return ["Following", false, "Behind", "the replication lag is not known yet"];
  const remark = setAsideCopies(view).some(({ isFromSeed }) => isFromSeed)
    ? ", but the data from before a seed may have writes that the other cluster has lost: see status.setAside"
    : "";
  return lagMs > BEHIND_MS
    ? ["Following", false, "Behind", "this cluster is more than a minute behind"]
    : ["Following", true, "UpToDate", `every change arrives within seconds${remark}`];
}

function statusOf(
  { revision, lagMs, hashEqualAt }: FollowReport,
  phase: FollowStatus["phase"],
  message: string | null,
  now: number,
): FollowStatus {
  const isDone = phase === "Done";
  return {
    phase,
    revision,
    ...(lagMs === null || isDone
      ? {}
      : { asOf: timeText(now - lagMs), lagSeconds: Math.round(lagMs / 1000) }),
    ...(hashEqualAt === null ? {} : { hashEqualAt: timeText(hashEqualAt) }),
    ...(message === null || isDone ? {} : { message }),
  };
}
