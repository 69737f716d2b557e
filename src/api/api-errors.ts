/**
 * The errors of the API, with etcd's codes and exact texts (etcd v3.6, api/v3rpc/rpctypes/error.go and
 * server/etcdserver/api/v3rpc/util.go). Clients compare the texts, so capitals and grammar are part of the protocol.
 */
import { QuorateError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";

/** This is data, not an exception, so that rejecting a request allocates nothing. */
export interface ApiError {
  readonly code: ErrorCode;
  readonly text: string;
}

/** Most texts of etcd begin with this prefix. */
function etcdError(code: ErrorCode, text: string): ApiError {
  return { code, text: `etcdserver: ${text}` };
}

function plainError(code: ErrorCode, text: string): ApiError {
  return { code, text };
}

const invalid = "invalidArgument";
const precondition = "failedPrecondition";

export type ApiErrorName =
  | "emptyKey"
  | "keyNotFound"
  | "valueProvided"
  | "leaseProvided"
  | "tooManyOps"
  | "duplicateKey"
  | "invalidClientApiVersion"
  | "invalidSortOption"
  | "streamOrder"
  | "streamFilters"
  | "compacted"
  | "futureRevision"
  | "noSpace"
  | "requestTooLarge"
  | "tooManyRequests"
  | "leaseNotFound"
  | "leaseExists"
  | "leaseTtlTooLarge"
  | "watchCanceled"
  | "memberExists"
  | "peerUrlExists"
  | "notEnoughStarted"
  | "memberBadUrls"
  | "memberNotFound"
  | "memberNotLearner"
  | "learnerNotReady"
  | "tooManyLearners"
  | "clusterIdMismatch"
  | "rootUserNotExist"
  | "rootRoleNotExist"
  | "userExists"
  | "userEmpty"
  | "userNotFound"
  | "roleExists"
  | "roleNotFound"
  | "roleEmpty"
  | "authFailed"
  | "permissionNotGiven"
  | "permissionDenied"
  | "roleNotGranted"
  | "permissionNotGranted"
  | "authNotEnabled"
  | "invalidAuthToken"
  | "invalidAuthManagement"
  | "authOldRevision"
  | "noPasswordUser"
  | "passwordTooLong"
  | "verifyOnlyKey"
  | "noLeader"
  | "notLeader"
  | "leaderChanged"
  | "notCapable"
  | "stopped"
  | "timeout"
  | "timeoutLeaderFail"
  | "timeoutConnectionLost"
  | "timeoutWaitApplied"
  | "timeoutLeaderTransfer"
  | "unhealthy"
  | "corrupt"
  | "notSupportedForLearner"
  | "badLeaderTransferee"
  | "notPrimaryLessor"
  | "unknownMethod"
  | "wrongDowngradeFormat"
  | "invalidDowngradeTarget"
  | "clusterVersionUnavailable"
  | "downgradeInProcess"
  | "noInflightDowngrade"
  | "canceled"
  | "requestCancelled"
  | "contextCanceled"
  | "deadlineExceeded"
  | "electionNoLeader"
  | "electionNotLeader"
  | "electionLeaderMissing"
  | "lockSessionExpired";

export const API_ERRORS: Readonly<Record<ApiErrorName, ApiError>> = {
  emptyKey: etcdError(invalid, "key is not provided"),
  keyNotFound: etcdError(invalid, "key not found"),
  valueProvided: etcdError(invalid, "value is provided"),
  leaseProvided: etcdError(invalid, "lease is provided"),
  tooManyOps: etcdError(invalid, "too many operations in txn request"),
  duplicateKey: etcdError(invalid, "duplicate key given in txn request"),
  invalidClientApiVersion: etcdError(invalid, "invalid client api version"),
  invalidSortOption: etcdError(invalid, "invalid sort option"),
  streamOrder: plainError("unimplemented", "RangeStream does not support custom sort orders"),
  streamFilters: plainError("unimplemented", "RangeStream does not support revision filters"),
  compacted: etcdError("outOfRange", "mvcc: required revision has been compacted"),
  futureRevision: etcdError("outOfRange", "mvcc: required revision is a future revision"),
  noSpace: etcdError("resourceExhausted", "mvcc: database space exceeded"),
  requestTooLarge: etcdError(invalid, "request is too large"),
  /** etcd's list of errors gives this one the code RESOURCE_EXHAUSTED, but an etcd server sends it with UNKNOWN. */
  tooManyRequests: etcdError("unknown", "too many requests"),

  leaseNotFound: etcdError("notFound", "requested lease not found"),
  leaseExists: etcdError(precondition, "lease already exists"),
  leaseTtlTooLarge: etcdError("outOfRange", "too large lease TTL"),
  watchCanceled: etcdError("cancelled", "watch canceled"),

  memberExists: etcdError(precondition, "member ID already exist"),
  peerUrlExists: etcdError(precondition, "Peer URLs already exists"),
  /** etcd's list of errors gives this one the code FAILED_PRECONDITION, but an etcd server sends it with UNKNOWN. */
  notEnoughStarted: etcdError(
    "unknown",
    "re-configuration failed due to not enough started members",
  ),
  memberBadUrls: etcdError(invalid, "given member URLs are invalid"),
  memberNotFound: etcdError("notFound", "member not found"),
  memberNotLearner: etcdError(precondition, "can only promote a learner member"),
  learnerNotReady: etcdError(
    precondition,
    "can only promote a learner member which is in sync with leader",
  ),
  tooManyLearners: etcdError(precondition, "too many learner members in cluster"),
  clusterIdMismatch: etcdError(precondition, "cluster ID mismatch"),

  rootUserNotExist: etcdError(precondition, "root user does not exist"),
  rootRoleNotExist: etcdError(precondition, "root user does not have root role"),
  userExists: etcdError(precondition, "user name already exists"),
  userEmpty: etcdError(invalid, "user name is empty"),
  userNotFound: etcdError(precondition, "user name not found"),
  roleExists: etcdError(precondition, "role name already exists"),
  roleNotFound: etcdError(precondition, "role name not found"),
  roleEmpty: etcdError(invalid, "role name is empty"),
  authFailed: etcdError(invalid, "authentication failed, invalid user ID or password"),
  permissionNotGiven: etcdError(invalid, "permission not given"),
  permissionDenied: etcdError("permissionDenied", "permission denied"),
  roleNotGranted: etcdError(precondition, "role is not granted to the user"),
  permissionNotGranted: etcdError(precondition, "permission is not granted to the role"),
  authNotEnabled: etcdError(precondition, "authentication is not enabled"),
  invalidAuthToken: etcdError("unauthenticated", "invalid auth token"),
  invalidAuthManagement: etcdError(invalid, "invalid auth management"),
  authOldRevision: etcdError(invalid, "revision of auth store is old"),
  noPasswordUser: plainError(
    "unknown",
    "auth: authentication failed, password was given for no password user",
  ),
  passwordTooLong: plainError("unknown", "bcrypt: password length exceeds 72 bytes"),
  verifyOnlyKey: plainError("unknown", "auth: token signing attempted with verify-only key"),

  noLeader: etcdError("unavailable", "no leader"),
  notLeader: etcdError(precondition, "not leader"),
  leaderChanged: etcdError("unavailable", "leader changed"),
  notCapable: etcdError(precondition, "not capable"),
  stopped: etcdError("unavailable", "server stopped"),
  timeout: etcdError("unavailable", "request timed out"),
  timeoutLeaderFail: etcdError(
    "unavailable",
    "request timed out, possibly due to previous leader failure",
  ),
  timeoutConnectionLost: etcdError(
    "unavailable",
    "request timed out, possibly due to connection lost",
  ),
  timeoutWaitApplied: etcdError(
    "unavailable",
    "request timed out, waiting for the applied index took too long",
  ),
  timeoutLeaderTransfer: etcdError("unknown", "request timed out, leader transfer took too long"),
  unhealthy: etcdError("unavailable", "unhealthy cluster"),
  corrupt: etcdError("dataLoss", "corrupt cluster"),
  notSupportedForLearner: etcdError(precondition, "rpc not supported for learner"),
  badLeaderTransferee: etcdError(precondition, "bad leader transferee"),
  notPrimaryLessor: plainError("unknown", "not a primary lessor"),
  unknownMethod: etcdError("unknown", "unknown method"),

  wrongDowngradeFormat: etcdError(invalid, "wrong downgrade target version format"),
  invalidDowngradeTarget: etcdError(invalid, "invalid downgrade target version"),
  clusterVersionUnavailable: etcdError(precondition, "cluster version not found during downgrade"),
  downgradeInProcess: etcdError(precondition, "cluster has a downgrade job in progress"),
  noInflightDowngrade: etcdError(precondition, "no inflight downgrade job"),

  /** Only etcd's client library uses this error. Servers send `contextCanceled` instead. */
  canceled: etcdError("cancelled", "request canceled"),
  /** The server itself canceled the proposal. */
  requestCancelled: etcdError("unknown", "request cancelled"),
  contextCanceled: plainError("cancelled", "context canceled"),
  deadlineExceeded: plainError("deadlineExceeded", "context deadline exceeded"),

  electionNoLeader: plainError("unknown", "election: no leader"),
  electionNotLeader: plainError("unknown", "election: not leader"),
  electionLeaderMissing: plainError("unknown", '"leader" field must be provided'),
  lockSessionExpired: plainError("unknown", "mutex: session is expired"),
};

/** gRPC status numbers (grpc/grpc doc/statuscodes.md). */
export const GRPC_STATUS: Readonly<Record<ErrorCode, number>> = {
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
  // The remaining codes are Quorate's own, and share their numbers with codes of gRPC. They come last, because `codeOfStatus`
  // returns the first code with a given number.
  corruption: 15,
  logCorruption: 15,
  storage: 14,
  configuration: 9,
};

/**
 * Returns the error code of a gRPC status, which is never one of Quorate's own codes. Returns null for OK, and for any value that
 * is not a status.
 */
export function codeOfStatus(status: unknown): ErrorCode | null {
  return (
    (Object.keys(GRPC_STATUS) as ErrorCode[]).find((code) => GRPC_STATUS[code] === status) ?? null
  );
}

/** Names of the gRPC status codes, in Go's spelling, which metrics use. The index is the code. */
export const STATUS_NAMES: readonly string[] = [
  "OK",
  "Canceled",
  "Unknown",
  "InvalidArgument",
  "DeadlineExceeded",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "ResourceExhausted",
  "FailedPrecondition",
  "Aborted",
  "OutOfRange",
  "Unimplemented",
  "Internal",
  "Unavailable",
  "DataLoss",
  "Unauthenticated",
];

export function toError(error: ApiError, cause?: unknown): QuorateError {
  return new QuorateError(error.code, error.text, cause);
}

/** Formats an error as Go prints a gRPC status. A watch that is rejected for lack of permission has this as its cancel reason. */
export function statusText(error: ApiError): string {
  return `rpc error: code = ${STATUS_NAMES[GRPC_STATUS[error.code]] ?? "Unknown"} desc = ${error.text}`;
}

/** grpc-go's error for a request that cannot be decoded. */
export function undecodable(cause: Error): ApiError {
  return plainError("internal", `grpc: error unmarshalling request: ${cause.message}`);
}

/** Cancel reasons of watches. They are a field of the response, not a gRPC status. */
export const WATCH_REASONS = {
  emptyRange: "mvcc: watcher range is empty",
  duplicateId: "mvcc: duplicate watch ID provided on the WatchStream",
  compacted: "etcdserver: mvcc: required revision has been compacted",
} as const;

/** The gRPC statuses for which the cluster is to blame. Others, such as that of a missing permission, are the client's fault. */
const SERVER_STATUSES = [
  "unavailable",
  "deadlineExceeded",
  "resourceExhausted",
  "internal",
  "dataLoss",
];
/** The names of those statuses, and the names of all errors in `API_ERRORS` that have one of them. */
const SERVER_ERRORS: ReadonlySet<string> = new Set([
  ...SERVER_STATUSES,
  ...Object.entries(API_ERRORS).flatMap(([name, { code }]) =>
    SERVER_STATUSES.includes(code) ? name : [],
  ),
  // etcd sends this one with the status Unknown.
  "tooManyRequests",
]);

/**
 * Whether the cluster is to blame for an error. A member's events and the `doctor` command use this to rate failed calls. `cause`
 * is a name in `API_ERRORS`, or the name of a gRPC status.
 */
export function isServerError(cause: string): boolean {
  return SERVER_ERRORS.has(cause);
}
