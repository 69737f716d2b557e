/**
 * Keeps the leases. The replicated part is the same on all members and only changed by log entries: leases, the keys attached to
 * them, and their checkpoints. A checkpoint records how much time a lease has left, so that a new leader need not start it over.
 * The deadlines exist only on the leader, in monotonic milliseconds that the caller passes in. As in etcd, "primary" here means
 * the leader's lessor, and has nothing to do with standby clusters.
 *
 * A lease never expires early: not after a change of leader (the new one starts with the TTL left at the last checkpoint, or the
 * full TTL), not after a pause, and not because of a checkpoint from before a renewal. For example, with a TTL of 3600 s:
 *
 * 1. After five minutes, `dueCheckpoints` returns a checkpoint of 3300 s, and the leader proposes it.
 * 2. Each member applies it with `checkpoint`. A new leader would now give the lease 3300 s (`promote`).
 * 3. The client renews the lease, and must be able to count on 3600 s. So `renew` first asks for a checkpoint of 0, which stands
 *    for the full TTL. It renews the lease only when it is called again after that checkpoint was applied.
 */
import { ascendingOrder } from "../base/ascending-order.ts";
import { assert, assertDefined } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { runAtOnce } from "../base/generators.ts";
import { Bucket } from "../backend/buckets.ts";
import type { BucketWriter } from "../backend/backend.ts";
import { Heap, heapEntry, type HeapEntry } from "../base/heap.ts";
import { LateDeletes } from "./late-deletes.ts";
import { LeaseKeys, type PermittedKeys } from "./lease-keys.ts";
import { decodeLease, encodeLease, type LeaseRecord, toLeaseKey } from "./lease-record.ts";

/** The id that names no lease. */
export const NO_LEASE = 0n;

/** In seconds. A higher TTL is rejected. */
export const LEASE_TTL_MAX = 9_000_000_000;
/** A lease that has more time left than this is checkpointed after each interval. */
export const CHECKPOINT_INTERVAL_MS: number = 5 * 60_000;
/** A new leader writes its first checkpoints sooner. Otherwise long leases would never end while the leader keeps changing. */
export const FIRST_CHECKPOINT_MS: number = 30_000;
const CHECKPOINTS_PER_BATCH = 1_000;
/** Keeps expiries from filling the log ahead of other writes. */
const REVOKES_IN_FLIGHT = 16;
const REVOKE_RETRY_MS = 3_000;
/** So many leases are promoted or listed in one iteration of the event loop, which takes about 20 ms at most. */
const LEASES_PER_SLICE = 20_000;

export type GrantOutcome =
  | { readonly kind: "granted"; readonly ttl: number }
  | { readonly kind: "exists" }
  | { readonly kind: "tooLarge" }
  /** The id was 0: the proposer must choose one. */
  | { readonly kind: "notFound" };

export type RevokeOutcome =
  /** The caller deletes `keys`, in this order, in the same log entry. */
  { readonly kind: "revoked"; readonly keys: readonly Key[] } | { readonly kind: "notFound" };

export type RenewOutcome =
  | { readonly kind: "renewed"; readonly ttl: number }
  /** The response to the client has TTL 0, and no error. */
  | { readonly kind: "notFound" }
  /** The lease has expired and is being revoked: try again once that is applied. */
  | { readonly kind: "expiring" }
  /**
   * Propose this checkpoint, and renew once it is applied. Otherwise the old checkpoint would cut the renewal short after a
   * change of leader.
   */
  | { readonly kind: "checkpointFirst"; readonly checkpoint: Checkpoint }
  | { readonly kind: "notPrimary" };

/**
 * An optional argument of `renew`, which is told if the renewal succeeds. It gets the lease and the time, so that it need not
 * look them up again.
 */
export interface Renewer {
  onRenewed(lease: LeaseView, nowMs: number): void;
}

/** A lease in a checkpoint entry: seconds left, 0 for the full TTL. */
export interface Checkpoint {
  readonly id: bigint;
  readonly remainingTtl: number;
}

