/**
 * Declares the reasons of conditions, with their meanings and remedies. Programs compare reasons, so a released reason keeps its
 * name. docs/reference/kubernetes.md is generated from these tables, and code that uses any other reason does not compile. In
 * this file, a store is the place for backups, such as a bucket.
 */

export interface ReasonDoc {
  readonly means: string;
  /** What the user can do. Empty if nothing has to be done. */
  readonly remedy: string;
}

export type ReasonDocs = Readonly<Record<string, ReasonDoc>>;

export function info(means: string, remedy = ""): ReasonDoc {
  return { means, remedy };
}

// Remedies that several reasons share. `QUORUM` is the remedy for a missing quorum.
export const FIX_SNAPSHOT = "Specify another snapshot, or correct the name.";
export const QUORUM = "Check the pods of the members that do not answer.";
const CHECK_POD = "Check the pod that the message names.";

const NO_PROBLEM = info("No action is needed.");
const NOT_BEGUN = info(
  "The operator has not created the cluster yet.",
  "Look at the operator's log.",
);
const NO_CERTIFICATE = info(
  "A certificate is missing or cannot be used.",
  "Correct the Secret or the issuer that the message names.",
);

const FROZEN = info(
  "Another cluster has taken over, or is about to. This one takes no writes, and the operator leaves it as it is.",
  "Delete it when you no longer need it, or let it follow the other one with kubectl quorate demote.",
);

const MEMBERS_IMPAIRED = info(
  "A member is much slower than its peers. The cluster serves, but a rollout does not restart the other members.",
  "Check the disk, the network, and the CPU limit of the member that the message names, or replace the member.",
);
const CLAIMS_DELETED = info(
  "Volume claims of members are being deleted. Their data is lost when their pods stop, so the members are replaced one at a time.",
  "Do not delete these pods or drain their nodes until then.",
);

const NO_SPACE = info(
  "The alarm NOSPACE is raised, so writes are refused. It is a reason of Stalled only if the operator cannot repair it.",
  "Delete keys, or raise storage.size or server.quotaBackend.",
);
const DISK_FULL = info(
  "The disk of a member is full, so that member rejects writes. It is a reason of Stalled after 30 seconds, unless the volume is about to grow.",
  "Raise storage.size, or remove other files from the volume.",
);
const CERTIFICATE_EXPIRED = info(
  "A certificate of the members or of their clients has expired, so new connections fail.",
  "Renew the certificate that you supply, or set spec.paused to false.",
);
const OUT_OF_MEMORY = info(
  "A member has run out of memory in the last hour.",
  "Raise the memory of the container quorate in spec.podTemplate.",
);

const FOREIGN_OBJECT = info(
  "An object has a name that the operator needs, and another owner.",
  "Delete or rename the object.",
);

export const SNAPSHOTS_NOT_SERVED = info(
  "This Kubernetes cluster does not support VolumeSnapshots.",
  "Install the snapshot controller and its CustomResourceDefinitions, or use a file in a store.",
);

