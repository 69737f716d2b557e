/**
 * Declares the specs and statuses of QuorateBackup, QuorateBackupSchedule, and QuorateBackupStore. In the options of a field,
 * `value` is the default.
 */
import { LEFT_BEHIND } from "./bootstrap.ts";
import { SEEN_DIFFERENCE } from "./difference.ts";
import { boolean, choice, int32, int64, list, object, opaque, string, time } from "./node.ts";
import type { ObjectNode, Pattern } from "./node.ts";
import { CRON, CRON_RULES } from "./cron.ts";
import {
  annotations,
  conditions,
  dnsSubdomain,
  exactlyOne,
  folder,
  labels,
  localReference,
  observedGeneration,
  timeZone,
  unchanged,
} from "./shared.ts";

/** The length limits of strings in a status: `TEXT` for messages, and `WORD` for names, IDs, and versions. */
const TEXT = { maxLength: 32768 } as const;
const WORD = { maxLength: 253 } as const;

const destination: ObjectNode = object(
  "BackupDestination",
  "Where to store the snapshot. Set exactly one of storeRef, pvc, and volumeSnapshot.",
  {
    storeRef: localReference("The QuorateBackupStore to write the snapshot to."),
    path: folder(
      'Directory in the bucket, such as "prod/kv". Each backup gets a subdirectory. Valid only with storeRef. Defaults to the root of the bucket.',
    ),
    pvc: object(
      "ClaimLocation",
      "A PersistentVolumeClaim in the same namespace to write the snapshot to.",
      {
        claimName: dnsSubdomain("Name of the PersistentVolumeClaim.", { required: true }),
        subPath: folder("Directory on the volume. Defaults to the root of the volume."),
      },
    ),
    volumeSnapshot: object(
      "VolumeSnapshotDestination",
      "Takes a VolumeSnapshot of one member's volume instead of writing a file. The VolumeSnapshot has the name of the backup.",
      {
        className: dnsSubdomain(
          "Name of the VolumeSnapshotClass. Defaults to the default class of the volume's driver.",
        ),
      },
    ),
  },
  {
    required: true,
    rules: [
      {
        rule: exactlyOne(["storeRef", "pvc", "volumeSnapshot"]),
        message:
          "exactly one of destination.storeRef, destination.pvc and destination.volumeSnapshot must be set: keep one and remove the others",
      },
      {
        rule: "!has(self.path) || has(self.storeRef)",
        message: "destination.path is for storeRef: with pvc, use pvc.subPath",
        fieldPath: ".path",
      },
    ],
  },
);

/** Returns the spec of a backup, for a QuorateBackup or for the template of a schedule. */
export function backupSpec(doc: string): ObjectNode {
  return object(
    "QuorateBackupSpec",
    doc,
    {
      clusterRef: localReference("The QuorateCluster to back up.", { required: true }),
      source: choice(
        "Which member to take the snapshot from. PreferFollower keeps the load away from the leader, unless no follower is up to date. Leader uses only the leader. Any uses any voting member that is up to date.",
        ["PreferFollower", "Leader", "Any"],
        { value: "PreferFollower" },
      ),
      destination,
      compression: choice("Compression of the snapshot file: Gzip or None.", ["Gzip", "None"], {
        value: "Gzip",
      }),
      verify: boolean(
        "Whether to read the snapshot file back and verify it before the backup completes.",
        {
          value: true,
        },
      ),
      deletionPolicy: choice(
        'What happens to the snapshot file or VolumeSnapshot when the QuorateBackup is deleted. Retain keeps it. Delete deletes it if it has expired in a schedule, or if the backup has the annotation quorate.io/give-up-data: "true". A file is also deleted if a newer, verified backup in the same place has its data.',
        ["Retain", "Delete"],
        { value: "Retain" },
      ),
      activeDeadlineSeconds: int32(
        "How many seconds the backup can take before it fails. Defaults to 900, plus 100 for each GB of data to copy.",
        {
          minimum: 30,
          maximum: 86400,
        },
      ),
    },
    { required: true },
  );
}

const SPEC_WITHOUT_RULES = backupSpec("What to back up, and where to store it. Cannot be updated.");
/**
 * A CEL expression for the one change that a backup's spec allows. Version 0.1.0 stored a default deadline of 900 in the object.
 * `kubectl replace` with the original manifest removes that value, and must not be rejected for that.
 */
