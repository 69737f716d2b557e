/** Records the events that explain an error without a lack of memory: elections, the start of a sickness, and a busy test. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Member } from "../../support/cluster.ts";
import type { Ending } from "./line.ts";

export const ELECTION_MS = 2_000;
const POLL_MS = 200;
/** The longest pause of a client. */
export const PAUSE_MS_MAX = 400;
/** If this process is blocked for longer, a client may have paused for a second, and the member may end its calls. */
const BLOCKED_MS = 1_000 - PAUSE_MS_MAX;
/** The errors for a lost leader, a lost peer, and a stalled disk. The lock service passes them on as UNKNOWN, as in etcd. */
const OUTAGE = /no leader|leader changed|request timed out|not applying new entries/;

export interface Attempt {
  readonly member: number;
  readonly beganMs: number;
  readonly endedMs: number;
}

interface Period {
  /** Null for all members. */
  readonly member: number | null;
  readonly fromMs: number;
  untilMs: number;
}

export class Excuses {
  readonly #outages: Period[] = [];
  readonly #blocked: Period[] = [];
  /** The member with the planned sickness, and the time that it takes to notice that. */
  #onset: Period | null = null;
  #term = 0;
  #isStopped = false;
  readonly #unready = new Set<number>();

  constructor(members: readonly Member[]) {
    for (const [at, member] of members.entries()) void this.#followReadiness(at, member);
    void this.#followEventLoop();
  }

  stop(): void {
    this.#isStopped = true;
  }

  isReady(member: number): boolean {
    return !this.#unready.has(member);
  }

  onTerm(term: number): void {
    if (term > this.#term && this.#term > 0) this.#addOutage();
    this.#term = Math.max(term, this.#term);
  }

  /** Only the calls that the member accepts before it knows of its sickness are excused. It has to forward the later ones. */
  onSick(member: number): void {
    this.#onset = { member, fromMs: performance.now(), untilMs: Infinity };
    this.#outages.push(this.#onset);
  }

  onHealed(): void {
    this.#endOnset();
  }

  /** Whether the call was open during an election, or at a member that was falling sick. */
  isDisturbed({ member, beganMs, endedMs }: Attempt): boolean {
    return this.#outages.some(
      (outage) =>
        (outage.member ?? member) === member &&
        beganMs <= outage.untilMs &&
        endedMs >= outage.fromMs,
    );
  }

  explain(attempt: Attempt, { text }: Ending): boolean {
    if (OUTAGE.test(text)) return this.isDisturbed(attempt);
    const { endedMs } = attempt;
    return (
      /RST_STREAM|connection is closed/.test(text) &&
      this.#blocked.some(({ fromMs, untilMs }) => endedMs >= fromMs && endedMs <= untilMs)
    );
  }

  #endOnset(): void {
    if (this.#onset?.untilMs === Infinity) this.#onset.untilMs = performance.now();
  }

  /** An election or an impairment shows only after its timeout. */
  #addOutage(): void {
    const nowMs = performance.now();
    this.#outages.push({ member: null, fromMs: nowMs - 2 * ELECTION_MS, untilMs: nowMs + POLL_MS });
  }

  async #followReadiness(at: number, { httpUrl }: Member): Promise<void> {
    for (; !this.#isStopped; await sleep(POLL_MS)) {
      const answer = await fetch(`${httpUrl}/ready`).catch(() => null);
      await answer?.text().catch(() => "");
      if (answer === null || answer.ok !== this.#unready.has(at)) continue;
      if (answer.ok) this.#unready.delete(at);
      else this.#unready.add(at);
      if (answer.ok) continue;
      // A busy machine can also impair a member, which may be the leader or a forwarding peer.
      if (this.#onset?.member === at) this.#endOnset();
      else this.#addOutage();
    }
  }

  async #followEventLoop(): Promise<void> {
    while (!this.#isStopped) {
      const fromMs = performance.now();
      await sleep(50);
      const nowMs = performance.now();
      if (nowMs - fromMs > BLOCKED_MS)
        this.#blocked.push({ member: null, fromMs, untilMs: nowMs + 1_000 });
    }
  }
}
