/**
 * Handles the alarm NOSPACE. The operation RepairSpace compacts the history, defragments the members one by one with the leader
 * last, and clears the alarm when there is space again. If the live data is too large, the repair fails. The operator then
 * compacts whenever more history may go, until it is time for another repair. `kept-history.ts` says how much that is.
 *
 * The operation Defragment, which only defragments, is planned here too.
 */
import { type Action, wait } from "../../model/action.ts";
import type { FinishedOperation, Journal, Operation } from "../../model/journal.ts";
import { revised, templateSource } from "../../model/journal.ts";
import { begin, finish, proceed } from "../../model/step.ts";
import { isBackupReading, valueOf, isFollowing } from "../../model/observed-state.ts";
import type { MemberState, RaisedAlarm } from "../../../members/port.ts";
import { type MemberSlot, type ClusterView } from "../../model/cluster-view.ts";
import { onOutdatedVolumes } from "../../model/proven-volumes.ts";
import { askedQuota } from "../../model/quota.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";
import { shareOf } from "../../model/space.ts";
import { quotaOf } from "../../model/volumes.ts";
import { describePod } from "../pod-diagnosis.ts";
import { corruptAlarms } from "./comparison.ts";
import { compactionLimit, keptHistory } from "./kept-history.ts";
import { lostMember } from "./member-repair.ts";
import { isWindowOpen } from "../rollout/update-windows.ts";
import { volumeProblem } from "../volumes/volume-problems.ts";

/** From this share of the quota on, a database counts as full, because the alarm would soon be raised again. */
const FULL = 0.9;
/** The delay after a failed repair if the data in use now fits into the quota. */
const RETRY_WITH_ROOM_MS = 600_000;
/** The delay after a failed repair if the data in use still fills the quota. */
const RETRY_MS = 3_600_000;
/**
 * The time between compactions while keys are being deleted. A compaction ends the watches and paginated reads that are behind.
 */
const COMPACTION_PAUSE_MS = 30_000;
/** Stands for a list of all members. */
const ALL_MEMBERS = null;

export function spaceAlarms(view: ClusterView): readonly RaisedAlarm[] {
  return (valueOf(view.observed.alarms) ?? []).filter(({ alarm }) => alarm === "NOSPACE");
}

export function planSpaceRepairStart(view: ClusterView): Action | null {
  if (spaceAlarms(view).length === 0 || view.spec.repair.mode === "Manual") return null;
  // A following cluster copies the history of its source, so only the source can be compacted.
  if (isFollowing(view.observed)) return null;
  // Members refuse to compact while CORRUPT is raised.
  if (corruptAlarms(view).length > 0 || lostMember(view) !== null) return null;
  if (mustWaitAfterFailure(view)) return planCompactionOfDeletes(view);
  return begin(view, { type: "RepairSpace", step: "Compact", defragmented: [] });
}

/**
 * Whether the last repair has failed, and it is too early for another one. The next repair may begin:
 * - At once, if the spec has changed, or if the database has shrunk enough.
 * - At once, if the data in use now fits and the operator has compacted since the failure. Defragmenting then frees space.
 * - After `RETRY_WITH_ROOM_MS`, if the data in use fits without such a compaction.
 * - After `RETRY_MS` otherwise.
 */
function mustWaitAfterFailure(view: ClusterView): boolean {
  const { journal, observed } = view;
  const last = journal.history.findLast(({ type }) => type === "RepairSpace");
  // The ID of an operation begins with the generation of the spec that was accepted at the time.
  if (last?.outcome !== "Failed" || !last.id.startsWith(`${journal.accepted.generation}-`))
    return false;
  if (quotaShare(view) < FULL) return false;
  const dataInUseFits = quotaShare(view, ({ dbSizeInUse }) => dbSizeInUse) < FULL;
  if (dataInUseFits && isCompactedSince(journal, last)) return false;
  return (
    observed.now - Date.parse(last.finishedAt) < (dataInUseFits ? RETRY_WITH_ROOM_MS : RETRY_MS)
  );
}

function isCompactedSince({ compacted }: Journal, { finishedAt }: FinishedOperation): boolean {
  return compacted !== undefined && Date.parse(compacted.at) > Date.parse(finishedAt);
}

/**
 * Returns a compaction if one is due after deletes, and otherwise null. During NOSPACE only deletes create revisions, and the
 * deleted keys take space until a compaction. This is a single action and not a repair operation. Expiring leases delete keys all
 * the time, and a whole repair would defragment every member after each delete.
 */