export interface LeaseTime {
  /** Whole seconds left; the granted TTL on members that do not lead. */
  readonly ttl: number;
  readonly grantedTtl: number;
}

/** A lease, for those that report on it. */
export interface LeaseView {
  readonly id: bigint;
  /** Granted, in seconds. */
  readonly ttl: number;
  readonly keyCount: number;
  /** In the order in which they were attached. */
  keys(): Iterable<Key>;
  /** For the member's own notes on the client. They are not replicated, and the lessor does not read them. */
  holder: object | null;
}

class Lease implements LeaseRecord, LeaseView {
  readonly id: bigint;
  readonly ttl: number;
  /** The seconds left at the last checkpoint that was applied; 0 for the full TTL. */
  remainingTtl: number;
  /** The `remainingTtl` of the last checkpoint that this member has proposed; null if there is none, or once it is applied. */
  proposedTtl: number | null = null;
  /** A single key is stored without a set. Most leases have one key, and a set would take more memory than the whole lease. */
  #keys: Key | LeaseKeys | null = null;
  /** In the heap of deadlines while this member leads, until the revoke is proposed. */
  readonly expiry: HeapEntry<Lease> = heapEntry<Lease>(this);
  /** The entry in the heap of due checkpoints. Null for a lease that never had enough time left for a checkpoint. */
  nextCheckpoint: HeapEntry<Lease> | null = null;
  holder: object | null = null;

  constructor(record: LeaseRecord) {
    this.id = record.id;
    this.ttl = record.ttl;
    this.remainingTtl = record.remainingTtl;
  }

  attach(key: Key): void {
    const keys = this.#keys;
    if (keys === null) this.#keys = key;
    else if (keys instanceof LeaseKeys) keys.add(key);
    else this.#keys = new LeaseKeys(keys, key);
  }

