/**
 * Declares a fault, which is a possible cause of trouble. The rules of `doctor` find faults, `correlate.ts` attaches effects such
 * as elections to them, and `judge.ts` merges repeated faults into the findings of the report.
 */
import type { FindingKind } from "../doctor-report.ts";
import type { ShownEvent } from "../events-report.ts";
import type { Evidence } from "./evidence.ts";

export type FaultKind = Exclude<FindingKind, "checked" | "setAside" | "volatileDisk">;

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly isOngoing: boolean;
}

export interface Fault extends Period {
  readonly kind: FaultKind;
  readonly member: string | null;
  /**
   * For a fault of network links, whose `member` is null: the members at the ends of those links. Faults of different links
   * become separate findings.
   */
  readonly ends?: readonly string[];
  /**
   * What the fault is about, such as one client. Faults of one kind are merged only if they have the same subject, which by
   * default is their `member` or their `ends`.
   */
  readonly subject?: string;
  /** Null for a minor fault, which becomes a finding only if it explains an effect, such as an election or failed calls. */
  readonly severity: "problem" | "warning" | null;
  /** The text that tells the user what was observed. */
  readonly cause: string;
  /** `effect` and `remedy` replace the default texts of the fault's kind. */
  readonly effect?: string;
  readonly remedy?: string;
  /**
   * How large the fault is, such as its number of failed calls. Among equally severe repetitions, the finding describes the
   * largest.
   */
  readonly weight?: number;
  /**
   * For a series of waits, such as slow disk writes: the duration of the longest one. A minor fault can explain an election only
   * if this is long or absent, so 0 rules that out.
   */
  readonly worstMs?: number;
  /** For a series of pauses: the longest one, and the total duration of the others, whose times are not recorded. */
  readonly pauses?: { readonly longest: Period; readonly othersMs: number };
  /** The fault was seen just now, and may have begun long before `fromMs`. */
  readonly isUndated?: boolean;
  /** Whether another fault probably causes this one. If absent, the kind decides. */
  readonly isSymptom?: boolean;
  /**
   * A second kind that counts as found because of this fault. Under "Nothing found", the report lists what it has checked without
   * finding a fault. A partition that was caused by certificates has "certificate" here, which keeps that kind off the list.
   */
  readonly related?: FaultKind;
}

/**
 * A member keeps marking an event as ongoing for a while, in case it continues. After this long without growth, it counts as
 * over.
 */
export const QUIET_MS = 5_000;

/**
 * Returns the period of a fault that is present now, and began `forMs` ago. Without `forMs`, its start is unknown (`isUndated`).
 */
export function ongoingPeriod(
  { unixMs }: Evidence,
  forMs: number | null = null,
): Period & Partial<Fault> {
  const fromMs = unixMs - (forMs ?? 0);
  return { fromMs, untilMs: unixMs, isOngoing: true, isUndated: forMs === null };
}

/** Returns the period of an active alarm of this type. It is undated if no event says when the alarm was raised. */
export function periodOfAlarm(evidence: Evidence, type: string): ReturnType<typeof ongoingPeriod> {
  const raised = evidence.events.findLast(
    ({ kind, cause }) => kind === "alarmRaised" && cause === type,
  );
  return ongoingPeriod(evidence, raised === undefined ? null : evidence.unixMs - raised.unixMs);
}

export function periodOf(
  event: ShownEvent,
  { unixMs }: Evidence,
  quietMs: number = QUIET_MS,
): Period {
  const untilMs = event.unixMs + event.durationMs;
  const isOngoing = event.isOngoing && unixMs - untilMs < quietMs;
  return { fromMs: event.unixMs, untilMs, isOngoing };
}

/** Whether the periods overlap, or lie at most `slackMs` apart. */
export function overlaps(a: Period, b: Period, slackMs: number): boolean {
  return a.fromMs <= b.untilMs + slackMs && b.fromMs <= a.untilMs + slackMs;
}

/** Returns the shortest period that covers all the periods. There must be at least one. */
export function coveringPeriod(periods: readonly Period[]): Period {
  return periods.reduce((all, one) => ({
    fromMs: Math.min(all.fromMs, one.fromMs),
    untilMs: Math.max(all.untilMs, one.untilMs),
    isOngoing: all.isOngoing || one.isOngoing,
  }));
}

/** Sorts the items by time, and splits them into series. A new series begins after a pause of more than `gapMs`. */
export function splitIntoSeries<Item extends Period>(
  items: readonly Item[],
  gapMs: number,
): Item[][] {
  const series: Item[][] = [];
  let untilMs = Number.NEGATIVE_INFINITY;
  for (const item of items.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (item.fromMs > untilMs + gapMs) series.push([]);
    series.at(-1)?.push(item);
    untilMs = Math.max(untilMs, item.untilMs);
  }
  return series;
}

/** Whether it is a fault of the member, or of a link that ends there. */
export function involves({ member, ends = [] }: Fault, name: string): boolean {
  return member === name || ends.includes(name);
}

/** Returns the names of the voting members, and how many of them form a quorum. */
export function quorumOf({ members }: Evidence): { voters: string[]; needed: number } {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ name }) => name);
  return { voters, needed: Math.floor(voters.length / 2) + 1 };
}

/** Returns what it means for the cluster that a voter is of no use now. */
export function lostVoterEffect({ members }: Evidence): string {
  return members.some(({ status }) => status?.hasLeader)
    ? "The cluster tolerates one failure less."
    : "The cluster has no leader, and may need this member for a quorum.";
}

export function sum<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
