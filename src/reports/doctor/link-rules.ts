/**
 * Faults of the network. A member sees only that a peer is slow or silent, not whose fault that is. So this leaves out the
 * links that a fault at either end explains, and blames the member that all remaining ones have in common.
 */
import { WRONG_SOURCE_ADDRESS } from "../../api/event-kinds.ts";
import { span } from "../../base/time-text.ts";
import type { ShownEvent } from "../events-report.ts";
import { type Cut, CUT_MS, cutsOf, datedPeriod, endsOf, linkOf, type Spell } from "./cuts.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, joined, now, overlaps, type Period, periodOf, runsOf, sum } from "./fault.ts";
import { indexByTime, type Near } from "./time-index.ts";
import { list } from "./words.ts";

/** Members connect again within a second, on a busy machine a little later. */
const RECONNECT_MS = 5_000;
const TLS_FAILURES = 3;
/** Only the failures of this last period explain a cut that lasts. */
const TLS_RECENT_MS = 60_000;
/** For the fastest of the recent round trips. Load does not raise that one. */
const SLOW_TRIP_MS = 20;
/** For the mean of an episode, which load does raise. */
const SLOW_EPISODE = { meanMs: 150, trips: 5 };
/** If all links are slow, the members are probably in distant sites on purpose. As for the alert. */
const DISTANT_TRIP_MS = 150;

/** By the cause of the event `peerUnreachable`. */
export const LOOKUP_FAULTS = {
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

/** The records from about the time of a cut. */
interface Nearby {
  /** Also those that a fault of a member explains. */
  readonly unreachable: Near<Spell>;
  readonly tlsFailures: Near<ShownEvent & Period>;
}

/** `faults` are those of the members themselves. */
export function linkFaults(evidence: Evidence, faults: readonly Fault[]): Fault[] {
  const isMember = ({ peer }: Spell): boolean => evidence.members.some(({ name }) => name === peer);
  const near = indexByTime(faults, (fault) => fault);

  const unreachable = cutSpells(evidence);
  const nearby = {
    unreachable: indexByTime(unreachable, (spell) => spell),
    tlsFailures: indexByTime(tlsFailures(evidence), (failure) => failure),
  };
  const unexplained = unreachable.filter(
    (spell) => isMember(spell) && !near(spell).some((fault) => explainsCut(fault, spell)),
  );
  const slow = slowSpells(evidence).filter(
    (spell) => isMember(spell) && !near(spell).some((fault) => explainsDelay(fault, spell)),
  );
  return [
    ...cutsOf(unexplained).map((cut) => partition(cut, nearby, evidence)),
    ...runsOf(slow, RECONNECT_MS).map((run) => slowNetwork(run, evidence)),
  ];
}

const BUSY: ReadonlySet<string> = new Set(["paused", "stalled", "throttled", "heavyCaller"]);
const ENDED: ReadonlySet<string> = new Set(["down", "crashed", "restarted"]);

function explainsCut(fault: Fault, spell: Spell): boolean {
  if (fault.member !== spell.peer && fault.member !== spell.observer) return false;
  if (!ENDED.has(fault.kind) && (fault.worstMs ?? 0) < CUT_MS) return false;
  if (fault.kind === "down") return spell.isOngoing || spell.untilMs > fault.fromMs;

  // However long it took until the member had opened its port.
  if (ENDED.has(fault.kind) && spell.cause === "gone") return overlaps(fault, spell, CUT_MS);
  return spell.fromMs >= fault.fromMs - CUT_MS && spell.untilMs <= fault.untilMs + RECONNECT_MS;
}

function explainsDelay(fault: Fault, spell: Spell): boolean {
  if (fault.member !== spell.peer && fault.member !== spell.observer) return false;
  // Short stalls raise the mean of an episode, but not the fastest round trip.
  const isEnough =
    fault.severity !== null || (fault.kind === "stalled" && spell.isUndated !== true);
  if (!BUSY.has(fault.kind) || !isEnough) return false;
  const sharedMs = Math.min(fault.untilMs, spell.untilMs) - Math.max(fault.fromMs, spell.fromMs);
  return sharedMs + CUT_MS >= (spell.untilMs - spell.fromMs) / 2;
}

function recorded(evidence: Evidence, kind: string): (Spell & { readonly count: number })[] {
  return evidence.events
    .filter((event) => event.kind === kind)
    .map((event) => {
      const { member: observer, peer, cause, reason, count, totalMs } = event;
      const tripMs = totalMs / Math.max(1, count);
      return { ...periodOf(event, evidence), observer, peer, cause, reason, count, tripMs };
    });
}

function cutSpells(evidence: Evidence): Spell[] {
  // A member with vitals has also recorded it.
  const present = evidence.members.flatMap(({ name: observer, readings, vitals }) =>
    (vitals === null ? (readings?.links ?? []) : [])
      .filter(({ isConnected }) => !isConnected)
      .map(({ peer }) => ({ ...now(evidence), observer, peer, cause: "silent", tripMs: 0 })),
  );
  return [...recorded(evidence, "peerUnreachable"), ...present];
}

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
        return { ...now(evidence), observer, peer, cause: "", tripMs: roundTripMs ?? 0 };
      }),
  );
  const episodes = recorded(evidence, "slowPeer").filter(
    ({ count, tripMs }) => count >= SLOW_EPISODE.trips && tripMs >= SLOW_EPISODE.meanMs,
  );
  // On a busy machine, far shorter round trips keep an episode open, while its mean is still that of the fault.
  const isStillSlow = ({ observer, peer }: Spell): boolean => {
    const { vitals } = evidence.members.find(({ name }) => name === observer) ?? {};
    const medianMicros = vitals?.peers.find(({ name }) => name === peer)?.roundTripMicros ?? 0;
    return medianMicros / 1000 >= SLOW_EPISODE.meanMs / 2;
  };
  const dated = episodes.map((one) => ({ ...one, isOngoing: one.isOngoing && isStillSlow(one) }));
  return [...dated, ...present];
}

