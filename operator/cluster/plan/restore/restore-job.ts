/**
 * Plans the part of a restore in which no member runs. A Job fills the first member's volume from a file, a copied volume, or a
 * followed cluster, which is the one that `spec.follow` names.
 *
 * A restore in place, which is a restore into an existing cluster, has two stages with one Job each. `Build` writes the restored
 * data beside the old data, and can be canceled. `Replace` exchanges the two. If the operation has no `stage`, one Job does both.
 * That is the case in a new cluster, and with release 0.1.0, which has no stages. A stage is not the `step`, which every
 * operation has: the step names the progress of the whole restore, and the stage selects the Job.
 *
 * `restore.ts` calls `planRestoreJob` at each reconcile, once the StatefulSet is scaled to zero.
 *
 * Three values describe the data to restore:
 * - `operation.source` is what the user has asked for, such as the name of a backup.
 * - A lookup (`FoundSnapshot`) is the result of searching for that source. While there is no Job, it is in `jobState.source`.
 * - An `origin` is the location that a lookup has found. `withOrigin` decides whether it is recorded as `operation.origin`.
 */
import type { RestoreResult } from "../../../../src/backup/transfer/result.ts";
import type { BootFile } from "../../../../src/api/boot.ts";
import { unreachable } from "../../../../src/base/assert.ts";
import { FEATURES } from "../../../../src/base/releases.ts";
import { isSameJson } from "../../../base/json.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../../kube/resources.ts";
import type { WaitReason } from "../../../api/conditions.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import { type Journal, type Operation, isDiskInDoubt, isSearching } from "../../model/journal.ts";
import {
  COPY_ANNOTATION,
  claimName,
  restoreJobName,
  restoreJobPurpose,
} from "../../model/names.ts";
import { type Claim, isOverdue, isTerminating } from "../../model/kube-types.ts";
import {
  type FoundSnapshot,
  type JobProgress,
  SEARCHED_PLACES,
  type SnapshotLocation,
  type VolumeCopy,
} from "../../model/backup-port.ts";
import { proceed } from "../../model/step.ts";
import { type ClusterView, quorumOf } from "../../model/cluster-view.ts";
import { NODE_LOST } from "../../model/transfer-pod.ts";
import { awaitingAuth } from "../security/authentication.ts";
import { REMEDIES } from "../../model/remedies.ts";
import {
  TASK_DELETED,
  firstMemberOf,
  isCanceled,
  failAndRestartMembers,
} from "./restore-cancel.ts";
import { isPermanent, leavesDataAlone } from "./restore-failure.ts";
import { withReachedRevision } from "./reached-revision.ts";
import { recordOfOrigin } from "./restored-origin.ts";
import { planSwitchToRelay, planRelay } from "./restore-relay.ts";
import { deleteEmptyClaim } from "../claim-deletion.ts";
import { failedSeed, isSeedAgain, planUnsafeSeed } from "./seed.ts";
import { withPreviousData } from "./set-aside.ts";

/** The message for an attempt to restore a VolumeSnapshot in place. */
export const ONLY_INTO_NEW_CLUSTER = `a VolumeSnapshot can only be restored into a new cluster: ${REMEDIES.createFromVolumeSnapshot()}`;

/** Creates the Job for a claim that already has the data. */
const RESTORE_FROM_CLAIM: Action = { kind: "createJob", job: { purpose: "restore", origin: null } };

/** Returns the next action. Handles what must be settled before a Job may run, and leaves the Job itself to `planByJobState`. */
export function planRestoreJob(view: ClusterView, operation: Operation<"Restore">): Action {
  const { observed } = view;
  const { stage, step, nonce } = operation;
  const { name } = observed.cluster.metadata;
  const claim = observed.claims.get(claimName(name, 0));
  // Falls back to one Job for both stages in two cases: an operator of an earlier release has created such a Job in the meantime,
  // or the built data was lost with its claim.
  const hasJobOfEarlierRelease =
    stage === "Build" &&
    observed.jobs.includes(restoreJobName(name, { nonce }, { purpose: "restore" }));
  const isBuiltDataLost =
    stage === "Replace" && claim === undefined && observed.restore?.kind === "absent";
  if (isBuiltDataLost && isSeedAgain(operation) && operation.isFirstSpare === true)
    return failAndRestartMembers(view, operation, `the volume of ${firstMemberOf(view)} is lost`);
  if (hasJobOfEarlierRelease || isBuiltDataLost)
    return proceed(view, operation, { step, stage: undefined });
  if (stage === "Build" && isCanceled(view, operation))
    return failAndRestartMembers(view, operation, TASK_DELETED);
  if (mayStillServe(view, operation))
    return wait("AwaitPodsGone", `${observed.pods.size} pods have not stopped yet`);
  const { restore: jobState } = observed;
  if (jobState === null) return wait("AwaitJob", "the restore Job has not been read yet");
  if (claim !== undefined && isTerminating(claim))
    return wait("AwaitDiskGone", "the old claim of the first member is still being deleted");
  return planByJobState(view, operation, claim, jobState);
}

