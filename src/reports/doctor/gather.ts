/** Gathers the evidence from each member by itself, so that it needs no quorum. */
import { isSidelined, OTHER_HISTORY, SUSPENDED } from "../../api/boot.ts";
import { isFreezeId } from "../../api/freeze-alarm.ts";
import { span } from "../../base/time-text.ts";
import type { Client, TlsOptions } from "../../client/client.ts";
import { toClientError } from "../../client/error.ts";
import type { EventsReport, ShownEvent, ShownVitals } from "../events-report.ts";
import { readEvents } from "../events.ts";
import { type ReachedMember, type Survey, surveyMembers, whyUntold } from "../members.ts";
import { idText, printable, type Report } from "../report.ts";
import type { Alarm, Evidence, Hashes, MemberEvidence, Readings, Status } from "./evidence.ts";
import { memberIdOf, readingsOf, type Scrape, scrape, statusOf } from "./metrics.ts";
import { list } from "./words.ts";

/** A cause may end this long before its last effect does. */
const CAUSES_BEFORE_MS = 60_000;
/** A younger link has had only a few round trips, and those while a member was starting. */
const YOUNG_LINK_MS = 10_000;
const HASH_TIMEOUT_MS = 30_000;
const ALARM = /memberID:\s*(\d+)\s+alarm:\s*(NOSPACE|CORRUPT)|alarm:\s*(CORRUPT)/;

export interface GatherOptions {
  readonly sinceUnixMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Those of the client. They are needed to read the metrics of etcd and of older releases. */
  readonly tls?: TlsOptions | undefined;
  /** Allows what reads a whole store: comparing the members' hashes, and counting the keys of an etcd that is nearly full. */
  readonly readsAllData?: boolean | undefined;
}

export interface Gathered extends Report {
  readonly evidence: Evidence;
}

/** Rejects if the members reject the user. */
export async function gather(client: Client, options: GatherOptions): Promise<Gathered> {
  const { sinceUnixMs, signal } = options;
  let survey: Survey;
  try {
    survey = await surveyMembers(client);
  } catch (thrown) {
    const { code } = toClientError(thrown);
    if (code !== "unavailable" && code !== "deadlineExceeded") throw thrown;
    return await gatherWithoutLogin(client, options, whyUntold(thrown));
  }
  signal?.throwIfAborted();
  const names = new Map(
    [...survey.reached, ...survey.unreached].map(({ id, label }) => [idText(id), label]),
  );
  const from = { sinceUnixMs: Math.max(0, sinceUnixMs - CAUSES_BEFORE_MS) };
  const record = await readEvents(client, from, survey);
  const gaps = [...record.gaps, ...lateRecords(record, sinceUnixMs)];
  const reached = survey.reached.map(async (member): Promise<MemberEvidence> => {
    const { label: name, isLearner } = member;
    const vitals = record.vitals.find(({ memberId }) => memberId === idText(member.id)) ?? null;
    const known = { name, isLearner, silence: null, status: statusFrom(member), vitals };
    if (vitals !== null) return { ...known, readings: readingsFrom(vitals) };
    const scraped = await tryScrape(member.endpoint, options);
    if (typeof scraped !== "string" && memberIdOf(scraped) === idText(member.id)) {
      // Before 3.6, etcd has its quota only in the metrics.
      const quotaBytes = known.status.quotaBytes || statusOf(scraped).quotaBytes;
      const status = { ...known.status, quotaBytes };
      return { ...known, status, readings: readingsOf(scraped, names) };
    }
    const why = typeof scraped === "string" ? scraped : "another member answers at its address";
    gaps.push(`${name} does not tell its metrics: ${why}.`);
    return { ...known, readings: null };
  });
  const members = [
    ...(await Promise.all(reached)),
    ...survey.unreached.map(({ label, isLearner, reason }) => silent(label, reason, isLearner)),
  ];
  const unixMs = Date.now();
  const hashes = options.readsAllData ? await readHashes(client, survey, signal, gaps) : null;
  signal?.throwIfAborted();
  const events = byCallersClock(record.events, record.vitals);
  const alarms = alarmsOf(survey, names);
  return { evidence: { unixMs, sinceUnixMs, members, alarms, events, hashes }, gaps };
}

/** A password is checked by a quorum, and every call needs a user then. `/metrics` needs none. */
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
  const members = scrapes.map(([name, scraped]): MemberEvidence => {
    if (typeof scraped === "string") return silent(name, names.size === 0 ? why : scraped, false);
    const [status, readings] = [statusOf(scraped), readingsOf(scraped, names)];
    return { name, isLearner: false, silence: null, status, readings, vitals: null };
  });
  const gap =
    `The members do not tell their names, alarms, and events: ${why}. Only the metrics of the given endpoints were read. ` +
    "Logging in with a password needs a quorum; a client certificate or --auth-jwt-token does not.";
  const { sinceUnixMs } = options;
  return {
    evidence: { unixMs: Date.now(), sinceUnixMs, members, alarms: [], events: [], hashes: null },
    gaps: names.size === 0 ? [] : [gap],
  };
}

