/**
 * Declares the errors for following another cluster and for reading the log as a stream. etcd has neither feature. The followed
 * cluster is called the source. In a switch, the following cluster takes over, and the source is frozen: it rejects writes.
 */
import type { ErrorCode } from "../base/errors.ts";
import type { ApiError } from "./api-errors.ts";

function quorateError(code: ErrorCode, text: string): ApiError {
  return { code, text: `quorate: ${text}` };
}

const precondition = "failedPrecondition";

export type FollowErrorName =
  | "following"
  | "notFollowing"
  | "alreadyFollowing"
  | "notFrozen"
  | "switching"
  | "switchEnded"
  | "gap"
  | "diverged"
  | "logOfStandby"
  | "unreachable"
  | "stale"
  | "begun"
  | "frozen"
  | "sourceFrozen";

export const FOLLOW_ERRORS: Readonly<Record<FollowErrorName, ApiError>> = {
  /** For writes of clients, and for everything else that would change keys, leases, users or roles. */
  following: quorateError(
    precondition,
    "this cluster follows another one and takes no writes: write to that one",
  ),
  notFollowing: quorateError(precondition, "this cluster follows no other one"),
  alreadyFollowing: quorateError(precondition, "this cluster follows another one already"),
  /** For a request to follow after a switch, if this cluster does not have the freeze that the request names. */
  notFrozen: quorateError(precondition, "this cluster was not frozen by that switch"),
  switching: quorateError(precondition, "a switch is in progress"),
  switchEnded: quorateError(precondition, "that switch was given up, or has ended"),
  /** For an entry or a revision of the source that skips one. The source is then read again after the stored position. */
  gap: quorateError(precondition, "the source's next entry or revision is missing"),
  diverged: quorateError(precondition, "the data no longer match those of the followed cluster"),
  /** See src/api/freeze-alarm.ts. */
  frozen: quorateError(
    precondition,
    "this cluster is frozen: another one has taken over from it, or is about to. Use that one",
  ),
  /** For linearizable reads and watches of a following cluster, when some other cluster has taken over from its source. */
  sourceFrozen: quorateError(
    precondition,
    "another cluster has taken over from the followed one, or is about to. Use that one",
  ),
  /** For linearizable reads of a cluster that follows another one. */
  unreachable: quorateError(
    "unavailable",
    "the followed cluster does not answer, so these data may be old: read from that one, or use serializable reads",
  ),
  /** For serializable reads. */
  stale: quorateError(
    "unavailable",
    "the data of this member are older than --follow-max-staleness allows",
  ),
  /** For a linearizable read that was already under way when the cluster began to follow another one. */
  begun: quorateError("unavailable", "this cluster has begun to follow another one: try again"),
  /** For readers of the log. */
  logOfStandby: quorateError(
    precondition,
    "this cluster follows another one: read the log of that one",
  ),
};