/** The reasons for a wait. `Reconciling` and `Ready` show them, and `Stalled` does if the wait is too long or needs the user. */
export const WAIT_REASONS = {
  AwaitAlarms: info(
    "An alarm is raised, or the alarms cannot be read.",
    "With repair.mode Automatic the operator repairs the cause. Otherwise see the alarm in status.alarms.",
  ),
  AwaitBackup: info(
    "A backup is reading from a member, so no member is restarted or removed.",
    "Wait, or delete the QuorateBackup.",
  ),
  AwaitCatchUp: info("A new member copies the data before it becomes a voter."),
  AwaitCertificate: NO_CERTIFICATE,
  AwaitCertificates: info(
    "A member still uses its old certificate. The kubelet updates mounted Secrets within one or two minutes.",
  ),
  AwaitCheck: info("A Job reads the whole snapshot before the members stop."),
  AwaitConnections: info(
    "The members have only just connected, and accept no membership change yet.",
  ),
  AwaitDisk: info("The volume claim of a member is being deleted."),
  AwaitDiskGone: info(
    "The volume claim of a member is being deleted.",
    "If it stays, look for a pod that still uses the claim.",
  ),
  AwaitHashes: info("The members' data cannot be compared yet."),
  AwaitEviction: info("A pod eviction may be in progress, so no member is restarted or removed."),
  AwaitIdle: info("The pod of a new member has not started yet.", CHECK_POD),
  AwaitJob: info("The Job that restores the snapshot is under way."),
  AwaitLeader: info("The members have no leader at the moment."),
  AwaitLearner: info("Another learner has to become a voter first."),
  AwaitMemberList: info("The member list cannot be read, because no quorum answers.", QUORUM),
  AwaitMembers: info("A member is not healthy.", CHECK_POD),
  AwaitMove: info(
    "A QuorateTask is moving the members to new volumes, and waits before its next step.",
  ),
  AwaitParticipating: info("A member is not healthy after its restart.", CHECK_POD),
  AwaitPod: info("A member has no pod yet."),
  AwaitPodGone: info("The old pod of a member is stopping."),
  AwaitPods: info("The StatefulSet has not created the first pod yet."),
  AwaitPodsGone: info("The pods of the cluster are stopping."),
  AwaitPriorClaims: info(
    "A volume claim is older than the cluster, and the operator does not know yet whether it holds data.",
    CHECK_POD,
  ),
  AwaitQuorum: info("The step would leave fewer healthy members than a quorum.", QUORUM),
  AwaitReplacement: info(
    "A healthy member is not removed before a missing one has joined.",
    CHECK_POD,
  ),
  AwaitResize: info("The kubelet changes CPU and memory of a running pod."),
  AwaitRestarts: info(
    "The members have to restart for a change of TLS, or for a larger quota during NOSPACE, and update.strategy is Manual.",
    "Delete the pods one at a time.",
  ),
  AwaitRevision: info("The StatefulSet controller has not seen the newest template yet."),
  AwaitSeed: info("The first member has not started yet.", CHECK_POD),
  AwaitSource: info("The operator is looking for the snapshot."),
  AwaitStart: info("A new member has not started yet.", CHECK_POD),
  AwaitStatefulSet: info("The StatefulSet is being recreated while its pods keep running."),
  AwaitSurvivor: info("The survivor of a recovery does not answer yet.", CHECK_POD),
  AwaitTrust: info("A member does not have the expected certificate authorities yet."),
  AwaitUsers: info(
    "A restore waits up to ten minutes for the operator to remove deleted users from the restored data.",
    "If the wait times out, the restore completes with a warning in its message. In that case, check the users of the cluster.",
  ),
  AwaitVolumes: info(
    "Volumes are being resized or get other attributes. Members keep their quota until every volume has grown.",
    "If it takes long, look at the events of the claim that the message names.",
  ),
  AwaitWindow: info("Pods are outdated, and no update window is open."),
  SeeAgain: info("A restarted member is healthy. The operator checks it once more."),
  Frozen: FROZEN,
  Paused: info("spec.paused is true: the operator changes nothing.", "Set spec.paused to false."),
  BackupNotComplete: info("The backup to restore is not complete yet."),
  BackupNotFound: info("There is no QuorateBackup of that name.", FIX_SNAPSHOT),
  StoreNotFound: info("There is no QuorateBackupStore of that name.", "Create it."),
  ClaimNotFound: info("There is no PersistentVolumeClaim of that name.", "Create it."),
  FollowedNotFound: info(
    "The cluster that spec.follow names, or a Secret for it, does not exist.",
    "Create what the message names.",
  ),
  SnapshotNotFound: info("There is no VolumeSnapshot of that name.", FIX_SNAPSHOT),
  SnapshotNotReady: info(
    "The storage is still making the VolumeSnapshot, or cannot make it.",
    "If the message has an error, correct its cause.",
  ),
  SnapshotsNotServed: SNAPSHOTS_NOT_SERVED,
};

