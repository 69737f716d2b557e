/** The result of `readHistory`: one page of the versions of a key, which `quorate ctl history` and the console show. */
import type { Report, ShownKey } from "./report.ts";
import type { ShownValue } from "./shown-value.ts";

export interface HistoryReport extends Report {
  readonly key: ShownKey;
  /** The newest first. */
  readonly versions: readonly KeyVersion[];
  /** To get the next page, pass this to `readHistory` as `beforeRevision`. Null on the last page. */
  readonly nextBeforeRevision: number | null;
}

export interface KeyVersion {
  readonly revision: number;
  readonly kind: "created" | "changed" | "deleted";
  /** Counts the puts since the key was created, from 1; 0 for a deletion. */
  readonly version: number;
  /** Hexadecimal; null without a lease. */
  readonly lease: string | null;
  /** The latest time at which the change can have been made; usually less than a second late. Null if unknown. */
  readonly unixMs: number | null;
  /** The earliest time at which the change can have been made; null if unknown. */
  readonly earliestUnixMs: number | null;
  /** The change may be much older than `unixMs`: show it as "before …". */
  readonly isTimeVague: boolean;
  /** Null if unknown; empty if authentication was off or a lease expired. */
  readonly user: string | null;
  /** Null if unknown. */
  readonly cause: "request" | "rangeDelete" | "leaseRevoked" | "leaseExpired" | null;
  /** `user` and `cause` as display text, such as "alice", "alice, with a range of keys", "its lease expired" or "unknown". */
  readonly by: string;
  /** Where the version was read. An archive may still have versions that a compaction has deleted from the store. */
  readonly source: "store" | "archive";
  /** Null for a deletion. */
  readonly value: ShownValue | null;
  /**
   * The difference from the previous value. Null unless `kind` is "changed". Also null if either value is unknown, is encrypted,
   * or holds a Kubernetes Secret whose content is hidden.
   */
  readonly diff: ValueDiff | null;
}

/** When a revision was written, and by whom. */
export type RevisionOrigin = Pick<
  KeyVersion,
  "revision" | "unixMs" | "earliestUnixMs" | "isTimeVague" | "user" | "cause" | "by"
>;

/** The result of `readPrefixHistory`. */
export interface PrefixHistoryReport extends Report {
  readonly prefix: ShownKey;
  /** The newest first. */
  readonly revisions: readonly PrefixRevision[];
  readonly nextBeforeRevision: number | null;
}

export interface PrefixRevision extends RevisionOrigin {
  /** The number of keys under the prefix that the revision has changed. `changes` has the first of them. */
  readonly count: number;
  readonly changes: readonly (Pick<KeyVersion, "kind" | "lease" | "value" | "diff"> & {
    readonly key: ShownKey;
  })[];
}

export interface ValueDiff {
  /** A unified diff without file names: each line begins with "@@", "+", "-" or a space. Empty if the texts are equal. */
  readonly lines: readonly string[];
  /** Whether there may be more differences than `lines` shows. If `lines` is empty, only the values' beginnings were compared. */
  readonly isCut: boolean;
}
