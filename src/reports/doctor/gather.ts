/**
 * Gathers the evidence for `doctor`. Each member is asked separately, so no quorum is needed. A Quorate member reports its events
 * and its vitals. etcd has neither, so its metrics are read instead. Whatever cannot be read becomes a gap
 * in the report.
 */
import { X509Certificate } from "node:crypto";
import { isSidelined, OTHER_HISTORY, OUTVOTED, SUSPENDED } from "../../api/boot.ts";
import { isFreezeId } from "../../api/freeze-alarm.ts";
import type { StatusResponse } from "../../api/gen/maintenance.ts";
import { span } from "../../base/time-text.ts";
import type { Client, TlsOptions } from "../../client/client.ts";
import { toClientError } from "../../client/error.ts";
import { readPem } from "../../client/tls.ts";
import type { EventsReport, ShownEvent, ShownVitals } from "../events-report.ts";
import { readEvents } from "../events.ts";
import { type LockWait, readLockWaits } from "../locks.ts";
import { type ReachedMember, type Survey, surveyMembers, whyCallFailed } from "../members.ts";
import { idText, printable, type Report } from "../report.ts";
import type { WritersReport } from "../writers-report.ts";
import { readWriters } from "../writers.ts";
import { CLOSES_AT_ONCE, closesAtOnce } from "./closing.ts";
import type { Alarm, Evidence, Growth, MemberEvidence, Readings, Status } from "./evidence.ts";
import { compareHashes, type DepthOptions } from "./hashes.ts";
import { memberIdOf, positionOf, readingsOf, type Scrape, scrape, statusOf } from "./metrics.ts";
import { findStandstills, type Observed, type Position } from "./progress.ts";

/** Events are read from this long before the requested time, because a cause may end this long before its last effect does. */
const CAUSES_BEFORE_MS = 60_000;
/** The round trips of a younger link are ignored. It has had only a few, and they were measured while a member was starting. */
const YOUNG_LINK_MS = 10_000;
/**
 * Matches an alarm among the errors of a status, such as `memberID:12 alarm:NOSPACE`, and captures the ID and the type. The
 * second alternative is for `alarm:CORRUPT` with an ID of 0, which etcd leaves out.
 */
const ALARM = /memberID:\s*(\d+)\s+alarm:\s*(NOSPACE|CORRUPT)|alarm:\s*(CORRUPT)/;

export interface GatherOptions extends DepthOptions {
  readonly sinceUnixMs: number;
  /** The client's TLS options. They are needed to read the metrics of etcd. */
  readonly tls?: TlsOptions | undefined;
}

export interface Gathered extends Report {
  readonly evidence: Evidence;
  /** Kept apart from the evidence, which must not contain key prefixes. Null if no member counts the writes. */
  readonly writers: WritersReport | null;
  /** Kept apart too, because the names of locks are keys. */
  readonly lockWaits: readonly LockWait[];
}

/** Gathers what it can if members are down or slow. Rejects if the members reject the user, as for a wrong password. */
export async function gather(client: Client, options: GatherOptions): Promise<Gathered> {
  const { sinceUnixMs, signal } = options;
  let survey: Survey;
  try {
    survey = await surveyMembers(client);
  } catch (thrown) {
    const { code } = toClientError(thrown);
    if (code !== "unavailable" && code !== "deadlineExceeded") throw thrown;
    // A member with too many connections closes new ones at once, which gRPC reports only as a failure to connect.
    const allCloseAtOnce = (await Promise.all(client.endpoints.map(closesAtOnce))).every(Boolean);
    const why = allCloseAtOnce ? CLOSES_AT_ONCE : whyCallFailed(thrown);
    return await gatherWithoutLogin(client, options, why);
  }
  signal?.throwIfAborted();

  // The events and the vitals, and from them the evidence of each member.
  const names = new Map(
    [...survey.reached, ...survey.unreached].map(({ id, label }) => [idText(id), label]),
  );
  const eventsQuery = { sinceUnixMs: Math.max(0, sinceUnixMs - CAUSES_BEFORE_MS) };
  const eventsReport = await readEvents(client, eventsQuery, survey);
  const { vitals } = eventsReport;
  const gaps = [...eventsReport.gaps, ...gapsOfShortRecords(eventsReport, sinceUnixMs)];
  const reached = survey.reached.map((member) =>
    evidenceOfReached(member, vitals, names, options, gaps),
  );
  const unreached = survey.unreached.map(async ({ label, isLearner, reason, clientUrls }) => {
    const isClosing = await closesAtOnce(client.usableUrls(clientUrls)[0]);
    return evidenceOfSilent(label, isClosing ? CLOSES_AT_ONCE : reason, isLearner);
  });
  const members = [...(await Promise.all(reached)), ...(await Promise.all(unreached))];
  const unixMs = Date.now();

  // The evidence about the whole cluster that needs further calls.
  const writers = await readWritersIfCounted(client, survey, vitals);
  const lockWaits = await readLockWaits(client, survey, vitals, gaps);
  const standstills = await findStandstills(observedOf(client, survey, members), gaps, signal);
  const hashComparison = await compareHashes(client, survey, members, options);
  signal?.throwIfAborted();

  // The rest follows from what was read above.
  const events = byCallersClock(eventsReport.events, vitals);
  const alarms = alarmsOf(survey, names);
  const growth = writers && growthOf(writers);
  const { foreignEndpoints = [], strayEndpoints = [] } = survey;
  const observations = {
    members,
    foreignEndpoints,
    strayEndpoints,
    ownCertificate: ownCertificateOf(options.tls),
    alarms,
    events,
    growth,
    lockWaitMs: lockWaits[0]?.waitMs ?? 0,
    standstills,
    ...hashComparison,
  };
  const evidence = { unixMs, sinceUnixMs, ...observations };
  return { evidence, writers, lockWaits, gaps: [...gaps, ...(writers?.gaps ?? [])] };
}

