/**
 * Gives each event that a member has recorded its sentence and its severity. Kinds and causes from a newer release are shown by
 * their names. One event may cover an episode that lasts `durationMs`, with the `count` of its occurrences, their `totalMs`, and
 * the longest as `worstMs`. src/api/event-kinds.ts lists the fields of each kind.
 */
import { API_ERRORS, isServerError } from "../api/api-errors.ts";
import { GAVE_UP, TURNED_AWAY } from "../api/client-failures.ts";
import type { EventCauses, EventKind } from "../api/event-kinds.ts";
import { isClusterFault } from "../api/lease-ends.ts";
import { size } from "../base/columns.ts";
import { span } from "../base/time-text.ts";
import type { EventSeverity, ShownEvent } from "./events-report.ts";

type EventFacts = Omit<ShownEvent, "severity" | "text">;

interface Description {
  readonly text: (event: EventFacts) => string;
  /** `electionMs` is the member's election timeout: a longer delay can cost the cluster its leader. */
  readonly severity: (event: EventFacts, electionMs: number) => EventSeverity;
}

/** What a call does in each phase of node/base/stats/request-trace.ts. */
const PHASES: Readonly<Record<string, string>> = {
  queue: "waiting in the member's queue",
  log: "waiting for the member's disk",
  replicate: "waiting for a majority of the members",
  readIndex: "waiting for the leader's confirmation",
  apply: "applying writes to the store",
  read: "reading from the store",
  respond: "building the response",
  handle: "doing the requested work",
};

const QUEUES: Readonly<Record<EventCauses["clientsWait"], string>> = {
  mainThread: "their turns at the main thread",
  log: "their turns to write",
  disk: "their turns to read from disk",
  memory: "memory for large responses",
  logins: "their turns to log in",
  handshakes: "their TLS handshakes",
};

/**
 * A write to the store must take this many times as long as a write to the WAL to be as severe, because no call waits for a
 * single commit of the store.
 */
const STORE_DELAY_TOLERANCE = 10;

const info = (): EventSeverity => "info";
const warning = (): EventSeverity => "warning";

function severityOfDelay(ms: number, electionMs: number): EventSeverity {
  if (ms >= electionMs) return "problem";
  return ms >= electionMs / 2 ? "warning" : "info";
}

