/** Computes the ids of members and clusters. An id is the first 8 bytes of a SHA-1 hash, big-endian. */
import { createHash } from "node:crypto";
import type { MemberId } from "../../../src/raft/types.ts";

/**
 * The `Identity.idSeed` of a cluster that began empty. A restore, an adoption, and a forced cluster set another one, and a member
 * that joins takes that of its cluster. Before 0.5.0, a forced cluster kept its seed.
 */
export const FIRST_ID_SEED = 1n;

/**
 * Hashes the sorted peer URLs and the cluster token. `addedAtMs` is null for the first members of a cluster, because
 * each of them must compute the same ids. For a member added later, the time makes the id new even if its URLs are not.
 */
export function memberId(
  peerUrls: readonly string[],
  token: string,
  addedAtMs: number | null,
): MemberId {
  const hash = createHash("sha1")
    .update([...peerUrls].sort().join(""))
    .update(token);
  if (addedAtMs !== null) hash.update(String(addedAtMs));
  return idFromDigest(hash.digest()) as MemberId;
}

/** Hashes the ids of the cluster's first members. */
export function clusterId(members: readonly MemberId[]): bigint {
  const hash = createHash("sha1");
  for (const id of members.toSorted((a, b) => (a < b ? -1 : 1))) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(id);
    hash.update(bytes);
  }
  return idFromDigest(hash.digest());
}

/**
 * Returns the id of the cluster that a single member forms when it is forced to continue alone (node/server/boot/force-new.ts).
 * `label` is the nonce of the boot ticket or the id of that member, so that two members that are forced separately get different
 * cluster ids.
 */
export function forcedClusterId(oldClusterId: bigint, label: string): bigint {
  const text = `${oldClusterId.toString(16)}#${label}`;
  return idFromDigest(createHash("sha1").update(text).digest());
}

/** Never returns 0, which stands for no member or no cluster. */
function idFromDigest(digest: Buffer): bigint {
  const id = digest.readBigUInt64BE(0);
  return id === 0n ? 1n : id;
}
