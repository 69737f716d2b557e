/**
 * Decides why a lease has ended: because of its client, or because an outage of the cluster kept the client from renewing it.
 * `lease-holders.ts` asks when a lease expires or is revoked, and records the answer.
 */
import type { EndReason } from "../../src/api/lease-ends.ts";
import type { Holder } from "./lease-holder.ts";
import type { Blame, LeaseOutages } from "./lease-outages.ts";

export interface Ending {
  /** What this member knows about the client that was granted the lease or last renewed it; null if nothing. */
  readonly holder: Holder | null;
  readonly ttlMs: number;
  /** True if the leader has ended the lease, and false if a client has revoked it. */
  readonly isExpired: boolean;
  /** Whether the lease has a key in the queue of a lock, which shows that its client meant to renew it. */
  readonly isQueued: boolean;
  readonly nowMs: number;
}

export interface Verdict {
  readonly reason: EndReason;
  /** The outage that caused the end; null if the cluster is not to blame. */
  readonly blame: Blame | null;
}

export function judgeEnding(ending: Ending, outages: LeaseOutages): Verdict {
  const { holder, isExpired, isQueued } = ending;
  // A verdict that does not blame the cluster. The given reason applies only to an expiry; a revoked lease is just "revoked".
  const withoutBlame = (expiryReason: EndReason): Verdict => ({
    reason: isExpired ? expiryReason : "revoked",
    blame: null,
  });
  if (holder === null) return withoutBlame("unknown");
  const wasMeantToBeRenewed = holder.wasRenewalTried || isQueued;
  if (!wasMeantToBeRenewed) return withoutBlame("neverRenewed");
  if (holder.rejectedMs !== null) return withoutBlame("rejected");
  const blame = blameCluster(ending, holder, outages);
  if (blame !== null) return { reason: blame.fault, blame };
  const { closedMs } = holder.connection;
  return withoutBlame(closedMs === null ? "clientSilent" : "disconnected");
}

/**
 * Returns the outage of the cluster that made the client lose its lease, or null. An outage seldom ends a lease itself, since a
 * new leader starts the TTL again. But the client gives up once it has had no answer for a whole TTL, and then revokes the lease
 * or lets it expire. So the period to examine is one TTL from the last renewal.
 */
function blameCluster(
  { ttlMs, isExpired, nowMs }: Ending,
  holder: Holder,
  outages: LeaseOutages,
): Blame | null {
  const { member, closedMs } = holder.connection;
  const leftMs = closedMs ?? Number.POSITIVE_INFINITY;
  const blameInTtlFrom = (fromMs: number): Blame | null =>
    outages.blame({ fromMs, toMs: fromMs + ttlMs, member, disconnectedMs: leftMs }, isExpired);
  // A lapse is an earlier gap between two renewals that was long enough for the client to give up. Examine that gap first.
  const blameForLapse = holder.lapse === null ? null : blameInTtlFrom(holder.lapse.fromMs);
  if (blameForLapse !== null) return blameForLapse;
  // A client whose last renewal is recent had no reason to give up.
  return holder.isOverdue(ttlMs, nowMs) ? blameInTtlFrom(holder.ttlStartMs) : null;
}