/**
 * Creates the Job, waits for it, or handles its result. `claim` is the first member's. `jobState` is "absent" if there is no Job.
 */
function planByJobState(
  view: ClusterView,
  operation: Operation<"Restore">,
  claim: Claim | undefined,
  jobState: JobProgress<"restore">,
): Action {
  const { stage } = operation;
  const hasSetAside =
    operation.inPlace && operation.source.setAside !== undefined && claim !== undefined;
  if (jobState.kind === "absent" && (stage === "Replace" || hasSetAside)) return RESTORE_FROM_CLAIM;
  if (jobState.kind === "absent")
    return planFromSource(
      view,
      operation,
      claim,
      lookUpFollowed(view, operation) ?? jobState.source,
    );
  // A Job whose claim is gone is deleted. The next reconcile then looks up the source, and creates the claim again.
  if (claim === undefined) return { kind: "deleteJob", name: jobState.name };
  switch (jobState.kind) {
    // The Job has succeeded, but its result is lost, so the Job has to run again.
    case "lost":
      return { kind: "deleteJob", name: jobState.name };
    case "running": {
      const note = jobState.note === "" ? "" : `: ${jobState.note}`;
      return (
        planSwitchToRelay(view, operation, jobState) ??
        wait("AwaitJob", `the snapshot is being restored${note}`)
      );
    }
    // An attempt has failed, but its pod is held: a sidecar keeps it running. The Job tries again once that pod is deleted.
    case "held":
      return { kind: "deletePod", ...jobState.pod };
    case "failed":
      return planFailedJob(view, operation, jobState);
    case "succeeded":
      // Recording the stage `Replace` is the point of no return: the restore can no longer be canceled.
      if (stage === "Build")
        return (
          planUnsafeSeed(view, operation, jobState.result) ??
          proceed(view, operation, { step: "ReplaceData", stage: "Replace" })
        );
      return (
        planCopyAnnotationRemoval(claim) ?? recordRestoredCluster(view, operation, jobState.result)
      );
    default:
      return unreachable(jobState);
  }
}

function planFailedJob(
  view: ClusterView,
  operation: Operation<"Restore">,
  { name, reason, message }: Extract<JobProgress<"restore">, { readonly kind: "failed" }>,
): Action {
  const { stage, step, inPlace, isRelayed = false } = operation;
  if (stage === "Build" && isSeedAgain(operation))
    return failedSeed(view, operation, reason, message);
  // The Job's image is of an earlier release, whose program has no stages. Falls back to one Job for both stages. That Job can
  // be expected to start, because the failed one did.
  if (stage === "Build" && FEATURES.stagedRestore.error.test(message))
    return proceed(view, operation, { step, stage: undefined });
  // `Build` never touches the old data, so the members can start with it again.
  if (stage === "Build") return failAndRestartMembers(view, operation, message);
  // The Job's node is lost. Its pod may still write to the volume, so no other pod may start.
  if (reason === NODE_LOST)
    return stalled("PodNotStopped", `the restore cannot continue: ${message}`);
  // A restore in place gives up only if the old data is certainly untouched. A new cluster has no old data, and gives up only if
  // a retry cannot help. Neither gives up if the user has since changed `spec.follow`.
  if ((inPlace ? leavesDataAlone : isPermanent)(reason) && !hasNewFollowSettings(view, operation))
    return giveUp(view, operation, reason, message);
  // The Job could not reach the relay. Tries without it again, because the network may block the relay, and there may now be a
  // node that can mount both volumes.
  if (isRelayed && reason === "StoreUnreachable")
    return proceed(view, operation, { step, isRelayed: false });
  // A new Job completes what the old one may have started, or finds that the store answers again.
  return { kind: "deleteJob", name };
}