/**
 * Returns the evidence of a member that has answered. Its readings come from its vitals, or else from its metrics. If those
 * cannot be read either, adds a sentence to `gaps`. `names` maps the members' hexadecimal IDs to their names.
 */
async function evidenceOfReached(
  member: ReachedMember,
  allVitals: readonly ShownVitals[],
  names: ReadonlyMap<string, string>,
  options: GatherOptions,
  gaps: string[],
): Promise<MemberEvidence> {
  const { label: name, isLearner, isEndpoint = false, refusingUrls = [] } = member;
  const vitals = allVitals.find(({ memberId }) => memberId === idText(member.id)) ?? null;
  const withoutReadings = {
    name,
    isLearner,
    isEndpoint,
    silence: null,
    refusingUrls,
    status: statusFrom(member),
    vitals,
  };
  if (vitals !== null) return { ...withoutReadings, readings: readingsFrom(vitals) };
  const scraped = await tryScrape(member.endpoint, options);
  if (typeof scraped !== "string" && memberIdOf(scraped) === idText(member.id)) {
    // Before 3.6, etcd has its quota only in the metrics.
    const quotaBytes = withoutReadings.status.quotaBytes || statusOf(scraped).quotaBytes;
    const status = { ...withoutReadings.status, quotaBytes };
    return { ...withoutReadings, status, readings: readingsOf(scraped, names) };
  }
  const why = typeof scraped === "string" ? scraped : "another member answers at its address";
  gaps.push(`Could not get metrics from ${name}: ${why}.`);
  return { ...withoutReadings, readings: null };
}

function ownCertificateOf(
  tls: TlsOptions | undefined,
): NonNullable<Evidence["ownCertificate"]> | null {
  const pem = readPem(tls?.cert);
  if (pem === null) return null;
  const leaf = new X509Certificate(pem);
  // A certificate that names its owner only in an extension has no subject.
  const user = printable(
    /.*^CN=(?<name>[^\n]*)/ms.exec(leaf.subject || "")?.groups?.["name"] ?? "",
  );
  return { user, notAfterUnixMs: leaf.validToDate.getTime() };
}

/** `members` begins with the reached members, in their order. */
function observedOf(
  client: Client,
  { reached }: Survey,
  members: readonly MemberEvidence[],
): Observed[] {
  const positionIn = ({ raftIndex, raftAppliedIndex, header }: StatusResponse): Position => ({
    committedIndex: raftIndex,
    appliedIndex: raftAppliedIndex,
    revision: header?.revision ?? 0,
  });
  return reached.map(({ id, endpoint, status }, at) => ({
    member: members[at] as MemberEvidence,
    first: positionIn(status),
    async look() {
      const next = await client.maintenance.status({ endpoint });
      return next.header?.memberId === id ? positionIn(next) : null;
    },
  }));
}

/**
 * Returns the report on the clients that write most, or null if no member counts writes. Members without vitals, such as
 * etcd's, are not asked, and already have a gap in the report.
 */
