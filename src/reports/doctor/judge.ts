/**
 * Turns the evidence that `quorate ctl doctor` has collected into the findings of its report. It is pure: the same evidence gives
 * the same findings.
 *
 * 1. The rules find faults, such as a slow disk.
 * 2. `correlate` turns each fault into an incident, by attaching the elections and the harms that the fault explains. Harms are
 *    failed calls, slow calls, and ended leases.
 * 3. Those consequences may raise the incident's severity. An incident whose severity stays null is too small for a finding.
 * 4. A series of similar incidents becomes one finding. For example, if a member's disk is slow three times, a few minutes apart,
 *    the report has one finding with three episodes.
 *
 * The last finding is a summary of what was checked.
 */
import { assertDefined } from "../../base/assert.ts";
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import type { Diagnosis, Finding } from "../doctor-report.ts";
import { ADVICE } from "./advice.ts";
import { clientFaults } from "./client-rules.ts";
import { CLOSES_AT_ONCE } from "./closing.ts";
import { correlate, type Election, type Incident, isWidespread } from "./correlate.ts";
import { coverageOf } from "./coverage.ts";
import { endpointFaults } from "./endpoint-rules.ts";
import { eventFaults } from "./event-rules.ts";
import type { Evidence } from "./evidence.ts";
import { type Fault, type FaultKind, coveringPeriod, splitIntoSeries, sum } from "./fault.ts";
import { withImpairments } from "./impairment-rules.ts";
import { linkFaults } from "./link-rules.ts";
import { standstillFaults } from "./progress.ts";
import { spaceFaults } from "./space-rules.ts";
import { standingFaults } from "./standing-rules.ts";
import { stateFaults } from "./state-rules.ts";
import { counted, list } from "./words.ts";
import { turnFaults } from "./turn-rules.ts";

/** Repetitions of a fault are one series, and so one finding, if at most this much time lies between them. */
const REPETITION_MS = 600_000;
/** Within a series, incidents count as one episode if at most this much time lies between them. */
const SAME_EPISODE_MS = 1_000;
/** The most findings of one kind about the same member or links. */
const FINDINGS_MAX = 5;
/** Fewer failed calls are ignored. A few calls fail at every restart, and for clients with short timeouts. */
const FAILED_CALLS_MIN = 20;
/** A heavy caller (a client that causes much of the load) is to blame only if at least this many calls were slow. */
const SLOW_CALLS_MIN = 20;
/**
 * The slow calls must also reach this share of the heavy caller's own calls, which the `weight` of its fault counts. For example,
 * a client that made 5,000 calls is to blame only if 500 calls were slow.
 */
const SLOW_CALLS_SHARE = 0.1;
/** The latest minor faults of these kinds are notes in the summary. */
const CALL_FAILURE_KINDS: readonly FaultKind[] = [
  "failedCalls",
  "failingClient",
  "rejectedConnections",
];
const GRAVITY = { problem: 2, warning: 1, ok: 0 };

/** Ongoing faults of these kinds are usually caused by something else. The most general kinds come last. */
const SYMPTOMS: readonly FaultKind[] = [
  "stuck",
  "stalled",
  "slowNetwork",
  "overloaded",
  "behind",
  "unreachable",
  "election",
  "leasesEnded",
  "slowCalls",
  "failedCalls",
];
/**
 * These kinds are listed before other causes, because each explains some of those, such as a member that is down or a slow disk.
 */
const ROOT_CAUSES: readonly FaultKind[] = ["noQuorum", "differs", "throttled", "memory", "paused"];

interface Ranked {
  readonly finding: Finding;
  /** A cause has a lower depth than its symptoms. */
  readonly depth: number;
}

export function judge(evidence: Evidence): Diagnosis {
  const { unixMs, sinceUnixMs } = evidence;
  const recent = correlate(evidence, findFaults(evidence))
    .map((incident) => ({ ...incident, severity: severityOf(incident) }))
    .filter((one) => one.isOngoing || endWithElectionsMs(one) >= sinceUnixMs);
  const incidents = recent.filter(({ severity }) => severity !== null);
  const minorFailures = recent
    .filter(({ kind, severity }) => severity === null && CALL_FAILURE_KINDS.includes(kind))
    .toSorted((a, b) => b.untilMs - a.untilMs)
    .slice(0, FINDINGS_MAX);
  const { findings, gaps } = findingsOf(incidents);
  const { summary, notChecked } = coverageOf(
    evidence,
    foundKinds([...incidents, ...minorFailures]),
  );
  const summaryFinding = okFinding(
    [summary, ...minorFailures.map(({ cause }) => `Note: ${cause}`)].join("\n"),
  );
  const isAnyAnswering = evidence.members.some(({ status }) => status !== null);
  const all = isAnyAnswering
    ? [...findings, ...setAsideFindings(evidence), summaryFinding]
    : [nobodyAnswers(evidence)];
  return { unixMs, sinceUnixMs, findings: all, notChecked, gaps };
}

/**
 * Returns the kinds that the summary must not list under "Nothing found". An incident may add a second kind, `related`. For
 * example, a partition that was caused by certificates adds "certificate".
 */
