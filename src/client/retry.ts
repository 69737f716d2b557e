/**
 * Decides when a call is repeated. A read is repeated if another member might answer it. A write is repeated only if it certainly
 * was not and will not be applied, so that no write is applied twice.
 */
import { API_ERRORS } from "../api/api-errors.ts";
import { isSidelined } from "../api/boot.ts";
import { REDIRECTED } from "../api/impairments.ts";
import { type Backoff, backoffMs } from "../base/backoff.ts";
import type { ErrorCode } from "../base/errors.ts";
import { ClientError } from "./error.ts";

/** A "local" call is a read that a member answers without the leader. */
export type CallKind = "read" | "local" | "write";

/** A write that does no harm if it is applied twice is repeated like a read. */
export const REPEATABLE: CallKind = "read";

/** The failure of one attempt. */
export interface Failure {
  readonly code: ErrorCode;
  readonly text: string;
  /** False if the request certainly did not reach a member, or was turned away on arrival. */
  readonly sent: boolean;
}

/** The next step: try another member, try again with a new token, or fail. */
export type RetryDecision = "elsewhere" | "authenticate" | "fail";

export interface RetryContext {
  /** True if there is a name and a password, with which the client can get a new token. */
  readonly hasCredentials: boolean;
  /** True if there are other members to try. */
  readonly hasOthers: boolean;
  /** True if the request had no token because authentication was disabled at the last login. */
  readonly lacksToken?: boolean;
}

/** Errors because of the token. The request was not executed. */
const TOKEN_REJECTED_TEXTS: ReadonlySet<string> = new Set([
  API_ERRORS.invalidAuthToken.text,
  API_ERRORS.authOldRevision.text,
  API_ERRORS.userEmpty.text,
]);

/** After this many rejected tokens in a row, a call or a stream fails, because new ones do not help. */
export const REJECTIONS_MAX = 3;

/**
 * Returns whether a new token may help against the error with this text. That includes "permission denied" if the request had no
 * token: the member then ran it as the user in the client's certificate, who may have fewer permissions than the user that logs
 * in.
 */
export function isTokenRejected(text: string, lacksToken = false): boolean {
  return (
    TOKEN_REJECTED_TEXTS.has(text) || (lacksToken && text === API_ERRORS.permissionDenied.text)
  );
}

/** Errors after which a write may have been applied, or may still be. */
const UNKNOWN_OUTCOME_TEXTS: ReadonlySet<string> = new Set([
  API_ERRORS.stopped.text,
  API_ERRORS.leaderChanged.text,
  API_ERRORS.timeout.text,
  API_ERRORS.timeoutLeaderFail.text,
  API_ERRORS.timeoutConnectionLost.text,
  API_ERRORS.timeoutWaitApplied.text,
  API_ERRORS.timeoutLeaderTransfer.text,
  API_ERRORS.requestCancelled.text,
  API_ERRORS.canceled.text,
  // If a write passes etcd's first check of the quota but not the second, etcd applies it and returns this error.
  API_ERRORS.noSpace.text,
  // grpc-js reports a malformed response with these texts, and the code "unimplemented".
  "No message received",
  "Too many responses received",
]);

/**
 * Codes with which a server rejects a request without executing it. "outOfRange" is not among them: a member also sends it
 * if it has applied a write and cannot send the response.
 */
const NOT_EXECUTED_CODES: ReadonlySet<ErrorCode> = new Set([
  "invalidArgument",
  "notFound",
  "alreadyExists",
  "permissionDenied",
  "failedPrecondition",
  "unimplemented",
  "unauthenticated",
] as const);

/** Codes after which another member may be able to answer a read. */
const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set([
  "unavailable",
  "deadlineExceeded",
  "cancelled",
] as const);

/** Texts with which grpc-js reports that a request was not sent, or that the server has not processed it (REFUSED_STREAM). */
const UNSENT_TEXTS = [
  "No connection established",
  "Name resolution failed",
  "Channel closed before call started",
  "Stream refused by server",
  "Write error: Stream closed with error code NGHTTP2_REFUSED_STREAM",
];

/** Returns whether the text of an "unavailable" error proves that no member has processed the request. */
export function provesUnsent(text: string): boolean {
  return text === REDIRECTED || UNSENT_TEXTS.some((start) => text.startsWith(start));
}

export function decideRetry(
  kind: CallKind,
  failure: Failure,
  context: RetryContext,
): RetryDecision {
  if (!failure.sent) return "elsewhere";
  if (isTokenRejected(failure.text, context.lacksToken)) {
    // A client without a password cannot log in, but may be authenticated by its certificate. `authOldRevision` only means that
    // users or roles changed during the request, so the same request works when it is repeated.
    const mayWorkAgain = context.hasCredentials || failure.text === API_ERRORS.authOldRevision.text;
    return mayWorkAgain ? "authenticate" : "fail";
  }
  // A sidelined member serves nothing, because its disk lacks data or has another history than the cluster. Like a member without
  // a leader, it rejects a request before it proposes anything, so even a write can be repeated. That is worthwhile with a single
  // endpoint too, which may be a load balancer in front of several members.
  if (failure.text === API_ERRORS.noLeader.text || isSidelined(failure.text)) return "elsewhere";
  if (failure.text === API_ERRORS.notSupportedForLearner.text)
    return context.hasOthers ? "elsewhere" : "fail";
  if (kind !== "write" && TRANSIENT_CODES.has(failure.code)) return "elsewhere";
  return "fail";
}

/** Returns whether a failed write may have been applied, or may still be. */
export function isOutcomeUnknown(kind: CallKind, failure: Failure): boolean {
  if (kind !== "write" || !failure.sent) return false;
  if (UNKNOWN_OUTCOME_TEXTS.has(failure.text)) return true;
  if (NOT_EXECUTED_CODES.has(failure.code)) return false;
  // Any other error from a member is definite. An error that is not from a member says nothing about the write.
  return !failure.text.startsWith("etcdserver: ") && !isSidelined(failure.text);
}

/**
 * Returns whether to send a write again whose condition lets only one copy succeed. That is worthwhile after an unknown outcome,
 * except if the request or its response was too large, or the store is full, because it would fail again.
 */
export function mayResend(thrown: unknown): thrown is ClientError {
  return (
    thrown instanceof ClientError &&
    thrown.outcomeUnknown &&
    thrown.code !== "resourceExhausted" &&
    thrown.code !== "outOfRange"
  );
}

/** Returns whether a stream that failed with this code should be opened again. */
export function isStreamRetryable(code: ErrorCode): boolean {
  return TRANSIENT_CODES.has(code) || code === "internal";
}

const BACKOFF: Backoff = { firstMs: 32, longestMs: 1_250 };

/** Returns the pause before all members are tried again. `round` starts with 0. */
export function retryPauseMs(round: number): number {
  return backoffMs(BACKOFF, round + 1, { next: Math.random });
}
