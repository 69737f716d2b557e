/**
 * Lists the reasons why a lease can end. The names are values of a metric's label, and are stored in events, so they must never
 * change.
 */
import type { Key } from "../base/bytes.ts";

/** The cluster did not let the client renew the lease. */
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

/** A newer release may know more reasons. */
export function toEndReason(text: string): EndReason {
  return END_REASONS.find((reason) => reason === text) ?? "unknown";
}

/**
 * The name of the lock or election in whose queue the key stands; null if it does not look like such a key. The key is the name,
 * a slash, and its own lease: in hexadecimal from etcd's and Quorate's libraries, in decimal from Vitess.
 */
export function lockNameOf(key: Key, lease: bigint): Key | null {
  const slash = key.lastIndexOf("/");
  if (slash < 0 || !/^-?[\da-f]{1,20}$/.test(key.slice(slash + 1))) return null;
  const forms = [lease.toString(16), BigInt.asUintN(64, lease).toString(16), lease.toString()];
  return forms.includes(key.slice(slash + 1)) ? (key.slice(0, slash) as Key) : null;
}
