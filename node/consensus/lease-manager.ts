/**
 * Manages leases on the leader: deadlines, expiry, checkpoints and renewals. Other members forward renewals to it.
 *
 * After a stall (more than half an election timeout between two ticks), no lease is renewed or expires until a quorum
 * has confirmed this member as the leader: another one may have been elected meanwhile.
 */
import { toError } from "../../src/api/api-errors.ts";
import { encodeLeaseCheckpoint } from "../../src/api/gen/command.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { encodeLeaseRevokeRequest } from "../../src/api/gen/lease.ts";
import type { Clock, Logger } from "../../src/base/ports.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import type { RaftLoop } from "./raft-loop.ts";
import type { MemberStats } from "../metrics/stats.ts";
import type { RequestIds } from "./request-ids.ts";
import { linearize, proposeInternal } from "./propose.ts";

/** `notLeader`: the leader must renew the lease. `lost`: leadership could not be confirmed, so the client should retry. */
export type Renewal =
  | { readonly kind: "renewed"; readonly ttl: number }
  | { readonly kind: "notLeader" }
  | { readonly kind: "lost" };

export interface LeaseManagerContext {
  readonly logger: Logger;
  readonly loop: RaftLoop;
  readonly machine: StateMachine;
  readonly requestIds: RequestIds;
  readonly stats: Pick<MemberStats, "requests">;
}

const RETRY_EXPIRING_MS = 50;
const RENEW_ATTEMPTS = 100;

export class LeaseManager {
  readonly #context: LeaseManagerContext;
  readonly #clock: Clock;
  readonly #electionMs: number;
  #lastTickMs: number;
  /** Resolves true once a quorum has confirmed the leader after a stall; null if no stall is being checked. */
  #confirming: Promise<boolean> | null = null;
  #isFrozen = false;
  expiredCount = 0;
  renewedCount = 0;

  constructor(context: LeaseManagerContext, electionMs: number, clock: Clock) {
    this.#clock = clock;
    this.#context = context;
    this.#electionMs = electionMs;
    this.#lastTickMs = clock.now();
  }

  /**
   * Called when this member is elected, and when the cluster stops following another one. Until then no lease expires
   * here: the other cluster decides that.
   */
  onLeadershipGained(): void {
    const now = this.#clock.now();
    this.#lastTickMs = now;
    this.#confirming = null;
    this.#isFrozen = false;
    const { following, lessor } = this.#context.machine;
    if (!following.isActive) lessor.promote(now, this.#electionMs);
  }

  /** Called when another member leads, and when the cluster begins to follow another one. */
  onLeadershipLost(): void {
    this.#confirming = null;
    this.#context.machine.lessor.demote();
  }

  tick(): void {
    const { alarms, lessor } = this.#context.machine;
    const now = this.#clock.now();
    this.#noteStall(now);
    if (!lessor.isPrimary || this.#confirming !== null) return;
    const wasFrozen = this.#isFrozen;
    this.#isFrozen = alarms.isFrozen;
    if (this.#isFrozen) return;
    if (wasFrozen) lessor.promote(now, this.#electionMs); // clients could not renew their leases meanwhile
    this.#revokeExpired();
    const checkpoints = lessor.dueCheckpoints(now);
    if (checkpoints.length > 0) void this.#checkpoint([...checkpoints]);
  }

  /**
   * Renews a lease; TTL 0 means that there is no such lease. Answers at once if this member has applied everything that
   * any leader may have acknowledged. Otherwise the lease may have been granted or revoked without this member's
   * knowledge. "No such lease" always needs a confirmation by the quorum, because the client then gives up everything
   * that depends on it.
   */
  renew(id: bigint): Renewal | Promise<Renewal> {
    this.#noteStall(this.#clock.now());
    const { loop, machine } = this.#context;
    if (!machine.lessor.isPrimary) return { kind: "notLeader" };
    if (this.#confirming !== null || !loop.isLeaderUpToDate()) return this.#renewSlowly(id);
    this.#assertNotFrozen();
    const outcome = machine.lessor.renew(id, this.#clock.now());
    if (outcome.kind !== "renewed") return this.#renewSlowly(id);
    this.renewedCount++;
    return outcome;
  }

  /** Another cluster may manage the leases by now. */
  #assertNotFrozen(): void {
    if (this.#context.machine.alarms.isFrozen) throw toError(FOLLOW_ERRORS.frozen);
  }

  #noteStall(now: number): void {
    const gap = now - this.#lastTickMs;
    this.#lastTickMs = now;
    if (gap <= this.#electionMs / 2 || !this.#context.machine.lessor.isPrimary) return;
    this.#context.logger.warn(
      { gapMs: Math.round(gap) },
      "event loop was blocked; confirming leadership",
    );
    const confirming: Promise<boolean> = linearize(this.#context).then(
      () => this.#confirmed(confirming, true),
      () => this.#confirmed(confirming, false),
    );
    this.#confirming = confirming;
  }

  #confirmed(confirming: Promise<boolean>, ok: boolean): boolean {
    if (this.#confirming === confirming) this.#confirming = null;
    return ok;
  }

  async #renewSlowly(id: bigint): Promise<Renewal> {
    try {
      await linearize(this.#context);
    } catch {
      return { kind: "lost" };
    }
    this.#assertNotFrozen();
    const { lessor } = this.#context.machine;
    for (let attempt = 0; attempt < RENEW_ATTEMPTS; attempt++) {
      if (this.#confirming !== null && !(await this.#confirming)) return { kind: "lost" };
      const outcome = lessor.renew(id, this.#clock.now());
      switch (outcome.kind) {
        case "renewed":
          this.renewedCount++;
          return outcome;
        case "notFound":
          return { kind: "renewed", ttl: 0 };
        case "notPrimary":
          return { kind: "notLeader" };
        case "checkpointFirst":
          if (!(await this.#checkpoint([outcome.checkpoint]))) return { kind: "lost" };
          break;
        case "expiring":
          await new Promise((resolve) => setTimeout(resolve, RETRY_EXPIRING_MS));
          break;
      }
    }
    return { kind: "lost" };
  }

  #revokeExpired(): void {
    const { machine } = this.#context;
    if (this.#confirming !== null) return;
    for (const id of machine.lessor.expired(this.#clock.now())) this.#revoke(id);
  }

  /** Few revokes are in flight at a time, so each one that is applied makes room for the next. */
  #revoke(id: bigint): void {
    this.expiredCount++;
    const body = Buffer.from(encodeLeaseRevokeRequest({ id }));
    proposeInternal(this.#context, CommandField.leaseRevoke, body).then(
      () => this.#revokeExpired(),
      () => this.#context.machine.lessor.revokeFailed(id),
    );
  }

  /** Resolves true once the checkpoint is applied. */
  async #checkpoint(
    leases: { readonly id: bigint; readonly remainingTtl: number }[],
  ): Promise<boolean> {
    const body = Buffer.from(encodeLeaseCheckpoint({ leases }));
    try {
      const reply = await proposeInternal(this.#context, CommandField.leaseCheckpoint, body);
      return reply.kind !== "error";
    } catch {
      return false; // retried at the next checkpoint interval
    }
  }
}
