/**
 * Restores a snapshot into a new cluster, or into a running one. A Job writes it to the disk of the first member while no member
 * runs. The first member starts with these data, and the others join it. Old data are not deleted before the Job has succeeded,
 * and running members stop only after another Job has verified the snapshot.
 */
import type { BootFile } from "../../../src/api/boot.ts";
import { unreachable } from "../../../src/base/assert.ts";
import type { ArchivedMoment, QuorateCluster, RestoreSource } from "../../api/gen/types.ts";
import { isSameJson } from "../../base/json.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../kube/resources.ts";
import type { WaitReason } from "../../api/conditions.ts";
import { type Action, stalled, wait } from "../model/action.ts";
import {
  type DataSource,
  type Journal,
  type RestoreOperation,
  type RestoreCheckResult,
  isBeforeStop,
} from "../model/journal.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { COPY_ANNOTATION, claimName, podName } from "../model/names.ts";
import { type Claim, isOverdue, isTerminating } from "../model/kube-types.ts";
import type {
  FoundSnapshot,
  RestoredCluster,
  SnapshotLocation,
  VolumeCopy,
} from "../model/backup-port.ts";
import { type OperationStart, finish, proceed } from "../model/step.ts";
import { type ClusterView, quorumOf, slotOf } from "../model/cluster-view.ts";
import { NODE_LOST } from "../model/transfer-pod.ts";
import { describePod } from "./pod-diagnosis.ts";
import { REMEDIES } from "../model/remedies.ts";

const ONLY_NEW = `a VolumeSnapshot can only be the beginning of a new cluster: ${REMEDIES.createFromVolumeSnapshot()}`;

/** How long to wait for a snapshot that may still appear, while the members run. */
const SOURCE_MS = 600_000;

function firstMemberOf({ observed }: ClusterView): string {
  return podName(observed.cluster.metadata.name, 0);
}

/**
 * An archive is that of the same cluster unless it names another one. `clusterId`: null if the cluster has no data yet. Its own
 * folder may also have the data of a cluster with the same name elsewhere.
 */
export function completeSource(
  source: RestoreSource,
  { metadata, spec }: QuorateCluster,
  clusterId: string | null,
): RestoreSource {
  if (source.archive === undefined) return source;
  const archive = { cluster: metadata.name, ...source.archive };
  const placeOf = ({ storeRef, pvc, path }: ArchivedMoment): unknown => [
    storeRef?.name ?? null,
    pvc?.claimName ?? null,
    (path ?? metadata.namespace ?? "").split("/").filter((part) => part !== ""),
  ];
  const isOwn =
    spec.archive !== undefined &&
    archive.cluster === metadata.name &&
    isSameJson(placeOf(archive), placeOf(spec.archive));
  return { archive: isOwn && clusterId !== null ? { clusterID: clusterId, ...archive } : archive };
}

/** Where the first data of a new cluster come from; null if it begins empty. */
export function firstSource(cluster: QuorateCluster): DataSource | null {
  const { follow, bootstrap } = cluster.spec;
  if (follow !== undefined) return { followed: { clusterId: null } };
  return bootstrap === undefined ? null : completeSource(bootstrap.restoreFrom, cluster, null);
}

/** Replaces the data of a cluster that exists. */
export function restoreInPlace(
  { observed, journal, slots, spec }: ClusterView,
  source: DataSource,
): OperationStart {
  const first = podName(observed.cluster.metadata.name, 0);
  const claimUids = slots.flatMap(({ name, claim }) =>
    name === first || claim === null ? [] : [claim.metadata.uid ?? ""],
  );
  const { size, wakeSize } = journal;
  return {
    type: "Restore",
    step: source.followed === undefined ? "CheckSource" : "StopMembers",
    source,
    inPlace: true,
    nonce: observed.entropy,
    size: size === 0 ? (wakeSize ?? spec.replicas) : size,
    claimUids,
    origin: null,
    verdict: null,
    restored: null,
  };
}

/** The restore of a new cluster. `size`: its number of pods. */
export function firstRestore(
  { entropy: nonce }: Pick<ObservedState, "entropy">,
  source: DataSource,
  size: number,
): OperationStart {
  return {
    type: "Restore",
    step: "MakeDisk",
    source,
    inPlace: false,
    nonce,
    size,
    claimUids: [],
    origin: null,
    verdict: null,
    restored: null,
  };
}

