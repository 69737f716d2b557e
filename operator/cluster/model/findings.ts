/**
 * Declares what the journal records about the data on the members' volumes. It is recorded because a member that is stopped or
 * restarting cannot report it again. Releases before 0.5.0 keep these records, but ignore them.
 */
import type { Backoff } from "../../../src/base/backoff.ts";
import type { HistoryHash } from "../../members/port.ts";

/** The journal's ConfigMap repeats `Comparison.witnesses` under this key, which backup Jobs and the archiver mount. */
export const WITNESSES_KEY = "witnesses";

/** Why the other members may not contain the data on a claim. */
export interface Doubt {
  /**
   * - "differs": its hash is not that of the other members.
   * - "apart": it has, or may have, writes that the other members never had.
   * - "otherHistory": it has the data of another cluster.
   */
  readonly reason: "differs" | "apart" | "otherHistory";
  /** The cluster whose data the disk has. Null if the member has never reported it. */
  readonly clusterId: string | null;
  /** The last index of the disk's log. Null if it is unknown, or if the member still receives the cluster's entries. */
  readonly end: number | null;
  /** The UIDs of the tasks that existed before this was known, and so cannot be a decision about it. */
  readonly earlierTasks: readonly string[];
  /** Set if the operator has fenced the member, so that the others can serve without it. */
  readonly isFenced?: true;
  /** Set once the data up to `end` is no longer wanted. */
  readonly isGivenUp?: true;
}

/** The state of a claim when a recovery or a restore began. The operation may delete the claim only in that state. */
export interface CoveredState {
  /** Null if any cluster's data is covered. */
  readonly clusterId: string | null;
  /** The last index of the log that is covered. Null if the member takes writes until the operation stops it. */
  readonly end: number | null;
  /** What the status had reported against the claim when a person asked for the operation. */
  readonly doubt?: Doubt["reason"];
}

/** Members whose hashes differ. */
export interface Mismatch {
  /** The IDs of the members, with one group for each hash. */
  readonly groups: readonly (readonly string[])[];
  /** The IDs of the members that a majority of witnesses has outvoted. Empty if there is no such majority. */
  readonly outvoted: readonly string[];
  /** False after the first of two comparisons. */
  readonly isConfirmed: boolean;
  /** As in `Doubt`. */
  readonly earlierTasks: readonly string[];
}

/** The last comparison of the members' hashes. */
export interface Comparison {
  /** The number of comparisons so far. */
  readonly count: number;
  readonly at: string;
  readonly clusterId: string | null;
  /** The IDs of the members that were compared. Absent before 0.6.0. */
  readonly members?: readonly string[];
  /** Set if it began after `comparisonRequestedAt` was written. */
  readonly wasRequested?: true;
  /** The `copyId` of each member, by member ID, when all members last agreed. */
  readonly witnesses: Readonly<Record<string, string>>;
  /** Absent if the hashes were equal. */
  readonly mismatch?: Mismatch;
  /** The operation RepairCorruption that asked for the comparison, and the members that alarms named when it began. */
  readonly repair?: { readonly operation: string; readonly alarms: readonly string[] };
}

/** Which members to ask for their hashes. */
export interface HashOrder {
  /** Whether all members are at `revision`. */
  readonly isIdle: boolean;
  /** Changes when earlier hashes no longer answer the question, for example because a member was replaced. */
  readonly key: string;
  /** The names of the members. */
  readonly members: readonly string[];
  readonly revision: number;
  /** Why the members cannot be asked now. Null if they can. */
  readonly obstacle: string | null;
  /** The pauses after attempts that fail. */
  readonly retry: Backoff;
}

/** Why a comparison does not finish. */
export interface HashTrouble {
  readonly why: string;
  /** The names of the members that gave no hash in the last attempt. */
  readonly members: readonly string[];
  /** The attempts that have failed in a row. */
  readonly failures: number;
}

/** Hashes at one revision and one compact revision, by the name of the member. */
export type Hashes = ReadonlyMap<string, HistoryHash>;

/** The previous data of a restore or a seed, on the first member's volume. */
export interface SetAsideCopy {
  /** The nonce of the restore that has set the data aside. */
  readonly id: string;
  readonly bytes: number;
  /** Whether a seed has set it aside. The task of any other restore has acknowledged the loss of the data. */
  readonly isFromSeed: boolean;
  /** When the data was set aside. Absent if only the member has reported the copy, or 0.5.0 has recorded it. */
  readonly time?: string;
  /** As `previousRevision` of the restore. */
  readonly revision?: number;
}

export interface SetAsideRecord {
  /** The claim that has the copies. */
  readonly claimUid: string;
  readonly copies: readonly SetAsideCopy[];
}
