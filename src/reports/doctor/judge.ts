/** Turns evidence into findings. It is pure: the same evidence gives the same findings. */
import { assertDefined } from "../../base/assert.ts";
import { span } from "../../base/time-text.ts";
import type { Diagnosis, Finding } from "../doctor-report.ts";
import { ADVICE } from "./advice.ts";
import { correlate, type Election, type Incident } from "./correlate.ts";
import { eventFaults } from "./event-rules.ts";
import type { Evidence } from "./evidence.ts";
import { type FaultKind, joined, runsOf, sum } from "./fault.ts";
import { withImpairments } from "./impairment-rules.ts";
import { linkFaults } from "./link-rules.ts";
import { stateFaults } from "./state-rules.ts";
import { counted, list } from "./words.ts";

/** Repetitions of a fault with shorter pauses between them are one finding. */
const REPETITION_MS = 600_000;
/** Of one kind and member. */
const FINDINGS_MAX = 5;
/** A few calls fail at every restart, and for clients with short timeouts. */
const FAILED_CALLS = 20;
/** A heavy caller is to blame if slow calls are at least so many, and this share of its own. */
const SLOW_CALLS = 20;
const SLOW_CALLS_SHARE = 0.1;
const GRAVITY = { problem: 2, warning: 1, ok: 0 };

/** `fill` is a sentence about what fills the store. */
export function judge(evidence: Evidence, fill = ""): Diagnosis {
  const { unixMs, sinceUnixMs } = evidence;
  const own = [...stateFaults(evidence, fill), ...eventFaults(evidence)];
  const faults = withImpairments(evidence, [...own, ...linkFaults(evidence, own)]);
  const incidents = correlate(evidence, faults)
    .map((incident) => ({ ...incident, severity: severityOf(incident) }))
    .filter((one) => one.severity !== null && (one.isOngoing || lastMs(one) >= sinceUnixMs));
  const findings: Finding[] = [];
  const gaps: string[] = [];
  for (const alike of Map.groupBy(incidents, ({ kind, member }) => `${kind} ${member}`).values()) {
    const merged = runsOf(alike, REPETITION_MS).map(findingOf).toReversed().toSorted(byGravity);
    findings.push(...merged.slice(0, FINDINGS_MAX));
    const [left] = merged.slice(FINDINGS_MAX);
    if (left !== undefined)
      gaps.push(
        `${counted(merged.length - FINDINGS_MAX, "more finding")} of the kind ${left.kind} about ${left.member ?? "the cluster"}.`,
      );
  }
  const ordered = findings.toSorted((a, b) => byGravity(a, b) || (a.unixMs ?? 0) - (b.unixMs ?? 0));
  const all = isAnyAnswering(evidence) ? [...ordered, ...checked(evidence, findings)] : null;
  return { unixMs, sinceUnixMs, findings: all ?? [nobodyAnswers(evidence)], gaps };
}

function byGravity(a: Finding, b: Finding): number {
  return GRAVITY[b.severity] - GRAVITY[a.severity] || Number(b.isOngoing) - Number(a.isOngoing);
}

function lastMs(incident: Incident): number {
  return joined([incident, ...incident.elections]).untilMs;
}

function countOf({ harms }: Pick<Incident, "harms">, kind: string): number {
  return sum(harms, (event) => (event.kind === kind ? Math.max(1, event.count) : 0));
}

/** What followed a fault makes it graver. */
function severityOf(incident: Incident): Incident["severity"] {
  const { kind, severity, elections, weight = 0 } = incident;
  const hasFailed = countOf(incident, "failedCalls") >= FAILED_CALLS;
  if (countOf(incident, "leaseEnded") > 0) return "problem";
  // Someone meant to restart it.
  if (kind === "restarted") return hasFailed && elections.length > 0 ? "warning" : null;
  if (elections.length > 0 && (kind !== "election" || hasFailed)) return "problem";
  if (hasFailed) return severity === null ? "warning" : "problem";
  const slowCalls = kind === "heavyCaller" ? countOf(incident, "slowCalls") : 0;
  const hasSlowed = slowCalls >= Math.max(SLOW_CALLS, SLOW_CALLS_SHARE * weight);
  return severity ?? (hasSlowed ? "warning" : null);
}

