/**
 * Keeps two clusters with a common history from both taking writes. While this cluster takes writes, its leader regularly asks
 * the cluster at --follow-endpoints for its role, and freezes the one that was replaced: it raises an alarm that stops writes.
 * That is this cluster if the other one is its successor, which has taken over from it. It is the other cluster if this one has
 * taken over from it (`predecessor.ts`). A switch freezes the old cluster by itself, but a promotion does not, and an alarm can
 * be cleared.
 *
 * A cluster was most likely replaced while it was down. So each member also asks once when it starts, and holds its clients'
 * calls until it has the answer, or a deadline has passed.
 *
 * If both clusters may be taking writes and the leader cannot resolve that, it reports a doubt in its log, in the status, and in
 * a metric.
 *
 * After a takeover from etcd, the leader also keeps the leases alive that clients still renew in etcd (`inherited-leases.ts`).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { FollowSource } from "../../../src/api/gen/command.ts";
import type { FollowRoleResponse } from "../../../src/api/gen/follow.ts";
import { AlarmType } from "../../../src/api/gen/maintenance.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { ClientError } from "../../../src/client/error.ts";
import { isStreamRetryable } from "../../../src/client/retry.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import { raiseAlarm } from "../../replica/consensus/raise-alarm.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { StandbyContext } from "./context.ts";
import { freezeIdOf, isRival, isSuccessor } from "./role.ts";

const ASK_EVERY_MS = 5_000;
/** The pause while the other cluster is unreachable. It may take writes as soon as it is back. */
const ASK_AGAIN_MS = 1_000;
/** How long a member that starts waits for the other cluster's answer. It must be well below the timeouts of clients. */
const FIRST_ANSWER_MS_MAX = 2_000;
const RETRY_MS = 100;
/** The pause before a cluster that was not the predecessor is examined again. */
const EXAMINE_AGAIN_MS = 60_000;

/**
 * The reasons why the other cluster may take writes, too.
 * - `writes`: it is known to take writes.
 * - `refused`: it rejects the request for its role.
 * - `unreachable`: it does not answer, or does not accept this cluster's certificate. The two look the same.
 */
export const DOUBTS = ["writes", "refused", "unreachable"] as const;

interface Doubt {
  readonly kind: (typeof DOUBTS)[number];
  readonly text: string;
}

export class SuccessorWatch {
  /** Why the other cluster may take writes, too; null if there is no such doubt, and on members that do not lead. */
  doubt: Doubt | null = null;
  readonly #context: StandbyContext;
  readonly #replica: Replica;
  /** Aborts the watching; null while this member does not watch. */
  #watching: AbortController | null = null;
  /** Aborts the check at the start; null once that is over, or if there is no other cluster. */
  #starting: AbortController | null = null;
  /** Until then, the other cluster is known not to be the predecessor. */
  #examineAtMs = 0;

  constructor(context: StandbyContext) {
    this.#context = context;
    this.#replica = context.replica;
  }

  /** Whether this member has just started, and has yet to find out whether another cluster has taken over. */
  get isPending(): boolean {
    return this.#starting !== null;
  }

  start(): void {
    if (this.#replica.config.follow.endpoints.length === 0) return;
    this.#starting = new AbortController();
    void this.#checkAtStart(this.#starting.signal);
  }

  /**
   * Starts or stops watching the other cluster. Only the leader watches, and only while this cluster follows none. Called when
   * this member gains or loses leadership, and when this cluster starts or stops following.
   */
  update(): void {
    const { config, machine } = this.#replica;
    const hasOther = config.follow.endpoints.length > 0;
    const isNeeded = this.#replica.isLeader() && hasOther && !machine.following.isActive;
    if (!isNeeded) this.#stopWatching();
    else if (this.#watching === null) {
      this.#watching = new AbortController();
      void this.#watch(this.#watching.signal);
      // After a takeover, the record still describes the cluster that this one has followed.
      if (machine.following.record.source === FollowSource.etcd)
        void this.#keepLeases(this.#watching.signal);
    }
  }

  stop(): void {
    this.#starting?.abort();
    this.#stopWatching();
  }

  #stopWatching(): void {
    this.#watching?.abort();
    this.#watching = null;
    this.doubt = null;
  }

  /** Returns the doubt as a problem or a warning for this cluster's status, or an empty object if there is no doubt. */
  report(): { readonly problem?: string; readonly warning?: string } {
    const { doubt } = this;
    if (doubt === null) return {};
    return doubt.kind === "unreachable" ? { warning: doubt.text } : { problem: doubt.text };
  }

  /** Asks the other cluster once, and freezes this cluster if the other one is its successor. Never rejects. */
  async #checkAtStart(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    // An answer from before this cluster had a quorum could be outdated when the first write arrives.
    await untilDone(signal, () => linearize(context.replica));
    const other = await this.#askAtStart(signal).catch(() => null);
    if (other !== null)
      await untilDone(signal, async () => {
        if (await this.#takesWrites(signal)) await this.#maybeYieldTo(other);
      });
    this.#starting = null;
    // The next cycle releases the calls that were held.
    if (!signal.aborted) context.replica.loop.schedule();
  }

