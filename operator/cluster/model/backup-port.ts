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
 * All four have one lifecycle: the action `createJob`, a `JobProgress` at each reconcile, and the action `deleteJob`.
 *
 * A `RestoreSource` is what the user has asked to restore. Looking it up gives the `origin`, which is where the data really is.
 */
import type {
  NewestResult,
  RestoreResult,
  VerifyResult,
} from "../../../src/backup/transfer/result.ts";
import type { ClusterCondition, WaitReason } from "../../api/conditions.ts";
import type {
  ArchiveStatus,
  ArchivedMoment,
  AzureStoreSpec,
  DefaultedImageSpec,
  DefaultedS3StoreSpec,
  GCSStoreSpec,
  JobTemplateSpec,
  MomentSpec,
  QuorateBackup,
  QuorateCluster,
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

/** The settings that all Jobs of a restore have in common. */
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
  /** The directory to restore, if the source is data that was set aside. */
  readonly setAside?: string | undefined;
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

/** The images of a Job, and how it reaches the snapshot. */
export interface JobProgram {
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

export const SEARCHED_PLACES = ["archive", "backups"] as const;
export type SearchedPlace = (typeof SEARCHED_PLACES)[number];

/** A Job of a restore, with the arguments that the planner chooses. The journal has the others. */
export type RestoreJob =
  /** For backups, `origin` has their folder instead of an archive's. */
  | { readonly purpose: "search"; readonly place: SearchedPlace; readonly origin: ArchivedState }
  /** `node` is the first member's node. It is set if the Job must run where that member's volume can be mounted. */
  | { readonly purpose: "check"; readonly origin: SnapshotLocation; readonly node?: string }
  | { readonly purpose: "relay"; readonly place: BackupStorage }
  /** `origin` is null if the claim already has the data: built, copied from a VolumeSnapshot, or set aside. */
  | { readonly purpose: "restore"; readonly origin: SnapshotLocation | null };

export type JobPurpose = RestoreJob["purpose"];

/** Describes a Job completely. It is computed from the journal, so that the same Job can be created again. */
export type JobRequest = RestoreJob &
  RestoreTarget &
  JobProgram & {
    /** Whether a relay gets a NetworkPolicy that admits only the pods of backup and restore Jobs. */
    readonly hasNetworkPolicy: boolean;
  };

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

/** The result of each kind of Job. A relay runs until it is deleted. */
export interface JobResults {
  readonly search: NewestResult;
  readonly check: VerifyResult;
  readonly relay: never;
  readonly restore: RestoreResult;
}

/** The state of a Job that exists. */
export type StartedJob<Purpose extends JobPurpose> = { readonly name: string } & (
  | RunningJob
  /** An attempt has failed, but a sidecar keeps its pod running. Once the pod is deleted, the Job tries again. */
  | { readonly kind: "held"; readonly pod: { readonly name: string; readonly uid: string } }
  /** The Job has succeeded, but its result is gone. */
  | { readonly kind: "lost" }
  | { readonly kind: "failed"; readonly reason: WaitReason; readonly message: string }
  | { readonly kind: "succeeded"; readonly result: JobResults[Purpose] }
);

/** While there is no Job, `source` says whether there is anything for a new one to read. */
export type JobProgress<Purpose extends JobPurpose, Source = FoundSnapshot> =
  | { readonly kind: "absent"; readonly source: Source }
  | StartedJob<Purpose>;

/** The result of looking up the store or the claim of a folder. */
export type FoundFolder =
  | { readonly kind: "found"; readonly origin: ArchivedState }
  | Extract<FoundSnapshot, { readonly kind: "missing" }>;

export interface Search {
  readonly place: SearchedPlace;
  readonly folder: ArchivedMoment;
  readonly progress: JobProgress<"search", FoundFolder>;
}

/** Whether a cluster's archive works, and which moments it can restore. */
export interface ArchiveState {
  readonly condition: ClusterCondition<"ArchiveReady">;
  readonly status: ArchiveStatus;
}

export interface BackupPort {
  findSnapshot(namespace: string, source: RestoreSource): Promise<FoundSnapshot>;
  findFolder(namespace: string, folder: ArchivedMoment): Promise<FoundFolder>;
  /** Creates a Job. For a relay that exists already, creates its missing parts. */
  createJob(request: JobRequest): Promise<void>;
  /** Returns null if the Job has yet to be created. */
  readJob<Purpose extends JobPurpose>(
    purpose: Purpose,
    job: ObjectRef,
    now: number,
  ): Promise<StartedJob<Purpose> | null>;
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
