/**
 * Reads the changes of a key that the store still has, for `quorate ctl history` and the console. It uses Quorate's History
 * service, which also reports who made each change and when. If the server lacks that service, as etcd does, it uses Range and
 * Watch.
 *
 * A row is a KeyValue: one version of the key, or a deletion. The time of a change is a range, from `earliestUnixMs` to `unixMs`.
 */
import type { ResponseHeader } from "../api/gen/header.ts";
import type { KeyChange } from "../api/gen/history.ts";
import { rangeRequest } from "../api/gen/kv.ts";
import { History, KV } from "../api/gen/methods.ts";
import type { KeyValue } from "../api/gen/mvcc.ts";
import { MARK_DELAY_MS_MAX } from "../api/log-marks.ts";
import { assertDefined } from "../base/assert.ts";
import type { Client } from "../client/client.ts";
import { ClientError, CompactedError, toClientError } from "../client/error.ts";
import { whyCallFailed } from "./members.ts";
import { idText, type Report } from "./report.ts";

/** The revision of the first write to a store. */
export const FIRST_WRITE = 2;
/** A server ignores a request for progress until the watch has caught up, so it is repeated. */
const PROGRESS_EVERY_MS = 250;
const WATCH_TIMEOUT_MS = 60_000;

export interface Change extends KeyChange {
  readonly kv: KeyValue;
  readonly source: "store" | "archive";
}

