/**
 * The flags of `quorate archive` and `quorate-operator transfer`, in the groups in which commands take them. Here, the store is
 * the bucket or directory that holds backups and archives.
 */
import { existsSync } from "node:fs";
import { BUMP_REVISION } from "../api/bump-revision.ts";
import { DISMISSAL_PATTERN } from "../api/dismissal.ts";
import { CREDENTIAL_FLAGS } from "../process/credential-flags.ts";
import * as flag from "../process/flag.ts";

const FILE = { placeholder: "FILE" };
const DIR = { placeholder: "DIR" };
const URLS = { placeholder: "URLS" };
/** For flags that are checked only when used, so that another kind of store or source ignores them whatever their values. */
const ON_USE = { checkedOnUse: true };
const POSITIVE = { sign: "positive" } as const;
/**
 * The default deadline is no shorter than that of any backup Job. The Job's deadline should pass first, because Kubernetes
 * enforces that one and reports it to the operator.
 */
const DEADLINE_SECONDS = 86_400;
/** The shortest --interval. The archiver tells the cluster at most once a second which entries it has stored. */
const INTERVAL_MS_MIN = 1_000;

export const STORE = {
  "store-dir": flag.text(null, "use this existing directory as the store", DIR),
  store: flag.choice(
    ["s3", "gcs", "azure", "claim"],
    null,
    "kind of store, unless --store-dir is set: s3, gcs, azure, or claim (default: s3)",
    ON_USE,
  ),
  "claim-root": flag.text(
    null,
    "directory at which the Kubernetes volume is mounted, if --store is claim",
    DIR,
  ),
  "s3-bucket": flag.text(
    null,
    "name of the S3 bucket; uses AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY if they are set, otherwise the machine's credentials",
  ),
  "s3-region": flag.text(null, "region of the bucket"),
  "s3-endpoint": flag.text(null, "endpoint of an S3-compatible service other than Amazon S3"),
  "s3-path-style": flag.boolean(
    false,
    "put the bucket's name in the path of the URL instead of the host name",
  ),
  "s3-ca-file": flag.text(null, "CA certificates of the S3 service", FILE),
  "s3-checksums": flag.choice(
    ["WhenRequired", "WhenSupported"],
    "WhenRequired",
    "when to send checksums: WhenRequired or WhenSupported",
    ON_USE,
  ),
  "s3-storage-class": flag.text(null, "storage class of new objects"),
  "s3-encryption": flag.choice(
    ["AES256", "aws:kms", "aws:kms:dsse"],
    null,
    "server-side encryption: AES256, aws:kms or aws:kms:dsse",
    ON_USE,
  ),
  "s3-kms-key-id": flag.text(null, "KMS key for --s3-encryption"),
  "s3-lock-days": flag.integer(
    0,
    "number of days for which Object Lock protects new objects; 0 means no lock",
    {
      min: 0,
      ...ON_USE,
    },
  ),
  "s3-lock-mode": flag.choice(
    ["Governance", "Compliance"],
    "Governance",
    "Object Lock mode: Governance or Compliance",
    ON_USE,
  ),
  "gcs-bucket": flag.text(null, "name of the Google Cloud Storage bucket, if --store is gcs"),
  "gcs-endpoint": flag.text(
    null,
    "URL of a compatible service to use instead of Google Cloud Storage",
  ),
  "gcs-key-file": flag.text(
    null,
    "file with the key of a service account (default: the machine's credentials)",
    FILE,
  ),
  "gcs-identity-provider": flag.text(
    null,
    "workload identity provider that accepts the token in --gcs-token-file",
  ),
  "gcs-token-file": flag.text(null, "file with the token for --gcs-identity-provider", FILE),
  "azure-account": flag.text(
    null,
    "name of the storage account, if --store is azure; uses AZURE_STORAGE_KEY if it is set, otherwise a workload identity",
  ),
  "azure-container": flag.text(null, "name of the container in --azure-account"),
  "azure-endpoint": flag.text(null, "URL of a service to use instead of Azure's public cloud"),
  "encryption-key-file": flag.text(
    null,
    "file with one encryption key per line, each 32 bytes in base64; the first key encrypts, and every key can decrypt",
    FILE,
  ),
};

/** Where in the store the data of a cluster are. */
export const PLACE = {
  cluster: flag.text(null, "name of the cluster", { placeholder: "NAME" }),
  path: flag.text(null, "folder in the store that holds all archives or backups", DIR),
};

