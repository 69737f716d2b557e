/**
 * Keeps two clusters with a common history from both taking writes. While this one takes writes, its leader asks the cluster at
 * --follow-endpoints, now and then. If that one has taken over, this one is frozen: it was lost during a promotion, or its alarm
 * was cleared after a switch. Where the leader cannot decide, it says so in its log, in the status and in a metric.
 */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { freezeId, isFreezeId } from "../../src/api/freeze-alarm.ts";
import { FollowSource } from "../../src/api/gen/command.ts";
import type { FollowRoleResponse } from "../../src/api/gen/follow.ts";
import { AlarmType } from "../../src/api/gen/maintenance.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { ClientError } from "../../src/client/error.ts";
import { isStreamRetryable } from "../../src/client/retry.ts";
import { ENTRY_RULES, membersWithout } from "../consensus/entry-rules.ts";
import { linearize } from "../consensus/propose.ts";
import { raiseAlarm } from "../consensus/raise-alarm.ts";
import type { StandbyContext } from "./context.ts";
import { isRival, isSuccessor } from "./role.ts";

const ASK_EVERY_MS = 5_000;

/**
 * Why another cluster may take writes, too.
 * - `writes`: it does.
 * - `refused`: it rejects the question.
 * - `unreachable`: it does not answer. That is also how a certificate appears that it does not accept.
 */
export const DOUBTS = ["writes", "refused", "unreachable"] as const;

interface Doubt {
  readonly kind: (typeof DOUBTS)[number];
  readonly text: string;
}

export class SuccessorWatch {
  /** Null if there is none, and on members that do not lead. */
  doubt: Doubt | null = null;
  readonly #context: StandbyContext;
  /** Ends the work; null while there is none for this member. */
  #ending: AbortController | null = null;

  constructor(context: StandbyContext) {
    this.#context = context;
  }

  /** Called when this member begins or ceases to lead, and when this cluster begins or ends to follow another one. */
  update(): void {
    const { config, machine } = this.#context;
    const hasOther = config.follow.endpoints.length > 0;
    const isNeeded = this.#context.isLeader() && hasOther && !machine.following.isActive;
    if (!isNeeded) this.stop();
    else if (this.#ending === null) {
      this.#ending = new AbortController();
      void this.#watch(this.#ending.signal);
      if (machine.following.record.source === FollowSource.etcd)
        void this.#keepLeases(this.#ending.signal);
    }
  }

  stop(): void {
    this.#ending?.abort();
    this.#ending = null;
    this.doubt = null;
  }

  /** What a status of this cluster has to say about that; empty if nothing. */
  report(): { readonly problem?: string; readonly warning?: string } {
    const { doubt } = this;
    if (doubt === null) return {};
    return doubt.kind === "unreachable" ? { warning: doubt.text } : { problem: doubt.text };
  }

  /** Never rejects. */
  async #watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const doubt = await this.#ask(signal).catch((error: unknown) => this.#doubtOf(error));
      if (signal.aborted) return;
      this.#note(doubt);
      await sleep(ASK_EVERY_MS, null, { signal }).catch(() => {});
    }
  }

  async #keepLeases(signal: AbortSignal): Promise<void> {
    const { keepInheritedLeases } = await import("./inherited-leases.ts");
    await keepInheritedLeases(this.#context, signal);
  }

  async #ask(signal: AbortSignal): Promise<Doubt | null> {
    const { config, identity } = this.#context;
    if (this.#context.machine.alarms.isFrozen) return null;
    // Brings the gRPC client, which other members need not load.
    const { askRole } = await import("./successor.ts");
    const other = await askRole(config.follow, signal);
    // A new leader may not have applied yet that this cluster has taken over again.
    await linearize(this.#context);
    const { alarms, following } = this.#context.machine;
    // A switch may have frozen this cluster meanwhile, and it may follow the other one already.
    if (signal.aborted || alarms.isFrozen) return null;
    if (isSuccessor(other, identity.clusterId, following.record)) return await this.#freeze(other);
    if (!isRival(other, identity.clusterId, following.record)) return null;
    const text = `the cluster ${other.clusterId.toString(16)} has the same history and takes writes, too: stop one of them`;
    return { kind: "writes", text };
  }

  async #freeze(successor: FollowRoleResponse): Promise<Doubt | null> {
    const by = successor.clusterId.toString(16);
    const lacking = membersWithout(this.#context, ENTRY_RULES.follow, false);
    if (lacking.length > 0) {
      const text = `the cluster ${by} has taken over from this one, whose members ${lacking.join(", ")} cannot be frozen: stop this cluster`;
      return { kind: "writes", text };
    }
    // With the alarm of the switch, this cluster can still follow the other one if nothing was written here.
    const id = isFreezeId(successor.freezeId) ? successor.freezeId : freezeId(randomInt(2 ** 32));
    await raiseAlarm(this.#context, AlarmType.corrupt, id);
    this.#context.logger.error(
      { by },
      "another cluster has taken over from this one, which is frozen now",
    );
    return null;
  }

  #doubtOf(error: unknown): Doubt | null {
    const { code, message } = error instanceof ClientError ? error : QuorateError.from(error);
    const text = `cannot tell whether the cluster at --follow-endpoints takes writes, too: ${message}`;
    const { source, freezeId: id } = this.#context.machine.following.record;
    // After a move from an etcd, the flags may stay although the etcd is gone.
    if (source === FollowSource.etcd && id !== 0n) return null;
    return { kind: isStreamRetryable(code) ? "unreachable" : "refused", text };
  }

  #note(doubt: Doubt | null): void {
    const { logger } = this.#context;
    if (doubt !== null && doubt.kind !== this.doubt?.kind) {
      const level = doubt.kind === "unreachable" ? "warn" : "error";
      logger[level]({ reason: doubt.text }, "another cluster may take writes, too");
    }
    this.doubt = doubt;
  }
}
