/** Declares what a reconcile of a QuorateBackup observes and decides, and computes the status from that. Pure. */
import { timeText } from "../../src/base/time-text.ts";
import { withStoreDefaults } from "../api/apply-defaults.ts";
import {
  RECONCILE_FAILED,
  setConditions,
  type BackupReason,
  conditionsFor,
} from "../api/conditions.ts";
import type {
  DefaultedBackupSpec,
  QuorateBackup,
  QuorateBackupStatus,
  QuorateBackupStore,
  QuorateCluster,
} from "../api/gen/types.ts";
import { roundedQuantity } from "../api/quantity.ts";
import type { BackupStorage, Bucket } from "../cluster/model/backup-port.ts";
import { findContainer } from "../cluster/model/containers.ts";
import type { Claim } from "../cluster/model/kube-types.ts";
import { TRANSFER_CONTAINER } from "../cluster/model/transfer-pod.ts";
import type { Scheme } from "../cluster/model/transport.ts";
import type { HeldPod } from "./outcome.ts";
import type { BackupIdentity, TransferImage } from "./jobs/job.ts";
import type { Job, JobPod } from "./objects.ts";

export interface ObservedBackup {
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly backup: QuorateBackup;
  readonly cluster: QuorateCluster | null;
  /** Client scheme of each running member; null if no pod runs. */
  readonly access: MemberAccess | null;
  /** The QuorateBackupStore of the destination; null if it does not exist or the destination is a volume claim. */
  readonly store: QuorateBackupStore | null;
  /** The destination's volume claim; null if it does not exist, or if the destination is a store. */
  readonly claim: Claim | null;
  /** The Job that takes the backup. */
  readonly job: ObservedJob | null;
  /** The Job that deletes the stored file. Null unless the backup is being deleted. */
  readonly deleteJob: ObservedJob | null;
  /** Null unless the backup is being deleted, and has no `deleteJob` yet. */
  readonly dataFate: DataFate | null;
  readonly image: TransferImage;
  /** Kubernetes assigns the user and group ids of Jobs. */
  readonly assignsIds: boolean;
}

/** What becomes of a deleted backup's data. With "keepAndWait", the data stays, and so does the QuorateBackup for now. */
export type DataFate = "delete" | "keep" | "keepAndWait";

export interface MemberAccess {
  /**
   * The scheme of each member's client URL, by pod name. While TLS is being turned on or off, the scheme is one that works both
   * now and after the member's next restart.
   */
  readonly schemes: ReadonlyMap<string, Scheme>;
  /** Whether some member runs without client certificates, or will after a restart, whatever the spec says by now. */
  readonly needsPassword?: boolean;
}

export interface ObservedJob {
  readonly job: Job;
  readonly pods: readonly JobPod[];
}

export type BackupAction =
  | { readonly kind: "none" }
  /** Adds or removes the finalizer, which keeps the QuorateBackup until its stored file is deleted. */
  | { readonly kind: "finalizer"; readonly present: boolean }
  /** If `isRemoval`, the Job deletes the stored file. If a terminating namespace rejects that Job, the finalizer is removed. */
  | { readonly kind: "createJob"; readonly job: Job; readonly isRemoval: boolean }
  /**
   * The Job remains until its pods have ended (foreground deletion). With `leavesPods`, it goes at once (background deletion).
   */
  | { readonly kind: "deleteJob"; readonly job: Job; readonly leavesPods?: true }
  /** Deletes a pod whose attempt has failed but which a sidecar keeps running, so that the Job tries again. */
  | { readonly kind: "deletePod"; readonly pod: HeldPod }
  /** Removes the finalizer although the stored file exists. An event says why. */
  | { readonly kind: "keepData"; readonly why: string };

export interface BackupDecision {
  /** Written before the action is taken, because it announces the action. Null: unchanged. */
  readonly status: QuorateBackupStatus | null;
  readonly action: BackupAction;
  /** Milliseconds until the next reconcile; null: when a watched object changes. */
  readonly afterMs: number | null;
}

/** How often to reconcile while waiting for a change that no watch reports. */
export const RECHECK_INTERVAL_MS = 30_000;

