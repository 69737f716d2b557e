/**
 * Declares the journal, which is the operator's memory of one cluster. The journal is a JSON document in a ConfigMap. Each write
 * has a precondition on the resourceVersion, and an operation is written before its action. So an operation in the journal says
 * only what was intended. The operator reads from the cluster whether that was done. Enabling authentication, a compaction, and a
 * defragmentation are recorded afterward.
 *
 * src/api/boot.ts declares the boot files. "Claim" is short for PersistentVolumeClaim.
 *
 * Property names, operation types, and step names are stored, and operators of other versions read them. To rename a property,
 * keep its stored name in `stored-journal.ts`.
 */
import type { BootFile } from "../../../src/api/boot.ts";
import type { WaitReason } from "../../api/conditions.ts";
import type {
  ArchivedMoment,
  DefaultedClusterSpec,
  LineageStatus,
  RestoreSource,
} from "../../api/gen/types.ts";
import type { OperationType } from "../../api/operations.ts";
import type { RestoreStage, SearchedPlace, SnapshotLocation } from "./backup-port.ts";
import type { Comparison, CoveredState, Doubt, SetAsideRecord } from "./findings.ts";
import type { FollowedCluster } from "./followed.ts";
import type { RevisionSample } from "./space.ts";
import type { Scheme, Transport } from "./transport.ts";

/**
 * The inputs of the pod template besides the spec. They are pinned, which means stored here, so that an upgrade of the operator
 * does not change them. A new spec can change them, but new defaults of the operator do not.
 */
export interface PinnedSettings {
  /** The image's tag, which names a version or one build of a version. */
  readonly version: string;
  /** The image without a tag. Used if the spec names no repository. */
  readonly repository: string;
  /** The version of the pod's layout, such as its paths and scheduling rules. */
  readonly layoutRevision: string;
  readonly clusterDomain: string;
  /** Whether the members' template has TLS, plaintext, or both. A member that restarts uses this transport. */
  readonly transport: Transport;
  /** The database quota while the spec's quota is too large for the volumes, or too small for the data. Otherwise absent. */
  readonly quotaBytes?: number;
  /** Set if the cluster has started empty, so that its default quota leaves room for a restore (`quota.ts`). */
  readonly leavesRestoreRoom?: true;
  /** Set if Kubernetes assigns the user and group IDs of pods, as OpenShift does. If absent, pods use the IDs of the image. */
  readonly assignsIds?: true;
  /** The cluster that `spec.follow` names, as it was last found. Absent if this cluster follows no other. */
  readonly follow?: FollowedCluster;
}

/** The spec that the operator works toward. A newer spec of the QuorateCluster is normally accepted only between operations. */
export interface AcceptedSpec {
  readonly generation: number;
  readonly spec: DefaultedClusterSpec;
  /** Which part of the spec the operator rejects, and why. Null if the whole spec is accepted. */
  readonly refusal: string | null;
}

/** What the pod template is rendered from. */
export interface TemplateSource {
  readonly spec: DefaultedClusterSpec;
  readonly pinned: PinnedSettings;
}

/** The last template with which a majority was healthy. A failed rollout goes back to this template. */
export interface LastGoodTemplate extends TemplateSource {
  /** The StatefulSet's revision of this template, which its pods have as a label. */
  readonly revision: string;
  /**
   * The members that may have run a newer minor version since this template was in use. The version in this template may be
   * unable to read their disks, so a rollback leaves their pods alone.
   */
  readonly upgradedDisks: readonly string[];
}

/** A failed rollout. Until the spec asks for another template, pods use the last good one. */
export interface FailedRollout {
  /** The StatefulSet's revision of the template that failed. */
  readonly revision: string;
  /** The digest of that template. A new spec that results in the same template is not tried again. */
  readonly template: string;
  /** The UID of the pod that failed. Null if the pod could not be created. */
  readonly podUid: string | null;
  readonly message: string;
  /** The value of the annotation `quorate.io/retry-roll` when the rollout failed. A different value restarts the rollout. */
  readonly retry: string | null;
}

