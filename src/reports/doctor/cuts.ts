/** Assembles the members' records of unreachable peers into cuts: links that were down at the same time. */
import { assertDefined } from "../../base/assert.ts";
import { joined, type Period, runsOf } from "./fault.ts";
import { indexByTime } from "./time-index.ts";

/** A shorter cut is not worth a finding. */
export const CUT_MS = 2_000;
/** A long condition is recorded in several episodes, each of which begins at the next look. */
const EPISODE_GAP_MS = 2_000;

/** A period in which `observer` had trouble with `peer`. */
export interface Spell extends Period {
  readonly observer: string;
  readonly peer: string;
  readonly cause: string;
  /** Why the link or the certificate was rejected, if that is known. */
  readonly reason?: string;
  readonly tripMs: number;
  readonly isUndated?: boolean;
}

export interface DatedPeriod extends Period {
  readonly isUndated: boolean;
}

export interface Ends {
  /** The members that every link ends at: one, the two of a single link, or none. */
  readonly common: readonly string[];
  readonly others: readonly string[];
}

export interface Cut extends Ends {
  /** While all of its links were down. */
  readonly period: DatedPeriod;
  /** Includes the time in which its links failed or came back one after the other, which may have done harm too. */
  readonly extent: Period;
  /** Those that tell its cause. */
  readonly spells: readonly Spell[];
}

/** A period in which one link was down without interruption, as either end saw it. */
interface Outage extends DatedPeriod {
  readonly observer: string;
  readonly peer: string;
  readonly spells: readonly Spell[];
}

type GroupTest = (outages: readonly Outage[]) => boolean;

/**
 * A member is cut off when it loses its last link, which is usually the shortest outage. So this begins with the shortest ones,
 * and joins each with those around it. An outage that lasted much longer than such a cut is also a cut of its own.
 */
export function cutsOf(spells: readonly Spell[]): Cut[] {
  const outages = outagesOf(spells).toSorted(
    (a, b) => Number(a.isOngoing) - Number(b.isOngoing) || lengthOf(a) - lengthOf(b),
  );
  const near = indexByTime(outages, (outage) => outage);
  /** For each outage that a cut covers: the outages of that cut. */
  const coveredWith = new Map<Outage, readonly Outage[]>();
  const begun = new Set<Outage>();
  const cuts: Cut[] = [];
  for (const outage of outages) {
    if (coveredWith.has(outage)) continue;
    begun.add(outage);
    const around = near(outage).filter(
      (other) => !begun.has(other) && mayJoin(outage, other, coveredWith.get(other)),
    );
    for (const together of groupsOf(outage, around)) {
      const covered = together.filter((one) => covers(together, one));
      for (const one of covered)
        coveredWith.set(one, [...(coveredWith.get(one) ?? []), ...together]);
      cuts.push(cutOf(together, covered));
    }
  }
  return cuts;
}

/** An outage that is covered already joins another cut only if that has something new and lasting to tell. */
function mayJoin(outage: Outage, other: Outage, coveredWith?: readonly Outage[]): boolean {
  if (coveredWith === undefined) return true;
  const pair = [outage, other];
  return !coveredWith.includes(outage) && pair.some((one) => covers(pair, one));
}

/** The most links that were down with the outage. If that was brief, also those that each end lost for most of it. */
function groupsOf(outage: Outage, around: readonly Outage[]): Outage[][] {
  const most = downWith(outage, around);
  if (most.some((group) => covers(group, outage))) return most;
  const isLasting: GroupTest = (group) => areAtOnce(group) && covers(group, outage);
  const lasting = lostByEnds(outage, around, isLasting).filter((lost) => lost.length > 0);
  return [...most, ...(lasting.length > 0 ? lasting.map((lost) => [outage, ...lost]) : [[outage]])];
}

/** Whether the time that they share is at least half of the outage. */
function covers(together: readonly Outage[], outage: Outage): boolean {
  const period = sharedPeriod(together);
  return outage.isOngoing === period.isOngoing && lengthOf(period) >= lengthOf(outage) / 2;
}