/** The reasons of `Stalled` and `Ready` when the operator cannot continue until the user acts. */
export const STALLED_REASONS = {
  RollFailed: info(
    "A member did not become healthy with the new template, so pods use the last good one.",
    "Correct the spec, or set the annotation quorate.io/retry-roll to a new value.",
  ),
  SpecRefused: info(
    "Part of the spec cannot be applied, or a repair needs your action.",
    "The message names each part and its remedy.",
  ),
  UnsupportedVersion: info(
    "The members run a release before 0.5.0, or the spec of a new cluster names one. The operator renews certificates and takes backups, but it applies no new spec, runs no task, and repairs no member.",
    "Install the operator of 0.5.0 and upgrade the members to 0.5.0 first, or restore a backup into a new cluster.",
  ),
  PodNotStopped: info(
    "A deleted pod is stuck terminating, usually because its machine is off. Kubernetes does not start a replacement until it is gone.",
    "Tell Kubernetes that the machine is off, or replace the member: the message has the commands.",
  ),
  ClaimsDeleted: CLAIMS_DELETED,
  OutOfMemory: OUT_OF_MEMORY,
  NoSpace: NO_SPACE,
  DiskFull: DISK_FULL,
  CertificateExpired: CERTIFICATE_EXPIRED,
  NodeCordoned: info(
    "The pod of a member fits on no node while a node is cordoned, as after a drain. It is a reason of Stalled after repair.notReadyAfter.",
    "Uncordon the node. If the member's volume is on that node and the node stays out of service, replace the member.",
  ),
  NoNodeForVolume: info(
    "The pod of a member has waited for repair.notReadyAfter, and no node matches the node affinity of its volume. With scheduling.hosts: Required, the nodes of other members do not count.",
    "Bring back or add such a node. If that is not possible, replace the member.",
  ),
  NoRoomToSeed: info(
    "The cluster needs a new snapshot of the cluster that it follows, but the first member's volume has no room for it beside the present data. The members keep serving their old data.",
    "Raise storage.size, or delete data that status.setAside lists.",
  ),
  SeedWouldDelete: info(
    "The cluster needs a new snapshot of the cluster that it follows, but the Job's program is of a release that would delete the present data. The members keep serving their old data.",
    "Let the Jobs run the operator's image, or name a newer image in jobTemplate.",
  ),
  NoStorageClass: info(
    "Claims cannot be bound: their StorageClass does not exist, or they specify none and there is no default.",
    "Create the class. A cluster without data can also be deleted, and applied again with another one.",
  ),
  DataLost: info(
    "A member's data is lost, or has writes that the others lack, and the operator may not or cannot replace it.",
    "Create a replaceMember QuorateTask, or a recoverQuorum task if there is no quorum; restore a backup if it was the only voter.",
  ),
  ForeignObject: FOREIGN_OBJECT,
  JournalUnreadable: info(
    "The ConfigMap NAME-journal was edited, or a newer operator wrote it.",
    "Restore the ConfigMap or upgrade the operator. Once it is deleted, the operator rebuilds it from the members.",
  ),
  MixedClusters: info(
    "The existing volumes belong to different clusters.",
    "Delete the claims that you do not want.",
  ),
  Refused: info(
    "Kubernetes rejects a change that the operator makes.",
    "Correct the permission, quota or admission policy that the message names.",
  ),
  NoRoute: info(
    "A listener has gateways, but the operator can create no TLSRoute for it.",
    "Install Gateway API 1.5 or newer, and give the listener a DNS name in hostNames.",
  ),
  ReconcileFailed: info(
    "The operator keeps failing to read or change something. All resources can have this reason, and so can ArchiveReady.",
    "Correct the permission, quota or webhook that the message names.",
  ),
  NoEffect: info(
    "A change that the operator makes is accepted, and then dropped or undone.",
    "Change the spec to match the object, or exempt the object from the webhook or controller that changes it.",
  ),
  RequestFailed: info(
    "A request to Kubernetes or to a member keeps failing.",
    "Correct the cause that the message names, such as a webhook that does not answer.",
  ),
  RetainedClaim: info(
    "A member's volume holds the data of another member or cluster, or data from before a seed, and the operator does not delete it.",
    "Run the command in the message that uses the data, or the one that gives it up.",
  ),
  MembersDiffer: info(
    "The members have different data. The operator keeps their volumes.",
    "Replace the members that have wrong data. The message has the commands.",
  ),
  ComparisonFailed: info(
    "The members' data must be compared, and that has failed for ten minutes, or is taking longer than the size of the data explains. Moves, scaling, and replacements of healthy members wait.",
    "Repair or replace the member that the message names, or release the hold with the command in the message.",
  ),
  SeedLost: info(
    "The first member lost its disk before the cluster had a second one.",
    "Delete the cluster and create it again.",
  ),
  Stranger: info(
    "The member list has a member that belongs to no pod.",
    "Remove it with quorate ctl member remove.",
  ),
  BackupUnusable: info("The backup to restore has failed or is being deleted.", FIX_SNAPSHOT),
  NoSource: info("The restore names no snapshot.", FIX_SNAPSHOT),
};

