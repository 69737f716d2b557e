/** Serves the RPC Events.List: the events that this member has recorded, and its vitals. */
import {
  decodeEventsRequest,
  encodeEventsResponse,
  eventsResponse,
  memberEvent,
  type EventsRequest,
  type EventsResponse,
  type MemberEvent,
  type MemberVitals,
  type RemovedMember,
} from "../../../../../src/api/gen/events.ts";
import { copyBytes } from "../../../../../src/base/bytes.ts";
import type { UnaryCall } from "../../../../../src/grpc/service.ts";
import { EVENTS_PER_ITERATION } from "../../../../recorder/event-file.ts";
import { systemScheduler } from "../../../../base/runtime/scheduler.ts";
import { findSetAside } from "../../../../replica/storage/set-aside.ts";
import { headerOf } from "../../headers.ts";
import type { Principal } from "../../access/principal.ts";
import { answerInSlot } from "../reply-slots.ts";
import type { ReportContext } from "./context.ts";
import type { Replica } from "../../../../replica/consensus/replica.ts";

/** What any user may see. A new field is only for root until it is listed here. */
const PUBLIC_FIELDS = [
  "sequence",
  "unixMs",
  "kind",
  "cause",
  "durationMs",
  "isOngoing",
  "count",
  "worstMs",
  "worstUnixMs",
  "totalMs",
  "peer",
  "formerLeader",
  "term",
  "bytes",
  "limitBytes",
  "percent",
  "method",
  "lastSeenUnixMs",
  "isSummary",
  "version",
  "allCalls",
] as const satisfies readonly (keyof MemberEvent)[];

export function list(
  context: ReportContext,
  call: UnaryCall,
  message: Uint8Array,
  principal: Principal | null,
): void {
  const request = decodeEventsRequest(message);
  answerInSlot(context, call, () =>
    answer(context, call, request, !maySeeAll(context.replica, principal)),
  );
}

/** Whether the caller has the role root, or authentication is off, in which case `principal` is null. */
function maySeeAll({ machine }: Replica, principal: Principal | null): boolean {
  if (principal === null) return true;
  const error = machine.authorizer.checkRoot(principal);
  return error === null;
}

async function answer(
  context: ReportContext,
  call: UnaryCall,
  { sinceUnixMs, kinds, limit, vitalsOnly }: EventsRequest,
  isRedacted: boolean,
): Promise<void> {
  const { replica, events, recorder } = context;
  await events.load();
  const setAside = vitalsOnly || isRedacted ? null : await findSetAside(replica.dataDir);
  // Include what the recorder would otherwise record only at its next tick.
  recorder.flush();
  const found = vitalsOnly ? [] : events.list({ sinceUnixMs, kinds });
  const newest = limit === 0 ? found : found.slice(-limit);
  // Encode the events in batches, so that other work can run in between. The parts can simply be joined, because concatenated
  // protobuf messages of one type decode as a single message.
  const parts: Uint8Array[] = [];
  for (let at = 0; at < newest.length && !call.ended; at += EVENTS_PER_ITERATION) {
    if (at > 0) await systemScheduler.turn(call);
    const batch = newest.slice(at, at + EVENTS_PER_ITERATION);
    parts.push(encode({ events: batch.map(isRedacted ? redacted : withoutDetail) }));
  }
  const vitals = recorder.vitals(setAside);
  const otherFields = encode({
    header: headerOf(replica, replica.machine.store.revision),
    more: newest.length < found.length,
    isRedacted,
    oldestUnixMs: events.oldestUnixMs,
    removedMembers: removedMembersIn(replica, newest),
    vitals: isRedacted ? redactedVitals(vitals) : vitals,
  });
  call.reply({ parts: [...parts, otherFields] });
}

function removedMembersIn({ machine }: Replica, events: readonly MemberEvent[]): RemovedMember[] {
  const mentioned = new Set(events.flatMap(({ peer, formerLeader }) => [peer, formerLeader]));
  return [...mentioned].flatMap((id) => {
    const name = machine.members.nameOfRemoved(id);
    return name === null ? [] : { id, name };
  });
}

function encode(fields: Partial<EventsResponse>): Uint8Array {
  return copyBytes(encodeEventsResponse(eventsResponse(fields)));
}

/** Removes `detail`, which not even root gets: it holds internal data for the part of the member that recorded the event. */
function withoutDetail(event: MemberEvent): MemberEvent {
  return event.detail.length === 0 ? event : { ...event, detail: new Uint8Array(0) };
}

function redacted(event: MemberEvent): MemberEvent {
  const shown = Object.fromEntries(PUBLIC_FIELDS.map((name) => [name, event[name]]));
  return memberEvent({ ...shown, reason: event.reason && "only root sees the reason" });
}

function redactedVitals(vitals: MemberVitals): MemberVitals {
  const { mostConnections, repeatedWatchers } = vitals;
  const unnamed = { address: "", user: "" };
  return {
    ...vitals,
    mostConnections: mostConnections && { ...mostConnections, ...unnamed },
    repeatedWatchers: repeatedWatchers && { ...repeatedWatchers, ...unnamed },
  };
}
