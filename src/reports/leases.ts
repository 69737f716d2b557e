/**
 * Reports which client holds which lease, as in `quorate ctl lease list --holders`, and why leases have ended. Each member knows
 * only a part of that, so all are asked and their answers are merged.
 *
 * A `Survey` lists the members, and which of them could be reached. The `gaps` of a report are sentences that tell the user what
 * could not be found out, and why.
 */
import type {
  ClientInfo,
  EndedLeasesRequest,
  EndedLeasesResponse,
  HeldLeasesRequest,
  LeaseEnd,
  LeaseInfo,
} from "../api/gen/holders.ts";
import { leaseInfo } from "../api/gen/holders.ts";
import { Holders } from "../api/gen/methods.ts";
import { type EndReason, isClusterFault, toEndReason } from "../api/lease-ends.ts";
import { hex16 } from "../base/hex.ts";
import { EMPTY, toKey } from "../base/bytes.ts";
import { timeText } from "../base/time-text.ts";
import type { Client } from "../client/client.ts";
import { toClientError } from "../client/error.ts";
import type { EndedLease, EndedLeases, Leases, ShownClient, ShownLease } from "./holders-report.ts";
import { explainEnd } from "./lease-text.ts";
import { type Answers, askEach, type Survey, surveyMembers } from "./members.ts";
import { idText, printable, shownKey } from "./report.ts";

export const LISTED_DEFAULT = 500;
/** A member lists at most this many keys of a lease. The lease's `keyCount` counts all of them. */
const KEYS_MAX = 16;
const CALLS_AT_ONCE = 16;

export interface EndedLeasesOptions {
  readonly sinceUnixMs?: number | undefined;
  /** A key of the lease, or the name of a lock or an election. */
  readonly key?: Uint8Array | undefined;
  /** Also finds the leases that had a key which begins with `key`. */
  readonly isPrefix?: boolean | undefined;
  readonly id?: bigint | undefined;
  readonly reasons?: readonly EndReason[] | undefined;
  readonly limit?: number | undefined;
}

export interface FoundLeases extends Leases {
  /** When each of the request's `revisions` was written, in the same order; 0 or absent if unknown. */
  readonly revisionUnixMs: readonly number[];
}

export async function readLeases(
  client: Client,
  {
    limit = LISTED_DEFAULT,
    ids = [],
  }: { readonly limit?: number | undefined; readonly ids?: bigint[] } = {},
): Promise<Leases> {
  const { leases, total, gaps } = await findLeases(client, await surveyMembers(client), {
    ids,
    revisions: [],
    limit,
  });
  return { leases, total, gaps };
}

/**
 * Asks all members about leases, and merges the answers. The leader's answer is the base, because only the leader knows the
 * remaining times. Another member may know of a newer renewal, or of a grant from before the leader's process started. If no
 * member answers, as with etcd, it falls back to etcd's own calls.
 */
export async function findLeases(
  client: Client,
  survey: Survey,
  request: HeldLeasesRequest,
): Promise<FoundLeases> {
  const { answers, gaps } = await askEach(
    client,
    survey,
    Holders.listLeases,
    request,
    "the holders of leases",
  );
  const leaderAnswer = answers.find(({ member }) => member.status.leader === member.id);
  const base = (leaderAnswer ?? answers[0])?.response;
  if (base === undefined)
    return { ...(await findLeasesWithEtcdCalls(client, survey, request)), gaps };
  const newestById = newestInfoById(answers.flatMap(({ response }) => response.leases));
  const leases = base.leases.map((lease) => {
    // The member with the newest information may not know the time of the grant, which is then 0.
    const { holder, grantedUnixMs, renewedUnixMs } = newestById.get(lease.id) ?? lease;
    return showLease(
      { ...lease, holder, renewedUnixMs, grantedUnixMs: grantedUnixMs || lease.grantedUnixMs },
      survey,
    );
  });
  return {
    leases,
    total: base.total,
    revisionUnixMs: base.revisionUnixMs,
    gaps:
      leaderAnswer === undefined
        ? [...gaps, "Could not get the remaining time of the leases, because no leader answered."]
        : gaps,
  };
}