interface ConditionRow {
  /** What status True means. */
  readonly means: string;
  /** The field of the spec without which a cluster does not have the condition. */
  readonly onlyWith?: string;
  readonly reasons: ReasonDocs;
}

/**
 * The conditions of a cluster. Ready is the summary. Reconciling and Stalled follow the kstatus convention: while either is True,
 * the object does not match its spec. These three can also have the reasons in `WAIT_REASONS` and `STALLED_REASONS`.
 */
export const CLUSTER_CONDITIONS = {
  Ready: {
    means:
      "The cluster takes writes, all members are healthy, and the spec is applied; or the cluster is hibernating. While you postpone a rollout, its observedGeneration is an earlier one.",
    reasons: {
      AllMembers: info("Every member is healthy and matches the spec."),
      NotBegun: NOT_BEGUN,
      InProgress: info("A change has just begun."),
      NoQuorum: info("Fewer voters than a quorum are healthy, so writes are refused.", QUORUM),
      MembersImpaired: MEMBERS_IMPAIRED,
      NodeDown: info(
        "The node of a member does not report to Kubernetes.",
        "If it does not come back, use one of the commands in the message.",
      ),
      PodRejected: info(
        "Kubernetes does not create the pod of a member.",
        "Correct the spec, or the quota or admission policy that the message names.",
      ),
      StoppingPods: info("spec.replicas is 0, and pods are still stopping."),
      Hibernating: info(
        "spec.replicas is 0: all pods are stopped.",
        "Set spec.replicas to wake it.",
      ),
    },
  },
  Available: {
    means:
      "A quorum of the voters answers: the cluster takes reads, and writes unless an alarm is raised.",
    reasons: {
      Quorum: info("Enough members are healthy."),
      NotBegun: NOT_BEGUN,
      NoQuorum: info("Fewer voters than a quorum are healthy.", QUORUM),
      Frozen: FROZEN,
    },
  },
  Reconciling: {
    means:
      "The operator is changing something, or waits until it can. Not while it is paused, or waits for an update window.",
    reasons: {
      InProgress: info("A change has just begun."),
      Settled: info("Nothing is being changed."),
    },
  },
  Stalled: {
    means: "The operator cannot continue on its own. The message says what to do.",
    reasons: { None: NO_PROBLEM },
  },
  Degraded: {
    means: "At least one member is not healthy.",
    reasons: {
      None: NO_PROBLEM,
      ClaimsDeleted: CLAIMS_DELETED,
      MembersImpaired: MEMBERS_IMPAIRED,
      MembersAbsent: info("Members are not healthy.", "The message says what is wrong with each."),
    },
  },
  Updated: {
    means: "Every pod runs the template that the spec asks for.",
    reasons: {
      AllPods: info("Every pod runs the newest template."),
      Outdated: info("Pods still run an older template. The message names them."),
      RollFailed: info(
        "The last rollout failed, and pods use the last good template.",
        "See `Stalled`.",
      ),
      RevisionUnknown: info(
        "The StatefulSet, or its controller, does not have the newest template yet.",
      ),
    },
  },
  BackupHealthy: {
    means:
      "The newest backup is complete, no schedule is overdue, and no kept backup is missing or in a cold tier.",
    reasons: {
      Complete: info("The newest backup is complete and was verified."),
      Unverified: info(
        "The newest backup is complete, but was not verified.",
        "For a file, set its verify to true. A VolumeSnapshot is never read back.",
      ),
      NoBackup: info("There is no backup yet.", "Create a QuorateBackupSchedule."),
      Failed: info("The newest backup failed.", "The message says why."),
      Overdue: info(
        "A schedule has made no complete backup when it should have.",
        "Look at the status of the schedule and its backups.",
      ),
      Missing: info(
        "The file or the VolumeSnapshot of a backup that a schedule keeps no longer exists.",
        "Find out what has deleted it, such as a lifecycle rule. Then put the file back, or delete the QuorateBackup.",
      ),
      Cold: info(
        "The file of a backup that a schedule keeps is in a cold storage tier, which a restore cannot read.",
        "Bring the file back, and check the bucket's lifecycle rules. If the tier is intended, let the schedule's retention end before it.",
      ),
    },
  },
  TLSReady: {
    means: "Every member serves clients over TLS with a valid certificate.",
    reasons: {
      Issued: info("Every certificate is valid."),
      ReplacingAuthority: info(
        "Two certificate authorities are trusted for now. The message says until when.",
      ),
      PlaintextAccepted: info(
        "Clients without TLS are served too.",
        "Move the clients, then remove unsafe.acceptPlaintext.",
      ),
      Issuing: info("Certificates are being issued."),
      AwaitCertificate: NO_CERTIFICATE,
      RefusedCertificate: info(
        "A certificate that you supply cannot be used, and members keep their old one.",
        "Correct the Secret that the message names.",
      ),
      CertificateExpired: CERTIFICATE_EXPIRED,
      Plaintext: info("unsafe.plaintext is true: there is no TLS."),
      TurningTLSOn: info(
        "The cluster is turning TLS on.",
        "The message says when clients have to move.",
      ),
      TurningTLSOff: info(
        "The cluster is turning TLS off.",
        "The message says when clients have to move.",
      ),
      AcceptingPlaintext: info("Members restart to accept clients without TLS too."),
      RefusingPlaintext: info("Members restart to refuse clients without TLS."),
    },
  },
  TopologySatisfied: {
    means:
      "The voters in the other zones are a quorum if any one zone fails. This requires at least three voters.",
    reasons: {
      Spread: info("The voters are spread well enough."),
      ZoneHoldsMajority: info(
        "If this zone fails, the quorum is lost.",
        "Add nodes in other zones, or uncordon them. Then replace the member that the message names.",
      ),
      ZonesUnknown: info(
        "No node has a zone label, or the operator may not read nodes.",
        "Set rbac.clusterReads to true in the chart.",
      ),
    },
  },
  QuorumLost: {
    means:
      "No majority has answered for five minutes, or too many disks are empty, and no member knows a leader.",
    reasons: {
      None: NO_PROBLEM,
      Transient: info(
        "No quorum answers, but not for five minutes yet, or a missing pod may still come back.",
        "Wait for the pods.",
      ),
      Suspected: info(
        "All pods are there, and a majority has not answered for five minutes. Or too many voters have empty disks.",
        "If the members are lost for good, create a recoverQuorum QuorateTask.",
      ),
    },
  },
  AccessAtRisk: {
    means: "Someone may have more access than the spec suggests. The message names each cause.",
    reasons: {
      None: NO_PROBLEM,
      AuthenticationOff: info(
        "The spec has auth, but someone has turned authentication off. The operator turns it on again.",
      ),
      ClientsArePeers: info(
        "The peer port still accepts the certificates of applications, as before 0.5.0. This ends once every member has loaded new files.",
      ),
      SharedAuthority: info(
        "A CA that you supply serves both the client port and the peer port.",
        "Remove tls.peer.issuer, or give it a CA that signs nothing else.",
      ),
      IssuerVouchesForClients: info(
        "A Secret in tls.client.trustedCAs has the CA of the issuer, so whoever can use the issuer can log in as any user.",
        "Name a Secret with another CA. If you do trust the issuer, list it in trustedCAs too.",
      ),
      RevocationNotEnforced: info(
        "Certificates of QuorateUsers are revoked, but some members do not read the list.",
        "The operator restarts the members with the list, unless the spec has an older layoutRevision or your own client-crl-file. Remove those.",
      ),
      RevocationListFull: info(
        "The record of users' certificates was full, and has dropped some that are still valid.",
        "Replace the CA, and then delete the Secret that the message names.",
      ),
    },
  },
  MemoryPressure: {
    means: "Members need more memory than they have, or soon will.",
    reasons: {
      None: NO_PROBLEM,
      OutOfMemory: OUT_OF_MEMORY,
      KeysNearLimit: info(
        "The keys take 80% or more of the memory that the container's limit or the JavaScript heap leaves for them.",
        "Raise the limit that the message names in spec.podTemplate, or delete keys and compact.",
      ),
    },
  },
  SpaceLow: {
    means:
      "The database is near its quota or has reached it, a disk is nearly or completely full or has no room for a restore, or a prefix has reached its limit. The message names each cause.",
    reasons: {
      None: NO_PROBLEM,
      NearQuota: info(
        "A member's database takes 80% or more of its quota.",
        "See kubectl quorate usage. Delete keys, or raise storage.size or server.quotaBackend.",
      ),
      NoSpace: NO_SPACE,
      DiskLow: info(
        "Less than 20% of a member's volume is left for writes.",
        "Raise storage.size, or remove other files from the volume.",
      ),
      DiskFull: DISK_FULL,
      NoRoomToRestore: info(
        "The cluster has backups or an archive, but the first member's volume has too little free space to restore them beside the present data.",
        "Raise storage.size to the size in the message, or remove other files, such as the data.before-… of an earlier restore.",
      ),
      PrefixLimit: info(
        "A prefix has reached its limit, and gets no new keys. Other writes succeed, so Ready stays True.",
        "Delete keys with that prefix, or raise its size in server.prefixLimits.",
      ),
    },
  },
  ArchiveReady: {
    means: "The cluster can be restored to any point in time up to the last minute.",
    onlyWith: "spec.archive",
    reasons: {
      UpToDate: info("Every change is stored within seconds."),
      Behind: info(
        "The latest changes are not stored yet.",
        "Look at the pod that the message names, or wait for the first full snapshot.",
      ),
      Gap: info(
        "Some times cannot be restored: the archiver was down for too long, or the cluster was restored or replaced. If the status is True, all later ones are stored.",
      ),
      StoreFails: info(
        "The store rejects uploads, another cluster uses the folder, or the clocks disagree.",
        "Correct what the message names.",
      ),
      NotProved: info(
        "The archive has not passed a test restore for two periods, or the last test restore failed.",
        "Look at the Job NAME-archive-prove. If no node has enough ephemeral-storage, give jobTemplate a volume with the name work.",
      ),
      ForeignObject: FOREIGN_OBJECT,
      Hibernating: info("spec.replicas is 0: nothing changes, and nothing is stored."),
      NotBegun: info("The cluster is being created or recovered. Its archive begins afterwards."),
      Restoring: info("The archive's pod is stopped, so that a restore can use its volume."),
      Following: info("The cluster follows another one. Its archive begins when it takes writes."),
    },
  },
  BootstrapApplied: {
    means: "The cluster got its first data as spec.bootstrap says.",
    onlyWith: "spec.bootstrap",
    reasons: {
      Restored: info("The cluster was created from a backup or an archive."),
      NothingToRestore: info(
        "No earlier cluster had left any files, so the cluster started empty.",
      ),
      Pending: info("The cluster has no data yet. Ready says what it is waiting for."),
      Ignored: info(
        "The cluster or its volumes already had data, or it follows another cluster. Nothing was changed. A cluster that an operator before 0.4.0 has restored shows this too.",
        "To replace the data, run kubectl quorate restore.",
      ),
    },
  },
  HistoryLeftBehind: {
    means:
      "The cluster's archive or its folder of backups has the data of another cluster, which this cluster did not get.",
    onlyWith: "such data",
    reasons: {
      HistoryLeftBehind: info(
        "The cluster has probably started empty after a disaster, or a copy of it has used the same folder. The last state of the other cluster is kept.",
        "Restore that state, or dismiss it. The message has both commands.",
      ),
    },
  },
  Following: {
    means:
      "The cluster is up to date with the cluster that it follows. False once it takes writes.",
    onlyWith: "spec.follow",
    reasons: {
      UpToDate: info("Every change arrives within seconds."),
      Seeding: info("The first member is copying a snapshot of the other cluster."),
      Behind: info("The data is more than a minute old, or its age is not known yet."),
      SourceFails: info(
        "The other cluster cannot be read, or was frozen by another one.",
        "Correct what the message names.",
      ),
      TooFarBehind: info(
        "The other cluster no longer has the changes that are needed next. There will be a new snapshot, and the present data will be set aside.",
        "If it happens again and again, let the other cluster keep its history for longer.",
      ),
      Diverged: info(
        "The two clusters have different data.",
        "Check that the other cluster has lost no data. Then delete this one, and create it again.",
      ),
      Switching: info("This cluster is about to take over."),
      Done: info("This cluster takes writes. You can keep spec.follow to switch back later."),
      NoAnswer: info("No member reports its replication status.", CHECK_POD),
      Hibernating: info("spec.replicas is 0: following is paused."),
    },
  },
} satisfies Record<string, ConditionRow>;