function lateRecords({ events, vitals }: EventsReport, sinceUnixMs: number): string[] {
  const firsts = events.filter(({ kind, cause }) => kind === "start" && cause === "first");
  return vitals
    .filter(({ oldestUnixMs }) => oldestUnixMs > sinceUnixMs)
    .filter(({ memberId }) => firsts.every((first) => first.memberId !== memberId))
    .map(({ member, unixMs, oldestUnixMs }) => {
      return `${member} has recorded only the last ${span(unixMs - oldestUnixMs)}.`;
    });
}

async function tryScrape(endpoint: string, options: GatherOptions): Promise<Scrape | string> {
  return await scrape(endpoint, options.tls, options.signal).catch(whyUntold);
}

function silent(name: string, silence: string, isLearner: boolean): MemberEvidence {
  return { name, isLearner, silence, status: null, readings: null, vitals: null };
}

function statusFrom({ id, status }: ReachedMember): Status {
  return {
    version: printable(status.version),
    hasLeader: status.leader !== 0n,
    isLeader: status.leader === id,
    ...(status.errors.includes(SUSPENDED) ? { sidelined: "suspended" } : {}),
    ...(status.errors.includes(OTHER_HISTORY) ? { sidelined: "keptOut" } : {}),
    appliedIndex: status.raftAppliedIndex,
    storeBytes: status.dbSize,
    usedBytes: status.dbSizeInUse,
    quotaBytes: Math.max(0, status.dbSizeQuota),
  };
}

function readingsFrom(vitals: ShownVitals): Readings {
  const links = vitals.peers.map(({ name, isConnected, stateMs, roundTripLeastMicros }) => {
    const roundTripMs = stateMs < YOUNG_LINK_MS ? 0 : roundTripLeastMicros / 1000;
    return { peer: name, isConnected, stateMs, roundTripMs };
  });
  const { certificates, disk } = vitals;
  return { clock: clockOf(vitals), links, certificates, isDiskFull: disk.isFull, totals: null };
}

function clockOf(vitals: ShownVitals): NonNullable<Readings["clock"]> {
  const errorMs = (vitals.answeredUnixMs - vitals.askedUnixMs) / 2;
  return { aheadMs: vitals.unixMs - vitals.askedUnixMs - errorMs, errorMs };
}

/** Undoes each member's present offset, less the jumps of its clock since the event. Causes and effects then meet. */
export function byCallersClock(
  events: readonly ShownEvent[],
  vitals: readonly ShownVitals[],
): ShownEvent[] {
  const corrected = vitals.flatMap((own) => {
    const clock = clockOf(own);
    let aheadMs = Math.abs(clock.aheadMs) > clock.errorMs + 1 ? Math.round(clock.aheadMs) : 0;
    const recorded = events.filter(({ memberId }) => memberId === own.memberId);
    const shifted = (unixMs: number): number => (unixMs === 0 ? 0 : unixMs - aheadMs);
    return recorded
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
  return corrected.toReversed().toSorted((a, b) => a.unixMs - b.unixMs);
}

/** Listing the alarms needs a quorum, but each member also has them in its status. */
function alarmsOf({ reached }: Survey, names: ReadonlyMap<string, string>): Alarm[] {
  const [newest] = reached
    .filter(({ status }) => !status.errors.some(isSidelined))
    .toSorted((a, b) => b.status.raftAppliedIndex - a.status.raftAppliedIndex);
  return (newest?.status.errors ?? []).flatMap((text): Alarm[] => {
    // etcd leaves out an ID of 0.
    const [found, digits = "0", type] = ALARM.exec(text) ?? [];
    if (found === undefined) return [];
    const id = BigInt(digits);
    const member = id === 0n ? null : (names.get(idText(id)) ?? idText(id));
    if (type === "NOSPACE") return [{ member, type: "nospace" }];
    return [isFreezeId(id) ? { member: null, type: "freeze" } : { member, type: "corrupt" }];
  });
}

/** At the newest revision that all of them have. */
async function readHashes(
  client: Client,
  { reached }: Survey,
  signal: AbortSignal | undefined,
  gaps: string[],
): Promise<Hashes | null> {
  const asked = reached.filter(({ isLearner, status }) => !isLearner && status.leader !== 0n);
  if (asked.length < 2) return null;
  const revision = Math.min(...asked.map(({ status }) => status.header?.revision ?? 0));
  const answers = await Promise.all(
    asked.map(async ({ label: name, endpoint }) => {
      const options = { endpoint, revision, signal, timeoutMs: HASH_TIMEOUT_MS };
      try {
        return [{ name, ...(await client.maintenance.hashKv(options)) }];
      } catch (thrown) {
        gaps.push(`${name} does not tell the hash of its data: ${whyUntold(thrown)}.`);
        return [];
      }
    }),
  );
  const groups = Map.groupBy(answers.flat(), ({ compactRevision }) => compactRevision);
  const [alike = [], ...others] = [...groups.values()].toSorted((a, b) => b.length - a.length);
  const apart = others.flat().map(({ name }) => name);
  if (apart.length > 0)
    gaps.push(`The data of ${list(apart)} was not compared: a compaction came between.`);
  if (alike.length < 2) return null;
  return { revision, members: alike.map(({ name, hash }) => ({ name, hash })) };
}