/** Progress, for the status of the task. */
export function restoreStage({ journal }: ClusterView, operation: RestoreOperation): string {
  if (operation.restored !== null) return "the cluster starts with the restored data";
  return isBeforeStop(journal, operation)
    ? "the snapshot is being verified while the members run"
    : "the members are stopped, and the snapshot is being restored";
}

export function planRestoreStep(view: ClusterView, operation: RestoreOperation): Action {
  if (operation.restored !== null) return planRestoredStart(view, operation, operation.restored);
  // A running cluster is no file that could be missing or damaged.
  const isFile = operation.source.followed === undefined;
  if (isFile && isBeforeStop(view.journal, operation)) return planSnapshotCheck(view, operation);
  return view.journal.size > 0 ? stopMembers(view, operation) : planRestoreJob(view, operation);
}

/** The pod of the Job would keep the first member's volume. The result was recorded before. */
export function planHeldJob({ observed, journal }: ClusterView): Action | null {
  const { operation } = journal;
  const [job] = observed.heldJobs;
  const claim = observed.claims.get(claimName(observed.cluster.metadata.name, 0));
  // What a Job has written to a deleted claim is of no use.
  const isLost = claim !== undefined && isTerminating(claim) && journal.size === 0;
  const isAwaited = operation?.type === "Restore" && operation.restored === null && !isLost;
  return job === undefined || isAwaited ? null : { kind: "deleteHeldJob", job };
}

function stopMembers(view: ClusterView, operation: RestoreOperation): Action {
  return proceed(view, operation, { step: "StopMembers" }, { size: 0, wakeSize: null });
}

/** Verifies the snapshot before any member stops. */
function planSnapshotCheck(view: ClusterView, operation: RestoreOperation): Action {
  const { check, now } = view.observed;
  if (check === null) return wait("AwaitSource", "the snapshot has not been looked up yet");
  if (operation.verdict !== null)
    return check.kind === "absent"
      ? applyResult(view, operation, operation.verdict)
      : { kind: "deleteCheckJob" };
  if (isCanceled(view, operation))
    return recordResult(view, operation, "its QuorateTask was deleted");
  const isLate = now - Date.parse(operation.startedAt) > SOURCE_MS;
  switch (check.kind) {
    case "absent": {
      const { source } = check;
      if (source.kind === "found") return withOrigin(view, operation, source.origin, "checkJob");
      if (source.kind === "volume") return recordResult(view, operation, ONLY_NEW);
      return source.kind === "refused" || isLate
        ? recordResult(view, operation, source.message)
        : wait(source.reason, source.message, 5_000);
    }
    case "running": {
      const { note } = check;
      // Without a problem the check may take as long as a large snapshot needs.
      if (note !== "" && isLate)
        return recordResult(
          view,
          operation,
          `it could not be verified within ten minutes: ${note}`,
        );
      const more = note === "" ? "" : `: ${note}`;
      return wait("AwaitCheck", `the snapshot is being verified before the members stop${more}`);
    }
    case "held":
      return { kind: "deletePod", ...check.pod };
    case "failed":
      return recordResult(view, operation, check.message);
    case "sound":
      return recordResult(view, operation, null);
    default:
      return unreachable(check);
  }
}

/**
 * For a restore in place the journal records where the snapshot is, before any Job reads it. So the verified file is the one that
 * is restored, and a Job can be created again even if the QuorateBackup is deleted.
 */
function withOrigin(
  view: ClusterView,
  operation: RestoreOperation,
  origin: SnapshotLocation,
  kind: "checkJob" | "restoreJob",
): Action {
  if ("followed" in origin && !isSameJson(origin, operation.origin))
    return proceed(view, operation, { step: operation.step, origin });
  return !operation.inPlace || operation.origin !== null
    ? { kind, origin: operation.origin ?? origin }
    : proceed(view, operation, { step: operation.step, origin });
}

/** Whether the task was deleted, which cancels the restore before any member stops. */
function isCanceled({ observed }: ClusterView, { task }: RestoreOperation): boolean {
  return task !== null && !observed.tasks.some(({ metadata }) => metadata.uid === task);
}

