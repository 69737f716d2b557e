/**
 * Declares everything that one reconcile of a QuorateCluster has read from Kubernetes and from the members. `observe/observe.ts`
 * builds this state, and the operator plans its next action from it.
 *
 * A value can be missing in these ways:
 *
 * - A `Read` is unknown if the value could not be found out, usually because members did not answer.
 * - A field is null or absent if the thing does not exist or does not apply now, unless its comment says otherwise.
 * - A collection is empty if it has no items. A failed read from Kubernetes normally fails the whole reconcile, but a few
 *   optional reads, such as that of nodes, leave their collections empty instead.
 */
import type { BootFile, BootReport } from "../../../src/api/boot.ts";
import { durationMs } from "../../../src/process/duration.ts";
import type {
  FollowReport,
  LargestPrefix,
  MemberEntry,
  MemberState,
  RaisedAlarm,
} from "../../members/port.ts";
import type { ClusterCondition } from "../../api/conditions.ts";
import type {
  QuorateBackup,
  QuorateCluster,
  QuorateTask,
  DefaultedClusterSpec,
} from "../../api/gen/types.ts";
import type { KubeObject } from "../../kube/api.ts";
import { withDefaults } from "../../api/apply-defaults.ts";
import type { OrphanedUsers } from "./deleted-users.ts";
import type { HashTrouble, Hashes } from "./findings.ts";
import type { FollowedCluster } from "./followed.ts";
import type { Journal } from "./journal.ts";
import type { ArchiveState, JobProgress, Search } from "./backup-port.ts";
import type { Claim, Pod, Secret, StatefulSet } from "./kube-types.ts";

/** An answer, or why it is missing. */
export type Read<T> =
  | { readonly known: true; readonly value: T }
  | { readonly known: false; readonly why: string };

export function known<T>(value: T): Read<T> {
  return { known: true, value };
}

export function unknown<T>(why: string): Read<T> {
  return { known: false, why };
}

export function valueOf<T>(read: Read<T> | undefined): T | null {
  return read?.known === true ? read.value : null;
}

export interface StoredJournal {
  readonly document: Journal;
  readonly resourceVersion: string;
}

/** A ConfigMap with the journal's name that has another owner, or cannot be read. */
export interface UnusableJournal {
  readonly reason: "ForeignObject" | "JournalUnreadable";
  readonly message: string;
  readonly resourceVersion: string;
}

/** The boot ConfigMap. It has one boot file for each member, which says whether and with which data that member may start. */
export interface StoredBootFiles {
  /** By pod name. */
  readonly files: Readonly<Record<string, BootFile>>;
  /** The revision of the journal from which the files were rendered. */
  readonly journalRevision: number;
  readonly resourceVersion: string;
}

export interface ObservedMember {
  /** The member's answer to `GET /boot`, which it gives even before it serves clients. */
  readonly boot: Read<BootReport>;
  readonly state: Read<MemberState>;
  /** The revision of a linearizable read through this member. */
  readonly linearizableRead: Read<number>;
}

export interface ObservedState {
  /** Milliseconds since 1970. */
  readonly now: number;
  /** A new random text, for nonces. */
  readonly entropy: string;
  readonly cluster: QuorateCluster;
  /** The operator's current defaults. A new cluster copies them into its journal, so that later changes do not affect it. */
  readonly defaults: OperatorDefaults;

  // What the operator has stored.

  readonly journal: StoredJournal | null;
  /** Why `journal` is null although its ConfigMap exists. */
  readonly unusableJournal?: UnusableJournal;
  readonly bootFiles: StoredBootFiles | null;
  /** The ConfigMaps of the journal and of the boot files, if they exist. */
  readonly configMaps: readonly KubeObject[];

  // The cluster's objects in Kubernetes.