interface OperationHead {
  readonly id: string;
  /** The last intended step, also shown in the status. */
  readonly step: string;
  /** How often this step was started. */
  readonly attempts: number;
  readonly startedAt: string;
  /** The operation is reported as stalled after this time; null if never. */
  readonly deadline: string | null;
  /** The UID of the QuorateTask that asked for the operation. Null if the operator started the operation on its own. */
  readonly task: string | null;
}

/** Why a member is replaced. All reasons but `KeepsFailing` and `Asked` mean that the member's data is lost. */
export type MemberReplacement =
  /** The member is in the member list, and its disk is empty. */
  | "DiskEmpty"
  /**
   * The disk has the data of another member. Also used if a restore was abandoned while it exchanged the data on this
   * disk, so that the disk may have the restored data instead of the member's own (see `isDiskInDoubt`).
   */
  | "DiskOfAnother"
  /** The member's claim is being deleted. */
  | "ClaimDeleted"
  /** The node of the member's local volume no longer exists. */
  | "NodeGone"
  /** The member reports damaged data. */
  | "DiskCorrupt"
  /** The member's history differs from that of the majority. */
  | "Diverged"
  /** The member's process still fails after its pod was recreated. */
  | "KeepsFailing"
  /** A QuorateTask asked for the replacement, or the member is in the wrong zone or on the wrong node (see `Surge.displaced`). */
  | "Asked";

/** The steps of replacing a cluster's CA, in order. */
export type RotationPhase = "TrustBoth" | "SignWithNew" | "TrustNewAlone";

/** `refusal` says why the snapshot cannot be restored. It is null if the snapshot can be restored. */
export interface RestoreCheckResult {
  readonly refusal: string | null;
}

/** The source of a restore's data: either the source that the user names, or the cluster that this cluster follows. */
export interface DataSource extends RestoreSource {
  /** `clusterId` is the hexadecimal ID of the followed cluster, or null if the ID is not known yet. */
  readonly followed?: { readonly clusterId: string | null };
  /** The folders that `restoreNewest` searches. It is the only property until the search has added the source that it found. */
  readonly newest?: { readonly [Place in SearchedPlace]?: ArchivedMoment };
}

/** How a cluster got its first data from `spec.bootstrap`, for the condition BootstrapApplied. */
export interface Bootstrapped {
  /** The digest of that `spec.bootstrap`. */
  readonly digest: string;
  readonly reason: "Restored" | "NothingToRestore";
  readonly message: string;
}

