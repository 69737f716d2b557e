/**
 * Completes the history of a key with what other members know, for `quorate ctl history` and the console. Each member keeps its
 * own record of who made a change and when. That record has holes, for example for the changes that the member received in a
 * snapshot.
 */
import { equalBytes } from "../base/bytes.ts";
import type { Client } from "../client/client.ts";
import {
  type Change,
  type ChangeQuery,
  mergeChange,
  hasAuthorAndTime,
  readByHistory,
  type StoredChanges,
} from "./key-changes.ts";
import { surveyMembers } from "./members.ts";
import { idText } from "./report.ts";

/** A member that takes longer is left out, since the answer is only less complete without it. */
const ANSWER_TIMEOUT_MS = 5_000;

/**
 * Fills in missing users and times by asking one member after the other, until nothing is missing. `stored` is the answer of the
 * first member to `query`, with the newest change first.
 *
 * The query asks for one change more than the report lists, so that the oldest listed change has a version to be compared with.
 * That extra change may stay incomplete.
 */
export async function completeFromPeers(
  client: Client,
  stored: StoredChanges,
  query: ChangeQuery,
): Promise<StoredChanges> {
  let { changes } = stored;
  const needsDetails = (change: Change, at: number): boolean =>
    at < query.count - 1 && !hasAuthorAndTime(change);
  // A server without the History service, such as etcd, records no users or times.
  if (!stored.knowsAuthors || !changes.some(needsDetails)) return stored;
  const survey = await surveyMembers(client).catch(() => null);
  for (const { id, endpoint } of survey?.reached ?? []) {
    // Each member is asked for the span from the newest to the oldest change that is still incomplete.
    const newestAt = changes.findIndex(needsDetails);
    const newest = changes[newestAt];
    if (newest === undefined) break;
    if (idText(id) === stored.memberId) continue;
    const timeout = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
    const peerQuery = {
      key: query.key,
      before: newest.kv.modRevision + 1,
      count: changes.findLastIndex(needsDetails) - newestAt + 1,
      signal: query.signal ? AbortSignal.any([query.signal, timeout]) : timeout,
    };
    const answer = await readByHistory(client, peerQuery, endpoint).catch(() => null);
    query.signal?.throwIfAborted();
    if (answer?.clusterId === stored.clusterId) changes = mergeDetails(changes, answer.changes);
  }
  return { ...stored, changes };
}

/** Adds the users and times from `others` to `changes`, wherever both have the same version and value at a revision. */
function mergeDetails(changes: readonly Change[], others: readonly Change[]): Change[] {
  const byRevision = new Map(others.map((other) => [other.kv.modRevision, other]));
  return changes.map((change) => {
    const { modRevision, version, value } = change.kv;
    const other = byRevision.get(modRevision);
    const isSame = other?.kv.version === version && equalBytes(other.kv.value, value);
    return isSame ? mergeChange(change, other) : change;
  });
}