  /** Returns the other cluster's role, or null if this cluster takes no writes anyway. */
  async #askAtStart(signal: AbortSignal): Promise<FollowRoleResponse | null> {
    const { config, machine } = this.#replica;
    if (machine.following.isActive || machine.alarms.isFrozen) return null;
    const { askRole } = await import("./successor.ts");
    const limit = AbortSignal.timeout(FIRST_ANSWER_MS_MAX);
    return await askRole(config.follow, AbortSignal.any([signal, limit]));
  }

  /** Asks the other cluster regularly until the signal is aborted. Never rejects. */
  async #watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const doubt = await this.#ask(signal).catch((error: unknown) => this.#doubtOf(error));
      if (signal.aborted) return;
      this.#setDoubt(doubt);
      const isUnreachable = doubt?.kind === "unreachable";
      // Another cluster may come up at that address.
      if (isUnreachable) this.#examineAtMs = 0;
      await sleep(isUnreachable ? ASK_AGAIN_MS : ASK_EVERY_MS, null, { signal }).catch(() => {});
    }
  }

  /** After a takeover from etcd, renews here the leases that clients still renew in etcd. */
  async #keepLeases(signal: AbortSignal): Promise<void> {
    const { keepInheritedLeases } = await import("./inherited-leases.ts");
    await keepInheritedLeases(this.#context, signal);
  }

  /** Asks the other cluster once, and freezes the one of the two that was replaced. Returns the doubt, if any. */
  async #ask(signal: AbortSignal): Promise<Doubt | null> {
    const { config, identity } = this.#replica;
    if (this.#replica.machine.alarms.isFrozen) return null;
    // Imported here, because it loads the gRPC client, which other members do not need.
    const { askRole } = await import("./successor.ts");
    const other = await askRole(config.follow, signal);
    if (!(await this.#takesWrites(signal))) return null;
    const { record } = this.#replica.machine.following;
    if (isSuccessor(other, identity.clusterId, record)) {
      await this.#maybeYieldTo(other);
      return null;
    }
    // A rival takes writes although this cluster has taken over from it, or although both took over from the same cluster.
    if (!isRival(other, identity.clusterId, record)) return null;
    return await this.#maybeFreezeRival(other.clusterId, signal);
  }

  /**
   * Catches up, and returns whether this cluster still takes writes. The roles may have changed twice: the other cluster took
   * over, and then this one took over again. A member that has not applied the second takeover yet would mistake the other
   * cluster for a successor.
   */
  async #takesWrites(signal: AbortSignal): Promise<boolean> {
    await linearize(this.#replica);
    const { alarms, following } = this.#replica.machine;
    return !signal.aborted && !alarms.isFrozen && !following.isActive;
  }

  /** Freezes this cluster if `other` is its successor. */
  async #maybeYieldTo(other: FollowRoleResponse): Promise<void> {
    const { identity, logger, machine } = this.#replica;
    if (!isSuccessor(other, identity.clusterId, machine.following.record)) return;
    const successorId = other.clusterId.toString(16);
    // A freeze is a CORRUPT alarm with the freeze's ID in place of a member's: see src/api/freeze-alarm.ts.
    await raiseAlarm(this.#replica, AlarmType.corrupt, freezeIdOf(other));
    logger.error(
      { by: successorId },
      "another cluster has taken over from this one, which is frozen now",
    );
  }

  /** Freezes a rival if it is the predecessor. Otherwise returns a doubt that says why it still takes writes. */
  async #maybeFreezeRival(clusterId: bigint, signal: AbortSignal): Promise<Doubt | null> {
    const cluster = clusterId.toString(16);
    const doubt = (reason: string): Doubt => ({
      kind: "writes",
      text: `the cluster ${cluster} takes writes, too, and was not frozen: ${reason}. Stop one of them, or remove --follow-endpoints if they are independent`,
    });
    const stranger = doubt("it does not seem to be the one that this cluster has replaced");
    if (performance.now() < this.#examineAtMs) return stranger;
    try {
      const { freezePredecessor } = await import("./predecessor.ts");
      if (!(await freezePredecessor(this.#replica, signal))) {
        this.#examineAtMs = performance.now() + EXAMINE_AGAIN_MS;
        return stranger;
      }
    } catch (error) {
      return doubt(QuorateError.from(error).message);
    }
    this.#replica.logger.warn({ cluster }, "froze the cluster that this one has taken over from");
    return null;
  }

  /** Returns the doubt that results from a failed `#ask`. */
  #doubtOf(error: unknown): Doubt | null {
    const { code, message } = error instanceof ClientError ? error : QuorateError.from(error);
    const text = `cannot tell whether the cluster at --follow-endpoints takes writes, too: ${message}`;
    const { source, freezeId: id } = this.#replica.machine.following.record;
    const tookOverInSwitch = id !== 0n;
    // A switch, unlike a promotion, has frozen the other cluster. After a switch from etcd, it is no reason for doubt if etcd is
    // gone while --follow-endpoints is still set.
    if (source === FollowSource.etcd && tookOverInSwitch) return null;
    return { kind: isStreamRetryable(code) ? "unreachable" : "refused", text };
  }

  #setDoubt(doubt: Doubt | null): void {
    const { logger } = this.#replica;
    if (doubt !== null && doubt.kind !== this.doubt?.kind) {
      const level = doubt.kind === "unreachable" ? "warn" : "error";
      logger[level]({ reason: doubt.text }, "another cluster may take writes, too");
    }
    this.doubt = doubt;
  }
}

/** Repeats `work` until it succeeds or the signal is aborted. */
async function untilDone(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    try {
      return await work();
    } catch {
      await sleep(RETRY_MS, null, { signal }).catch(() => {});
    }
  }
}