/** The flags of every command that ends by itself. */
export const ONE_TIME = {
  "deadline-seconds": flag.integer(
    DEADLINE_SECONDS,
    "fail if the command takes longer than this many seconds",
    { min: 0 },
  ),
  result: flag.text(null, "also write the result to this file", FILE),
};

/** How to reach a running cluster. */
export const CONNECTION = {
  endpoints: flag.text(null, "client URLs of all members", URLS),
  "tls-dir": flag.text(null, "folder with ca.crt, tls.crt and tls.key", DIR),
  "server-names": flag.list(
    "",
    "names to accept in the members' certificates, instead of the host names in --endpoints",
  ),
};

/** The cluster to back up or archive, and which of its members to read. */
export const SOURCE = {
  ...CONNECTION,
  "root-passwords": flag.text(
    null,
    'file with the password of the user root, or with a JSON list of passwords to try, such as ["new", "old"]',
    FILE,
  ),
  source: flag.choice(
    ["PreferFollower", "Leader", "Any"],
    "PreferFollower",
    "member to read from: PreferFollower, Leader or Any",
  ),
};

/** The archiver also takes the flags with which `quorate ctl` connects, instead of --tls-dir and --root-passwords. */
export const ARCHIVED = {
  ...SOURCE,
  ...CREDENTIAL_FLAGS,
  user: { ...CREDENTIAL_FLAGS.user, help: "user with the role root, written as name[:password]" },
};

export const CLUSTER_ID = {
  "cluster-id": flag.map(
    flag.text(
      null,
      "use only the data of the cluster with this ID, and of the clusters that it has replaced",
      {
        placeholder: "ID",
        ...ON_USE,
      },
    ),
    (text, { reject }) =>
      /^[0-9a-f]{1,16}$/i.test(text)
        ? BigInt(`0x${text}`).toString(16)
        : reject("a hexadecimal number"),
  ),
};

/** Selects the state to read from an archive; by default the newest. */
export const TARGET = {
  ...CLUSTER_ID,
  "to-time": flag.text(
    null,
    "use the data as of this time, such as 2026-12-19T10:14:59Z (default: the latest data)",
    { placeholder: "TIME" },
  ),
  "to-revision": flag.integer(null, "use the data as of this revision", { min: 0, ...ON_USE }),
};

/** Splits a command at its spaces, unless all of it is the path of a file. */
function commandWords(text: string): string[] {
  return existsSync(text) ? [text] : text.split(" ");
}

export const QUORATE = {
  quorate: flag.map(
    flag.text(
      "quorate",
      "command that starts quorate, which should be the same program that the members run",
      { placeholder: "COMMAND" },
    ),
    commandWords,
  ),
};

/** The flags of the archiver, `quorate archive run`. */
export const ARCHIVER = {
  interval: flag.map(
    flag.duration(
      "5s",
      "how often to upload the log to the store; changes since the last upload can be lost",
      POSITIVE,
    ),
    (ms, { reject }) => (ms < INTERVAL_MS_MIN ? reject("at least 1s") : ms),
  ),
  "base-every": flag.duration("6h", "time between two snapshots", POSITIVE),
  window: flag.duration("168h", "how far back a restore can go", POSITIVE),
  dismiss: flag.map(
    flag.list(
      "",
      "last states of other histories that need not be kept beyond --window, as 'archive status' prints them",
      { placeholder: "ID@TIME" },
    ),
    // Members that start empty with the same flags get the same ID again, so an ID alone could dismiss a later history.
    (words, { reject }) =>
      words.every((word) => DISMISSAL_PATTERN.test(word) && word.includes("@"))
        ? words
        : reject("a list of ID@TIME, as 'archive status' prints it"),
  ),
  port: flag.integer(
    8080,
    "port that serves /status, /metrics, and /healthz; 0 turns these endpoints off",
    { min: 0 },
  ),
  host: flag.text(null, "listen only on this address", { placeholder: "ADDRESS" }),
};

/** For `archive extract` and `archive prove`, which restore the archive to a temporary folder. */
export const WORK = {
  quorate: flag.map(
    flag.text(
      null,
      "command that starts quorate (default: this program, or for quorate-operator, the quorate on the PATH)",
      { placeholder: "COMMAND" },
    ),
    commandWords,
  ),
  dir: flag.text(null, "folder for temporary files", DIR),
};
export const EXTRACT = {
  prefix: flag.text(null, "print only the keys with this prefix", { takesBytes: true }),
};