function foundKinds(incidents: readonly Incident[]): FaultKind[] {
  return incidents.flatMap(({ kind, related = kind }) => [kind, related]);
}

function findFaults(evidence: Evidence): readonly Fault[] {
  const rules = [stateFaults, spaceFaults, eventFaults, standingFaults, clientFaults, turnFaults];
  const memberFaults = rules.flatMap((faultsOf) => faultsOf(evidence));
  const faults = withImpairments(evidence, [
    ...memberFaults,
    ...linkFaults(evidence, memberFaults),
  ]);
  return [...faults, ...standstillFaults(evidence, faults), ...endpointFaults(evidence, faults)];
}

/** Merges similar incidents into findings, the most urgent first. `gaps` says what was left out because of `FINDINGS_MAX`. */
function findingsOf(incidents: readonly Incident[]): { findings: Finding[]; gaps: string[] } {
  const ranked: Ranked[] = [];
  const gaps: string[] = [];
  // Incidents are alike if they have the same kind and subject. Some name their own `subject`, such as a client.
  const groups = Map.groupBy(incidents, (one) => `${one.kind} ${one.subject ?? subjectOf(one)}`);
  for (const alike of groups.values()) {
    // The series are reversed, so that the newest are kept among equally urgent ones.
    const merged = splitIntoSeries(alike, REPETITION_MS)
      .map(mergeSeries)
      .toReversed()
      .toSorted(byUrgency);
    ranked.push(...merged.slice(0, FINDINGS_MAX));
    const [first] = alike;
    if (first !== undefined && merged.length > FINDINGS_MAX)
      gaps.push(
        `Left out: ${counted(merged.length - FINDINGS_MAX, "more finding")} of the kind ${first.kind} about ${subjectOf(first)}.`,
      );
  }
  const findings = ranked
    .toSorted((a, b) => byUrgency(a, b) || (a.finding.unixMs ?? 0) - (b.finding.unixMs ?? 0))
    .map(({ finding }) => finding);
  return { findings, gaps };
}

/** Returns the incident's member, or the members at the `ends` of its faulty network links, or "the cluster". */
function subjectOf({ member, ends }: Incident): string {
  return member ?? (ends === undefined ? "the cluster" : list(ends));
}

function byUrgency(a: Ranked, b: Ranked): number {
  return (
    Number(b.finding.isOngoing) - Number(a.finding.isOngoing) ||
    GRAVITY[b.finding.severity] - GRAVITY[a.finding.severity] ||
    a.depth - b.depth
  );
}

/**
 * Returns the place of an incident among equally urgent ones: below 0 for `ROOT_CAUSES`, 0 for other causes, and above 0 for
 * `SYMPTOMS`. Within each of the two lists, the depth grows with the position.
 */
function depthOf({ kind, isSymptom = SYMPTOMS.includes(kind) }: Incident): number {
  if (isSymptom) return 1 + Math.max(0, SYMPTOMS.indexOf(kind));
  return ROOT_CAUSES.includes(kind) ? ROOT_CAUSES.indexOf(kind) - ROOT_CAUSES.length : 0;
}

function endWithElectionsMs(incident: Incident): number {
  return coveringPeriod([incident, ...incident.elections]).untilMs;
}

function countHarms({ harms }: Pick<Incident, "harms">, kind: string): number {
  return sum(harms, (event) => (event.kind === kind ? Math.max(1, event.count) : 0));
}

/** Returns the incident's severity, raised by its consequences: ended leases, elections, and failed or slow calls. */
function severityOf(incident: Incident): Incident["severity"] {
  const { kind, severity, elections, weight = 0 } = incident;
  const hasFailedCalls = countHarms(incident, "failedCalls") >= FAILED_CALLS_MIN;
  if (countHarms(incident, "leaseEnded") > 0) return "problem";
  // A clean restart was intended, so it matters only if it caused an election and failed calls.
  if (kind === "restarted") return hasFailedCalls && elections.length > 0 ? "warning" : null;
  // The kind "election" is an election without a known cause. It is a problem only if calls failed too.
  if (elections.length > 0 && (kind !== "election" || hasFailedCalls)) return "problem";
  if (hasFailedCalls) return severity === null ? "warning" : "problem";
  // Slow calls only turn a minor incident into a warning. They must be widespread, or be enough to blame a heavy caller.
  const slowCalls = kind === "heavyCaller" ? countHarms(incident, "slowCalls") : 0;
  const hasSlowedCalls =
    slowCalls >= Math.max(SLOW_CALLS_MIN, SLOW_CALLS_SHARE * weight) ||
    incident.harms.some((event) => event.kind === "slowCalls" && isWidespread(event));
  return severity ?? (hasSlowedCalls ? "warning" : null);
}

/**
 * Returns the finding for a series of incidents. One main incident describes the series: an ongoing one if there is any, then
 * the gravest, then the largest, by its `weight`.
 */