/** Several members may describe the same lease. Returns the description with the latest event for each lease. */
function newestInfoById(leases: readonly LeaseInfo[]): Map<bigint, LeaseInfo> {
  const newest = new Map<bigint, LeaseInfo>();
  for (const lease of leases) {
    const known = newest.get(lease.id);
    if (known === undefined || lastEventUnixMs(lease) > lastEventUnixMs(known))
      newest.set(lease.id, lease);
  }
  return newest;
}

/** Returns the time of the last known event of a lease: its grant, a renewal, or the closing of its holder's connection. */
function lastEventUnixMs({ grantedUnixMs, renewedUnixMs, holder }: LeaseInfo): number {
  return Math.max(grantedUnixMs, renewedUnixMs, holder?.closedUnixMs ?? 0);
}

/** Reads leases with etcd's own calls, which report only times and keys. */
async function findLeasesWithEtcdCalls(
  client: Client,
  survey: Survey,
  request: HeldLeasesRequest,
): Promise<Omit<FoundLeases, "gaps">> {
  const ids = request.ids.length > 0 ? request.ids : await client.leases.list();
  const asked = ids.slice(0, request.limit);
  const leases = await gatherPermitted(asked, async (id) => {
    const { ttl, grantedTtl, keys } = await client.leases.timeToLive(id, { keys: true });
    const known = {
      ttlSeconds: grantedTtl,
      remainingSeconds: ttl,
      keys: keys.slice(0, KEYS_MAX),
      keyCount: keys.length,
    };
    // A negative TTL means that the lease does not exist, or no longer does.
    return ttl < 0 ? null : showLease(leaseInfo({ id, ...known }), survey);
  });
  const countBeyondLimit = ids.length - asked.length;
  return { leases, total: countBeyondLimit + leases.length, revisionUnixMs: [] };
}

/** Reads a few items at a time. Leaves out those for which `read` returns null, and those that the user may not read. */
export async function gatherPermitted<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result | null>,
): Promise<Result[]> {
  const permitted = (item: Item): Promise<Result | null> =>
    read(item).catch((thrown: unknown) => {
      if (toClientError(thrown).is("permissionDenied")) return null;
      throw thrown;
    });
  const results: (Result | null)[] = [];
  for (let from = 0; from < items.length; from += CALLS_AT_ONCE)
    results.push(...(await Promise.all(items.slice(from, from + CALLS_AT_ONCE).map(permitted))));
  return results.filter((result) => result !== null);
}

/**
 * Lists the leases that have ended, the newest first, and explains each end. The result's `more` says that a limit has left out
 * older ones.
 *
 * A member searches only by a whole key or lock name. A search by prefix therefore takes two requests:
 * - The usual one, with the prefix as the key. It also finds leases whose keys the member no longer lists.
 * - One for the ended leases with any key. Their keys are compared with the prefix here.
 */
export async function readEndedLeases(
  client: Client,
  {
    sinceUnixMs = 0,
    key = EMPTY,
    isPrefix = false,
    id = 0n,
    reasons = [],
    limit = LISTED_DEFAULT,
  }: EndedLeasesOptions = {},
  knownSurvey?: Survey,
): Promise<EndedLeases> {
  const survey = knownSurvey ?? (await surveyMembers(client));
  const request = { sinceUnixMs, key, id, reasons, limit };
  const ask = (asked: EndedLeasesRequest): Promise<Answers<EndedLeasesResponse>> =>
    askEach(client, survey, Holders.listEndedLeases, asked, "ended leases");
  // A `limit` of 0 asks for as many as a member sends.
  const [byKey, anyKey] = await Promise.all([
    ask(request),
    isPrefix ? ask({ ...request, key: EMPTY, limit: 0 }) : null,
  ]);
  const merged = mergeEnds(byKey);
  const uncertainCount = anyKey === null ? 0 : addEndsWithPrefix(merged, mergeEnds(anyKey), key);
  const ended = [...merged.values()].toSorted(
    (a, b) => b.unixMs - a.unixMs || b.revision - a.revision,
  );
  const responses = [...byKey.answers, ...(anyKey?.answers ?? [])].map(({ response }) => response);
  const more = ended.length > limit || responses.some((response) => response.more);
  const gaps = new Set([...byKey.gaps, ...(anyKey?.gaps ?? [])]);
  // Members have dropped records of leases that ended up to `droppedUnixMs`, which is worth a warning. But if the limit has cut
  // the list, it claims to be complete only from its oldest lease on, and earlier losses do not matter.
  const droppedUnixMs = Math.max(0, ...responses.map((response) => response.droppedUnixMs));
  const oldestListed = ended.at(Math.min(limit, ended.length) - 1);
  const listedFromUnixMs = more ? (oldestListed?.unixMs ?? 0) : 0;
  if (droppedUnixMs > listedFromUnixMs) gaps.add(droppedLeasesText(droppedUnixMs));
  if (uncertainCount > 0) gaps.add(uncertainLeasesText(uncertainCount));
  return { ended: ended.slice(0, limit).map((end) => showEnd(end, survey)), more, gaps: [...gaps] };
}

