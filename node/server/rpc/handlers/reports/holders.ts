/**
 * Implements the Holders service, from which the reports on leases, locks, and watchers get their data (src/reports). It lists
 * leases, ended leases, locks, and watchers, each as far as the caller may see them. An end is the record of how a lease has
 * ended.
 *
 * Long lists are searched in slices, between which other calls are served.
 */
import { toError } from "../../../../../src/api/api-errors.ts";
import type {
  ClientInfo,
  EndedLeasesRequest,
  EndedLeasesResponse,
  HeldLeasesRequest,
  HeldLeasesResponse,
  LeaseEnd,
  LeaseInfo,
  LockNamesRequest,
  LockNamesResponse,
  WatcherInfo,
  WatchersResponse,
} from "../../../../../src/api/gen/holders.ts";
import { Holders } from "../../../../../src/api/gen/methods.ts";
import { END_REASONS, lockNameOf } from "../../../../../src/api/lease-ends.ts";
import type { MethodSpec } from "../../../../../src/api/method.ts";
import { type Grants, mergeGrants } from "../../../../../src/auth/permission.ts";
import { copyBytes, EMPTY, fromKey, type Key, toKey } from "../../../../../src/base/bytes.ts";
import type { ServerCall } from "../../../../../src/grpc/service.ts";
import type { LeaseView } from "../../../../../src/lease/lessor.ts";
import type { Watcher } from "../../../../../src/mvcc/watch/watcher.ts";
import { type KeptEnd, matcherOf } from "../../../../recorder/ended-leases.ts";
import { holderOf } from "../../../../recorder/lease-holder.ts";
import { leaseInfoOf } from "../../../../recorder/lease-holders.ts";
import { systemScheduler } from "../../../../base/runtime/scheduler.ts";
import { authRevisionError } from "../../access/principal.ts";
import type { Unary } from "../../row.ts";
import { answerInSlot } from "../reply-slots.ts";
import { clientOfWatcher, mayWatch } from "../watch.ts";
import type { ReportContext } from "./context.ts";

const LISTED_MAX = 5_000;
/** How many leases, keys, or watchers one slice visits. That is a few milliseconds of work at most. */
const VISITS_PER_SLICE = 1_000;
/** The most bytes of watchers' keys or of lock names in one response. Both may be long. */
const NAME_BYTES_MAX = 4 * 1024 * 1024;
const ALL_KEYS = Uint8Array.of(0);

/** One call of the service. It decides what the caller may see, and divides the search into slices. */
class Listing {
  readonly context: ReportContext;
  readonly limit: number;
  /** Null for root, and while authentication is off. */
  readonly grants: Grants | null;
  readonly #user: string | null;
  readonly #call: ServerCall;
  #visits = 0;

  constructor(context: ReportContext, call: ServerCall, user: string | null, limit: number) {
    this.context = context;
    this.limit = Math.min(limit || LISTED_MAX, LISTED_MAX);
    const grants =
      user === null
        ? null
        : (context.replica.machine.auth.grantsOf(user) ?? mergeGrants(false, []));
    this.grants = grants?.root === true ? null : grants;
    this.#user = user;
    this.#call = call;
  }

  mayRead(key: Key): boolean {
    return this.grants?.read.has(key) ?? true;
  }

  /** Whether the caller may see a client's address and user. Only root may see the clients of other users. */
  mayKnow({ user }: Pick<ClientInfo, "user">): boolean {
    return this.grants === null || user === this.#user;
  }

  /**
   * Whether the caller may see a lease without keys. No permission covers such a lease, and its ID is enough to revoke it. So
   * only root and the users of `clients` may see it.
   */
  mayKnowKeyless(...clients: readonly (Pick<ClientInfo, "user"> | null)[]): boolean {
    return (
      this.grants === null || clients.some((client) => client !== null && this.mayKnow(client))
    );
  }

  /** Returns the client, without its address and user if the caller may not see them. */
  redactClient(client: ClientInfo | null): ClientInfo | null {
    return client === null || this.mayKnow(client) ? client : { ...client, address: "", user: "" };
  }

  redactLease(lease: LeaseInfo): LeaseInfo {
    return { ...lease, holder: this.redactClient(lease.holder) };
  }

  /** Counts one visit, and returns true at the end of a slice. The caller must then `await pause()`. */
  visitEndsSlice(): boolean {
    return ++this.#visits % VISITS_PER_SLICE === 0;
  }

