/**
 * The rules of the command `doctor` that judge the members' present state, rather than their past events. Each rule returns the
 * faults that it finds in the evidence, which has these parts for each member:
 *
 * - `status` is the member's answer to a request for its status, or null if it does not answer. `silence` then says why.
 * - `vitals` are the figures that a Quorate member reports about itself. They are null for etcd.
 * - `readings` are the figures that can be taken from the vitals or, without them, from the metrics.
 *
 * `ongoingPeriod(evidence, forMs)` returns the period of a fault that has lasted `forMs` and still goes on. If several equally
 * severe faults are merged into one finding, the fault with the highest `weight` describes it; the default weight is 0. The
 * report lists a fault with `isSymptom` after its likely causes. "The alert" is the Prometheus alert for the same condition.
 */
import { CERTIFICATE_WARNING_MS } from "../../api/certificate-expiry.ts";
import { SPLIT_REMEDY } from "../../api/split-remedy.ts";
import { compareHashes } from "../../base/witnesses.ts";
import { MEMBER_STATES, type MemberState } from "../../api/member-states.ts";
import { span } from "../../base/time-text.ts";
import { NEVER_STARTED, OTHER_ANSWERS, OTHER_CLUSTER } from "../members.ts";
import { CLOSES_AT_ONCE } from "./closing.ts";
import { WRITE_PROBLEM_MS, WRITE_WARNING_MS } from "./disk-limits.ts";
import { TWO_CLUSTERS_EFFECT } from "./endpoint-rules.ts";
import type { Evidence, Link, MemberEvidence } from "./evidence.ts";
import {
  type Fault,
  lostVoterEffect,
  ongoingPeriod,
  periodOf,
  quorumOf,
  periodOfAlarm,
} from "./fault.ts";
import { LINK_CAUSES } from "./link-rules.ts";
import { clientText, counted, list } from "./words.ts";

/** Two clocks agree if they differ by at most this much, plus the errors of their measurements. */
const CLOCK_TOLERANCE_MS = 1_000;
/** Certificates that last only a day are common, so expiry is a problem only in the last hour. */
const CERTIFICATE_PROBLEM_MS = 3_600_000;
/**
 * A member is behind if another one has applied this many more entries. The members answer at slightly different times, and this
 * is more than a busy cluster commits in between.
 */
const BEHIND_ENTRIES = 20_000;
/**
 * A member is also behind if it has not acknowledged this many entries. This can be lower than `BEHIND_ENTRIES`, because the
 * leader counts these entries at one moment. The alert has the same threshold.
 */
const UNACKNOWLEDGED_ENTRIES = 5_000;
/** The fewest WAL writes whose median is judged. A start makes a few writes, which may be slow on any disk. */
export const WRITES_MIN = 12;
/** The share of the limits on connections and open files at which a member is crowded. The alert has the same threshold. */
const CROWDED_SHARE = 0.8;
/** A client may keep a lease for a lock that it does not hold now, but few clusters have this many clients. */
const EMPTY_LEASES = 10_000;
const HANGING_WRITE_MS = 5_000;
/** etcd counts leader changes without recording their times. A rollout does not explain this many in a day. */
const LEADER_CHANGES_PER_DAY = 4;

/** For members that reject each other while there is no leader. Any of their directories may have the only copy of the data. */
const FORM_ONE_CLUSTER =
  "Keep the data directories. New members need the same --initial-cluster and --initial-cluster-token, and restored ones also the same snapshot file, --min-revision, and --bump-revision: create them again that way, in new directories. If this member was added with `member add`, start it in a new directory with --initial-cluster-state=existing.";

type MemberRule = (member: MemberEvidence, evidence: Evidence) => Fault[];