const DROPS_STORED_DEADLINE =
  "!has(self.activeDeadlineSeconds) && oldSelf.activeDeadlineSeconds == 900";

/** The spec of a QuorateBackup, with the rule that no field can change. The template of a schedule has no such rule. */
export const BACKUP_SPEC: ObjectNode = {
  ...SPEC_WITHOUT_RULES,
  rules: [
    {
      rule: Object.keys(SPEC_WITHOUT_RULES.fields)
        .map((field) =>
          field === "activeDeadlineSeconds"
            ? `(${unchanged(field)} || ${DROPS_STORED_DEADLINE})`
            : unchanged(field),
        )
        .join(" && "),
      message:
        "spec cannot be changed: it says what this backup was made from; create another QuorateBackup",
    },
  ],
};

export const BACKUP_STATUS: ObjectNode = object("QuorateBackupStatus", "The state of the backup.", {
  observedGeneration: observedGeneration(),
  phase: choice("Phase of the backup: Pending, Running, Complete, Failed, or Deleting.", [
    "Pending",
    "Running",
    "Complete",
    "Failed",
    "Deleting",
  ]),
  message: string("What the backup is waiting for, or why it failed.", TEXT),
  member: string("The member that the snapshot was taken from.", WORD),
  jobName: string("Name of the Job that takes the backup.", WORD),
  revision: int64("The etcd revision of the snapshot.", { minimum: 0 }),
  clusterID: string("ID of the cluster that was backed up, in hexadecimal.", WORD),
  clusterUID: string("UID of the QuorateCluster that was backed up.", WORD),
  serverVersion: string("Version of the member that the snapshot was taken from.", WORD),
  sizeBytes: int64("Size of the snapshot in bytes, before compression.", { minimum: 0 }),
  storedBytes: int64("Size in bytes of the stored file, or of the volume in a VolumeSnapshot.", {
    minimum: 0,
  }),
  storedSize: string('The value of storedBytes with a unit, such as "12.5Mi".', WORD),
  sha256: string("SHA-256 checksum of the stored file, in hexadecimal.", { maxLength: 64 }),
  uri: string(
    "Location of the snapshot, such as s3://bucket/key, pvc://claim/path, or volumesnapshot://name.",
    { maxLength: 2048 },
  ),
  authEnabled: boolean(
    "Whether authentication was enabled when the snapshot was taken. If so, a restored cluster has the passwords from that time.",
  ),
  verified: boolean("Whether the stored file was read back and verified."),
  confirmed: boolean(
    "Whether two members had the same data when the snapshot was taken, neither of which was a fresh copy of another member. Not set for a VolumeSnapshot.",
  ),
  difference: SEEN_DIFFERENCE,
  leftBehind: LEFT_BEHIND,
  lastCheck: object(
    "BackupCheck",
    "The most recent check that the snapshot still exists. Only backups that belong to a schedule are checked.",
    {
      time: time("When the most recent check for the snapshot ended.", { required: true }),
      missing: boolean(
        "Whether the snapshot was missing at the most recent check that reached the storage.",
        {
          required: true,
        },
      ),
      cold: boolean(
        "Whether the file was in a cold storage tier at the most recent check that reached the storage.",
      ),
      error: string(
        "Why the most recent check could not reach the storage, if it could not.",
        TEXT,
      ),
    },
  ),
  jobTemplate: opaque(
    "The cluster's Job settings at the time the backup started. The operator needs them to delete the snapshot file after the cluster is gone.",
  ),
  startedAt: time("When the backup started."),
  takenAt: time(
    "When the storage system took the VolumeSnapshot. After this time, the backup no longer depends on the member, even if its data is still being copied.",
  ),
  completedAt: time("When the backup completed or failed."),
  conditions: conditions("Conditions of the backup: Complete, Failed, Reconciling, and Stalled."),
});

function retentionCount(doc: string): ReturnType<typeof int32> {
  return int32(doc, { minimum: 1, maximum: 1000 });
}

