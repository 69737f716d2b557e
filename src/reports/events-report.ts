/** What `readEvents` returns. src/api/event-kinds.ts says which fields each kind of event uses. */
import type { MemberEvent, MemberVitals, PeerVitals } from "../api/gen/events.ts";
import type { Report } from "./report.ts";

/** How an event reads by itself. A healthy cluster under load has only "info" and, on a busy machine, "warning". */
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
  /** Names, or the IDs of members that were removed. */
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

type Parts = "disk" | "process" | "traffic";

export type ShownVitals = Omit<MemberVitals, Parts | "peers"> & {
  readonly [Part in Parts]: NonNullable<MemberVitals[Part]>;
} & {
  readonly member: string;
  readonly memberId: string;
  readonly peers: readonly ShownPeer[];
  /** The caller's clock before and after the call. If the clocks agree, `unixMs` lies between them. */
  readonly askedUnixMs: number;
  readonly answeredUnixMs: number;
  /** The member's record begins here. */
  readonly oldestUnixMs: number;
};

export interface EventsReport extends Report {
  /** Of all members, oldest first. */
  readonly events: readonly ShownEvent[];
  /** The limit has left out older ones. */
  readonly more: boolean;
  /** One for each member that has answered. */
  readonly vitals: readonly ShownVitals[];
}

export interface EventsOptions {
  /** Leaves out the events that ended before. */
  readonly sinceUnixMs?: number;
  /** Only so many of the newest. */
  readonly limit?: number;
  readonly kinds?: readonly string[];
  readonly vitalsOnly?: boolean;
}