  readonly statefulSet: StatefulSet | null;
  /** The pods by name. Includes only pods that are named like the members of this cluster. */
  readonly pods: ReadonlyMap<string, Pod>;
  /** The members' PersistentVolumeClaims, by name. */
  readonly claims: ReadonlyMap<string, Claim>;
  /** By name: Secrets of the cluster, and those that its spec refers to. */
  readonly secrets: ReadonlyMap<string, Secret>;
  /** The StatefulSet, and the Services, policies, and similar objects that have the cluster's label, by `kind/name`. */
  readonly owned: ReadonlyMap<string, KubeObject>;
  /** The optional kinds of resources that are installed in this Kubernetes cluster, such as `PodMonitor`. */
  readonly served: ReadonlySet<string>;
  /** The access mode of the volumes with which the cluster is to be created. Absent once the cluster has a journal. */
  readonly accessMode?: DefaultedClusterSpec["storage"]["accessMode"] | undefined;

  // What Kubernetes cannot or will not do.

  /** Why Kubernetes does not create a pod, by pod name. */
  readonly rejectedPods: ReadonlyMap<string, string>;
  /** Pods whose CPU and memory Kubernetes refuses to change. */
  readonly refusedResizes: ReadonlySet<string>;
  /** The error message for each change of a claim that Kubernetes rejects. `changeKey` in `volumes.ts` builds the map's keys. */
  readonly refusedClaimChanges: ReadonlyMap<string, string>;
  /** Claims with a volume on a node that does not exist any more. */
  readonly strandedClaims: ReadonlySet<string>;
  /**
   * Claims of pending pods whose volumes match no node, whatever the label. These include the stranded claims. If each member
   * needs a node of its own, the nodes of other pods do not count, and the claim maps to the names of those nodes.
   */
  readonly claimsWithoutNode: ReadonlyMap<string, readonly string[]>;
  /**
   * The nodes that suit the members' pods and the StorageClass of the newest spec, each with its name and zone. A node is open
   * if it accepts new pods. Absent if no task asks for a move, or if the nodes are unknown.
   */
  readonly placesForMove?:
    | readonly {
        readonly hosts: string;
        readonly zones: string | undefined;
        readonly isOpen: boolean;
      }[]
    | undefined;
  /** Why cert-manager has not issued a Certificate yet, by the Certificate's name. */
  readonly issuance: ReadonlyMap<string, string>;

  // The nodes of the members' pods. All three collections are empty if the operator may not read nodes.

  /** The zone of each node, by node name. */
  readonly zones: ReadonlyMap<string, string>;
  /** The nodes that report to Kubernetes. */
  readonly readyNodes: ReadonlySet<string>;
  /** The nodes that accept no new pods. */
  readonly cordonedNodes: ReadonlySet<string>;

  // What the members report.

  /** By pod name. */
  readonly members: ReadonlyMap<string, ObservedMember>;
  /** How long each unhealthy voter has been unhealthy, by member ID. A voter has no entry if it was not seen unhealthy before. */
  readonly unhealthyMs?: ReadonlyMap<string, number>;
  readonly memberList: Read<readonly MemberEntry[]>;
  readonly alarms: Read<readonly RaisedAlarm[]>;
  /** Whether authentication is on. Absent if the accepted spec does not ask for it. */
  readonly authEnabled?: Read<boolean> | undefined;
  /** The hashes of the members' histories, which arrive in the background. Absent unless a comparison is due. */
  readonly hashes?: Read<Hashes>;
  /** Absent unless the members cannot be asked for those hashes, or have failed to compute them. */
  readonly hashTrouble?: HashTrouble;
  /** Null unless space is low and a member has reported its largest prefix. */
  readonly largestPrefix: LargestPrefix | null;
  /** The users that the operator made, and that have no QuorateUser. Null or absent if the members' users could not be read. */
  readonly orphanedUsers?: OrphanedUsers | null;

  // Tasks and backups.

