/**
 * Declares a fault, which is a possible cause of trouble. The rules of `doctor` find faults, `correlate.ts` attaches effects such
 * as elections to them, and `judge.ts` merges repeated faults into the findings of the report.
 */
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
  /**
   * For a fault without a member: the members at the ends of the affected links. Faults of different links are separate findings.
   */
  readonly ends?: readonly string[];
  /** Tells apart the faults of one kind if their member or links do not. */
  readonly subject?: string;
  /** Null if the fault is too small to be reported, unless it explains something. */
  readonly severity: "problem" | "warning" | null;
  readonly cause: string;
  /** `effect` and `remedy` replace the default texts of the fault's kind. */
  readonly effect?: string;
  readonly remedy?: string;
  /** If a fault is repeated, the repetition with the highest weight is described. */
  readonly weight?: number;
  /** For a series of waits: the duration of the longest one. 0 if the fault has no single wait that could cause an election. */
  readonly worstMs?: number;
  /** For a series of pauses: the longest one, and the total duration of the others, whose times are not recorded. */
  readonly pauses?: { readonly longest: Period; readonly othersMs: number };
  /** The fault was seen just now, and may have begun long before `fromMs`. */
  readonly isUndated?: boolean;
  /** Whether another fault probably causes this one. If absent, the kind decides. */
  readonly isSymptom?: boolean;
  /**
   * A second kind of fault that the report must not list under "Nothing found". For example, a partition that was caused by
   * certificates has "certificate" here.
   */
  readonly related?: FaultKind;
}

/** A member keeps an event open for a while in case it goes on. One that has not grown for this long counts as over. */
const QUIET_MS = 5_000;

/** The period of a fault that the members' present state shows, and that has lasted `forMs`. Without `forMs`, it is undated. */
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

/** Sorts the items by time, and groups those that follow each other with gaps of at most `gapMs`. */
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
