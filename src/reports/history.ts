/**
 * Builds the history of a key, for `quorate ctl history` and the console: who changed the key, when, and how. It includes the
 * versions from before the key was deleted and created again.
 *
 * The changes come from one member's store. Its peers fill in missing users and times, and an archive, if given, adds changes
 * that were compacted.
 */
import { type ChangeAuthor, ChangeCause } from "../api/gen/history.ts";
import type { Client } from "../client/client.ts";
import { isOfOtherCluster, type KeyArchive, withArchived } from "./archived-changes.ts";
import { completeFromPeers } from "./history-peers.ts";
import type { HistoryReport, KeyVersion, RevisionOrigin } from "./history-report.ts";
import {
  type Change,
  type ChangeQuery,
  type Changes,
  FIRST_WRITE,
  exceedsBytesMax,
  isTimed,
  readStoredChanges,
  type StoredChanges,
} from "./key-changes.ts";
import { printable, type Report, shownKey } from "./report.ts";
import type { ShownValue, ValueOptions } from "./shown-value.ts";
import { diffValues } from "./value-diff.ts";
import { showValue } from "./value.ts";

export interface HistoryOptions extends ValueOptions {
  readonly key: Uint8Array;
  /** At least 1; 50 by default. */
  readonly limit?: number | undefined;
  /** Only versions below this revision. Absent, null or 0: from the newest on. */
  readonly beforeRevision?: number | null | undefined;
  /** Leaves out the versions that are known to be older. */
  readonly sinceUnixMs?: number | null | undefined;
  /** Lists fewer versions than `limit` once their values exceed this size. Not for use with an archive. */
  readonly bytesMax?: number | undefined;
  /** Leaves `value` and `diff` null, which saves decoding them. */
  readonly omitsValues?: boolean | undefined;
  readonly archive?: KeyArchive | undefined;
  readonly signal?: AbortSignal | undefined;
}

const DEFAULT_LIMIT = 50;

const CAUSES: Readonly<Record<number, NonNullable<KeyVersion["cause"]>>> = {
  [ChangeCause.request]: "request",
  [ChangeCause.rangeDelete]: "rangeDelete",
  [ChangeCause.leaseRevoked]: "leaseRevoked",
  [ChangeCause.leaseExpired]: "leaseExpired",
};

/** Reads one page of the key's versions. Rejects if the user may not read the key, even with an archive. */
export async function readHistory(client: Client, options: HistoryOptions): Promise<HistoryReport> {
  const { key, limit = DEFAULT_LIMIT, beforeRevision, bytesMax, archive, signal } = options;
  const before = beforeRevision || Number.POSITIVE_INFINITY;
  // One more change is read than listed, so that the oldest listed version has an earlier one for its diff. A page of 50 reads up
  // to 51 changes, and if `bytesMax` stops the reading after 20, the page has 19.
  const query = { key, before, count: limit + 1, bytesMax, signal };
  const stored = await completeFromPeers(client, await readStoredChanges(client, query), query);
  const keyValues = stored.changes.map(({ kv }) => kv);
  const pageSize = exceedsBytesMax(keyValues, query) ? keyValues.length - 1 : limit;

  const storedAndArchived = archive && (await withArchivedIfReadable(stored, archive, query));
  const { changes, completeFrom } = storedAndArchived ?? stored;
  const all = await describeChanges(changes, options);
  const recent = all.filter((version) => !isBefore(version, options.sinceUnixMs ?? null));
  const versions = recent.slice(0, pageSize);
  const hasMore = recent.length > pageSize;

  const archiveGaps = storedAndArchived?.gaps ?? [];
  const gaps = [...stored.gaps, ...archiveGaps, ...authorGaps(stored, versions)];
  // No change is missing from the revision `completeFrom` on. The last page says that earlier ones were compacted, unless a gap
  // about the archive already explains their absence.
  const endsAtCompaction = !hasMore && recent.length === all.length && completeFrom > FIRST_WRITE;
  if (endsAtCompaction && archiveGaps.length === 0) {
    const where = archive
      ? "The archive does not have them"
      : "Only an archive can still have them";
    gaps.push(`Any changes before revision ${completeFrom} were compacted. ${where}.`);
  }
  return {
    key: shownKey(key),
    versions,
    nextBeforeRevision: hasMore ? (versions.at(-1)?.revision ?? null) : null,
    gaps: [...new Set([...gaps, ...versions.flatMap(({ value }) => value?.gaps ?? [])])],
  };
}

