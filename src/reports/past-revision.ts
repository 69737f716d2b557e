/**
 * Finds the past revision to which `quorate ctl undo` takes a key or a prefix back, and checks that the store can still read it.
 * The user names that revision by its number, by a time, or as the one before a deletion. A row is a KeyValue: one version of a
 * key, or a deletion.
 *
 * A member knows the time of a change only as a range, from `earliestUnixMs` to `unixMs`. The range is a few seconds at most if
 * the change `isTimed`. Times that disagree by more than `SKEW_MS_MAX` show that a clock was wrong.
 */
import { History } from "../api/gen/methods.ts";
import { type KeyValue, keyValue } from "../api/gen/mvcc.ts";
import { QuorateError } from "../base/errors.ts";
import { timeText } from "../base/time-text.ts";
import { type KeyRange, toWireRange } from "../client/bytes.ts";
import type { Client } from "../client/client.ts";
import { CompactedError, nullIfUnimplemented, toClientError } from "../client/error.ts";
import type { WatchEvent, WatchOptions } from "../client/watch.ts";
import { bareChange, type Change, isTimed } from "./key-changes.ts";
import { SKEW_MS_MAX, wrongClockText } from "./version-at.ts";

/** What is searched: `range`, which is a key or a prefix, up to `revision`, which is normally the store's current revision. */
export interface Scope {
  readonly client: Client;
  readonly range: Uint8Array | { readonly prefix: Uint8Array };
  readonly revision: number;
  readonly signal: AbortSignal;
}

/** The keys of the range that one revision has deleted. `count` is their number. */
export interface Deletion {
  readonly revision: number;
  readonly count: number;
  readonly firstKey: Uint8Array;
}

/**
 * The deletions among the revisions that were searched. `first`, `largest`, and `latest` may be the same one. `count` is the
 * number of deletions, and `keys` is the number of keys that they have deleted together.
 */
export interface Deletions {
  readonly first: Deletion;
  readonly largest: Deletion;
  readonly latest: Deletion;
  /** The last ten, the latest at the end. */
  readonly recent: readonly Deletion[];
  readonly count: number;
  readonly keys: number;
  /** The first revision that was searched; null if the search covered all revisions that the store has. */
  readonly searchedFrom: number | null;
}

/**
 * The first search covers this many revisions. It goes further back only if it has found nothing, because a watch makes etcd read
 * the changes of all keys.
 */
export const SEARCH_REVISIONS = 10_000;
/** Each further search goes back this many times as far. */
export const SEARCH_GROWTH = 10;
const RECENT_MAX = 10;
/** A server ignores a request for progress until the watch has caught up, so it is repeated. */
const PROGRESS_EVERY_MS = 100;
const WATCH_MS_MAX = 60_000;

export const ARCHIVE_ADVICE =
  "If you have an archive, recover the keys with 'quorate archive extract' and 'quorate ctl load'";

export async function readRevision(
  client: Client,
  range: KeyRange,
  signal: AbortSignal,
): Promise<number> {
  return (await client.kv.range(range, { countOnly: true, signal })).revision;
}

/**
 * Finds the recent deletions in the range. Returns null if the store has none that can be undone. Each search goes further back,
 * until one finds a deletion or has begun at the oldest revision. Only the error of a search tells where the store was compacted.
 */
export async function findDeletions(scope: Scope): Promise<Deletions | null> {
  let revisionsBack = SEARCH_REVISIONS;
  let oldestSearchable = 1;
  for (;;) {
    const from = Math.max(oldestSearchable, scope.revision - revisionsBack);
    try {
      const found = await deletionsFrom(scope, from);
      const hasSearchedAll = from === oldestSearchable;
      if (hasSearchedAll) return found;
      if (found !== null) return { ...found, searchedFrom: from };
      revisionsBack *= SEARCH_GROWTH;
    } catch (thrown) {
      if (!(thrown instanceof CompactedError) || thrown.compactRevision <= from) throw thrown;
      // The search began before the compaction, so try again after it. A deletion at the compaction's own revision cannot be
      // undone, because its keys are gone.
      oldestSearchable = thrown.compactRevision + 1;
    }
  }
}

async function deletionsFrom(scope: Scope, from: number): Promise<Deletions | null> {
  let found: Deletions | null = null;
  for await (const { row } of eventsFrom(scope, from, { only: "deletes" }))
    found = withDeletedKey(found, row);
  return found;
}

/** Returns `found` with one more deleted key. Keys must be added in the order of their revisions. */
function withDeletedKey(
  found: Deletions | null,
  { key, modRevision: revision }: KeyValue,
): Deletions {
  // A further key of the same revision enlarges the latest deletion, which is then replaced wherever `found` has it.
  const latest: Deletion =
    found?.latest.revision === revision
      ? { ...found.latest, count: found.latest.count + 1 }
      : { revision, count: 1, firstKey: key };
  const isNewDeletion = latest.count === 1;
  const earlier = (found?.recent ?? []).filter((each) => each.revision < revision);
  return {
    first: found === null || found.first.revision === revision ? latest : found.first,
    largest: found === null || latest.count >= found.largest.count ? latest : found.largest,
    latest,
    recent: [...earlier, latest].slice(-RECENT_MAX),
    count: (found?.count ?? 0) + (isNewDeletion ? 1 : 0),
    keys: (found?.keys ?? 0) + 1,
    searchedFrom: null,
  };
}

