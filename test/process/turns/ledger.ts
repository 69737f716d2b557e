/** Collects what the clients of one round experience, and names the rules that this breaks. */
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { HELD_LAPS_MAX, type Held } from "./bystander.ts";
import type { Attempt, Excuses } from "./excuses.ts";
import type { Ending } from "./line.ts";
import { type Overtaken, OVERTAKEN_TIMES_MAX } from "./order.ts";
import { PASSED_COST_MAX, PASSED_LAPS_MAX, Passing } from "./passing.ts";
import { type ClientPlan, isSlow, type Plan } from "./plan.ts";

const RULES = {
  error: "a client that reads and finishes its requests gets no error",
  silence: "every call is answered, and every open stream can send",
  turns: "a light client is not starved beside a heavy one",
  slow: "a slow client slows only itself",
  order: "the calls of one method on one connection begin in their order of arrival",
  compacted: "only a compaction that has reached a watcher ends it as compacted",
  events: "a watcher gets every event once, and in order",
  content: "a response is complete",
  applied: "a call whose writes were applied gets no code that clients retry",
  accounts: "every account is empty after the load",
  leak: "nothing holds a closed call, stream, or connection",
  members: "every member keeps running, has what was acknowledged, and agrees with the others",
} as const;

/** So many clients are shown for each way in which a rule was broken. */
const CLIENTS_SHOWN = 2;

interface Failure extends Attempt {
  readonly client: ClientPlan;
  readonly call: string;
  readonly ending: Ending;
}

/** Something that a client waits for. */
export interface Wait {
  readonly client: ClientPlan;
  readonly describe: () => string;
}

interface Finding {
  readonly text: string;
  count: number;
  readonly clients: Set<ClientPlan>;
}

export class Ledger {
  readonly plan: Plan;
  readonly excuses: Excuses;
  readonly passing: Passing;
  readonly overtaken: Overtaken[] = [];
  readonly held: Held[] = [];
  readonly waits: Set<Wait> = new Set();
  /** The acknowledged revisions of the watched keys. */
  readonly changes: Map<number, { readonly events: number; readonly isDelete: boolean }> =
    new Map();
  /** The newest revision in any response. */
  revision = 0;
  /** The highest revision whose compaction a client has asked for. */
  compactedRevision = 0;
  answers = 0;
  events = 0;
  readonly #failures: Failure[] = [];
  readonly #findings = new Map<string, Finding>();

  constructor(plan: Plan, excuses: Excuses) {
    this.plan = plan;
    this.excuses = excuses;
    this.passing = new Passing(plan);
  }

  onResponse(response: object): void {
    const { header } = response as { header?: ResponseHeader | null };
    this.revision = Math.max(this.revision, header?.revision ?? 0);
    this.excuses.onTerm(Number(header?.raftTerm ?? 0));
  }

  /** It is judged only at the end, because an election shows after the errors that it causes. */
  onFailure(client: ClientPlan, call: string, beganMs: number, ending: Ending): void {
    if (client.conduct.kind === "freezes") return;
    const attempt = { member: client.member, beganMs, endedMs: performance.now() };
    this.#failures.push({ ...attempt, client, call, ending });
  }

  /** Findings that differ only in their numbers count as one. */
  report(rule: keyof typeof RULES, client: ClientPlan | null, detail: string): void {
    const text = `${RULES[rule]}\n    ${detail}`;
    const key = text.replaceAll(/-?\d+/g, "");
    const finding = this.#findings.get(key) ?? { text, count: 0, clients: new Set() };
    this.#findings.set(key, finding);
    finding.count++;
    if (client !== null) finding.clients.add(client);
  }

  /** Returns a line of figures, and a text for each finding. */
  close(): { figures: string; findings: string[] } {
    const faults = this.#failures.filter((each) => !this.excuses.explain(each, each.ending));
    const textOf = ({ ending }: Failure): string => `code ${ending.code}: ${ending.text}`;
    for (const [text, alike] of Map.groupBy(faults, textOf)) {
      const calls = [...new Set(alike.map(({ call }) => call))].join(", ");
      for (const { client } of alike) this.report("error", client, `${calls} ended with ${text}`);
    }
    const isJudged = (attempt: Attempt): boolean => !this.excuses.isDisturbed(attempt);
    const most = { cost: 0, laps: 0, times: 0, heldLaps: 0 };
    for (const { client, overtakers, times } of this.overtaken.filter(isJudged)) {
      if (times > OVERTAKEN_TIMES_MAX)
        this.report("order", client, `a write was overtaken by ${overtakers} later ones`);
      most.times = Math.max(most.times, times);
    }
    const slow = this.plan.clients.filter(isSlow);
    for (const { call, laps } of this.held.filter(isJudged)) {
      if (laps > HELD_LAPS_MAX)
        for (const client of [slow[0], slow.at(-1)])
          this.report(
            "slow",
            client ?? null,
            `${call} waited for ${laps} laps beside ${slow.length} slow clients`,
          );
      most.heldLaps = Math.max(most.heldLaps, laps);
    }
    for (const { client, cost, laps } of this.passing.passed.filter(isJudged)) {
      if (cost > PASSED_COST_MAX || laps > PASSED_LAPS_MAX)
        this.report("turns", client, `a put was passed by ${laps} laps, and a cost of ${cost}`);
      most.cost = Math.max(most.cost, cost);
      most.laps = Math.max(most.laps, laps);
    }
    const figures = [
      `${this.answers} answers`,
      `${this.events} events`,
      `${this.#failures.length - faults.length} excused errors`,
      `light puts passed by up to ${most.laps} of ${this.passing.laps} laps and a cost of ${most.cost}`,
      `writes overtaken up to ${most.times} times by each caller`,
      `${this.held.length} calls beside ${slow.length} slow clients held for up to ${most.heldLaps} laps`,
    ].join(", ");
    const findings = [...this.#findings.values()].map(({ text, count, clients }) => {
      const shown = [...clients].slice(0, CLIENTS_SHOWN).map((each) => JSON.stringify(each));
      const head = `seed ${this.plan.seed} breaks the rule: ${text} (${count} times)`;
      return [head, ...shown].join("\n    client ");
    });
    return { figures, findings };
  }
}