const DESCRIPTIONS: { readonly [Kind in EventKind]: Description } = {
  start: {
    text: (event) => {
      const { version, lastSeenUnixMs, unixMs } = event;
      const downtime =
        lastSeenUnixMs === 0 ? "" : `, and was down for at most ${span(unixMs - lastSeenUnixMs)}`;
      const how = textByCause<"start">(event, {
        first: "for the first time",
        clean: "after a shutdown",
        unclean: `after a crash, a kill, or a power cut${downtime}`,
      });
      return `Started Quorate ${version} ${how}`;
    },
    severity: ({ cause }) => (cause === "unclean" ? "warning" : "info"),
  },
  stop: { text: () => "Shut down", severity: info },
  election: {
    text: (event) => {
      const { cause, peer, term, totalMs } = event;
      // A member that has learned of the election afterward does not know how long it took.
      const isDurationKnown = cause !== "deposed" && cause !== "unknown";
      const after = isDurationKnown ? ` after ${span(totalMs)} without a leader` : "";
      return `${peer} was elected in term ${term}${after}: ${leaderLossText(event)}`;
    },
    severity: ({ cause }) =>
      ["transfer", "start", "unknown"].includes(cause) ? "info" : "warning",
  },
  noLeader: {
    text: (event) => `No leader${lasted(event)}: ${leaderLossText(event)}`,
    // The first member of a cluster waits for the others.
    severity: ({ cause, isOngoing }) => (cause === "start" && !isOngoing ? "info" : "problem"),
  },
  leaderFound: {
    text: ({ cause, peer, term, totalMs }) =>
      `Follows ${peer} in term ${term}${cause === "contact" ? ` again, after ${span(totalMs)} without a leader` : ""}`,
    severity: ({ cause }) => (cause === "contact" ? "warning" : "info"),
  },
  slowDisk: {
    text: (event) => {
      const { count, worstMs } = event;
      const target = textByCause<"slowDisk">(event, { wal: "the WAL", store: "the store" });
      if (count === 0) return `A write to ${target} had not ended after ${span(worstMs)}`;
      if (count === 1) return `A write to ${target} took ${span(worstMs)}`;
      return `${count} slow writes to ${target}${within(event)}, the longest ${span(worstMs)}`;
    },
    severity: ({ cause, worstMs }, electionMs) =>
      severityOfDelay(cause === "wal" ? worstMs : worstMs / STORE_DELAY_TOLERANCE, electionMs),
  },
  stall: {
    text: (event) => {
      const { count, worstMs } = event;
      const often = count > 1 ? `${count} times${within(event)}, for up to` : "for";
      const why = textByCause<"stall">(event, {
        busy: "it was busy",
        disk: "it waited for the disk",
        throttled: "the CPU limit throttled it",
        starved: "other processes were using the CPUs",
        paused: "the process was paused or blocked",
      });
      return `The event loop stalled ${often} ${span(worstMs)}: ${why}`;
    },
    severity: ({ worstMs }, electionMs) => severityOfDelay(worstMs, electionMs),
  },
  cpuThrottled: {
    text: (event) =>
      `The CPU limit throttled the process for ${span(event.totalMs)}${within(event)}, in up to ${event.percent}% of the periods`,
    severity: ({ totalMs, durationMs }) => (totalMs >= durationMs / 4 ? "warning" : "info"),
  },
  memoryPressure: {
    text: (event) =>
      textByCause<"memoryPressure">(event, {
        limit: `Used up to ${size(event.bytes)} of the memory limit of ${size(event.limitBytes)}`,
        reclaim: `Waited ${span(event.totalMs)} for memory${within(event)}`,
      }),
    severity: warning,
  },
  slowPeer: {
    text: (event) =>
      `Round trips to ${event.peer} took ${span(event.totalMs / Math.max(1, event.count))} on average${within(event)}, the longest ${span(event.worstMs)}`,
    severity: ({ totalMs, count }, electionMs) =>
      totalMs / count >= electionMs / 10 ? "warning" : "info",
  },
  peerUnreachable: {
    text: (event) => {
      const { peer, reason } = event;
      const why = textByCause<"peerUnreachable">(event, {
        gone: "nothing listens at its address",
        silent: reason ? `its certificate is rejected (${reason})` : "it does not answer",
        rejecting: `it rejects this member${reason && ` (it says of this member: ${reason})`}`,
        dnsFailing: "DNS does not answer for its name",
        unknownName: "DNS does not know its name",
      });
      return `No link to ${peer}${lasted(event)}: ${why}`;
    },
    severity: warning,
  },
  failedCalls: {
    text: (event) => {
      const { count } = event;
      const [first, error] = [callText(event), failureText(event)];
      if (count === 1) return `${first.replace(/^a /, "A ")} failed with ${error}`;
      return `${count} calls failed with ${error}${within(event)}. The first was ${first}`;
    },
    severity: ({ cause }) => (isServerError(cause) ? "warning" : "info"),
  },
  failingClient: {
    text: (event) =>
      `${event.count} calls in a row failed with ${failureText(event)}${within(event)}, such as ${callText(event)}`,
    severity: warning,
  },
  slowCalls: {
    text: (event) => {
      const { count, cause, worstMs } = event;
      const took = `${span(worstMs)}, mostly ${phaseText(cause)}`;
      if (count === 1) return `${callText(event)} took ${took}`;
      return `${count} slow calls${within(event)} took up to ${took}. The first was ${callText(event)}`;
    },
    severity: ({ worstMs }, electionMs) => (worstMs >= electionMs ? "warning" : "info"),
  },
  rejectedConnections: {
    text: (event) => {
      const { count, address, reason } = event;
      const noun = count === 1 ? "connection" : "connections";
      const from = address && ` from ${address}`;
      const why = textByCause<"rejectedConnections">(event, {
        limit: "too many were open",
        clientTls: "TLS failed on the port for clients",
        peerTls: "TLS failed on the port for peers",
      });
      return `Rejected ${count} ${noun}${from}${within(event)}: ${why}${reason && `: ${reason}`}`;
    },
    severity: ({ cause, reason }) => (cause === "clientTls" && reason === "" ? "info" : "warning"),
  },
  heavyCaller: {
    text: (event) => {
      const { count, bytes, method, percent } = event;
      const who = event.address === "" ? "One caller" : callerText(event);
      const calls = `${count} calls${method === "" ? "" : ` such as ${method}`}`;
      return `${who} made ${calls} with ${size(bytes)}${within(event)}, up to ${percent}% of the load`;
    },
    severity: info,
  },
  clientsWait: {
    text: (event) => {
      const who = event.address === "" ? "one caller" : callerText(event);
      const method = event.method && `, with ${event.method}`;
      return `Clients waited for ${queueText(event.cause)}${lasted(event)}, and ${who} took most${method}`;
    },
    severity: info,
  },
  memberChanged: {
    text: (event) => {
      const how = textByCause<"memberChanged">(event, {
        added: "was added",
        addedAsLearner: "was added as a learner",
        promoted: "was promoted",
        removed: "was removed",
        removedWhileDown: "was removed",
        updated: "was given other peer URLs",
      });
      return `The member ${event.peer} ${how}${byCaller(event)}`;
    },
    severity: info,
  },
  compacted: {
    text: (event) => {
      const before = event.revision === 0 ? "" : ` before revision ${event.revision}`;
      const steps = event.count > 1 ? `, in ${event.count} steps${within(event)}` : "";
      return `The history${before} was compacted${byCaller(event) || " by a client"}${steps}`;
    },
    severity: info,
  },
  expiringCertificate: {
    text: (event) =>
      `A client${event.address && ` (${callerText(event)})`} connected with a certificate that had ${span(event.totalMs)} left`,
    severity: warning,
  },
  alarmRaised: {
    text: (event) => `${alarmText(event)} was raised`,
    severity: ({ cause }) => (cause === "freeze" ? "info" : "problem"),
  },
  alarmCleared: { text: (event) => `${alarmText(event)} was cleared`, severity: info },
  diskSpace: {
    text: (event) =>
      `The disk was ${event.cause === "full" ? "full" : "nearly full"}${lasted(event)}, with as little as ${size(event.bytes)} free of ${size(event.limitBytes)}`,
    severity: ({ cause }) => (cause === "full" ? "problem" : "warning"),
  },
  clockJump: {
    text: ({ cause, worstMs }) => `The clock jumped ${cause} by ${span(worstMs)}`,
    severity: warning,
  },
  dataReplaced: {
    text: ({ cause }) => `Replaced its data with a peer's snapshot, because it was ${cause}`,
    severity: ({ cause }) => (cause === "behind" ? "info" : "warning"),
  },
  damageFound: { text: ownLastingStateText, severity: () => "problem" },
  invalidTlsFiles: { text: ownLastingStateText, severity: warning },
  backlog: { text: ownLastingStateText, severity: warning },
  stuckClient: { text: ownLastingStateText, severity: warning },
  following: {
    text: ownLastingStateText,
    severity: ({ cause }) => (cause === "behind" ? "warning" : "problem"),
  },
  secondWriter: {
    text: ownLastingStateText,
    severity: ({ cause }) => (cause === "writes" ? "problem" : "warning"),
  },
  leaseEnded: {
    text: (event) => {
      const from = event.address === "" ? "" : ` of ${callerText(event)}`;
      return `${event.leaseId === "" ? "A lease" : `Lease ${event.leaseId}`}${from} ended: ${event.cause}`;
    },
    severity: ({ cause }) => (isClusterFault(cause) ? "problem" : "info"),
  },
};

