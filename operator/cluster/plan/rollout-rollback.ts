/**
 * Goes back after a failed rollout. While the spec asks for the template that failed, new pods get the last good one, in which
 * the majority runs: those that restart for another reason, and the pod that failed. A pod on whose disk a newer minor version
 * has written stays as it is, since the older version may not read it.
 */
import type { Action } from "../model/action.ts";
import { desiredStatefulSet } from "../objects/objects.ts";
import { buildTemplate, imageOf } from "../objects/stateful-set.ts";
import {
  type FailedRollout,
  type Journal,
  type LastGoodTemplate,
  type TemplateSource,
  rollbackSource,
} from "../model/journal.ts";
import { APPLIED_ANNOTATION, CONTAINER } from "../model/names.ts";
import { type Pod, isTerminating } from "../model/kube-types.ts";
import { isOnDeletedClaim } from "../model/safe-copies.ts";
import { begin, finish, write } from "../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRestart,
  isFencedByUser,
  isOutdated,
  quorumOf,
  revisionOf,
  updateRevision,
  containerOf,
} from "../model/cluster-view.ts";
import { endOf, saysDamage } from "./pod-diagnosis.ts";
import { majorMinorOf } from "./version-skew.ts";
import { digestOf } from "../../base/digest.ts";
import { REMEDIES } from "../model/remedies.ts";

/** On the cluster: another value starts a failed rollout again. */
export const RETRY_ANNOTATION = "quorate.io/retry-roll";

/**
 * Ends the rollout and goes back to the last good template; null if a majority could not run with that. `slot` is where it
 * failed, `why` a whole sentence.
 */
export function planTemplateRollback(
  view: ClusterView,
  slot: MemberSlot,
  why: string,
): Action | null {
  const { journal, voters, memberList, observed } = view;
  const { proven } = journal;
  const revision = updateRevision(view);
  if (proven === null || revision === null || proven.revision === revision) return null;
  const end = slot.pod === null ? null : endOf(slot.pod);
  const template = templateDigest(view, wantedSource(journal));
  // Only TLS settings have changed, and they stay.
  if (template === templateDigest(view, rollbackSource(journal, proven))) return null;
  // The data on its disk are damaged, not the template.
  if (end !== null && slot.boot === null && saysDamage(end)) return null;
  // If the member list cannot be read, every planned pod counts.
  const isCounted = ({ member, ordinal }: MemberSlot): boolean =>
    memberList === null ? ordinal < journal.size : member !== null && !member.isLearner;
  const willRun = (each: MemberSlot): boolean => {
    const ofPod = each.pod === null ? null : revisionOf(each.pod);
    if (ofPod === proven.revision) return true;
    return !(each.isHealthy && ofPod === revision) && canGoBack(view, each);
  };
  const count = view.slots.filter((each) => isCounted(each) && willRun(each)).length;
  const size = memberList === null ? journal.size : voters.length;
  if (count < quorumOf(size)) return null;
  const failed: FailedRollout = {
    revision,
    template,
    podUid: slot.pod?.metadata.uid ?? null,
    message: `the rollout to ${describeTemplate(journal)} failed: ${why}`,
    retry: observed.cluster.metadata.annotations?.[RETRY_ANNOTATION] ?? null,
  };
  return journal.operation?.type === "Roll"
    ? finish(view, "Failed", why, { failed })
    : write(view, { failed });
}

/** Message about a failed rollout; null if there is none. */
export function failedRolloutMessage(view: ClusterView): string | null {
  const { failed, proven } = view.journal;
  if (failed === null || proven === null) return null;
  const left = view.slots.filter((slot) => keepsFailedTemplate(view, slot)).map(({ name }) => name);
  const kept =
    left.length === 0
      ? ""
      : ` Not rolled back: ${left.join(", ")}, since ${proven.latched.version} may not be able to read the data there.`;
  return `${failed.message}. Pods use the last good template.${kept} ${REMEDIES.correctSpec()}, or ${REMEDIES.retryRollout(RETRY_ANNOTATION)}`;
}

/** Starts the rollout again when the annotation has a new value. */
export function planRolloutRetry(view: ClusterView): Action | null {
  const { failed } = view.journal;
  const asked = view.observed.cluster.metadata.annotations?.[RETRY_ANNOTATION] ?? null;
  if (failed === null || asked === null || asked === failed.retry) return null;
  return write(view, { failed: null });
}

/** Recreates the pod that failed, if it runs but is not healthy. `planStuckPodDeletion` does it where nothing runs. */
export function planFailedPodRollback(view: ClusterView): Action | null {
  const { failed } = view.journal;
  if (failed === null || failed.podUid === null) return null;
  const slot = view.slots.find(({ pod }) => pod?.metadata.uid === failed.podUid);
  if (slot?.pod == null || isTerminating(slot.pod) || !isOutdated(view, slot)) return null;
  if (slot.member === null || slot.isHealthy || !canGoBack(view, slot)) return null;
  if (!canRestart(view, slot) || isFencedByUser(view.journal, slot.name)) return null;
  if (isOnDeletedClaim(view, slot)) return null;
  const { name: member } = slot;
  return begin(view, { type: "RecreatePod", step: "DeletePod", member, podUid: failed.podUid });
}