/** Whether the parts together lasted for half of the whole, less `slackMs`. They may overlap. */
function coverHalf(parts: readonly Period[], whole: Period, slackMs: number = 0): boolean {
  const within = parts.filter((part) => overlaps(part, whole, 0));
  const sharedMs = sum(
    runsOf(within, 0).map(joined),
    ({ fromMs, untilMs }) => Math.min(untilMs, whole.untilMs) - Math.max(fromMs, whole.fromMs),
  );
  return within.length > 0 && sharedMs + slackMs >= (whole.untilMs - whole.fromMs) / 2;
}

/** Returns the spells that explain the cut. While it lasts, its present cause counts, and afterward the one for most of it. */
function explaining({ spells, period }: Cut, hasCause: (spell: Spell) => boolean): Spell[] {
  const found = spells.filter((spell) => hasCause(spell) && spell.isOngoing === period.isOngoing);
  // For example, the name of a pod is gone for a moment at each restart, which does not explain a long cut.
  return period.isOngoing || coverHalf(found, period) ? found : [];
}

function partition(cut: Cut, nearby: Nearby, evidence: Evidence): Fault {
  const { spells: run, period, extent, common, others } = cut;
  const lastedMs = period.untilMs - period.fromMs;
  const lasted = period.isUndated ? "" : ` for ${span(lastedMs)}`;
  const member = common.length === 1 ? (common[0] ?? null) : null;
  const isBrief = !period.isUndated && lastedMs < CUT_MS;
  const grave = period.isOngoing && common.length < 2 ? "problem" : "warning";
  const ends = member === null ? [...common, ...others] : [];
  const fault = {
    ...period,
    ...extent,
    kind: "partition",
    member,
    ends,
    weight: lastedMs,
  } as const;
  const severity = isBrief ? null : grave;
  const was = period.isOngoing ? "has been" : "was";
  const unlinked =
    member === null
      ? `The link between ${list(ends)} ${was} down`
      : `${member} ${was} cut off from ${list(others)}`;
  const rejected = explaining(cut, ({ cause }) => cause === "rejecting");
  if (rejected.length > 0) {
    const told = rejected.find(({ reason }) => reason);
    const why = told ? ` ${told.peer} says of ${told.observer}: ${told.reason}.` : "";
    const cause = `${unlinked}${lasted}, because the members reject each other.${why}`;
    const remedy =
      "Their logs say more. If a member has another cluster's data or an old copy of its disk, give it the right disk or replace it (docs/recovery.md).";
    return { ...fault, severity, cause, remedy };
  }
  const tls = tlsFailure(cut, member, nearby);
  if (tls !== null) {
    const cause = `${unlinked}${lasted}, because TLS failed.${tls && ` ${tls}`}`;
    const remedy = `${tls ? "Replace that certificate" : "Their logs say which certificate is rejected, and why. Replace it"}, or correct --peer-trusted-ca-file (docs/tls.md).`;
    return { ...fault, related: "certificate", severity, cause, remedy };
  }
  const peer = unrecordedPeer(run, evidence);
  if (peer !== null && !period.isOngoing) {
    const cause = `${list(run.map(({ observer }) => observer))} could not reach ${peer}${lasted}. It has no record of why.`;
    const advice = { effect: "The cluster tolerated one failure less.", remedy: "Read its log." };
    return { ...fault, ...advice, kind: "down", member: peer, ends: [], severity, cause };
  }
  for (const [name, { what, remedy }] of Object.entries(LOOKUP_FAULTS)) {
    const spells = explaining(cut, ({ cause }) => cause === name);
    if (spells.length === 0) continue;
    const [observers, peers] = [
      spells.map((spell) => spell.observer),
      spells.map((spell) => spell.peer),
    ];
    const whom = list(observers) === list(peers) ? "each other" : list(peers);
    const cause = `${list(observers)} could not reach ${whom}${lasted}: ${what}.`;
    return { ...fault, severity, cause, remedy };
  }
  if (member === null) {
    const cause = `The network between ${list(ends)} ${was} cut${lasted}.`;
    return { ...fault, severity, cause };
  }
  const cause = `${member} ${was} cut off from ${list(others)}${lasted}, while its process was running.`;
  return { ...fault, severity, cause };
}

