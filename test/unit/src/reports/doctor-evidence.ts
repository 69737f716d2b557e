/** Evidence for the rules of `doctor`: a healthy cluster of three, and events to add to it. */
import {
  diskVitals,
  limitVitals,
  memberEvent,
  memberVitals,
  processVitals,
  trafficVitals,
} from "../../../../src/api/gen/events.ts";
import type {
  Evidence,
  MemberEvidence,
  Readings,
} from "../../../../src/reports/doctor/evidence.ts";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import type { ShownEvent, ShownVitals } from "../../../../src/reports/events-report.ts";
import { named } from "../../../support/doctor.ts";

export const HOUR_MS = 3_600_000;
export const NOW = 1_800_000_000_000;
/** When the faults of these tests begin. */
export const THEN = NOW - 10 * HOUR_MS;
export const NAMES = ["a", "b", "c"];

export function vitalsOf(member: string): ShownVitals {
  const parts = { disk: diskVitals({}), process: processVitals({}), traffic: trafficVitals({}) };
  const times = { askedUnixMs: NOW, answeredUnixMs: NOW, oldestUnixMs: 0 };
  const own = memberVitals({
    unixMs: NOW,
    electionMs: 1_000,
    limits: limitVitals({}),
    release: "0.4.0",
  });
  return { ...own, ...parts, ...times, member, memberId: member, peers: [] };
}

export function healthy(name: string, readings: Partial<Readings> = {}): MemberEvidence {
  const sizes = { storeBytes: 10, usedBytes: 10, quotaBytes: 100 };
  const status = {
    version: "",
    hasLeader: true,
    isLeader: name === "a",
    appliedIndex: 5,
    ...sizes,
  };
  const clock = { aheadMs: 0, errorMs: 1 };
  const usual = { clock, links: [], certificates: [], isDiskFull: false, totals: null };
  const usualWrite = { ms: 1, samples: 32 };
  const parts = { status, readings: { ...usual, usualWrite, ...readings }, vitals: vitalsOf(name) };
  return { name, isLearner: false, silence: null, ...parts };
}

export function evidence(events: readonly ShownEvent[], more: Partial<Evidence> = {}): Evidence {
  const members = NAMES.map((name) => healthy(name));
  const times = { unixMs: NOW, sinceUnixMs: NOW - 24 * HOUR_MS };
  const growth = { isComplete: true, fullInMs: null, limits: [] };
  return { ...times, members, alarms: [], hashes: null, uncompared: null, growth, events, ...more };
}

/** `what` is the kind and the cause. `second` counts from `THEN`. */
export function event(
  member: string,
  second: number,
  what: string,
  fields: Partial<ShownEvent> = {},
): ShownEvent {
  const [kind = "", cause = ""] = what.split(" ");
  const names = { peer: "", peerId: "", formerLeader: "", formerLeaderId: "", leaseId: "" };
  const own = memberEvent({ kind, cause, unixMs: THEN + second * 1000 });
  return { ...own, ...names, member, memberId: member, severity: "info", text: "", ...fields };
}

export const wait = (ms: number) => ({ count: 1, worstMs: ms, totalMs: ms, durationMs: ms });
export const election = (second: number, cause = "leaderSilent"): ShownEvent =>
  event("b", second, `election ${cause}`, {
    peer: "b",
    formerLeader: "a",
    term: second,
    totalMs: 40,
  });
export const cut = (
  member: string,
  peer: string,
  second: number,
  seconds: number,
  cause = "silent",
) => event(member, second, `peerUnreachable ${cause}`, { peer, durationMs: seconds * 1000 });
export const found = (events: readonly ShownEvent[], more: Partial<Evidence> = {}): string[] =>
  named(judge(evidence(events, more)));
