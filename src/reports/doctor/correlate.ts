/**
 * The step of `quorate ctl doctor` that links causes to effects. The doctor's rules have found faults, such as a slow disk or a
 * crash. This file attaches each effect to the fault that explains it best. An effect that no fault explains becomes a fault of
 * its own. `judge.ts` then turns the result into the report's findings.
 *
 * - An effect is an election or a harm.
 * - A harm is an event about failed calls, slow calls, or an ended lease.
 * - A minor fault has no severity, and is reported only if it explains something.
 * - An undated fault was seen just now, and its start is unknown.
 * - An incident is a fault with the effects that were attached to it.
 *
 * In an event of the kind "election", `member` has recorded the election, and `peer` has won it.
 */
import { isServerError } from "../../api/api-errors.ts";
import { isClusterFault } from "../../api/lease-ends.ts";
import { span } from "../../base/time-text.ts";
import { callText, errorText, phaseText } from "../event-text.ts";
import type { ShownEvent } from "../events-report.ts";
import type { Evidence } from "./evidence.ts";
import {
  type Fault,
  type FaultKind,
  involves,
  coveringPeriod,
  overlaps,
  type Period,
  periodOf,
  quorumOf,
} from "./fault.ts";

import { indexByTime } from "./time-index.ts";
import { counted, list } from "./words.ts";

/** An election. Its period lasts from when the former leader was last heard from until the next leader took over. */
export interface Election extends Period {
  /** The names of the leaders before and after the election. */
  readonly former: string;
  readonly leader: string;
  readonly cause: string;
  readonly leaderlessMs: number;
  /** The election timeout; the longest one if the members differ. */
  readonly timeoutMs: number;
}

/** A fault with the effects that it explains. */
export interface Incident extends Fault {
  readonly elections: Election[];
  /** Calls that failed or took long, and leases that ended. */
  readonly harms: ShownEvent[];
}

/** Two periods count as overlapping despite a gap this long, because events are sampled once a second, and clocks differ. */
const SLACK_MS = 1_500;
/** A call fails only at its timeout, which may be this long after the fault. */
const CALL_TIMEOUT_MS = 8_000;
/** The thresholds of `isWidespread`. */
const WIDESPREAD_MIN = { count: 20, ms: 8_000, share: 0.1 };
/** The causes of an election in which the leader was lost, rather than asked to transfer leadership. */
const LEADER_LOSSES: ReadonlySet<string> = new Set([
  "leaderGone",
  "leaderSilent",
  "quorumLost",
  "deposed",
  "impaired",
]);
/** An undated fault is assumed to have begun this much earlier. Members notice a silent peer after four or five seconds. */
const NOTICE_MS = 6_000;

/** The faults that take a member away from its peers. */
const ABSENCES: readonly FaultKind[] = ["down", "crashed", "restarted", "paused", "partition"];
/** The faults that make a member slow. */
const SLOWDOWNS: readonly FaultKind[] = [
  "stuck",
  "slowDisk",
  "throttled",
  "memory",
  "heavyCaller",
  "overloaded",
];
/** The faults that can cause an election or make calls wait, the most likely first. */
const SUSPECTS: readonly FaultKind[] = [
  "noQuorum",
  ...ABSENCES,
  ...SLOWDOWNS,
  "stalled",
  "slowNetwork",
  "unreachable",
  "election",
];
/**
 * The errors that only certain kinds of faults can cause, with those kinds. A frozen cluster fails calls with "corrupt", because
 * a freeze uses the alarm CORRUPT.
 */
const CAUSES_OF_ERRORS: ReadonlyMap<string, readonly FaultKind[]> = new Map([
  ["noSpace", ["diskFull", "prefixLimit", "quota"]],
  ["corrupt", ["frozen", "differs"]],
]);

