/** Which revision to name in a request for a hash. */

/** Stands for the member's newest revision, whose hash is always computed from its present data. */
export const NEWEST_REVISION = 0;

/**
 * Asked for the revision of a compaction, a member answers with a hash that it remembers from before it, as etcd does. That hash
 * is not of its present data, and a new or restarted member has none. An idle cluster can stay at such a revision for good. So if
 * the members are idle at `revision`, the request names none.
 */
export function revisionToHash(revision: number, isIdle: boolean): number {
  return isIdle ? NEWEST_REVISION : revision;
}