function planCompactionOfDeletes(view: ClusterView): Action | null {
  const { journal, observed } = view;
  const newest = view.leader?.state?.revision;
  const revision = newest === undefined ? null : compactionLimit(view, newest);
  // While another operation is in progress, `planSpaceRepairStart` is called only to find out whether a repair should replace
  // that operation. A mere compaction cannot.
  if (revision === null || journal.operation !== null) return null;
  const { compacted } = journal;
  if (compacted === undefined) return compaction(view, revision, {});
  const hasNewDeletes = revision !== compacted.revision;
  // The recorded time is in the future if the clock was set back.
  const hasPauseEnded = Math.abs(observed.now - Date.parse(compacted.at)) >= COMPACTION_PAUSE_MS;
  return hasNewDeletes && hasPauseEnded ? compaction(view, revision, {}) : null;
}

/** Returns the action that compacts to `revision`. Once it has succeeded, the journal records it, together with `changes`. */
function compaction(view: ClusterView, revision: number, changes: Partial<Journal>): Action {
  const compacted = { revision, at: new Date(view.observed.now).toISOString() };
  return {
    kind: "compact",
    revision,
    afterwards: revised(view.journal, { ...changes, compacted }),
  };
}

export function planSpaceRepairStep(
  view: ClusterView,
  operation: Operation<"RepairSpace">,
): Action {
  const [alarm] = spaceAlarms(view);
  if (alarm === undefined)
    return view.observed.alarms.known
      ? finish(view, "Done", "the database has free space again")
      : wait("AwaitAlarms", `the alarms cannot be read: ${view.observed.alarms.why}`);
  const lost = lostMember(view);
  if (lost !== null) return finish(view, "Abandoned", `${lost.name} must be replaced first`);
  if (corruptAlarms(view).length > 0)
    return finish(
      view,
      "Abandoned",
      "the alarm CORRUPT is raised, and the members must be compared first",
    );
  if (operation.step === "Compact") {
    const revision = view.leader?.state?.revision ?? null;
    if (revision === null) return wait("AwaitLeader", "the cluster has no leader now");
    const limit = compactionLimit(view, revision);
    return limit === null
      ? proceed(view, operation, { step: "Defragment" })
      : compaction(view, limit, { operation: { ...operation, step: "Defragment" } });
  }
  const next = nextToDefragment(view, operation.defragmented, ALL_MEMBERS);
  if (next.kind === "wait") return next.wait;
  if (next.kind === "member") {
    const defragmented = [...operation.defragmented, next.slot.name];
    const afterwards = revised(view.journal, { operation: { ...operation, defragmented } });
    return { kind: "defragment", member: next.slot.name, afterwards };
  }
  if (quotaShare(view) < FULL) return { kind: "disarm", alarm };
  return finish(view, "Failed", whyFull(view));
}

function whyFull({ spec }: ClusterView): string {
  return keptHistory(spec).kind === "none"
    ? "live data fills the database"
    : "live data and the history that spec.server.autoCompaction keeps fill the database";
}

export function planDefragmentStep(view: ClusterView, operation: Operation<"Defragment">): Action {
  const lost = lostMember(view);
  if (lost !== null) return finish(view, "Abandoned", `${lost.name} must be replaced first`);
  const next = nextToDefragment(view, operation.done, operation.members);
  if (next.kind === "wait") return next.wait;
  if (next.kind === "none")
    return finish(view, "Done", `${operation.done.length} members were defragmented`);
  const done = [...operation.done, next.slot.name];
  const afterwards = revised(view.journal, { operation: { ...operation, done } });
  return { kind: "defragment", member: next.slot.name, afterwards };
}

type NextToDefragment =
  | { readonly kind: "none" }
  | { readonly kind: "wait"; readonly wait: Action }
  | { readonly kind: "member"; readonly slot: MemberSlot };

/**
 * Returns the next member of `wanted` to defragment, the leader last. Returns a wait while a backup is reading or any member is
 * unhealthy.
 */
