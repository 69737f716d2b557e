/**
 * Keeps the leases that have ended recently, so that a user can ask why a lease or a lock ended.
 *
 * The member that proposed the lease's revocation "explains" the end, which means that it determines the reason. That member
 * counts the end, logs it, and stores it as an event, which survives a restart. Its peers keep a copy in memory, in case that
 * member is down when a client asks.
 */
import { hash } from "node:crypto";
import {
  decodeLeaseEnd,
  encodeLeaseEnd,
  type LeaseEnd,
  type LeaseInfo,
} from "../../src/api/gen/holders.ts";
import {
  END_REASONS,
  type EndReason,
  isClusterFault,
  lockNameOf,
  toEndReason,
} from "../../src/api/lease-ends.ts";
import { equalBytes, fromKey, type Key, toKey } from "../../src/base/bytes.ts";
import type { Logger } from "../../src/base/ports.ts";
import type { EventRecord } from "./event-record.ts";

/** How many ends are kept in memory. Each reason has its own limit, so that frequent reasons do not displace the others. */
const KEPT_PER_REASON = 500;
/** The most ends a second that get their own log line. One more line counts the others. */
const LINES_PER_SECOND = 10;
/** The most revocations a second that are stored as events. A busy lock causes thousands. */
const STORED_REVOCATIONS_PER_SECOND = 10;
const SECOND_MS = 1_000;
const DIGEST_BYTES = 8;
/** An event stores the digests of at most this many keys and lock names, instead of the keys themselves. */
const DIGESTS_MAX = 8;

export type ExplainedEnd = LeaseEnd & { readonly lease: LeaseInfo; readonly reason: EndReason };

export interface KeptEnd {
  /** The lease has no keys if the end was read from a stored event. */
  readonly end: ExplainedEnd;
  /** For an end that was read from a stored event, the digests of what `keysAndLocksOf` returned; otherwise null. */
  readonly digests: readonly Uint8Array[] | null;
}

/** The last `KEPT_PER_REASON` ends that have one reason, in the order in which they were added. */
interface RecentEnds {
  /** An encoded `LeaseEnd` in a string takes a fraction of the memory of its objects, and refers to no buffer of a request. */
  readonly ends: { readonly unixMs: number; readonly encoded: Key }[];
  /** The time of the newest end that was dropped; 0 if none was. */
  droppedUnixMs: number;
}

interface EndsContext {
  readonly events: EventRecord;
  readonly logger: Logger;
}

export class EndedLeases {
  /** The ends that this member has explained since its start. */
  readonly counts: Map<EndReason, number> = new Map(END_REASONS.map((reason) => [reason, 0]));
  readonly #context: EndsContext;
  readonly #recentByReason = new Map<EndReason, RecentEnds>();
  #secondBeganMs = Number.NEGATIVE_INFINITY;
  /** The ends in this second that count toward the two limits per second, including those beyond the limits. */
  #logAttemptsThisSecond = 0;
  #storeAttemptsThisSecond = 0;

  constructor(context: EndsContext) {
    this.#context = context;
  }

