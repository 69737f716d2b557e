/** Decides why a lease has ended. */
import type { EndReason } from "../../src/api/lease-ends.ts";
import type { Holder } from "./lease-holder.ts";
import type { Blame, LeaseOutages } from "./lease-outages.ts";

export interface Ending {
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
  readonly blame: Blame | null;
}

export function judgeEnding(ending: Ending, outages: LeaseOutages): Verdict {
  const { holder, isExpired, isQueued } = ending;
  // If the cluster is not to blame, a lease that a client has revoked always has the reason "revoked".
  const plain = (reason: EndReason): Verdict => ({
    reason: isExpired ? reason : "revoked",
    blame: null,
  });
  if (holder === null) return plain("unknown");
  // `isKept` says that a client has tried to renew the lease.
  if (!holder.isKept && !isQueued) return plain("neverRenewed");
  if (holder.rejectedMs !== null) return plain("rejected");
  const blame = blameCluster(ending, holder, outages);
  if (blame !== null) return { reason: blame.fault, blame };
  const { member, closedMs } = holder.connection;
  // The client used a member with an older release, which does not report whether the client is still connected.
  if (member === 0n) return plain("unknown");
  return plain(closedMs === null ? "clientSilent" : "disconnected");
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
  const after = (fromMs: number): Blame | null =>
    outages.blame({ fromMs, toMs: fromMs + ttlMs, member, leftMs }, isExpired);
  // A lapse is an earlier gap between two renewals that was long enough for the client to give up. Examine that gap first.
  const lapsed = holder.lapse === null ? null : after(holder.lapse.fromMs);
  return lapsed ?? (holder.isOverdue(ttlMs, nowMs) ? after(holder.lastMs) : null);
}