/** Returns an incident for each fault, and for each effect that no fault explains. Elections are attached first, then harms. */
export function correlate(evidence: Evidence, faults: readonly Fault[]): Incident[] {
  const incidents = faults.toSorted((a, b) => rankOf(a) - rankOf(b)).map(incidentOf);
  attachElections(incidents, evidence);
  attachHarms(incidents, evidence);
  return incidents;
}

/** Attaches each election to the first incident that explains it, or to a new one. `incidents` has the likeliest causes first. */
function attachElections(incidents: Incident[], evidence: Evidence): void {
  const incidentsNear = indexByTime([...incidents], (incident) => incident);
  for (const election of electionsOf(evidence)) {
    const nearby = incidentsNear(election);
    const noQuorum = lostQuorum(election, nearby, evidence);
    // A lost quorum explains the election better than the fault of any single member.
    if (noQuorum !== null) {
      addIncident(incidents, noQuorum).elections.push(election);
      continue;
    }
    const causes = nearby.filter((one) => explainsElection(one, election));
    // Prefer a fault that lasted into the election. One that ended just before it is accepted only because clocks differ.
    const found = causes.find((one) => one.untilMs >= election.fromMs) ?? causes[0];
    const incident = found ?? addIncident(incidents, unexplainedElection(election));
    incident.elections.push(election);
  }
}

/** Attaches each harm to the first incident that explains it, or to a new one. */
function attachHarms(incidents: Incident[], evidence: Evidence): void {
  const hasElection = ({ elections }: Incident): boolean => elections.length > 0;
  // Incidents with an election are the first suspects. The sort is stable, so both groups keep the likeliest causes first.
  const suspects = incidents
    .filter(mayHarm)
    .toSorted((a, b) => Number(hasElection(b)) - Number(hasElection(a)));
  const suspectsNear = indexByTime(suspects, (one) => coveringPeriod([one, ...one.elections]));
  const undated = suspects.filter(({ isUndated }) => isUndated === true);
  const leaderAt = leaderLookup(evidence);
  for (const event of evidence.events.filter(isHarm)) {
    const period = periodOf(event, evidence);
    // For an ended lease, the cause may lie as far back as its last renewal. For other harms, `lastSeenUnixMs` is 0.
    const searchPeriod = { ...period, fromMs: event.lastSeenUnixMs || period.fromMs };
    const leader = leaderAt(period.untilMs);
    const found = [...suspectsNear(searchPeriod), ...undated].find((one) =>
      explainsHarm(one, event, searchPeriod, leader),
    );
    if (found !== undefined) found.harms.push(event);
    // A few slow calls without a cause are not worth an incident.
    else if (event.kind !== "slowCalls" || isWidespread(event))
      addIncident(incidents, unexplainedHarm(event, period)).harms.push(event);
  }
}

function addIncident(incidents: Incident[], fault: Fault): Incident {
  const incident = incidentOf(fault);
  incidents.push(incident);
  return incident;
}

/** Whether the fault is too small to be reported, unless it explains something. */
function isMinor({ severity }: Fault): boolean {
  return severity === null;
}

/**
 * Ranks a fault by its place in `SUSPECTS`; the most likely cause has the lowest rank. A partition that names a member ranks
 * before one that names only links. Minor faults rank after all others, except for restarts.
 *
 * A kind that is not in `SUSPECTS` has the place -1. Such a fault explains only specific harms (see `explainsHarm`).
 */
function rankOf(fault: Fault): number {
  const { kind, member } = fault;
  const namesOnlyLinks = kind === "partition" && member === null;
  const rank = SUSPECTS.indexOf(kind) + (namesOnlyLinks ? 0.5 : 0);
  const ranksLast = isMinor(fault) && kind !== "restarted";
  return rank + (ranksLast ? SUSPECTS.length : 0);
}

/** Returns a function that names the last leader before a given time, as far as the members have recorded it. */
function leaderLookup({ events, members }: Evidence): (unixMs: number) => string | undefined {
  const elections = events.filter(({ kind, isSummary }) => kind === "election" && !isSummary);
  const first = elections[0]?.formerLeader ?? members.find(({ status }) => status?.isLeader)?.name;
  return (unixMs) => elections.findLast((one) => one.unixMs <= unixMs)?.peer ?? first;
}

