/**
 * The rules with which `quorate ctl doctor` finds faults in the events that a member has recorded about itself. Each rule is
 * named after the kind of event that it reads. One event may cover an episode: repeated waits of one kind, with their count,
 * their total, and the longest (`worstMs`).
 *
 * Events and faults both have a `cause`. An event's is a code, such as "wal" or "paused" (src/api/event-kinds.ts lists them). A
 * fault's is the sentence that the user reads.
 *
 * If its `worstMs` is under half the election timeout, a minor fault cannot explain an election.
 */
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import { byCaller } from "../event-text.ts";
import type { ShownEvent } from "../events-report.ts";
import { ADVICE } from "./advice.ts";
import type { Evidence } from "./evidence.ts";
import {
  type Fault,
  overlaps,
  coveringPeriod,
  type Period,
  periodOf,
  QUIET_MS,
  splitIntoSeries,
} from "./fault.ts";
import { indexByTime, type NearbySearch } from "./time-index.ts";
import { clientText, counted } from "./words.ts";

/** One wait of this length is noticed by clients, and at the default timeout it causes an election. */
const LONG_WAIT_MS = 1_000;
/** The `worstMs` of a fault that has no single wait that could cause an election. */
const NO_LONG_WAIT = 0;
/** Shorter waits cause a warning only if they add up to this time, and also take this share of their episode. */
const TOTAL_WAIT_MS_MIN = 3_000;
const WAIT_SHARE_MIN = 0.4;
/** Commits of the store run in the background, so only a much longer wait counts for them. */
const LONG_COMMIT_MS = 10_000;
/** The fewest pauses in an episode that can count as ongoing. */
const REPEATED_PAUSES = 3;
/** Throttling is reported from this share of the scheduler's periods on. */
const THROTTLED_PERCENT = 50;
/** A client is a heavy caller from this share of a member's load on. */
const HEAVY_PERCENT = 50;
/** Smaller jumps of the wall clock are not reported. */
const CLOCK_JUMP_MS = 5_000;

/** A fault as a rule returns it. Its period and member default to those of the event. */
type RuleFault = Omit<Fault, keyof Period | "member"> & Partial<Fault>;
/** `near` returns the events at about the time of a period. It may return others too, so callers still compare the times. */
type IndexedEvidence = Evidence & { readonly near: NearbySearch<ShownEvent> };
type Rule = (event: ShownEvent, evidence: IndexedEvidence) => RuleFault | null;

const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries({
    start,
    slowDisk,
    stall,
    cpuThrottled,
    memoryPressure,
    heavyCaller,
    diskSpace,
    clockJump,
    dataReplaced,
    alarmCleared,
    memberChanged,
    rejectedConnections,
  }),
);

export function eventFaults(evidence: Evidence): Fault[] {
  const indexed = {
    ...evidence,
    near: indexByTime(evidence.events, (event) => periodOf(event, evidence)),
  };
  return evidence.events.flatMap((event) => {
    // A summary stands for events that came too fast to keep. It has only a count, and follows hundreds of complete events.
    const found = event.isSummary ? null : (RULES.get(event.kind)?.(event, indexed) ?? null);
    return found === null ? [] : [{ ...periodOf(event, evidence), member: event.member, ...found }];
  });
}

/** The member's events of this kind during the period, or at most `LONG_WAIT_MS` before or after it. */
function eventsDuring(
  evidence: IndexedEvidence,
  member: string,
  kind: string,
  period: Period,
): ShownEvent[] {
  return evidence
    .near(period)
    .filter(
      (other) =>
        other.kind === kind &&
        other.member === member &&
        overlaps(periodOf(other, evidence), period, LONG_WAIT_MS),
    );
}

/**
 * Estimates when the member went down before the start that `event` records. The member itself only notes now and then that it is
 * alive (`lastSeenUnixMs`), whereas its peers notice at once that it is gone. So unless a peer has recorded the outage
 * (`isSeenByPeers`), the member may have gone down later than `fromMs`.
 */