export function eventText(event: EventFacts): string {
  const { kind, cause, count } = event;
  const name = cause === "" ? kind : `${kind} (${cause})`;
  if (event.isSummary)
    return `${count} more events of the kind ${name}${within(event)} were too many to record one by one.`;
  return `${descriptionOf(kind)?.text(event) ?? name}.`;
}

export function severityOf(event: EventFacts, electionMs: number): EventSeverity {
  return descriptionOf(event.kind)?.severity(event, electionMs) ?? "info";
}

/** Returns the words that complete "… took 2 s, mostly". */
export function phaseText(phase: string): string {
  return (Object.hasOwn(PHASES, phase) ? PHASES[phase] : undefined) ?? `in the phase ${phase}`;
}

/** Returns the words that complete "Clients waited for". */
export function queueText(queue: string): string {
  return new Map(Object.entries(QUEUES)).get(queue) ?? `their turns (${queue})`;
}

/** Returns the words that complete "… failed with". */
export function failureText({ cause, reason }: EventFacts): string {
  return cause === TURNED_AWAY ? `an early rejection (${reason})` : errorText(cause);
}

/** Returns the text of an error, in quotes and as clients see it. */
export function errorText(cause: string): string {
  if (cause === GAVE_UP) return "a timeout, while another client held the lock or led the election";
  const known = Object.entries(API_ERRORS).find(([name]) => name === cause)?.[1].text;
  return `"${known?.replace("etcdserver: ", "") ?? cause}"`;
}

/**
 * Returns the text for an event that is a lasting ("standing") state, such as a backlog. `subject` names the member, or the
 * cluster if the state is the cluster's.
 */
export function lastingStateText(subject: string, event: EventFacts, isOngoing: boolean): string {
  const time = `${isOngoing ? "has lasted" : "lasted"} ${span(event.durationMs)}`;
  return `${subject} ${stateText(event, isOngoing)}. That ${time}`;
}

/**
 * Whether the event is about the whole cluster, namely its relation to another cluster. Only the leader records such an event,
 * but that does not mean that the leader is at fault.
 */
export function isOfCluster({ kind }: EventFacts): boolean {
  return kind === "following" || kind === "secondWriter";
}

