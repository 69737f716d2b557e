/**
 * What the console's pages may ask its server: `GET /api/NAME?QUERY` with `Authorization: Bearer TOKEN`. The token is in the
 * query of the address that the command prints. Keys and prefixes in queries are the `text` of a `ShownKey`, and times are
 * milliseconds since 1970.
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

interface Route<Query, Answer> {
  readonly query: Query;
  readonly answer: Answer;
}

export interface Routes {
  readonly overview: Route<object, Overview>;
  /** Without events. */
  readonly vitals: Route<object, EventsReport>;
  readonly findings: Route<{ since?: number }, Diagnosis>;
  readonly events: Route<{ since?: number }, EventsReport>;
  readonly keys: Route<{ prefix: string; from?: string }, TreeLevel>;
  /** Null if the key does not exist. */
  readonly value: Route<{ key: string }, StoredValue | null>;
  readonly history: Route<{ key: string; before?: number }, Versions>;
  /** Null if it was compacted. */
  readonly version: Route<{ key: string; revision: number }, OpenedVersion | null>;
  /** Null if the member cannot count. */
  readonly usage: Route<{ prefix: string; by?: UsageBy; since?: number }, UsageReport | null>;
  /** Reads all keys if the member cannot count, so a page must not ask for it by itself. */
  readonly usageScan: Route<{ prefix: string; by?: UsageBy }, UsageReport>;
  readonly writers: Route<{ prefix: string }, WritersReport>;
  readonly leases: Route<object, Leases>;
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

/** Without their values: the route `version` decodes one when it is opened. */
export interface Versions extends Omit<HistoryReport, "versions"> {
  readonly versions: readonly ListedVersion[];
}

export interface ListedVersion extends Omit<KeyVersion, "value" | "diff"> {
  /** The shell command that brings this version back, or for a deletion, the one before it. Null if it is the current one. */
  readonly undoCommand: string | null;
}

export interface OpenedVersion {
  readonly value: ShownValue;
  /** Null if there is no previous value to compare it with. */
  readonly diff: ValueDiff | null;
}

/** The body of any answer whose status is not 200. 401 means that the token is missing, or that of an earlier run. */
export interface Failure {
  readonly error: string;
}

/** `GET /api/changes?prefix=` answers with one of these in each line, at most four times a second. The first has no changes. */
export type ChangeLine =
  | {
      /** The newest ones, oldest first. */
      readonly changes: readonly Change[];
      /** How many older ones were left out of this line. */
      readonly skipped: number;
    }
  | Failure;

export interface Change {
  readonly key: ShownKey;
  readonly kind: "created" | "changed" | "deleted";
  readonly revision: number;
  readonly bytes: number;
  /** When the console has received it. */
  readonly unixMs: number;
}