/** The properties that each type of operation stores in addition to `OperationHead`. */
interface OperationStates {
  Bootstrap: {
    /**
     * The UIDs of claims that existed before the cluster was created. They may have data, so the first member gets its ticket
     * only when all of them are known to be empty.
     */
    readonly priorClaims: readonly string[];
    /** The nonce of the only bootstrap ticket. Null before the ticket is issued. */
    readonly nonce: string | null;
    /** The namespace from which the claims were copied. Absent if the claims are not copies, or if that is not known. */
    readonly copyOf?: string;
    /** The source in which a search has found nothing, so that the cluster may start empty. Absent if there was no search. */
    readonly foundNothingIn?: DataSource;
  };
  AddMember: {
    readonly member: string;
    /** The member ID in the ticket. Null before the ticket is issued. */
    readonly memberId: string | null;
    readonly nonce: string | null;
    /** Why the join is being undone, which removes the learner and its disk. Null if the join is not being undone. */
    readonly abandoned: string | null;
  };
  RemoveMember: {
    readonly member: string;
    /** The claim to delete afterwards; null if the retention policy keeps it, or if it has not been seen yet. */
    readonly claimUid: string | null;
  };
  ReplaceMember: {
    readonly member: string;
    readonly reason: MemberReplacement;
    /**
     * The ID of the member to remove, or null if no member had this peer URL. A member that has the same URL and another ID
     * is the successor.
     */
    readonly memberId: string | null;
    /** Claim and pod to delete; null if they did not exist. */
    readonly claimUid: string | null;
    readonly podUid: string | null;
  };
  RecreatePod: {
    readonly member: string;
    readonly podUid: string;
  };
  Roll: {
    readonly revision: string;
    /** The pod that is being replaced. */
    readonly current: { readonly member: string; readonly podUid: string } | null;
    /** When the member of the current pod was first seen healthy again. */
    readonly seenAt: string | null;
    /**
     * A revision that differs from the new revision only in CPU and memory. Its pods change without a restart. Absent if no pods
     * can change in that way.
     */
    readonly resizeFrom?: string;
  };
  GrowVolumes: {
    /** The StatefulSet to delete without its pods. The StatefulSet is then recreated with a larger claim template. */
    readonly statefulSetUid: string;
  };
  Hibernate: object;
  Wake: object;
  RepairSpace: {
    readonly defragmented: readonly string[];
  };
  RepairCorruption: {
    /** Only earlier releases choose a revision here, at which they compare the members. They need null to do so. */
    readonly revision: number | null;
    /** The ID of a divergent member, if an earlier release has found one and may have cleared the alarms since. */
    readonly divergentId?: string | null;
  };
  Defragment: {
    readonly members: readonly string[];
    readonly done: readonly string[];
  };
  MoveLeader: {
    readonly member: string;
  };
  Downgrade: {
    readonly version: string;
  };
  RecoverQuorum: {
    /** The member that survives. */
    readonly member: string;
    readonly nonce: string;
    /** Claims of all other members. The administrator has acknowledged their loss. */
    readonly claimUids: readonly string[];
    /** The state of each of those claims that the acknowledgment covers. Absent if an earlier release began the operation. */
    readonly covered?: Readonly<Record<string, CoveredState>>;
  };
  MovePeers: {
    /** Scheme of the new peer URLs. */
    readonly scheme: Scheme;
    /** The member that is getting its new URL. The name stays here until all members were seen healthy after the change. */
    readonly current: string | null;
    /** When all members were first seen healthy again. */
    readonly seenAt: string | null;
  };
  RotateAuthority: {
    readonly step: RotationPhase;
  };
  Restore: {
    readonly source: DataSource;
    /** True if an existing cluster goes back to the snapshot, and false if a new cluster begins with the snapshot. */
    readonly inPlace: boolean;
    /** Identifies this restore. The nonce is also part of the names of directories on the volume. */
    readonly nonce: string;
    /** Number of pods afterwards. */
    readonly size: number;
    /** Claims of all members but the first. The administrator has acknowledged their loss, or a seed sets their data aside. */
    readonly claimUids: readonly string[];
    /** As in a recovery. */
    readonly covered?: Readonly<Record<string, CoveredState>>;
    /**
     * For a restore in place, where the snapshot was found. The location is stored because the objects that point to it may be
     * deleted later. Null before the snapshot is found.
     */
    readonly origin: SnapshotLocation | null;
    /** The result of the check that runs before the members stop. Null before the check ends, or if no member runs. */
    readonly verdict: RestoreCheckResult | null;
    /**
     * A restore in place has two Jobs: `Build` writes the new data next to the old data, and `Replace` exchanges the two. Absent
     * if a single Job does both, which happens in these cases:
     * - The restore creates a new cluster.
     * - An earlier release of the operator has already stopped the members, or started the Job.
     */
    readonly stage?: RestoreStage | undefined;
    /**
     * Whether the other members were a quorum without the first one when they stopped. The Jobs work on the first member's
     * volume, so if `Replace` gets stuck, the others can start again without that member.
     */
    readonly isFirstSpare?: boolean;
    /** The first member's revision when the members were told to stop. Absent if it did not answer. */
    readonly previousRevision?: number;
    /** Whether Jobs read the claim with the backups through a relay. */
    readonly isRelayed?: boolean;
    /** Whether a Job could not start with the operator's image. The restore's later Jobs then run the members' image. */
    readonly lacksOperatorImage?: boolean;
    /** Why the last search for the newest state has failed. Absent if none has, or if a later one has succeeded. */
    readonly searchFailure?: { readonly reason: WaitReason; readonly message: string } | undefined;
    /** Result of the Job; null before it has succeeded. */
    readonly restored: {
      readonly clusterId: string;
      readonly memberId: string;
      readonly revision: number;
    } | null;
  };
}