function droppedLeasesText(droppedUnixMs: number): string {
  return `Some leases that ended at or before ${timeText(droppedUnixMs)} may be missing, because members keep only the newest ones for each reason.`;
}

function uncertainLeasesText(count: number): string {
  return `Could not compare all keys of ${count === 1 ? "one ended lease" : `${count} ended leases`} with the prefix. Members keep only the first ${KEYS_MAX} keys of a lease, and after a restart they find it only by a whole key or lock name.`;
}

/**
 * Adds the candidates that had a key with the prefix to `found`. Returns the number of uncertain leases: those that were left
 * out although they may have had such a key, because not all of their keys are known.
 */
function addEndsWithPrefix(
  found: Map<string, LeaseEnd>,
  candidates: ReadonlyMap<string, LeaseEnd>,
  prefix: Uint8Array,
): number {
  let uncertainCount = 0;
  for (const [endId, end] of candidates) {
    const { keys = [], keyCount = 0 } = end.lease ?? {};
    if (keys.some((one) => toKey(one).startsWith(toKey(prefix)))) found.set(endId, end);
    else if (keys.length < keyCount && !found.has(endId)) uncertainCount++;
  }
  return uncertainCount;
}

/**
 * Merges the members' answers, so that each ended lease appears once. The map is indexed by lease ID, end time, and revision,
 * which are the same on all members.
 */
function mergeEnds({ answers }: Answers<EndedLeasesResponse>): Map<string, LeaseEnd> {
  const merged = new Map<string, LeaseEnd>();
  for (const end of answers.flatMap(({ response }) => response.ends)) {
    const endId = `${end.lease?.id} ${end.unixMs} ${end.revision}`;
    // The answer with the most keys wins, since a member that has restarted no longer knows the keys.
    if ((end.lease?.keys.length ?? 0) >= (merged.get(endId)?.lease?.keys.length ?? 0))
      merged.set(endId, end);
  }
  return merged;
}

function showEnd(end: LeaseEnd, survey: Survey): EndedLease {
  const reason = toEndReason(end.reason);
  const shown = {
    ...showLease(end.lease ?? leaseInfo({}), survey),
    endedUnixMs: end.unixMs,
    reason,
    isClusterFault: isClusterFault(reason),
    faultyMember: labelOf(end.faultyMember, survey),
    outageMs: end.outageMs || null,
    revoker: end.revoker && showClient(end.revoker, survey),
    revision: end.revision,
  };
  return { ...shown, text: explainEnd(shown) };
}

function showLease(lease: LeaseInfo, survey: Survey): ShownLease {
  return {
    id: hex16(lease.id),
    ttlSeconds: lease.ttlSeconds,
    remainingSeconds: lease.remainingSeconds < 0 ? null : lease.remainingSeconds,
    keys: lease.keys.map(shownKey),
    keyCount: lease.keyCount,
    holder: lease.holder && showClient(lease.holder, survey),
    grantedUnixMs: lease.grantedUnixMs || null,
    renewedUnixMs: lease.renewedUnixMs || null,
  };
}

export function showClient(
  { address, user, member, closedUnixMs }: ClientInfo,
  survey: Survey,
): ShownClient {
  return {
    address: printable(address) || null,
    user: printable(user) || null,
    member: labelOf(member, survey),
    closedUnixMs: closedUnixMs || null,
  };
}

function labelOf(id: bigint, { reached, unreached }: Survey): string | null {
  if (id === 0n) return null;
  return [...reached, ...unreached].find((member) => member.id === id)?.label ?? idText(id);
}