export function stateFaults(evidence: Evidence): Fault[] {
  const rules: readonly MemberRule[] = [
    silentMemberFaults,
    advertisedUrlFaults,
    diskFaults,
    certificateFaults,
    stuckFaults,
    lagFaults,
    sidelinedFaults,
    crowdingFaults,
    leakedWatcherFaults,
  ];
  return [
    ...quorumFaults(evidence),
    ...evidence.members.flatMap((member) => rules.flatMap((rule) => rule(member, evidence))),
    ...clientCertificateFaults(evidence),
    ...leakedLeaseFaults(evidence),
    ...alarmFaults(evidence),
    ...hashFaults(evidence),
    ...clockFaults(evidence),
    ...leaderChangeFaults(evidence),
  ];
}

/** Explains why a member does not answer. If a peer is still connected to it, it runs. Otherwise it counts as down. */
function silentMemberFaults(member: MemberEvidence, evidence: Evidence): Fault[] {
  const { name, silence } = member;
  if (silence === null) return [];
  const linksFromPeers = evidence.members.flatMap(
    ({ readings }) => readings?.links.filter(({ peer }) => peer === name) ?? [],
  );
  if (linksFromPeers.some(({ isConnected }) => isConnected)) {
    if (silence === CLOSES_AT_ONCE) {
      const cause = `${name} runs, but closes new connections of clients at once. It probably has too many.`;
      return [
        {
          ...ongoingPeriod(evidence),
          kind: "connections",
          member: name,
          severity: "problem",
          cause,
        },
      ];
    }
    const cause = `${name} does not answer this command, although its peers are connected to it: ${silence}.`;
    return [
      { ...ongoingPeriod(evidence), kind: "unreachable", member: name, severity: "warning", cause },
    ];
  }
  return downMemberFaults(member, silence, linksFromPeers, evidence);
}

/** Explains why a member answers neither `doctor` nor its peers. The most specific causes are tried first. */
function downMemberFaults(
  { name, isLearner }: MemberEvidence,
  silence: string,
  linksFromPeers: readonly Link[],
  evidence: Evidence,
): Fault[] {
  // No peer is connected to the member, so each link's time in its present state is a time without a connection.
  const disconnectedMs = linksFromPeers.flatMap(({ stateMs }) => stateMs ?? []);
  const forMs = disconnectedMs.length === 0 ? null : Math.max(...disconnectedMs);
  const peerEvent = evidence.events.findLast(
    ({ kind, peer, isOngoing }) => kind === "peerUnreachable" && peer === name && isOngoing,
  );
  const forHowLong = forMs === null ? "" : ` for ${span(forMs)}`;
  const fault = { ...ongoingPeriod(evidence, forMs), kind: "down", member: name } as const;
  const impact = isLearner
    ? ({ severity: "warning", effect: "It is a learner, so the quorum does not need it." } as const)
    : ({ severity: "problem", effect: lostVoterEffect(evidence) } as const);
  if (silence === NEVER_STARTED && peerEvent?.cause === "rejecting") {
    const cause = `${name} runs, but has not joined: it rejects ${peerEvent.member}${peerEvent.reason && ` (${peerEvent.reason})`}.`;
    const remedy = evidence.members.some(({ status }) => status?.hasLeader)
      ? "Stop it, and delete its data directory. Then start it with the settings that `member add` printed, including --initial-cluster-state=existing."
      : FORM_ONE_CLUSTER;
    return [{ ...fault, ...impact, cause, remedy }];
  }
  if (silence === NEVER_STARTED) {
    const cause = `${name} was added, but has never started.`;
    const remedy = "Start it with the settings that `member add` printed, or remove it.";
    return [{ ...fault, ...impact, cause, remedy }];
  }
  if (silence.startsWith(OTHER_CLUSTER)) {
    const cause = `${name} is missing: ${silence}. It was probably started with --force-new-cluster, or with an empty or wrong data directory.`;
    const remedy = `Stop that process now, and save its data directory, which may have the only copy of some writes. Then start ${name} with its old data, or replace the member (docs/recovery.md).`;
    return [{ ...fault, severity: "problem", cause, effect: TWO_CLUSTERS_EFFECT, remedy }];
  }
  if (silence.startsWith(OTHER_ANSWERS)) {
    const cause = `${name} is missing: ${silence}.`;
    const remedy = `Check the --data-dir and the --advertise-client-urls of that process. If the disk of ${name} is lost, replace the member (docs/recovery.md).`;
    return [{ ...fault, ...impact, cause, remedy }];
  }
  if (peerEvent?.cause === "gone" || silence.includes("ECONNREFUSED"))
    return [
      {
        ...fault,
        ...impact,
        cause: `${name} has been down${forHowLong || " for some time"}: nothing listens at its address.`,
      },
    ];
  if (peerEvent?.cause === "dnsFailing") {
    const { what, remedy } = LINK_CAUSES.dnsFailing;
    return [
      { ...fault, ...impact, cause: `${name} could not be reached${forHowLong}: ${what}.`, remedy },
    ];
  }
  const peersNote =
    linksFromPeers.length === 0 ? "" : ` It has not answered its peers${forHowLong} either.`;
  const cause = `${name} does not answer this command: ${silence}.${peersNote} Its process is paused or hangs, or its machine is off or cut off.`;
  const remedy = "Check its machine and its network, and restart it if it hangs.";
  return [{ ...fault, ...impact, cause, remedy }];
}