const retention: ObjectNode = object(
  "BackupRetention",
  "Which QuorateBackups of this schedule to keep. A backup is kept if any of these fields selects it. The others are deleted once a newer backup that contains their data has been verified, but their files remain unless their deletionPolicy is Delete. If omitted, all backups are kept.",
  {
    keepLast: retentionCount("Keeps this many of the newest backups."),
    hourly: retentionCount(
      "Keeps the newest backup of each hour, for this many hours. Hours without a backup do not count.",
    ),
    daily: retentionCount(
      "Keeps the newest backup of each day, for this many days. Days without a backup do not count.",
    ),
    weekly: retentionCount(
      "Keeps the newest backup of each week, for this many weeks. Weeks without a backup do not count.",
    ),
    monthly: retentionCount(
      "Keeps the newest backup of each month, for this many months. Months without a backup do not count.",
    ),
  },
  {
    rules: [
      {
        rule: "has(self.keepLast) || has(self.hourly) || has(self.daily) || has(self.weekly) || has(self.monthly)",
        message:
          "retention must say what is kept: set keepLast, hourly, daily, weekly or monthly, or remove retention to keep all",
      },
    ],
  },
);

export const SCHEDULE_SPEC: ObjectNode = object(
  "QuorateBackupScheduleSpec",
  "When to back up, and what to keep.",
  {
    schedule: string(
      'When to take backups, in cron format, such as "0 */6 * * *". You can also use @hourly, @daily, @weekly, @monthly, or @yearly.',
      { required: true, maxLength: 128, pattern: CRON, rules: CRON_RULES },
    ),
    timeZone: timeZone('IANA name of the time zone of the schedule, such as "Europe/Berlin".'),
    suspend: boolean("If true, no new backups are started.", { value: false }),
    immediate: boolean(
      "If true, the first backup starts immediately instead of at the first scheduled time.",
      {
        value: false,
      },
    ),
    concurrencyPolicy: choice(
      "What to do if a backup is due while the previous one is still running. Forbid waits for the previous one, and skips the new backup after startingDeadlineSeconds. Replace deletes the previous one.",
      ["Forbid", "Replace"],
      { value: "Forbid" },
    ),
    startingDeadlineSeconds: int32(
      "How many seconds after its scheduled time a backup can still start. After that, it is skipped.",
      {
        value: 1800,
        minimum: 10,
        maximum: 604800,
      },
    ),
    retention,
    backupTemplate: object(
      "BackupTemplate",
      "Template for the QuorateBackups that this schedule creates.",
      {
        metadata: object("BackupTemplateMetadata", "Labels and annotations of the backups.", {
          labels: labels("Labels to add.", 32),
          annotations: annotations("Annotations to add.", 32),
        }),
        spec: backupSpec("Spec of the backups."),
      },
      { required: true },
    ),
  },
  { required: true },
);

/** The most backups in `status.beyondRetention` of a schedule. */
export const HELD_LISTED_MAX = 16;

const beyondRetention: ObjectNode = object(
  "BeyondRetention",
  "The backups that stay although the retention does not select them, because no other backup contains their data.",
  {
    count: int32("Number of these backups.", { required: true, minimum: 0 }),
    storedSize: string('Their total size, such as "12.5Mi".', { ...WORD, required: true }),
    backups: list(
      `The newest ${HELD_LISTED_MAX} of them, newest first.`,
      object("HeldBackup", "A backup that is kept beyond the retention.", {
        name: string("Name of the QuorateBackup.", { ...WORD, required: true }),
        message: string("Why it is kept.", { ...TEXT, required: true }),
        storedSize: string("Size of its file or VolumeSnapshot.", WORD),
        restore: string("How to restore it.", { ...TEXT, required: true }),
        delete: string("The command that deletes it.", { ...TEXT, required: true }),
      }),
      { required: true, maxItems: HELD_LISTED_MAX },
    ),
  },
);

export const SCHEDULE_STATUS: ObjectNode = object(
  "QuorateBackupScheduleStatus",
  "The state of the schedule.",
  {
    observedGeneration: observedGeneration(),
    lastScheduleTime: time("Scheduled time of the last backup."),
    nextScheduleTime: time("When the next backup is due."),
    lastSuccessTime: time("When a backup last completed successfully."),
    lastBackup: string("Name of the newest QuorateBackup.", WORD),
    lastRevision: int64("The etcd revision of the newest complete backup.", { minimum: 0 }),
    active: list("Names of the unfinished backups.", string("Name of a QuorateBackup.", WORD), {
      maxItems: 16,
      keys: [],
    }),
    kept: int32("Number of complete backups of this schedule that currently exist.", {
      minimum: 0,
    }),
    beyondRetention,
    missed: int32(
      "Number of scheduled backups that were skipped since the last backup. Stops counting at 100.",
      { minimum: 0 },
    ),
    message: string("What the schedule is waiting for, or why the last backup failed.", TEXT),
    conditions: conditions("Conditions of the schedule: Ready, Reconciling, and Stalled."),
  },
);

