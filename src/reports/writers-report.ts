/**
 * The report of which clients write most, and under which prefixes, with the texts that the command line and the console show for
 * it. Each member knows only the writes of its own clients, so `writers.ts` builds the report from the counts of all members.
 */
import type { Report, ShownKey } from "./report.ts";
import { weightOf } from "./writers-load.ts";

const SHOWN_MAX = 10;

/** The `client` of the rows that add up all clients that are not named. */
export const OTHER_CLIENTS = "other clients";

/** A row of the report: the writes of one client under one prefix. */
export interface Writer {
  /** The client as people would name it: its user or certificate, its program, and its address. */
  readonly client: string;
  /**
   * The prefix of a Kubernetes resource, such as `/registry/pods/`, or else the first segment of the keys. Empty in the row that
   * adds up the client's remaining writes.
   */
  readonly prefix: ShownKey;
  /** `prefix` plus the namespace or next segment that has most of the writes, such as `/registry/pods/prod/`; null if none. */
  readonly mostlyUnder: ShownKey | null;
  /** Puts and deletes. */
  readonly writesPerSecond: number;
  /** Keys and values of the puts. */
  readonly bytesPerSecond: number;
  /** The puts that were rejected for lack of space. They are part of the two rates above. */
  readonly rejectedPerSecond: number;
  readonly rejectedBytesPerSecond: number;
  /** The names of the members to which the client has sent these writes. */
  readonly members: readonly string[];
}

/** The size limit of a prefix, and how much of it is used. */
export interface ShownLimit {
  readonly prefix: ShownKey;
  readonly limitBytes: number;
  /** The size of the current versions of the keys under the prefix. */
  readonly usedBytes: number;
}

export interface WritersReport extends Report {
  /** The writers with the most bytes come first. */
  readonly writers: readonly Writer[];
  /** The rates are averages over this time, which is at most a minute unless the option `sinceStart` was given. */
  readonly windowMs: number;
  /** The time until a member reaches its quota at the recent growth; null if none does, or if that is not known. */
  readonly fullInMs: number | null;
  /** The prefixes that have a size limit. */
  readonly limits: readonly ShownLimit[];
  /** Set if the user lacks the role root, and so does not see all clients. */
  readonly isPartial?: true;
}

/** Returns the busiest writers for display, the busiest first. Deletes count too, although they have no bytes. */
export function busiestWriters(writers: readonly Writer[]): Writer[] {
  const weigh = (one: Writer): number => weightOf(one.writesPerSecond, one.bytesPerSecond);
  return writers.toSorted((a, b) => weigh(b) - weigh(a)).slice(0, SHOWN_MAX);
}

export function acceptedBytesPerSecond(writer: Writer): number {
  return writer.bytesPerSecond - writer.rejectedBytesPerSecond;
}

/** The share of the writes that lacked space, such as "80%"; "-" if none did. */
export function rejectedText({ rejectedPerSecond, writesPerSecond }: Writer): string {
  if (rejectedPerSecond === 0) return "-";
  return `${Math.max(1, Math.round((100 * rejectedPerSecond) / writesPerSecond))}%`;
}

/** Describes where the client writes, such as "/registry/pods/ (mostly prod/)". */
export function prefixTextOf({ prefix, mostlyUnder }: Writer): string {
  if (prefix.text === "") return "(other)";
  if (mostlyUnder === null) return prefix.text;
  return `${prefix.text} (mostly ${mostlyUnder.text.slice(prefix.text.length)})`;
}