function advertisedUrlFaults(
  { name, refusingUrls = [] }: MemberEvidence,
  evidence: Evidence,
): Fault[] {
  if (refusingUrls.length === 0) return [];
  const cause = `${name} advertises ${list(refusingUrls)} to clients, but nothing listens there, as seen from this machine.`;
  const effect = "Clients that take their endpoints from the member list cannot reach it.";
  const remedy = "Correct its --advertise-client-urls, unless its clients run elsewhere.";
  return [
    {
      ...ongoingPeriod(evidence),
      kind: "unreachable",
      member: name,
      severity: "warning",
      cause,
      effect,
      remedy,
    },
  ];
}

function quorumFaults(evidence: Evidence): Fault[] {
  const { members } = evidence;
  const answering = members.filter(({ status }) => status !== null);
  if (answering.length === 0 || answering.some(({ status }) => status?.hasLeader)) return [];
  const { voters, needed } = quorumOf(evidence);
  const missing = voters.filter((name) => answering.every((member) => member.name !== name));
  const leaderlessMs = answering.flatMap(({ vitals }) => vitals?.leaderlessMs ?? []);
  const forMs = leaderlessMs.length === 0 ? null : Math.max(...leaderlessMs);
  const forHowLong = forMs === null ? "" : ` for ${span(forMs)}`;
  const fault = { ...ongoingPeriod(evidence, forMs), kind: "noQuorum", member: null } as const;
  if (voters.length - missing.length >= needed) {
    const cause = `The cluster has had no leader${forHowLong}, although enough voters are running.`;
    const remedy = "Repair what keeps them from voting, such as their network, and delete no data.";
    return [{ ...fault, severity: "problem", cause, remedy, isSymptom: true }];
  }
  const why = `it needs ${needed} of ${counted(voters.length, "voter")}, and ${list(missing)} cannot be reached`;
  return [
    { ...fault, severity: "problem", cause: `The cluster has had no leader${forHowLong}: ${why}.` },
  ];
}