const ENDPOINT: Pattern = {
  regex: "^https?://[^\\s/?#]+(/[^\\s?#]*)?$",
  says: 'must be a URL that begins with https:// or http://, such as "https://minio.storage:9000"',
};

const s3: ObjectNode = object("S3StoreSpec", "A bucket in Amazon S3 or an S3-compatible store.", {
  bucket: string("Name of the bucket.", {
    required: true,
    minLength: 3,
    maxLength: 63,
    pattern: {
      regex: "^[a-z0-9][a-z0-9.-]*[a-z0-9]$",
      says: "must be the name of a bucket: lowercase letters, digits, hyphens and dots",
    },
  }),
  region: string("Region of the bucket. Stores that have no regions ignore this field.", {
    value: "us-east-1",
    minLength: 1,
    maxLength: 64,
    pattern: { regex: "^[A-Za-z0-9-]+$", says: "must be a region, such as eu-central-1" },
  }),
  endpoint: string(
    'URL of the S3 service, such as "https://minio.storage:9000". Defaults to the Amazon S3 endpoint of the region.',
    {
      maxLength: 512,
      pattern: ENDPOINT,
    },
  ),
  forcePathStyle: boolean(
    "If true, the bucket name is part of the URL's path instead of its host name. Most stores other than Amazon S3 require this.",
    { value: false },
  ),
  checksums: choice(
    "Which checksum to send with uploads. WhenRequired sends MD5, which every store supports. WhenSupported sends CRC32, as Amazon's own clients do.",
    ["WhenRequired", "WhenSupported"],
    { value: "WhenRequired" },
  ),
  caSecretRef: localReference(
    "A Secret with the CA certificates that verify the endpoint, in the key ca.crt. Defaults to the public CAs.",
  ),
  credentialsSecretRef: localReference(
    "A Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and optionally AWS_SESSION_TOKEN. If omitted, backup and restore Jobs use the credentials in their environment, such as those of serviceAccountName.",
  ),
  serviceAccountName: dnsSubdomain(
    "Name of the ServiceAccount that backup and restore Jobs run as, if that account provides the credentials. Defaults to an account without permissions.",
  ),
  storageClass: string(
    "S3 storage class of the uploaded files, such as STANDARD_IA. GLACIER and DEEP_ARCHIVE are not allowed. Defaults to the store's standard class.",
    {
      minLength: 1,
      maxLength: 64,
      pattern: {
        regex: "^[A-Z][A-Z0-9_-]*$",
        says: "must be a storage class, such as STANDARD_IA",
      },
      rules: [
        {
          rule: "!(self in ['GLACIER', 'DEEP_ARCHIVE'])",
          message:
            "must be a class whose files can be read at once, such as GLACIER_IR: a backup is read back, and a restore cannot wait for hours",
        },
      ],
    },
  ),
  encryption: object(
    "S3Encryption",
    "Server-side encryption of the uploaded files. Defaults to the bucket's setting.",
    {
      algorithm: choice(
        "Encryption algorithm. AES256 uses keys that the store manages. aws:kms and aws:kms:dsse use a key from the key management service.",
        ["AES256", "aws:kms", "aws:kms:dsse"],
        { value: "aws:kms" },
      ),
      kmsKeyID: string(
        "ARN or ID of the KMS key. Defaults to the bucket's key, or else to the key that Amazon manages.",
        {
          minLength: 1,
          maxLength: 2048,
        },
      ),
    },
    {
      rules: [
        {
          rule: "!has(self.kmsKeyID) || self.algorithm != 'AES256'",
          message: "encryption.kmsKeyID is for aws:kms: with AES256, remove it",
          fieldPath: ".kmsKeyID",
        },
      ],
    },
  ),
  objectLock: object(
    "S3ObjectLock",
    "Protects the uploaded files from deletion. The bucket must have Object Lock enabled. Defaults to the bucket's setting.",
    {
      mode: choice(
        "Object Lock retention mode. With Governance, users who have a special permission can still delete locked files. With Compliance, no user can.",
        ["Governance", "Compliance"],
        { value: "Governance" },
      ),
      days: int32("Number of days for which a file is locked after its upload.", {
        required: true,
        minimum: 1,
        maximum: 36500,
      }),
    },
  ),
});

