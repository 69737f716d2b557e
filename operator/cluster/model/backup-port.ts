/**
 * Declares what the cluster controller needs from backups and restores. `operator/backup` implements it.
 *
 * A restore "in place" replaces the data of an existing cluster. Any other restore starts a new cluster. A restore runs as Jobs:
 *
 * - A search Job looks for the newest state in an archive or among backups, for a new cluster.
 * - A check Job verifies the snapshot.
 * - A restore Job writes it to the first member's volume.
 * - A relay Job serves the files of a backup claim to Jobs on other nodes, which cannot mount that claim.
 *
 * A `RestoreSource` is what the user has asked to restore. Looking it up gives the `origin`, which is where the data really is.
 */
import type { ClusterCondition, WaitReason } from "../../api/conditions.ts";
import type {
  ArchiveStatus,
  ArchivedMoment,
  AzureStoreSpec,
  DefaultedImageSpec,
  DefaultedS3StoreSpec,
  GCSStoreSpec,
  JobTemplateSpec,
  LeftBehind,
  MomentSpec,
  QuorateBackup,
  QuorateCluster,
  RestoredFrom,
  RestoreSource,
} from "../../api/gen/types.ts";
import type { KubeApi, ObjectRef, OwnerReference } from "../../kube/api.ts";
import type { FollowedCluster } from "./followed.ts";

/** The bucket that a QuorateBackupStore describes. */
export type Bucket =
  | { readonly kind: "s3"; readonly s3: DefaultedS3StoreSpec }
  | { readonly kind: "gcs"; readonly gcs: GCSStoreSpec }
  | { readonly kind: "azure"; readonly azure: AzureStoreSpec };

/** A PersistentVolumeClaim that holds backups. */
export interface ClaimStorage {
  readonly kind: "claim";
  readonly claimName: string;
  /** Its volume can be attached to only one node at a time. */
  readonly isOnOneNode?: true;
}

export type BackupStorage = Bucket | ClaimStorage;

/** Where a restore gets its data. */
export type SnapshotLocation = StoredFile | ArchivedState | RunningSource;

/** A running cluster to copy the data from. The restored cluster then follows it. */
export interface RunningSource {
  readonly followed: FollowedCluster;
  /** The ID that the cluster must have, in hexadecimal. If it is null, any cluster that answers is accepted. */
  readonly clusterId: string | null;
}

export interface StoredFile {
  readonly place: BackupStorage;
  /** Key in the bucket, or path on the volume. */
  readonly key: string;
  /** The checksum of the stored file, in hexadecimal; null if unknown. */
  readonly sha256: string | null;
  /** Whether the snapshot was taken with authentication on; null if unknown. */
  readonly authEnabled: boolean | null;
}

/** The state of a cluster at one moment, as its archive has recorded it. */
export interface ArchivedState {
  readonly place: BackupStorage;
  readonly archive: {
    /** Folder of the archives in the bucket or on the volume. */
    readonly path: string;
    /** Name of the archived cluster. */
    readonly cluster: string;
    /** The ID of the archived cluster, in hexadecimal. If it is absent, any cluster in that folder is accepted. */
    readonly clusterId?: string;
    /** The Secret with the encryption keys; null if the archive is not encrypted. */
    readonly keys: string | null;
    /** The moment to restore; null for the latest. */
    readonly at: MomentSpec | null;
  };
}

/** A VolumeSnapshot of a member's volume, from which the claim of a new cluster's first member is made. */
export interface VolumeCopy {
  readonly name: string;
  /** The smallest size of the claim, in bytes; null if the storage does not say. */
  readonly bytes: number | null;
}

/** The result of looking up a `RestoreSource`. */
export type FoundSnapshot =
  | { readonly kind: "found"; readonly origin: SnapshotLocation }
  | { readonly kind: "volume"; readonly copy: VolumeCopy }
  /** The snapshot may still appear. `message` says what is missing. */
  | { readonly kind: "missing"; readonly reason: WaitReason; readonly message: string }
  /** The snapshot will never appear, so the user has to choose another source. */
  | { readonly kind: "refused"; readonly reason: WaitReason; readonly message: string };

/** The settings that check, restore, and relay Jobs have in common. */
export interface JobBase {
  readonly namespace: string;
  /** Name of the Job. */
  readonly name: string;
  readonly owner: OwnerReference;
  readonly labels: Readonly<Record<string, string>>;
  readonly template: JobTemplateSpec;
  /** Whether Kubernetes assigns the pod's user and group IDs, as OpenShift does, so that the Job must not set them. */
  readonly assignsIds: boolean;
}

