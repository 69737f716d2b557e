/**
 * Declares the evidence that the rules judge. It is plain JSON without stored keys or values, and its times use the caller's
 * clock.
 */
import type { ShownEvent, ShownVitals } from "../events-report.ts";

export interface Evidence {
  readonly unixMs: number;
  readonly sinceUnixMs: number;
  /** If no member returns the member list, these are the given endpoints. */
  readonly members: readonly MemberEvidence[];
  /** Given endpoints at which another cluster answers. */
  readonly foreignEndpoints?: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Of all members, oldest first. They begin a little before `sinceUnixMs`, since a cause precedes its effects. */
  readonly events: readonly ShownEvent[];
  /** Null if the members were not compared. */
  readonly hashes: Hashes | null;
  /** Why the data of some or all voters was not compared; null if it was, or if there is only one. */
  readonly uncompared: string | null;
  /** Null if no member was asked, because none counts the writes. */
  readonly growth: Growth | null;
  /** The longest time for which a client has been waiting for a lock. */
  readonly lockWaitMs?: number;
}

export interface Growth {
  /** Every member that counts the writes has answered. */
  readonly isComplete: boolean;
  /** Until a member reaches its quota; null if the store does not grow steadily. */
  readonly fullInMs: number | null;
  readonly limits: readonly LimitUse[];
}

/** Of a prefix with a size limit. */
export interface LimitUse {
  readonly usedBytes: number;
  readonly limitBytes: number;
}

export interface MemberEvidence {
  readonly name: string;
  readonly isLearner: boolean;
  /** Why it does not answer; null if it does. */
  readonly silence: string | null;
  /** The client URLs that it advertises, if it answers at none of them and these refuse connections. */
  readonly refusingUrls?: readonly string[];
  readonly status: Status | null;
  readonly readings: Readings | null;
  /** Null for etcd and older releases. */
  readonly vitals: ShownVitals | null;
}

export interface Status {
  readonly version: string;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  /** Why the member serves no data, if it has said so. */
  readonly sidelined?: "suspended" | "keptOut";
  readonly appliedIndex: number;
  readonly storeBytes: number;
  readonly usedBytes: number;
  /** 0 if there is none, or the member does not report it. */
  readonly quotaBytes: number;
}

/** What both the vitals and etcd's metrics tell. */
export interface Readings {
  /** How far its clock is ahead of the caller's, give or take `errorMs`. */
  readonly clock: { readonly aheadMs: number; readonly errorMs: number } | null;
  readonly links: readonly Link[];
  readonly certificates: readonly { readonly use: string; readonly notAfterUnixMs: number }[];
  readonly isDiskFull: boolean;
  /** The median of recent writes of the WAL. From metrics, a lower bound of it since the process started. */
  readonly usualWrite: { readonly ms: number; readonly samples: number };
  /** Only from metrics, which count since the process started and do not tell when something happened. */
  readonly totals: Totals | null;
}

export interface Link {
  readonly peer: string;
  readonly isConnected: boolean;
  /** For how long it has been connected, or not; null if that is not known. */
  readonly stateMs: number | null;
  /** A round trip takes at least so long, even while both members are idle; null if too few were measured. */
  readonly roundTripMs: number | null;
}

export interface Totals {
  readonly startedUnixMs: number;
  readonly leaderChanges: number;
  /** One in a hundred durable writes of the WAL took longer. */
  readonly walWriteMs: number;
}

export interface Alarm {
  /** Null if the alarm names no member. */
  readonly member: string | null;
  /** A freeze is the alarm CORRUPT that a switch to another cluster raises. */
  readonly type: "nospace" | "corrupt" | "freeze";
}

export interface Hashes {
  readonly revision: number;
  /** Only those with the same compact revision, which can be compared. */
  readonly members: readonly { readonly name: string; readonly hash: number }[];
}
