/**
 * Manages leases on the leader: deadlines, expiry, renewals, and checkpoints, which save a lease's remaining time in the log.
 * Other members forward renewals to the leader. The state machine's `lessor` holds the leases. It tracks their deadlines only
 * while it is "primary", from `promote` until `demote`.
 *
 * Renewals are not written to the log, and another member may have become the leader without this member knowing. So this member
 * asks a quorum to confirm that it still leads in two cases, which are tracked separately:
 *
 * - Before it renews a lease, unless an earlier renewal has just had a confirmation and the other conditions in `renew` hold. Any
 *   newer leader was elected after that confirmation, and then gave the lease its TTL plus an election timeout. That ends later
 *   than the TTL that this member promises, so the renewal holds even though the new leader never hears of it. A lease does not
 *   expire while its renewal waits for the confirmation, or for an entry that blocks it (renewal-blockers.ts).
 * - After a stall, which is more than half an election timeout in which neither `tick` nor `renew` ran. A newer leader may have
 *   renewed leases in that time, so no lease expires here until the confirmation has succeeded or failed.
 */
import { toError } from "../../../src/api/api-errors.ts";
import { encodeLeaseCheckpoint } from "../../../src/api/gen/command.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import { encodeLeaseRevokeRequest } from "../../../src/api/gen/lease.ts";
import type { Renewer } from "../../../src/lease/lessor.ts";
import type { Time } from "../../../src/process/time.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { linearize, proposeAsLeader } from "./propose.ts";
import type { Replica } from "./replica.ts";

/**
 * `notLeader`: the leader must renew the lease. `lost`: leadership could not be confirmed, so the client should retry. `denied`:
 * the caller has lost its permission while the renewal waited.
 */
export type Renewal =
  | { readonly kind: "renewed"; readonly ttl: number }
  | { readonly kind: "notLeader" }
  | { readonly kind: "lost" }
  | { readonly kind: "denied" };

/** Stands for the TTL of a denied renewal, also between members. */
export const DENIED_TTL = -1;

type PermissionCheck = (id: bigint) => boolean;

type Clocks = Pick<Time, "now" | "wall">;

/** How long a renewal of an expired lease waits before it looks again whether the lease has been revoked. */
const RETRY_EXPIRING_MS = 50;
const RENEW_ATTEMPTS = 100;
/**
 * How long a confirmation of leadership stays valid, in election timeouts: 50 ms if the election timeout is one second.
 *
 * It is this short because followers do not always wait for an election timeout. They elect a new leader early if several
 * attempts to connect to the old one are refused (src/raft/failover.ts). A confirmation expires sooner than those attempts can be
 * made, so that a lease is not renewed here after a new leader has revoked it.
 */
const CONFIRMED_ELECTIONS = 1 / 20;

export class LeaseManager {
  readonly #replica: Replica;
  readonly #clock: Clocks;
  readonly #electionMs: number;
  /** When this member last ticked, was asked for a renewal, or was elected. A long time since then is a stall. */
  #lastActiveMs: number;
  /** The confirmation of leadership that is awaited after a stall, or null if none is awaited. */
  #stallConfirmation: Promise<void> | null = null;
  /** When a renewal last asked for a confirmation of leadership that then succeeded. No newer leader existed at that time. */
  #renewalConfirmedAtMs = Number.NEGATIVE_INFINITY;
  /** The same moment by the wall clock, which is needed because the monotonic clock stops while the machine is suspended. */
  #renewalConfirmedAtUnixMs = 0;
  /** Whether the cluster was frozen at the last tick. While it is frozen, leases are neither renewed nor expired. */
  #isFrozen = false;
  /** The renewals that wait for a confirmation. Each is an object, because several may wait for the same lease. */
  readonly #waitingRenewals = new Set<{ readonly id: bigint }>();
  expiredCount = 0;
  renewedCount = 0;

  constructor(replica: Replica, electionMs: number, clock: Clocks) {
    this.#clock = clock;
    this.#replica = replica;
    this.#electionMs = electionMs;
    this.#lastActiveMs = clock.now();
  }

