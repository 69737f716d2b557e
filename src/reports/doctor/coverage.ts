/**
 * Writes the summary of `quorate ctl doctor`: which subjects, such as "disk speed", were checked without a finding, and which
 * could not be checked on every member.
 */
import { span } from "../../base/time-text.ts";
import type { Unchecked } from "../doctor-report.ts";
import type { Evidence, MemberEvidence } from "./evidence.ts";
import type { FaultKind } from "./fault.ts";
import { WRITES_MIN } from "./state-rules.ts";
import { counted, list } from "./words.ts";

/** The reasons why a subject cannot be checked. `names` lists the members to which the reason applies. */
const REASONS = {
  silent: (names: string) => `${names} did not answer`,
  noEvents: (names: string) => `the events of ${names} could not be read, as with etcd`,
  noMetrics: (names: string) => `the metrics of ${names} could not be read`,
  fewWrites: (names: string) => `${names} wrote too little lately`,
  fewTrips: (names: string) => `too few round trips of ${names} were measured`,
  noQuota: (names: string) => `${names} reported no quota`,
  noClock: (names: string) => `${names} reported no time`,
  noWriters: (names: string) => `the recent writes of ${names} could not be read`,
} as const;

type Reason = keyof typeof REASONS;

interface Subject {
  readonly name: string;
  /** A finding of one of these kinds means that something is wrong with the subject. */
  readonly kinds: readonly FaultKind[];
  /** Why the subject cannot be checked on a member that has answered; null if it can. */
  readonly obstacle: (member: MemberEvidence, evidence: Evidence) => Reason | null;
  /** Whether the cluster has this subject at all; true if absent. */
  readonly applies?: (members: readonly MemberEvidence[]) => boolean;
}

/** A member reports its vitals (figures about its present state) with its events, so one without vitals has no events either. */
const needsEvents: Subject["obstacle"] = ({ vitals }) => (vitals === null ? "noEvents" : null);

/** What the doctor checks. A member's `readings` are figures from its vitals or, for etcd, from its metrics. */
const SUBJECTS: readonly Subject[] = [
  {
    name: "disk speed",
    kinds: ["slowDisk", "stuck"],
    obstacle: ({ readings }) => {
      if (readings === null) return "noMetrics";
      return readings.usualWrite.samples < WRITES_MIN ? "fewWrites" : null;
    },
  },
  { name: "disk space", kinds: ["diskFull"], obstacle: needsEvents },
  {
    name: "network",
    kinds: ["slowNetwork", "partition", "unreachable"],
    obstacle: ({ readings }) => {
      if (readings === null) return "noMetrics";
      return readings.links.some((link) => link.isConnected && link.roundTripMs === null)
        ? "fewTrips"
        : null;
    },
    applies: ({ length }) => length > 1,
  },
  { name: "CPU", kinds: ["throttled", "stalled", "paused"], obstacle: needsEvents },
  { name: "memory", kinds: ["memory", "emptyLeases"], obstacle: needsEvents },
  {
    name: "quota",
    kinds: ["quota", "fragmented"],
    // Without metrics, an older etcd reports no quota although it has one.
    obstacle: ({ status, readings }) => (readings || status?.quotaBytes ? null : "noQuota"),
  },
  {
    name: "growth",
    kinds: ["quota", "prefixLimit"],
    obstacle: (member, evidence) =>
      needsEvents(member, evidence) ?? (evidence.growth?.isComplete ? null : "noWriters"),
  },
  {
    name: "load",
    kinds: ["overloaded", "heavyCaller", "slowWatcher", "slowCalls", "connections"],
    obstacle: needsEvents,
  },
  { name: "failed calls", kinds: ["failedCalls", "failingClient"], obstacle: needsEvents },
  {
    name: "clocks",
    kinds: ["clock"],
    obstacle: ({ readings }) => (readings?.clock ? null : "noClock"),
  },
  {
    name: "certificates",
    kinds: ["certificate", "rejectedConnections"],
    obstacle: needsEvents,
    applies: (members) => members.some(({ readings }) => readings?.certificates.length),
  },
  {
    name: "replication between clusters",
    kinds: ["following", "secondWriter", "frozen"],
    obstacle: needsEvents,
    applies: (members) => members.some(({ vitals }) => vitals?.hasOtherCluster === true),
  },
];

export interface Coverage {
  /** Sentences; empty if there is nothing to say. */
  readonly summary: string;
  readonly notChecked: readonly Unchecked[];
}

/** Summarizes what was checked. `found` has the kinds of the faults that are reported. */
export function coverageOf(evidence: Evidence, found: readonly FaultKind[]): Coverage {
  const { members, hashes, growth } = evidence;
  const isFound = (kinds: readonly string[]): boolean => found.some((kind) => kinds.includes(kind));
  const subjects = SUBJECTS.filter(({ applies }) => applies?.(members) ?? true);
  const notChecked = [
    ...subjects.flatMap((subject) => uncheckedOf(subject, evidence)),
    ...(evidence.uncompared === null ? [] : [{ subject: "data", reason: evidence.uncompared }]),
  ];
  const healthySubjects = subjects
    .filter(({ name, kinds }) => !isFound(kinds) && notChecked.every((one) => one.subject !== name))
    .map(({ name }) => name);
  const answering = members.filter(({ status }) => status !== null);
  const leader = answering.find(({ status }) => status?.isLeader)?.name;
  // A sentence that does not apply evaluates to a falsy value, and is left out.
  const sentences = [
    leader &&
      `${leader} leads, and ${answering.length} of ${counted(members.length, "member")} answered.`,
    hashes &&
      !isFound(["differs"]) &&
      `${list(hashes.members.map(({ name }) => name))} have the same data at revision ${hashes.revision}.`,
    growth?.fullInMs &&
      !isFound(["quota"]) &&
      `At the present growth, the quota is reached in ${span(growth.fullInMs)}.`,
    healthySubjects.length > 0 && `Nothing found in: ${healthySubjects.join(", ")}.`,
    ...[...Map.groupBy(notChecked, ({ reason }) => reason)].map(
      ([reason, all]) =>
        `Not checked: ${all.map(({ subject }) => subject).join(", ")} (${reason}).`,
    ),
  ];
  return { summary: sentences.filter(Boolean).join(" "), notChecked };
}

/** Returns one entry for each reason why the subject could not be checked on some members. */
function uncheckedOf({ name, obstacle }: Subject, evidence: Evidence): Unchecked[] {
  const byReason = Map.groupBy(evidence.members, (member) =>
    member.status === null ? "silent" : obstacle(member, evidence),
  );
  return [...byReason].flatMap(([reason, members]) => {
    if (reason === null) return [];
    const text = REASONS[reason](list(members.map((one) => one.name)));
    const lacksSamples = reason === "fewWrites" || reason === "fewTrips";
    return { subject: name, reason: text, ...(lacksSamples && { lacksSamples }) };
  });
}
