/** Declares a fault, which is a possible cause. The rules find faults, and `judge.ts` attaches their effects to them. */
import type { FindingKind } from "../doctor-report.ts";
import type { ShownEvent } from "../events-report.ts";
import type { Evidence } from "./evidence.ts";

export type FaultKind = Exclude<FindingKind, "checked" | "volatileDisk">;

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly isOngoing: boolean;
}

export interface Fault extends Period {
  readonly kind: FaultKind;
  readonly member: string | null;
  /** The ends of the links that it affects, if it has no member. Faults of different links are separate findings. */
  readonly ends?: readonly string[];
  /** Tells apart the faults of one kind if their member or links do not. */
  readonly subject?: string;
  /** Null if it is too small to be reported, unless it explains something. */
  readonly severity: "problem" | "warning" | null;
  readonly cause: string;
  /** Instead of those of its kind. */
  readonly effect?: string;
  readonly remedy?: string;
  /** Among repetitions, the heaviest is the one that is described. */
  readonly weight?: number;
  /** Of an episode of waits: the longest one. */
  readonly worstMs?: number;
  /** Of an episode of pauses: the longest one, and the total of the others, whose times are not recorded. */
  readonly pauses?: { readonly longest: Period; readonly othersMs: number };
  /** It was seen just now, and may have begun long before `fromMs`. */
  readonly isUndated?: boolean;
  /** Whether another fault probably causes it. Without this, its kind decides. */
  readonly isSymptom?: boolean;
  /** Another kind whose subject is not in order either, such as the certificates behind a cut. */
  readonly related?: FaultKind;
}

/** A member keeps an episode open for a while in case it goes on. */
const QUIET_MS = 5_000;

/** The period of a fault that the members' present state shows. */
export function now({ unixMs }: Evidence, forMs: number | null = null): Period & Partial<Fault> {
  const fromMs = unixMs - (forMs ?? 0);
  return { fromMs, untilMs: unixMs, isOngoing: true, isUndated: forMs === null };
}

/** The period of an alarm that is raised now. */
export function sinceRaised(evidence: Evidence, type: string): ReturnType<typeof now> {
  const raised = evidence.events.findLast(
    ({ kind, cause }) => kind === "alarmRaised" && cause === type,
  );
  return now(evidence, raised === undefined ? null : evidence.unixMs - raised.unixMs);
}

export function periodOf(event: ShownEvent, { unixMs }: Evidence): Period {
  const untilMs = event.unixMs + event.durationMs;
  const isOngoing = event.isOngoing && unixMs - untilMs < QUIET_MS;
  return { fromMs: event.unixMs, untilMs, isOngoing };
}

export function overlaps(a: Period, b: Period, slackMs: number): boolean {
  return a.fromMs <= b.untilMs + slackMs && b.fromMs <= a.untilMs + slackMs;
}

export function joined(periods: readonly Period[]): Period {
  return periods.reduce((all, one) => ({
    fromMs: Math.min(all.fromMs, one.fromMs),
    untilMs: Math.max(all.untilMs, one.untilMs),
    isOngoing: all.isOngoing || one.isOngoing,
  }));
}

/** Groups, in the order of time, what follows each other with gaps of at most `gapMs`. */
export function runsOf<Item extends Period>(items: readonly Item[], gapMs: number): Item[][] {
  const runs: Item[][] = [];
  let untilMs = Number.NEGATIVE_INFINITY;
  for (const item of items.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (item.fromMs > untilMs + gapMs) runs.push([]);
    runs.at(-1)?.push(item);
    untilMs = Math.max(untilMs, item.untilMs);
  }
  return runs;
}

/** Whether it is a fault of the member, or of a link that ends there. */
export function involves({ member, ends = [] }: Fault, name: string): boolean {
  return member === name || ends.includes(name);
}

export function quorumOf({ members }: Evidence): { voters: string[]; needed: number } {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ name }) => name);
  return { voters, needed: Math.floor(voters.length / 2) + 1 };
}

export function sum<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
