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
  NOT_SERVED,
  buildVolumeSnapshot,
  errorText,
  isOf,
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
  readonly afterMs: number | null;
}

/** The interval of reconciles. VolumeSnapshots are not watched, since their CRD may not be installed. */
const LOOK_MS = 5_000;
/**
 * How long the storage provider may copy a snapshot whose status has an error. The limit is generous, because the error of a
 * single failed poll stays in the status until the snapshot is ready.
 */
const COPY_SECONDS = 86_400;
const NONE: VolumeAction = { kind: "none" };

export function planVolumeBackup(facts: ObservedVolumeBackup): VolumeDecision {
  const { backup, snapshot } = facts;
  const { metadata, status } = backup;
  const isOver = status?.phase === "Complete" || status?.phase === "Failed";
  if (isOver || metadata.deletionTimestamp !== undefined)
    return { status: null, action: NONE, afterMs: null };
  if (snapshot === null) return planStart(facts);
  if (!isOf(snapshot, backup))
    return waiting(
      facts,
      "SnapshotExists",
      `the VolumeSnapshot ${snapshot.metadata.name} exists and does not belong to this backup: delete it, or choose another name for the backup`,
    );
  return snapshot.status?.readyToUse === true
    ? planEnd(facts, snapshot)
    : planWait(facts, snapshot);
}

function planStart(facts: ObservedVolumeBackup): VolumeDecision {
  const { backup, cluster, source, now } = facts;
  const spec = withBackupDefaults(backup.spec);
  if (!facts.isServed) return waiting(facts, "SnapshotsNotServed", NOT_SERVED);
  const blocked = clusterBlocker(cluster, spec.clusterRef.name);
  if (blocked !== null) return waiting(facts, ...blocked);
  if (typeof source === "string") return waiting(facts, "ClusterUnavailable", source);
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
    // An earlier snapshot may have been deleted.
    takenAt: undefined,
  });
  const snapshot = buildVolumeSnapshot(backup, spec, source.claimName);
  return { status, action: { kind: "create", snapshot }, afterMs: LOOK_MS };
}

/**
 * Waits for a snapshot that is not ready yet. The backup's deadline applies only until the snapshot is taken, which is the part
 * that needs the member. The time that the provider then needs to copy it depends only on its size.
 */
function planWait(facts: ObservedVolumeBackup, snapshot: VolumeSnapshot): VolumeDecision {
  const { backup, now } = facts;
  const activeDeadlineSeconds = deadlineSecondsOf(backup.spec);
  const { creationTime } = snapshot.status ?? {};
  const problem = errorText(snapshot);
  const startedAt = backup.status?.startedAt ?? timeText(now);
  const isTaken = creationTime !== undefined;
  const seconds = isTaken ? Math.max(activeDeadlineSeconds, COPY_SECONDS) : activeDeadlineSeconds;
  const isLate = now - Date.parse(startedAt) > seconds * 1000;
  const isCopyingWithoutError = isTaken && problem === "";
  if (isLate && !isCopyingWithoutError)
    return failed(
      facts,
      "DeadlineExceeded",
      `the storage provider did not take the VolumeSnapshot within ${seconds} s${problem}`,
    );
  const status =
    creationTime === undefined
      ? { message: `the storage provider is taking the VolumeSnapshot${problem}` }
      : {
          message: `the VolumeSnapshot was taken, and the storage provider is copying it${problem}`,
          takenAt: timeText(Date.parse(creationTime)),
        };
  return {
    status: statusOf(facts, { phase: "Running", startedAt, ...status }),
    action: NONE,
    afterMs: LOOK_MS,
  };
}

function planEnd(facts: ObservedVolumeBackup, snapshot: VolumeSnapshot): VolumeDecision {
  const { backup, claim, now } = facts;
  const { startedAt = "", member = "" } = backup.status ?? {};
  // The snapshot refers to its claim by name. If the claim was replaced meanwhile, the snapshot may be of an empty volume.
  if (Date.parse(claim?.metadata.creationTimestamp ?? "") > Date.parse(startedAt))
    return failed(
      facts,
      "SourceReplaced",
      `the volume of ${member} was replaced while the VolumeSnapshot was taken`,
    );
  const isKept = withBackupDefaults(backup.spec).deletionPolicy === "Retain";
  if (isKept && (snapshot.metadata.ownerReferences ?? []).length > 0)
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

function waiting(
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
  return { status, action: NONE, afterMs: LOOK_MS };
}

export function failed(
  facts: Pick<ObservedVolumeBackup, "backup" | "now">,
  reason: BackupReason,
  message: string,
): VolumeDecision {
  const changes = { phase: "Failed" as const, message, completedAt: timeText(facts.now) };
  return { status: statusOf(facts, changes, reason), action: NONE, afterMs: null };
}