function mergeSeries(series: readonly Incident[]): Ranked {
  const gravityOf = ({ severity }: Incident): number => GRAVITY[severity ?? "ok"];
  const [first] = series.toSorted(
    (a, b) =>
      Number(b.isOngoing) - Number(a.isOngoing) ||
      gravityOf(b) - gravityOf(a) ||
      (b.weight ?? 0) - (a.weight ?? 0),
  );
  const main = assertDefined(first, "a series is not empty");
  // Only ongoing findings are ordered by cause and symptom. Past ones of equal severity are ordered by time.
  return { finding: findingOf(series, main), depth: main.isOngoing ? depthOf(main) : 0 };
}

function findingOf(series: readonly Incident[], main: Incident): Finding {
  const { kind, member } = main;
  // An incident is undated if it is present now, but its start is unknown.
  const dated = series.filter(({ isUndated }) => isUndated !== true);
  const episodes = dated.length === 0 ? [] : splitIntoSeries(dated, SAME_EPISODE_MS);
  const { fromMs, untilMs, isOngoing } = coveringPeriod(series);
  const episodesText = `There were ${episodes.length} such episodes in ${span(untilMs - fromMs)}.`;
  const [defaultEffect, defaultRemedy] = ADVICE[kind];
  return {
    severity: series.some(({ severity }) => severity === "problem") ? "problem" : "warning",
    kind,
    member,
    unixMs: dated.length === 0 ? null : Math.round(coveringPeriod(dated).fromMs),
    isOngoing,
    // A cause may have several lines, and the sentence goes at the end of the first.
    cause: episodes.length > 1 ? main.cause.replace(/$/m, ` ${episodesText}`) : main.cause,
    effect: effectOf(series, main.effect ?? defaultEffect, isOngoing),
    remedy: main.remedy ?? defaultRemedy,
  };
}

/**
 * Returns the text about the observed effects. `defaultEffect` says what such a fault can do. It is added only while the fault
 * lasts, or if nothing was observed.
 */
function effectOf(series: readonly Incident[], defaultEffect: string, isOngoing: boolean): string {
  const wholeSeries = { harms: series.flatMap(({ harms }) => harms) };
  // A finding about calls already has their number in its cause.
  const callsToMention = (calls: FaultKind): number =>
    series[0]?.kind === calls ? 0 : countHarms(wholeSeries, calls);
  const counts = [
    [callsToMention("failedCalls"), "call", "failed"],
    [callsToMention("slowCalls"), "call", "took long"],
    [countHarms(wholeSeries, "leaseEnded"), "lease", "ended"],
  ] as const;
  const harmTexts = counts
    .filter(([count]) => count > 0)
    .map(([count, noun, verb]) => `${counted(count, noun)} ${verb}`);
  const observed = [
    ...electionText(series.flatMap(({ elections }) => elections)),
    ...(harmTexts.length === 0
      ? []
      : [`Meanwhile, ${new Intl.ListFormat("en-US").format(harmTexts)}.`]),
  ];
  const needsDefault = isOngoing || observed.length === 0;
  return [...(needsDefault ? [defaultEffect] : []), ...observed].join(" ");
}

function electionText(elections: readonly Election[]): string[] {
  const [first, second] = elections;
  if (first === undefined) return [];
  const leaderlessText = `${span(sum(elections, ({ leaderlessMs }) => leaderlessMs))} without a leader`;
  if (second !== undefined)
    return [`There were ${elections.length} elections, and ${leaderlessText}.`];
  const { former, leader } = first;
  const how = former === leader ? "was elected again" : `took over from ${former}`;
  return [`${leader} ${how} after ${leaderlessText}.`];
}

function nobodyAnswers(evidence: Evidence): Finding {
  const reasons = new Set(evidence.members.map(({ silence }) => silence));
  return {
    severity: "problem",
    kind: "down",
    member: null,
    unixMs: null,
    isOngoing: true,
    cause: `No member answers: ${[...reasons].join("; ")}.`,
    effect: "Clients with these endpoints and certificates are not served.",
    remedy: reasons.has(CLOSES_AT_ONCE)
      ? `A member does that while it has too many connections, and a proxy while the members are down. ${ADVICE.connections[1]}`
      : "Start the members, or check --endpoints and the certificates.",
  };
}

/** Lists the earlier data on the members' volumes. It is no fault, but only a person deletes it. */
function setAsideFindings({ members }: Evidence): Finding[] {
  return members.flatMap(({ name, vitals }) =>
    (vitals?.setAside ?? []).map(({ path, what, bytes, restoreCommand, deleteCommand }) => {
      const lines = [
        `${name} has set aside ${what}: ${size(bytes)} in ${path}. On its machine or in its pod:`,
        ...(restoreCommand === ""
          ? []
          : [`To restore it as a new cluster, run \`${restoreCommand}\``]),
        `To delete it, run \`${deleteCommand}\``,
      ];
      return { ...okFinding(lines.join("\n")), kind: "setAside", member: name };
    }),
  );
}

/** Returns the finding with the severity "ok", whose `cause` says what was checked. */
export function okFinding(cause: string): Finding {
  const undated = { member: null, unixMs: null, isOngoing: true };
  return { severity: "ok", kind: "checked", ...undated, cause, effect: "", remedy: "" };
}