function stateText(event: EventFacts, isOngoing: boolean): string {
  const [is, has, cannot] = isOngoing ? ["is", "has", "cannot"] : ["was", "had", "could not"];
  const count = event.count.toLocaleString("en-US");
  const budget = (what: string): string =>
    `${has} up to ${size(event.bytes)} of ${what}, and a budget of ${size(event.limitBytes)} for them`;
  const unsure = `${cannot} check whether the cluster at --follow-endpoints also accepts writes`;
  switch (event.kind) {
    case "damageFound":
      return `${has} damaged data, and ${is} still serving because it ${cannot} be rebuilt`;
    case "invalidTlsFiles":
      return `${cannot} load its changed TLS files for ${event.cause}s`;
    case "backlog":
      return textByCause<"backlog">(event, {
        proposals: budget("writes in progress"),
        storeBuffer: budget("writes waiting for its store"),
        responses: budget("responses in progress"),
        unapplied: `${has} up to ${count} committed entries left to apply`,
        unstored: `${has} up to ${count} entries left to save in its store`,
        watcher: `${has} a watcher that ${is} up to ${count} revisions behind and not catching up`,
      });
    case "stuckClient": {
      const client = `${has} a client${event.address && ` (${callerText(event)})`}`;
      return textByCause<"stuckClient">(event, {
        streams: `${client} whose connection ${is} at its limit of ${count} open calls, so further calls wait`,
        futureRevision: `${client} whose watch begins ${count} revisions in the future and misses the changes before, as after a restore`,
      });
    }
    case "following":
      return textByCause<"following">(event, {
        unreadable: `${is} copying nothing, because it ${cannot} read the cluster that it follows`,
        outrun: `${is} copying nothing, because the cluster that it follows no longer has the next changes`,
        replaced: `${is} following a cluster from which another one has taken over`,
        behind: `${is} far behind the cluster that it follows`,
        differs: `${has} different data than the cluster that it follows`,
        diverged: `${has} stopped following the other cluster, because their data has diverged`,
      });
    case "secondWriter":
      return textByCause<"secondWriter">(event, {
        writes: `${is} accepting writes, and so ${is} another cluster with the same history`,
        refused: `${unsure}, because that cluster rejects the question`,
        unreachable: `${unsure}, because that cluster does not answer`,
      });
    default:
      return event.kind;
  }
}

function ownLastingStateText(event: EventFacts): string {
  return lastingStateText(
    isOfCluster(event) ? "This cluster" : "This member",
    event,
    event.isOngoing,
  );
}

function descriptionOf(kind: string): Description | undefined {
  return Object.hasOwn(DESCRIPTIONS, kind) ? DESCRIPTIONS[kind as EventKind] : undefined;
}

/** Returns the text for the cause of the event, or the name of the cause if it is unknown. */
function textByCause<Kind extends EventKind>(
  { cause }: EventFacts,
  texts: Readonly<Record<EventCauses[Kind], string>>,
): string {
  return Object.hasOwn(texts, cause) ? texts[cause as EventCauses[Kind]] : cause;
}

function leaderLossText(event: EventFacts): string {
  const former = event.formerLeader;
  return textByCause<"election">(event, {
    transfer: `${former} transferred the leadership`,
    leaderGone: `the process of ${former} was gone`,
    leaderSilent: `${former} was silent`,
    quorumLost: `${former} lost contact with the majority, and stepped down`,
    deposed: `the other members had stopped hearing from ${former}`,
    impaired: `${former} was much slower than its peers, and transferred the leadership`,
    start: "this member had just started",
    unknown: `this member did not see why ${former} was replaced`,
  });
}

function alarmText({ cause, peer }: EventFacts): string {
  if (cause === "freeze") return "The freeze for a switch to another cluster";
  return `The alarm ${cause.toUpperCase()}${peer === "" ? "" : ` of ${peer}`}`;
}

export function callText(event: EventFacts): string {
  const method = event.method || "a request";
  return event.address === "" ? method : `${method} from ${callerText(event)}`;
}

function callerText({ address, user }: EventFacts): string {
  return user === "" ? address : `${user} at ${address}`;
}

/** Returns words such as " by root at 10.0.0.1". They are empty if the caller is unknown, or may not be shown. */
export function byCaller(event: EventFacts): string {
  const caller = event.address === "" ? event.user : callerText(event);
  return caller && ` by ${caller}`;
}

function lasted({ durationMs, isOngoing }: EventFacts): string {
  return durationMs === 0 ? "" : ` for ${span(durationMs)}${isOngoing ? " so far" : ""}`;
}

function within({ durationMs }: EventFacts): string {
  return durationMs < 1000 ? "" : ` in ${span(durationMs)}`;
}
