/**
 * The report of the members' recorded events, which `readEvents` in events.ts returns. Each `Shown…` type is a protobuf message
 * prepared for display, with names and with IDs as strings. src/api/event-kinds.ts says which fields each kind of event uses.
 */
import type { MemberEvent, MemberVitals, PeerVitals } from "../api/gen/events.ts";
import type { Report } from "./report.ts";

/** The severity of an event taken by itself. A healthy cluster under load has only "info" and, on a busy machine, "warning". */
export type EventSeverity = "info" | "warning" | "problem";

/** Fields that an event does not use are 0, false, or empty. */
export interface ShownEvent extends Omit<
  MemberEvent,
  "peer" | "formerLeader" | "leaseId" | "detail"
> {
  /** The name of the member that has recorded it. */
  readonly member: string;
  readonly memberId: string;
  readonly severity: EventSeverity;
  /** One sentence, without the member and the time. */
  readonly text: string;
  /** `peer` and `formerLeader` are names, or IDs if the names are unknown. */
  readonly peer: string;
  readonly formerLeader: string;
  readonly peerId: string;
  readonly formerLeaderId: string;
  /** In hexadecimal, as `lease list` prints it. */
  readonly leaseId: string;
}

export interface ShownPeer extends Omit<PeerVitals, "id"> {
  readonly id: string;
  readonly name: string;
}

/** The nested messages of `MemberVitals`. They may be null on the wire, but never in a report. */
type Parts = "disk" | "process" | "traffic";

/** A member's vitals: the figures that it reports about its present state. */
export type ShownVitals = Omit<MemberVitals, Parts | "peers"> & {
  readonly [Part in Parts]: NonNullable<MemberVitals[Part]>;
} & {
  readonly member: string;
  readonly memberId: string;
  readonly peers: readonly ShownPeer[];
  /** The caller's clock before and after the call. `unixMs` is the member's clock, and lies between them if both agree. */
  readonly askedUnixMs: number;
  readonly answeredUnixMs: number;
  /** The time at which the member's record of events begins. */
  readonly oldestUnixMs: number;
};

export interface EventsReport extends Report {
  /** The events of all members, oldest first. */
  readonly events: readonly ShownEvent[];
  /** Whether the limit has left out older events. */
  readonly more: boolean;
  /** One for each member that has answered. */
  readonly vitals: readonly ShownVitals[];
}

export interface EventsOptions {
  /** Leaves out the events that ended before this time. */
  readonly sinceUnixMs?: number;
  /** Returns only this many of the newest events; 0 means all. */
  readonly limit?: number;
  readonly kinds?: readonly string[];
  readonly vitalsOnly?: boolean;
}