/**
 * A restore in place has two Jobs. `Build` writes the new data beside the old data, which it never touches. `Replace` then
 * exchanges the two.
 */
export type RestoreStage = "Build" | "Replace";

/** What the restore Job does. */
export interface RestoreTarget extends JobBase {
  /** Absent if one Job performs both stages. */
  readonly stage?: RestoreStage | undefined;
  /** Claim of the first member, and where members mount its volume. */
  readonly claimName: string;
  readonly mountPath: string;
  /** `--data-dir` of the members: a folder below `mountPath`. */
  readonly dataDir: string;
  /** Identifies this restore. Existing data are kept as `<dataDir>.before-<nonce>`. */
  readonly nonce: string;
  /** Whether the volume may have data already. If this is false, the Job fails when it finds data. */
  readonly inPlace: boolean;
  /** Name and peer URL of the restored member. */
  readonly member: string;
  readonly peerUrl: string;
  /** Ids are computed from this `--initial-cluster-token` and the nonce, so that no two restores have the same cluster id. */
  readonly token: string;
  /** The restored member's incarnation. */
  readonly incarnation: number;
  /** The lowest acceptable revision after the restore. A cluster that will follow another one ignores it. */
  readonly minRevision?: number | undefined;
}

/** The snapshot and the image that reads it. */
export interface SnapshotSource {
  readonly origin: SnapshotLocation;
  /** The members' image with its tag. */
  readonly image: string;
  /** The image whose `quorate-operator` runs the Job. */
  readonly programImage: string;
  /** Whether that `quorate-operator` is the running operator's own. Any other may be from an earlier release. */
  readonly isOwnProgram: boolean;
  /** The cluster's present ID; null if it has none. */
  readonly clusterId: string | null;
  /** How `image` and `programImage` are pulled. */
  readonly pull: DefaultedImageSpec;
  readonly programPull: DefaultedImageSpec;
  /** Name of the relay. Absent if the snapshot is read directly. */
  readonly relay?: string | undefined;
}

/** The Job that serves a claim to Jobs on other nodes. */
export interface RelayRequest extends JobBase {
  /** Whether the relay gets a NetworkPolicy that admits only the pods of backup and restore Jobs. */
  readonly hasNetworkPolicy: boolean;
  readonly place: BackupStorage;
  readonly image: string;
  readonly pull: DefaultedImageSpec;
}

export interface RunningJob {
  readonly kind: "running";
  /** What the Job waits for, or how its last attempt failed; otherwise empty. */
  readonly note: string;
  /** How long the Job has had no running pod on a node that answers. Absent while it has one. */
  readonly idleMs?: number;
  /**
   * Whether the Job's pod cannot get its backup claim: either no node accepts the pod, or the claim is attached to another node.
   */
  readonly cannotMountBackups?: boolean;
  /**
   * Images that the Job's pod cannot pull. Lists all images if the Job has no pod, since an admission policy may reject any of
   * them.
   */
  readonly blockedImages?: readonly string[];
}

export type RelayProgress =
  | { readonly kind: "absent" }
  | { readonly kind: "ended" }
  /** The Job's program rejects the command `relay`, as that of an earlier release does. */
  | { readonly kind: "unsupported" }
  | RunningJob;

/** Describes a restore Job. It is computed from the journal, so that the same Job can be created again. */
export interface RestoreRequest extends RestoreTarget, Omit<SnapshotSource, "origin"> {
  /** Null: the claim was made from a VolumeSnapshot, and already has the data. */
  readonly origin: SnapshotLocation | null;
}

/** The Job that verifies the snapshot before the members stop. It writes nothing. */
export interface CheckRequest extends JobBase, SnapshotSource {}

/**
 * An attempt of a Job has failed, but another container, such as a sidecar, keeps its pod running. Once the pod is deleted, the
 * Job tries again.
 */
export interface HeldAttempt {
  readonly kind: "held";
  readonly pod: { readonly name: string; readonly uid: string };
}

export type CheckProgress =
  /** There is no Job, or it is being deleted. `source` says whether there is a snapshot for a new Job. */
  | { readonly kind: "absent"; readonly source: FoundSnapshot }
  | RunningJob
  | HeldAttempt
  | { readonly kind: "failed"; readonly message: string }
  /** The snapshot is intact. `sizeBytes` is its uncompressed size, and is absent if the Job's result is lost. */
  | { readonly kind: "sound"; readonly sizeBytes?: number };