/** Looks up the followed cluster, with the spec's current settings. Returns null if the restore has another source. */
function lookUpFollowed(
  { observed: { followed } }: ClusterView,
  { source }: Operation<"Restore">,
): FoundSnapshot | null {
  if (source.followed === undefined) return null;
  if (followed === null)
    return { kind: "refused", reason: "NoSource", message: "spec.follow was removed" };
  return followed.known
    ? { kind: "found", origin: { followed: followed.value, ...source.followed } }
    : { kind: "missing", reason: "FollowedNotFound", message: followed.why };
}

/** Whether the spec has other settings for the followed cluster than the last Job. */
function hasNewFollowSettings(view: ClusterView, operation: Operation<"Restore">): boolean {
  const current = lookUpFollowed(view, operation);
  return current?.kind === "found" && !isSameJson(current.origin, operation.origin);
}

/** Creates the first member's claim and then the Job. Only a new claim can be made from a VolumeSnapshot. */
function planFromSource(
  view: ClusterView,
  operation: Operation<"Restore">,
  claim: Claim | undefined,
  lookup: FoundSnapshot,
): Action {
  switch (lookup.kind) {
    case "volume":
      return planCopiedClaim(view, operation, claim, lookup.copy);
    case "found":
      return claim === undefined
        ? { kind: "createClaim", ordinal: 0, copy: null }
        : withOrigin(view, operation, lookup.origin, "restore");
    case "refused":
      return giveUp(view, operation, lookup.reason, lookup.message);
    case "missing":
      return stalled(lookup.reason, lookup.message);
    default:
      return unreachable(lookup);
  }
}

/**
 * Creates the claim from the VolumeSnapshot, and then the Job that turns the copied data into the new cluster's. A claim without
 * the copy annotation is deleted and created again: it is an empty one from before the restore, or its Job was lost.
 */
function planCopiedClaim(
  view: ClusterView,
  operation: Operation<"Restore">,
  claim: Claim | undefined,
  copy: VolumeCopy,
): Action {
  if (operation.inPlace) return giveUp(view, operation, "BackupUnusable", ONLY_INTO_NEW_CLUSTER);
  if (claim === undefined) return { kind: "createClaim", ordinal: 0, copy };
  const { annotations } = claim.metadata;
  // The Job needs no origin, because the copied data is on the volume.
  return annotations?.[COPY_ANNOTATION] === copy.name
    ? RESTORE_FROM_CLAIM
    : deleteEmptyClaim(claim);
}

/**
 * Removes the copy annotation, because the claim's data now belongs to this cluster and pods may use it. Returns null if there is
 * no annotation.
 */
function planCopyAnnotationRemoval({ metadata }: Claim): Action | null {
  if (metadata.annotations?.[COPY_ANNOTATION] === undefined) return null;
  const change = { labels: {}, annotations: { [COPY_ANNOTATION]: null } };
  const { name, uid = "" } = metadata;
  return {
    kind: "metadata",
    changes: [{ resource: PERSISTENT_VOLUME_CLAIM, name, uid, change }],
  };
}

/**
 * Whether old members may still accept writes, or use the first member's disk. Pods on machines that are off may remain, as long
 * as they are fewer than a quorum.
 */
function mayStillServe(view: ClusterView, { size }: Operation<"Restore">): boolean {
  const { pods, now } = view.observed;
  // An overdue pod suggests that its machine is off. Any other pod may still be running.
  const mayAnyPodRun = [...pods.values()].some((pod) => !isOverdue(pod, now));
  return mayAnyPodRun || pods.has(firstMemberOf(view)) || pods.size >= quorumOf(size);
}

/**
 * Handles a restore that has failed. An existing cluster starts again with its old data. A new cluster has none, so it stalls.
 */
function giveUp(
  view: ClusterView,
  operation: Operation<"Restore">,
  reason: WaitReason,
  message: string,
): Action {
  if (operation.inPlace) return failAndRestartMembers(view, operation, message);
  const remedy =
    operation.source.followed === undefined
      ? REMEDIES.chooseAnotherSource()
      : REMEDIES.correctFollow();
  return stalled(reason, `${message}. ${remedy}`);
}

