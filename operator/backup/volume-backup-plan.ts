/** Decides the next action for a QuorateBackup that is a VolumeSnapshot. Pure. */
import { timeText } from "../../src/base/time-text.ts";
import { withBackupDefaults } from "../api/apply-defaults.ts";
import type { QuorateBackup, QuorateBackupStatus, QuorateCluster } from "../api/gen/types.ts";
import type { Claim } from "../cluster/model/kube-types.ts";
import type { BackupReason } from "../api/conditions.ts";
import { clusterBlocker } from "./backup-plan.ts";
import { statusOf } from "./observed-backup.ts";
import {
  type VolumeSnapshot,
  VOLUME_SNAPSHOTS_NOT_SERVED,
  buildVolumeSnapshot,
  errorText,
  isSnapshotOfBackup,
  restoreBytes,
} from "./volume-snapshot.ts";
import { deadlineSecondsOf } from "./deadline.ts";

/** The member whose volume is copied. It has every write that was acknowledged before the operator chose it. */
export interface VolumeSource {
  readonly member: string;
  readonly claimName: string;
  readonly revision: number;
  readonly clusterId: string;
  readonly version: string;
  readonly sizeBytes: number;
  readonly authEnabled: boolean;
}

export interface ObservedVolumeBackup {
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly backup: QuorateBackup;
  readonly cluster: QuorateCluster | null;
  /** Whether the API server has VolumeSnapshots. */
  readonly isServed: boolean;
  readonly snapshot: VolumeSnapshot | null;
  /** The claim that the snapshot is taken from; null if it does not exist, or before there is a snapshot. */
  readonly claim: Claim | null;
  /** The member to copy, or a text that says why there is none. It is looked for only while there is no snapshot. */
  readonly source: VolumeSource | string;
}

export type VolumeAction =
  | { readonly kind: "none" }
  | { readonly kind: "create"; readonly snapshot: VolumeSnapshot }
  /** Removes the VolumeSnapshot's owner, so that it stays when its QuorateBackup is deleted. */
  | { readonly kind: "release"; readonly snapshot: VolumeSnapshot };

export interface VolumeDecision {
  /** Written before the action is taken, because it announces the action. Null: unchanged. */
  readonly status: QuorateBackupStatus | null;
  readonly action: VolumeAction;
  /** The delay until the next reconcile; null if none is needed. */
  readonly afterMs: number | null;
}

/** The interval of reconciles. VolumeSnapshots are not watched, since their CRD may not be installed. */
const SNAPSHOT_POLL_MS = 5_000;
/**
 * How long the storage provider may copy a snapshot whose status has an error. The limit is generous, because the error of a
 * single failed poll stays in the status until the snapshot is ready.
 */
const COPY_SECONDS_MAX = 86_400;
const NONE: VolumeAction = { kind: "none" };

export function planVolumeBackup(facts: ObservedVolumeBackup): VolumeDecision {
  const { backup, snapshot } = facts;
  const { metadata, status } = backup;
  const isOver = status?.phase === "Complete" || status?.phase === "Failed";
  if (isOver || metadata.deletionTimestamp !== undefined)
    return { status: null, action: NONE, afterMs: null };
  if (snapshot === null) return planStart(facts);
  if (!isSnapshotOfBackup(snapshot, backup))
    return pendingUntilDeadline(
      facts,
      "SnapshotExists",
      `the VolumeSnapshot ${snapshot.metadata.name} exists and does not belong to this backup: delete it, or choose another name for the backup`,
    );
  return snapshot.status?.readyToUse === true
    ? planCompletion(facts, snapshot)
    : planWait(facts, snapshot);
}

function planStart(facts: ObservedVolumeBackup): VolumeDecision {
  const { backup, cluster, source, now } = facts;
  const spec = withBackupDefaults(backup.spec);
  if (!facts.isServed)
    return pendingUntilDeadline(facts, "SnapshotsNotServed", VOLUME_SNAPSHOTS_NOT_SERVED);
  const blocked = clusterBlocker(cluster, spec.clusterRef.name);
  if (blocked !== null) return pendingUntilDeadline(facts, ...blocked);
  if (typeof source === "string") return pendingUntilDeadline(facts, "ClusterUnavailable", source);
  const status = statusOf(facts, {
    phase: "Running",
    message: "the storage provider is taking the VolumeSnapshot",
    member: source.member,
    revision: source.revision,
    clusterID: source.clusterId,
    clusterUID: cluster?.metadata.uid,
    serverVersion: source.version,
    sizeBytes: source.sizeBytes,
    authEnabled: source.authEnabled,
    startedAt: backup.status?.startedAt ?? timeText(now),
    // If an earlier snapshot of this backup was deleted, the status still has its time.
    takenAt: undefined,
  });
  const snapshot = buildVolumeSnapshot(backup, spec, source.claimName);
  return { status, action: { kind: "create", snapshot }, afterMs: SNAPSHOT_POLL_MS };
}