/**
 * Returns a readable revision at which the range is as it was at `revision`. Rejects if there is none. If `revision` was
 * compacted, the oldest readable revision still serves for a single key that has not changed in between.
 */
export async function readableRevision(scope: Scope, revision: number): Promise<number> {
  if (revision > scope.revision)
    throw notFound(`revision ${revision} is in the future: the store is at ${scope.revision}`);
  const oldest = await firstUncompactedRevision(scope, revision);
  if (oldest === revision) return revision;
  const kept = await rowKeptByCompaction(scope, oldest);
  if (kept !== null && kept.modRevision <= revision) return oldest;
  throw notFound(
    `revision ${revision} was compacted: the oldest revision in the store is ${oldest}. ${ARCHIVE_ADVICE}`,
  );
}

/**
 * Returns the revision at which the range is as it was at `unixMs`. Members record the time of a write slightly late. The
 * revision therefore never includes a later write, but may miss a write of the last seconds before that time. If the range has
 * not changed since, the call rejects, unless `mayBeLatest` is set.
 */
export async function revisionAt(
  scope: Scope,
  unixMs: number,
  { mayBeLatest = false } = {},
): Promise<number> {
  // This request only tests whether the member has the History service, so any key and revision will do.
  const probe = { key: toWireRange(scope.range).key, modRevision: 1 };
  if ((await askHistory(scope, probe)) === "unsupported")
    throw notFound("the member does not record the times of changes. Use --revision");
  const oldest = await firstUncompactedRevision(scope, 1);
  const { lastBefore, firstAfter } = await findChangesAround(scope, oldest, unixMs);
  if (firstAfter !== null) assertMadeAfter(firstAfter, unixMs);
  // If the store has no change from before that time, a compaction may have removed changes from after it, too.
  const mayLackChanges = lastBefore === null && oldest > 1;
  if (mayLackChanges && !(await isHistoryCompleteSince(scope, oldest, unixMs)))
    throw notFound(
      `changes after ${timeText(unixMs)} may have been compacted. The oldest state in the store is --revision=${oldest}. ${ARCHIVE_ADVICE}`,
    );
  if (firstAfter !== null) return firstAfter.kv.modRevision - 1;
  if (mayBeLatest) return scope.revision;
  // An undo would succeed, but restore nothing.
  throw noChangeError(lastBefore, unixMs);
}

/** Throws unless the recorded time of `change` can be trusted to show that it was made after `unixMs`. */
function assertMadeAfter(change: Change, unixMs: number): void {
  const revision = change.kv.modRevision - 1;
  const advice = `Use --revision=${revision} for the state before that change, or a later revision to keep it`;
  const mayBeEarlier = !isTimed(change) && change.earliestUnixMs <= unixMs;
  if (mayBeEarlier)
    throw notFound(
      `the member does not know whether revision ${revision + 1} was written before ${timeText(unixMs)}. ${advice}`,
    );
  const isInFuture = change.unixMs > Date.now() + SKEW_MS_MAX;
  if (isInFuture) throw notFound(wrongClockText(change));
}

/** The error for a range that has not changed since `unixMs`. `lastBefore` is its latest change, if the store has one. */
function noChangeError(lastBefore: Change | null, unixMs: number): QuorateError {
  // Adding 999 ms rounds the time in the message up to a whole second.
  const latest =
    lastBefore === null
      ? "Check the key, and whether it needs --prefix"
      : `The latest is revision ${lastBefore.kv.modRevision}, at ${timeText(lastBefore.unixMs + 999)} by the member's clock`;
  return notFound(`found no change after ${timeText(unixMs)}. ${latest}`);
}

/**
 * Bisects the range's changes from the revision `oldest` on. `lastBefore` is the last change that is known to have been made by
 * `unixMs`, and `firstAfter` is the change that follows it. Each is null if there is no such change.
 */
async function findChangesAround(
  scope: Scope,
  oldest: number,
  unixMs: number,
): Promise<Record<"lastBefore" | "firstAfter", Change | null>> {
  let lastBefore: Change | null = null;
  let firstAfter: Change | null = null;
  for (let [low, high] = [oldest, scope.revision]; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    // Most revisions change other keys, so take the range's first change from `middle` to `high`, if it has one there.
    const row = await firstRow({ ...scope, revision: high }, middle);
    const change = row === null ? null : await changeOf(scope, row);
    if (change === null || !wasMadeBy(change, unixMs)) {
      firstAfter = change ?? firstAfter;
      high = middle - 1;
      continue;
    }
    const clockWentBack: boolean =
      lastBefore !== null && lastBefore.unixMs > change.unixMs + SKEW_MS_MAX;
    if (clockWentBack) throw notFound(wrongClockText(change));
    lastBefore = change;
    low = change.kv.modRevision + 1;
  }
  return { lastBefore, firstAfter };
}

