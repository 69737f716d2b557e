/**
 * Decides whether a cluster that follows another one may be seeded again. The source may have been restored to an older state, so
 * a seed must set the present data aside on the first member's volume. Where it cannot, the members keep serving that data.
 */
import type { RestoreResult } from "../../../../src/backup/transfer/result.ts";
import { spaceShortage } from "../../../../src/backup/transfer/space.ts";
import type { WaitReason } from "../../../api/conditions.ts";
import { SET_ASIDE_MAX } from "../../../api/schema/cluster-status.ts";
import { digestOf } from "../../../base/digest.ts";
import { type Action, type Wait, stalled, wait } from "../../model/action.ts";
import { type ClusterView, slotOf } from "../../model/cluster-view.ts";
import { doubtOf, holdOf } from "../../model/doubts.ts";
import type { Operation } from "../../model/journal.ts";
import { valueOf } from "../../model/observed-state.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { setAsideCopies } from "../../model/set-aside.ts";
import { capacityOf } from "../../model/volumes.ts";
import { restoreImagesOf } from "../../objects/restore-images.ts";
import { failAndRestartMembers, firstMemberOf, reasonNotToStop } from "./restore-cancel.ts";
import { deletionCommand } from "./set-aside.ts";

/** Each attempt stops the members, so a refused seed is repeated only this often, unless its conditions change. */
const REFUSAL_MS = 24 * 3_600_000;

export function isSeedAgain({ inPlace, source }: Operation<"Restore">): boolean {
  return inPlace && source.followed !== undefined;
}

/** Whether the cluster needs a new seed, and the operator is to begin it. */
export function isSeedDue({ observed, journal, spec }: ClusterView): boolean {
  const report = valueOf(observed.following ?? undefined);
  const isAutomatic = spec.repair.mode !== "Manual" && journal.operation?.type !== "Restore";
  return report?.phase === "Following" && report.needsSeed && isAutomatic;
}

/**
 * Returns what keeps a seed that is due from beginning, or null. The wait is only reported, and not planned, because it would
 * hold up the rollout that may end it.
 */
export function seedObstacle(view: ClusterView): Wait | null {
  if (!isSeedDue(view)) return null;
  const { observed, journal, slots } = view;
  const name = firstMemberOf(view);
  const first = slotOf(view, name);
  const { state = null } = first ?? {};
  const newest = Math.max(
    valueOf(observed.following ?? undefined)?.revision ?? 0,
    ...slots.map((slot) => (slot.isHealthy ? (slot.state?.revision ?? 0) : 0)),
  );
  const isSuspect =
    valueOf(observed.alarms)?.some(({ alarm }) => alarm === "CORRUPT") !== false ||
    holdOf(view) !== null ||
    (first !== null && doubtOf(view, first) !== null);
  if (first?.isHealthy !== true || state === null || state.revision < newest || isSuspect)
    return wait("AwaitMembers", `${name} is not known to have all of the present data`);
  const shortage =
    setAsideCopies(view).length >= SET_ASIDE_MAX
      ? `${SET_ASIDE_MAX} copies are set aside already`
      : spaceShortage(state.disk?.size?.freeBytes ?? Infinity, state.dbSizeInUse);
  if (shortage !== null) return stalled("NoRoomToSeed", noRoomMessage(view));
  const { refusedSeed: refused } = journal;
  if (refused?.digest === conditionsOf(view) && observed.now - Date.parse(refused.at) < REFUSAL_MS)
    return stalled(refused.reason, refused.message);
  const obstacle = reasonNotToStop(view);
  return obstacle === null ? null : wait("AwaitMembers", obstacle);
}

function noRoomMessage(view: ClusterView): string {
  const copies = setAsideCopies(view);
  const [oldest] = copies;
  const remedies = [
    ...(copies.length < SET_ASIDE_MAX ? [REMEDIES.raiseVolumeSize()] : []),
    ...(oldest === undefined
      ? []
      : [
          `give up data in status.setAside that you do not need: ${deletionCommand(view, oldest.id)}`,
        ]),
  ];
  return `the cluster needs a new seed, but the volume of ${firstMemberOf(view)} has no room for it beside the present data: ${remedies.join(", or ")}`;
}

/** Identifies what a user changes to let a refused seed succeed. */
function conditionsOf(view: ClusterView): string {
  const claim = slotOf(view, firstMemberOf(view))?.claim ?? null;
  const capacity = claim === null ? 0 : capacityOf(claim);
  return digestOf([capacity, setAsideCopies(view), restoreImagesOf(view.observed, view.journal)]);
}

/** Cancels a seed after the stage `Build`, unless the stage `Replace` would keep the present data. Returns null if it would. */
export function planUnsafeSeed(
  view: ClusterView,
  operation: Operation<"Restore">,
  { previousBytes }: RestoreResult,
): Action | null {
  if (!isSeedAgain(operation)) return null;
  if (previousBytes === undefined) {
    const message = `the cluster needs a new seed, but the Job's program would delete the present data: ${REMEDIES.useOperatorImage()}`;
    return refuse(view, operation, "SeedWouldDelete", message);
  }
  return previousBytes === 0 && operation.claimUids.length > 0
    ? failAndRestartMembers(view, operation, `the volume of ${firstMemberOf(view)} has no data`)
    : null;
}

/** Ends a seed whose stage `Build` has failed. The source may be larger than this cluster, which only the Job finds out. */
export function failedSeed(
  view: ClusterView,
  operation: Operation<"Restore">,
  reason: WaitReason,
  message: string,
): Action {
  return reason === "VolumeFull"
    ? refuse(view, operation, "NoRoomToSeed", noRoomMessage(view))
    : failAndRestartMembers(view, operation, message);
}

function refuse(
  view: ClusterView,
  operation: Operation<"Restore">,
  reason: WaitReason,
  message: string,
): Action {
  const at = new Date(view.observed.now).toISOString();
  const refusedSeed = { reason, message, digest: conditionsOf(view), at };
  return failAndRestartMembers(view, operation, message, { refusedSeed });
}
