/**
 * The rules of `doctor` that find faults of the network: cuts, in which links between members are down, and slow links. A member
 * sees only that a peer is slow or silent, not whose fault that is. So these rules leave out the links that a fault at either end
 * explains, such as a crash. A cut is reported with every cause that the members have recorded.
 *
 * The rules work on spells. A spell is a period in which one member, the observer, had trouble with one peer. It has one of two
 * sources:
 * - An episode that the observer has recorded. Such a spell is "dated".
 * - The present state of the link. Such a spell is "undated", because its start is unknown. `ongoingPeriod` marks it so.
 *
 * A member whose `vitals` are null runs etcd, and records no events.
 */
import { span } from "../../base/time-text.ts";
import type { ShownEvent } from "../events-report.ts";
import { ADVICE } from "./advice.ts";
import { type Cut, cutsOf, datedPeriod, SPELL_GAP_MS, type Spell } from "./cuts.ts";
import type { Evidence } from "./evidence.ts";
import {
  type Fault,
  ongoingPeriod,
  overlaps,
  type Period,
  periodOf,
  QUIET_MS,
  splitIntoSeries,
} from "./fault.ts";
import { indexByTime, type NearbySearch } from "./time-index.ts";
import { counted, list } from "./words.ts";

/** A shorter cut is only a minor fault. */
const CUT_MS = 2_000;
/** The tolerance with which the times of a spell and a fault are compared. */
const SPELL_TOLERANCE_MS = CUT_MS;
/** Members connect again within a second, on a busy machine a little later. */
const RECONNECT_MS = 5_000;
/** The threshold for the fastest of the recent round trips, which load does not raise. */
const SLOW_TRIP_MS = 20;
/** The threshold for the mean round trip of an episode, which load does raise. */
const SLOW_EPISODE = { meanMs: 150, trips: 5 };
/**
 * If all links are slow but faster than this, the members are probably in distant sites on purpose. The Prometheus alert has the
 * same threshold.
 */
const DISTANT_TRIP_MS = 150;

/** The episode of a silent peer ends once the link stays up. Until then, the episode may stop growing for this long. */
const RELAPSE_MS = 10_000;

const NETWORK_REMEDY = ADVICE.partition[1];
const MTU_REMEDY =
  "If the peer's port accepts connections, check the MTU: the path may drop large packets.";

/** The description and the remedy for each cause of the event `peerUnreachable`. */
export const LINK_CAUSES = {
  silent: { what: "no answer", remedy: `${NETWORK_REMEDY} ${MTU_REMEDY}` },
  gone: { what: "the connection was refused or closed", remedy: NETWORK_REMEDY },
  rejecting: {
    what: "the peer rejects the member",
    remedy:
      "If the reason names two versions, upgrade as it says (docs/upgrade.md). If a member has another cluster's data or an old copy of its disk, give it the right disk or replace it (docs/recovery.md).",
  },
  dnsFailing: {
    what: "DNS did not answer",
    remedy:
      "Check the DNS servers of the members, and that firewalls and network policies allow port 53.",
  },
  unknownName: {
    what: "DNS did not know the name",
    remedy: "Check the host names in the peer URLs, and their DNS records.",
  },
} as const;
/** The texts for a rejected certificate. They apply to an event that has a `reason` and another cause than "rejecting". */
const CERTIFICATE = {
  what: "the peer's certificate was rejected",
  remedy:
    "Replace a certificate that is rejected, or correct --peer-trusted-ca-file (docs/tls.md).",
};

