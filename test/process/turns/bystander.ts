/**
 * Finds calls that wait for slow clients. Before the load, only the slow clients, the pacer, and the bystanders are at work. A
 * slow call lasts for hundreds of the pacer's laps (see passing.ts), and a bystander's call for about one, on any machine.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "./client.ts";
import type { Attempt } from "./excuses.ts";
import { listOnce, putOnce, type Stage } from "./jobs.ts";
import { doSlowPartsFillBudget, formsOf } from "./plan.ts";

export const HELD_LAPS_MAX = 60;
/** The slow calls are under way by then. */
const HEAD_START_LAPS = 8;
/** Its list is large enough to need room in the account `responses`. */
const SHELF = 1;
const PUT_BYTES = [300_000, 50_000];

export interface Held extends Attempt {
  readonly call: string;
  readonly laps: number;
}

/** Makes each kind of call twice. If one is held up for too long, it ends early, and leaves that call to the load. */
export async function bystand(client: Client, stage: Stage): Promise<void> {
  const { ledger, plan } = client;
  const { passing } = ledger;
  const isJson = plan.windowBytes === null;
  const calls = new Map<string, () => Promise<unknown>>();
  for (const bytes of PUT_BYTES)
    calls.set(`a put of ${bytes} bytes`, () => putOnce(client, stage, null, bytes));
  for (const form of doSlowPartsFillBudget(ledger.plan) ? [] : formsOf(isJson))
    calls.set(`a list (${form})`, () => listOnce(client, stage, SHELF, form));
  while (stage.isLoading() && passing.laps < HEAD_START_LAPS) await sleep(20);
  for (const [name, make] of [...calls, ...calls]) {
    const [beganMs, beganLaps] = [performance.now(), passing.laps];
    const isOverdue = (): boolean => passing.laps - beganLaps > HELD_LAPS_MAX;
    const ended = make().then(() => true);
    while (!(await Promise.race([ended, sleep(50, false)])))
      if (isOverdue() || !stage.isLoading()) break;
    const attempt = { member: plan.member, beganMs, endedMs: performance.now() };
    const call = `${name} over ${isJson ? "the JSON API" : "gRPC"}`;
    ledger.held.push({ ...attempt, call, laps: passing.laps - beganLaps });
    if (isOverdue()) return;
  }
}