type Operations = {
  [Type in OperationType]: OperationHead & { readonly type: Type } & OperationStates[Type];
};

export type Operation<Type extends OperationType = OperationType> = Operations[Type];

export interface FinishedOperation {
  readonly id: string;
  /** `Refused` is a task that was rejected before any operation started. `MoveVolumes` is a task of several operations. */
  readonly type: OperationType | "Refused" | "MoveVolumes";
  readonly member: string | null;
  readonly task: string | null;
  readonly startedAt: string;
  readonly finishedAt: string;
  readonly outcome: "Done" | "Abandoned" | "Failed";
  readonly message: string;
  /** The claim that an abandoned removal was going to delete. Absent in the entries of 0.3.0. */
  readonly claimUid?: string | null;
}

/**
 * The record of a task that destroys data, and therefore must run only once. Velero and GitOps tools can create the same
 * QuorateTask again with another UID, and this record keeps such a copy from running.
 */
export interface TaskRecord {
  /** The UID of the only QuorateTask that may run. Null if none may run. */
  readonly uid: string | null;
  /** When that QuorateTask was created. */
  readonly at: string;
  /** Absent until the task has ended. */
  readonly phase?: "Complete" | "Failed";
}

/**
 * An extra member beyond `spec.replicas`, which exists while healthy members are replaced. Earlier releases remove the extra
 * member as in a scale-in.
 */
export interface Surge {
  readonly ordinal: number;
  readonly since: string;
  /** Whether the surge member is due to leave, or has left. */
  readonly isOver: boolean;
  /**
   * The ID of a member that must be replaced a second time, because the surge member had taken its zone or node. Null if there is
   * none. For example:
   *
   * 1. The members 0, 1, and 2 are in the zones A, B, and C. The surge member joins in A.
   * 2. Member 0 is replaced. Since A is taken, its new pod and volume land in B.
   * 3. The surge member leaves. B now has two members and A has none, so member 0 is replaced again to move it to A.
   */
  readonly displaced: string | null;
  /** Set if the member has joined for a move to other volumes: the StorageClass that the members are leaving. */
  readonly formerClass?: string;
}

/** A `moveVolumes` task that has begun. Earlier releases let the task fail, and remove its surge member. */
export interface VolumeMove {
  /** UID of the QuorateTask. */
  readonly task: string;
  readonly startedAt: string;
  /** The crowding that the move must not exceed. Absent if 0.3.0 began the move. */
  readonly crowding?: Crowding;
}

/** The most members in one zone, and on one node. */
export interface Crowding {
  readonly zones: number;
  readonly hosts: number;
}

/** A move that has stopped halfway because it crowded the members. */
export interface CrowdedMove {
  /** The class that the members were moving to; empty for the default class. */
  readonly storageClassName: string;
  readonly replicas: number;
  /** The crowding before that move. */
  readonly crowding: Crowding;
}

export type AbandonedReplacement = OperationStates["ReplaceMember"];