/** Returns the faults of the links. `faults` are the faults of the members themselves, which may explain a link's trouble. */
export function linkFaults(evidence: Evidence, faults: readonly Fault[]): Fault[] {
  const names = evidence.members.map(({ name }) => name);
  const isPeerAMember = ({ peer }: Spell): boolean => names.includes(peer);
  const faultsNear = indexByTime(faults, (fault) => fault);
  const tlsFailures = evidence.events
    .filter(({ kind, cause }) => kind === "rejectedConnections" && cause === "peerTls")
    .map((event) => ({ ...event, ...periodOf(event, evidence) }));
  const tlsFailuresNear = indexByTime(tlsFailures, (failure) => failure);

  const unreachable = unreachableSpells(evidence).filter(isPeerAMember);
  const unexplained = new Set(
    unreachable.filter((spell) => !faultsNear(spell).some((fault) => explainsCut(fault, spell))),
  );
  // Explained spells still count when `cutsOf` works out which members were cut off. But a cut is reported only if an unexplained
  // spell overlaps it.
  const cuts = cutsOf(unreachable, names)
    .map((cut) => ({ ...cut, spells: cut.spells.filter((spell) => unexplained.has(spell)) }))
    .filter((cut) => cut.spells.some((spell) => overlaps(spell, cut, 0)));
  const slow = slowSpells(evidence).filter(
    (spell) =>
      isPeerAMember(spell) && !faultsNear(spell).some((fault) => explainsDelay(fault, spell)),
  );
  return [
    ...cuts.map((cut) => faultOfCut(cut, tlsFailuresNear, evidence)),
    ...splitIntoSeries(slow, RECONNECT_MS).map((series) => faultOfSlowLinks(series, evidence)),
  ];
}

const BUSY_KINDS: ReadonlySet<string> = new Set(["paused", "stalled", "throttled", "heavyCaller"]);
const PROCESS_END_KINDS: ReadonlySet<string> = new Set(["down", "crashed", "restarted"]);

/**
 * Whether a fault of a member at either end explains why the link was down. The process must have ended, or have stood still for
 * at least `CUT_MS`.
 */
function explainsCut(fault: Fault, spell: Spell): boolean {
  if (fault.member !== spell.peer && fault.member !== spell.observer) return false;
  const hasProcessEnded = PROCESS_END_KINDS.has(fault.kind);
  if (!hasProcessEnded && (fault.worstMs ?? 0) < CUT_MS) return false;
  // A member that is down explains every spell except those that ended before it went down.
  if (fault.kind === "down") return spell.isOngoing || spell.untilMs > fault.fromMs;

  // A restart explains refused connections for however long the member took to open its port.
  if (hasProcessEnded && spell.cause === "gone") return overlaps(fault, spell, SPELL_TOLERANCE_MS);
  // Otherwise the fault must cover the whole spell, apart from the time to connect again.
  return (
    spell.fromMs >= fault.fromMs - SPELL_TOLERANCE_MS &&
    spell.untilMs <= fault.untilMs + RECONNECT_MS
  );
}

/** Whether a member at either end was busy for about half of the spell or more, which explains the slow round trips. */
function explainsDelay(fault: Fault, spell: Spell): boolean {
  if (fault.member !== spell.peer && fault.member !== spell.observer) return false;
  // Of the minor faults, only a stall counts, and only for a dated spell. Short stalls raise the mean round trip of an episode,
  // but not the fastest round trip, on which an undated spell is based.
  const isSevereEnough =
    fault.severity !== null || (fault.kind === "stalled" && spell.isUndated !== true);
  if (!BUSY_KINDS.has(fault.kind) || !isSevereEnough) return false;
  const sharedMs = Math.min(fault.untilMs, spell.untilMs) - Math.max(fault.fromMs, spell.fromMs);
  return sharedMs + SPELL_TOLERANCE_MS >= (spell.untilMs - spell.fromMs) / 2;
}

/** Returns a spell for each event of this kind. */
function recordedSpells(evidence: Evidence, kind: string): (Spell & { readonly count: number })[] {
  return evidence.events
    .filter((event) => event.kind === kind)
    .map((event) => {
      const { member: observer, peer, cause, reason, count, totalMs } = event;
      const tripMs = totalMs / Math.max(1, count);
      const period = periodOf(event, evidence, cause === "silent" ? RELAPSE_MS : QUIET_MS);
      return { ...period, observer, peer, cause, reason, count, tripMs };
    });
}

/** Returns the spells in which a link was down. */
function unreachableSpells(evidence: Evidence): Spell[] {
  // etcd has no vitals and records no events, so the present state of its links is used instead.
  const present = evidence.members.flatMap(({ name: observer, readings, vitals }) =>
    (vitals === null ? (readings?.links ?? []) : [])
      .filter(({ isConnected }) => !isConnected)
      .map(({ peer }) => ({
        ...ongoingPeriod(evidence),
        observer,
        peer,
        cause: "silent",
        tripMs: 0,
      })),
  );
  return [...recordedSpells(evidence, "peerUnreachable"), ...present];
}

