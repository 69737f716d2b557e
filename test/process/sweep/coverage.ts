/** Counts the cases whose fault has fired, and finds substitutes for those whose call depends on the timing. */
import { FAULTS } from "./faults.ts";
import type { Outcome } from "./job.ts";
import type { Phase } from "./phases.ts";
import { type Case, pairOf, type Site, sitesOf } from "./plan.ts";
import { type Call, CALL_NAMES } from "./trace.ts";

/** What the runs of one phase have reached. */
export class Coverage {
  readonly fired: Case[] = [];
  readonly #phase: Phase;
  readonly #cleanRuns: (readonly Call[])[];

  constructor(phase: Phase, cleanRuns: readonly (readonly Call[])[]) {
    this.#phase = phase;
    this.#cleanRuns = [...cleanRuns];
  }

  get sites(): Site[] {
    return sitesOf(this.#phase, this.#cleanRuns);
  }

  /** A few clean runs can share a call by chance. A run whose fault has not fired is one more, and shows that. */
  add(one: Case, { hasFired, calls }: Outcome): void {
    if (hasFired) this.fired.push(one);
    else this.#cleanRuns.push(calls);
  }

  /** For each kind of call that no fault has reached: a planned fault, at a site that all clean runs have. */
  substitutes(planned: readonly Case[]): Case[] {
    return this.#unreached(planned).flatMap((one) => {
      const site = this.#siteFor(one);
      return site === undefined ? [] : [{ ...one, file: site.file, nth: 1 }];
    });
  }

  /** The kinds of call that no fault has reached, although the phase needs them or always makes them. */
  missedPairs(planned: readonly Case[]): string[] {
    return this.#unreached(planned)
      .filter((one) => this.#phase.needs.includes(one.call) || this.#siteFor(one) !== undefined)
      .map(pairOf);
  }

  #unreached(planned: readonly Case[]): Case[] {
    const byCall = new Map(planned.map((one) => [one.call, one]));
    for (const { call } of this.fired) byCall.delete(call);
    return [...byCall.values()];
  }

  #siteFor({ call }: Case): Site | undefined {
    return this.sites.find((site) => site.call === call);
  }
}

/** Fired and planned cases by phase and kind of call, and fired ones by phase and fault. */
export function coverageTables(planned: readonly Case[], fired: readonly Case[]): string {
  const phases = [...new Set(planned.map(({ phase }) => phase))];
  const table = (columns: readonly string[], columnOf: (one: Case) => string): string => {
    const rows = phases.map((phase) => {
      const cells = columns.map((column) => {
        const isHere = (one: Case): boolean => one.phase === phase && columnOf(one) === column;
        const [done, all] = [fired.filter(isHere).length, planned.filter(isHere).length];
        return all === 0 ? "-" : done === all ? `${all}` : `${done}/${all}`;
      });
      return [phase.name, ...cells];
    });
    return [["", ...columns], ...rows]
      .map(([name = "", ...cells]) => name.padEnd(17) + cells.map((c) => c.padStart(9)).join(""))
      .join("\n");
  };
  const faults = FAULTS.map(({ name }) => name);
  return [table(CALL_NAMES, ({ call }) => call), table(faults, ({ fault }) => fault.name)].join(
    "\n\n",
  );
}
