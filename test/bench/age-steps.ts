/** The cycle of `npm run bench -- age`, made of the loads of `heavy` and the basic faults of `sick`. */
import type { Fault } from "../support/sickness.ts";
import { LOADS } from "./heavy-rows.ts";
import { ROWS } from "./sick-rows.ts";

export type Step = { readonly name: string } & (
  | { readonly kind: "load" }
  | { readonly kind: "fault"; readonly fault: Fault; readonly isOnLeader: boolean }
  | { readonly kind: "transfer" }
);

/** These come first, because even the shortest run must have them. */
const FIRST_LOADS: readonly string[] = ["puts", "watchers", "list", "import"];
const LOADS_PER_FAULT = 2;

const faultsOn = (place: "leader" | "follower"): Step[] =>
  ROWS.flatMap(({ name, fault, on }) =>
    name.startsWith("basic:") && on === place && typeof fault === "object"
      ? [{ kind: "fault", name: name.replace("basic: ", ""), fault, isOnLeader: on === "leader" }]
      : [],
  );

function buildSteps(): Step[] {
  const faults: Step[] = [
    { kind: "transfer", name: "leadership transfer" },
    ...faultsOn("leader"),
    ...faultsOn("follower"),
  ];
  const loads = [...new Set([...FIRST_LOADS, ...Object.keys(LOADS)])];
  const steps = loads.flatMap((name, at): Step[] => [
    ...(at % LOADS_PER_FAULT === 1 ? faults.splice(0, 1) : []),
    { kind: "load", name },
  ]);
  return [...steps, ...faults];
}

export interface Cycle {
  readonly steps: readonly Step[];
  /** A run takes this many steps even if its time is over. */
  readonly stepsMin: number;
}

/** `only` selects steps by their names. */
export function cycleOf(only: string | undefined): Cycle {
  const all = buildSteps();
  if (only === undefined)
    return { steps: all, stepsMin: all.findIndex(({ name }) => name === FIRST_LOADS.at(-1)) + 1 };
  const steps = all.filter(({ name }) => new RegExp(only).test(name));
  if (steps.length === 0)
    throw new Error(`--only matches none of: ${all.map(({ name }) => name).join("; ")}`);
  return { steps, stepsMin: steps.length };
}
