/**
 * Copies the leases of the etcd that this cluster follows in a live migration. etcd has no stream that reports leases, so they
 * are found in two ways. Each watch event names the lease of its key (`missingFor`), and a periodic listing finds the leases
 * that have no keys or have ended (`difference`).
 */
import type { StoredLease } from "../../../src/api/gen/command.ts";
import { Lease } from "../../../src/api/gen/methods.ts";
import type { Client, MemberCallOptions, WatchEvent } from "../../../src/client/client.ts";
import { NO_LEASE } from "../../../src/lease/lessor.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

export interface LeaseDifference {
  /** Leases that this cluster does not have yet. */
  readonly leases: readonly StoredLease[];
  /** Leases that etcd does not list. The state machine revokes such a lease only if it has no keys here anymore. */
  readonly revokedLeases: readonly bigint[];
}

/** The most requests that are sent to etcd at a time. */
export const CONCURRENT_REQUESTS_MAX = 64;
/**
 * The TTL, in seconds, for a lease that an event names but that has already ended in etcd. The value hardly matters, because one
 * of the next revisions deletes the keys of such a lease.
 */
const ENDED_TTL = 60;

/** An etcd member lists only the leases that it has applied, so a member that is behind may leave out the newest ones. */
export type ListedBy = "anyMember" | "caughtUpMember";

export class EtcdLeases {
  readonly #replica: Pick<Replica, "machine">;
  readonly #client: Client;
  /** Leases that are proposed, and may not be applied yet. */
  readonly #proposed = new Set<bigint>();

  constructor(replica: Pick<Replica, "machine">, client: Client) {
    this.#replica = replica;
    this.#client = client;
  }

  /** Returns the leases that the events need and that this cluster does not have yet. They count as proposed from now on. */
  async missingFor(
    events: readonly WatchEvent[],
    signal: AbortSignal,
  ): Promise<Map<bigint, StoredLease>> {
    const ids = events.map(({ row }) => row.lease).filter((id) => id !== NO_LEASE);
    return await this.#fetchMissing(ids, signal);
  }

  /** Returns what has to change so that this cluster has the same leases as etcd. */
  async difference(signal: AbortSignal, from: ListedBy): Promise<LeaseDifference> {
    const { lessor } = this.#replica.machine;
    const idsHere = lessor.list();
    const idsInEtcd = await (from === "caughtUpMember"
      ? this.#listFromCaughtUpMember(signal)
      : this.#list({ signal }));
    for (const id of this.#proposed) if (lessor.has(id)) this.#proposed.delete(id);
    const inEtcd = new Set(idsInEtcd);
    return {
      leases: [...(await this.#fetchMissing(idsInEtcd, signal)).values()],
      revokedLeases: idsHere.filter((id) => !inEtcd.has(id)),
    };
  }

  async #list(options: MemberCallOptions): Promise<readonly bigint[]> {
    const { leases } = await this.#client.call(Lease.leaseLeases, {}, "read", options);
    return leases.map(({ id }) => id);
  }

  /** Returns the lease IDs from the first etcd member that has caught up with the others. */
  async #listFromCaughtUpMember(signal: AbortSignal): Promise<readonly bigint[]> {
    const cancelOthers = new AbortController();
    const requestSignal = AbortSignal.any([signal, cancelOthers.signal]);
    const lists = this.#client.endpoints.map(async (endpoint) => {
      const options = { endpoint, signal: requestSignal };
      // A linearizable read of any key waits until the member has caught up.
      await this.#client.kv.range("\0", { ...options, countOnly: true });
      return await this.#list(options);
    });
    try {
      return await Promise.any(lists);
    } catch (thrown) {
      throw thrown instanceof AggregateError ? thrown.errors[0] : thrown;
    } finally {
      cancelOthers.abort();
    }
  }

  /**
   * Asks etcd for the TTLs of the leases that are neither here nor proposed. Returns those leases, and marks them as proposed.
   */
  async #fetchMissing(
    ids: readonly bigint[],
    signal: AbortSignal,
  ): Promise<Map<bigint, StoredLease>> {
    const { lessor } = this.#replica.machine;
    const unknown = [...new Set(ids)].filter((id) => !lessor.has(id) && !this.#proposed.has(id));
    const found = new Map<bigint, StoredLease>();
    for (let from = 0; from < unknown.length; from += CONCURRENT_REQUESTS_MAX) {
      const batch = unknown.slice(from, from + CONCURRENT_REQUESTS_MAX);
      for (const lease of await Promise.all(batch.map((id) => this.#fetchLease(id, signal)))) {
        found.set(lease.id, lease);
        this.#proposed.add(lease.id);
      }
    }
    return found;
  }

  async #fetchLease(id: bigint, signal: AbortSignal): Promise<StoredLease> {
    const { grantedTtl } = await this.#client.leases.timeToLive(id, { signal });
    return { id, ttl: grantedTtl > 0 ? grantedTtl : ENDED_TTL, remainingTtl: 0 };
  }
}