  /** Tasks of this cluster, oldest first. */
  readonly tasks: readonly QuorateTask[];
  readonly backups: readonly QuorateBackup[];
  /** Names of the backups that have begun, but whose pods do not run. */
  readonly idleBackups: ReadonlySet<string>;
  readonly backupHealth: ClusterCondition<"BackupHealthy">;
  /** Null if the spec asks for no archive. */
  readonly archive: ArchiveState | null;

  // The Jobs of a restore.

  /** Names of the cluster's Jobs, without those that are being deleted. */
  readonly jobs: readonly string[];
  /**
   * Names of the Jobs that have finished transferring a snapshot, but keep a volume until the operator deletes them. Either
   * another container keeps the Job's pod running, or the stopped pod blocks the deletion of a claim.
   */
  readonly heldJobs: readonly string[];
  /** The Jobs that look for the newest state of a new cluster. Absent at any other time. */
  readonly searches?: readonly Search[];
  /** The progress of the Job that verifies a restore's snapshot before the members stop. Null at any other time. */
  readonly check: JobProgress<"check"> | null;
  /** The progress of the Job that restores the snapshot. Null if there is no restore, or while `check` applies. */
  readonly restore: JobProgress<"restore"> | null;
  /** The progress of the relay Job, through which Jobs on other nodes read a claim with backups. Absent if none is used. */
  readonly relay?: JobProgress<"relay", null>;

  // Following another cluster, as a standby or a read replica does.

  /** How to reach the cluster that `spec.follow` names. Null if the spec names none. */
  readonly followed: Read<FollowedCluster> | null;
  /** How this cluster's members say that following goes. Null if neither the spec nor the journal names a cluster to follow. */
  readonly following: Read<FollowReport> | null;
}

export interface OperatorDefaults {
  readonly version: string;
  /** Without a tag. */
  readonly repository: string;
  /** The operator's own image, with its tag. */
  readonly image: string;
  /**
   * Whether pods without a pull policy may pull from the built-in `DEFAULT_REPOSITORY`. Absent means false, because the project
   * does not own that name, and anyone could publish an image under it. Other repositories are not affected.
   */
  readonly pullsDefaultImage?: boolean;
  /** The newest version of the pod's layout, such as its paths and scheduling rules (`objects/layout.ts`). */
  readonly layoutRevision: string;
  readonly clusterDomain: string;
  /** The namespace in which the operator runs. */
  readonly namespace: string;
  /** The operator's Lease, as `namespace/name`. Absent without leader election. */
  readonly lease?: string;
}

/** Whether a backup is reading from a member now. A VolumeSnapshot counts only until the storage system has taken it. */
export function isBackupReading({ backups, idleBackups }: ObservedState): boolean {
  return backups.some(
    ({ metadata, status }) =>
      status?.phase === "Running" &&
      status.takenAt === undefined &&
      !idleBackups.has(metadata.name),
  );
}

/** Whether this cluster takes no writes because it follows another one. False if that is unknown. */
export function isFollowing({ following }: Pick<ObservedState, "following">): boolean {
  const phase = valueOf(following ?? undefined)?.phase ?? "Off";
  return phase !== "Off";
}

/**
 * Whether the members reject reads because their data is older than `maxStaleness` allows. Such members are not ready, although
 * nothing is wrong with them. An unknown lag counts as too large.
 */
export function isStaleReplica(
  observed: Pick<ObservedState, "following">,
  followed: FollowedCluster | undefined,
): boolean {
  const maxStaleness = followed?.maxStaleness ?? null;
  if (maxStaleness === null || !isFollowing(observed)) return false;
  const lagMs = valueOf(observed.following ?? undefined)?.lagMs ?? null;
  return lagMs === null || lagMs > durationMs(maxStaleness);
}

/** Returns the spec with all defaults filled in. The API server may not know the newest defaults. */
export function specOf(cluster: QuorateCluster): DefaultedClusterSpec {
  return withDefaults(cluster.spec);
}
