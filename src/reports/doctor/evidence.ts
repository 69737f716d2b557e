/**
 * Declares the evidence that the rules of `doctor` judge. It is plain JSON without stored keys or values. Its times use the clock
 * of the caller, which is the machine that runs `doctor`. etcd has no vitals, so its metrics are read
 * instead.
 */
import type { ShownEvent, ShownVitals } from "../events-report.ts";

export interface Evidence {
  /** When the evidence was gathered. */
  readonly unixMs: number;
  /** The start of the period that `doctor` examines. */
  readonly sinceUnixMs: number;
  /** If no member returns the member list, the endpoints that the user gave stand for the members. */
  readonly members: readonly MemberEvidence[];
  /** Endpoints that the user gave, but at which another cluster answers. */
  readonly foreignEndpoints?: readonly string[];
  /** Endpoints that the user gave, but at which no member answers. */
  readonly strayEndpoints?: readonly { readonly endpoint: string; readonly reason: string }[];
  /** The client certificate with which `doctor` itself has connected, and its common name. */
  readonly ownCertificate?: { readonly user: string; readonly notAfterUnixMs: number } | null;
  readonly alarms: readonly Alarm[];
  /** The events of all members, oldest first. They begin a little before `sinceUnixMs`, since a cause precedes its effects. */
  readonly events: readonly ShownEvent[];
  /** Null if the members were not compared. */
  readonly hashes: Hashes | null;
  /** Why the data of some or all voters was not compared; null if it was, or if there is only one voter. */
  readonly uncompared: string | null;
  /** Null if no member was asked, because none counts the writes. */
  readonly growth: Growth | null;
  /** The longest time for which a client has been waiting for a lock. */
  readonly lockWaitMs?: number;
  readonly standstills?: readonly Standstill[];
}

/** A member that has not advanced while `doctor` watched it, although it lacks these entries or revisions. */
export interface Standstill {
  readonly member: string;
  readonly entries: number;
  readonly revisions: number;
  /** Whether it knows that they are committed, so that it only has to apply them. */
  readonly hasEntries: boolean;
}

export interface Growth {
  /** Whether every member that counts the writes has answered. */
  readonly isComplete: boolean;
  /** The time until a member reaches its quota; null if the store does not grow steadily. */
  readonly fullInMs: number | null;
  readonly limits: readonly LimitUse[];
}

/** The size and the limit of a prefix that has a size limit. */
export interface LimitUse {
  readonly usedBytes: number;
  readonly limitBytes: number;
}

export interface MemberEvidence {
  readonly name: string;
  readonly isLearner: boolean;
  /** Whether the member answers at an endpoint that the user gave. */
  readonly isEndpoint?: boolean;
  /** Why the member does not answer; null if it does. */
  readonly silence: string | null;
  /** The client URLs that the member advertises, if it answers at none of them and they refuse connections. */
  readonly refusingUrls?: readonly string[];
  readonly status: Status | null;
  readonly readings: Readings | null;
  /** Null for etcd. */
  readonly vitals: ShownVitals | null;
}

export interface Status {
  readonly version: string;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  /**
   * Why the member serves no data, if it has said so. It is "suspended" if its disk is empty or an older copy, "keptOut" if
   * it has another history than the majority, and "outvoted" if it has the same history but other data.
   */
  readonly sidelined?: "suspended" | "keptOut" | "outvoted";
  readonly appliedIndex: number;
  readonly storeBytes: number;
  readonly usedBytes: number;
  /** 0 if there is no quota, or the member does not report it. */
  readonly quotaBytes: number;
}

/** Figures that can be taken from either a member's vitals or etcd's metrics. */
export interface Readings {
  /** How far the member's clock is ahead of the caller's, give or take `errorMs`. */
  readonly clock: { readonly aheadMs: number; readonly errorMs: number } | null;
  readonly links: readonly Link[];
  readonly certificates: readonly { readonly use: string; readonly notAfterUnixMs: number }[];
  readonly isDiskFull: boolean;
  /** The median duration of recent WAL writes. From metrics, it is a lower bound of the median since the process started. */
  readonly usualWrite: { readonly ms: number; readonly samples: number };
  /** Only from metrics, which count since the process started and do not tell when something happened. */
  readonly totals: Totals | null;
}

export interface Link {
  readonly peer: string;
  readonly isConnected: boolean;
  /** How long the link has been in its present state, connected or not; null if that is not known. */
  readonly stateMs: number | null;
  /** A round trip takes at least this long, even while both members are idle; null if too few were measured. */
  readonly roundTripMs: number | null;
}

/** Counts since the member's process started. */
export interface Totals {
  readonly startedUnixMs: number;
  readonly leaderChanges: number;
  /** The 99th percentile of the duration of durable writes to the WAL. */
  readonly walWriteMs: number;
}

export interface Alarm {
  /** Null if the alarm names no member. */
  readonly member: string | null;
  /** A freeze is the alarm CORRUPT that stops writes while another cluster takes over from this one (a switch). */
  readonly type: "nospace" | "corrupt" | "freeze";
}

/** The hashes of the members' data at one revision. */
export interface Hashes {
  readonly revision: number;
  /** Only the members with the same compact revision, since only their hashes can be compared. */
  readonly members: readonly {
    readonly name: string;
    readonly hash: number;
    readonly isWitness: boolean;
  }[];
}
