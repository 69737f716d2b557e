/**
 * Measures how late a member in trouble applies entries. The member keeps one linearizable read waiting, which ends when the
 * member has applied all that was committed before the read began. That covers every cause alike: the disk, the link, and a
 * backlog.
 */
import { MEMBER_STATES } from "../../../../src/api/member-states.ts";
import { requestTimeoutMs } from "../../../base/config/config.ts";
import type { HealthMonitor } from "../../../replica/consensus/health-monitor.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { States } from "../../../replica/consensus/states.ts";

/** A member stays late for this many election timeouts, because each change moves all of its watches. */
const LATE_ELECTIONS = 3;
const NEVER = Number.NEGATIVE_INFINITY;

interface LagContext {
  readonly replica: Replica;
  readonly health: HealthMonitor;
  readonly states: States;
}

export class Lag {
  readonly #context: LagContext;
  /** Null if no read is waiting. */
  #readBeganMs: number | null = null;
  #lateUntilMs = NEVER;
  /** When the member noticed that its disk stalls, and had a forwarding peer. Null unless the member is still late. */
  #stalledAtMs: number | null = null;

  constructor(context: LagContext) {
    this.#context = context;
  }

  /** Whether a read has lately waited for an election timeout, or would have. */
  get isLate(): boolean {
    return performance.now() < this.#lateUntilMs;
  }

  /** Called at each heartbeat while the member may be missing entries. */
  measure(nowMs: number): void {
    const { health } = this.#context;
    const { config } = this.#context.replica;
    if (this.#readBeganMs === null) {
      this.#readBeganMs = nowMs;
      this.#read();
    }
    if (health.isStalled || this.#waitedMs(nowMs) >= config.electionMs)
      this.#lateUntilMs = nowMs + LATE_ELECTIONS * config.electionMs;
  }

  onCaughtUp(): void {
    this.#lateUntilMs = NEVER;
  }

  /**
   * Fails the calls that wait for entries, if their clients are better off with another attempt:
   * - A call from before a stall fails at once, because its next attempt is forwarded.
   * - A later call is here because it cannot be forwarded, and a very slow disk would still serve it. It fails once the member is
   *   late by the whole request timeout.
   */
  failHopelessWaits(nowMs: number): void {
    const { health, states } = this.#context;
    const { config, loop } = this.#context.replica;
    if (!this.isLate) {
      this.#stalledAtMs = null;
      return;
    }
    if (MEMBER_STATES[states.own].calls !== "forward") return;
    if (states.forwardingPeer !== null && health.impairment === "disk" && health.isStalled)
      this.#stalledAtMs ??= nowMs;
    const beganByMs = this.#waitedMs(nowMs) >= requestTimeoutMs(config) ? nowMs : this.#stalledAtMs;
    if (beganByMs === null) return;
    loop.reads.failStalled(beganByMs);
    loop.proposals.failStalled(beganByMs);
  }

  #waitedMs(nowMs: number): number {
    return nowMs - (this.#readBeganMs ?? nowMs);
  }

  #read(): void {
    const { loop } = this.#context.replica;
    if (loop.reads.isStopped) return;
    loop.linearize({
      outlastsStall: true,
      onReadable: () => (this.#readBeganMs = null),
      onReadFailure: () => this.#read(),
    });
  }
}