function diskFaults({ name, vitals, readings }: MemberEvidence, evidence: Evidence): Fault[] {
  const faults: Fault[] = [];
  const present = { ...ongoingPeriod(evidence), member: name };
  if (readings?.isDiskFull === true) {
    const cause = `The disk of ${name} is full.`;
    faults.push({ ...present, kind: "diskFull", severity: "problem", cause });
  }
  const hangingMs = vitals?.disk.hangingMs ?? 0;
  if (hangingMs >= HANGING_WRITE_MS) {
    const cause = `A write to the disk of ${name} has hung for ${span(hangingMs)}.`;
    // The highest weight makes the finding describe this write, rather than any other slow write.
    const fault = {
      ...ongoingPeriod(evidence, hangingMs),
      member: name,
      weight: Number.MAX_VALUE,
      cause,
    };
    faults.push({ ...fault, kind: "slowDisk", severity: "problem" });
  }
  const percentile99Ms = readings?.totals?.walWriteMs ?? 0;
  const { ms: medianMs = 0, samples = 0 } = readings?.usualWrite ?? {};
  if (samples >= WRITES_MIN && medianMs > WRITE_WARNING_MS) {
    // Metrics give only a lower bound of the median.
    const takes = vitals === null ? `over ${span(medianMs)}` : span(medianMs);
    const cause = `A write to the disk of ${name} usually takes ${takes}. It should take at most ${WRITE_WARNING_MS} ms.`;
    const severity = medianMs > WRITE_PROBLEM_MS ? "problem" : "warning";
    faults.push({ ...present, kind: "slowDisk", severity, cause });
  } else if (percentile99Ms >= WRITE_PROBLEM_MS) {
    const cause = `Since ${name} started, more than 1% of the writes to its WAL have taken over ${span(percentile99Ms)}.`;
    faults.push({ ...present, kind: "slowDisk", severity: "warning", cause });
  }
  return faults;
}

function certificateFaults({ name, readings }: MemberEvidence, evidence: Evidence): Fault[] {
  const nowMs = evidence.unixMs + referenceClock(evidence).aheadMs;
  const expiring = (readings?.certificates ?? []).filter(
    ({ notAfterUnixMs }) => notAfterUnixMs - nowMs < CERTIFICATE_WARNING_MS,
  );
  if (expiring.length === 0) return [];
  const leftMs = Math.min(...expiring.map(({ notAfterUnixMs }) => notAfterUnixMs)) - nowMs;
  const sentences = expiring.map(
    ({ use, notAfterUnixMs }) =>
      `The certificate in --${use} of ${name} ${expiryText(notAfterUnixMs - nowMs)}.`,
  );
  const severity = leftMs < CERTIFICATE_PROBLEM_MS ? "problem" : "warning";
  return [
    {
      ...ongoingPeriod(evidence),
      kind: "certificate",
      member: name,
      severity,
      cause: sentences.join(" "),
    },
  ];
}

/** Warns of the certificate of `doctor` itself, and of those with which other clients have connected. */
function clientCertificateFaults(evidence: Evidence): Fault[] {
  const { ownCertificate: own, events, unixMs } = evidence;
  const common = {
    kind: "certificate",
    member: null,
    severity: "warning",
    remedy: "Give the client a new certificate (docs/tls.md).",
  } as const;
  const others = events
    .filter(({ kind, isSummary }) => kind === "expiringCertificate" && !isSummary)
    .map((event) => ({
      ...common,
      ...periodOf(event, evidence),
      subject: `client ${event.user}`,
      cause: `${clientText(event)} connected with a certificate that ${expiryText(event.unixMs + event.totalMs - unixMs)}.`,
    }));
  const leftMs = (own?.notAfterUnixMs ?? Infinity) - unixMs - referenceClock(evidence).aheadMs;
  if (own == null || leftMs >= CERTIFICATE_WARNING_MS) return others;
  const cause = `The certificate of this command${own.user && ` (user ${own.user})`} ${expiryText(leftMs)}.`;
  return [
    { ...common, ...ongoingPeriod(evidence), subject: `client ${own.user}`, cause, weight: 1 },
    ...others,
  ];
}

function expiryText(leftMs: number): string {
  return leftMs > 0 ? `expires in ${span(leftMs)}` : `expired ${span(-leftMs)} ago`;
}

