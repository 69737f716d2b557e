/**
 * Turns the members' records of unreachable peers into cuts, which are network partitions. Each record is a spell, as one member
 * saw it. The spells of a link are first joined into outages, and the outages of all links are then combined into cuts.
 *
 * At any moment, the working links divide the members into groups. A member that is alone in its group is cut off. The other
 * links that are down form one more cut, which names no member. If no link works at all, the cut names no member either.
 */
import { assertDefined } from "../../base/assert.ts";
import { joined, type Period, runsOf } from "./fault.ts";

/**
 * A member records a long outage as several spells, and begins each one at its next check. So a gap of this length between two
 * spells is no interruption.
 */
export const EPISODE_GAP_MS = 2_000;

/** A period in which `observer` had trouble with `peer`. */
export interface Spell extends Period {
  readonly observer: string;
  readonly peer: string;
  readonly cause: string;
  /** Why the link or the certificate was rejected, if that is known. */
  readonly reason?: string;
  /** The time of a round trip, if the trouble is a slow link. */
  readonly tripMs: number;
  /** The trouble was seen just now, and its start is unknown. */
  readonly isUndated?: boolean;
}

export interface DatedPeriod extends Period {
  readonly isUndated: boolean;
}

export interface Cut extends DatedPeriod {
  /** The member that was cut off, or null. */
  readonly member: string | null;
  /** Whether the links that still worked left the members in several groups. */
  readonly isSplit: boolean;
  /** All spells of the outages of the cut's links. These outages may have begun before the cut, and may have outlasted it. */
  readonly spells: readonly Spell[];
}

/**
 * A period in which one link was down without interruption, as either end saw it. An unknown start or an open end is infinite.
 */
interface Outage extends Period {
  readonly ends: readonly string[];
  readonly spells: readonly Spell[];
}

interface OpenCut extends Pick<Cut, "member" | "isSplit" | "fromMs"> {
  readonly outages: readonly Outage[];
}

/**
 * Visits each moment at which an outage begins or ends, and compares the cuts of that moment with those that were open before. A
 * cut that is no longer there has ended. Ongoing outages end at Infinity, so the last step closes all cuts.
 */
export function cutsOf(spells: readonly Spell[], members: readonly string[]): Cut[] {
  const outages = outagesOf(spells);
  const beginning = Map.groupBy(outages, ({ fromMs }) => fromMs);
  const times = new Set(outages.flatMap(({ fromMs, untilMs }) => [fromMs, untilMs]));
  const cuts: Cut[] = [];
  let down: Outage[] = [];
  let open = new Map<string, OpenCut>();
  for (const atMs of [...times].toSorted((a, b) => a - b)) {
    down = [...down, ...(beginning.get(atMs) ?? [])].filter(({ untilMs }) => untilMs > atMs);
    const current = cutsAt(atMs, down, members);
    for (const [key, cut] of open) {
      const continued = current.get(key);
      if (continued === undefined) cuts.push(closed(cut, atMs));
      else
        current.set(key, { ...cut, outages: [...new Set([...cut.outages, ...continued.outages])] });
    }
    open = current;
  }
  // A link that is only known to be down now may have worked at any earlier time. So an undated cut that has ended is dropped.
  return cuts.filter(({ isUndated, isOngoing }) => isOngoing || !isUndated);
}

/** Returns the cuts of one moment, each under a key that stays the same for as long as the cut lasts. */
function cutsAt(
  fromMs: number,
  down: readonly Outage[],
  members: readonly string[],
): Map<string, OpenCut> {
  const works = (one: string, other: string): boolean =>
    !down.some(({ ends }) => ends.includes(one) && ends.includes(other));
  const groupOf = (member: string): Set<string> => {
    const group = new Set([member]);
    // Iterating a Set also visits the elements that are added meanwhile, so this follows paths of any length.
    for (const one of group) for (const other of members) if (works(one, other)) group.add(other);
    return group;
  };
  const alone = members.filter((member) => groupOf(member).size === 1);
  const doesAnyLinkWork = alone.length < members.length;
  const cutOff = doesAnyLinkWork ? alone : [];
  const cuts = new Map<string, OpenCut>();
  for (const member of cutOff) {
    const outages = down.filter(({ ends }) => ends.includes(member));
    cuts.set(`member ${member}`, { member, isSplit: true, fromMs, outages });
  }
  const outages = down.filter(({ ends }) => !ends.some((end) => cutOff.includes(end)));
  const [anyEnd] = outages.flatMap(({ ends }) => ends);
  if (anyEnd === undefined) return cuts;
  // The members that are not cut off are split if one group does not contain them all.
  const isSplit = groupOf(anyEnd).size + cutOff.length < members.length;
  const links = outages.map(({ ends }) => ends.join()).toSorted();
  return cuts.set(`links ${isSplit} ${links.join()}`, { member: null, isSplit, fromMs, outages });
}

/** Ends a cut at `atMs`, and replaces an infinite start or end with a real time and `isUndated` or `isOngoing`. */
function closed({ outages, ...cut }: OpenCut, atMs: number): Cut {
  const spells = outages.flatMap((outage) => outage.spells);
  const [isUndated, isOngoing] = [cut.fromMs === -Infinity, atMs === Infinity];
  const untilMs = isOngoing ? joined(spells).untilMs : atMs;
  const fromMs = isUndated ? untilMs : cut.fromMs;
  return { ...cut, spells, fromMs, untilMs, isOngoing, isUndated };
}

function outagesOf(all: readonly Spell[]): Outage[] {
  const endsOf = ({ observer, peer }: Spell): string[] => [observer, peer].toSorted();
  return [...Map.groupBy(all, (spell) => endsOf(spell).join()).values()]
    .flatMap((link) => runsOf(link, EPISODE_GAP_MS))
    .map((spells) => {
      const { fromMs, untilMs, isOngoing, isUndated } = datedPeriod(spells);
      return {
        ends: endsOf(assertDefined(spells[0], "a run is not empty")),
        spells,
        fromMs: isUndated ? -Infinity : fromMs,
        untilMs: isOngoing ? Infinity : untilMs,
        isOngoing,
      };
    });
}

export function datedPeriod(spells: readonly Spell[]): DatedPeriod {
  const { fromMs, untilMs, isOngoing } = joined(spells);
  return { fromMs, untilMs, isOngoing, isUndated: spells.every(({ isUndated }) => isUndated) };
}