/** Returns the spells in which a link was slow. */
function slowSpells(evidence: Evidence): Spell[] {
  // A round trip includes the event loops of both members, which on a loaded machine are always late.
  const loopMs = (member: string): number =>
    evidence.members.find(({ name }) => name === member)?.vitals?.loopDelayMs ?? 0;
  const present = evidence.members.flatMap(({ name: observer, readings }) =>
    (readings?.links ?? [])
      .filter(({ isConnected, peer, roundTripMs }) => {
        const slowMs = Math.max(SLOW_TRIP_MS, loopMs(observer), loopMs(peer));
        return isConnected && (roundTripMs ?? 0) >= slowMs;
      })
      .map(({ peer, roundTripMs }) => {
        return { ...ongoingPeriod(evidence), observer, peer, cause: "", tripMs: roundTripMs ?? 0 };
      }),
  );
  const episodes = recordedSpells(evidence, "slowPeer").filter(
    ({ count, tripMs }) => count >= SLOW_EPISODE.trips && tripMs >= SLOW_EPISODE.meanMs,
  );
  // On a busy machine, far shorter round trips keep an episode open, while its mean still reflects the fault. So an episode
  // counts as ongoing only if the current median is slow too.
  const isStillSlow = ({ observer, peer }: Spell): boolean => {
    const { vitals } = evidence.members.find(({ name }) => name === observer) ?? {};
    const medianMicros = vitals?.peers.find(({ name }) => name === peer)?.roundTripMicros ?? 0;
    return medianMicros / 1000 >= SLOW_EPISODE.meanMs / 2;
  };
  const recorded = episodes.map((one) => ({
    ...one,
    isOngoing: one.isOngoing && isStillSlow(one),
  }));
  return [...recorded, ...present];
}

/**
 * Returns the fault for a cut. It is a "partition", unless the cut may have been a restart of a peer. Its severity is:
 * - Minor, if the cut is known to be shorter than `CUT_MS`.
 * - Otherwise a problem, while the cut lasts and some members have no path to each other (`isSplit`).
 * - Otherwise a warning.
 */
function faultOfCut(
  cut: Cut,
  tlsFailures: NearbySearch<ShownEvent & Period>,
  evidence: Evidence,
): Fault {
  const { member, spells, isSplit, ...period } = cut;
  const lastedMs = period.untilMs - period.fromMs;
  const lasted = period.isUndated ? "" : ` for ${span(lastedMs)}`;
  const isWorthFinding = period.isUndated || lastedMs >= CUT_MS;
  const findingSeverity = period.isOngoing && isSplit ? "problem" : "warning";
  const severity = isWorthFinding ? findingSeverity : null;
  const fault = { ...period, severity, weight: lastedMs } as const;

  // A peer that has no events from that time may have been restarted. It is reported as having been down.
  const peer = peerWithoutEvents(spells, evidence);
  if (peer !== null && !period.isOngoing) {
    const cause = `${list(spells.map(({ observer }) => observer))} could not reach ${peer}${lasted}. It has no record of why.`;
    const advice = { effect: "The cluster tolerated one failure less.", remedy: "Read its log." };
    return { ...fault, ...advice, kind: "down", member: peer, cause };
  }

  const ends = endsOf(spells);
  const was = period.isOngoing ? "has been" : "was";
  const what =
    member === null
      ? `The network between ${list(ends)} ${was} cut${lasted}.`
      : `${member} ${was} cut off from ${list(ends.filter((end) => end !== member))}${lasted}.`;
  const failures = tlsFailures(cut).filter(
    (failure) => ends.includes(failure.member) && overlaps(failure, cut, 0),
  );
  const records = [...linkRecords(cut), ...failures.map(tlsRecord)];
  const remedies = new Set(records.map(({ remedy }) => remedy));
  return {
    ...fault,
    kind: "partition",
    member,
    ends: member === null ? ends : [],
    cause: [what, ...new Set(records.map(({ text }) => text))].join("\n"),
    // The remedy for a silent peer includes the one for a refused connection.
    remedy: [...remedies]
      .filter((remedy) => remedy !== NETWORK_REMEDY || !remedies.has(LINK_CAUSES.silent.remedy))
      .join(" "),
    // `related` keeps the report from also saying that it has found nothing wrong with the certificates.
    ...(remedies.has(CERTIFICATE.remedy) ? { related: "certificate" } : {}),
  };
}