function stuckFaults({ name, vitals }: MemberEvidence, evidence: Evidence): Fault[] {
  if (vitals === null || vitals.stuck === "") return [];
  const cause = `${name} is stuck: ${vitals.stuck}.`;
  return [{ ...ongoingPeriod(evidence), kind: "stuck", member: name, severity: "problem", cause }];
}

function lagFaults(
  { name, status, vitals: ownVitals }: MemberEvidence,
  evidence: Evidence,
): Fault[] {
  // A sidelined member (see `sidelinedFaults`) may have another history, so the others are not compared with it.
  const comparable = evidence.members.filter((member) => member.status?.sidelined === undefined);
  const newestApplied = Math.max(...comparable.map((member) => member.status?.appliedIndex ?? 0));
  // A member without a leader is expected to be behind, so that is not a fault of its own.
  if (status?.hasLeader !== true) return [];
  const asSeenByPeers = comparable.flatMap(
    ({ vitals }) => vitals?.peers.filter((peer) => peer.name === name) ?? [],
  );
  const unacknowledged = Math.max(0, ...asSeenByPeers.map(({ lagEntries }) => lagEntries));
  const unapplied = newestApplied - status.appliedIndex;
  const isFar = unapplied >= BEHIND_ENTRIES || unacknowledged >= UNACKNOWLEDGED_ENTRIES;
  const entries = Math.max(unapplied, unacknowledged).toLocaleString("en-US");
  const fault = { ...ongoingPeriod(evidence), kind: "behind", member: name } as const;
  if ([ownVitals, ...asSeenByPeers].some((each) => each?.isFallingBehind === true)) {
    const cause = `${name} is ${entries} entries behind the others, and cannot catch up, because the cluster writes faster than ${name} can follow.`;
    const remedy = "Give it a faster disk, more CPU, or a better network, or write less.";
    return [{ ...fault, severity: "problem", cause, remedy }];
  }
  if (!isFar && ownVitals?.state !== ("behind" satisfies MemberState)) return [];
  const cause = isFar
    ? `${name} is ${entries} entries behind the others.`
    : `${name} ${MEMBER_STATES.behind.means}.`;
  return [{ ...fault, severity: "warning", cause }];
}

/** Reports a member that runs but serves no data, because its disk has lost data or differs from that of the majority. */
function sidelinedFaults({ name, status }: MemberEvidence, evidence: Evidence): Fault[] {
  if (status?.sidelined === undefined) return [];
  const effect = `It serves no data. ${lostVoterEffect(evidence)}`;
  const fault = {
    ...ongoingPeriod(evidence),
    member: name,
    severity: "problem",
    effect,
    // Outweighs the alarm in `alarmFaults`, and a mere lag or a different hash of the same member.
    weight: 2,
  } as const;
  if (status.sidelined === "suspended") {
    const cause = `The vote of ${name} is suspended, because its disk is empty or an older copy.`;
    const remedy =
      "Check that it has the right disk. It catches up by itself once every voter is running (docs/recovery.md).";
    // Being behind is usually a symptom, but here it is the cause.
    return [{ ...fault, kind: "behind", cause, remedy, isSymptom: false }];
  }
  if (status.sidelined === "outvoted") {
    // The alarm matters more, because it stops all writes.
    if (evidence.alarms.some(({ type, member }) => type === "corrupt" && member === name))
      return [];
    const cause = `${name} is outvoted: its data differs from that of the majority.`;
    const remedy =
      "Restart it with --corruption-repair, which sets its data aside and rebuilds it, or replace the member (docs/recovery.md).";
    return [
      { ...fault, kind: "differs", cause, remedy, effect: "It serves no data, but still votes." },
    ];
  }
  const cause = `${name} is kept out, because it has another history than the majority.`;
  const remedy =
    "Save its disk, which may have the only copy of acknowledged writes. Then replace the member (docs/recovery.md).";
  return [{ ...fault, kind: "differs", cause, remedy }];
}

