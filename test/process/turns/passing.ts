/**
 * Finds starved clients by counting. A write *passes* another one if it begins later and is answered earlier. With turns, a light
 * client's write is passed only a few times, however slow the machine is. There are two measures: what one other client has
 * written meanwhile, and the *laps* of the pacer, a client that puts one small value after another.
 */
import type { Attempt } from "./excuses.ts";
import type { ClientPlan, Plan } from "./plan.ts";

/** What a write counts for besides its bytes. */
const WRITE_COST = 2_500;
/** Eight of the longest turns at the log. */
export const PASSED_COST_MAX: number = 8 * 2 * 1024 * 1024;
export const PASSED_LAPS_MAX = 30;
/** The open writes of a light client cost at most this. */
const LIGHT_COST = 64 * 1024;

export interface Passed extends Attempt {
  readonly client: ClientPlan;
  /** The most that one other client's writes have cost. */
  readonly cost: number;
  readonly laps: number;
}

interface Waiting {
  readonly client: ClientPlan;
  readonly beganMs: number;
  readonly costs: Map<ClientPlan, number>;
  laps: number;
}

export class Passing {
  /** The answered writes of light clients. */
  readonly passed: Passed[] = [];
  laps = 0;
  readonly #light: ReadonlySet<ClientPlan>;
  readonly #waiting = new Set<Waiting>();

  constructor({ clients }: Plan) {
    this.#light = new Set(clients.filter((client) => isOwedTurns(client, clients)));
  }

  /** Returns the function to call when the write has ended. */
  begin(client: ClientPlan, bytes: number): (isAnswered: boolean) => void {
    const own: Waiting = { client, beganMs: performance.now(), costs: new Map(), laps: 0 };
    if (this.#light.has(client)) this.#waiting.add(own);
    return (isAnswered) => {
      const isLight = this.#waiting.delete(own);
      if (!isAnswered) return;
      this.#pass(own, WRITE_COST + bytes);
      if (!isLight) return;
      const attempt = { member: client.member, beganMs: own.beganMs, endedMs: performance.now() };
      const cost = Math.max(0, ...own.costs.values());
      this.passed.push({ ...attempt, client, cost, laps: own.laps });
    };
  }

  #pass({ client, beganMs }: Waiting, cost: number): void {
    const laps = client.jobs[0]?.kind === "pace" ? 1 : 0;
    this.laps += laps;
    for (const other of this.#waiting) {
      if (other.client.member !== client.member || other.beganMs >= beganMs) continue;
      other.costs.set(client, (other.costs.get(client) ?? 0) + cost);
      other.laps += laps;
    }
  }
}

/** Whether nothing but the other clients' turns can delay this client's writes. */
function isOwedTurns(client: ClientPlan, all: readonly ClientPlan[]): boolean {
  if (client.conduct.kind !== "steady" || !isLight(client)) return false;
  return all
    .filter((other) => other !== client && other.member === client.member)
    .every((other) => other.host !== client.host && !canHoldRoom(other));
}

function isLight({ jobs: [job, ...more] }: ClientPlan): boolean {
  if (more.length > 0 || job?.kind !== "put") return job?.kind === "pace";
  return job.callers * job.keys * (WRITE_COST + job.bytes) + (job.oddBytes ?? 0) <= LIGHT_COST;
}

/** A large request that stops halfway keeps its room until a timeout. Meanwhile small requests may pass large ones. */
function canHoldRoom({ conduct, jobs }: ClientPlan): boolean {
  if (conduct.kind !== "freezes" || conduct.halt === "reading") return false;
  return jobs.some(
    (job) =>
      "oddBytes" in job ||
      ((job.kind === "put" || job.kind === "churn") && job.keys * job.bytes > 4_000),
  );
}
