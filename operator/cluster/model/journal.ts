/**
 * The operator's memory of one cluster: a JSON document in a ConfigMap, written with a precondition on its resourceVersion, and
 * before the action that it announces. An operation says what was intended. Whether it was done is read from the cluster.
 * Property names, operation types and step names are stored, and operators of other versions read them. To rename a property,
 * keep its stored name in `stored-journal.ts`.
 */
import type { BootFile } from "../../../src/api/boot.ts";
import type { DefaultedClusterSpec, RestoreSource } from "../../api/gen/types.ts";
import type { OperationType } from "../../api/operations.ts";
import type { RestoreStage, SnapshotLocation } from "./backup-port.ts";
import type { FollowedCluster } from "./followed.ts";
import type { Scheme, Transport } from "./transport.ts";

/** Settings that a newer operator does not change: they follow the spec, not the operator's defaults. */
export interface PinnedSettings {
  /** The image's tag: a version, or one of its builds. */
  readonly version: string;
  /** The image without a tag. Used if the spec names none. */
  readonly repository: string;
  readonly layoutRevision: string;
  readonly clusterDomain: string;
  /** What the members' template says: a member that restarts serves like this. */
  readonly transport: Transport;
  /** The quota of the databases while the volumes have no room for the one that the spec asks for; absent: that one. */
  readonly quotaBytes?: number;
  /** Kubernetes assigns the user and group ids of pods, as OpenShift does. Absent: they are those of the image. */
  readonly assignsIds?: true;
  /** The cluster that `spec.follow` names, as it was last found; absent: none. */
  readonly follow?: FollowedCluster;
}

/** The accepted spec. */
export interface AcceptedSpec {
  readonly generation: number;
  readonly spec: DefaultedClusterSpec;
  /** Which part is not followed, and why; null if all of it is. */
  readonly refusal: string | null;
}

/** What the pod template is rendered from. */
export interface TemplateSource {
  readonly spec: DefaultedClusterSpec;
  readonly pinned: PinnedSettings;
}

/** The last template in which a majority was healthy. A failed rollout goes back to it. */
export interface LastGoodTemplate extends TemplateSource {
  /** The StatefulSet's revision of this template, which its pods have as a label. */
  readonly revision: string;
  /** Members with a disk on which a newer minor version may have written since, so that this version may not read it. */
  readonly upgradedDisks: readonly string[];
}

/** A failed rollout. Until the spec asks for another template, pods use the last good one. */
export interface FailedRollout {
  /** The StatefulSet's revision of the template that failed. */
  readonly revision: string;
  /** Digest of that template. A new spec that results in the same template is not tried again. */
  readonly template: string;
  /** The pod that failed; null if it could not be created. */
  readonly podUid: string | null;
  readonly message: string;
  /** Value of the annotation `quorate.io/retry-roll` at that time. Another value starts the rollout again. */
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
  /** UID of the QuorateTask that asked for it; null if the operator started it itself. */
  readonly task: string | null;
}

/** Why a member is replaced. All but the last two mean that its data are lost. */
export type MemberReplacement =
  /** It is in the member list and its disk is empty. */
  | "DiskEmpty"
  /** Its disk belongs to a member that was removed, or an abandoned restore may have changed it. */
  | "DiskOfAnother"
  /** Its claim is being deleted. */
  | "ClaimDeleted"
  /** The node of its local volume does not exist any more. */
  | "NodeGone"
  /** It reports damaged data. */
  | "DiskCorrupt"
  /** Its history differs from that of the majority. */
  | "Diverged"
  /** Its process still fails in new pods. */
  | "KeepsFailing"
  /** A QuorateTask asked for it, or a surge member had its place. */
  | "Asked";

export type RotationPhase = "TrustBoth" | "SignWithNew" | "TrustNewAlone";

/** `refusal`: why the snapshot cannot be restored; null if it can. */
export interface RestoreCheckResult {
  readonly refusal: string | null;
}

/** Where the data of a restore come from: what the user names, or the cluster that this one follows. */
export interface DataSource extends RestoreSource {
  /** `clusterId`: hexadecimal; null if it is not known yet. */
  readonly followed?: { readonly clusterId: string | null };
}

