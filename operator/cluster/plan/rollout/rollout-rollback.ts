/**
 * Rolls back a failed rollout. While the spec still asks for the failed template, each new pod gets the last good template, which
 * the majority still runs. That applies to the pod that failed, and to pods that restart for another reason. A pod keeps the new
 * version if the older version might be unable to read its disk.
 *
 * In this file, a revision is the StatefulSet's name for a template. A template is rendered from a spec and from the pinned
 * settings.
 */
import { releaseOf } from "../../../../src/base/releases.ts";
import type { Action } from "../../model/action.ts";
import { desiredStatefulSet } from "../../objects/objects.ts";
import { buildTemplate } from "../../objects/stateful-set.ts";
import {
  type FailedRollout,
  type Journal,
  type LastGoodTemplate,
  type TemplateSource,
  rollbackSource,
} from "../../model/journal.ts";
import { APPLIED_ANNOTATION } from "../../model/names.ts";
import { type Pod, isTerminating } from "../../model/kube-types.ts";
import { isOnDeletedClaim } from "../../model/safe-copies.ts";
import { begin, finish, write } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRestart,
  isFencedByUser,
  hasOutdatedPod,
  quorumOf,
  revisionOf,
  updateRevision,
  containerOf,
} from "../../model/cluster-view.ts";
import { buildOf, whyUnreadable } from "./formats.ts";
import { lastContainerEndOf, indicatesDamagedData } from "../pod-diagnosis.ts";
import { majorMinorOf } from "./version-skew.ts";
import { digestOf } from "../../../base/digest.ts";
import { REMEDIES } from "../../model/remedies.ts";

/** Annotation of the cluster. A new value starts a failed rollout again. */
export const RETRY_ANNOTATION = "quorate.io/retry-roll";

/**
 * Ends the rollout and goes back to the last good template. `slot` is the member at which the rollout failed, and `why` is a
 * whole sentence. Returns null if there is no other template to go back to, if the template is not at fault, or if a majority
 * could not run with the last good one.
 */
export function planTemplateRollback(
  view: ClusterView,
  slot: MemberSlot,
  why: string,
): Action | null {
  const { journal, voters, memberList, observed } = view;
  const { lastGood } = journal;
  const revision = updateRevision(view);
  if (lastGood === null || revision === null || lastGood.revision === revision) return null;
  const containerEnd = slot.pod === null ? null : lastContainerEndOf(slot.pod);
  const wantedDigest = templateDigest(view, wantedSource(journal));
  // A rollback keeps the current TLS settings. If nothing else has changed, it would result in the same template.
  if (wantedDigest === templateDigest(view, rollbackSource(journal, lastGood))) return null;
  // The member does not answer, and its container has exited because of damaged data. That is not the template's fault.
  if (containerEnd !== null && slot.boot === null && indicatesDamagedData(containerEnd))
    return null;
  const count = countVotersOnLastGood(view, lastGood, revision);
  const size = memberList === null ? journal.size : voters.length;
  if (count < quorumOf(size)) return null;
  const failed: FailedRollout = {
    revision,
    template: wantedDigest,
    podUid: slot.pod?.metadata.uid ?? null,
    message: `the rollout to ${describeTemplate(journal)} failed: ${why}`,
    retry: observed.cluster.metadata.annotations?.[RETRY_ANNOTATION] ?? null,
  };
  return journal.operation?.type === "Roll"
    ? finish(view, "Failed", why, { failed })
    : write(view, { failed });
}

/** Counts the voters that would run the last good template after a rollback. */
function countVotersOnLastGood(
  view: ClusterView,
  lastGood: LastGoodTemplate,
  failedRevision: string,
): number {
  const { journal, memberList } = view;
  // If the member list cannot be read, every planned pod counts as a voter.
  const isVoter = ({ member, ordinal }: MemberSlot): boolean =>
    memberList === null ? ordinal < journal.size : member !== null && !member.isLearner;
  const willRunLastGood = (each: MemberSlot): boolean => {
    const podRevision = each.pod === null ? null : revisionOf(each.pod);
    if (podRevision === lastGood.revision) return true;
    // The rollback does not restart a member that is healthy with the new template.
    if (each.isHealthy && podRevision === failedRevision) return false;
    return canGoBack(view, each);
  };
  return view.slots.filter((each) => isVoter(each) && willRunLastGood(each)).length;
}