function findingOf(run: readonly Incident[]): Finding {
  const gravityOf = ({ severity }: Incident): number => GRAVITY[severity ?? "ok"];
  const [gravest] = run.toSorted(
    (a, b) =>
      gravityOf(b) - gravityOf(a) ||
      Number(b.isOngoing) - Number(a.isOngoing) ||
      (b.weight ?? 0) - (a.weight ?? 0),
  );
  const told = assertDefined(gravest, "a run is not empty");
  const { kind, member } = told;
  const dated = run.filter(({ isUndated }) => isUndated !== true);
  const occasions = dated.length === 0 ? [] : runsOf(dated, 1_000);
  const { fromMs, untilMs, isOngoing } = joined(run);
  const again = `There were ${occasions.length} such episodes in ${span(untilMs - fromMs)}.`;
  const [effect, remedy] = ADVICE[kind];
  return {
    severity: told.severity ?? "warning",
    kind,
    member,
    unixMs: dated.length === 0 ? null : Math.round(joined(dated).fromMs),
    isOngoing,
    cause: occasions.length > 1 ? `${told.cause} ${again}` : told.cause,
    effect: effectOf(run, told.effect ?? effect, isOngoing),
    remedy: told.remedy ?? remedy,
  };
}

/** What was observed. What such a fault usually does is only said while it lasts, or if nothing was observed. */
function effectOf(run: readonly Incident[], usual: string, isOngoing: boolean): string {
  const all = { harms: run.flatMap(({ harms }) => harms) };
  const isOwn = run.some(({ kind }) => kind === "failedCalls");
  const counts = [
    [isOwn ? 0 : countOf(all, "failedCalls"), "call", "failed"],
    [countOf(all, "slowCalls"), "call", "took long"],
    [countOf(all, "leaseEnded"), "lease", "ended"],
  ] as const;
  const suffered = counts
    .filter(([count]) => count > 0)
    .map(([count, noun, verb]) => `${counted(count, noun)} ${verb}`);
  const observed = [
    ...electionText(run.flatMap(({ elections }) => elections)),
    ...(suffered.length === 0
      ? []
      : [`Meanwhile, ${new Intl.ListFormat("en-US").format(suffered)}.`]),
  ];
  return [...(isOngoing || observed.length === 0 ? [usual] : []), ...observed].join(" ");
}

function electionText(elections: readonly Election[]): string[] {
  const [first, second] = elections;
  if (first === undefined) return [];
  const without = `${span(sum(elections, ({ leaderlessMs }) => leaderlessMs))} without a leader`;
  if (second !== undefined) return [`There were ${elections.length} elections, and ${without}.`];
  const { former, leader } = first;
  const how = former === leader ? "was elected again" : `took over from ${former}`;
  return [`${leader} ${how} after ${without}.`];
}

function isAnyAnswering({ members }: Evidence): boolean {
  return members.some(({ status }) => status !== null);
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
    remedy: "Check --endpoints and the certificates, or start the members.",
  };
}

/** Names only what was both seen and found in order. */
function checked({ members, hashes }: Evidence, findings: readonly Finding[]): Finding[] {
  const answering = members.filter(({ status }) => status !== null);
  const leader = answering.find(({ status }) => status?.isLeader)?.name;
  const isRead = answering.every(({ readings }) => readings !== null);
  const hasVitals = answering.every(({ vitals }) => vitals !== null);
  const hasTls = answering.some(({ readings }) => readings?.certificates.length);
  const hasClocks = answering.every(({ readings }) => readings?.clock);
  const subjects: readonly (readonly [string, boolean, ...FaultKind[]])[] = [
    ["disks", isRead, "slowDisk", "diskFull", "damaged"],
    ["network", isRead && members.length > 1, "slowNetwork", "partition"],
    ["CPU", hasVitals, "throttled", "stalled", "paused"],
    ["memory", hasVitals, "memory"],
    ["quota", isRead || answering.every(({ status }) => status?.quotaBytes), "quota"],
    ["clocks", hasClocks, "clock"],
    ["certificates", hasTls, "certificate"],
  ];
  const isFound = (kinds: readonly string[]): boolean =>
    findings.some(({ kind }) => kinds.includes(kind));
  const fine = subjects.filter(([, isSeen, ...kinds]) => isSeen && !isFound(kinds));
  const compared = list(hashes?.members.map(({ name }) => name) ?? []);
  const sentences = [
    leader &&
      `${leader} leads, and ${answering.length} of ${counted(members.length, "member")} answered.`,
    hashes &&
      !isFound(["differs"]) &&
      `${compared} have the same data at revision ${hashes.revision}.`,
    fine.length > 0 && `Nothing found in: ${fine.map(([subject]) => subject).join(", ")}.`,
  ].filter(Boolean);
  if (sentences.length === 0) return [];
  return [inOrder(sentences.join(" "))];
}

export function inOrder(cause: string): Finding {
  const undated = { member: null, unixMs: null, isOngoing: true };
  return { severity: "ok", kind: "checked", ...undated, cause, effect: "", remedy: "" };
}
