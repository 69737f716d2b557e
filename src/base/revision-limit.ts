/** The revision below which every cluster stays. */

/** From here on, Lua prints a number with an exponent, and its clients can no longer send a revision back. */
export const REVISION_LIMIT = 100_000_000_000_000;

/** A client that watches from such a revision wants no events. etcd's grpc-proxy does that to notice the loss of the leader. */
export function isNeverReached(revision: number): boolean {
  return revision >= REVISION_LIMIT;
}