  /**
   * Starts to expire leases. Called when this member is elected, and when the cluster stops following another one. While the
   * cluster follows another one, no lease expires here, because the followed cluster decides that.
   */
  onLeadershipGained(): void {
    const now = this.#clock.now();
    this.#lastActiveMs = now;
    this.#stallConfirmation = null;
    this.#isFrozen = false;
    const { following, lessor } = this.#replica.machine;
    if (!following.isActive) lessor.promote(now, this.#electionMs);
  }

  /** Stops expiring leases. Called when another member leads, and when the cluster begins to follow another one. */
  onLeadershipLost(): void {
    this.#stallConfirmation = null;
    this.#waitingRenewals.clear();
    this.#replica.machine.lessor.demote();
  }

  /** Revokes the expired leases, and proposes the checkpoints that are due. */
  tick(): void {
    const { alarms, lessor } = this.#replica.machine;
    const now = this.#clock.now();
    this.#confirmIfStalled(now);
    lessor.continuePromotion();
    // A lease whose renewal waits for a confirmation must not expire meanwhile.
    for (const { id } of this.#waitingRenewals) lessor.postpone(id, now);
    if (!lessor.isPrimary || this.#stallConfirmation !== null) return;
    const wasFrozen = this.#isFrozen;
    this.#isFrozen = alarms.isFrozen;
    if (this.#isFrozen) return;
    // Leases could not be renewed while the cluster was frozen, so they get new deadlines, as after an election.
    if (wasFrozen) lessor.promote(now, this.#electionMs);
    this.#revokeExpired();
    const checkpoints = lessor.dueCheckpoints(now);
    if (checkpoints.length > 0) void this.#checkpoint([...checkpoints]);
  }

  /**
   * Renews a lease. A TTL of 0 in the result means that there is no such lease.
   *
   * Answers at once if this member was just confirmed as the leader, and has applied every committed entry that matters to this
   * lease. Otherwise waits for a quorum first, because the lease may have been granted or revoked without this member's
   * knowledge. "No such lease" always waits for a quorum, because the client then gives up everything that depends on the lease.
   *
   * `renewer` is passed on to the lessor only for a renewal that is tried at once, and not for one that waits for a quorum.
   * The caller has checked the permission. `isStillAllowed` repeats that check after a wait.
   */
  renew(
    id: bigint,
    renewer?: Renewer,
    isStillAllowed?: PermissionCheck,
  ): Renewal | Promise<Renewal> {
    const now = this.#clock.now();
    this.#confirmIfStalled(now);
    const { loop, machine } = this.#replica;
    if (!machine.lessor.isPrimary) return { kind: "notLeader" };
    // The confirmation must be recent by both clocks. A wall clock that was set back makes it count as old too.
    const wallAgeMs = Math.abs(this.#clock.wall() - this.#renewalConfirmedAtUnixMs);
    const ageMs = Math.max(now - this.#renewalConfirmedAtMs, wallAgeMs);
    const isConfirmed = ageMs < CONFIRMED_ELECTIONS * this.#electionMs;
    const mustWait = !isConfirmed || loop.renewalBlockers.blocks(id);
    if (mustWait) return this.#renewSlowly(id, isStillAllowed);
    this.#assertNotFrozen();
    const outcome = machine.lessor.renew(id, now, renewer);
    if (outcome.kind !== "renewed") return this.#renewSlowly(id, isStillAllowed);
    this.renewedCount++;
    return outcome;
  }

  /** Throws if this cluster is frozen, because the cluster that takes over may manage the leases by now. */
  #assertNotFrozen(): void {
    if (this.#replica.machine.alarms.isFrozen) throw toError(FOLLOW_ERRORS.frozen);
  }

  /** Detects a stall, and then asks a quorum to confirm this leader. */
  #confirmIfStalled(now: number): void {
    const gapMs = now - this.#lastActiveMs;
    this.#lastActiveMs = now;
    if (gapMs <= this.#electionMs / 2 || !this.#replica.machine.lessor.isPrimary) return;
    this.#replica.logger.warn(
      { gapMs: Math.round(gapMs) },
      "event loop was blocked; confirming leadership",
    );
    const confirming = linearize(this.#replica);
    const stopWaiting = (): void => {
      if (this.#stallConfirmation === confirming) this.#stallConfirmation = null;
    };
    confirming.then(stopWaiting, stopWaiting);
    this.#stallConfirmation = confirming;
  }

  /** Renews a lease after a quorum has confirmed this leader. Until then, `postpone` keeps the lease from expiring. */
  async #renewSlowly(id: bigint, isStillAllowed?: PermissionCheck): Promise<Renewal> {
    const askedAtMs = this.#clock.now();
    const askedAtUnixMs = this.#clock.wall();
    const waiting = { id };
    this.#waitingRenewals.add(waiting);
    this.#replica.machine.lessor.postpone(id, askedAtMs);
    const mayRenew = await this.#confirmFor(id);
    this.#waitingRenewals.delete(waiting);
    if (!mayRenew) return { kind: "lost" };
    // Several renewals may wait at once. Both times are those of the renewal that asked last, whichever finishes last.
    if (askedAtMs >= this.#renewalConfirmedAtMs) this.#renewalConfirmedAtUnixMs = askedAtUnixMs;
    this.#renewalConfirmedAtMs = Math.max(this.#renewalConfirmedAtMs, askedAtMs);
    this.#assertNotFrozen();
    const { lessor } = this.#replica.machine;
    for (let attempt = 0; attempt < RENEW_ATTEMPTS; attempt++) {
      if (isStillAllowed?.(id) === false) return { kind: "denied" };
      const outcome = lessor.renew(id, this.#clock.now());
      switch (outcome.kind) {
        case "renewed":
          this.renewedCount++;
          return outcome;
        case "notFound":
          return { kind: "renewed", ttl: 0 };
        case "notPrimary":
          return { kind: "notLeader" };
        // The lease's last checkpoint must be replaced first. Otherwise the next leader would use it, and cut the renewal short.
        case "checkpointFirst":
          if (!(await this.#checkpoint([outcome.checkpoint]))) return { kind: "lost" };
          break;
        // The lease has expired, and is being revoked. Try again once that is applied.
        case "expiring":
          await new Promise((resolve) => setTimeout(resolve, RETRY_EXPIRING_MS));
          break;
      }
    }
    return { kind: "lost" };
  }

  /**
   * Resolves with true once a quorum has confirmed the leader, and no entry blocks the renewal. It waits at most until the
   * read index is applied, because all later entries were committed after the renewal arrived. False means no confirmation.
   */
  #confirmFor(id: bigint): Promise<boolean> {
    const { loop } = this.#replica;
    return new Promise((resolve) => {
      const renewal = { id, onUnblocked: () => resolve(true) };
      loop.linearize({
        // Only the leader can renew, and the lease is safe only while its renewal waits.
        outlastsStall: true,
        onConfirmed: () => loop.renewalBlockers.wait(renewal),
        onReadable: () => {
          loop.renewalBlockers.cancel(renewal);
          resolve(true);
        },
        onReadFailure: () => resolve(false),
      });
    });
  }

  #revokeExpired(): void {
    const { machine } = this.#replica;
    if (this.#stallConfirmation !== null) return;
    for (const id of machine.lessor.takeDueRevokes(this.#clock.now())) this.#revoke(id);
  }

  /**
   * Proposes to revoke an expired lease. Only a few revokes may be in flight at a time, so each applied one starts further ones.
   */
  #revoke(id: bigint): void {
    this.expiredCount++;
    const body = Buffer.from(encodeLeaseRevokeRequest({ id }));
    proposeAsLeader(this.#replica, CommandField.leaseRevoke, body).then(
      () => this.#revokeExpired(),
      () => this.#replica.machine.lessor.revokeFailed(id),
    );
  }

  /** Proposes a checkpoint of the leases' remaining times. Resolves with true once it is applied, and with false if it fails. */
  async #checkpoint(
    leases: { readonly id: bigint; readonly remainingTtl: number }[],
  ): Promise<boolean> {
    const body = Buffer.from(encodeLeaseCheckpoint({ leases }));
    try {
      const reply = await proposeAsLeader(this.#replica, CommandField.leaseCheckpoint, body);
      return reply.kind !== "error";
    } catch {
      return false; // retried at the next checkpoint interval
    }
  }
}