async function readWritersIfCounted(
  client: Client,
  survey: Survey,
  vitals: readonly ShownVitals[],
): Promise<WritersReport | null> {
  const reached = survey.reached.filter(({ id }) =>
    vitals.some(({ memberId }) => memberId === idText(id)),
  );
  if (reached.length === 0) return null;
  return await readWriters(client, { survey: { reached, unreached: [] } });
}

function growthOf({ fullInMs, limits, gaps }: WritersReport): Growth {
  const uses = limits.map(({ usedBytes, limitBytes }) => ({ usedBytes, limitBytes }));
  return { isComplete: gaps.length === 0, fullInMs, limits: uses };
}

/**
 * Gathers the evidence from `/metrics` if no member has returned the member list. That happens without a quorum if authentication
 * is on, because every call then needs a user, and checking a password needs a quorum. `/metrics` needs no user.
 */
async function gatherWithoutLogin(
  client: Client,
  options: GatherOptions,
  why: string,
): Promise<Gathered> {
  const scrapes = await Promise.all(
    client.endpoints.map(
      async (endpoint) => [printable(endpoint), await tryScrape(endpoint, options)] as const,
    ),
  );
  options.signal?.throwIfAborted();
  const names = new Map(
    scrapes.flatMap(([name, scraped]) =>
      typeof scraped === "string" ? [] : [[memberIdOf(scraped), name] as const],
    ),
  );
  // If no endpoint has returned metrics either, all members are reported as silent with the reason `why`, so no gap is needed.
  const hasNoMetrics = names.size === 0;
  const members = scrapes.map(([name, scraped]): MemberEvidence => {
    if (typeof scraped === "string")
      return evidenceOfSilent(name, hasNoMetrics ? why : scraped, false);
    const [status, readings] = [statusOf(scraped), readingsOf(scraped, names)];
    return { name, isLearner: false, silence: null, status, readings, vitals: null };
  });
  const gap =
    `Could not get the names, alarms, and events of the members: ${why}. Only the metrics of the given endpoints were read. ` +
    "Logging in with a password needs a quorum; a client certificate or --auth-jwt-token does not.";
  const gaps = hasNoMetrics ? [] : [gap];
  const observed = scrapes.flatMap(([, scraped], at): Observed[] => {
    if (typeof scraped === "string") return [];
    const look = async (): Promise<Position | null> => {
      const next = await scrape(client.endpoints[at] as string, options.tls, options.signal);
      return memberIdOf(next) === memberIdOf(scraped) ? positionOf(next) : null;
    };
    return [{ member: members[at] as MemberEvidence, first: positionOf(scraped), look }];
  });
  const standstills = await findStandstills(observed, gaps, options.signal);
  const { sinceUnixMs } = options;
  const unavailableParts = {
    alarms: [],
    events: [],
    hashes: null,
    uncompared: hasNoMetrics ? "no member answered" : "the members could not be listed",
    growth: null,
  };
  return {
    evidence: { unixMs: Date.now(), sinceUnixMs, members, standstills, ...unavailableParts },
    writers: null,
    lockWaits: [],
    gaps,
  };
}

/** Returns a gap for each member whose events do not reach back to `sinceUnixMs`, unless they include its first start. */
function gapsOfShortRecords({ events, vitals }: EventsReport, sinceUnixMs: number): string[] {
  const firstStarts = events.filter(({ kind, cause }) => kind === "start" && cause === "first");
  return vitals
    .filter(({ oldestUnixMs }) => oldestUnixMs > sinceUnixMs)
    .filter(({ memberId }) => firstStarts.every((first) => first.memberId !== memberId))
    .map(({ member, unixMs, oldestUnixMs }) => {
      return `${member} has recorded only the last ${span(unixMs - oldestUnixMs)}.`;
    });
}

/** Returns the metrics of an endpoint, or a text that says why they cannot be read. */
async function tryScrape(endpoint: string, options: GatherOptions): Promise<Scrape | string> {
  return await scrape(endpoint, options.tls, options.signal).catch(whyCallFailed);
}

/** Returns the evidence of a member that has not answered. `silence` says why. */
function evidenceOfSilent(name: string, silence: string, isLearner: boolean): MemberEvidence {
  return { name, isLearner, silence, status: null, readings: null, vitals: null };
}