  async pause(): Promise<void> {
    await systemScheduler.turn(this.#call);
    if (this.#call.ended) throw new Error("the call has ended");
  }
}

/** Keeps up to `limit` items. Preferred items come first, and displace the others even if they are added last. */
class Shortlist<Item> {
  /** How many items were added, including those that were not kept. */
  total = 0;
  readonly #limit: number;
  readonly #preferred: Item[] = [];
  readonly #others: Item[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(item: Item, isPreferred: boolean): void {
    const group = isPreferred ? this.#preferred : this.#others;
    if (group.length < this.#limit) group.push(item);
    this.total++;
  }

  items(): Item[] {
    return [...this.#preferred, ...this.#others].slice(0, this.#limit);
  }
}

/** Returns the handler of a method. The call fails if users or roles have changed during the search. */
function handlerOf<Request extends { readonly limit: number }, Response>(
  { decodeRequest, encodeResponse }: MethodSpec<Request, Response>,
  list: (listing: Listing, request: Request) => Promise<Response>,
): Unary<ReportContext> {
  return (context, call, message, principal) => {
    const request = decodeRequest(copyBytes(message));
    answerInSlot(context, call, async () => {
      const listing = new Listing(context, call, principal?.user ?? null, request.limit);
      const response = await list(listing, request);
      const error = authRevisionError(context.replica, principal);
      if (error !== null) throw toError(error);
      call.reply(encodeResponse(response));
    });
  };
}

export const listLeases: Unary<ReportContext> = handlerOf(Holders.listLeases, findLeases);
export const listEndedLeases: Unary<ReportContext> = handlerOf(Holders.listEndedLeases, findEnds);
export const listLocks: Unary<ReportContext> = handlerOf(Holders.listLocks, findLocks);
export const listWatchers: Unary<ReportContext> = handlerOf(Holders.listWatchers, findWatchers);

async function findLeases(
  listing: Listing,
  { ids, revisions }: HeldLeasesRequest,
): Promise<HeldLeasesResponse> {
  const { lessor } = listing.context.replica.machine;
  const requested = ids.slice(0, LISTED_MAX).flatMap((id) => lessor.find(id) ?? []);
  const found = new Shortlist<LeaseView>(listing.limit);
  for (const lease of ids.length === 0 ? lessor.all() : requested) {
    if (listing.visitEndsSlice()) await listing.pause();
    // Leases that a client keeps alive (`wasRenewalTried`) are listed first.
    if (listing.grants === null || (await maySeeLease(listing, lease)))
      found.add(lease, holderOf(lease)?.wasRenewalTried === true);
  }
  const nowMs = performance.now();
  const leases = found.items().flatMap((lease) => {
    // Only the leader knows the remaining time.
    const secondsLeft = lessor.isPrimary ? lessor.secondsLeft(lease.id, nowMs) : -1;
    const info = leaseInfoOf(lease, secondsLeft);
    // The permission is checked a second time, because the lease's keys may have changed during a pause of the search.
    if (info.keyCount === 0 && !listing.mayKnowKeyless(info.holder)) return [];
    return info.keys.every((key) => listing.mayRead(toKey(key))) ? [listing.redactLease(info)] : [];
  });
  const revisionUnixMs = revisions
    .slice(0, LISTED_MAX)
    .map((revision) => timeOfRevision(listing.context, revision));
  return { leases, total: found.total, revisionUnixMs };
}

/** Returns when the revision was written, or 0 if the member does not know that to within a few seconds. */
function timeOfRevision(
  { replica: { machine }, logTimes }: ReportContext,
  revision: number,
): number {
  const now = { index: machine.appliedIndex, revision: machine.store.revision, unixMs: Date.now() };
  const { previous, next } = logTimes.marksAround(revision, now);
  // The revision was written between these two marks. The time of `next` is close to it unless that mark was recorded late.
  const isBetweenMarks = previous !== null && revision <= now.revision;
  return isBetweenMarks && !next.isLate ? next.unixMs : 0;
}

async function maySeeLease(listing: Listing, lease: LeaseView): Promise<boolean> {
  if (lease.keyCount === 0) return listing.mayKnowKeyless(holderOf(lease));
  for (const key of lease.keys()) {
    if (listing.visitEndsSlice()) await listing.pause();
    if (!listing.mayRead(key)) return false;
  }
  return true;
}

async function findEnds(
  listing: Listing,
  request: EndedLeasesRequest,
): Promise<EndedLeasesResponse> {
  const { ended } = listing.context.holders;
  const { key, id, sinceUnixMs } = request;
  const reasons = END_REASONS.filter(
    (reason) => request.reasons.length === 0 || request.reasons.includes(reason),
  );
  const matchesKey = key.length === 0 ? null : matcherOf(key);
  const ends: LeaseEnd[] = [];
  await listing.context.events.load();
  for (const keptEnd of ended.endsSince(sinceUnixMs)) {
    if (listing.visitEndsSlice()) await listing.pause();
    const { end } = keptEnd;
    if (!reasons.includes(end.reason) || (id !== 0n && end.lease.id !== id)) continue;
    if (matchesKey?.(keptEnd) === false || !maySeeEnd(listing, keptEnd, key)) continue;
    ends.push({
      ...end,
      lease: listing.redactLease(end.lease),
      revoker: listing.redactClient(end.revoker),
    });
  }
  ends.sort((a, b) => b.unixMs - a.unixMs || b.revision - a.revision);
  // The member keeps a limited number of ends for each reason. The response tells if one from the requested period was dropped.
  const droppedUnixMs = Math.max(0, ...reasons.map((reason) => ended.droppedUnixMs(reason)));
  return {
    ends: ends.slice(0, listing.limit),
    more: ends.length > listing.limit,
    droppedUnixMs: droppedUnixMs >= sinceUnixMs ? droppedUnixMs : 0,
  };
}

/**
 * Whether the caller may see an ended lease, which needs permission to read all its keys. `key` is the key or lock name that the
 * request has asked for, which this end has already matched. It is empty if the request names none.
 *
 * The answer depends on what is still known of the lease's keys:
 * - If all keys are known, each is checked.
 * - An end that was read from a stored event has only digests of its keys. If the lease had a single key, the match with `key`
 *   reveals what that key was, so it can be checked.
 * - Otherwise the unknown keys could be any keys, so the answer is no.
 */
function maySeeEnd(listing: Listing, { end, digests }: KeptEnd, key: Uint8Array): boolean {
  if (listing.grants === null) return true;
  const { id, keys, keyCount, holder } = end.lease;
  if (keyCount === 0) return listing.mayKnowKeyless(holder, end.revoker);
  const isOnlyKeyRevealed = digests !== null && keyCount === 1 && key.length > 0;
  if (!isOnlyKeyRevealed)
    return keys.length === keyCount && keys.every((leaseKey) => listing.mayRead(toKey(leaseKey)));
  const name = toKey(key);
  // A key in the queue of a lock, such as `jobs/ff`, has a second digest, of the lock's name `jobs`. So the request has named
  // either that key or the lock. In the second case, the key is only known to be under `jobs/`, so the caller must be allowed to
  // read that whole prefix. The prefix ends at `jobs0`, since "0" follows "/".
  const wasKeyQueuedForLock = digests.length > 1;
  const isLockName = wasKeyQueuedForLock && lockNameOf(name, id) === null;
  return isLockName
    ? listing.grants.read.covers({ from: `${name}/` as Key, end: `${name}0` as Key })
    : listing.mayRead(name);
}

async function findLocks(listing: Listing, request: LockNamesRequest): Promise<LockNamesResponse> {
  const prefix = toKey(request.prefix);
  let names = new Set<Key>();
  let more = false;
  // Returns the names that fit into the response, in sort order. Sets `more` if others are left out.
  const firstNames = (): Key[] => {
    const first = withinBytes([...names].toSorted().slice(0, listing.limit), (name) => name.length);
    more ||= first.length < names.size;
    return first;
  };
  for (const lease of listing.context.replica.machine.lessor.all()) {
    if (listing.visitEndsSlice()) await listing.pause();
    for (const key of lease.keys()) {
      if (listing.visitEndsSlice()) await listing.pause();
      const name = key.startsWith(prefix) ? lockNameOf(key, lease.id) : null;
      if (name === null || !listing.mayRead(key)) continue;
      names.add(name);
      // Only the first names in sort order are wanted, so drop the others from time to time to bound the memory.
      if (names.size >= 2 * listing.limit) names = new Set(firstNames());
    }
  }
  return { names: firstNames().map(fromKey), more };
}

async function findWatchers(listing: Listing): Promise<WatchersResponse> {
  const { watch } = listing.context;
  const { identity } = listing.context.replica;
  const found = new Shortlist<Watcher>(listing.limit);
  for (const stream of watch.streams) {
    if (listing.visitEndsSlice()) await listing.pause();
    for (const watcher of stream.watchers.values()) {
      if (listing.visitEndsSlice()) await listing.pause();
      // Watchers that lag are listed first.
      if (listing.grants === null || mayWatch(listing.grants, watcher))
        found.add(watcher, watcher.state !== "synced");
    }
  }
  const listed = withinBytes(found.items(), ({ key, end }) => key.length + (end?.length ?? 0));
  const watchers = listed.map((watcher): WatcherInfo => {
    const { id, key, stream } = watcher;
    const client = { ...clientOfWatcher(watcher), member: identity.memberId, closedUnixMs: 0 };
    return {
      watchId: BigInt(id),
      key: fromKey(key),
      rangeEnd: rangeEndOf(watcher),
      client: listing.redactClient(client),
      lagRevisions: watch.lagOf(watcher),
      queuedBytes: listing.mayKnow(client) ? stream.sink.unreadBytes : 0,
    };
  });
  return { watchers, total: found.total };
}

/** Returns the end of the watcher's range as etcd's API writes it: empty for a single key, and a zero byte for no bound. */
function rangeEndOf({ isSingleKey, end }: Watcher): Uint8Array {
  if (isSingleKey) return EMPTY;
  return end === null ? ALL_KEYS : fromKey(end);
}

/** Returns the first items, as far as they fit into `NAME_BYTES_MAX` together. */
function withinBytes<Item>(items: readonly Item[], bytesOf: (item: Item) => number): Item[] {
  let bytes = 0;
  return items.filter((item) => (bytes += bytesOf(item)) <= NAME_BYTES_MAX);
}