function estimateDowntime(
  { member, unixMs, lastSeenUnixMs }: ShownEvent,
  evidence: IndexedEvidence,
): { readonly fromMs: number; readonly isSeenByPeers: boolean } {
  const absences = evidence
    .near({ fromMs: lastSeenUnixMs, untilMs: unixMs, isOngoing: false })
    .filter((other) => other.kind === "peerUnreachable" && other.peer === member)
    .map((other) => periodOf(other, evidence));
  // Several peers report the same outage. Merge their reports, and take the outage that lasted until this start.
  const outage = splitIntoSeries(absences, LONG_WAIT_MS)
    .map(coveringPeriod)
    .find((absence) => absence.fromMs < unixMs && absence.untilMs >= unixMs - LONG_WAIT_MS);
  // The member went down at its last sign of life or when its peers lost it, whichever is later. If neither time is known (0),
  // the time of the start stands in.
  const wentDownMs = Math.max(outage?.fromMs ?? 0, lastSeenUnixMs) || unixMs;
  return { fromMs: Math.min(unixMs, wentDownMs), isSeenByPeers: outage !== undefined };
}

/** Returns a fault for the time in which the member was down before this start. `ending` says how its previous run ended. */
function start(event: ShownEvent, evidence: IndexedEvidence): RuleFault {
  const { member, unixMs, lastSeenUnixMs, cause: ending } = event;
  // Before its first start, the member was away all the time. `fromMs: 0` stands for that.
  if (ending === "first")
    return {
      kind: "restarted",
      severity: null,
      fromMs: 0,
      cause: `${member} had not started yet.`,
    };
  const { fromMs, isSeenByPeers } = estimateDowntime(event, evidence);
  const startedAgain = `and started again ${isSeenByPeers ? "" : "at most "}${span(unixMs - fromMs)} later`;
  const times = { fromMs, weight: unixMs - fromMs };
  if (ending === "clean")
    return {
      ...times,
      kind: "restarted",
      severity: null,
      cause: `${member} was shut down, ${startedAgain}.`,
    };
  // The run ended without a shutdown. If the member was near its memory limit at that time, that is the likely reason.
  const lastMoments = { fromMs: lastSeenUnixMs, untilMs: fromMs, isOngoing: false };
  const atMemoryLimit = eventsDuring(evidence, member, "memoryPressure", lastMoments).find(
    ({ cause }) => cause === "limit",
  );
  const cause = `${member} was killed or crashed, ${startedAgain}.`;
  if (atMemoryLimit === undefined) return { ...times, kind: "crashed", severity: "warning", cause };
  const [, remedy] = ADVICE.memory;
  return {
    ...times,
    kind: "crashed",
    severity: "problem",
    cause: `${cause} It probably ran out of memory: it had ${size(atMemoryLimit.bytes)} of its limit of ${size(atMemoryLimit.limitBytes)}.`,
    remedy,
  };
}

/**
 * Reports a member that was down until it was removed. Its own record is gone with it, but each of its peers has recorded the
 * outage and the removal. judge.ts merges their reports.
 */
function memberChanged(removal: ShownEvent, evidence: Evidence): RuleFault | null {
  const { member, peer, peerId, unixMs } = removal;
  // A member without a name has never started.
  if (removal.cause !== "removedWhileDown" || peer === peerId) return null;
  const absences = evidence.events
    .filter(
      (one) => one.kind === "peerUnreachable" && one.member === member && one.peerId === peerId,
    )
    .map((one) => ({ ...periodOf(one, evidence), isGone: one.cause === "gone" }));
  const outage = splitIntoSeries(absences, QUIET_MS).at(-1);
  if (outage === undefined) return null;
  const { fromMs, untilMs } = coveringPeriod(outage);
  // A member that ends because of its removal can close its links before a slower peer has applied that removal.
  if (untilMs < unixMs - 2 * LONG_WAIT_MS) return null;
  const how = outage.some(({ isGone }) => isGone)
    ? "nothing listened at its address"
    : "it did not answer its peers";
  const added = evidence.events.find(
    (one) => one.kind === "memberChanged" && one.cause.startsWith("added") && one.unixMs >= fromMs,
  );
  const replacement =
    added === undefined ? "" : ` The member ${added.peer} has been added since it failed.`;
  return {
    kind: "down",
    member: peer,
    severity: "warning",
    fromMs,
    cause: `${peer} was down for ${span(unixMs - fromMs)}: ${how}. It was then removed${byCaller(removal)}.${replacement}`,
    effect: "The cluster tolerated one failure less.",
    remedy: `Unless it was stopped on purpose, read its last log line to see why.${added === undefined ? " To replace it, add a member (docs/running.md)." : ""}`,
  };
}