function statusFrom({ id, status }: ReachedMember): Status {
  return {
    version: printable(status.version),
    hasLeader: status.leader !== 0n,
    isLeader: status.leader === id,
    ...(status.errors.includes(SUSPENDED) ? { sidelined: "suspended" } : {}),
    ...(status.errors.includes(OTHER_HISTORY) ? { sidelined: "keptOut" } : {}),
    ...(status.errors.includes(OUTVOTED) ? { sidelined: "outvoted" } : {}),
    appliedIndex: status.raftAppliedIndex,
    storeBytes: status.dbSize,
    usedBytes: status.dbSizeInUse,
    quotaBytes: Math.max(0, status.dbSizeQuota),
  };
}

function readingsFrom(vitals: ShownVitals): Readings {
  const links = vitals.peers.map(({ name, isConnected, stateMs, roundTripLeastMicros }) => {
    const roundTripMs = stateMs < YOUNG_LINK_MS ? null : roundTripLeastMicros / 1000;
    return { peer: name, isConnected, stateMs, roundTripMs };
  });
  const { certificates, disk } = vitals;
  const usualWrite = { ms: disk.writeMedianMicros / 1000, samples: disk.medianWrites };
  const isDiskFull = disk.isFull;
  return { clock: clockOf(vitals), links, certificates, isDiskFull, usualWrite, totals: null };
}

/**
 * Returns how far a member's clock is ahead of the caller's. The member read its clock at some moment between the request and the
 * answer. The middle is assumed, so the result may be wrong by half of the round trip.
 */
function clockOf(vitals: ShownVitals): NonNullable<Readings["clock"]> {
  const errorMs = (vitals.answeredUnixMs - vitals.askedUnixMs) / 2;
  return { aheadMs: vitals.unixMs - vitals.askedUnixMs - errorMs, errorMs };
}

/**
 * Returns the events with their times converted to the caller's clock, so that causes and effects on different members line up.
 *
 * Only the present offset of a member's clock can be measured. Earlier offsets follow from the jumps that the member has
 * recorded. For example, if its clock is 5 s ahead now and has once jumped forward by 3 s, the events since the jump are moved
 * back by 5 s, and those before it by 2 s.
 */
export function byCallersClock(
  events: readonly ShownEvent[],
  vitals: readonly ShownVitals[],
): ShownEvent[] {
  const corrected = vitals.flatMap((memberVitals) => {
    const clock = clockOf(memberVitals);
    // An offset within the error of the measurement is ignored.
    let aheadMs = Math.abs(clock.aheadMs) > clock.errorMs + 1 ? Math.round(clock.aheadMs) : 0;
    const memberEvents = events.filter(({ memberId }) => memberId === memberVitals.memberId);
    // A time of 0 means that the event does not use the field.
    const shifted = (unixMs: number): number => (unixMs === 0 ? 0 : unixMs - aheadMs);
    // The events are visited from the newest to the oldest, so that each jump changes the offset of the events before it.
    return memberEvents
      .toSorted((a, b) => b.sequence - a.sequence)
      .map((event) => {
        const times = {
          unixMs: shifted(event.unixMs),
          worstUnixMs: shifted(event.worstUnixMs),
          lastSeenUnixMs: shifted(event.lastSeenUnixMs),
        };
        if (event.kind === "clockJump")
          aheadMs -= event.cause === "forward" ? event.worstMs : -event.worstMs;
        return { ...event, ...times };
      });
  });
  // The sort is stable, so reversing first keeps a member's events of the same millisecond in the order of their recording.
  return corrected.toReversed().toSorted((a, b) => a.unixMs - b.unixMs);
}

/** Returns the alarms in the status of the most up-to-date member. Listing the alarms directly would need a quorum. */
function alarmsOf({ reached }: Survey, names: ReadonlyMap<string, string>): Alarm[] {
  const [newest] = reached
    .filter(({ status }) => !status.errors.some(isSidelined))
    .toSorted((a, b) => b.status.raftAppliedIndex - a.status.raftAppliedIndex);
  return (newest?.status.errors ?? []).flatMap((text): Alarm[] => {
    const [found, digits = "0", type] = ALARM.exec(text) ?? [];
    if (found === undefined) return [];
    const id = BigInt(digits);
    const member = id === 0n ? null : (names.get(idText(id)) ?? idText(id));
    if (type === "NOSPACE") return [{ member, type: "nospace" }];
    // The alarm is CORRUPT. With certain IDs, it is the freeze of a switch to another cluster.
    return [isFreezeId(id) ? { member: null, type: "freeze" } : { member, type: "corrupt" }];
  });
}