/** Whether the pod keeps the failed template, because its member may not run with the last good one. */
export function keepsFailedTemplate(view: ClusterView, slot: MemberSlot): boolean {
  const { failed, proven } = view.journal;
  if (failed === null || proven === null || slot.pod === null) return false;
  return revisionOf(slot.pod) !== proven.revision && !canGoBack(view, slot);
}

/** When a majority is healthy with the current template, the next rollout may go back to it. */
export function planLastGoodTemplate(view: ClusterView): Action | null {
  const { proven, failed } = view.journal;
  const revision = updateRevision(view);
  if (failed !== null || revision === null || revision === proven?.revision) return null;
  const now = lastGoodNow(view);
  return now?.revision === revision ? write(view, { proven: now }) : null;
}

/**
 * The journal's rollout state for a newly accepted spec: the last good template, and the failure if the new spec results in the
 * same template.
 */
export function rolloutStateFor(
  view: ClusterView,
  source: TemplateSource,
): Pick<Journal, "proven" | "failed"> {
  const { failed } = view.journal;
  const isSame = failed !== null && templateDigest(view, source) === failed.template;
  return { proven: lastGoodNow(view), failed: isSame ? failed : null };
}

/** The pinned settings before the failed rollout, once no pod has its template any more; null if the current ones apply. */
export function pinnedBefore({ journal, slots }: ClusterView): Journal["latched"] | null {
  const { failed, proven, latched } = journal;
  if (failed === null || proven === null || proven.outgrown.length > 0) return null;
  const isGone = slots.every(({ pod }) => pod === null || revisionOf(pod) !== failed.revision);
  return isGone ? { ...proven.latched, transport: latched.transport } : null;
}

/** The current template if a majority of the voters is healthy with it; else the one recorded in the journal. */
export function lastGoodNow(view: ClusterView): LastGoodTemplate | null {
  const { journal, slots, voters, observed } = view;
  const revision = updateRevision(view);
  const { object } = desiredStatefulSet(view);
  const applied = observed.statefulSet?.metadata.annotations?.[APPLIED_ANNOTATION];
  const isApplied = applied === object.metadata.annotations?.[APPLIED_ANNOTATION];
  const count = slots.filter((slot) => slot.isHealthy && !isOutdated(view, slot)).length;
  const isProven = revision !== null && voters.length > 0 && count >= quorumOf(voters.length);
  if (journal.failed === null && isApplied && isProven)
    return { revision, ...wantedSource(journal), outgrown: [] };
  const { proven } = journal;
  if (proven === null) return null;
  const grown = slots.filter(
    (slot) =>
      slot.pod !== null && revisionOf(slot.pod) !== proven.revision && !canGoBack(view, slot),
  );
  const outgrown = [...new Set([...proven.outgrown, ...grown.map(({ name }) => name)])];
  return { ...proven, outgrown };
}

/** Whether the last good version can certainly read this member's disk, because no newer minor version has run on it. */
function canGoBack({ journal }: ClusterView, { name, pod, boot }: MemberSlot): boolean {
  const { proven } = journal;
  if (proven === null || proven.outgrown.includes(name)) return false;
  if (pod !== null && boot === null && hasNotRun(pod)) return true;
  const [before, after] = [buildOf(proven), buildOf(wantedSource(journal))];
  if (before.image === after.image) return true;
  const version = boot?.version ?? after.version;
  return before.version !== null && version !== null && !isNewerMinor(version, before.version);
}

/** Whether the pod's container has never run. */
function hasNotRun(pod: Pod): boolean {
  const container = containerOf(pod);
  if (container === null) return pod.status?.phase === "Pending" || pod.status?.phase === undefined;
  const { state, lastState, restartCount = 0 } = container;
  return state?.waiting !== undefined && lastState?.terminated === undefined && restartCount === 0;
}

/** The template that the spec asks for, even after it failed. */
function wantedSource({ adopted, latched }: Journal): TemplateSource {
  return { spec: adopted.spec, latched };
}

/** The member's image, and its version; null if `spec.podTemplate` names the image. */
function buildOf({ spec, latched }: TemplateSource): {
  readonly image: string;
  readonly version: string | null;
} {
  const containers = spec.podTemplate?.spec?.["containers"];
  const given: unknown = Array.isArray(containers)
    ? containers.find((each: unknown) => fieldOf(each, "name") === CONTAINER)
    : undefined;
  const image = fieldOf(given, "image");
  return typeof image === "string"
    ? { image, version: null }
    : { image: imageOf(spec, latched), version: latched.version };
}

function fieldOf(value: unknown, key: string): unknown {
  if (value === null || typeof value !== "object") return undefined;
  return (value as Readonly<Record<string, unknown>>)[key];
}

function isNewerMinor(version: string, than: string): boolean {
  const [major, minor] = majorMinorOf(version);
  const [oldMajor, oldMinor] = majorMinorOf(than);
  return major > oldMajor || (major === oldMajor && minor > oldMinor);
}

/** The new image, or a general description if only other fields have changed. */
function describeTemplate(journal: Journal): string {
  const { image } = buildOf(wantedSource(journal));
  const isOther = journal.proven === null || buildOf(journal.proven).image !== image;
  return isOther ? image : "the template that the spec asks for";
}

function templateDigest({ observed }: ClusterView, source: TemplateSource): string {
  return digestOf(buildTemplate({ cluster: observed.cluster, ...source }));
}