/**
 * Whether it is certain that the compaction has removed no change of the range that was made after `unixMs`. `oldest` is the
 * oldest readable revision.
 */
async function isHistoryCompleteSince(
  scope: Scope,
  oldest: number,
  unixMs: number,
): Promise<boolean> {
  const kept = await rowKeptByCompaction(scope, oldest);
  if (kept !== null) return wasMadeBy(await changeOf(scope, kept), unixMs);
  try {
    // The compacted changes are older than the first remaining change of any key. So it is enough if that one was made by then.
    const row = await firstRow({ ...scope, range: { prefix: new Uint8Array() } }, oldest);
    return row !== null && wasMadeBy(await changeOf(scope, row), unixMs);
  } catch (thrown) {
    if (toClientError(thrown).is("permissionDenied")) return false;
    throw thrown;
  }
}

type KeyAtRevision = Pick<KeyValue, "key" | "modRevision">;

/** The change of this key at this revision, with its time and user if the member knows them. */
export async function changeOf(scope: Scope, wanted: KeyAtRevision): Promise<Change> {
  const found = await askHistory(scope, wanted);
  const isSameChange = typeof found === "object" && found.kv.modRevision === wanted.modRevision;
  return isSameChange
    ? found
    : bareChange(keyValue({ key: wanted.key, modRevision: wanted.modRevision }), "store");
}

/** Asks the History service for the key's last change up to `modRevision`, with its time and user. */
async function askHistory(
  { client, signal }: Scope,
  { key, modRevision }: KeyAtRevision,
): Promise<Change | "none" | "unsupported"> {
  const request = { key, beforeRevision: modRevision + 1, limit: 1 };
  const call = client.call(History.list, request, "local", { signal });
  const response = await call.catch(nullIfUnimplemented);
  if (response === null) return "unsupported";
  const [change] = response.changes;
  return change?.kv ? { ...change, kv: change.kv, source: "store" } : "none";
}

/** Whether the change is known to have been made at or before `unixMs`. A change whose time is unknown has the time 0. */
function wasMadeBy(change: Change, unixMs: number): boolean {
  return change.unixMs > 0 && change.unixMs <= unixMs;
}

/**
 * Returns the version that a single key had at `revision`, the oldest readable one. A compaction keeps that version, however long
 * ago it was written. Returns null for a prefix.
 */
async function rowKeptByCompaction(
  { client, range, signal }: Scope,
  revision: number,
): Promise<KeyValue | null> {
  return "prefix" in range ? null : await client.kv.get(range, { revision, signal });
}

/** Returns the first revision from `revision` on that is not compacted. It tries `revision` itself, and then bisects. */
export async function firstUncompactedRevision(scope: Scope, revision: number): Promise<number> {
  const { key } = toWireRange(scope.range);
  let [compacted, readable] = [revision - 1, scope.revision];
  for (let next = revision; next < readable; next = Math.ceil((compacted + readable) / 2)) {
    try {
      await scope.client.kv.count(key, { revision: next, signal: scope.signal });
      readable = next;
    } catch (thrown) {
      if (!(thrown instanceof CompactedError)) throw thrown;
      compacted = next;
    }
  }
  return readable;
}

async function firstRow(scope: Scope, from: number): Promise<KeyValue | null> {
  for await (const { row } of eventsFrom(scope, from)) return row;
  return null;
}

/** The changes from `fromRevision` up to the revision of the scope. */
export async function* eventsFrom(
  { client, range, revision, signal }: Scope,
  fromRevision: number,
  options: Pick<WatchOptions, "only" | "previous"> = {},
): AsyncGenerator<WatchEvent, void, undefined> {
  if (fromRevision > revision) return;
  // etcd takes very long to split a large deletion into fragments.
  const watch = client.watch(range, { ...options, fromRevision, signal, fragments: false });
  const progressTimer = setInterval(() => watch.requestProgress(), PROGRESS_EVERY_MS);
  const timer = setTimeout(() => void watch.close(), WATCH_MS_MAX);
  try {
    for await (const { events, nextRevision } of watch) {
      for (const event of events) if (event.row.modRevision <= revision) yield event;
      if (nextRevision > revision) return;
    }
  } finally {
    clearInterval(progressTimer);
    clearTimeout(timer);
  }
  signal.throwIfAborted();
  throw new QuorateError(
    "deadlineExceeded",
    "the member did not send the past changes within a minute. With --revision, they are not needed",
  );
}

function notFound(text: string): QuorateError {
  return new QuorateError("notFound", text);
}
