/** Declares the status of a QuorateCluster. The operator does not base decisions on the status, and can always rebuild it. */
import type { BootPhase } from "../../../src/api/boot.ts";
import { CLUSTER_CONDITIONS } from "../reasons.ts";
import { boolean, choice, int32, int64, list, object, quantity, string, time } from "./node.ts";
import type { ObjectNode } from "./node.ts";
import { ARCHIVE_STATUS } from "./archive.ts";
import { LINEAGE_STATUS } from "./bootstrap.ts";
import { ACCESS_MODES } from "./cluster-server.ts";
import { FOLLOW_STATUS } from "./follow.ts";
import { conditions, observedGeneration } from "./shared.ts";

// Length limits for strings: a 64-bit ID in hexadecimal, a message, and a name or another short value.
const HEX = { maxLength: 16 } as const;
const TEXT = { maxLength: 32768 } as const;
const WORD = { maxLength: 253 } as const;
export const ORPHANED_USERS_MAX = 4096;
export const SET_ASIDE_MAX = 100;

const CONDITION_NAMES = Object.entries(CLUSTER_CONDITIONS).map(([type, row]) =>
  "onlyWith" in row ? `${type} (only with ${row.onlyWith})` : type,
);

/** The phases that members report. This is a record so that the compiler notices a missing phase. */
const REPORTED_PHASES: Readonly<Record<BootPhase, true>> = {
  AwaitingTicket: true,
  Fenced: true,
  Starting: true,
  Running: true,
};

const setAside: ObjectNode = object("SetAsideStatus", "A data directory that was set aside.", {
  id: string("Identifies the data in a restore.", { ...WORD, required: true }),
  cause: choice(
    "What replaced the data. Data from before a Seed may have writes that the followed cluster has lost, so the operator keeps its volume. Data from before a Restore is deleted only when a broken member is replaced.",
    ["Seed", "Restore"],
    { required: true },
  ),
  member: string("The member whose volume has the data.", { ...WORD, required: true }),
  path: string("The directory in that member's pod.", { ...TEXT, required: true }),
  size: quantity("Size of the directory.", { required: true }),
  time: time("When the data was set aside. Not set if that is unknown."),
  revision: int64(
    "The revision that the member had just before it stopped. Not set if that is unknown.",
    { minimum: 0 },
  ),
  restoreCommand: string(
    "Replaces the cluster's data with this data. The cluster then follows no other one, and accepts writes.",
    { ...TEXT, required: true },
  ),
  deleteCommand: string("Deletes this data.", { ...TEXT, required: true }),
});

const operation: ObjectNode = object(
  "OperationStatus",
  "The multi-step change that the operator is making to the cluster, such as a rollout or a restore. Not set if there is none.",
  {
    id: string("ID of the operation, which consists of the generation of the spec and a counter.", {
      ...WORD,
      required: true,
    }),
    type: string(
      "Type of the operation, such as AddMember, Restore, or Roll, which is a rolling update of the pods.",
      {
        ...WORD,
        required: true,
      },
    ),
    member: string("Name of the member that the operation changes.", WORD),
    step: string(
      "Name of the operation's current step. While the operation waits, this is the reason for the wait.",
      { ...WORD, required: true },
    ),
    message: string("What the operation is waiting for.", TEXT),
    attempts: int32("How many times the operation's current step has been retried.", {
      required: true,
      minimum: 0,
    }),
    startedAt: time("When the operation started.", { required: true }),
    deadline: time(
      "If the current step has not finished by this time, the Stalled condition becomes True.",
    ),
  },
);

const member: ObjectNode = object("MemberStatus", "A pod and its member.", {
  name: string("Name of the pod and of the member.", { ...WORD, required: true }),
  id: string("ID of the member, in hexadecimal. Not set until the member has joined.", HEX),
  role: choice(
    "Raft role of the member. A Voter counts toward the quorum. A Learner receives data but does not vote. None means that the pod is not in the cluster's member list.",
    ["Voter", "Learner", "None"],
    { required: true },
  ),
  phase: choice(
    "Phase of the member. Pending: it has not started. AwaitingTicket: its volume is empty, and it waits for the operator's permission to join. Starting: it is loading its data. Running: it is part of the cluster. Fenced: it serves nothing, because its data no longer belongs to the cluster or because of kubectl quorate fence. Unreachable: it does not respond. Terminating: its pod is being deleted.",
    ["Pending", ...Object.keys(REPORTED_PHASES), "Unreachable", "Terminating"],
    { required: true },
  ),
  ready: boolean("Whether the member's pod is ready.", { required: true }),
  reason: string("Why the pod is not ready.", TEXT),
  leader: boolean("Whether the member is the leader.", { required: true }),
  outvoted: boolean(
    "True if the member's data differs from that of the majority, so that the operator has fenced it.",
  ),
  version: string("Version of Quorate that the member runs.", WORD),
  commit: string("Git commit of the member's build.", WORD),
  node: string("The node that the member runs on.", WORD),
  zone: string("The zone of the member's node.", WORD),
  pvcUID: string("UID of the member's PersistentVolumeClaim.", WORD),
  dbSize: quantity("Size of the member's database."),
  raftIndex: int64(
    "Index of the member's last Raft log entry. Set only while the cluster has no quorum. The member with the highest raftTerm, and then the highest raftIndex, has the newest data. Leave out a member that is outvoted.",
    { minimum: 0 },
  ),
  raftTerm: int64(
    "Term of the member's last Raft log entry. Set only while the cluster has no quorum.",
    { minimum: 0 },
  ),
  recreates: int32(
    "How many times the operator has recreated the member's pod to repair it. Returns to 0 after the member has recovered.",
    {
      required: true,
      minimum: 0,
    },
  ),
});

