/** The report of `diagnose` in doctor.ts, which `quorate ctl doctor` prints and the console shows. */
import type { Report } from "./report.ts";

/** A "problem" has caused failed calls or a loss of redundancy, or soon will. A "warning" deserves a look. */
export type FindingSeverity = "problem" | "warning" | "ok";

/**
 * The cause of a finding, for programs. An election is reported under the kind of its cause, or as `election` if none is known.
 */
export type FindingKind =
  | "down"
  | "unreachable"
  | "crashed"
  | "restarted"
  | "paused"
  | "stalled"
  | "stuck"
  | "throttled"
  | "slowDisk"
  | "volatileDisk"
  | "slowNetwork"
  | "partition"
  | "election"
  | "noQuorum"
  | "behind"
  | "quota"
  | "prefixLimit"
  | "fragmented"
  | "diskFull"
  | "memory"
  | "clock"
  | "certificate"
  | "damaged"
  /** Members have different data or histories, or the endpoints belong to different clusters. */
  | "differs"
  | "frozen"
  /** A standby or a read replica fails to keep up with the cluster that it follows. */
  | "following"
  /** Another cluster with the same history may be accepting writes too. */
  | "secondWriter"
  | "heavyCaller"
  | "overloaded"
  | "slowWatcher"
  | "connections"
  | "slowCalls"
  | "failedCalls"
  | "failingClient"
  | "stuckClient"
  | "rejectedConnections"
  | "leasesEnded"
  | "emptyLeases"
  /** Only with the severity `ok`: `cause` names earlier data on a member's volume, and how to restore or delete it. */
  | "setAside"
  /** Only with the severity `ok`: `cause` says what was checked, and what was not. */
  | "checked";

export interface Finding {
  readonly severity: FindingSeverity;
  readonly kind: FindingKind;
  /** The name of the member at fault; null if it is the cluster as a whole. */
  readonly member: string | null;
  /** When it began; null if that is not known. */
  readonly unixMs: number | null;
  /** False if it is over. */
  readonly isOngoing: boolean;
  /** `cause`, `effect`, and `remedy` are sentences. The last two are empty if the severity is `ok`. */
  readonly cause: string;
  readonly effect: string;
  readonly remedy: string;
}

export interface Unchecked {
  /** Such as "disk speed". */
  readonly subject: string;
  /** A clause, such as "m2 did not answer". A subject may have several. */
  readonly reason: string;
  /** Set if there was only too little to measure, as in a new or idle cluster. */
  readonly lacksSamples?: true;
}

export interface Diagnosis extends Report {
  readonly unixMs: number;
  /** Events before this time were left out. */
  readonly sinceUnixMs: number;
  /**
   * Ongoing findings come first, then those that are over, then those with the severity `ok`. In each group, problems come before
   * warnings. Ongoing findings list causes before their symptoms, and the others are sorted by time.
   */
  readonly findings: readonly Finding[];
  readonly notChecked: readonly Unchecked[];
}