/** The result is recorded before its Job is deleted. */
function recordResult(
  view: ClusterView,
  operation: RestoreOperation,
  refusal: string | null,
): Action {
  return proceed(view, operation, { step: "CheckSource", verdict: { refusal } });
}

function applyResult(
  view: ClusterView,
  operation: RestoreOperation,
  { refusal }: RestoreCheckResult,
): Action {
  return refusal === null
    ? stopMembers(view, operation)
    : finish(
        view,
        "Failed",
        `the snapshot cannot be restored: ${refusal}. No member was stopped, and nothing was changed`,
      );
}

function planRestoreJob(view: ClusterView, operation: RestoreOperation): Action {
  const { observed } = view;
  if (mayStillServe(view, operation))
    return wait("AwaitPodsGone", `${observed.pods.size} pods have not stopped yet`);
  const { restore } = observed;
  if (restore === null) return wait("AwaitJob", "the restore Job has not been read yet");
  const claim = observed.claims.get(claimName(observed.cluster.metadata.name, 0));
  if (claim !== undefined && isTerminating(claim))
    return wait("AwaitDiskGone", "the old claim of the first member is still being deleted");
  if (restore.kind === "absent")
    return planFromSource(view, operation, claim, runningSource(view, operation) ?? restore.source);
  // A Job without its claim has nothing to report. Its source says how the claim is made again.
  if (claim === undefined) return { kind: "deleteRestoreJob" };
  switch (restore.kind) {
    case "lost":
      return { kind: "deleteRestoreJob" };
    case "running": {
      const note = restore.note === "" ? "" : `: ${restore.note}`;
      return wait("AwaitJob", `the snapshot is being restored${note}`);
    }
    case "held":
      return { kind: "deletePod", ...restore.pod };
    case "failed":
      // Its pod may still write to the volume, so no other one may start.
      if (restore.reason === NODE_LOST)
        return stalled("PodNotStopped", `the restore cannot go on: ${restore.message}`);
      // A new Job completes what the old one may have started, or finds that the store answers again.
      return (operation.inPlace ? restore.harmless : restore.lasting) &&
        !isCorrected(view, operation)
        ? fail(view, operation, restore.reason, restore.message)
        : { kind: "deleteRestoreJob" };
    case "succeeded":
      return planCopyEnd(claim) ?? raiseFences(view, operation, restore.result);
    default:
      return unreachable(restore);
  }
}

/** The cluster that this one follows, with the present settings of the spec; null if the source is another one. */
function runningSource(
  { observed: { followed } }: ClusterView,
  { source }: RestoreOperation,
): FoundSnapshot | null {
  if (source.followed === undefined) return null;
  if (followed === null)
    return { kind: "refused", reason: "NoSource", message: "spec.follow was removed" };
  return followed.known
    ? { kind: "found", origin: { followed: followed.value, ...source.followed } }
    : { kind: "missing", reason: "FollowedNotFound", message: followed.why };
}

/** Whether the spec has other settings for the followed cluster than the last Job. */
function isCorrected(view: ClusterView, operation: RestoreOperation): boolean {
  const running = runningSource(view, operation);
  return running?.kind === "found" && !isSameJson(running.origin, operation.origin);
}

/** Creates the first member's claim and then the Job. Only a new claim can be made from a VolumeSnapshot. */
function planFromSource(
  view: ClusterView,
  operation: RestoreOperation,
  claim: Claim | undefined,
  source: FoundSnapshot,
): Action {
  switch (source.kind) {
    case "volume":
      return planCopiedClaim(view, operation, claim, source.copy);
    case "found":
      return claim === undefined
        ? { kind: "createClaim", ordinal: 0, copy: null }
        : withOrigin(view, operation, source.origin, "restoreJob");
    case "refused":
      return fail(view, operation, source.reason, source.message);
    case "missing":
      return stalled(source.reason, source.message);
    default:
      return unreachable(source);
  }
}

/**
 * Makes the claim from the VolumeSnapshot, and then its data the new cluster's. A claim without that mark is from before the
 * restore and empty, or its Job was lost: it is made again.
 */
