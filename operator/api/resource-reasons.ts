/** Declares the reasons of transfers, and of the conditions of all resources except clusters, which are in `reasons.ts`. */
import { FIX_SNAPSHOT, QUORUM, SNAPSHOTS_NOT_SERVED, info } from "./reasons.ts";

/** The reasons for the failure of a transfer, which is a Job that copies, checks, restores, or deletes a snapshot. */
export const TRANSFER_REASONS = {
  ClusterUnavailable: info("No quorum answers, or no member has all acknowledged writes.", QUORUM),
  DeadlineExceeded: info(
    "The Job exceeded its deadline.",
    "For a backup, raise activeDeadlineSeconds.",
  ),
  Interrupted: info("The Job was stopped before it had finished."),
  Misconfigured: info("The Job has an invalid setting.", "The message says which."),
  NotFound: info("The bucket or the file does not exist.", FIX_SNAPSHOT),
  SnapshotDamaged: info("The stored file differs from what was written.", FIX_SNAPSHOT),
  StoreConflict: info("Another object has the name in the store.", "Choose another path."),
  StoreCredentials: info("The store rejects the credentials.", "Correct the Secret of the store."),
  StoreDenied: info("The credentials lack the permission.", "Correct the policy of the bucket."),
  StoreFailed: info("The store answers with an error.", "The message has the error."),
  StoreFull: info("The store has no space left.", "Make room, or delete old backups."),
  StoreUnreachable: info("The store does not answer.", "Check its endpoint and the network."),
  VolumeFull: info("The member's volume has no room for the snapshot.", "Raise storage.size."),
  VolumeInUse: info("The volume holds data that the restore may not replace."),
  Failed: info("Any other error.", "The message has the error."),
};

/** Reasons of QuorateBackup, in addition to its phases and the reasons of transfers. */
export const BACKUP_REASONS = {
  ClusterBusy: info("The cluster is being created, restored, recovered, stopped or started."),
  ClusterDeleted: info("The cluster is being deleted."),
  ClusterNotFound: info(
    "There is no QuorateCluster of that name.",
    "Create it, or a backup with the right name.",
  ),
  ClaimNotFound: info("There is no PersistentVolumeClaim of that name.", "Create it."),
  StoreNotFound: info("There is no QuorateBackupStore of that name.", "Create it."),
  Hibernating: info("The cluster has no members: spec.replicas is 0.", "Wake the cluster."),
  JobExists: info(
    "A Job with the name that the backup needs has another owner.",
    "Delete the Job.",
  ),
  SnapshotExists: info(
    "A VolumeSnapshot with the name of the backup does not belong to it.",
    "Delete it, or name the backup differently.",
  ),
  SnapshotsNotServed: SNAPSHOTS_NOT_SERVED,
  SourceReplaced: info(
    "The member lost its volume while the VolumeSnapshot was taken.",
    "Create another backup.",
  ),
  Refused: info(
    "Kubernetes rejects the Job or the VolumeSnapshot.",
    "Correct jobTemplate of the cluster, or the quota or admission policy that the message names.",
  ),
  NodeLost: info(
    "The Job's pod was deleted and is stuck terminating, usually because its machine is off.",
    "Create another backup.",
  ),
  NotRepeated: info(
    "The object was recreated, and was not run again. It has failed, unless it is the copy of a complete backup. A QuorateTask has this reason too.",
    "To do it again, use another name, or create the task with the annotation quorate.io/allow-repeat.",
  ),
  NotReady: info("The cluster or the store does not exist."),
};

export const SCHEDULE_REASONS = {
  Scheduled: info("The schedule works."),
  Suspended: info("spec.suspend is true.", "Set it to false."),
  Hibernating: info(
    "The cluster is hibernating. A backup that becomes due runs when the cluster wakes.",
  ),
  LastBackupFailed: info("The newest backup failed.", "Its status says why."),
  InvalidSchedule: info("spec.schedule or spec.timeZone is invalid.", "Correct it."),
};

export const STORE_REASONS = {
  Reachable: info("The operator can read the bucket."),
  CredentialsNotSeen: info(
    "The credentials belong to a ServiceAccount that the operator cannot use.",
    "Create a backup to test them.",
  ),
  SecretNotFound: info("A Secret or one of its keys is missing.", "Create it."),
  CredentialsRefused: info("The store rejects the credentials.", "Correct the Secret."),
  AccessDenied: info(
    "The credentials lack the permission to read the bucket.",
    "Correct the bucket's policy. If it is limited to a folder, name that as the path of a backup, schedule or archive.",
  ),
  BucketNotFound: info("The bucket does not exist.", "Create it, or correct its name."),
  Misconfigured: info("The store rejects a setting, such as its region.", "Correct the one named."),
  Unreachable: info("The store does not answer.", "Check its endpoint and the network."),
  Full: info("The store has no space left.", "Make room."),
  Failed: info("The store answers with an error.", "The message has the error."),
};

export const USER_REASONS = {
  CanLogIn: info("The cluster knows the user, and its Secret is complete."),
  NotEnforced: info(
    "Authentication is off, so every client has full access. The user has a Secret because it may use all keys, or because of unsafe.usersWithoutAuth.",
    "Set spec.auth of the QuorateCluster.",
  ),
  AuthenticationRequired: info(
    "Authentication is off, so the cluster would not enforce the user's permissions. The user gets no Secret. A Secret that it already has is still renewed.",
    "Set spec.auth of the QuorateCluster.",
  ),
  ClusterNotFound: info("There is no QuorateCluster of that name.", "Create it."),
  ClusterNotReady: info("The cluster has not started yet, or hibernates."),
  NotIssued: info("The certificate authority of the cluster cannot sign yet."),
  MembersRefused: info("The members do not answer, or refuse the change. The message says why."),
  Revoking: info(
    "The Secret has new credentials, but members may accept the earlier certificates for a few more minutes, or until they have restarted.",
  ),
  NotRevoked: info(
    "Credentials that the user should no longer have still work.",
    "The message says why, and what to change.",
  ),
  NameTaken: info("Two QuorateUsers manage the same user.", "Delete one of them."),
  NoCertificates: info(
    "The cluster does not request client certificates.",
    "Set credential to Password, or tls.client.mode of the cluster to Mutual.",
  ),
  SecretNotFound: info("The Secret with the password is missing.", "Create it."),
  ForeignObject: info(
    "The user's Secret, or the ConfigMap that records deleted users, has another owner.",
    "Delete that object. For the Secret, you can set spec.secretName instead.",
  ),
};