const gcs: ObjectNode = object(
  "GCSStoreSpec",
  "A bucket in Google Cloud Storage. The bucket's own settings determine the storage class, encryption, and retention.",
  {
    bucket: string("Name of the bucket.", {
      required: true,
      minLength: 3,
      maxLength: 222,
      pattern: {
        regex: "^[a-z0-9][a-z0-9._-]*[a-z0-9]$",
        says: "must be the name of a bucket, without gs://: lowercase letters, digits, hyphens, underscores and dots",
      },
    }),
    endpoint: string("URL of the service. Defaults to Google's public endpoint.", {
      maxLength: 512,
      pattern: ENDPOINT,
    }),
    credentialsSecretRef: localReference(
      "A Secret with the key of a Google service account in credentials.json. If omitted, backup and restore Jobs authenticate as the ServiceAccount in serviceAccountName.",
    ),
    serviceAccountName: dnsSubdomain(
      "Name of the ServiceAccount that backup and restore Jobs run as, if that account has access to the bucket. Defaults to an account without permissions.",
    ),
    workloadIdentityProvider: string(
      "The Workload Identity Federation provider that trusts this Kubernetes cluster, as projects/NUMBER/locations/global/workloadIdentityPools/POOL/providers/PROVIDER. Requires serviceAccountName. Not needed on GKE.",
      {
        maxLength: 256,
        pattern: {
          regex:
            "^projects/[0-9]+/locations/global/workloadIdentityPools/[a-z0-9-]+/providers/[a-z0-9-]+$",
          says: "must be the full name of a provider: projects/NUMBER/locations/global/workloadIdentityPools/POOL/providers/PROVIDER, with the number of the project instead of its name",
        },
      },
    ),
  },
  {
    rules: [
      {
        rule: "!has(self.workloadIdentityProvider) || (has(self.serviceAccountName) && !has(self.credentialsSecretRef))",
        message:
          "gcs.workloadIdentityProvider is for Jobs that log in as their ServiceAccount: set serviceAccountName, and remove credentialsSecretRef",
        fieldPath: ".workloadIdentityProvider",
      },
    ],
  },
);

const azure: ObjectNode = object(
  "AzureStoreSpec",
  "A container in Azure Blob Storage. The container's own settings determine the access tier, encryption, and immutability.",
  {
    account: string("Name of the storage account.", {
      required: true,
      minLength: 3,
      maxLength: 24,
      pattern: {
        regex: "^[a-z0-9]+$",
        says: "must be the name of a storage account, without a domain: lowercase letters and digits",
      },
    }),
    container: string("Name of the container.", {
      required: true,
      minLength: 3,
      maxLength: 63,
      pattern: {
        regex: "^[a-z0-9]+(-[a-z0-9]+)*$",
        says: "must be the name of a container: lowercase letters, digits and single hyphens",
      },
    }),
    endpoint: string(
      "URL of the storage account. Defaults to https://ACCOUNT.blob.core.windows.net.",
      {
        maxLength: 512,
        pattern: ENDPOINT,
      },
    ),
    credentialsSecretRef: localReference(
      "A Secret with an access key of the storage account in AZURE_STORAGE_KEY. If omitted, backup and restore Jobs authenticate as the ServiceAccount in serviceAccountName.",
    ),
    serviceAccountName: dnsSubdomain(
      "Name of the ServiceAccount that backup and restore Jobs run as, if that account has access to the container through Microsoft Entra Workload ID. Defaults to an account without permissions.",
    ),
  },
);

export const STORE_SPEC: ObjectNode = object(
  "QuorateBackupStoreSpec",
  "Where snapshots are stored. Set exactly one of s3, gcs, and azure.",
  { s3, gcs, azure },
  {
    required: true,
    rules: [
      {
        rule: exactlyOne(["s3", "gcs", "azure"]),
        message:
          "exactly one of s3, gcs and azure must be set: name one store and remove the others",
      },
    ],
  },
);

export const STORE_STATUS: ObjectNode = object(
  "QuorateBackupStoreStatus",
  "Whether the store can be used.",
  {
    observedGeneration: observedGeneration(),
    message: string("Why the store cannot be used.", TEXT),
    conditions: conditions("Conditions of the store: Ready and Stalled."),
  },
);