function tlsFailures(evidence: Evidence): (ShownEvent & Period)[] {
  // A peer tries more often than a port scanner or a monitor, unless the check of its address waits for DNS.
  const isOfPeer = ({ kind, cause, count, durationMs, reason }: ShownEvent): boolean =>
    kind === "rejectedConnections" &&
    cause === "peerTls" &&
    count >= TLS_FAILURES &&
    (reason.startsWith(WRONG_SOURCE_ADDRESS) || count >= durationMs / RECONNECT_MS);
  return evidence.events
    .filter(isOfPeer)
    .map((event) => ({ ...event, ...periodOf(event, evidence) }));
}

/** A sentence about the rejected certificate. Empty if no member has recorded which it is, and null if TLS did not fail. */
function tlsFailure(cut: Cut, member: string | null, nearby: Nearby): string | null {
  const told = explaining(cut, ({ cause, reason }) => cause !== "rejecting" && Boolean(reason));
  const spell = told.find(({ peer }) => peer === member) ?? told[0];
  if (spell) return `${spell.observer} rejects the certificate of ${spell.peer}: ${spell.reason}.`;
  const links = new Set(cut.spells.map(linkOf));
  const { fromMs, untilMs, isOngoing } = cut.period;
  const period = {
    ...cut.period,
    fromMs: isOngoing ? Math.max(fromMs, untilMs - TLS_RECENT_MS) : fromMs,
  };
  const failures = nearby.tlsFailures(period).filter((failure) => {
    if (!overlaps(failure, period, 0)) return false;
    // A link that worked during most of the failures was not cut by them.
    const down = nearby.unreachable(failure).filter((one) => links.has(linkOf(one)));
    return isOngoing || coverHalf(down, failure, RECONNECT_MS);
  });
  if (!coverHalf(failures, period)) return null;
  const named = failures.find(({ reason }) => reason);
  if (named === undefined) return "";
  return `${named.member} rejects a certificate${named.address && ` from ${named.address}`}: ${named.reason}.`;
}

/** The one peer of the run, if it has no record that would tell a restart from a cut. */
function unrecordedPeer(run: readonly Spell[], { members }: Evidence): string | null {
  const found = members.find(
    ({ name, vitals }) => vitals === null && run.every(({ peer }) => peer === name),
  );
  return found?.name ?? null;
}

function slowNetwork(run: readonly Spell[], evidence: Evidence): Fault {
  // Links that have recovered say nothing about whose fault the others are.
  const lasting = run.filter(({ isOngoing }) => isOngoing);
  const spells = lasting.length > 0 ? lasting : run;
  const { common, others } = endsOf(spells);
  const tripMs = Math.max(...spells.map((spell) => spell.tripMs));
  const period = datedPeriod(run);
  const fault = { ...period, kind: "slowNetwork", weight: tripMs } as const;
  const takes = `${period.isOngoing ? "takes" : "took"} ${span(tripMs)}`;
  const [member] = common;
  if (member === undefined || common.length === 2) {
    const isEveryLink = member === undefined || evidence.members.length === 2;
    const severity = isEveryLink && tripMs < DISTANT_TRIP_MS ? null : "warning";
    const cause = `A round trip between ${list([...common, ...others])} ${takes}.`;
    return { ...fault, member: null, severity, cause };
  }
  const cause = `A round trip between ${member} and its peers ${takes}, while the peers reach each other quickly. The network or the CPU of ${member} is slow.`;
  return { ...fault, member, severity: "warning", cause };
}