/**
 * Whether slow calls are many, last a while, and are a large share of all calls. Fewer prove nothing, because on a busy machine
 * one stall makes all calls in progress slow.
 */
export function isWidespread({ count, allCalls, durationMs }: ShownEvent): boolean {
  const isLarge = count >= WIDESPREAD_MIN.count && durationMs >= WIDESPREAD_MIN.ms;
  return isLarge && allCalls > 0 && count >= allCalls * WIDESPREAD_MIN.share;
}

function incidentOf(fault: Fault): Incident {
  return { ...fault, elections: [], harms: [] };
}

/** Whether the incident can explain harms. A minor one can only if it caused an election, or is a heavy caller or a restart. */
function mayHarm(incident: Incident): boolean {
  const { kind, elections } = incident;
  return (
    !isMinor(incident) || elections.length > 0 || kind === "heavyCaller" || kind === "restarted"
  );
}

function isHarm({ kind, cause }: ShownEvent): boolean {
  if (kind === "leaseEnded") return isClusterFault(cause);
  if (kind === "failedCalls") return isServerError(cause);
  return kind === "slowCalls";
}

/**
 * Returns the elections that were not requested. Each member records an election as it saw it, so one term has several records.
 */
function electionsOf({ events, members }: Evidence): Election[] {
  const timeoutMs = Math.max(...members.map(({ vitals }) => vitals?.electionMs ?? 0));
  const records = events.filter(({ kind, isSummary }) => kind === "election" && !isSummary);
  return [...Map.groupBy(records, ({ term }) => term).values()].flatMap((termRecords) => {
    const record = recordOfLeaderLoss(termRecords);
    if (record === undefined) return [];
    const { formerLeader: former, peer: leader, cause, unixMs, totalMs: leaderlessMs } = record;
    // A leader notices its own loss late: it may wait for its followers for up to two election timeouts before it steps down. So
    // if the record is the former leader's, the period begins that much earlier.
    const waitedMs = record.member === former ? 2 * timeoutMs : 0;
    const period = { fromMs: unixMs - leaderlessMs - waitedMs, untilMs: unixMs, isOngoing: false };
    return [{ ...period, former, leader, cause, leaderlessMs, timeoutMs }];
  });
}

/**
 * Chooses one of the members' records of an election, among those that say that the leader was lost: the winner's, or else the
 * one with the shortest time without a leader. Returns undefined if there is no such record, or if the election was requested.
 */
function recordOfLeaderLoss(termRecords: readonly ShownEvent[]): ShownEvent | undefined {
  const winnerRecord = termRecords.find(({ member, peer }) => member === peer);
  // A transfer of leadership was requested, unless the leader gave up because it was impaired.
  const wasRequested =
    winnerRecord?.cause === "transfer" && !termRecords.some(({ cause }) => cause === "impaired");
  const losses = wasRequested ? [] : termRecords.filter(({ cause }) => LEADER_LOSSES.has(cause));
  return (
    losses.find((one) => one === winnerRecord) ??
    losses.toSorted((a, b) => a.totalMs - b.totalMs)[0]
  );
}

function explainsElection(fault: Fault, election: Election): boolean {
  if (!SUSPECTS.includes(fault.kind) || fault.kind === "noQuorum") return false;
  const isWholeNetwork = fault.kind === "slowNetwork" && fault.member === null;
  if (!isWholeNetwork && !involves(fault, election.former)) return false;
  // A `fromMs` of 0 marks a member that had not started yet, and so has not led. A fault of the kind "election" is itself an
  // election without a known cause.
  if (fault.fromMs === 0 || fault.kind === "election") return false;
  // If the leader's process was gone, only a fault that ends a process explains the election.
  const endsProcess =
    fault.kind === "down" || fault.kind === "crashed" || fault.kind === "restarted";
  if (election.cause === "leaderGone" && !endsProcess) return false;
  // A busy machine has short waits all the time. So a minor fault counts only if one wait took half an election timeout.
  if (isMinor(fault) && (fault.worstMs ?? Infinity) < election.timeoutMs / 2) return false;
  const fromMs = fault.fromMs - (fault.isUndated === true ? NOTICE_MS : 0);
  return overlaps({ ...fault, fromMs }, election, SLACK_MS);
}

