/**
 * The types of the reports on leases, locks, and watchers, which `quorate ctl` and the console show. `leases.ts`, `locks.ts`, and
 * `watchers.ts` build them.
 *
 * Null stands for what is not known, or what the user may not see. "The limit" is the most rows that the caller has asked for.
 */
import type { EndReason } from "../api/lease-ends.ts";
import type { Report, ShownKey } from "./report.ts";

export interface ShownClient {
  /** `host:port`. */
  readonly address: string | null;
  /** The client's user or, while authentication is off, the common name of its certificate. */
  readonly user: string | null;
  /** The member that it is connected to. */
  readonly member: string | null;
  /** When its connection was closed. */
  readonly closedUnixMs: number | null;
}

export interface ShownLease {
  /** In hexadecimal, as `lease list` prints it. */
  readonly id: string;
  readonly ttlSeconds: number;
  /** Null if no leader has answered, and once the lease has ended. */
  readonly remainingSeconds: number | null;
  /** At most 16 of the keys. */
  readonly keys: readonly ShownKey[];
  readonly keyCount: number;
  /** The client that has renewed the lease last, or else the client that it was granted to. */
  readonly holder: ShownClient | null;
  readonly grantedUnixMs: number | null;
  readonly renewedUnixMs: number | null;
}

export interface Leases extends Report {
  /** Leases that a client renews come first. */
  readonly leases: readonly ShownLease[];
  /** The number of all leases, including those that the limit has left out. */
  readonly total: number;
}

export interface EndedLease extends ShownLease {
  readonly endedUnixMs: number;
  readonly reason: EndReason;
  /** Whether the lease ended because the cluster did not let the client renew it. */
  readonly isClusterFault: boolean;
  /** If `isClusterFault`: the member that could not serve the client. */
  readonly faultyMember: string | null;
  /** If `isClusterFault`: how much of the TTL passed while that member could not serve the client. */
  readonly outageMs: number | null;
  /** Null if the lease has expired. */
  readonly revoker: ShownClient | null;
  /** The revision of the store after the lease ended. If the lease had keys, this revision deleted them. */
  readonly revision: number;
  /** Why the lease ended, in sentences. The times in the text count back from the lease's end. */
  readonly text: string;
}

export interface EndedLeases extends Report {
  /** The newest first. */
  readonly ended: readonly EndedLease[];
  /** Whether the limit has left out older leases. */
  readonly more: boolean;
}

/** A holder of a lock or a waiter; the leader of an election or a candidate. */
export interface Contender {
  readonly key: ShownKey;
  /** What a candidate proclaims, cut after 64 bytes. Empty for a lock. */
  readonly value: string;
  readonly createRevision: number;
  /** When it asked for the lock, to about a second. */
  readonly queuedUnixMs: number | null;
  /** Null for a key without a lease, and if the lease has other keys that the user may not read. */
  readonly lease: ShownLease | null;
}

export interface ShownLock {
  readonly name: ShownKey;
  readonly holder: Contender;
  /** The first 20, in the order in which they get the lock. */
  readonly waiters: readonly Contender[];
  readonly waiterCount: number;
}

export interface Locks extends Report {
  /** Sorted by name. */
  readonly locks: readonly ShownLock[];
  /** Whether the limit has left out further locks. */
  readonly more: boolean;
}

export interface ShownWatcher {
  readonly member: string;
  /** Unique within its stream. A string of decimal digits if a number cannot hold it. */
  readonly watchId: number | string;
  readonly key: ShownKey;
  /** What is watched: `key` alone, the keys that begin with `key`, those from `key` up to `end`, or all from `key` on. */
  readonly kind: "key" | "prefix" | "range" | "fromKey";
  /** Exclusive; only for the kind "range". */
  readonly end: ShownKey | null;
  /** `key`, `kind`, and `end` as one text: `/a`, `/a/*`, `[/a, /b)`, `[/a, ...)`, or `*` for all keys. */
  readonly rangeText: string;
  readonly client: ShownClient;
  /** The number of revisions that the watcher has yet to read from the history. */
  readonly lagRevisions: number;
  /** What its stream has queued and the client has not taken yet. */
  readonly queuedBytes: number;
}

export interface Watchers extends Report {
  /** The watchers of all members. Those that lag most come first. */
  readonly watchers: readonly ShownWatcher[];
  /** The number of all watchers, including those that the limit has left out. */
  readonly total: number;
}