/** Something that a member has recorded during a cut. */
interface CutRecord {
  readonly text: string;
  readonly remedy: string;
}

/** Returns a record for each direction of a link and each cause, such as "m0 to m1: no answer (39 s)". */
function linkRecords(cut: Cut): CutRecord[] {
  const recordOf = ({ observer, peer, cause, reason }: Spell): CutRecord => {
    const knownCause = Object.entries(LINK_CAUSES).find(([name]) => name === cause)?.[1];
    const { what, remedy } =
      reason && cause !== "rejecting" ? CERTIFICATE : (knownCause ?? LINK_CAUSES.silent);
    return { text: `${observer} to ${peer}: ${what}${reason ? `: ${reason}` : ""}`, remedy };
  };
  // Consecutive spells with the same text form a series, which becomes one record with their whole duration.
  const spellsByText = Map.groupBy(cut.spells, (spell) => recordOf(spell).text);
  return [...spellsByText.values()]
    .flatMap((alike) => splitIntoSeries(alike, SPELL_GAP_MS))
    .flatMap((series) => {
      const { isUndated, ...period } = datedPeriod(series);
      // A cut also has spells from before and after it, if its links were down for longer.
      if (series[0] === undefined || !overlaps(period, cut, 0)) return [];
      const { text, remedy } = recordOf(series[0]);
      return { text: isUndated ? text : text + durationSuffix(period, cut), remedy };
    })
    .toSorted((a, b) => a.text.localeCompare(b.text));
}

function tlsRecord({ member, count, address, reason }: ShownEvent): CutRecord {
  const connections = `${counted(count, "connection")} to its port for peers`;
  const text = `${member}: TLS failed for ${connections}${address && `, also from ${address}`}`;
  return { text: reason ? `${text}: ${reason}` : text, remedy: CERTIFICATE.remedy };
}

/** Returns a text such as " (39 s)", or " (39 s, over)" if the period has ended while the cut goes on. */
function durationSuffix({ fromMs, untilMs, isOngoing }: Period, cut: Cut): string {
  return ` (${span(untilMs - fromMs)}${cut.isOngoing && !isOngoing ? ", over" : ""})`;
}

function endsOf(spells: readonly Spell[]): string[] {
  return [...new Set(spells.flatMap(({ observer, peer }) => [observer, peer]))];
}

/**
 * Returns the peer that all spells are about, if that peer has no events from their start that could tell a restart from a cut.
 * Returns null otherwise.
 */
function peerWithoutEvents(spells: readonly Spell[], { members }: Evidence): string | null {
  const found = members.find(({ name, vitals }) =>
    spells.every(
      ({ peer, fromMs }) => peer === name && fromMs < (vitals?.oldestUnixMs ?? Infinity),
    ),
  );
  return found?.name ?? null;
}

/**
 * Returns one fault for slow links at about the same time. It blames a member only if several links are slow, and all of them end
 * at that member.
 */
function faultOfSlowLinks(series: readonly Spell[], evidence: Evidence): Fault {
  // Links that have recovered say nothing about which member is to blame for the links that are still slow.
  const lasting = series.filter(({ isOngoing }) => isOngoing);
  const spells = lasting.length > 0 ? lasting : series;
  const ends = endsOf(spells);
  // The members that are an end of every slow link: two for a single link, one if the links meet there, or else none.
  const common = ends.filter((end) => spells.every((spell) => endsOf([spell]).includes(end)));
  const tripMs = Math.max(...spells.map((spell) => spell.tripMs));
  const period = datedPeriod(series);
  const fault = { ...period, kind: "slowNetwork", weight: tripMs } as const;
  const takes = `${period.isOngoing ? "takes" : "took"} ${span(tripMs)}`;
  const [member] = common;
  if (member === undefined || common.length === 2) {
    // Slow links without a common end, or the only link of two members, suggest that the whole network is slow.
    const isWholeNetwork = member === undefined || evidence.members.length === 2;
    const severity = isWholeNetwork && tripMs < DISTANT_TRIP_MS ? null : "warning";
    const cause = `A round trip between ${list(ends)} ${takes}.`;
    return { ...fault, member: null, severity, cause };
  }
  const cause = `A round trip between ${member} and its peers ${takes}, while the peers reach each other quickly. The network or the CPU of ${member} is slow.`;
  return { ...fault, member, severity: "warning", cause };
}
