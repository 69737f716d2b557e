/** The cluster that this one follows: how members, and the Job that copies its data, reach it, and what depends on it. */
import { durationMs } from "../../../src/process/duration.ts";
import { type ObservedState, valueOf } from "./observed-state.ts";

/** Recorded in the journal, since the members' template has these as flags. */
export interface FollowedCluster {
  readonly source: "etcd" | "quorate";
  readonly endpoints: readonly string[];
  /** Name in its certificates; null: the host of each URL. */
  readonly serverName: string | null;
  /** Null: members trust the certificate authorities of their image, and have no certificate. */
  readonly tls: {
    readonly secretName: string;
    /** Whether the Secret has a client certificate beside the authorities. */
    readonly hasCertificate: boolean;
  } | null;
  /** Null: the certificate is that of a root user, or there is no authentication. */
  readonly user: { readonly secretName: string; readonly name: string } | null;
  /** Null: reads are answered however old the data are. */
  readonly maxStaleness: string | null;
}

/** Whether this cluster takes no writes because it follows another one. False if that is unknown. */
export function isFollowing({ following }: Pick<ObservedState, "following">): boolean {
  const phase = valueOf(following ?? undefined)?.phase ?? "Off";
  return phase !== "Off";
}

/**
 * Whether members refuse reads, since their data are older than `maxStaleness` allows. They are not ready then, and nothing is
 * wrong with them.
 */
export function isOutdatedReplica(
  observed: Pick<ObservedState, "following">,
  followed: FollowedCluster | undefined,
): boolean {
  const maxStaleness = followed?.maxStaleness ?? null;
  if (maxStaleness === null || !isFollowing(observed)) return false;
  const lagMs = valueOf(observed.following ?? undefined)?.lagMs ?? null;
  return lagMs === null || lagMs > durationMs(maxStaleness);
}