/** Reports a member that is close to its limit on client connections or open files. */
function crowdingFaults({ name, vitals }: MemberEvidence, evidence: Evidence): Fault[] {
  if (!vitals?.limits) return [];
  const { openFiles, openFilesMax, connectionsMax } = vitals.limits;
  const sentences = (
    [
      [vitals.traffic.connections, connectionsMax, "client connection"],
      [openFiles, openFilesMax, "open file"],
    ] as const
  )
    .filter(([count, limit]) => limit > 0 && count > limit * CROWDED_SHARE)
    .map(([count, limit, noun]) => {
      return `${name} has ${counted(count, noun)}, and its limit is ${limit.toLocaleString("en-US")}.`;
    });
  if (sentences.length === 0) return [];
  // The client with the most connections is named if it has at least half of them.
  const { mostConnections: topClient } = vitals;
  if (topClient !== null && topClient.count >= vitals.traffic.connections / 2)
    sentences.push(`${clientText(topClient)} has ${counted(topClient.count, "connection")}.`);
  const cause = sentences.join(" ");
  return [
    { ...ongoingPeriod(evidence), kind: "connections", member: name, severity: "warning", cause },
  ];
}

function leakedWatcherFaults({ name, vitals }: MemberEvidence, evidence: Evidence): Fault[] {
  const repeated = vitals?.repeatedWatchers ?? null;
  if (repeated === null) return [];
  const cause = `${clientText(repeated)} has ${counted(repeated.count, "watcher")} on one connection to ${name}, and many of them watch the same keys.`;
  const effect = "The member sends each change once for every watcher, which takes CPU and memory.";
  const remedy =
    "Restart that client, and have it cancel the watches that it no longer needs. `quorate ctl watchers` lists them.";
  const fault = { kind: "heavyCaller", member: name, severity: "warning" } as const;
  return [{ ...ongoingPeriod(evidence), ...fault, cause, effect, remedy }];
}

function leakedLeaseFaults(evidence: Evidence): Fault[] {
  const count = Math.max(...evidence.members.map(({ vitals }) => vitals?.emptyLeases ?? 0));
  if (count < EMPTY_LEASES) return [];
  const cause = `${counted(count, "lease")} have no keys.`;
  return [
    { ...ongoingPeriod(evidence), kind: "emptyLeases", member: null, severity: "warning", cause },
  ];
}

/** Reports the alarm CORRUPT, which means either that the members' data differs or that the cluster is frozen. */
function alarmFaults(evidence: Evidence): Fault[] {
  return evidence.alarms.flatMap(({ type, member }): Fault[] => {
    // `space-rules.ts` reports this alarm.
    if (type === "nospace") return [];
    const fault = { ...periodOfAlarm(evidence, "corrupt"), member, severity: "problem" } as const;
    if (type === "freeze") {
      const cause = "The cluster is frozen: another cluster has taken over, or is about to.";
      return [{ ...fault, kind: "frozen", cause }];
    }
    const cause = `The alarm CORRUPT says that the data of ${member ?? "some members"} differs from that of the others.`;
    const effect = "The cluster rejects writes until the alarm is disarmed.";
    const remedy =
      member === null
        ? SPLIT_REMEDY
        : "Replace or rebuild that member, and then disarm the alarm (docs/recovery.md).";
    // The weight makes the finding describe the alarm, rather than the different hash that `hashFaults` finds.
    return [{ ...fault, kind: "differs", cause, effect, remedy, weight: 1 }];
  });
}

