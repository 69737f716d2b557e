/**
 * Keeps the leases that were copied from etcd alive after this cluster has taken over from it. The takeover stops etcd's writes,
 * but etcd still renews leases, so a client that has not moved yet believes that it holds its locks. If the same lease expired
 * here, another client could get the lock. So for as long as etcd answers, the leader renews each lease that is about to expire
 * here and has more time left in etcd.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Lease } from "../../../src/api/gen/methods.ts";
import { type Backoff, backoffMs } from "../../../src/base/backoff.ts";
import type { Client } from "../../../src/client/client.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { connectToOtherCluster } from "./connection.ts";
import type { StandbyContext } from "./context.ts";
import { CONCURRENT_REQUESTS_MAX } from "./etcd-leases.ts";

const CHECK_EVERY_MS = 250;
const BACKOFF: Backoff = { firstMs: 1_000, longestMs: 8_000 };
/** etcd is asked about a lease once the lease has fewer than this many seconds left here. */
const DUE_SECONDS = 3;

/** Resolves once all leases that came from etcd have ended here, or the signal is aborted. Never rejects. */
export async function keepInheritedLeases(
  context: StandbyContext,
  signal: AbortSignal,
): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++) {
    try {
      await using client = await connectToOtherCluster(context.replica.config.follow, signal);
      await renewWhileLeasesRemain(context, client, signal);
      return;
    } catch {
      // Keep trying. A stopped etcd renews nothing, but it looks the same as an etcd that is only cut off from this cluster.
      await sleep(backoffMs(BACKOFF, failures), null, { signal }).catch(() => {});
    }
  }
}

async function renewWhileLeasesRemain(
  context: StandbyContext,
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  const { header, leases } = await client.call(Lease.leaseLeases, {}, "read", { signal });
  // Stop if the endpoints now belong to another cluster than the etcd that was followed.
  if (header?.clusterId !== context.replica.machine.following.record.clusterId) return;
  /** When to check each of etcd's leases next, by lease ID. */
  const nextCheckAtMs = new Map(leases.map(({ id }) => [id, 0]));
  while (nextCheckAtMs.size > 0) {
    const due = findDueLeases(context.replica, nextCheckAtMs);
    for (let from = 0; from < due.length; from += CONCURRENT_REQUESTS_MAX) {
      const batch = due.slice(from, from + CONCURRENT_REQUESTS_MAX);
      await Promise.all(batch.map((id) => maybeRenew(context, client, id, signal)));
    }
    await sleep(CHECK_EVERY_MS, null, { signal });
  }
}

/** Returns the leases that are about to expire here. Schedules the next check of the others, and forgets those that ended. */
function findDueLeases(
  { machine }: Replica,
  nextCheckAtMs: Map<bigint, number>,
): readonly bigint[] {
  const now = performance.now();
  const due: bigint[] = [];
  for (const [id, atMs] of nextCheckAtMs) {
    if (atMs > now) continue;
    const secondsLeft = machine.lessor.timeToLive(id, now)?.ttl;
    if (secondsLeft === undefined) nextCheckAtMs.delete(id);
    else if (secondsLeft < DUE_SECONDS) due.push(id);
    else nextCheckAtMs.set(id, now + (secondsLeft - DUE_SECONDS) * 1000);
  }
  return due;
}

async function maybeRenew(
  context: StandbyContext,
  client: Client,
  id: bigint,
  signal: AbortSignal,
): Promise<void> {
  const ttlInEtcd = (await client.leases.timeToLive(id, { signal })).ttl;
  // A lease that has ended here in the meantime gets Infinity, so that it is not renewed.
  const ttlHere = context.replica.machine.lessor.timeToLive(id, performance.now())?.ttl ?? Infinity;
  // Both TTLs are rounded down, so the lease may last longer in etcd even if the numbers are equal.
  if (ttlInEtcd > 0 && ttlInEtcd >= ttlHere) await context.leases.renew(id);
}