/** `covered` are the outages that get no cut of their own. */
function cutOf(together: readonly Outage[], covered: readonly Outage[]): Cut {
  const period = sharedPeriod(together);
  // While a member is cut off, repairing any of its links helps, so the cause of each is of interest.
  const causes = period.isOngoing || covered.length === 0 ? together : covered;
  const spells = causes.flatMap((outage) => outage.spells);
  return { ...endsOf(together), period, extent: joined([period, ...covered]), spells };
}

function outagesOf(all: readonly Spell[]): Outage[] {
  return [...Map.groupBy(all, linkOf).values()]
    .flatMap((link) => runsOf(link, EPISODE_GAP_MS))
    .map((spells) => {
      const { observer, peer } = assertDefined(spells[0], "a run is not empty");
      return { ...datedPeriod(spells), observer, peer, spells };
    });
}

/**
 * The outage, and the most links that one of its ends lost at the same time. If both lost as many, it takes those of both: as
 * one group if they were down together, and otherwise as two.
 */
function downWith(outage: Outage, around: readonly Outage[]): Outage[][] {
  const [one = [], other = []] = lostByEnds(outage, around, areAtOnce);
  if (one.length !== other.length) return [[outage, ...(one.length > other.length ? one : other)]];
  const both = [outage, ...one, ...other];
  return one.length === 0 || areAtOnce(both)
    ? [both]
    : [one, other].map((lost) => [outage, ...lost]);
}

function lostByEnds(outage: Outage, around: readonly Outage[], isCut: GroupTest): Outage[][] {
  return [outage.observer, outage.peer].map((end) => {
    const adjoining = around.filter(({ observer, peer }) => observer === end || peer === end);
    return mostAtOnce(outage, adjoining, isCut);
  });
}

function mostAtOnce(outage: Outage, others: readonly Outage[], isCut: GroupTest): Outage[] {
  const sharing = others.filter((other) => isCut([outage, other]));
  const choices = sharing.map((last) =>
    sharing.filter((other) => other.fromMs <= last.fromMs && isCut([outage, last, other])),
  );
  return choices.toSorted((a, b) => b.length - a.length)[0] ?? [];
}

function areAtOnce(outages: readonly Outage[]): boolean {
  const period = sharedPeriod(outages);
  return period.isOngoing || lengthOf(period) >= CUT_MS;
}

/** An undated outage may have begun at any time, so the others decide. */
function sharedPeriod(outages: readonly Outage[]): DatedPeriod {
  const isOngoing = outages.every((one) => one.isOngoing);
  const dated = outages.filter(({ isUndated }) => !isUndated);
  const deciding = isOngoing && dated.length > 0 ? dated : outages;
  const fromMs = Math.max(...deciding.map((one) => one.fromMs));
  const ends = deciding.map((one) => one.untilMs);
  const untilMs = isOngoing ? Math.max(...ends) : Math.min(...ends);
  return { fromMs, untilMs, isOngoing, isUndated: dated.length === 0 };
}

function lengthOf({ fromMs, untilMs }: Period): number {
  return untilMs - fromMs;
}

export function datedPeriod(spells: readonly Spell[]): DatedPeriod {
  const { fromMs, untilMs, isOngoing } = joined(spells);
  return { fromMs, untilMs, isOngoing, isUndated: spells.every(({ isUndated }) => isUndated) };
}

/** The same for both directions. */
export function linkOf({ observer, peer }: Spell): string {
  return [observer, peer].toSorted().join();
}

export function endsOf(spells: readonly Pick<Spell, "observer" | "peer">[]): Ends {
  const all = [...new Set(spells.flatMap(({ observer, peer }) => [observer, peer]))];
  const common = all.filter((name) =>
    spells.every((spell) => [spell.observer, spell.peer].includes(name)),
  );
  return { common, others: all.filter((name) => !common.includes(name)) };
}