/** Returns the fault "noQuorum" if the election has ended a time in which too many voters were away; otherwise null. */
function lostQuorum(
  election: Election,
  faults: readonly Fault[],
  evidence: Evidence,
): Fault | null {
  const { voters, needed } = quorumOf(evidence);
  // A voter counts as away if it was absent during any part of the middle half of the time without a leader: of 8 s, between
  // second 2 and second 6. That half is expressed as the midpoint, with a quarter of the time as the slack on each side.
  const middleMs = election.untilMs - election.leaderlessMs / 2;
  const quarterMs = election.leaderlessMs / 4;
  const middle = { fromMs: middleMs, untilMs: middleMs, isOngoing: false };
  const away = voters.filter((name) =>
    faults.some(
      (fault) =>
        fault.member === name &&
        ABSENCES.includes(fault.kind) &&
        (!isMinor(fault) || fault.kind === "restarted") &&
        overlaps(absenceOf(fault, election), middle, quarterMs),
    ),
  );
  const hadQuorum = voters.length - away.length >= needed;
  // A single absent voter is not reported as a lost quorum, even in a cluster of two.
  if (away.length < 2 || hadQuorum) return null;
  const { untilMs, leaderlessMs } = election;
  const cause = `The cluster had no quorum: ${list(away)} were away at the same time.`;
  const period = { fromMs: untilMs - leaderlessMs, untilMs, isOngoing: false };
  const remedy =
    "Take only one member away at a time, and put members in different failure domains.";
  return { ...period, kind: "noQuorum", member: null, severity: "problem", cause, remedy };
}

/**
 * Returns the period in which a fault kept its member from voting. That is normally the fault's own period.
 *
 * But one fault may stand for a series of pauses, between which the member votes. Then only the longest pause counts. The whole
 * series counts only if the other pauses add up to an election timeout, and the cluster had no leader for at least that long.
 */
function absenceOf(fault: Fault, { leaderlessMs, timeoutMs }: Election): Period {
  // If the clock was set during the series, the longest pause can appear to lie outside of it.
  if (fault.pauses === undefined || !overlaps(fault.pauses.longest, fault, 0)) return fault;
  const { longest, othersMs } = fault.pauses;
  const delayByOthersMs = Math.min(othersMs, leaderlessMs);
  return delayByOthersMs < timeoutMs ? longest : fault;
}

function unexplainedElection({ former, cause: loss, untilMs, leaderlessMs }: Election): Fault {
  const how = loss === "leaderGone" ? "closed its connections" : "lost contact with its followers";
  const cause =
    loss === "impaired"
      ? `The leader ${former} was much slower than its peers. Its log says in which way.`
      : `The leader ${former} ${how}. No member has recorded why.`;
  const period = { fromMs: untilMs - leaderlessMs, untilMs, isOngoing: false };
  return { ...period, kind: "election", member: former, severity: "warning", cause };
}