export interface Journal {
  readonly version: 1;
  /** Increases with every write. An older journal never overwrites the boot ConfigMap of a newer one. */
  readonly revision: number;
  /**
   * The namespace in which the journal was written. A journal in any other namespace is a copy. Absent in journals of
   * earlier releases.
   */
  readonly namespace?: string;
  readonly pinned: PinnedSettings;
  readonly accepted: AcceptedSpec;
  /** Null if no template is known to work yet. */
  readonly lastGood: LastGoodTemplate | null;
  /** Null if no rollout has failed, or if the template has changed since. */
  readonly failed: FailedRollout | null;
  readonly incarnation: number;
  readonly clusterId: string | null;
  /** Where the data came from. Absent if nothing is known, as in journals of earlier releases. */
  readonly lineage?: LineageStatus;
  /** Absent if `spec.bootstrap` has had no effect. */
  readonly bootstrapped?: Bootstrapped;
  /** What the search of `restoreNewest` has passed over, with the digest of that `spec.bootstrap`. Absent if nothing. */
  readonly skippedBySearch?:
    | { readonly digest: string; readonly messages: readonly string[] }
    | undefined;
  /** Number of pods that the StatefulSet is scaled to. */
  readonly size: number;
  /** Absent if no surge is in progress. */
  readonly surge?: Surge | undefined;
  /** Absent if no move to other volumes is in progress. */
  readonly volumeMove?: VolumeMove | undefined;
  /** Number of pods before hibernation; null if the cluster does not hibernate. */
  readonly wakeSize: number | null;
  /** Boot files by member. The boot ConfigMap is rendered from them. */
  readonly boot: Readonly<Record<string, BootFile>>;
  readonly operation: Operation | null;
  /** Replacements that may have removed their member and left its claim. Absent if there are none. */
  readonly abandonedReplacements?: readonly AbandonedReplacement[] | undefined;
  /** What is known against claims, by their UIDs. Absent if nothing is. */
  readonly doubts?: Readonly<Record<string, Doubt>> | undefined;
  /** Absent before the members are first compared. */
  readonly comparison?: Comparison | undefined;
  /** Set while a comparison is needed at once. */
  readonly comparisonRequestedAt?: string | undefined;
  /** The IDs of the reports of backups and the archive (`differences.ts`) for which a comparison was requested. */
  readonly handledDifferences?: readonly string[];
  /** Number of operations so far. */
  readonly counter: number;
  /** For each member, how often its unready pod was recreated, and when that last happened. */
  readonly recreates: Readonly<Record<string, { readonly count: number; readonly since: string }>>;
  /** The `UID/resourceVersion` of the Secret from which root's password was last set. Null if the password was never set. */
  readonly rootPassword: string | null;
  /** Whether the operator waits for authentication, or keeps it on (`plan/security/authentication.ts`). */
  readonly authentication?: "Awaited" | "Enforced" | undefined;
  /** The version to which a QuorateTask has allowed a downgrade. Null if no downgrade is allowed. */
  readonly downgradeTo: string | null;
  /**
   * For each member, the former versions of the template that may still be the last to have written the member's disk. "Left"
   * means left behind, so the pinned minor version is not listed. Absent if there are no such versions.
   *
   * This keeps a new spec from skipping a minor version. After an upgrade from 0.5.0 to 0.6.0, for example, each member has 0.5.0
   * here until it runs 0.6, and 0.7.0 is not accepted until then. Rollbacks rely on `lastGood.upgradedDisks` instead.
   */
  readonly versionsLeft?: Readonly<Record<string, readonly string[]>>;
  /** The last handled value of the annotation `quorate.io/rotate-authority`; null if there was none. */
  readonly rotated: string | null;
  /** Roughly the highest revision that a member's store has had. Absent while it is low (`plan/restore/reached-revision.ts`). */
  readonly reachedRevision?: number;
  /** Absent if no data is set aside. */
  readonly setAside?: SetAsideRecord | undefined;
  /**
   * Why the last seed has failed, if the same attempt would fail again. `digest` identifies the conditions of that attempt.
   * Absent after any other result.
   */
  readonly refusedSeed?:
    | {
        readonly reason: WaitReason;
        readonly message: string;
        readonly digest: string;
        readonly at: string;
      }
    | undefined;
  /** The last compaction for the alarm NOSPACE. Absent if there was none. */
  readonly compacted?: RevisionSample;
  /** The oldest is first. Absent unless the spec has had a periodic retention of its own (`plan/repair/kept-history.ts`). */
  readonly revisionSamples?: readonly RevisionSample[];
  /**
   * The UIDs of the claims that were larger than the size in the spec when that size was lowered, or when the journal was
   * created. Any other large claim was enlarged on purpose, for example by an autoresizer. Absent in a journal of 0.3.0.
   */
  readonly oversizedClaims?: readonly string[] | undefined;
  /** Absent once a later move is complete. */
  readonly crowdedMove?: CrowdedMove | undefined;
  /** The records of tasks that destroy data, keyed by the task's name and a digest of its action. Absent if there are none. */
  readonly tasks?: Readonly<Record<string, TaskRecord>>;
  /** The last 20 finished operations, with the newest at the end. */
  readonly history: readonly FinishedOperation[];
}