/**
 * Waits for a snapshot that is not ready yet. The storage provider first takes the snapshot, and then copies it. The time limit
 * depends on how far it has come:
 *
 * - Not taken yet: the backup's deadline applies. This is the part that needs the member.
 * - Taken, without an error: there is no limit, because the time for the copy depends only on the snapshot's size.
 * - Taken, with an error: the limit is `COPY_SECONDS_MAX`, or the backup's deadline if that is longer.
 */
function planWait(facts: ObservedVolumeBackup, snapshot: VolumeSnapshot): VolumeDecision {
  const { backup, now } = facts;
  const activeDeadlineSeconds = deadlineSecondsOf(backup.spec);
  const { creationTime } = snapshot.status ?? {};
  const errorSuffix = errorText(snapshot);
  const startedAt = backup.status?.startedAt ?? timeText(now);
  const isTaken = creationTime !== undefined;
  const limitSeconds = isTaken
    ? Math.max(activeDeadlineSeconds, COPY_SECONDS_MAX)
    : activeDeadlineSeconds;
  const isLate = now - Date.parse(startedAt) > limitSeconds * 1000;
  const isCopyingWithoutError = isTaken && errorSuffix === "";
  if (isLate && !isCopyingWithoutError)
    return failed(
      facts,
      "DeadlineExceeded",
      `the storage provider did not ${isTaken ? "copy" : "take"} the VolumeSnapshot within ${limitSeconds} s${errorSuffix}`,
    );
  const status =
    creationTime === undefined
      ? { message: `the storage provider is taking the VolumeSnapshot${errorSuffix}` }
      : {
          message: `the VolumeSnapshot was taken, and the storage provider is copying it${errorSuffix}`,
          takenAt: timeText(Date.parse(creationTime)),
        };
  return {
    status: statusOf(facts, { phase: "Running", startedAt, ...status }),
    action: NONE,
    afterMs: SNAPSHOT_POLL_MS,
  };
}

function planCompletion(facts: ObservedVolumeBackup, snapshot: VolumeSnapshot): VolumeDecision {
  const { backup, claim, now } = facts;
  const { startedAt = "", member = "" } = backup.status ?? {};
  // The snapshot refers to its claim by name. If the claim was replaced meanwhile, the snapshot may be of an empty volume.
  if (Date.parse(claim?.metadata.creationTimestamp ?? "") > Date.parse(startedAt))
    return failed(
      facts,
      "SourceReplaced",
      `the volume of ${member} was replaced while the VolumeSnapshot was taken`,
    );
  if ((snapshot.metadata.ownerReferences ?? []).length > 0)
    return { status: null, action: { kind: "release", snapshot }, afterMs: 0 };
  const bytes = restoreBytes(snapshot);
  const { creationTime } = snapshot.status ?? {};
  const status = statusOf(facts, {
    phase: "Complete",
    message: "",
    uri: `volumesnapshot://${snapshot.metadata.name}`,
    ...(bytes === null ? {} : { storedBytes: bytes }),
    takenAt: creationTime === undefined ? timeText(now) : timeText(Date.parse(creationTime)),
    completedAt: timeText(now),
  });
  return { status, action: NONE, afterMs: null };
}

/** Keeps a backup that cannot begin in the phase Pending, or fails it if its deadline has passed. */
function pendingUntilDeadline(
  facts: ObservedVolumeBackup,
  reason: BackupReason,
  message: string,
): VolumeDecision {
  const { backup, now } = facts;
  const activeDeadlineSeconds = deadlineSecondsOf(backup.spec);
  const created = Date.parse(backup.metadata.creationTimestamp ?? "");
  if (now - created > activeDeadlineSeconds * 1000)
    return failed(
      facts,
      reason,
      `the backup could not begin within ${activeDeadlineSeconds} s: ${message}`,
    );
  const status = statusOf(facts, { phase: "Pending", message }, reason);
  return { status, action: NONE, afterMs: SNAPSHOT_POLL_MS };
}

export function failed(
  facts: Pick<ObservedVolumeBackup, "backup" | "now">,
  reason: BackupReason,
  message: string,
): VolumeDecision {
  const changes = { phase: "Failed" as const, message, completedAt: timeText(facts.now) };
  return { status: statusOf(facts, changes, reason), action: NONE, afterMs: null };
}