export const CLUSTER_STATUS: ObjectNode = object(
  "QuorateClusterStatus",
  "The observed state of the cluster.",
  {
    observedGeneration: observedGeneration(),
    operatorLease: string(
      "Namespace and name of the leader election Lease of the operator that wrote this status. If that Lease has expired, the operator is not running, and the status may be out of date.",
      { maxLength: 512 },
    ),
    clusterID: string("ID of the cluster, in hexadecimal.", HEX),
    incarnation: int32(
      "A counter that starts at 1, and increases each time the cluster is restored from a backup or recovered from the data of one member.",
      {
        minimum: 0,
      },
    ),
    replicas: int32("Number of member pods.", { minimum: 0 }),
    readyReplicas: int32("Number of member pods that are ready.", { minimum: 0 }),
    readyMembers: string(
      'The number of ready pods and the desired number, such as "2/3". Shown by kubectl get.',
      WORD,
    ),
    updatedReplicas: int32("Number of member pods that run with the latest spec.", { minimum: 0 }),
    selector: string("Label selector of the pods, for the scale subresource.", { maxLength: 512 }),
    version: string("Lowest version of Quorate among the running members.", WORD),
    commit: string(
      "Git commit of the build that the members run. Not set while members run different builds.",
      WORD,
    ),
    storeFormat: int32(
      "Highest version of the on-disk database format among the members. It is 2, unless all members are of release 0.5 and have kept format 1. Set only if every member reports its format.",
    ),
    targetVersion: string(
      "Version of Quorate that the members should run. Differs from version during an upgrade.",
      WORD,
    ),
    image: string("Container image that the members should run.", { maxLength: 1024 }),
    layoutRevision: string(
      "Version of the pod template that the operator generates for the members, such as v2. See spec.layoutRevision.",
      WORD,
    ),
    leader: string("Name of the member that is the Raft leader.", WORD),
    endpoint: string(
      "URL that clients connect to. During a migration to or from TLS, the TLSReady condition says what clients must do.",
      { maxLength: 512 },
    ),
    endpoints: list(
      "Client URL of each voting member. A client that uses these URLs fails over to another member sooner than a client that uses the Service. The list is empty if the members' certificates are not valid for these host names.",
      string("URL of one member.", { maxLength: 512 }),
      { maxItems: 32, keys: [] },
    ),
    dbSize: quantity(
      "Size of the largest database among the members, rounded up to two significant digits.",
    ),
    dbQuota: quantity("Database size above which the cluster rejects writes."),
    volumeSize: quantity(
      "Size of the smallest volume among the members. If volumes have failed to grow, you can set storage.size back to this value.",
    ),
    outdatedVolumes: list(
      "Members that need a new volume to match spec.storage. A volume cannot change its StorageClass or shrink, and some volumes cannot grow. To replace these volumes, create a QuorateTask with moveVolumes.",
      string("Name of a member.", WORD),
      { maxItems: 16, keys: [] },
    ),
    accessMode: choice(
      "Access mode of the members' volumes: ReadWriteOncePod or ReadWriteOnce.",
      ACCESS_MODES,
    ),
    alarms: list(
      "The etcd alarms that are active.",
      string(
        "The type of the alarm, NOSPACE or CORRUPT, followed by the hexadecimal ID of the member that it is for.",
        WORD,
      ),
      {
        maxItems: 32,
        keys: [],
      },
    ),
    operation,
    members: list("The members, in the order of their pods' numbers.", member, {
      maxItems: 16,
      keys: ["name"],
    }),
    backup: object("BackupSummary", "The newest complete backup of this cluster.", {
      name: string("Name of the QuorateBackup.", WORD),
      lastSuccess: time("When the backup completed."),
      revision: int64("The etcd revision of the backup.", { minimum: 0 }),
    }),
    comparison: object(
      "ComparisonStatus",
      "The operator's comparison of the members' data. Not set before the first comparison.",
      {
        lastTime: time(
          "When the members were last compared. A restore or a recovery discards earlier comparisons.",
        ),
        membersDiffer: boolean(
          "True if the members have different data, or a member is fenced because its data differs. The Stalled condition says what to do.",
          { required: true },
        ),
      },
    ),
    orphanedUsers: list(
      "The etcd users that the operator created and that no longer have a QuorateUser, for example because its deletionPolicy was Retain. These users can still log in.",
      string("Name of an etcd user.", WORD),
      { maxItems: ORPHANED_USERS_MAX, keys: [] },
    ),
    setAside: list(
      "The previous data that restores and new seeds have set aside on the first member's volume. The operator never deletes it to make room.",
      setAside,
      { maxItems: SET_ASIDE_MAX, keys: ["id"] },
    ),
    lineage: LINEAGE_STATUS,
    archive: ARCHIVE_STATUS,
    follow: FOLLOW_STATUS,
    conditions: conditions(
      `Conditions of the cluster: ${new Intl.ListFormat("en").format(CONDITION_NAMES)}.`,
    ),
  },
);