export function isBefore({ unixMs }: RevisionOrigin, sinceUnixMs: number | null): boolean {
  return unixMs !== null && sinceUnixMs !== null && unixMs < sinceUnixMs;
}

/** Returns a gap if some of the versions have no known author. */
function authorGaps({ knowsAuthors }: StoredChanges, versions: readonly KeyVersion[]): string[] {
  const withoutAuthor = versions.filter(({ user }) => user === null).length;
  // If the server records no authors at all, like etcd, `readStoredChanges` has already added a gap for that.
  if (withoutAuthor === 0 || !knowsAuthors) return [];
  return [
    `No member that answered knows who made ${withoutAuthor === 1 ? "one" : withoutAuthor} of these changes.`,
  ];
}

/**
 * Adds the archive's changes to those of the store. If the archive is unreachable or has no snapshot yet, falls back to the
 * store's changes, with a note in `gaps`. There is no such fallback if the store has no changes, or if the archive belongs to
 * another cluster. The call then rejects.
 */
async function withArchivedIfReadable(
  stored: StoredChanges,
  archive: KeyArchive,
  query: ChangeQuery,
): Promise<Changes & Report> {
  try {
    return await withArchived(stored, archive, query);
  } catch (thrown) {
    if (query.signal?.aborted || stored.changes.length === 0 || isOfOtherCluster(archive, stored))
      throw thrown;
    const why = printable(thrown instanceof Error ? thrown.message : String(thrown));
    return { ...stored, gaps: [`The archive cannot be read: ${why}.`] };
  }
}

/**
 * Converts changes to the versions that a report shows. `changes` belong to one key, and the newest comes first. As in etcd,
 * `kv.version` is 1 for the write that creates the key, and 0 for a deletion.
 */
export async function describeChanges(
  changes: readonly Change[],
  options: Pick<HistoryOptions, "showsSecrets" | "omitsValues">,
): Promise<KeyVersion[]> {
  const values: (ShownValue | null)[] = [];
  for (const { kv } of changes)
    values.push(
      kv.version === 0 || options.omitsValues ? null : await showValue(kv.key, kv.value, options),
    );
  return changes.map((change, at) => {
    const { kv, source } = change;
    const older = changes[at + 1]?.kv;
    const hasPreviousVersion =
      older?.createRevision === kv.createRevision && older.version === kv.version - 1;
    const value = values[at] ?? null;
    return {
      ...describeOrigin(change),
      kind: kindOfVersion(kv.version),
      version: kv.version,
      lease: kv.lease === 0n ? null : kv.lease.toString(16),
      source,
      value,
      diff: hasPreviousVersion ? diffValues(values[at + 1] ?? null, value) : null,
    };
  });
}

export function describeOrigin(change: Change): RevisionOrigin {
  const { kv, unixMs, earliestUnixMs, author } = change;
  return {
    revision: kv.modRevision,
    unixMs: unixMs || null,
    earliestUnixMs: earliestUnixMs || null,
    isTimeVague: unixMs > 0 && !isTimed(change),
    ...describeAuthor(author),
  };
}

function kindOfVersion(version: number): KeyVersion["kind"] {
  if (version === 0) return "deleted";
  return version === 1 ? "created" : "changed";
}

function describeAuthor(author: ChangeAuthor | null): Pick<KeyVersion, "user" | "cause" | "by"> {
  if (author === null) return { user: null, cause: null, by: "unknown" };
  const user = printable(author.user);
  const cause = CAUSES[author.cause] ?? null;
  const name = user === "" ? "anonymous" : user;
  const texts = {
    request: name,
    rangeDelete: `${name}, with a range of keys`,
    leaseRevoked: `${name}, by revoking its lease`,
    leaseExpired: "its lease expired",
  };
  return { user, cause, by: texts[cause ?? "request"] };
}