function severityOfWaits({ worstMs, totalMs, durationMs }: ShownEvent): Fault["severity"] {
  const isFrequent = totalMs >= TOTAL_WAIT_MS_MIN && totalMs >= WAIT_SHARE_MIN * durationMs;
  return worstMs >= LONG_WAIT_MS || isFrequent ? "warning" : null;
}

/** Such as "for 1.9 s", or "12 times in 30 s, for up to 1.9 s". */
function howLong({ count, worstMs, durationMs }: ShownEvent): string {
  if (count <= 1) return `for ${span(worstMs)}`;
  return `${counted(count, "time")} in ${span(durationMs)}, for up to ${span(worstMs)}`;
}

function slowDisk(event: ShownEvent): RuleFault {
  const { member, worstMs, totalMs } = event;

  if (event.cause === "store") {
    const cause = `${member} waited for the disk of its store ${howLong(event)}.`;
    return {
      kind: "slowDisk",
      severity: worstMs >= LONG_COMMIT_MS ? "warning" : null,
      cause,
      worstMs: NO_LONG_WAIT,
    };
  }
  const cause = `${member} waited for the disk of its WAL ${howLong(event)}.`;
  return {
    kind: "slowDisk",
    severity: severityOfWaits(event),
    cause,
    worstMs,
    weight: totalMs + worstMs,
  };
}

function stall(event: ShownEvent, evidence: IndexedEvidence): RuleFault {
  const { member } = event;
  const base = { severity: severityOfWaits(event), weight: event.totalMs, worstMs: event.worstMs };
  const stalledText = `${member} stalled ${howLong(event)}`;
  switch (event.cause) {
    case "disk":
      return { ...base, kind: "slowDisk", cause: `${stalledText}, waiting for its disk.` };
    case "throttled":
      return { ...base, kind: "throttled", cause: `${stalledText}, throttled by its CPU limit.` };
    case "starved":
      // Any shared machine has a long wait now and then. It still counts if it explains an election.
      if (event.totalMs < TOTAL_WAIT_MS_MIN) base.severity = null;
      return {
        ...base,
        kind: "stalled",
        cause: `${stalledText}, because other processes were using the CPUs.`,
      };
    case "paused": {
      const cause = `${member} was paused or blocked ${howLong(event)}.`;
      // The member has sent this event to the doctor, so it is not paused now. Only repeated pauses can be ongoing.
      const isOngoing = event.count >= REPEATED_PAUSES && periodOf(event, evidence).isOngoing;
      // The member still votes between its pauses, so correlate.ts needs the time of the longest one to explain an election.
      const { totalMs, worstMs, worstUnixMs } = event;
      const longest = { fromMs: worstUnixMs - worstMs, untilMs: worstUnixMs, isOngoing: false };
      const pauses = { longest, othersMs: totalMs - worstMs };
      return { ...base, kind: "paused", isOngoing, cause, pauses };
    }
    default: {
      // The member was busy. Blame a client if one caused much of its load at that time.
      const callers = eventsDuring(evidence, member, "heavyCaller", periodOf(event, evidence));
      const caller = callers.find(({ percent }) => percent >= HEAVY_PERCENT);
      const cause = `${stalledText}, busy with its own work.`;
      if (caller !== undefined)
        return { ...base, kind: "heavyCaller", cause: `${callsText(caller)} ${cause}` };
      const remedy = "Look for very large transactions, deletions, and ranges in its log.";
      return { ...base, kind: "stalled", cause, remedy };
    }
  }
}

function cpuThrottled(event: ShownEvent, { members }: Evidence): RuleFault {
  const { member, percent, totalMs, durationMs } = event;
  const milliCpus =
    members.find(({ name }) => name === member)?.vitals?.process.cpuLimitMillis ?? 0;
  // Only the member's present limit is known, and an episode that is over may have had another one.
  const limitText = event.isOngoing && milliCpus > 0 ? ` of ${milliCpus / 1000} CPUs` : "";
  return {
    kind: "throttled",
    severity: percent >= THROTTLED_PERCENT && totalMs >= TOTAL_WAIT_MS_MIN ? "warning" : null,
    cause: `${member} was throttled by its CPU limit${limitText} for ${span(durationMs)}, in up to ${percent}% of the scheduler's periods.`,
    weight: totalMs + durationMs,
    worstMs: NO_LONG_WAIT,
  };
}