/** What each operation stores beside its head. */
interface OperationStates {
  Bootstrap: {
    /** UIDs of claims that existed before the cluster. Each must be known to be empty before the first member gets its ticket. */
    readonly priorClaims: readonly string[];
    /** Of the only bootstrap ticket; null before it is issued. */
    readonly nonce: string | null;
    /** The namespace from which the claims were copied; absent if they are no copies, or if that is not known. */
    readonly copyOf?: string;
  };
  AddMember: {
    readonly member: string;
    /** The member id in the ticket; null before it is issued. */
    readonly memberId: string | null;
    readonly nonce: string | null;
    /** Why the join is being undone: the learner and its disk are removed. Null if it is not. */
    readonly abandoned: string | null;
  };
  RemoveMember: {
    readonly member: string;
    /** The claim to delete afterwards; null if the retention policy keeps it. */
    readonly claimUid: string | null;
  };
  ReplaceMember: {
    readonly member: string;
    readonly reason: MemberReplacement;
    /** The member to remove; null if there was none at this peer URL. A member with another id there is its successor. */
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
    /** When its member was first seen healthy again. */
    readonly seenAt: string | null;
    /** Pods of this revision differ from the new one only in CPU and memory, and change without a restart. Absent: none do. */
    readonly resizeFrom?: string;
  };
  GrowVolumes: {
    /** The StatefulSet to delete without its pods. It is created again with a larger claim template. */
    readonly statefulSetUid: string;
  };
  Hibernate: object;
  Wake: object;
  RepairSpace: {
    readonly defragmented: readonly string[];
  };
  RepairCorruption: {
    /** The members are compared at this revision; null before it is chosen. */
    readonly revision: number | null;
    /** The divergent member's id, kept while alarms that name other members are cleared. Null or absent if there is none. */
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
  };
  MovePeers: {
    /** Scheme of the new peer URLs. */
    readonly scheme: Scheme;
    /** The member that gets its new URL, until all members were seen healthy with it. */
    readonly current: string | null;
    /** When all members were first seen healthy again. */
    readonly seenAt: string | null;
  };
  RotateAuthority: {
    readonly step: RotationPhase;
  };
  Restore: {
    readonly source: DataSource;
    /** Whether a running cluster goes back to the snapshot, and not a new one begins with it. */
    readonly inPlace: boolean;
    /** Identifies this restore, also in names on the volume. */
    readonly nonce: string;
    /** Number of pods afterwards. */
    readonly size: number;
    /** Claims of all members but the first. The administrator has acknowledged their loss. */
    readonly claimUids: readonly string[];
    /** In place: where the snapshot was found. The objects that led there may be deleted later. Null before it is found. */
    readonly origin: SnapshotLocation | null;
    /** Result of the check that runs before the members stop; null before it ends, or if no member runs. */
    readonly verdict: RestoreCheckResult | null;
    /** Absent if one Job does both: in a new cluster, or if an earlier release has stopped the members or runs the Job. */
    readonly stage?: RestoreStage | undefined;
    /** Whether the other members were a quorum without the first one when they stopped. */
    readonly isFirstSpare?: boolean;
    /** Whether Jobs read the claim with the backups through a relay. */
    readonly isRelayed?: boolean;
    /** Whether a Job could not start with the operator's image. */
    readonly lacksOperatorImage?: boolean;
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
}

/** A task that destroys data, and must not run again. */
export interface TaskRecord {
  /** UID of the only object that may run; null if none may. */
  readonly uid: string | null;
  /** When that object was created. */
  readonly at: string;
  /** Absent before it has ended. */
  readonly phase?: "Complete" | "Failed";
}

/** A member beyond `spec.replicas` while healthy ones are replaced. Earlier releases remove it as in a scale-in. */
export interface Surge {
  readonly ordinal: number;
  readonly since: string;
  /** Whether it is to leave, or has left. */
  readonly isOver: boolean;
  /** ID of the member that is replaced once more afterwards, to take the place that becomes free; null if none is. */
  readonly displaced: string | null;
  /** Set if the member has joined for a move to other volumes: the StorageClass that the members are leaving. */
  readonly formerClass?: string;
}

/** A task `moveVolumes` that has begun. Earlier releases let the task fail, and remove its surge member. */
export interface VolumeMove {
  /** UID of the QuorateTask. */
  readonly task: string;
  readonly startedAt: string;
}

export type AbandonedReplacement = OperationStates["ReplaceMember"];

export interface Journal {
  readonly version: 1;
  /** Increases with every write. An older journal never overwrites the boot ConfigMap of a newer one. */
  readonly revision: number;
  /** Where it was written. Found elsewhere, it is a copy. Absent in journals of earlier releases. */
  readonly namespace?: string;
  readonly pinned: PinnedSettings;
  readonly accepted: AcceptedSpec;
  /** Null if no template is known to work yet. */
  readonly lastGood: LastGoodTemplate | null;
  /** Null if no rollout has failed, or if the spec has changed since. */
  readonly failed: FailedRollout | null;
  readonly incarnation: number;
  readonly clusterId: string | null;
  /** Number of pods that the StatefulSet is scaled to. */
  readonly size: number;
  /** Absent if there is none. */
  readonly surge?: Surge | undefined;
  /** Absent if there is none. */
  readonly volumeMove?: VolumeMove | undefined;
  /** Number of pods before hibernation; null if the cluster does not hibernate. */
  readonly wakeSize: number | null;
  /** Boot files by member. The boot ConfigMap is rendered from them. */
  readonly boot: Readonly<Record<string, BootFile>>;
  readonly operation: Operation | null;
  /** Replacements that may have removed their member and left its claim. Absent if there are none. */
  readonly abandonedReplacements?: readonly AbandonedReplacement[] | undefined;
  /** Number of operations so far. */
  readonly counter: number;
  readonly recreates: Readonly<Record<string, { readonly count: number; readonly since: string }>>;
  /** `UID/resourceVersion` of the Secret that root's password was last set from; null if it never was. */
  readonly rootPassword: string | null;
  /** The version that a QuorateTask has allowed to go down to; null if none. */
  readonly downgradeTo: string | null;
  /** Which of the builds named 0.1.0 this image held when the cluster left it. Absent if that was not seen. */
  readonly upgradedFrom?: { readonly image: string; readonly commit: string };
  /** Older versions that may have written each member's disk last, without the pinned minor version. Absent if there are none. */
  readonly versionsLeft?: Readonly<Record<string, readonly string[]>>;
  /** The last handled value of the annotation `quorate.io/rotate-authority`; null if there was none. */
  readonly rotated: string | null;
  /** The last compaction for the alarm NOSPACE. Absent if there was none. */
  readonly compacted?: { readonly revision: number; readonly at: string };
  /** By the task's name and a digest of its action. Absent if there are none. */
  readonly tasks?: Readonly<Record<string, TaskRecord>>;
  /** The last 20, the newest at the end. */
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
 * The last good template, with the current TLS settings: while the cluster moves to TLS or away from it, they decide what is safe
 * for a member that restarts.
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

/** Moves the current operation into the history. */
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
  };
  return { operation: null, history: appendHistory(journal, entry) };
}

/** The history with another entry, without its oldest ones. */
export function appendHistory(
  { history }: Journal,
  entry: FinishedOperation,
): readonly FinishedOperation[] {
  return [...history, entry].slice(-HISTORY_MAX);
}

/** The boot files with one of them replaced; null removes it. */
export function withBootFile(
  journal: Journal,
  member: string,
  file: BootFile | null,
): Readonly<Record<string, BootFile>> {
  const rest = Object.entries(journal.boot).filter(([name]) => name !== member);
  return Object.fromEntries(file === null ? rest : [...rest, [member, file]]);
}

/** Whether members still run, so that the snapshot must be verified before they stop. */
export function isBeforeStop(
  { size }: Pick<Journal, "size">,
  { inPlace, restored }: Operation<"Restore">,
): boolean {
  return inPlace && restored === null && size > 0;
}

/** Whether an abandoned restore may have replaced this member's data. Only then is a fence ahead of the cluster. */
export function isDiskInDoubt({ boot, incarnation }: Journal, member: string): boolean {
  return (boot[member]?.fence?.incarnation ?? 0) > incarnation;
}
