/**
 * Reports which clients write the most, and under which prefixes, for the command line and the console. Each member counts the
 * writes of its own clients, and this file adds up those counts. Clients and prefixes are ranked by weight, which is the bytes
 * written plus a fixed amount for each write.
 *
 * A row of the report is one client under one prefix, such as `/registry/pods/`. The row can add that its writes are
 * `mostlyUnder` a longer prefix, such as `/registry/pods/prod/`. `WriteLoad` finds that prefix by a majority vote: each count
 * votes for its longer prefix `inner` with the weight `lead`, and a winner that surely has most of the weight is `dominant`.
 */
import { Usage } from "../api/gen/methods.ts";
import type { PrefixLimitState, WriterCount } from "../api/gen/usage.ts";
import { fromKey, type Key, toKey } from "../base/bytes.ts";
import type { Client } from "../client/client.ts";
import { askEach, byName, type Survey, surveyMembers } from "./members.ts";
import { printable, shownKey } from "./report.ts";
import { WriteLoad } from "./writers-load.ts";
import {
  OTHER_CLIENTS,
  type ShownLimit,
  type Writer,
  type WritersReport,
} from "./writers-report.ts";

/** The number of clients that are listed by name. Further clients share the rows of `OTHER_CLIENTS`. */
const CLIENTS_MAX = 10;
/**
 * A client has rows for at most this many prefixes. Further prefixes share one row, as do those below `PREFIX_SHARE_MIN` that
 * have no rejected writes.
 */
const PREFIXES_MAX = 5;
const PREFIX_SHARE_MIN = 0.01;
/**
 * Rates are computed over at least this time. Otherwise a member that has just started would show single writes as high rates.
 */
const WINDOW_MS_MIN = 1_000;

export interface WritersOptions {
  /** Only the writes and limits that may concern keys with this prefix. */
  readonly prefix?: Uint8Array | undefined;
  /** The cluster's members, if the caller has asked for them already. */
  readonly survey?: Survey | undefined;
  /** The writes since each member started, instead of those of the last minute. */
  readonly sinceStart?: boolean;
}

/** The writes of one client under one prefix, as one member has counted them over the last `windowMs`. */
export interface MemberCount extends WriterCount {
  readonly member: string;
  readonly windowMs: number;
}

export async function readWriters(
  client: Client,
  { prefix, survey, sinceStart = false }: WritersOptions = {},
): Promise<WritersReport> {
  const members = survey ?? (await surveyMembers(client));
  const { answers, gaps } = await askEach(
    client,
    members,
    Usage.listWriters,
    { sinceStart },
    "the list of writers",
  );
  const responses = answers.map(({ response }) => response);
  const wantedPrefix = prefix === undefined ? "" : toKey(prefix);
  const longestMs = Math.max(0, ...responses.map(({ windowMs }) => windowMs));
  const counts = answers.flatMap(({ member, response: { writers, windowMs } }) =>
    writers
      .filter((count) => overlaps(count, wantedPrefix))
      // Members start at different times. With one window for all, the rates are in proportion to what was written.
      .map((count) => ({
        ...count,
        member: member.label,
        windowMs: sinceStart ? longestMs : windowMs,
      })),
  );
  // Each member forecasts when the quota will be reached. It reports -1 for never, or if it does not know.
  const forecasts = responses.map(({ fullInMs }) => fullInMs).filter((ms) => ms >= 0);
  const isPartial = responses.some((response) => response.isPartial);
  return {
    writers: mergeWriters(counts),
    windowMs: longestMs,
    fullInMs: forecasts.length === 0 ? null : Math.min(...forecasts),
    limits: showLimits(
      responses.flatMap(({ limits }) => limits),
      wantedPrefix,
    ),
    ...(isPartial && { isPartial }),
    gaps: isPartial
      ? [...gaps, "Could not get the clients of other users: that needs the role root."]
      : gaps,
  };
}

/** Merges the members' counts into rows, those with the most bytes first. Each count is in exactly one row. */
export function mergeWriters(counts: readonly MemberCount[]): Writer[] {
  // A count with `isOthers` is a member's sum for the clients that it does not name.
  const named = counts.filter(({ isOthers }) => !isOthers);
  const unnamed = counts.filter(({ isOthers }) => isOthers);
  const byClient = heaviestFirst(named, ({ host, program, user }) => `${host} ${program} ${user}`);
  const topClients = byClient.slice(0, CLIENTS_MAX);
  const others = [...byClient.slice(CLIENTS_MAX).flat(), ...unnamed];
  return [
    ...topClients.flatMap((group) => rowsOf(clientText(group), group)),
    ...rowsOf(OTHER_CLIENTS, others),
  ].toSorted(
    (a, b) => b.bytesPerSecond - a.bytesPerSecond || b.writesPerSecond - a.writesPerSecond,
  );
}

