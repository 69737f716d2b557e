/**
 * Copies the leases of a followed etcd, which has no stream that reports them. Each event names the lease of its key, and a
 * regular listing finds the leases without keys.
 */
import type { StoredLease } from "../../src/api/gen/command.ts";
import { Lease } from "../../src/api/gen/methods.ts";
import type { Client, MemberCallOptions, WatchEvent } from "../../src/client/client.ts";
import { NO_LEASE } from "../../src/lease/lessor.ts";
import type { Replica } from "../consensus/replica.ts";

export interface LeaseDifference {
  /** Leases that this cluster does not have yet. */
  readonly leases: readonly StoredLease[];
  /** Leases that have ended. Those whose keys are not deleted here yet must be kept. */
  readonly revokedLeases: readonly bigint[];
}

/** The most requests that are sent to etcd at a time. */
const QUESTIONS_MAX = 64;
/**
 * The TTL, in seconds, for a lease that an event names but that has already ended in etcd. The value hardly matters, because one
 * of the next revisions deletes the keys of such a lease.
 */
const ENDED_TTL = 60;

export class EtcdLeases {
  readonly #context: Pick<Replica, "machine">;
  readonly #client: Client;
  /** Leases that are proposed, and may not be applied yet. */
  readonly #proposed = new Set<bigint>();

  constructor(context: Pick<Replica, "machine">, client: Client) {
    this.#context = context;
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

  /**
   * Returns what has to change so that this cluster has the same leases as etcd. An etcd member lists only the leases that it has
   * applied, so a member that is behind may leave out the newest ones until a later listing. With `exactly`, only a member that
   * has caught up is asked.
   */
  async difference(signal: AbortSignal, exactly: boolean): Promise<LeaseDifference> {
    const { lessor } = this.#context.machine;
    const idsHere = lessor.list();
    const idsInEtcd = await (exactly ? this.#listExactly(signal) : this.#list({ signal }));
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
  async #listExactly(signal: AbortSignal): Promise<readonly bigint[]> {
    const ending = new AbortController();
    const either = AbortSignal.any([signal, ending.signal]);
    const lists = this.#client.endpoints.map(async (endpoint) => {
      const options = { endpoint, signal: either };
      // A linearizable read of any key waits until the member has caught up.
      await this.#client.kv.range("\0", { ...options, countOnly: true });
      return await this.#list(options);
    });
    try {
      return await Promise.any(lists);
    } catch (thrown) {
      throw thrown instanceof AggregateError ? thrown.errors[0] : thrown;
    } finally {
      ending.abort();
    }
  }

  /**
   * Asks etcd for the TTLs of the leases that are neither here nor proposed. Returns those leases, and marks them as proposed.
   */
  async #fetchMissing(
    ids: readonly bigint[],
    signal: AbortSignal,
  ): Promise<Map<bigint, StoredLease>> {
    const { lessor } = this.#context.machine;
    const unknown = [...new Set(ids)].filter((id) => !lessor.has(id) && !this.#proposed.has(id));
    const found = new Map<bigint, StoredLease>();
    for (let from = 0; from < unknown.length; from += QUESTIONS_MAX) {
      const some = unknown.slice(from, from + QUESTIONS_MAX);
      for (const lease of await Promise.all(some.map((id) => this.#ask(id, signal)))) {
        found.set(lease.id, lease);
        this.#proposed.add(lease.id);
      }
    }
    return found;
  }

  async #ask(id: bigint, signal: AbortSignal): Promise<StoredLease> {
    const { grantedTtl } = await this.#client.leases.timeToLive(id, { signal });
    return { id, ttl: grantedTtl > 0 ? grantedTtl : ENDED_TTL, remainingTtl: 0 };
  }
}
