/**
 * Reads the recorded events and the vitals (figures about the present state) of every member that can be reached. The callers are
 * `quorate ctl events`, the doctor, and the console. The `gaps` of the report are sentences about what could not be read.
 */
import {
  type ClientShare,
  diskVitals,
  type EventsResponse,
  type MemberEvent,
  memberVitals,
  processVitals,
  trafficVitals,
} from "../api/gen/events.ts";
import { Events } from "../api/gen/methods.ts";
import { hex16 } from "../base/hex.ts";
import type { Client } from "../client/client.ts";
import { eventText, severityOf } from "./event-text.ts";
import type { EventsOptions, EventsReport, ShownEvent, ShownVitals } from "./events-report.ts";
import { askEach, type ReachedMember, type Survey, surveyMembers } from "./members.ts";
import { idText, printable } from "./report.ts";

/** A member whose clock is behind by more than this is asked for its events a second time. */
const BEHIND_MS_MAX = 1_000;

type NameOf = (id: bigint) => string;

export async function readEvents(
  client: Client,
  { sinceUnixMs = 0, limit = 0, kinds = [], vitalsOnly = false }: EventsOptions = {},
  survey?: Survey,
): Promise<EventsReport> {
  const { reached, unreached } = survey ?? (await surveyMembers(client));
  const names = new Map([...reached, ...unreached].map(({ id, label }) => [id, label]));
  const nameOf: NameOf = (id) => names.get(id) ?? shownId(id);
  // Each member is asked and timed separately, so that a slow member does not blur the clock readings of the others.
  const askTimed = async (members: Survey, fromUnixMs: number) => {
    const request = { sinceUnixMs: Math.max(0, Math.floor(fromUnixMs)), limit, kinds, vitalsOnly };
    const askedUnixMs = Date.now();
    const { answers, gaps } = await askEach(client, members, Events.list, request, "events");
    const clock = { askedUnixMs, answeredUnixMs: Date.now() };
    return { answers: answers.map(({ member, response }) => ({ member, response, clock })), gaps };
  };
  const askOne = async (member: ReachedMember) => {
    const one = { reached: [member], unreached: [] };
    const result = await askTimed(one, sinceUnixMs);
    const [{ clock, response } = {}] = result.answers;
    // A member filters by its own clock. If that clock is behind, the member has left out events, so it is asked again.
    const behindMs = clock && response?.vitals ? clock.askedUnixMs - response.vitals.unixMs : 0;
    const mayLackEvents = sinceUnixMs > 0 && behindMs > BEHIND_MS_MAX;
    return mayLackEvents ? await askTimed(one, sinceUnixMs - behindMs) : result;
  };
  // This sends no request. It only produces the gaps about the members that were not reached.
  const unreachedResult = askTimed({ reached: [], unreached }, 0);
  const results = await Promise.all([unreachedResult, ...reached.map(askOne)]);
  const answers = results.flatMap((result) => result.answers);
  const gaps = results.flatMap((result) => result.gaps);
  if (!vitalsOnly && answers.some(({ response }) => response.isRedacted))
    gaps.push("Only users with the role root see the addresses, users, and leases in events.");
  const events = answers
    .flatMap(({ member, response }) => shownEvents(member, response, nameOf))
    .toSorted((a, b) => a.unixMs - b.unixMs);
  // A limit of 0 keeps all events.
  const newest = events.slice(-limit);
  return {
    events: newest,
    more: newest.length < events.length || answers.some(({ response }) => response.more),
    vitals: answers.map(({ member, response, clock }) => ({
      ...shownVitals(member, response, nameOf),
      ...clock,
    })),
    gaps,
  };
}

function shownEvents(
  { id, label }: ReachedMember,
  { events, vitals }: EventsResponse,
  nameOf: NameOf,
): ShownEvent[] {
  return events.map((event) => {
    const facts = { ...factsOf(event, nameOf), member: label, memberId: idText(id) };
    return {
      ...facts,
      severity: severityOf(facts, vitals?.electionMs ?? 0),
      text: eventText(facts),
    };
  });
}

/**
 * Returns the fields of an event in the form that is shown: IDs become names or text, and strings are made safe for a terminal.
 * `detail` is left out, because members never send it.
 */
function factsOf(
  event: MemberEvent,
  nameOf: NameOf,
): Omit<ShownEvent, "member" | "memberId" | "severity" | "text"> {
  const { peer, formerLeader, leaseId, detail: _detail, ...plain } = event;
  const printableTexts = Object.entries(event).flatMap(([name, value]) =>
    typeof value === "string" && value !== "" ? [[name, printable(value)] as const] : [],
  );
  return {
    ...plain,
    ...Object.fromEntries(printableTexts),
    peer: nameOf(peer),
    peerId: shownId(peer),
    formerLeader: nameOf(formerLeader),
    formerLeaderId: shownId(formerLeader),
    leaseId: leaseId === 0n ? "" : hex16(leaseId),
  };
}

function shownVitals(
  { id, label }: ReachedMember,
  response: EventsResponse,
  nameOf: NameOf,
): Omit<ShownVitals, "askedUnixMs" | "answeredUnixMs"> {
  const vitals = response.vitals ?? memberVitals({});
  return {
    ...vitals,
    member: label,
    memberId: idText(id),
    oldestUnixMs: response.oldestUnixMs,
    stuck: printable(vitals.stuck),
    impairment: printable(vitals.impairment),
    state: printable(vitals.state),
    peers: vitals.peers.map((peer) => ({ ...peer, id: idText(peer.id), name: nameOf(peer.id) })),
    certificates: vitals.certificates.map((one) => ({ ...one, use: printable(one.use) })),
    mostConnections: shownShare(vitals.mostConnections),
    repeatedWatchers: shownShare(vitals.repeatedWatchers),
    disk: vitals.disk ?? diskVitals({}),
    process: vitals.process ?? processVitals({}),
    traffic: vitals.traffic ?? trafficVitals({}),
  };
}

function shownShare(share: ClientShare | null): ClientShare | null {
  return share && { ...share, address: printable(share.address), user: printable(share.user) };
}

function shownId(id: bigint): string {
  return id === 0n ? "" : idText(id);
}