export type RestoreProgress =
  | { readonly kind: "absent"; readonly source: FoundSnapshot }
  | RunningJob
  | HeldAttempt
  /** The Job has succeeded, but its result is lost. The Job must be deleted and created again. */
  | { readonly kind: "lost" }
  /**
   * If `harmless`, the old data is certainly untouched. Otherwise it may have been replaced, and a new Job completes the restore.
   * If `lasting`, a retry cannot help, and the user has to choose another source.
   */
  | {
      readonly kind: "failed";
      readonly reason: WaitReason;
      readonly message: string;
      readonly harmless: boolean;
      readonly lasting: boolean;
    }
  | { readonly kind: "succeeded"; readonly result: RestoredCluster };

export const SEARCHED_PLACES = ["archive", "backups"] as const;
export type SearchedPlace = (typeof SEARCHED_PLACES)[number];

/** The Job that looks for the newest state. For backups, `origin` has their folder instead of an archive's. */
export interface SearchRequest extends JobBase {
  readonly place: SearchedPlace;
  readonly origin: ArchivedState;
  readonly image: string;
  readonly pull: DefaultedImageSpec;
}

export type SearchProgress =
  | { readonly kind: "absent"; readonly origin: ArchivedState }
  /** There is no Job, and the store or the claim does not exist. */
  | Extract<FoundSnapshot, { readonly kind: "missing" }>
  | RunningJob
  | HeldAttempt
  | { readonly kind: "lost" }
  | { readonly kind: "failed"; readonly reason: WaitReason; readonly message: string }
  /** `newest` is null if the folder has no files of an earlier cluster. `continued` has the predecessors of that cluster. */
  | {
      readonly kind: "succeeded";
      readonly newest: LeftBehind | null;
      readonly continued: readonly RestoredFrom[];
    };

export interface Search {
  readonly place: SearchedPlace;
  readonly folder: ArchivedMoment;
  readonly progress: SearchProgress;
}

/** What a restore has created. The IDs are in hexadecimal. */
export interface RestoredCluster {
  readonly clusterId: string;
  readonly memberId: string;
  readonly revision: number;
  /** The cluster whose data was restored. Null if its file has no manifest, and absent if the Job did not look for one. */
  readonly sourceClusterId?: string | null;
}

/** Whether a cluster's archive works, and which moments it can restore. */
export interface ArchiveState {
  readonly condition: ClusterCondition<"ArchiveReady">;
  readonly status: ArchiveStatus;
}

export interface BackupPort {
  /** Returns the progress of a search Job. If there is no Job, looks up the store or the claim of `folder`. */
  searchProgress(job: ObjectRef, folder: ArchivedMoment, now: number): Promise<SearchProgress>;
  /** Creates the Job that looks for the newest state. */
  search(request: SearchRequest): Promise<void>;
  /**
   * Returns the progress of the check Job. If there is no Job, looks up `source`, unless its `origin` is known already. An intact
   * snapshot still fails the check if it does not fit into `freeBytes`, the free space on the first member's volume.
   */
  checkProgress(
    job: ObjectRef,
    source: RestoreSource,
    origin: SnapshotLocation | null,
    now: number,
    freeBytes: () => Promise<number | null>,
  ): Promise<CheckProgress>;
  /** Creates the Job that verifies a snapshot. */
  check(request: CheckRequest): Promise<void>;
  /** Returns the progress of the restore Job. `source` and `origin` are used as for the check Job. */
  progress(
    job: ObjectRef,
    source: RestoreSource,
    origin: SnapshotLocation | null,
    now: number,
  ): Promise<RestoreProgress>;
  /** Creates the Job that restores a snapshot. */
  start(request: RestoreRequest): Promise<void>;
  /** Returns the progress of the relay Job. */
  relayProgress(job: ObjectRef, now: number): Promise<RelayProgress>;
  /** Creates the relay, or its missing parts. */
  relay(request: RelayRequest): Promise<void>;
  /** Deletes a Job. */
  drop(job: ObjectRef): Promise<void>;
  /**
   * Returns whether there is a backup as recent as the schedules promise. `backups` are all backups of the cluster. `awakeSince`
   * is when the cluster last woke from hibernation, `now` while it hibernates, or 0 if no wake-up is known. Times are in
   * milliseconds since 1970.
   */
  health(
    cluster: ObjectRef,
    backups: readonly QuorateBackup[],
    now: number,
    awakeSince: number,
  ): Promise<ClusterCondition<"BackupHealthy">>;
  /** Returns the state of the archive, or null if the spec asks for none. `now` is in milliseconds since 1970. */
  archive(cluster: QuorateCluster, now: number): Promise<ArchiveState | null>;
}

/** Creates a `BackupPort` that uses this Kubernetes client. */
export type BackupPorts = (kube: KubeApi) => BackupPort;
