/**
 * Lists the reasons why a lease can end. The names are values of a metric's label, and are stored in events, so they must never
 * change.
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
 * hexadecimal, and Vitess writes it in decimal.
 */
export function lockNameOf(key: Key, lease: bigint): Key | null {
  const slash = key.lastIndexOf("/");
  if (slash < 0 || !/^-?[\da-f]{1,20}$/.test(key.slice(slash + 1))) return null;
  const forms = [lease.toString(16), BigInt.asUintN(64, lease).toString(16), lease.toString()];
  return forms.includes(key.slice(slash + 1)) ? (key.slice(0, slash) as Key) : null;
}
