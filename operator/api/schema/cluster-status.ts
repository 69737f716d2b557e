/** The status of QuorateCluster. The operator does not base decisions on it and can always rebuild it. */
import type { BootPhase } from "../../../src/api/boot.ts";
import { CLUSTER_CONDITIONS } from "../reasons.ts";
import { boolean, choice, int32, int64, list, object, quantity, string, time } from "./node.ts";
import type { ObjectNode } from "./node.ts";
import { ARCHIVE_STATUS } from "./archive.ts";
import { ACCESS_MODES } from "./cluster-server.ts";
import { FOLLOW_STATUS } from "./follow.ts";
import { conditions, observedGeneration } from "./shared.ts";

const HEX = { maxLength: 16 } as const;
const TEXT = { maxLength: 32768 } as const;
const WORD = { maxLength: 253 } as const;
export const ORPHANED_USERS_MAX = 4096;

const CONDITION_NAMES = Object.entries(CLUSTER_CONDITIONS).map(([type, row]) =>
  "onlyWith" in row ? `${type} with ${row.onlyWith}` : type,
);

/** The phases that members report. This is a record so that the compiler notices a missing phase. */
const REPORTED: Readonly<Record<BootPhase, true>> = {
  AwaitingTicket: true,
  Fenced: true,
  Starting: true,
  Running: true,
};

const operation: ObjectNode = object("OperationStatus", "The operation that is in progress.", {
  id: string("ID of the operation, which consists of the generation of the spec and a counter.", {
    ...WORD,
    required: true,
  }),
  type: string("Type of the operation, such as AddMember, Roll, or Restore.", {
    ...WORD,
    required: true,
  }),
  member: string("Pod of the member that the operation changes.", WORD),
  step: string("Current step.", { ...WORD, required: true }),
  message: string("What the operation is waiting for.", TEXT),
  attempts: int32("How many times the current step has been tried.", {
    required: true,
    minimum: 0,
  }),
  startedAt: time("When the operation started.", { required: true }),
  deadline: time(
    "If the current step has not finished by this time, the Stalled condition becomes True.",
  ),
});

const member: ObjectNode = object("MemberStatus", "A pod and its member.", {
  name: string("Name of the pod and of the member.", { ...WORD, required: true }),
  id: string("ID of the member, in hexadecimal. Not set until the member has joined.", HEX),
  role: choice(
    "Role of the member. None means that the pod is not in the cluster's member list.",
    ["Voter", "Learner", "None"],
    { required: true },
  ),
  phase: choice(
    "Phase of the member. A Pending member has not started. An AwaitingTicket member has an empty volume, and is waiting for permission to join. A Starting member is loading its data. A Running member is part of the cluster. A Fenced member has data that no longer belongs to the cluster. An Unreachable member does not respond. A Terminating member is being deleted.",
    ["Pending", ...Object.keys(REPORTED), "Unreachable", "Terminating"],
    { required: true },
  ),
  ready: boolean("Whether the member's pod is ready.", { required: true }),
  reason: string("Why the pod is not ready.", TEXT),
  leader: boolean("Whether the member is the leader.", { required: true }),
  version: string("Version that the member runs.", WORD),
  commit: string(
    "Git commit of the member's build. Members of version 0.1.0 do not report a commit.",
    WORD,
  ),
  node: string("The node that the member runs on.", WORD),
  zone: string("The zone of the member's node.", WORD),
  pvcUID: string("UID of the member's PersistentVolumeClaim.", WORD),
  dbSize: quantity("Size of the member's database."),
  raftIndex: int64(
    "Index of the member's last log entry. Set only while the cluster has no quorum. The member with the highest raftTerm, and then the highest raftIndex, has the newest data.",
    { minimum: 0 },
  ),
  raftTerm: int64("Term of the member's last log entry.", { minimum: 0 }),
  recreates: int32("How many times the member's pod has been recreated since it was last ready.", {
    required: true,
    minimum: 0,
  }),
});

export const CLUSTER_STATUS: ObjectNode = object(
  "QuorateClusterStatus",
  "The observed state of the cluster.",
  {
    observedGeneration: observedGeneration(),
    operatorLease: string(
      "Namespace and name of the Lease of the operator that wrote this status. If it has expired, the status may be out of date.",
      { maxLength: 512 },
    ),
    clusterID: string("ID of the cluster, in hexadecimal.", HEX),
    incarnation: int32(
      "A counter that starts at 1, and increases each time the cluster is recovered or restored.",
      {
        minimum: 0,
      },
    ),
    replicas: int32("Number of pods.", { minimum: 0 }),
    readyReplicas: int32("Number of ready pods.", { minimum: 0 }),
    readyMembers: string(
      'The number of ready pods and the desired number, such as "2/3". Shown by kubectl get.',
      WORD,
    ),
    updatedReplicas: int32("Number of pods that match the spec.", { minimum: 0 }),
    selector: string("Label selector of the pods, for the scale subresource.", { maxLength: 512 }),
    version: string("Lowest version of a running member.", WORD),
    commit: string(
      "Git commit of the build that the members run. Not set while members run different builds.",
      WORD,
    ),
    storeFormat: int32(
      "Highest store format among the members. Set only if every member reports its format.",
    ),
    targetVersion: string("Desired version of the members.", WORD),
    image: string("Desired image of the members.", { maxLength: 1024 }),
    layoutRevision: string("Desired layout of the pods.", WORD),
    leader: string("Name of the leader.", WORD),
    endpoint: string(
      "URL that clients connect to. During a migration to or from TLS, the TLSReady condition says what clients must do.",
      { maxLength: 512 },
    ),
    endpoints: list(
      "Client URL of each voting member. A client that has them all leaves a failed member sooner than one that uses the Service. The list is empty if the members' certificates are not valid for these names.",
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
      "Members whose volumes have a different StorageClass or a larger size than spec.storage specifies, or are too small and cannot grow. A moveVolumes QuorateTask replaces these volumes.",
      string("Name of a member.", WORD),
      { maxItems: 16, keys: [] },
    ),
    accessMode: choice("Access mode of the members' volumes.", ACCESS_MODES),
    alarms: list(
      "The alarms that are active.",
      string("The type of the alarm, NOSPACE or CORRUPT, and the member that raised it.", WORD),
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
      revision: int64("Revision of the backup.", { minimum: 0 }),
    }),
    orphanedUsers: list(
      "Users that the operator created and that no longer have a QuorateUser, such as retained users. These users can still log in.",
      string("Name of a user.", WORD),
      { maxItems: ORPHANED_USERS_MAX, keys: [] },
    ),
    archive: ARCHIVE_STATUS,
    follow: FOLLOW_STATUS,
    conditions: conditions(`${new Intl.ListFormat("en").format(CONDITION_NAMES)}.`),
  },
);