/** Message about a failed rollout; null if there is none. */
export function failedRolloutMessage(view: ClusterView): string | null {
  const { failed, lastGood } = view.journal;
  if (failed === null || lastGood === null) return null;
  const notRolledBack = view.slots
    .filter((slot) => keepsFailedTemplate(view, slot))
    .map(({ name }) => name);
  const exceptions =
    notRolledBack.length === 0
      ? ""
      : ` Not rolled back: ${notRolledBack.join(", ")}. Version ${lastGood.pinned.version} may not be able to read the data of these members.`;
  return `${failed.message}. Pods use the last good template.${exceptions} ${REMEDIES.correctSpec()}, or ${REMEDIES.retryRollout(RETRY_ANNOTATION)}`;
}

/** Starts the rollout again when the annotation has a new value. */
export function planRolloutRetry(view: ClusterView): Action | null {
  const { failed } = view.journal;
  const retryValue = view.observed.cluster.metadata.annotations?.[RETRY_ANNOTATION] ?? null;
  if (failed === null || retryValue === null || retryValue === failed.retry) return null;
  return write(view, { failed: null });
}

/**
 * Recreates the pod that failed, if its member runs but is not healthy. `planStuckPodDeletion` handles pods in which nothing
 * runs.
 */
export function planFailedPodRollback(view: ClusterView): Action | null {
  const { failed } = view.journal;
  if (failed === null || failed.podUid === null) return null;
  const slot = view.slots.find(({ pod }) => pod?.metadata.uid === failed.podUid);
  // The pod must still be there, and differ from the template that the StatefulSet has gone back to.
  if (slot?.pod == null || isTerminating(slot.pod) || !hasOutdatedPod(view, slot)) return null;
  // Its member must be unhealthy, and have a disk that the last good version can read.
  if (slot.member === null || slot.isHealthy || !canGoBack(view, slot)) return null;
  // The restart must not cost the quorum, or disturb a member that a user has fenced.
  if (!canRestart(view, slot) || isFencedByUser(view.journal, slot.name)) return null;
  // A claim that is being deleted would disappear with the pod, and so would the member's data.
  if (isOnDeletedClaim(view, slot)) return null;
  const { name: member } = slot;
  return begin(view, { type: "RecreatePod", step: "DeletePod", member, podUid: failed.podUid });
}

/** Whether the pod keeps the failed template, because its member may not run with the last good one. */
export function keepsFailedTemplate(view: ClusterView, slot: MemberSlot): boolean {
  const { failed, lastGood } = view.journal;
  if (failed === null || lastGood === null || slot.pod === null) return false;
  return revisionOf(slot.pod) !== lastGood.revision && !canGoBack(view, slot);
}

/** Records the current template as the last good one once a majority is healthy with it. A later rollout can go back to it. */
export function planLastGoodTemplate(view: ClusterView): Action | null {
  const { lastGood, failed } = view.journal;
  const revision = updateRevision(view);
  if (failed !== null || revision === null || revision === lastGood?.revision) return null;
  const updated = updatedLastGoodTemplate(view);
  const isCurrentTemplateGood = updated !== null && updated.revision === revision;
  return isCurrentTemplateGood ? write(view, { lastGood: updated }) : null;
}

/**
 * Returns the journal's `lastGood` and `failed` for a newly accepted spec. A failure is kept if the new spec results in the very
 * template that has failed. Otherwise it is cleared, so that the new template is rolled out.
 */
export function rolloutStateFor(
  view: ClusterView,
  source: TemplateSource,
): Pick<Journal, "lastGood" | "failed"> {
  const { failed } = view.journal;
  const isFailedTemplate = failed !== null && templateDigest(view, source) === failed.template;
  return { lastGood: updatedLastGoodTemplate(view), failed: isFailedTemplate ? failed : null };
}

/**
 * Returns the pinned settings from before a failed rollout, if that rollout has left no trace: no pod has the failed template,
 * and no disk was upgraded. A new version in the spec is then compared with the version from before. Returns null in all other
 * cases, in which the current settings apply.
 */
export function pinnedBeforeFailedRollout({
  journal,
  slots,
}: ClusterView): Journal["pinned"] | null {
  const { failed, lastGood, pinned } = journal;
  if (failed === null || lastGood === null || lastGood.upgradedDisks.length > 0) return null;
  const isFailedTemplateGone = slots.every(
    ({ pod }) => pod === null || revisionOf(pod) !== failed.revision,
  );
  // As in any rollback, the TLS settings (`transport`) stay the current ones.
  return isFailedTemplateGone ? { ...lastGood.pinned, transport: pinned.transport } : null;
}