/** Returns the status with these changes, and with the conditions that follow from its phase. All conditions get `reason`. */
export function statusOf(
  { backup, now }: Pick<ObservedBackup, "backup" | "now">,
  changes: QuorateBackupStatus & { readonly phase: NonNullable<QuorateBackupStatus["phase"]> },
  reason: BackupReason = changes.phase,
): QuorateBackupStatus {
  const { phase, message = "" } = changes;
  const generation = backup.metadata.generation ?? 1;
  const observations = conditionsFor(reason, message, {
    Complete: phase === "Complete",
    Failed: phase === "Failed",
    Reconciling: phase === "Pending" || phase === "Running" || phase === "Deleting",
    Stalled: phase === "Failed",
  });
  // `setConditions` keeps a condition with the reason ReconcileFailed, which reports that reconciles keep failing. But this is
  // the last status that a failed backup gets, and it must show why the backup failed. So those conditions are dropped first.
  const previousConditions = backup.status?.conditions?.filter(
    (each) => phase !== "Failed" || each.reason !== RECONCILE_FAILED,
  );
  return {
    ...withStoredSize({ ...backup.status, ...changes }),
    observedGeneration: generation,
    conditions: setConditions(previousConditions, observations, generation, timeText(now)),
  };
}

/** Adds the size that `kubectl get` shows. A column can only copy a field, so the unit has to be in the status. */
export function withStoredSize(status: QuorateBackupStatus): QuorateBackupStatus {
  const { storedBytes } = status;
  return storedBytes === undefined
    ? status
    : { ...status, storedSize: roundedQuantity(storedBytes, 3) };
}

/** Returns the status after Kubernetes has rejected a Job. `announced` is the status that was written before the attempt. */
export function refusedStatus(
  observed: Pick<ObservedBackup, "backup" | "now">,
  announced: QuorateBackupStatus,
  why: string,
): QuorateBackupStatus {
  const message = `Kubernetes rejects the Job: ${why}`;
  const isRemoval = announced.phase === "Deleting";
  return statusOf(
    observed,
    isRemoval
      ? { phase: "Deleting", message }
      : { phase: "Failed", message, completedAt: timeText(observed.now) },
    "Refused",
  );
}

/** Where the destination stores its files; null if its QuorateBackupStore or claim does not exist. */
export function storageOf(
  { store, claim }: Pick<ObservedBackup, "store" | "claim">,
  { destination }: DefaultedBackupSpec,
): BackupStorage | null {
  if (destination.pvc !== undefined) return claim === null ? null : storageOfClaim(claim);
  return store === null ? null : bucketOf(store);
}

/** Describes a volume claim as a place for backups. `isOnOneNode` means that only pods on the same node can share the claim. */
export function storageOfClaim({ metadata, spec }: Claim): BackupStorage {
  const modes = spec?.accessModes ?? [];
  const isOnOneNode = modes.includes("ReadWriteOnce") && !modes.includes("ReadWriteMany");
  return { kind: "claim", claimName: metadata.name, ...(isOnOneNode ? { isOnOneNode } : {}) };
}

export function bucketOf({ spec }: Pick<QuorateBackupStore, "spec">): Bucket {
  const { s3, gcs, azure } = withStoreDefaults(spec);
  if (s3 !== undefined) return { kind: "s3", s3 };
  if (gcs !== undefined) return { kind: "gcs", gcs };
  if (azure !== undefined) return { kind: "azure", azure };
  throw new Error("the API server accepts no QuorateBackupStore without s3, gcs or azure");
}

/** Returns the operator's image with the cluster's pull policy and pull secrets, because Jobs run in the members' namespace. */
export function withClusterPullSettings(
  image: TransferImage,
  cluster: QuorateCluster | null,
): TransferImage {
  // `jobTemplate` can replace the Job's image. The default pull policy of the operator's image does not apply to that image.
  const isReplaced =
    findContainer(cluster?.spec.jobTemplate, TRANSFER_CONTAINER)?.image !== undefined;
  const defaultPolicy = isReplaced ? "IfNotPresent" : image.pullPolicy;
  const { pullPolicy = defaultPolicy, pullSecrets = image.pullSecrets } = cluster?.spec.image ?? {};
  return { ...image, pullPolicy, pullSecrets };
}

export function identityOf({ metadata }: QuorateBackup): BackupIdentity {
  const { name, namespace = "", uid = "" } = metadata;
  return { name, namespace, uid };
}