/** Reports the members whose hash of the data differs from the majority's, or that no majority agrees. */
function hashFaults(evidence: Evidence): Fault[] {
  const { revision, members = [] } = evidence.hashes ?? {};
  const testimonies = members.map((member) => ({ ...member, id: member.name }));
  const verdict = compareHashes(testimonies, quorumOf(evidence).voters.length);
  if (verdict.kind === "equal") return [];
  const fault = { ...ongoingPeriod(evidence), kind: "differs", severity: "problem" } as const;
  const names = members.map(({ name }) => name);
  if (verdict.kind === "split") {
    const copies = members.filter(({ isWitness }) => !isWitness).map(({ name }) => name);
    const uncounted =
      copies.length === 0
        ? ""
        : ` The data of ${list(copies)} may be copied from another member, and does not count.`;
    const cause = `The data of ${list(names)} differs at revision ${revision}, and no majority agrees.${uncounted}`;
    return [{ ...fault, member: null, cause, remedy: SPLIT_REMEDY }];
  }
  const majorityNames = list(names.filter((name) => !verdict.divergent.includes(name)));
  return verdict.divergent.map((name) => {
    const cause = `The data of ${name} differs from that of ${majorityNames} at revision ${revision}.`;
    return { ...fault, member: name, cause };
  });
}

interface Clock {
  /** The member's name; null for the local clock, that of the machine that runs `doctor`. */
  readonly name: string | null;
  /** How far this clock is ahead of the local one, give or take `errorMs`. */
  readonly aheadMs: number;
  readonly errorMs: number;
}

function clocksOf({ members }: Evidence): Clock[] {
  return [
    { name: null, aheadMs: 0, errorMs: 0 },
    ...members.flatMap(({ name, readings }) =>
      readings?.clock ? [{ name, ...readings.clock }] : [],
    ),
  ];
}

function agree(a: Clock, b: Clock): boolean {
  return Math.abs(a.aheadMs - b.aheadMs) <= CLOCK_TOLERANCE_MS + a.errorMs + b.errorMs;
}

/** Returns the clock that most other clocks agree with. The local clock has a vote too, and decides a tie. */
function referenceClock(evidence: Evidence): Clock {
  const all = clocksOf(evidence);
  const votes = (clock: Clock): number => all.filter((other) => agree(clock, other)).length;
  // The clock of a member that answered slowly agrees with every other clock, so it must not be the reference.
  const exact = all.filter(({ errorMs }) => errorMs <= CLOCK_TOLERANCE_MS);
  return exact.reduce((best, clock) => (votes(clock) > votes(best) ? clock : best));
}

function clockFaults(evidence: Evidence): Fault[] {
  const reference = referenceClock(evidence);
  return clocksOf(evidence)
    .filter((clock) => !agree(reference, clock))
    .map(({ name, aheadMs }): Fault => {
      const offMs = aheadMs - reference.aheadMs;
      const how = `${span(Math.abs(offMs))} ${offMs > 0 ? "ahead of" : "behind"}`;
      const cause = `The clock of ${name ?? "the machine that runs this command"} is ${how} the others.`;
      const fault = {
        ...ongoingPeriod(evidence),
        kind: "clock",
        member: name,
        cause,
        weight: 1,
      } as const;
      const localEffect =
        name === null ? { effect: "The times shown here are off by as much." } : {};
      return { ...fault, ...localEffect, severity: "warning" };
    });
}

/** Finds frequent leader changes in the metrics, but only if no member records events. Events would say when and why. */
function leaderChangeFaults(evidence: Evidence): Fault[] {
  if (evidence.members.some(({ vitals }) => vitals !== null)) return [];
  const frequent = evidence.members.flatMap(({ name, readings }) => {
    const { leaderChanges: changes = 0, startedUnixMs = 0 } = readings?.totals ?? {};
    const upMs = evidence.unixMs - startedUnixMs;
    const perDay = changes / Math.max(1, upMs / 86_400_000);
    return perDay < LEADER_CHANGES_PER_DAY ? [] : [{ name, changes, upMs }];
  });
  const [most] = frequent.toSorted((a, b) => b.changes - a.changes);
  if (most === undefined) return [];
  const cause = `The leader has changed ${most.changes} times in the ${span(most.upMs)} since ${most.name} started.`;
  return [
    { ...ongoingPeriod(evidence), kind: "election", member: null, severity: "warning", cause },
  ];
}