/** Which backup owns the files. */
export const OWNER = {
  "backup-name": flag.text(null, "name of the QuorateBackup"),
  "backup-uid": flag.text(null, "UID of the QuorateBackup"),
};

/** The files that `transfer exists` looks for. These keys name objects in the bucket or directory, not keys of a cluster. */
export const KEYS = {
  keys: flag.list("", "comma-separated keys of the files in the store"),
};

/** The flags of `transfer backup`. */
export const BACKUP = {
  ...OWNER,
  "backup-namespace": flag.text(null, "namespace of the QuorateBackup"),
  "server-version": flag.text(
    null,
    "version of the members, which is recorded in the backup's manifest",
  ),
  compression: flag.choice(["Gzip", "None"], "Gzip", "compression of the snapshot: Gzip or None"),
  verify: flag.boolean(false, "read the stored snapshot back and verify it"),
};

/** The stored snapshot to restore or verify. */
export const SNAPSHOT = {
  key: flag.text(
    null,
    "key of the snapshot in the store; if not set, the command reads the archive of --cluster",
  ),
  sha256: flag.text(null, "expected hash of the stored snapshot"),
};

/** A relay is a process that serves the backups on a volume to pods that cannot mount that volume. */
export const RELAY_KEY = {
  "relay-key-file": flag.text(
    null,
    "file with the secret that a relay shares with its readers",
    FILE,
  ),
};

/** For commands that can read the store through a relay. */
export const RELAYED = {
  ...RELAY_KEY,
  relay: flag.text(null, "read the store through this relay", { placeholder: "HOST:PORT" }),
};

/** The flags of `transfer verify`. */
export const CHECK = {
  ...QUORATE,
  "check-program": flag.boolean(false, "also check that the members' program can restore archives"),
};

/** A running cluster to copy, instead of a snapshot. */
export const FOLLOW = {
  ...CONNECTION,
  ...CLUSTER_ID,
  follow: flag.choice(
    ["etcd", "quorate"],
    null,
    "copy the cluster at --endpoints, and then follow it; the value is the kind of that cluster: etcd or quorate",
  ),
  user: flag.text(null, "user to log in as in the followed cluster"),
  "password-file": flag.text(null, "file with the password of --user", FILE),
};

/** The member that a restore creates. */
export const MEMBER = {
  ...QUORATE,
  "data-dir": flag.text(null, "data directory of the member", DIR),
  nonce: flag.text(
    null,
    "unique ID of this restore, so that a retry does not restore the data twice",
  ),
  "in-place": flag.boolean(false, "replace existing data"),
  "build-only": flag.boolean(
    false,
    "build the new data, but leave the existing data in place until 'replace' runs",
  ),
  member: flag.text(null, "name of the member"),
  "initial-cluster": flag.text(null, "members of the restored cluster"),
  "initial-cluster-token": flag.text(null, "token of the restored cluster"),
  "peer-urls": flag.text(null, "peer URLs of the member", URLS),
  "bump-revision": flag.integer(BUMP_REVISION, "number to add to the revision", { min: 0 }),
  "min-revision": flag.integer(
    0,
    "lowest acceptable revision after the restore; --bump-revision is added as often as it takes to reach it",
    { min: 0 },
  ),
  "raise-to": flag.integer(
    0,
    "raise the revision to exactly this number, unless --bump-revision or --min-revision gives a higher one",
    { min: 0 },
  ),
  incarnation: flag.integer(1, "incarnation (recovery epoch) of the restored member", { min: 0 }),
};

export const SET_ASIDE = {
  "set-aside": flag.text(null, "directory with the previous data of an earlier restore", DIR),
};

/** A command only warns of the flags of other commands, so that a script can pass the same flags to all of them. */
export const EVERY_FLAG = {
  ...STORE,
  ...PLACE,
  ...ONE_TIME,
  ...ARCHIVED,
  ...TARGET,
  ...ARCHIVER,
  ...WORK,
  ...EXTRACT,
  ...BACKUP,
  ...KEYS,
  ...SNAPSHOT,
  ...RELAYED,
  ...CHECK,
  ...SET_ASIDE,
  ...FOLLOW,
  ...MEMBER,
};