function memoryPressure(event: ShownEvent): RuleFault {
  const { member, bytes, limitBytes, totalMs, durationMs } = event;
  if (event.cause === "limit") {
    const cause = `${member} used ${size(bytes)} of its memory limit of ${size(limitBytes)}.`;
    return { kind: "memory", severity: "warning", cause };
  }
  const cause = `${member} waited for memory for ${span(totalMs)} of ${span(durationMs)}.`;
  return { kind: "memory", severity: severityOfWaits(event), cause };
}

/** A busy client is no problem by itself. So its fault has no severity, and is reported only if other calls suffer. */
function heavyCaller(event: ShownEvent): RuleFault | null {
  if (event.percent < HEAVY_PERCENT) return null;
  return {
    kind: "heavyCaller",
    severity: null,
    cause: callsText(event),
    weight: event.count,
    worstMs: NO_LONG_WAIT,
  };
}

function callsText(event: ShownEvent): string {
  const { member, method, count, bytes, durationMs, percent } = event;
  const what = `${counted(count, "call")}${method && `, such as ${method},`} with ${size(bytes)}`;
  return `${clientText(event)} made ${what} in ${span(durationMs)}. That was up to ${percent}% of the load of ${member}.`;
}

function diskSpace(event: ShownEvent, evidence: Evidence): RuleFault | null {
  const { member, bytes, limitBytes, durationMs } = event;
  const { isOngoing } = periodOf(event, evidence);
  const free = `${size(bytes)} of ${size(limitBytes)} free`;
  if (event.cause !== "full") {
    const cause = `The disk of ${member} is nearly full, with ${free}.`;
    return isOngoing ? { kind: "diskFull", severity: "warning", cause } : null;
  }
  const cause = `The disk of ${member} ${isOngoing ? "is full" : `was full for ${span(durationMs)}`}.`;
  // The weight is above 0, so that this fault is preferred to the one that the member's present state shows.
  return { kind: "diskFull", severity: "problem", cause, weight: 1 + durationMs };
}

function clockJump({ member, cause: direction, worstMs }: ShownEvent): RuleFault | null {
  if (worstMs < CLOCK_JUMP_MS) return null;
  const cause = `The clock of ${member} jumped ${direction} by ${span(worstMs)}.`;
  return { kind: "clock", severity: "warning", cause };
}

function dataReplaced({ member, cause: why }: ShownEvent): RuleFault | null {
  if (why !== "damaged") return null;
  const cause = `${member} found its data damaged, and was rebuilt from its peers.`;
  return { kind: "damaged", severity: "problem", cause };
}

/**
 * Reports an alarm that was disarmed. Each member records that, and judge.ts merges the repetitions. An alarm that is still
 * raised is found in the members' status instead.
 *
 * The event's `member` has only recorded the alarm. Its `peer` is the member that the alarm is about, and so has the fault.
 */
function alarmCleared(event: ShownEvent, { events }: Evidence): RuleFault | null {
  const { member, peer, cause: type, unixMs } = event;
  if (type !== "nospace" && type !== "corrupt") return null;
  const raised = events.findLast(
    (other) =>
      other.kind === "alarmRaised" &&
      other.member === member &&
      other.peer === peer &&
      other.cause === type &&
      other.unixMs <= unixMs,
  );
  const fromMs = raised?.unixMs ?? unixMs;
  const lasted = raised === undefined ? "" : ` for ${span(unixMs - fromMs)}`;
  // The negative weight lets any other fault of the same kind describe the finding.
  const fault = { fromMs, member: peer || null, severity: "problem", weight: -1 } as const;
  const cause = `The alarm ${type.toUpperCase()} was raised${lasted}, and has been disarmed.`;
  return { ...fault, kind: type === "nospace" ? "quota" : "differs", cause };
}

/** Reports connections beyond the member's limit. Failed handshakes are a matter for `client-rules.ts`. */
function rejectedConnections({
  member,
  cause: why,
  count,
  durationMs,
}: ShownEvent): RuleFault | null {
  if (why !== "limit") return null;
  const cause = `${member} rejected ${counted(count, "connection")} in ${span(durationMs)}: too many were open.`;
  return { kind: "rejectedConnections", severity: "warning", cause, weight: count };
}