/** Whether the incident explains the harm `event`. `leader` names the member that led when the event ended, if that is known. */
function explainsHarm(
  incident: Incident,
  event: ShownEvent,
  period: Period,
  leader: string | undefined,
): boolean {
  const { kind, elections } = incident;
  const possibleCauses =
    event.kind === "failedCalls" ? CAUSES_OF_ERRORS.get(event.cause) : undefined;
  if (possibleCauses !== undefined)
    return possibleCauses.includes(kind) && explainsError(incident, event, period);

  // A failed call may have been waiting for up to its timeout before the event began.
  const waitPeriod = {
    ...period,
    fromMs: period.fromMs - (event.kind === "failedCalls" ? CALL_TIMEOUT_MS : 0),
  };
  if (elections.some((election) => overlaps(election, waitPeriod, SLACK_MS))) return true;
  // "following" is a fault of a standby. One that cannot reach its primary fails linearizable reads.
  if (kind === "following")
    return event.method.startsWith("KV/") && overlaps(incident, waitPeriod, SLACK_MS);
  if (!SUSPECTS.includes(kind) || !overlaps(incident, waitPeriod, SLACK_MS)) return false;
  // A restart or a short burst does not explain calls that stay slow long after it.
  const isOutlasted = !incident.isOngoing && period.untilMs > incident.untilMs + CALL_TIMEOUT_MS;
  if (isMinor(incident) && isOutlasted && isWidespread(event)) return false;
  return affectsClients(incident, event, leader);
}

/** Whether a fault from `CAUSES_OF_ERRORS` was severe enough, at the right member, and at the right time to fail the calls. */
function explainsError(fault: Fault, event: ShownEvent, period: Period): boolean {
  const { kind, member, severity } = fault;
  const isSevere = severity === "problem" || kind === "prefixLimit";
  const isAtMember = kind !== "diskFull" || member === event.member;
  const isAtTime = fault.isUndated === true || overlaps(fault, period, SLACK_MS);
  return isSevere && isAtMember && isAtTime;
}

/** Whether the fault, given its kind and its place, can affect the clients in the event. The caller compares the times. */
function affectsClients(fault: Fault, event: ShownEvent, leader: string | undefined): boolean {
  const { kind, member } = fault;
  if (kind === "heavyCaller" && event.kind === "slowCalls")
    // The phases "log" and "replicate" wait for disks and peers, so a heavy caller does not explain them.
    return member === event.member && event.cause !== "log" && event.cause !== "replicate";
  // Except for a heavy caller and a restart, a minor fault harms clients only through an election, which the caller has checked.
  if (isMinor(fault) && kind !== "heavyCaller" && kind !== "restarted") return false;
  if (member === event.member) return true;
  // A fault of links has their members in `ends`. Of all its links, a follower needs only the one to the leader.
  const isFollower = leader !== undefined && leader !== event.member;
  if (isFollower && fault.ends?.includes(leader) && involves(fault, event.member)) return true;
  if (event.kind === "leaseEnded" && event.cause === "memberLost") return ABSENCES.includes(kind);
  // The fault is elsewhere. It affects these clients if it slows the cluster down, as a slow or paused member can unless the
  // fault is minor. A follower that is away harms only its own clients.
  const isAway = kind === "unreachable" || (kind !== "paused" && ABSENCES.includes(kind));
  return !isMinor(fault) && !isAway;
}

function unexplainedHarm(event: ShownEvent, period: Period): Fault {
  const { member, cause: why, count, durationMs } = event;
  if (event.kind === "leaseEnded") {
    const reason = whyNotRenewed(why);
    const cause = `Leases could not be renewed in time, because ${reason}.`;
    return {
      ...period,
      kind: "leasesEnded",
      member: event.peer || null,
      severity: "problem",
      cause,
    };
  }
  const calls = `${counted(count, "call")} to ${member}`;
  const firstCall = event.method && ` The first was ${callText(event)}.`;
  if (event.kind === "slowCalls") {
    const cause = `${calls} took up to ${span(event.worstMs)}, mostly ${phaseText(why)}.${firstCall}`;
    return { ...period, kind: "slowCalls", member, severity: "warning", cause, weight: count };
  }
  const cause = `${calls} failed with ${errorText(why)} in ${span(durationMs)}.${firstCall}`;
  return { ...period, kind: "failedCalls", member, severity: null, cause, weight: count };
}

function whyNotRenewed(endReason: string): string {
  if (endReason === "leaderLost") return "there was no leader";
  return endReason === "serverSlow" ? "the cluster was too slow" : "their member was lost";
}