/** Records the restored cluster in the journal, and gives each member a fence that keeps the data from before the restore out. */
function recordRestoredCluster(
  view: ClusterView,
  operation: Operation<"Restore">,
  result: RestoreResult,
): Action {
  const { clusterId, memberId, revision, previousBytes = 0 } = result;
  const incarnation = incarnationOf(view.journal, operation);
  const boot: Record<string, BootFile> = {};
  // Only the first member's ID is known. The other members get theirs when they join.
  for (const { name } of view.slots)
    boot[name] = { ticket: null, fence: { incarnation, clusterId, memberId: null } };
  boot[firstMemberOf(view)] = { ticket: null, fence: { incarnation, clusterId, memberId } };
  const restored = { clusterId, memberId, revision };
  const reached = withReachedRevision(view.journal, revision);
  const origin = recordOfOrigin(view, operation, result);
  return proceed(
    view,
    operation,
    { step: "StartSeed", restored },
    // The restored data may have authentication off, or another password for root, so the password is set again.
    {
      incarnation,
      clusterId,
      boot,
      rootPassword: null,
      ...awaitingAuth(view.spec),
      ...reached,
      ...origin,
      ...withPreviousData(view, operation, previousBytes),
    },
  );
}

/** The incarnation of the restored member. */
export function incarnationOf(journal: Journal, { inPlace }: Operation<"Restore">): number {
  return inPlace ? journal.incarnation + 1 : journal.incarnation;
}

/**
 * Returns the action that creates the Job for `purpose`, which reads the snapshot at `origin`.
 *
 * In two cases, it first returns an action that records `origin` in the journal. The Jobs then use that record.
 */
export function withOrigin(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
  purpose: "check" | "restore",
): Action {
  // A followed cluster is recorded whenever its settings change, so that `hasNewFollowSettings` knows those of the last Job.
  if ("followed" in origin && !isSameJson(origin, operation.origin))
    return proceed(view, operation, { step: operation.step, origin });
  // Any other origin is recorded only once, and only for a restore in place. This way, the file that was verified is the one that
  // is restored, and a Job can be created again even if the QuorateBackup is deleted.
  if (operation.inPlace && operation.origin === null)
    return proceed(view, operation, { step: operation.step, origin });
  const job = { purpose, origin: operation.origin ?? origin };
  return planRelay(view, operation, origin) ?? { kind: "createJob", job };
}

/**
 * Deletes a held Job. Such a Job has done its work, but its pod still holds on to a volume: either a sidecar keeps the pod
 * running, or the stopped pod blocks the deletion of a claim. If a restore still needs the Job's result, the Job stays until the
 * restore has recorded that result.
 */
export function planHeldJob({ observed, journal }: ClusterView): Action | null {
  const { operation } = journal;
  const [job] = observed.heldJobs;
  const claim = observed.claims.get(claimName(observed.cluster.metadata.name, 0));
  // What a Job has written to a deleted claim is of no use. A `journal.size` of 0 means that the StatefulSet is scaled to zero.
  const isClaimDeleted = claim !== undefined && isTerminating(claim) && journal.size === 0;
  const isResultNeeded =
    operation?.type === "Restore" && operation.restored === null && !isClaimDeleted;
  return job === undefined || isResultNeeded ? null : { kind: "deleteJob", name: job };
}

/**
 * Deletes the build, relay, and search Jobs that no restore needs any more. After an abandoned restore, it also deletes the
 * Job that replaces the data.
 */
export function planLeftoverJobs(view: ClusterView): Action[] {
  const { observed, journal } = view;
  const { operation } = journal;
  const { name } = observed.cluster.metadata;
  const needed: string[] = [];
  if (operation?.type === "Restore" && operation.restored === null) {
    const jobs = [
      { purpose: "restore" },
      ...(operation.isRelayed === true ? [{ purpose: "relay" }] : []),
      ...(isSearching(operation)
        ? SEARCHED_PLACES.map((place) => ({ purpose: "search", place }))
        : []),
    ];
    needed.push(...jobs.map((job) => restoreJobName(name, operation, job)));
  }
  // Only an abandoned restore leaves the first member's disk in doubt, because it may or may not have replaced the data.
  const wasRestoreAbandoned = isDiskInDoubt(journal, firstMemberOf(view));
  const purposesToDelete = [
    "build",
    "relay",
    "search",
    ...(wasRestoreAbandoned ? ["restore"] : []),
  ];
  return observed.jobs
    .filter(
      (job) =>
        purposesToDelete.includes(restoreJobPurpose(name, job) ?? "") && !needed.includes(job),
    )
    .map((job) => ({ kind: "deleteJob", name: job }));
}
