/**
 * Documents the labels, annotations, and finalizers of Quorate. Their table in `docs/reference/kubernetes.md` is generated from
 * this list, and a test compares the list with the keys that the code uses.
 */

export interface KeyDoc {
  readonly name: string;
  readonly kind: "label" | "annotation" | "finalizer";
  /** The objects that have it. */
  readonly on: string;
  readonly means: string;
}

export const KEY_DOCS: readonly KeyDoc[] = [
  {
    name: "quorate.io/retry-roll",
    kind: "annotation",
    on: "QuorateCluster",
    means: "A new value starts a failed rollout again.",
  },
  {
    name: "quorate.io/rotate-authority",
    kind: "annotation",
    on: "QuorateCluster",
    means: "A new value replaces the certificate authority of the cluster.",
  },
  {
    name: "quorate.io/skip-overlap",
    kind: "annotation",
    on: "QuorateCluster",
    means: "A new value ends the current wait for clients while a CA that you supply changes.",
  },
  {
    name: "quorate.io/revoke-credentials",
    kind: "annotation",
    on: "QuorateUser, and its Secret",
    means:
      "On the QuorateUser, a new value revokes all its certificates, and replaces a generated password. The user is Ready again once the earlier credentials no longer work. The Secret has the last value that was handled.",
  },
  {
    name: "quorate.io/fenced-members",
    kind: "annotation",
    on: "QuorateCluster",
    means:
      "Members, separated by commas, that serve nothing while their pods and volumes stay. Set by kubectl quorate fence.",
  },
  {
    name: "quorate.io/dismissed-clusters",
    kind: "annotation",
    on: "QuorateCluster",
    means:
      "States of other clusters that you no longer need, as ID@TIME, separated by commas. They expire, and HistoryLeftBehind ignores them. An ID alone means the state that the archiver or a backup finds first, and no later one, and lets no backup of a schedule expire.",
  },
  {
    name: "quorate.io/released-mismatch",
    kind: "annotation",
    on: "QuorateCluster",
    means:
      "The ID of one mismatch between members, or of one comparison that cannot finish, from the status. The operator deletes volumes and adds members despite it.",
  },
  {
    name: "quorate.io/allow-repeat",
    kind: "annotation",
    on: "QuorateTask that destroys data",
    means:
      '"true" lets the task run every time that it is created from its manifest, even by a GitOps tool.',
  },
  {
    name: "quorate.io/give-up-data",
    kind: "annotation",
    on: "QuorateBackup",
    means: '"true" lets deletionPolicy: Delete apply although no newer backup has the data.',
  },
  {
    name: "quorate.io/abandon-stored-file",
    kind: "annotation",
    on: "QuorateBackup",
    means: '"true" lets the backup be deleted and leaves its stored file behind.',
  },
  {
    name: "quorate.io/cluster",
    kind: "label",
    on: "all objects of a cluster, backups of a schedule, VolumeSnapshots",
    means: "Name of the QuorateCluster.",
  },
  {
    name: "quorate.io/role",
    kind: "label",
    on: "pods of members",
    means: '"voter" or "learner".',
  },
  {
    name: "quorate.io/surge",
    kind: "label",
    on: "pod of a surge member",
    means: '"true". From layout v2 on, such a pod does not count when members are spread.',
  },
  {
    name: "quorate.io/awaits-authentication",
    kind: "label",
    on: "no object",
    means:
      "The Services for clients select it until a new or restored cluster has authentication on.",
  },
  {
    name: "quorate.io/backup",
    kind: "label",
    on: "Jobs of backups and their pods, VolumeSnapshots",
    means: "Name of the QuorateBackup.",
  },
  {
    name: "quorate.io/archive",
    kind: "label",
    on: "objects of an archive and their pods",
    means: "Name of the QuorateCluster.",
  },
  {
    name: "quorate.io/claim",
    kind: "label",
    on: "pods with a ReadWriteOnce claim for backups or an archive",
    means: "Digest of the claim's name. These pods run on the same node.",
  },
  {
    name: "quorate.io/secrets",
    kind: "annotation",
    on: "pods of an archive",
    means: "Digest of the versions of its Secrets. A change restarts the pod.",
  },
  {
    name: "quorate.io/backup-uid",
    kind: "annotation",
    on: "VolumeSnapshots of backups",
    means: "UID of the QuorateBackup.",
  },
  {
    name: "quorate.io/record",
    kind: "annotation",
    on: "QuorateBackup",
    means: "Its first UID and its result. A copy with the same name stands for the same data.",
  },
  {
    name: "quorate.io/accepted",
    kind: "annotation",
    on: "QuorateTask that destroys data",
    means: "The task that the operator has accepted. A copy with the same name does not run.",
  },
  {
    name: "quorate.io/tasks",
    kind: "annotation",
    on: "PersistentVolumeClaims of members",
    means: "The tasks that destroy data and must not run again, in case the journal is lost.",
  },
  {
    name: "quorate.io/outvoted",
    kind: "annotation",
    on: "PersistentVolumeClaims of members",
    means:
      "The majority has outvoted the data on this claim. Its member stays fenced if the journal is lost, or the claim is copied.",
  },
  {
    name: "quorate.io/copy-of",
    kind: "annotation",
    on: "PersistentVolumeClaims made from a VolumeSnapshot",
    means:
      "Name of the VolumeSnapshot. The operator removes it when the data belongs to the new cluster; until then no member starts with it.",
  },
  {
    name: "quorate.io/initial-size",
    kind: "annotation",
    on: "PersistentVolumeClaim of a move's additional member",
    means: "The size that the move tests, even if an autoresizer enlarges the claim.",
  },
  {
    name: "quorate.io/schedule",
    kind: "label",
    on: "QuorateBackup, Jobs of a schedule and their pods",
    means:
      "Name of the QuorateBackupSchedule. Its retention applies to every backup with this label.",
  },
  {
    name: "quorate.io/scheduled-at",
    kind: "annotation",
    on: "QuorateBackup",
    means: "Time of the schedule that the backup was created for.",
  },
  {
    name: "quorate.io/boot",
    kind: "annotation",
    on: "pods of members",
    means: "Digest of the member's boot file. A change makes the kubelet update the file at once.",
  },
  {
    name: "quorate.io/resizing-to",
    kind: "annotation",
    on: "pods of members",
    means: "The pod's CPU and memory are being changed to those of this revision.",
  },
  {
    name: "quorate.io/trust",
    kind: "annotation",
    on: "Secrets with certificates for the client port",
    means: "Where each supplied CA comes from, and when the waits for clients began.",
  },
  {
    name: "quorate.io/applied",
    kind: "annotation",
    on: "all objects of a cluster",
    means: "Digest of what the operator applied last.",
  },
  {
    name: "quorate.io/inherited",
    kind: "annotation",
    on: "objects with labels or annotations from the spec",
    means: "Which keys these are. The operator removes them when they are no longer in the spec.",
  },
  {
    name: "quorate.io/journal-revision",
    kind: "annotation",
    on: "ConfigMap with the boot files",
    means: "Revision of the operator's journal that the boot files come from.",
  },
  {
    name: "quorate.io/volumes",
    kind: "finalizer",
    on: "QuorateCluster",
    means:
      "Keeps the cluster until its volumes are deleted, with storage.retention.onDelete: Delete.",
  },
  {
    name: "quorate.io/stored-file",
    kind: "finalizer",
    on: "QuorateBackup",
    means:
      "Keeps the backup until its file or VolumeSnapshot is deleted, with deletionPolicy: Delete.",
  },
  {
    name: "quorate.io/credential",
    kind: "annotation",
    on: "Secrets of users with a password",
    means: "Changes with the password.",
  },
  {
    name: "quorate.io/user",
    kind: "finalizer",
    on: "QuorateUser",
    means:
      "Keeps the object until the cluster no longer has the user, with deletionPolicy: Delete.",
  },
];
