/** The schema of QuorateTask, from which its CRD, its types, and its reference are generated. Each `rule` is written in CEL. */
import { boolean, choice, int32, int64, list, object, string, time } from "./node.ts";
import type { BooleanNode, Node, ObjectNode, Rule } from "./node.ts";
import {
  QUORATE_VERSION,
  conditions,
  dnsLabel,
  exactlyOne,
  localReference,
  observedGeneration,
  restoreSource,
} from "./shared.ts";

/** Returns the field `acknowledgeDataLoss`, which the user must set to true. */
function acknowledgement(doc: string): BooleanNode {
  return boolean(doc, {
    required: true,
    rules: [
      {
        rule: "self",
        message:
          "acknowledgeDataLoss must be true: set it once you accept that what only the other disks or the present store hold is lost",
      },
    ],
  });
}

const ACTIONS: Readonly<Record<string, Node>> = {
  defragment: object(
    "DefragmentAction",
    "Returns unused space in the database files to the file system. Members are defragmented one at a time, and the leader is last.",
    {
      members: list(
        "Names of the pods to defragment. Defaults to all members.",
        dnsLabel("Name of a pod."),
        {
          maxItems: 7,
          minItems: 1,
          keys: [], // Makes the list a set.
        },
      ),
    },
  ),
  moveLeader: object("MoveLeaderAction", "Transfers leadership to another member.", {
    to: dnsLabel(
      "Name of the pod that becomes the leader. Defaults to a healthy follower with the longest Raft log.",
    ),
  }),
  replaceMember: object(
    "ReplaceMemberAction",
    "Removes a member and its volume, and adds a new member in its place. The other members must have a quorum.",
    { member: dnsLabel("Name of the pod whose member is replaced.", { required: true }) },
  ),
  moveVolumes: object(
    "MoveVolumesAction",
    "Moves members to new volumes, to apply another StorageClass or a smaller size from the cluster's spec.storage. The members in status.outdatedVolumes are replaced one at a time. A temporary extra member joins first, and if it cannot, the task fails without removing anything. For the defaults, set this field to {}.",
    {
      allowLessSpread: boolean(
        "Lets the move continue if it puts more members into one zone or onto one node than before. Otherwise the task fails.",
      ),
    },
  ),
  downgrade: object(
    "DowngradeAction",
    "Prepares the cluster for the previous minor version. After the task has completed, set the cluster's spec.version to that version.",
    {
      version: string(
        'The version of Quorate to downgrade to, such as "0.5.0". Must belong to the previous minor version.',
        {
          required: true,
          maxLength: 64,
          pattern: QUORATE_VERSION,
        },
      ),
    },
  ),
  recoverQuorum: object(
    "RecoverQuorumAction",
    "Recovers from the permanent loss of a majority, by continuing with the data of one member. The other members rejoin with empty volumes.",
    {
      survivor: dnsLabel(
        "Name of the pod whose data is kept. In the cluster's status.members, choose the member with the highest raftTerm, and then the highest raftIndex.",
        { required: true },
      ),
      acknowledgeDataLoss: acknowledgement(
        "Must be true, to confirm that you accept the loss of all writes that the member named in survivor does not have.",
      ),
    },
  ),
  restore: object(
    "RestoreAction",
    "Replaces the cluster's data with a snapshot. The operator verifies the snapshot before it stops the members and erases their volumes.",
    {
      from: restoreSource("The backup to restore.", {
        required: true,
      }),
      acknowledgeDataLoss: acknowledgement(
        "Must be true, to confirm that you accept the loss of all writes made after the restored snapshot or point in time.",
      ),
    },
    {
      rules: [
        {
          rule: "!has(self.from.volumeSnapshot)",
          message:
            "restore.from.volumeSnapshot is for a new cluster: create one with it in spec.bootstrap, or restore from a file",
          fieldPath: ".from.volumeSnapshot",
        },
      ],
    },
  ),
};

const ACTION_NAMES = Object.keys(ACTIONS).join(", ");

/** Returns a rule that rejects the pods of another cluster. The name of a pod begins with the name of its cluster. */
function ofThisCluster(action: string, field: string, holds: "name" | "list" = "name"): Rule {
  const path = `self.${action}.${field}`;
  // The parentheses are those of the call to `startsWith`.
  const prefixArgument = "(self.clusterRef.name + '-')";
  const hasPrefix =
    holds === "list"
      ? `${path}.all(pod, pod.startsWith${prefixArgument})`
      : `${path}.startsWith${prefixArgument}`;
  return {
    rule: `!has(self.${action}) || !has(${path}) || ${hasPrefix}`,
    message: `${action}.${field} must name pods of the cluster in clusterRef, such as kv-0 for the cluster kv: correct one of the two`,
    fieldPath: `.${action}.${field}`,
  };
}

export const TASK_SPEC: ObjectNode = object(
  "QuorateTaskSpec",
  `The task to run. Set exactly one of these actions: ${ACTION_NAMES}. Cannot be updated.`,
  {
    clusterRef: localReference("The QuorateCluster to act on.", { required: true }),
    ttlSecondsAfterFinished: int32(
      "How many seconds after the task has completed or failed the operator deletes this object.",
      {
        value: 3600,
        minimum: 0,
        maximum: 31536000,
      },
    ),
    ...ACTIONS,
  },
  {
    required: true,
    rules: [
      {
        rule: exactlyOne(Object.keys(ACTIONS)),
        message: `exactly one action must be set: keep one of ${ACTION_NAMES}, and create another task for each of the others`,
      },
      {
        rule: "self == oldSelf",
        message:
          "spec cannot be changed, since the task may have begun: create another QuorateTask",
      },
      ofThisCluster("defragment", "members", "list"),
      ofThisCluster("moveLeader", "to"),
      ofThisCluster("replaceMember", "member"),
      ofThisCluster("recoverQuorum", "survivor"),
    ],
  },
);

export const TASK_STATUS: ObjectNode = object("QuorateTaskStatus", "The state of the task.", {
  observedGeneration: observedGeneration(),
  phase: choice(
    "Phase of the task: Pending, Running, Complete, or Failed. A Pending task has not started, for example because another operation on the cluster is in progress.",
    ["Pending", "Running", "Complete", "Failed"],
  ),
  message: string("What the task is waiting for, or why it failed.", { maxLength: 32768 }),
  operationID: string("ID of the task's operation, as shown in the cluster's status.operation.", {
    maxLength: 253,
  }),
  startedAt: time("When the task started."),
  completedAt: time("When the task completed or failed."),
  revision: int64("The cluster's etcd revision when the task ended.", { minimum: 0 }),
  conditions: conditions("Conditions of the task: Complete, Failed, Reconciling, and Stalled."),
});
