/**
 * Finds out whether members have run out of space, or soon will. The results are the condition SpaceLow, and the problems that
 * make a cluster unready.
 */
import { type ClusterCondition, type ClusterReason, condition } from "../../api/conditions.ts";
import { quantityOf, roundedQuantity } from "../../api/quantity.ts";
import type { ClusterView, MemberSlot } from "../model/cluster-view.ts";
import { askedQuota } from "../model/quota.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";
import { SPACE_LOW_SHARE, isDiskLow } from "../model/space.ts";
import { capacityOf, hasRoomIn } from "../model/volumes.ts";
import { quotaShare, spaceAlarms, spaceRemedy } from "../plan/repair/space-repair.ts";
import { restoreRoomMessage } from "./restore-room.ts";

/**
 * One cause of the condition SpaceLow. The message must not contain a number that changes with writes, because each new message
 * causes an event.
 */
interface SpaceWarning {
  readonly reason: ClusterReason<"SpaceLow">;
  readonly message: string;
}

export function buildSpaceLow(view: ClusterView | null): ClusterCondition<"SpaceLow"> {
  const warnings = view === null ? [] : spaceWarnings(view);
  const message = warnings.map((warning) => warning.message).join("; ");
  return warnings[0] === undefined
    ? condition("SpaceLow", false, "None", "no member is known to be low on space")
    : condition("SpaceLow", true, warnings[0].reason, message);
}

/** Returns the warnings about space. The warnings about rejected writes come first. */
export function spaceWarnings(view: ClusterView): SpaceWarning[] {
  const isAtQuota = hasSpaceAlarm(view);
  const isNearQuota = !isAtQuota && quotaShare(view) >= SPACE_LOW_SHARE;
  const messages: readonly (readonly [SpaceWarning["reason"], string | null])[] = [
    ["NoSpace", isAtQuota ? quotaMessage(view, "has reached") : null],
    ["DiskFull", fullDisksMessage(view)],
    ["PrefixLimit", reachedLimitsMessage(view)],
    [
      "NearQuota",
      isNearQuota ? quotaMessage(view, `uses ${SPACE_LOW_SHARE * 100}% or more of`) : null,
    ],
    ["DiskLow", lowDisksMessage(view)],
    ["NoRoomToRestore", restoreRoomMessage(view)],
  ];
  return messages.flatMap(([reason, message]) => (message === null ? [] : [{ reason, message }]));
}

/**
 * Whether NOSPACE is raised. Listing the alarms needs a quorum, and may fail. In that case the status of each member is used,
 * which also names the alarms.
 */
export function hasSpaceAlarm(view: ClusterView): boolean {
  if (view.observed.alarms.known) return spaceAlarms(view).length > 0;
  return view.slots.some(
    ({ state }) => state?.errors.some((error) => error.includes("alarm:NOSPACE")) === true,
  );
}

function quotaMessage(view: ClusterView, verbPhrase: string): string {
  const usageHint = `To see what uses the space, run ${inNamespace(view, `kubectl quorate usage ${view.observed.cluster.metadata.name}`)}`;
  return `the database ${verbPhrase} its quota${largestPrefixClause(view)}. ${usageHint}. Then ${REMEDIES.shrinkKeys()}, or ${spaceRemedy(view)}`;
}

/**
 * Returns a clause that names the largest prefix, or an empty string if the members do not report one. The share is rounded to
 * steps of 10%, because each new message causes an event.
 */
export function largestPrefixClause({ observed: { largestPrefix } }: ClusterView): string {
  if (largestPrefix === null) return "";
  const tenths = Math.round(largestPrefix.share * 10);
  const share = tenths === 0 ? "less than 10%" : `about ${tenths * 10}%`;
  return `; the largest prefix is ${largestPrefix.name}, with ${share} of the data`;
}

/** Returns why the members keep a larger quota than the spec asks for, or null if they do not. */
export function keptQuotaMessage(view: ClusterView): string | null {
  const asked = askedQuota(view.spec, view.journal.pinned);
  const { quotaBytes: kept = asked } = view.journal.pinned;
  if (kept <= asked || hasRoomIn(view, asked)) return null;
  return (
    `the members keep the quota of ${roundedQuantity(kept, 4)}, because the data would fill ${SPACE_LOW_SHARE * 100}% or more of ` +
    `the ${roundedQuantity(asked, 4)} that the spec allows: ${REMEDIES.shrinkKeys()}, or ${spaceRemedy(view)}`
  );
}

function slotsWithFullDisks({ slots }: ClusterView): MemberSlot[] {
  return slots.filter(({ state }) => state?.disk?.isFull === true);
}

/** Returns the message about full disks, or null if no disk is full. */
export function fullDisksMessage(view: ClusterView): string | null {
  return disksMessage(slotsWithFullDisks(view), "writes are rejected, because the disk is full on");
}

/**
 * Whether the spec already asks for a larger size than each full volume has. A volume that cannot grow is reported separately.
 */
export function areFullDisksGrowing(view: ClusterView): boolean {
  const wanted = quantityOf(view.observed.cluster.spec.storage.size);
  return slotsWithFullDisks(view).every(
    ({ claim }) => claim !== null && capacityOf(claim) < wanted,
  );
}

function lowDisksMessage({ slots }: ClusterView): string | null {
  const low = slots.filter(
    ({ state, claim }) =>
      state?.disk?.isFull === false && claim !== null && isDiskLow(state, capacityOf(claim)),
  );
  return disksMessage(
    low,
    `less than ${100 - SPACE_LOW_SHARE * 100}% of the disk is left for writes on`,
  );
}

function disksMessage(slots: readonly MemberSlot[], problem: string): string | null {
  if (slots.length === 0) return null;
  const names = slots.map(({ name }) => name).join(", ");
  return `${problem} ${names}: ${REMEDIES.raiseVolumeSize()}, or ${REMEDIES.removeOtherFiles()}`;
}

function reachedLimitsMessage({ slots }: ClusterView): string | null {
  const reached = slots
    .flatMap(({ state }) => state?.reachedLimits ?? [])
    .map(
      ({ prefix, limitBytes }) =>
        `${prefix} has reached its limit of ${roundedQuantity(limitBytes, 4)}`,
    );
  if (reached.length === 0) return null;
  // Several members may report the same prefix.
  const prefixes = [...new Set(reached)].toSorted().join(", and ");
  return `new keys are rejected, because the prefix ${prefixes}: ${REMEDIES.deletePrefixKeys()}, or ${REMEDIES.raiseReachedLimit()}`;
}