export interface ChangeQuery {
  readonly key: Uint8Array;
  /** Only changes below this revision; may be infinite. */
  readonly before: number;
  readonly count: number;
  /** Reading stops once the values exceed this size. See `exceedsBytesMax`. */
  readonly bytesMax?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Changes {
  /** The newest first. */
  readonly changes: readonly Change[];
  /** No change is missing from this revision on. */
  readonly completeFrom: number;
}

export interface StoredChanges extends Changes, Report {
  /** Hexadecimal. */
  readonly clusterId: string;
  /** The ID of the member that has answered, in hexadecimal. */
  readonly memberId: string;
  /** The store's current revision. */
  readonly revision: number;
  /** False for a server without the service History. */
  readonly knowsAuthors: boolean;
}

export async function readStoredChanges(
  client: Client,
  query: ChangeQuery,
): Promise<StoredChanges> {
  try {
    return await readByHistory(client, query);
  } catch (thrown) {
    if (toClientError(thrown).code !== "unimplemented") throw thrown;
    const gap = `Could not get the times and users of the changes from the member: ${whyCallFailed(thrown)}.`;
    return { ...(await readByRange(client, query)), gaps: [gap], knowsAuthors: false };
  }
}

/**
 * Whether reading stops because the values of these versions exceed `bytesMax`. The limit applies only from the second version
 * on: a page of a report must list one change, and needs the version before it to show a diff.
 */
export function exceedsBytesMax(
  rows: readonly KeyValue[],
  { bytesMax = Infinity }: ChangeQuery,
): boolean {
  return rows.length > 1 && rows.reduce((sum, { value }) => sum + value.length, 0) > bytesMax;
}

/** Whether the time of the change is known to within a few seconds. */
export function isTimed({ unixMs, earliestUnixMs }: KeyChange): boolean {
  return unixMs > 0 && unixMs - earliestUnixMs <= MARK_DELAY_MS_MAX;
}

/** Whether both the author and the time of the change are known, so that no other source needs to be asked. */
export function hasAuthorAndTime(change: KeyChange): boolean {
  return change.author !== null && isTimed(change);
}

/**
 * Adds what a second source knows about the same change. The author of `other` is used if `change` has none. The times of `other`
 * are used if those of `change` are vague (see `isTimed`), and one of these holds:
 * - `other` has exact times.
 * - `other` has an upper bound, and `change` has a later one or none. A `unixMs` of 0 means none.
 */
export function mergeChange(change: Change, other: KeyChange): Change {
  const isOtherCloser =
    isTimed(other) || (other.unixMs > 0 && other.unixMs < (change.unixMs || Infinity));
  const { unixMs, earliestUnixMs } = !isTimed(change) && isOtherCloser ? other : change;
  return { ...change, unixMs, earliestUnixMs, author: change.author ?? other.author };
}

/** A change of which neither the time nor the author is known. */
export function bareChange(kv: KeyValue, source: Change["source"]): Change {
  return { kv, unixMs: 0, earliestUnixMs: 0, author: null, source };
}

/**
 * Returns the changes with `completeFrom`, the revision from which no change is missing. `changes` are the newest changes, up to
 * `count`, in a store that was compacted at `compactRevision`.
 * - With `count` changes, the store may have older ones, so the list is complete only from its oldest change.
 * - With fewer, the store has no older ones, so the list is complete from the compaction, or from its oldest change if that is
 *   earlier.
 */
export function withCompleteFrom(
  changes: readonly Change[],
  count: number,
  compactRevision: number,
): Changes {
  const oldest = changes.at(-1)?.kv.modRevision ?? Number.POSITIVE_INFINITY;
  const completeFrom = changes.length >= count ? oldest : Math.min(oldest, compactRevision);
  return { changes, completeFrom };
}

/** Reads the changes with the History service. Without `endpoint`, any member may answer. */
export async function readByHistory(
  client: Client,
  query: ChangeQuery,
  endpoint?: string,
): Promise<StoredChanges> {
  const { key, before, count, signal } = query;
  const changes: Change[] = [];
  for (;;) {
    const beforeRevision = changes.at(-1)?.kv.modRevision ?? (Number.isFinite(before) ? before : 0);
    const request = { key, beforeRevision, limit: count - changes.length };
    const page = await client.call(History.list, request, "local", { signal, endpoint });
    for (const { kv, ...timeAndAuthor } of page.changes)
      changes.push({
        ...timeAndAuthor,
        kv: assertDefined(kv, "a change has a row"),
        source: "store",
      });
    const rows = changes.map(({ kv }) => kv);
    if (page.more && rows.length < count && !exceedsBytesMax(rows, query)) continue;
    const gaps = page.isStale
      ? [
          "The newest changes may be missing, because the member that answered cannot reach a majority of the members.",
        ]
      : [];
    const extent = withCompleteFrom(changes, count, page.compactRevision);
    return { ...extent, ...originOf(page.header), gaps, knowsAuthors: true };
  }
}

type Origin = Pick<StoredChanges, "clusterId" | "memberId" | "revision">;

function originOf(header: ResponseHeader | null): Origin {
  const { clusterId, memberId, revision } = assertDefined(header, "an answer has a header");
  return { clusterId: idText(clusterId), memberId: idText(memberId), revision };
}

/**
 * Reads the changes from a server without the History service. It steps back from version to version with Range as far as
 * possible, and uses a watch only for the rest, since a watch makes etcd read the history of all keys.
 */
async function readByRange(client: Client, query: ChangeQuery): Promise<Changes & Origin> {
  const { key, before, count, signal } = query;
  const request = rangeRequest({ key, countOnly: true });
  const origin = originOf((await client.call(KV.range, request, "read", { signal })).header);
  const rows: KeyValue[] = [];
  let newestUnread = Math.min(before - 1, origin.revision);
  while (rows.length < count && newestUnread >= FIRST_WRITE && !exceedsBytesMax(rows, query)) {
    const row = await rowAt(client, query, newestUnread);
    if (row === null) break;
    rows.push(row);
    newestUnread = row.modRevision - 1;
  }
  const isDone =
    rows.length === count || newestUnread < FIRST_WRITE || exceedsBytesMax(rows, query);
  const remainingQuery = { ...query, before: newestUnread + 1, count: count - rows.length };
  const older = isDone
    ? { rows: [], compactRevision: 0 }
    : await readByWatch(client, remainingQuery, 0);
  const changes = [...rows, ...older.rows].map((kv) => bareChange(kv, "store"));
  return { ...withCompleteFrom(changes, count, older.compactRevision), ...origin };
}

/** Returns the key's version at `revision`; null if the key did not exist, or if the revision was compacted. */
async function rowAt(
  client: Client,
  { key, signal }: ChangeQuery,
  revision: number,
): Promise<KeyValue | null> {
  try {
    return await client.kv.get(key, { revision, signal });
  } catch (thrown) {
    if (toClientError(thrown).is("compacted")) return null;
    throw thrown;
  }
}

/**
 * Reads the changes with a watch, which is the only call that shows deletions. The only way to learn the compact revision is from
 * the error of a watch that starts before it. The first attempt therefore passes 0 as `compactRevision`. If that attempt fails,
 * the function calls itself with the revision from the error.
 */
async function readByWatch(
  client: Client,
  query: ChangeQuery,
  compactRevision: number,
): Promise<{ readonly rows: readonly KeyValue[]; readonly compactRevision: number }> {
  const { before, count } = query;
  try {
    // A compaction keeps the version that was current at its revision. The watch misses that version if it was written earlier.
    const kept = compactRevision === 0 ? null : await rowAt(client, query, compactRevision);
    const rows = await watchRows(client, query, Math.max(1, compactRevision));
    if (kept !== null && kept.modRevision < Math.min(before, compactRevision)) rows.push(kept);
    return { rows: rows.slice(0, count), compactRevision };
  } catch (thrown) {
    const isLaterCompaction =
      thrown instanceof CompactedError && thrown.compactRevision > compactRevision;
    if (!isLaterCompaction) throw thrown;
    return await readByWatch(client, query, thrown.compactRevision);
  }
}

/** Returns the key's newest `count` changes in [fromRevision, before), the newest first. */
async function watchRows(
  client: Client,
  { key, before, count, signal }: ChangeQuery,
  fromRevision: number,
): Promise<KeyValue[]> {
  const timeoutOrAbort = AbortSignal.any([
    AbortSignal.timeout(WATCH_TIMEOUT_MS),
    ...(signal ? [signal] : []),
  ]);
  const watch = client.watch(key, { fromRevision, signal: timeoutOrAbort });
  const asking = setInterval(() => watch.requestProgress(), PROGRESS_EVERY_MS);
  let rows: KeyValue[] = [];
  try {
    for await (const { events, nextRevision } of watch) {
      const added = events.map(({ row }) => row).filter((row) => row.modRevision < before);
      rows = [...rows, ...added].slice(-count);
      if (nextRevision >= before) return rows.toReversed();
    }
  } finally {
    clearInterval(asking);
  }
  signal?.throwIfAborted();
  throw new ClientError("deadlineExceeded", "the member did not send the key's history in time");
}
