/**
 * What the console's pages may ask its server: `GET /api/NAME?QUERY` with `Authorization: Bearer TOKEN`. The token is in the
 * query of the address that the command prints. Keys and prefixes in queries are the `text` of a `ShownKey`, and times are
 * milliseconds since 1970.
 *
 * Two answers are not JSON: that of `changes` (see `ChangeLine`), and that of `bytes?key=&revision=`, which is the exact value.
 */
import type { Diagnosis } from "../../src/reports/doctor-report.ts";
import type { EventsReport } from "../../src/reports/events-report.ts";
import type { HistoryReport, KeyVersion, ValueDiff } from "../../src/reports/history-report.ts";
import type { TreeLevel } from "../../src/reports/key-tree.ts";
import type { EndedLeases, Leases, Locks, Watchers } from "../../src/reports/holders-report.ts";
import type { Overview } from "../../src/reports/overview.ts";
import type { ShownKey } from "../../src/reports/report.ts";
import type { UsageBy, UsageReport } from "../../src/reports/usage-report.ts";
import type { ShownValue } from "../../src/reports/shown-value.ts";
import type { WritersReport } from "../../src/reports/writers-report.ts";

/** A call that a member has denied is repeated only after this pause. The doctor warns of a client that fails more often. */
export const DENIED_PAUSE_MS = 180_000;

interface Route<Query, Answer> {
  readonly query: Query;
  readonly answer: Answer;
}

export interface Routes {
  /** Only checks the token. */
  readonly login: Route<object, null>;
  readonly overview: Route<object, Overview>;
  /** The members' current counters and figures. The report has no events. */
  readonly vitals: Route<object, EventsReport>;
  readonly findings: Route<{ since?: number }, Diagnosis>;
  readonly events: Route<{ since?: number }, EventsReport>;
  /** One page of the keys and folders directly below a prefix. `from` is the `next` of the previous page. */
  readonly keys: Route<{ prefix: string; from?: string }, TreeLevel>;
  /** Null if the key does not exist. */
  readonly value: Route<{ key: string }, StoredValue | null>;
  /** With `before`, lists only the versions below that revision. */
  readonly history: Route<{ key: string; before?: number }, Versions>;
  /** Null if the version was compacted. */
  readonly version: Route<{ key: string; revision: number }, OpenedVersion | null>;
  /** The keys and bytes below a prefix, as a member has counted them. Null for etcd, which cannot count. */
  readonly usage: Route<{ prefix: string; by?: UsageBy; since?: number }, UsageReport | null>;
  /** Reads all keys if the member cannot count them. That is costly, so a page may ask for it only when the user clicks. */
  readonly usageScan: Route<{ prefix: string; by?: UsageBy }, UsageReport>;
  readonly writers: Route<{ prefix: string }, WritersReport>;
  /** With `id`, in hexadecimal, lists only that lease. */
  readonly leases: Route<{ id?: string }, Leases>;
  readonly endedLeases: Route<{ since?: number }, EndedLeases>;
  readonly locks: Route<{ prefix?: string }, Locks>;
  readonly watchers: Route<object, Watchers>;
}

export interface StoredValue {
  readonly value: ShownValue;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** In hexadecimal. */
  readonly lease: string | null;
}

/** The versions of a key, without their values. The route `version` decodes a value when the user opens that version. */
export interface Versions extends Omit<HistoryReport, "versions"> {
  readonly versions: readonly ListedVersion[];
}

export interface ListedVersion extends Omit<KeyVersion, "value" | "diff"> {
  /**
   * The shell command that restores this version or, for a deletion, the version before it. Null for the current version, and if
   * the version to restore was compacted.
   */
  readonly undoCommand: string | null;
  /** Whether the version to restore may have had a lease. If that lease has ended, the command writes the key without one. */
  readonly mayDropLease: boolean;
}

export interface OpenedVersion {
  readonly value: ShownValue;
  /** Null if there is no previous value to compare it with. */
  readonly diff: ValueDiff | null;
}

/**
 * The body of any answer whose status is not 200. 401 means that the token is missing, or is from an earlier run of the console.
 */
export interface Failure {
  readonly error: string;
}

/**
 * One line of the answer to `GET /api/changes?prefix=` or `?key=`. At most four lines are sent per second. The first line has
 * no changes. If the watch is interrupted, the last line is a failure.
 */
export type ChangeLine =
  | {
      /** The latest changes since the previous line, oldest first. */
      readonly changes: readonly Change[];
      /** How many older changes were left out of this line. */
      readonly skipped: number;
    }
  | Failure;

export interface Change {
  readonly key: ShownKey;
  readonly kind: "created" | "changed" | "deleted";
  readonly revision: number;
  /** The size of the value. */
  readonly bytes: number;
  /** When the console received the change. */
  readonly unixMs: number;
}