function planCopiedClaim(
  view: ClusterView,
  operation: RestoreOperation,
  claim: Claim | undefined,
  copy: VolumeCopy,
): Action {
  if (operation.inPlace) return fail(view, operation, "BackupUnusable", ONLY_NEW);
  if (claim === undefined) return { kind: "createClaim", ordinal: 0, copy };
  const { name, uid = "", annotations } = claim.metadata;
  return annotations?.[COPY_ANNOTATION] === copy.name
    ? { kind: "restoreJob", origin: null }
    : { kind: "deleteClaim", name, uid, vacated: null };
}

/** From here on the data on the claim belong to this cluster, so pods may use it. Null if there is nothing to do. */
function planCopyEnd({ metadata }: Claim): Action | null {
  if (metadata.annotations?.[COPY_ANNOTATION] === undefined) return null;
  const change = { labels: {}, annotations: { [COPY_ANNOTATION]: null } };
  const { name, uid = "" } = metadata;
  return {
    kind: "metadata",
    changes: [{ resource: PERSISTENT_VOLUME_CLAIM, name, uid, change }],
  };
}

/**
 * Whether old members may still take writes, or use the disk of the first one. Fewer than a quorum of them may remain on machines
 * that are off.
 */
function mayStillServe(view: ClusterView, { size }: RestoreOperation): boolean {
  const { pods, now } = view.observed;
  const isStopping = [...pods.values()].some((pod) => !isOverdue(pod, now));
  return isStopping || pods.has(firstMemberOf(view)) || pods.size >= quorumOf(size);
}

/** Running clusters start again with their old data. A new cluster has none. */
function fail(
  view: ClusterView,
  operation: RestoreOperation,
  reason: WaitReason,
  message: string,
): Action {
  if (operation.inPlace)
    return finish(view, "Failed", `${message}. The members start again with their old data`, {
      size: operation.size,
    });
  const remedy =
    operation.source.followed === undefined
      ? REMEDIES.createFromAnotherSource()
      : REMEDIES.correctFollow();
  return stalled(reason, `${message}. ${remedy}`);
}

/** From here on the fences keep out members with older data. */
function raiseFences(
  view: ClusterView,
  operation: RestoreOperation,
  result: RestoredCluster,
): Action {
  const { clusterId, memberId, revision } = result;
  const incarnation = incarnationOf(view.journal, operation);
  const boot: Record<string, BootFile> = {};
  for (const { name } of view.slots)
    boot[name] = { ticket: null, fence: { incarnation, clusterId, memberId: null } };
  boot[firstMemberOf(view)] = { ticket: null, fence: { incarnation, clusterId, memberId } };
  const restored = { clusterId, memberId, revision };
  return proceed(
    view,
    operation,
    { step: "StartSeed", restored },
    { incarnation, clusterId, boot, rootPassword: null },
  );
}

/** The incarnation of the restored member. */
export function incarnationOf(journal: Journal, { inPlace }: RestoreOperation): number {
  return inPlace ? journal.incarnation + 1 : journal.incarnation;
}

function planRestoredStart(
  view: ClusterView,
  operation: RestoreOperation,
  restored: NonNullable<RestoreOperation["restored"]>,
): Action {
  for (const { claim, pod } of view.slots) {
    if (claim === null || !operation.claimUids.includes(claim.metadata.uid ?? "")) continue;
    const isHeld = pod !== null && isOverdue(pod, view.observed.now);
    if (isTerminating(claim) && isHeld) continue;
    if (isTerminating(claim))
      return wait("AwaitDiskGone", `the claim ${claim.metadata.name} is still being deleted`);
    const { name, uid = "" } = claim.metadata;
    return { kind: "deleteClaim", name, uid, vacated: null };
  }
  if (view.journal.size < operation.size)
    return proceed(view, operation, { step: "StartSeed" }, { size: operation.size });
  const first = slotOf(view, firstMemberOf(view));
  if (first === null || !first.isHealthy) {
    const why = first === null ? "it has no pod" : describePod(view, first);
    return wait("AwaitSeed", `${firstMemberOf(view)} does not serve the restored data yet: ${why}`);
  }
  return finish(
    view,
    "Done",
    `restored cluster ${restored.clusterId} at revision ${restored.revision}`,
  );
}