const HISTORY_MAX = 20;

/** What the pod template is rendered from now. */
export function templateSource(journal: Journal): TemplateSource {
  const { accepted, pinned, lastGood, failed } = journal;
  return failed !== null && lastGood !== null
    ? rollbackSource(journal, lastGood)
    : { spec: accepted.spec, pinned };
}

/**
 * Returns the last good template with the current TLS settings. While the cluster moves to TLS or away from it, only the current
 * settings are safe for a member that restarts.
 */
export function rollbackSource(
  { accepted, pinned }: Pick<Journal, "accepted" | "pinned">,
  lastGood: LastGoodTemplate,
): TemplateSource {
  const { transport } = pinned;
  if (lastGood.pinned.transport === transport) return lastGood;
  const { tls } = accepted.spec;
  const spec = tls === undefined ? lastGood.spec : { ...lastGood.spec, tls };
  return { spec, pinned: { ...lastGood.pinned, transport } };
}

/** The journal with these changes and the next revision. */
export function revised(journal: Journal, changes: Partial<Journal>): Journal {
  return { ...journal, ...changes, version: 1, revision: journal.revision + 1 };
}

/** Returns the changes to the journal that move the current operation into the history. */
export function finished(
  journal: Journal,
  outcome: FinishedOperation["outcome"],
  message: string,
  now: number,
): Partial<Journal> {
  const { operation } = journal;
  if (operation === null) return {};
  const entry: FinishedOperation = {
    id: operation.id,
    type: operation.type,
    member: "member" in operation ? operation.member : null,
    task: operation.task,
    startedAt: operation.startedAt,
    finishedAt: new Date(now).toISOString(),
    outcome,
    message,
    ...(operation.type === "RemoveMember" && outcome === "Abandoned"
      ? { claimUid: operation.claimUid }
      : {}),
  };
  return { operation: null, history: appendHistory(journal, entry) };
}

/** Returns the history with the entry appended, and without the oldest entries beyond `HISTORY_MAX`. */
export function appendHistory(
  { history }: Journal,
  entry: FinishedOperation,
): readonly FinishedOperation[] {
  return [...history, entry].slice(-HISTORY_MAX);
}

/** Returns the boot files with this member's file replaced. If `file` is null, the member's file is removed. */
export function withBootFile(
  journal: Journal,
  member: string,
  file: BootFile | null,
): Readonly<Record<string, BootFile>> {
  const others = Object.entries(journal.boot).filter(([name]) => name !== member);
  return Object.fromEntries(file === null ? others : [...others, [member, file]]);
}

/**
 * Whether a restore in place has not stopped the members yet. The snapshot must be verified before they stop. The restore stops
 * them by setting the journal's `size` to 0. When it raises `size` again to start them, `restored` is already set.
 */
export function isBeforeStop(
  { size }: Pick<Journal, "size">,
  { inPlace, restored }: Operation<"Restore">,
): boolean {
  return inPlace && restored === null && size > 0;
}

/** Returns the source as the spec has asked for it, without the result of a search. */
export function askedSource(source: DataSource): DataSource {
  return source.newest === undefined ? source : { newest: source.newest };
}

/** Whether the restore of a new cluster has yet to find the newest state. */
export function isSearching({ source }: Operation<"Restore">): boolean {
  return source.newest !== undefined && Object.keys(source).length === 1;
}

/**
 * Whether an abandoned restore may have replaced this member's data. The operator then gives the member's fence a higher
 * incarnation than the cluster has, which it does in no other case.
 */
export function isDiskInDoubt({ boot, incarnation }: Journal, member: string): boolean {
  return (boot[member]?.fence?.incarnation ?? 0) > incarnation;
}
