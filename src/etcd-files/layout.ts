/**
 * The layout of the bbolt database of etcd 3.6 and 3.7, for the code that imports and exports such databases. "The store" is
 * Quorate's own. The table has each bucket with the format of its keys and values. `main` is a revision, and `sub` numbers the
 * changes within that revision.
 *
 * ```
 * key              main, 8 bytes big-endian | '_' | sub, 8 bytes big-endian | 't' if a tombstone -> mvccpb.KeyValue
 * meta             consistent_index, term: 8 bytes big-endian | scheduledCompactRev, finishedCompactRev: a revision, 17 bytes
 *                  confState: JSON | storageVersion: text
 * lease            id, 8 bytes big-endian -> leasepb.Lease
 * alarm            etcdserverpb.AlarmMember -> nothing
 * auth             authEnabled: 1 byte | authRevision: 8 bytes big-endian
 * authUsers        name -> authpb.User
 * authRoles        name -> authpb.Role
 * members          id in hex -> JSON
 * members_removed  id in hex -> "removed"
 * cluster          clusterVersion: text | downgrade: JSON
 * ```
 */
import { Bucket } from "../backend/buckets.ts";
import { readU64 } from "../base/big-endian.ts";
import { QuorateError } from "../base/errors.ts";
import { REVISION_KEY_BYTES, writeRevisionKey } from "../mvcc/revision.ts";

export const EtcdBucket = {
  alarm: "alarm",
  auth: "auth",
  roles: "authRoles",
  users: "authUsers",
  cluster: "cluster",
  key: "key",
  lease: "lease",
  members: "members",
  membersRemoved: "members_removed",
  meta: "meta",
} as const;
export type EtcdBucket = (typeof EtcdBucket)[keyof typeof EtcdBucket];

/** In alphabetical order, as in the file. */
export const ETCD_BUCKETS: readonly EtcdBucket[] = Object.values(EtcdBucket).toSorted();

/**
 * Keys in the bucket `meta`. `scheduled` and `finished` hold the revisions of the last compaction that was begun and completed.
 */
export const MetaKey = {
  consistentIndex: "consistent_index",
  term: "term",
  scheduled: "scheduledCompactRev",
  finished: "finishedCompactRev",
  confState: "confState",
  storageVersion: "storageVersion",
} as const;

/** Keys in the bucket `cluster`. The store has them under the same names in its bucket `meta`. */
export const ClusterKey = { version: "clusterVersion", downgrade: "downgrade" } as const;

/** The byte `_` between main and sub. */
const SEPARATOR = 0x5f;
const MAIN_BYTES = 8;
const ETCD_REVISION_BYTES = REVISION_KEY_BYTES + 1;
const TOMBSTONE_SUFFIX = 0x74;

/** Size of a revision with the suffix of a tombstone. */
export const ETCD_REVISION_BYTES_MAX: number = ETCD_REVISION_BYTES + 1;

/** Converts the store's revision key (16 or 17 bytes), which begins at the offset `from`, to etcd's. */
export function toEtcdRevision(revisionKey: Uint8Array, from = 0): Buffer {
  const length = revisionKey.length - from;
  const bytes = Buffer.allocUnsafe(length + 1);
  for (let at = 0; at < length; at++)
    bytes[at < MAIN_BYTES ? at : at + 1] = revisionKey[from + at] as number;
  bytes[MAIN_BYTES] = SEPARATOR;
  return bytes;
}

/** A main revision in etcd's format. */
export function etcdRevisionOf(main: number): Buffer {
  const key = Buffer.alloc(REVISION_KEY_BYTES);
  writeRevisionKey(key, main, 0);
  return toEtcdRevision(key);
}

/**
 * Converts etcd's revision key in the bytes [from, end) to the key of its record in the store, which begins with the bucket. Null
 * if it is invalid. Throws "configuration" if the revision is valid in etcd, but exceeds the safe integers.
 */
export function recordKeyOfRevision(
  bytes: Uint8Array,
  from = 0,
  end: number = bytes.length,
): Buffer | null {
  const length = end - from;
  const tombstone = length === ETCD_REVISION_BYTES_MAX && bytes[end - 1] === TOMBSTONE_SUFFIX;
  if (length !== ETCD_REVISION_BYTES && !tombstone) return null;
  if (bytes[from + MAIN_BYTES] !== SEPARATOR) return null;
  const key = Buffer.allocUnsafe(length);
  key[0] = Bucket.keys;
  for (let at = 1; at < length; at++)
    key[at] = bytes[from + (at <= MAIN_BYTES ? at - 1 : at)] as number;
  if (!Number.isSafeInteger(readU64(key, 1 + MAIN_BYTES))) return null;
  if (Number.isSafeInteger(readU64(key, 1))) return key;
  const main = key.readBigInt64BE(1);
  if (main < 0n) return null;
  throw new QuorateError(
    "configuration",
    `the database has the revision ${main}, and Quorate supports revisions up to ${Number.MAX_SAFE_INTEGER}: copy the keys to a new cluster with etcd's "etcdctl make-mirror", and restart the clients`,
  );
}