  detach(key: Key): void {
    if (this.#keys instanceof LeaseKeys) this.#keys.delete(key);
    else if (this.#keys === key) this.#keys = null;
  }

  areKeysIn(permitted: PermittedKeys): boolean {
    if (this.#keys instanceof LeaseKeys) return this.#keys.areAllIn(permitted);
    return this.#keys === null || permitted.has(this.#keys);
  }

  get keyCount(): number {
    return this.#keys instanceof LeaseKeys ? this.#keys.size : Number(this.#keys !== null);
  }

  keys(): Iterable<Key> {
    if (this.#keys instanceof LeaseKeys) return this.#keys.all();
    return this.#keys === null ? [] : [this.#keys];
  }
}

interface PendingRevoke {
  readonly lease: Lease;
  readonly deadlineMs: number;
  /** Time at which the revoke is proposed again. */
  retryMs: number;
}

/** A promotion that has not yet put all leases into the heaps. */
interface Promotion {
  readonly atMs: number;
  /** The time from which the leases' remaining seconds count. */
  readonly fromMs: number;
  readonly leases: Iterator<Lease, undefined>;
}

/**
 * The TTL to propose for a requested one: at least one and a half election timeouts, in whole seconds, so that a lease survives
 * an election. Only the proposer may call this: members may have different configurations, but must apply the entry alike.
 */
export function grantedTtl(requested: number, electionTimeoutMs: number): number {
  return Math.max(requested, Math.ceil((1.5 * electionTimeoutMs) / 1000));
}

/** The histogram `grantedTtls` has a bucket for each power of two up to 2^23 seconds (97 days), and one for longer TTLs. */
const TTL_POWERS = 24;

export class Lessor {
  readonly #writer: BucketWriter;
  readonly #leases = new Map<bigint, Lease>();
  /** Null for the keys in `#detached`. */
  readonly #leaseOfKey = new Map<Key, Lease | null>();
  readonly #detached = new LateDeletes(this.#leaseOfKey);
  /** Encloses all keys that were ever attached; null before the first. */
  #attachedSpan: { lowest: Key; highest: Key } | null = null;
  #primary = false;
  /** Deadlines of leases whose revoke is not proposed yet; empty unless this member leads. See also `#promotion`. */
  readonly #expiries = new Heap<Lease>();
  /** The times at which the leases' next checkpoints are due; also empty unless this member leads. */
  readonly #checkpoints = new Heap<Lease>();
  /** Leases whose revoke is proposed, at most `REVOKES_IN_FLIGHT`. */
  readonly #revoking = new Map<bigint, PendingRevoke>();
  #promotion: Promotion | null = null;

  // Statistics for the metrics, since this lessor was created.

  grantedCount = 0;
  /** Granted leases by TTL: element i counts those above 2^(i - 1) and up to 2^i seconds, the last element all longer ones. */
  readonly grantedTtls: number[] = Array.from({ length: TTL_POWERS + 1 }, () => 0);
  /** The sum of the granted TTLs. */
  grantedSeconds = 0;
  revokedCount = 0;

  constructor(writer: BucketWriter) {
    this.#writer = writer;
  }

  /** Loads a row of the bucket `lease`. The caller attaches the keys afterwards. */
  load(key: Uint8Array, payload: Uint8Array): void {
    const lease = new Lease(decodeLease(key, payload));
    this.#leases.set(lease.id, lease);
  }

  get size(): number {
    return this.#leases.size;
  }

  /** The number of keys that have a lease. */
  get keyCount(): number {
    return this.#leaseOfKey.size - this.#detached.size;
  }

  get isPrimary(): boolean {
    return this.#primary;
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  find(id: bigint): LeaseView | undefined {
    return this.#leases.get(id);
  }

  /** Leases may be granted and revoked while this is iterated. */
  all(): IterableIterator<LeaseView, undefined> {
    return this.#leases.values();
  }

  /** Ids of all leases: on the leader by time left, on other members by id. */
  list(): readonly bigint[] {
    return runAtOnce(this.listInSlices());
  }

  /** Like `list`, but yields between slices. The result has the leases that exist at the first step. */
  *listInSlices(): Generator<undefined, readonly bigint[]> {
    const ids = new BigInt64Array(this.#leases.size);
    const deadlines = new Float64Array(this.#leases.size);
    let next = 0;
    for (const lease of this.#leases.values()) {
      ids[next] = lease.id;
      deadlines[next++] = this.#deadlineOf(lease);
    }
    if (!this.#primary) return [...ids.sort()];
    const listed: bigint[] = [];
    for (const at of yield* ascendingOrder(deadlines))
      if (listed.push(ids[at] as bigint) % LEASES_PER_SLICE === 0) yield;
    return listed;
  }

  // Applying log entries: the same on all members.

  /** `ttl` is the proposed one, in seconds; see `grantedTtl`. */
  grant(id: bigint, ttl: number, nowMs: number): GrantOutcome {
    if (id === NO_LEASE) return { kind: "notFound" };
    if (ttl > LEASE_TTL_MAX) return { kind: "tooLarge" };
    if (this.#leases.has(id)) return { kind: "exists" };
    const lease = new Lease({ id, ttl, remainingTtl: 0 });
    this.#leases.set(id, lease);
    this.#store(lease);
    this.grantedCount++;
    this.grantedSeconds += ttl;
    // The base-2 logarithm of the TTL, rounded up.
    const power = ttl > 2 ** (TTL_POWERS - 1) ? TTL_POWERS : 32 - Math.clz32(ttl - 1);
    this.grantedTtls[power] = (this.grantedTtls[power] ?? 0) + 1;
    if (this.#primary) this.#setDeadline(lease, nowMs);
    return { kind: "granted", ttl };
  }

  revoke(id: bigint): RevokeOutcome {
    const lease = this.#leases.get(id);
    if (lease === undefined) return { kind: "notFound" };
    const keys = sorted(lease.keys());
    for (const key of keys) this.#leaseOfKey.delete(key);
    this.remove(id);
    return { kind: "revoked", keys };
  }

  /** Like `revoke`, but leaves it to the caller to detach the lease's keys, which may take several iterations. */
  remove(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    this.revokedCount++;
    this.#leases.delete(id);
    this.#revoking.delete(id);
    this.#expiries.remove(lease.expiry);
    if (lease.nextCheckpoint !== null) this.#checkpoints.remove(lease.nextCheckpoint);
    this.#writer.delete(Bucket.lease, toLeaseKey(id));
  }

  /** Applies a checkpoint. An unknown lease is ignored: it was revoked after the checkpoint was proposed. */
  checkpoint(checkpoint: Checkpoint, nowMs: number): void {
    const lease = this.#leases.get(checkpoint.id);
    if (lease === undefined) return;
    if (lease.proposedTtl === checkpoint.remainingTtl) lease.proposedTtl = null;
    if (lease.remainingTtl === checkpoint.remainingTtl) return;
    assert(checkpoint.remainingTtl >= 0, "a checkpoint leaves no negative time");
    this.#promoteLease(lease);
    lease.remainingTtl = Math.min(checkpoint.remainingTtl, lease.ttl);
    this.#store(lease);
    if (!this.#primary) return;
    // A checkpoint of 0 means that the lease was renewed. If the previous leader proposed it, this leader may already have set a
    // shorter deadline from the checkpoint before. So give the lease its full TTL now.
    const renewedDeadlineMs = nowMs + lease.ttl * 1000;
    if (lease.remainingTtl === 0 && this.#expiries.timeOf(lease.expiry) < renewedDeadlineMs)
      this.#expiries.set(lease.expiry, renewedDeadlineMs);
    this.#scheduleCheckpoint(lease, nowMs);
  }

  /**
   * Attaches `key` to the lease, and detaches it from any other. The lease must exist: a put checks that before it changes
   * anything.
   */
  attach(id: bigint, key: Key): void {
    const lease = assertDefined(this.#leases.get(id), "a key is attached to an existing lease");
    const old = this.#leaseOfKey.get(key);
    if (old === lease) return;
    if (old === null) this.#detached.cancel(key);
    else old?.detach(key);
    lease.attach(key);
    this.#leaseOfKey.set(key, lease);
    const span = (this.#attachedSpan ??= { lowest: key, highest: key });
    if (key < span.lowest) span.lowest = key;
    else if (key > span.highest) span.highest = key;
  }

  detach(key: Key): void {
    const lease = this.#findLeaseOf(key);
    if (lease === null) return;
    lease.detach(key);
    this.#leaseOfKey.set(key, null);
    this.#detached.add(key);
  }

  /** The lease to which `key` is attached; 0 for none. */
  leaseOf(key: Key): bigint {
    return this.#findLeaseOf(key)?.id ?? NO_LEASE;
  }

  /**
   * Each write asks this, and keys with leases tend to share a few prefixes. Their span spares most other keys the map, whose
   * lookup makes V8 copy the key into its table of strings, where only a full collection frees it.
   */
  #findLeaseOf(key: Key): Lease | null {
    const span = this.#attachedSpan;
    if (span === null || key < span.lowest || key > span.highest) return null;
    return this.#leaseOfKey.get(key) ?? null;
  }

  /** Keys of the lease in key order; undefined if the lease does not exist. */
  keysOf(id: bigint): readonly Key[] | undefined {
    const lease = this.#leases.get(id);
    return lease === undefined ? undefined : sorted(lease.keys());
  }

  /** Whether `permitted` has all keys of the lease; true if the lease does not exist. */
  areKeysIn(id: bigint, permitted: PermittedKeys): boolean {
    return this.#leases.get(id)?.areKeysIn(permitted) ?? true;
  }

  // Deadlines, which only the leader has. Other members may call these methods too, but expire and renew nothing.

  /**
   * Called when this member begins to lead. Each lease gets the time left at its last checkpoint, or its full TTL, plus
   * `extendMs` (an election timeout) for the time without a leader. All deadlines hold at once, but a lease is revoked or
   * checkpointed only after `continuePromotion` has reached it.
   */
  promote(nowMs: number, extendMs: number): void {
    this.demote();
    this.#primary = true;
    this.#promotion = { atMs: nowMs, fromMs: nowMs + extendMs, leases: this.#leases.values() };
    this.continuePromotion();
  }

  /** Called at each tick. Puts the next slice of leases into the heaps, because all at once could stall a new leader. */
  continuePromotion(): void {
    for (let count = 0; this.#promotion !== null && count < LEASES_PER_SLICE; count++) {
      const lease = this.#promotion.leases.next().value;
      if (lease === undefined) this.#promotion = null;
      else this.#promoteLease(lease);
    }
  }

  /** Puts the lease into the heaps, unless it has been there since the promotion began. */
  #promoteLease(lease: Lease): void {
    const promotion = this.#promotion;
    if (promotion === null || this.#expiries.has(lease.expiry) || this.#revoking.has(lease.id))
      return;
    this.#expiries.set(lease.expiry, promotion.fromMs + secondsLeft(lease) * 1000);
    this.#scheduleCheckpoint(lease, promotion.atMs, FIRST_CHECKPOINT_MS);
  }

  /**
   * Called when this member stops leading. Clears deadlines, checkpoints and pending revokes, because only the leader expires
   * leases.
   */
  demote(): void {
    this.#primary = false;
    this.#expiries.clear();
    this.#checkpoints.clear();
    this.#revoking.clear();
    this.#promotion = null;
  }

  renew(id: bigint, nowMs: number, renewer?: Renewer): RenewOutcome {
    if (!this.#primary) return { kind: "notPrimary" };
    const lease = this.#leases.get(id);
    if (lease === undefined) return { kind: "notFound" };
    if (this.#deadlineOf(lease) <= nowMs) return { kind: "expiring" };
    // Clear a stored or proposed checkpoint first. Otherwise the next leader would use it, and cut the renewal short.
    if (lease.remainingTtl > 0 || lease.proposedTtl !== null) {
      lease.proposedTtl = 0;
      return { kind: "checkpointFirst", checkpoint: { id, remainingTtl: 0 } };
    }
    this.#setDeadline(lease, nowMs);
    renewer?.onRenewed(lease, nowMs);
    return { kind: "renewed", ttl: lease.ttl };
  }

  /**
   * Gives a lease that has not expired its full time again, while its renewal waits for a quorum to confirm the leader. Unlike a
   * renewal, this is forgotten when the leader changes.
   */
  postpone(id: bigint, nowMs: number): void {
    const lease = this.#leases.get(id);
    if (!this.#primary || lease === undefined) return;
    this.#promoteLease(lease);
    const deadlineMs = this.#deadlineOf(lease);
    const untilMs = nowMs + lease.ttl * 1000;
    if (deadlineMs > nowMs && deadlineMs < untilMs) this.#expiries.set(lease.expiry, untilMs);
  }

  timeToLive(id: bigint, nowMs: number): LeaseTime | undefined {
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    return { ttl: this.secondsLeft(id, nowMs), grantedTtl: lease.ttl };
  }

  /** Whole seconds until the lease expires. The granted TTL on a member that does not lead, and 0 if the lease does not exist. */
  secondsLeft(id: bigint, nowMs: number): number {
    const lease = this.#leases.get(id);
    if (lease === undefined) return 0;
    const leftMs = this.#primary ? this.#deadlineOf(lease) - nowMs : lease.ttl * 1000;
    return Math.max(0, Math.floor(leftMs / 1000));
  }

  /**
   * Returns the expired leases whose revoke must be proposed now, so that at most 16 are in flight. Each is
   * returned again after 3 s if it still exists. Call this again after a revoke was applied, or after `revokeFailed`.
   */
  takeDueRevokes(nowMs: number): readonly bigint[] {
    if (!this.#primary) return [];
    const ids: bigint[] = [];
    for (const revoking of this.#revoking.values()) {
      if (revoking.retryMs > nowMs) continue;
      revoking.retryMs = nowMs + REVOKE_RETRY_MS;
      ids.push(revoking.lease.id);
    }
    while (this.#revoking.size < REVOKES_IN_FLIGHT) {
      const entry = this.#expiries.peek();
      if (entry === undefined || entry.at > nowMs) break;
      const lease = entry.item;
      const revoking = { lease, deadlineMs: entry.at, retryMs: nowMs + REVOKE_RETRY_MS };
      this.#revoking.set(lease.id, revoking);
      this.#expiries.remove(entry);
      ids.push(lease.id);
    }
    return ids;
  }

  /** Called when a revoke could not be proposed: the lease is due again at once. */
  revokeFailed(id: bigint): void {
    const revoking = this.#revoking.get(id);
    if (revoking === undefined) return;
    this.#revoking.delete(id);
    this.#expiries.set(revoking.lease.expiry, revoking.deadlineMs);
  }

  /** Checkpoints to propose now, at most 1000. If the proposal is lost, they are returned again after an interval. */
  dueCheckpoints(nowMs: number): readonly Checkpoint[] {
    const due: Checkpoint[] = [];
    for (;;) {
      const entry = this.#checkpoints.peek();
      if (entry === undefined || entry.at > nowMs || due.length >= CHECKPOINTS_PER_BATCH)
        return due;
      const lease = entry.item;
      this.#scheduleCheckpoint(lease, nowMs);
      const leftMs = this.#deadlineOf(lease) - nowMs;
      // A proposed checkpoint of 0 means that a renewal is about to give the lease its whole time.
      if (leftMs <= 0 || lease.proposedTtl === 0) continue;
      lease.proposedTtl = Math.ceil(leftMs / 1000); // rounded up, so that no lease expires early
      due.push({ id: lease.id, remainingTtl: lease.proposedTtl });
    }
  }

  /** The lease's deadline, even if its revoke is already proposed. Infinity on a member that does not lead. */
  #deadlineOf(lease: Lease): number {
    const heapDeadlineMs = this.#expiries.timeOf(lease.expiry);
    if (heapDeadlineMs < Infinity) return heapDeadlineMs;
    const promotedMs = (this.#promotion?.fromMs ?? Infinity) + secondsLeft(lease) * 1000;
    return this.#revoking.get(lease.id)?.deadlineMs ?? promotedMs;
  }

  #store(lease: Lease): void {
    this.#writer.put(Bucket.lease, toLeaseKey(lease.id), encodeLease(lease));
  }

  #setDeadline(lease: Lease, nowMs: number): void {
    this.#expiries.set(lease.expiry, nowMs + secondsLeft(lease) * 1000);
    this.#scheduleCheckpoint(lease, nowMs);
  }

  /** Schedules the lease's next checkpoint, or cancels it if the lease expires before then. */
  #scheduleCheckpoint(lease: Lease, nowMs: number, afterMs: number = CHECKPOINT_INTERVAL_MS): void {
    const dueMs = nowMs + afterMs;
    if (this.#deadlineOf(lease) > dueMs) {
      lease.nextCheckpoint ??= heapEntry(lease);
      this.#checkpoints.set(lease.nextCheckpoint, dueMs);
    } else if (lease.nextCheckpoint !== null) this.#checkpoints.remove(lease.nextCheckpoint);
  }
}

/**
 * Returns the seconds that the lease had left at its last checkpoint, or its full TTL if it has none. Deadlines are computed from
 * this. In contrast, the method `Lessor.secondsLeft` counts down to the deadline.
 */
function secondsLeft({ remainingTtl, ttl }: LeaseRecord): number {
  return remainingTtl > 0 ? remainingTtl : ttl;
}

function sorted(keys: Iterable<Key>): Key[] {
  // The default order compares UTF-16 units, which for latin1 strings is byte order.
  return [...keys].toSorted();
}