  /**
   * Records an end that this member has explained, and returns whether the peers should get a copy. Every end is counted and kept
   * in memory. The rest depends on the reason:
   * - A revocation is copied, and stored as an event if the lease had keys.
   * - A routine expiry, where no client is known or none tried to renew the lease, is neither copied nor stored. Those are too
   *   many, and of no interest later.
   * - Any other expiry is copied, stored, and logged.
   */
  record(end: ExplainedEnd): boolean {
    const { reason, lease } = end;
    this.counts.set(reason, (this.counts.get(reason) ?? 0) + 1);
    this.#keep(end);
    if (reason === "revoked") {
      if (lease.keyCount > 0 && this.#storeAttemptsThisSecond++ < STORED_REVOCATIONS_PER_SECOND)
        this.#store(end);
      return true;
    }
    const isRoutineExpiry = reason === "neverRenewed" || lease.holder === null;
    if (isRoutineExpiry) return false;
    this.#store(end);
    if (this.#logAttemptsThisSecond++ < LINES_PER_SECOND) this.#log(end);
    return true;
  }

  /** Keeps a copy of an end that a peer has explained. */
  copy(end: LeaseEnd): void {
    const { lease } = end;
    if (lease === null) return;
    this.#keep({ ...end, reason: toEndReason(end.reason), lease });
  }

  /** Resets the limits on log lines and stored events once a second. */
  tick(nowMs: number): void {
    if (nowMs - this.#secondBeganMs < SECOND_MS) return;
    if (this.#logAttemptsThisSecond > LINES_PER_SECOND)
      this.#context.logger.warn(
        { leases: this.#logAttemptsThisSecond - LINES_PER_SECOND },
        "more leases ended",
      );
    this.#secondBeganMs = nowMs;
    this.#logAttemptsThisSecond = 0;
    this.#storeAttemptsThisSecond = 0;
  }

  /** Yields the ends since the given time, in no order. Ends from before a restart appear once the events are loaded. */
  *endsSince(sinceUnixMs: number): Generator<KeptEnd, void, undefined> {
    const idsInMemory = new Set<string>();
    for (const kept of [...this.#recentByReason.values()].flatMap(({ ends }) => ends)) {
      if (kept.unixMs < sinceUnixMs) continue;
      const end = decodeLeaseEnd(fromKey(kept.encoded)) as ExplainedEnd;
      idsInMemory.add(idOf(end));
      yield { end, digests: null };
    }
    for (const { detail } of this.#context.events.list({ sinceUnixMs, kinds: ["leaseEnded"] })) {
      const { lease, ...stored } = decodeLeaseEnd(detail);
      if (lease === null) continue; // an event that only counts ends that were left out
      const end = { ...stored, reason: toEndReason(stored.reason), lease: { ...lease, keys: [] } };
      // In a stored event, `lease.keys` holds digests: see `#store`.
      if (!idsInMemory.has(idOf(end))) yield { end, digests: lease.keys };
    }
  }

  /** The time of the newest end with this reason that was dropped from memory; 0 if none was. */
  droppedUnixMs(reason: EndReason): number {
    return this.#recentByReason.get(reason)?.droppedUnixMs ?? 0;
  }

  #keep(end: ExplainedEnd): void {
    const recent = this.#recentByReason.get(end.reason) ?? { ends: [], droppedUnixMs: 0 };
    if (recent.ends.length === 0) this.#recentByReason.set(end.reason, recent);
    const encoded = toKey(encodeLeaseEnd(end));
    if (recent.ends.push({ unixMs: end.unixMs, encoded }) > KEPT_PER_REASON)
      recent.droppedUnixMs = recent.ends.shift()?.unixMs ?? 0;
  }

  #store(end: ExplainedEnd): void {
    const { lease } = end;
    const digests = keysAndLocksOf(lease).slice(0, DIGESTS_MAX).map(digestOf);
    this.#context.events.add({
      kind: "leaseEnded",
      cause: end.reason,
      unixMs: end.unixMs,
      leaseId: lease.id,
      ttlSeconds: lease.ttlSeconds,
      keys: lease.keyCount,
      revision: end.revision,
      lastSeenUnixMs: lease.renewedUnixMs,
      address: lease.holder?.address ?? "",
      user: lease.holder?.user ?? "",
      peer: end.faultyMember,
      totalMs: end.outageMs,
      detail: encodeLeaseEnd({ ...end, lease: { ...lease, keys: digests } }),
    });
  }

  #log({ lease, reason, unixMs, faultyMember, outageMs }: ExplainedEnd): void {
    const fields = {
      lease: lease.id,
      reason,
      ttlSeconds: lease.ttlSeconds,
      keys: lease.keyCount,
      remote: lease.holder?.address,
      user: lease.holder?.user,
      renewedAgoMs: lease.renewedUnixMs === 0 ? undefined : unixMs - lease.renewedUnixMs,
    };
    const { logger } = this.#context;
    if (isClusterFault(reason))
      logger.warn(
        { ...fields, faultyMember, outageMs },
        "a lease ended because the cluster could not renew it",
      );
    else logger.info(fields, "a lease ended");
  }
}

/**
 * Returns the names by which a user can look the lease up: its keys, and the locks that it holds or waits for. A client queues
 * for the lock `jobs` with the key `jobs/LEASE_ID`, so that key yields both `jobs/LEASE_ID` and `jobs`.
 */
export function keysAndLocksOf({ id, keys }: LeaseInfo): Uint8Array[] {
  return keys.flatMap((key) => {
    const lock = lockNameOf(toKey(key), id);
    return lock === null ? [key] : [key, fromKey(lock)];
  });
}

/** Returns a function that tells whether `name` is one of the keys or locks of an ended lease. */
export function matcherOf(name: Uint8Array): (kept: KeptEnd) => boolean {
  const digest = digestOf(name);
  return ({ end, digests }) =>
    digests?.some((one) => equalBytes(one, digest)) ??
    keysAndLocksOf(end.lease).some((one) => equalBytes(one, name));
}

function digestOf(name: Uint8Array): Uint8Array {
  return hash("sha256", name, "buffer").subarray(0, DIGEST_BYTES);
}

/** Identifies an end, so that one that is both in memory and in a stored event is listed once. */
function idOf({ lease, unixMs, revision }: ExplainedEnd): string {
  return `${lease.id} ${unixMs} ${revision}`;
}
