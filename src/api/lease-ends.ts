/**
 * Lists the reasons why a lease can end, which "A lease or lock ended" in docs/troubleshooting.md explains. The names are values
 * of a metric's label, and are stored in events, so they must never change.
 */
import type { Key } from "../base/bytes.ts";

/** The reasons for which the cluster is to blame: it did not let the client renew the lease. */
export const CLUSTER_FAULTS = ["leaderLost", "serverSlow", "memberLost"] as const;

export const END_REASONS = [
  "revoked",
  "neverRenewed",
  "clientSilent",
  "disconnected",
  "rejected",
  ...CLUSTER_FAULTS,
  "unknown",
] as const;

export type ClusterFault = (typeof CLUSTER_FAULTS)[number];
export type EndReason = (typeof END_REASONS)[number];

export function isClusterFault(reason: string): reason is ClusterFault {
  return CLUSTER_FAULTS.some((fault) => fault === reason);
}

/** Parses a reason. Returns "unknown" for any other text, because a newer release may know more reasons. */
export function toEndReason(text: string): EndReason {
  return END_REASONS.find((reason) => reason === text) ?? "unknown";
}

/**
 * Returns the name of the lock or election that the key is queued for, or null if it does not look like such a key. Such a key
 * consists of the name, a slash, and the id of the key's own lease. The libraries of etcd and Quorate write that id in
 * hexadecimal, and Vitess writes it in decimal. With lease 255, both "jobs/ff" and "jobs/255" give "jobs".
 */
export function lockNameOf(key: Key, lease: bigint): Key | null {
  const slash = key.lastIndexOf("/");
  if (slash < 0) return null;
  const suffix = key.slice(slash + 1);
  if (!/^-?[\da-f]{1,20}$/.test(suffix)) return null;
  // The two hexadecimal forms differ only for a negative id, which may be written with a sign or as an unsigned number.
  const idForms = [lease.toString(16), BigInt.asUintN(64, lease).toString(16), lease.toString()];
  return idForms.includes(suffix) ? (key.slice(0, slash) as Key) : null;
}