/**
 * Returns what the journal's `lastGood` should be now:
 * - The current template, if it has not failed, the StatefulSet has it, and a majority of the voters is healthy with it.
 * - Otherwise, the template that is recorded already. Its `upgradedDisks` gains the members whose disks that template's version
 *   may no longer be able to read.
 */
export function updatedLastGoodTemplate(view: ClusterView): LastGoodTemplate | null {
  const { journal, slots, voters, observed } = view;
  const revision = updateRevision(view);
  const { object } = desiredStatefulSet(view);
  // The annotation is a digest of the StatefulSet as the operator has built it.
  const appliedDigest = observed.statefulSet?.metadata.annotations?.[APPLIED_ANNOTATION];
  const isStatefulSetCurrent = appliedDigest === object.metadata.annotations?.[APPLIED_ANNOTATION];
  const healthyUpdated = slots.filter(
    (slot) => slot.isHealthy && !hasOutdatedPod(view, slot),
  ).length;
  const isMajorityHealthy =
    revision !== null && voters.length > 0 && healthyUpdated >= quorumOf(voters.length);
  if (journal.failed === null && isStatefulSetCurrent && isMajorityHealthy)
    return { revision, ...wantedSource(journal), upgradedDisks: [] };
  const { lastGood } = journal;
  if (lastGood === null) return null;
  const upgradedSlots = slots.filter(
    (slot) =>
      slot.pod !== null && revisionOf(slot.pod) !== lastGood.revision && !canGoBack(view, slot),
  );
  const upgradedDisks = [
    ...new Set([...lastGood.upgradedDisks, ...upgradedSlots.map(({ name }) => name)]),
  ];
  return { ...lastGood, upgradedDisks };
}

/**
 * Whether the version of the last good template can read this member's disk. The first case that applies decides:
 * - It cannot if the journal lists the disk as upgraded.
 * - It can if the pod has never run, or if both templates have the same image.
 * - If this operator knows both releases, it can unless the member reports a format that is too new. A member that reports
 *   nothing is assumed to have its old formats, because known releases keep them during an upgrade.
 * - Otherwise it can only if both versions are known, and the member does not run a newer minor version, which may have
 *   written anything.
 */
function canGoBack({ journal }: ClusterView, slot: MemberSlot): boolean {
  const { name, pod, boot } = slot;
  const { lastGood } = journal;
  if (lastGood === null || lastGood.upgradedDisks.includes(name)) return false;
  if (pod !== null && boot === null && hasNotRun(pod)) return true;
  const goodBuild = buildOf(lastGood);
  const newBuild = buildOf(wantedSource(journal));
  if (goodBuild.image === newBuild.image) return true;
  const version = boot?.version ?? newBuild.version;
  const areBothKnown = releaseOf(goodBuild.version) !== null && releaseOf(version) !== null;
  if (areBothKnown) return whyUnreadable(lastGood, [slot]) === null;
  return (
    goodBuild.version !== null && version !== null && !isNewerMinor(version, goodBuild.version)
  );
}

/** Whether the pod's container has never run. */
function hasNotRun(pod: Pod): boolean {
  const container = containerOf(pod);
  if (container === null) return pod.status?.phase === "Pending" || pod.status?.phase === undefined;
  const { state, lastState, restartCount = 0 } = container;
  return state?.waiting !== undefined && lastState?.terminated === undefined && restartCount === 0;
}

/** The template that the spec asks for, even after it failed. */
function wantedSource({ accepted, pinned }: Journal): TemplateSource {
  return { spec: accepted.spec, pinned };
}

function isNewerMinor(version: string, than: string): boolean {
  const [major, minor] = majorMinorOf(version);
  const [oldMajor, oldMinor] = majorMinorOf(than);
  return major > oldMajor || (major === oldMajor && minor > oldMinor);
}

/** The new image, or a general description if only other fields have changed. */
function describeTemplate(journal: Journal): string {
  const { image } = buildOf(wantedSource(journal));
  const isNewImage = journal.lastGood === null || buildOf(journal.lastGood).image !== image;
  return isNewImage ? image : "the template that the spec asks for";
}

function templateDigest({ observed }: ClusterView, source: TemplateSource): string {
  return digestOf(buildTemplate({ cluster: observed.cluster, ...source }));
}
