/**
 * Finds the version that a key had at a time or a revision, for `quorate ctl history` with --at or --revision. It asks the store
 * first, and the archive only if the store cannot tell.
 *
 * The store returns changes in pages, each with the newest `count` changes below the revision `before`. A page's `completeFrom`
 * is the revision from which on it lacks no change. A change was made between its `earliestUnixMs` and its `unixMs`, each of
 * which is 0 if it is unknown.
 */
import { QuorateError } from "../base/errors.ts";
import { timeText } from "../base/time-text.ts";
import type { Client } from "../client/client.ts";
import { type HistoryPoint, isOfOtherCluster, type KeyArchive } from "./archived-changes.ts";
import {
  type Change,
  type ChangeQuery,
  FIRST_WRITE,
  isTimed,
  readStoredChanges,
  type StoredChanges,
} from "./key-changes.ts";
import { printable, type Report } from "./report.ts";

export interface VersionOptions {
  readonly key: Uint8Array;
  readonly point: HistoryPoint;
  readonly archive?: KeyArchive | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The result of a search, which is one of these:
 *
 * - The key's last change up to the wanted point, which may be a deletion.
 * - Null, if the key did not exist.
 * - A text that says why the store cannot tell.
 */
type Answer = Change | null | string;

const PAGE_CHANGES = 50;
const ARCHIVE_HINT = "An archive may have it: name one with --cluster and the flags of its store";
/**
 * A clock counts as wrong only if times disagree by more than this. Smaller differences are normal, because each member records
 * the time of a change slightly late, and at its own moment.
 */
export const SKEW_MS_MAX = 5_000;

/**
 * Resolves with the put that was current at the wanted point. Rejects with "notFound", and says why, if the key did not exist
 * then or its version is uncertain.
 */
export async function readVersion(
  client: Client,
  options: VersionOptions,
): Promise<Report & { readonly change: Change }> {
  const { key, point, archive, signal } = options;
  const query =
    point.kind === "time"
      ? { key, before: Number.POSITIVE_INFINITY, count: PAGE_CHANGES, signal }
      : { key, before: point.revision + 1, count: 1, signal };
  const stored = await readStoredChanges(client, query);
  let answer: Answer = "the store is that of another cluster";
  if (!isOfOtherCluster(archive, stored))
    answer =
      point.kind === "time"
        ? await findByTime(client, query, stored, point.unixMs)
        : findByRevision(stored, point.revision);
  if (typeof answer === "string" && archive !== undefined)
    answer = await archive.changeAt(archive.clusterId ?? stored.clusterId, key, point);
  const when = point.kind === "time" ? timeText(point.unixMs) : `revision ${point.revision}`;
  const name = printable(key);
  if (answer === null) throw notFound(`${name} did not exist at ${when}`);
  if (typeof answer === "string")
    throw notFound(`the version of ${name} at ${when} is unknown: ${answer}`);
  const { version, modRevision } = answer.kv;
  // A deletion has version 0.
  if (version > 0) return { change: answer, gaps: stored.gaps };
  const hint = answer.source === "store" ? ". The command undo brings it back" : "";
  throw notFound(
    `${name} did not exist at ${when}: revision ${modRevision} deleted it, so its last version is --revision=${modRevision - 1}${hint}`,
  );
}

function findByRevision(stored: StoredChanges, revision: number): Answer {
  if (revision > stored.revision)
    throw notFound(`revision ${revision} is in the future: the store is at ${stored.revision}`);
  // A change that the store still has is the right one even if `revision` was compacted. A compaction removes a key's oldest
  // changes, so no later change can be missing.
  const [lastChange] = stored.changes;
  if (lastChange !== undefined) return lastChange;
  const isCompacted = revision < stored.completeFrom;
  return isCompacted ? `it was compacted. ${ARCHIVE_HINT}` : null;
}

/**
 * Finds the key's last change up to the wanted time, by going through its changes from the newest to the oldest. Members record
 * the time of a write slightly late. The result is therefore never a later write, but may miss a write of the last second or two.
 */
async function findByTime(
  client: Client,
  query: ChangeQuery,
  firstPage: StoredChanges,
  wantedUnixMs: number,
): Promise<Answer> {
  // The oldest change so far that was made after the wanted time.
  let oldestLaterChange: Change | undefined;
  let page = firstPage;
  for (;;) {
    for (const [at, change] of page.changes.entries()) {
      const wasMadeByThen = change.unixMs > 0 && change.unixMs <= wantedUnixMs;
      if (wasMadeByThen) {
        // If an older change has a clearly later time, the clock was wrong for one of the two.
        const isMisdated = page.changes
          .slice(at)
          .some((older) => older.unixMs > change.unixMs + SKEW_MS_MAX);
        if (isMisdated) return wrongClockText(change);
        return unlessDatedInFuture(change, oldestLaterChange);
      }
      // If the time of a change is known to within a few seconds, the change now counts as later. If the time is vaguer or
      // unknown, the change counts as later only if even its earliest possible time is.
      const isTimeVague = !isTimed(change);
      if (isTimeVague && change.earliestUnixMs <= wantedUnixMs)
        return `the member does not know whether revision ${change.kv.modRevision} was written before that. Use --revision, or an archive`;
      oldestLaterChange = change;
    }
    // The whole history was seen, and all changes are later. So the key did not exist, which is the answer null.
    if (page.completeFrom <= FIRST_WRITE) return unlessDatedInFuture(null, oldestLaterChange);
    // A page that is not full has the oldest changes that the store still has.
    if (page.changes.length < query.count)
      return `the key did not exist, or that version was compacted. ${ARCHIVE_HINT}`;
    page = await readStoredChanges(client, { ...query, before: page.completeFrom });
  }
}

/**
 * Returns `answer`, which assumes that `laterChange` was made after the wanted time. If that change is dated in the future, a
 * clock was wrong, and the change may have been made at any time. The result is then a text that says so.
 */
function unlessDatedInFuture(answer: Change | null, laterChange: Change | undefined): Answer {
  if (laterChange === undefined) return answer;
  const isInFuture = laterChange.unixMs > Date.now() + SKEW_MS_MAX;
  return isInFuture ? wrongClockText(laterChange) : answer;
}

export function wrongClockText({ kv }: Change): string {
  return `the member's clock was wrong at or before revision ${kv.modRevision}, or this machine's is. Use --revision`;
}

function notFound(text: string): QuorateError {
  return new QuorateError("notFound", text);
}