/**
 * Returns the size limits that may concern keys under `prefix`. If members differ about a limit, the report of the member that is
 * nearest to its limit is used.
 */
export function showLimits(states: readonly PrefixLimitState[], prefix: string): ShownLimit[] {
  const fullestFirst = states
    .filter((state) => overlaps(state, prefix))
    .toSorted((a, b) => b.usedBytes / b.limitBytes - a.usedBytes / a.limitBytes);
  const byPrefix = Map.groupBy(fullestFirst, (state) => toKey(state.prefix));
  const fullestOfEachPrefix = [...byPrefix.values()].flatMap((group) => group.slice(0, 1));
  return fullestOfEachPrefix.map((state) => ({ ...state, prefix: shownKey(state.prefix) }));
}

/** Whether a key can have both prefixes. */
function overlaps({ prefix }: { readonly prefix: Uint8Array }, wantedPrefix: string): boolean {
  const countedPrefix = toKey(prefix);
  return countedPrefix.startsWith(wantedPrefix) || wantedPrefix.startsWith(countedPrefix);
}

/** Returns a client's rows: one for each of its heaviest prefixes, and one with an empty prefix for the rest. */
function rowsOf(client: string, counts: readonly MemberCount[]): Writer[] {
  const weightMin = loadOf(counts).weight * PREFIX_SHARE_MIN;
  const withPrefix = counts.filter(({ prefix }) => prefix.length > 0);
  const byPrefix = heaviestFirst(withPrefix, ({ prefix }) => toKey(prefix));
  const topGroups = byPrefix.filter(
    (group, rank) =>
      rank < PREFIXES_MAX && (loadOf(group).weight >= weightMin || loadOf(group).rejected > 0),
  );
  const countsInTopGroups = new Set(topGroups.flat());
  // The row for the rest mixes prefixes, and must have no `mostlyUnder`. With a `lead` of 0, its counts have no vote.
  const restGroup = counts
    .filter((count) => !countsInTopGroups.has(count))
    .map((count) => ({ ...count, prefix: new Uint8Array(0), lead: 0 }));
  return [...topGroups, restGroup].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const { writes, bytes, rejected, rejectedBytes, dominant } = loadOf(group);
    return {
      client,
      prefix: shownKey(first.prefix),
      mostlyUnder: dominant === "" ? null : shownKey(fromKey(dominant as Key)),
      writesPerSecond: writes,
      bytesPerSecond: bytes,
      rejectedPerSecond: rejected,
      rejectedBytesPerSecond: rejectedBytes,
      members: [...new Set(group.map(({ member }) => member))].toSorted(byMemberName),
    };
  });
}

/** Groups the counts by `idOf`, and sorts the groups by weight. */
function heaviestFirst(
  counts: readonly MemberCount[],
  idOf: (count: MemberCount) => string,
): MemberCount[][] {
  return [...Map.groupBy(counts, idOf).values()]
    .map((group) => ({ group, weight: loadOf(group).weight }))
    .toSorted((a, b) => b.weight - a.weight)
    .map(({ group }) => group);
}

/** Adds up the counts as rates per second. */
function loadOf(counts: readonly MemberCount[]): WriteLoad {
  const load = new WriteLoad();
  for (const { writes, bytes, rejected, rejectedBytes, inner, lead, windowMs } of counts) {
    const seconds = Math.max(WINDOW_MS_MIN, windowMs) / 1000;
    load.add({
      writes: writes / seconds,
      bytes: bytes / seconds,
      rejected: rejected / seconds,
      rejectedBytes: rejectedBytes / seconds,
      inner: toKey(inner),
      lead: lead / seconds,
    });
  }
  return load;
}

/** Such as "apiserver at 10.0.0.7 (grpc-go/1.71.0)". All clients of a Unix socket have an empty host. */
function clientText(counts: readonly MemberCount[]): string {
  const { host = "", user = "", program = "" } = counts.at(-1) ?? {};
  const where = host || "a Unix socket";
  const who = user === "" ? where : `${user} at ${where}`;
  return printable(program === "" ? who : `${who} (${program})`);
}

function byMemberName(a: string, b: string): number {
  return byName({ name: a }, { name: b });
}
