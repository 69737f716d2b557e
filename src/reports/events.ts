/**
 * Reads the recorded events and the vitals (figures about the present state) of every member that can be reached. The callers are
 * `quorate ctl events`, the doctor, and the console. The `gaps` of the report are sentences about what could not be read.
 */
import {
  type ClientShare,
  diskVitals,
  type EventsRequest,
  type EventsResponse,
  type MemberEvent,
  memberVitals,
  processVitals,
  type RemovedMember,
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

interface TimedAnswers {
  readonly answers: readonly {
    readonly member: ReachedMember;
    readonly response: EventsResponse;
    /** This machine's time before and after the call. The member's own time lies between them if the two clocks agree. */
    readonly clock: Pick<ShownVitals, "askedUnixMs" | "answeredUnixMs">;
  }[];
  readonly gaps: readonly string[];
}

export async function readEvents(
  client: Client,
  { sinceUnixMs = 0, limit = 0, kinds = [], vitalsOnly = false }: EventsOptions = {},
  survey?: Survey,
): Promise<EventsReport> {
  const { reached, unreached } = survey ?? (await surveyMembers(client));
  const request: EventsRequest = { sinceUnixMs, limit, kinds, vitalsOnly };
  const results = await Promise.all([
    // This sends nothing. It only produces a gap for each member that was not reached.
    askTimed(client, { reached: [], unreached }, request),
    // Each member is timed separately. One time for all would be that of the slowest, and say little about the others' clocks.
    ...reached.map((member) => askMember(client, member, request)),
  ]);
  const answers = results.flatMap((result) => result.answers);
  const gaps = results.flatMap((result) => result.gaps);
  const removed = answers.flatMap(({ response }) => response.removedMembers);
  const nameOf = memberNames([...reached, ...unreached], removed);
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

/** A replacement often takes the name of the member that it replaces. The removed one is then shown with its ID too. */
function memberNames(
  current: readonly Pick<ReachedMember, "id" | "label">[],
  removed: readonly RemovedMember[],
): NameOf {
  const labels = new Map([
    ...removed.map(({ id, name }) => [id, printable(name)] as const),
    ...current.map(({ id, label }) => [id, label] as const),
  ]);
  return (id) => {
    const label = labels.get(id) ?? "";
    if (label === "") return shownId(id);
    if (current.some((member) => member.id === id)) return label;
    const isShared = labels.entries().some(([other, text]) => other !== id && text === label);
    return isShared ? `${label} (${idText(id)})` : label;
  };
}

/**
 * Asks one member for its events. The member selects them by its own clock. If that clock is five minutes behind, the member
 * leaves out the first five minutes of the requested period, so it is asked again with a start that is that much earlier.
 */
async function askMember(
  client: Client,
  member: ReachedMember,
  request: EventsRequest,
): Promise<TimedAnswers> {
  const onlyThisMember = { reached: [member], unreached: [] };
  const result = await askTimed(client, onlyThisMember, request);
  const [answer] = result.answers;
  const vitals = answer?.response.vitals;
  const behindMs = answer && vitals ? answer.clock.askedUnixMs - vitals.unixMs : 0;
  const mayLackEvents = request.sinceUnixMs > 0 && behindMs > BEHIND_MS_MAX;
  if (!mayLackEvents) return result;
  const sinceUnixMs = request.sinceUnixMs - behindMs;
  return await askTimed(client, onlyThisMember, { ...request, sinceUnixMs });
}

/** Sends the request to the reached members of the survey, and notes this machine's time before and after. */
async function askTimed(
  client: Client,
  members: Survey,
  wanted: EventsRequest,
): Promise<TimedAnswers> {
  const request = { ...wanted, sinceUnixMs: Math.max(0, Math.floor(wanted.sinceUnixMs)) };
  const askedUnixMs = Date.now();
  const { answers, gaps } = await askEach(client, members, Events.list, request, "events");
  const clock = { askedUnixMs, answeredUnixMs: Date.now() };
  return { answers: answers.map(({ member, response }) => ({ member, response, clock })), gaps };
}

function shownEvents(
  { id, label }: ReachedMember,
  { events, vitals }: EventsResponse,
  nameOf: NameOf,
): ShownEvent[] {
  return events.map((event) => {
    const fields = { ...shownFields(event, nameOf), member: label, memberId: idText(id) };
    return {
      ...fields,
      severity: severityOf(fields, vitals?.electionMs ?? 0),
      text: eventText(fields),
    };
  });
}

/**
 * Returns the fields of an event in the form that is shown: IDs become names or text, and strings are made safe for a terminal.
 * `detail` is left out, because members never send it.
 */
function shownFields(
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
    release: printable(vitals.release),
    peers: vitals.peers.map((peer) => ({ ...peer, id: idText(peer.id), name: nameOf(peer.id) })),
    certificates: vitals.certificates.map((one) => ({ ...one, use: printable(one.use) })),
    setAside: vitals.setAside.map(({ path, what, bytes, restoreCommand, deleteCommand }) => ({
      path: printable(path),
      what: printable(what),
      bytes,
      restoreCommand: printable(restoreCommand),
      deleteCommand: printable(deleteCommand),
    })),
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