function nextToDefragment(
  view: ClusterView,
  done: readonly string[],
  wanted: readonly string[] | null,
): NextToDefragment {
  if (view.memberList === null)
    return { kind: "wait", wait: wait("AwaitMemberList", "the member list cannot be read now") };
  const remaining = view.slots.filter(
    ({ member, name }) =>
      member !== null && !done.includes(name) && (wanted === ALL_MEMBERS || wanted.includes(name)),
  );
  const slot = remaining.find(({ name }) => name !== view.leader?.name) ?? remaining[0];
  if (slot === undefined) return { kind: "none" };
  if (isBackupReading(view.observed))
    return { kind: "wait", wait: wait("AwaitBackup", "a backup is reading from a member") };
  const absent = view.slots.find(({ member, isHealthy }) => member !== null && !isHealthy);
  if (absent !== undefined) {
    const why = `${absent.name} is not healthy: ${describePod(view, absent)}`;
    return { kind: "wait", wait: wait("AwaitMembers", why) };
  }
  return { kind: "member", slot };
}

/**
 * The share of the quota that the fullest member uses. `bytesOf` selects another size than the one that counts toward the quota.
 */
export function quotaShare(
  { slots }: ClusterView,
  bytesOf?: (state: MemberState) => number,
): number {
  const shares = slots.flatMap(({ state }) =>
    state === null ? [] : [shareOf(state, bytesOf?.(state))],
  );
  return Math.max(0, ...shares);
}

/** Whether a rollout will raise the quota. False after a failed rollout. */
export function willRolloutRaiseQuota(view: ClusterView): boolean {
  return view.journal.failed === null && hasQuotaBelow(view, quotaOf(templateSource(view.journal)));
}

/** Whether members are due to get a larger quota, either with a rollout, or after they have larger volumes. */
function awaitsLargerQuota(view: ClusterView): boolean {
  const { journal, spec } = view;
  return (
    willRolloutRaiseQuota(view) ||
    (journal.failed === null && hasQuotaBelow(view, askedQuota(spec, journal.pinned)))
  );
}

function hasQuotaBelow({ slots }: ClusterView, bytes: number): boolean {
  return slots.some(
    ({ state }) => state !== null && state.dbSizeQuota > 0 && state.dbSizeQuota < bytes,
  );
}

/**
 * Returns the known alarms that hold up rollouts, scaling, and moves to other volumes (rule operator-9 in DESIGN.md). NOSPACE
 * holds up nothing while the members await a larger quota, because the way to that quota can lead through all three.
 */
export function blockingAlarms(view: ClusterView): readonly RaisedAlarm[] {
  const alarms = valueOf(view.observed.alarms) ?? [];
  return awaitsLargerQuota(view) ? alarms.filter(({ alarm }) => alarm !== "NOSPACE") : alarms;
}

/** What the administrator must do about space; null if nothing. */
export function spaceAdviceForAdmin(view: ClusterView): string | null {
  if (spaceAlarms(view).length === 0 || view.journal.operation?.type === "RepairSpace") return null;
  if (view.spec.repair.mode === "Manual")
    return `automatic repair is turned off: ${REMEDIES.repairAutomatically()}`;
  const last = view.journal.history.findLast(({ type }) => type === "RepairSpace");
  if (last?.outcome !== "Failed" || quotaShare(view) < FULL) return null;
  if (willRolloutRaiseQuota(view)) {
    const { windows = [], timeZone } = view.spec.update;
    return isWindowOpen(windows, timeZone, view.observed.now)
      ? null
      : `the members get the larger quota only in the next update window. To apply the quota sooner, ${REMEDIES.restartPods()}`;
  }
  if (!awaitsLargerQuota(view))
    return `${whyFull(view)}: ${spaceRemedy(view)}. Alternatively, ${shrinkRemedy(view)}`;
  // `volumeProblem` has advice of its own.
  const needsMove =
    view.journal.volumeMove === undefined &&
    onOutdatedVolumes(view).length > 0 &&
    volumeProblem(view) === null;
  return needsMove
    ? `the larger quota needs new volumes: ${inNamespace(view, REMEDIES.moveVolumes(view.observed.cluster.metadata.name))}`
    : null;
}

function shrinkRemedy(view: ClusterView): string {
  return keptHistory(view.spec).kind === "none"
    ? REMEDIES.deleteKeys()
    : inNamespace(view, REMEDIES.discardHistory(view.observed.cluster.metadata.name));
}

/** Returns the advice for getting more space. A quota that the spec sets explicitly does not grow with the volumes. */
export function spaceRemedy(view: ClusterView): string {
  if (awaitsLargerQuota(view)) return REMEDIES.awaitQuota();
  return view.spec.server.quotaBackend === undefined
    ? REMEDIES.raiseVolumeSize()
    : REMEDIES.raiseQuota();
}
