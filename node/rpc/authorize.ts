/** The permission that each method needs, and the guard that checks it before the service handles the call. */
import { API_ERRORS, type ApiError } from "../../src/api/api-errors.ts";
import {
  decodeAuthRoleGetRequest,
  decodeAuthUserGetRequest,
} from "../../src/api/gen/auth-service.ts";
import {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
} from "../../src/api/gen/kv.ts";
import { decodeLeaseRevokeRequest, decodeLeaseTimeToLiveRequest } from "../../src/api/gen/lease.ts";
import { AlarmAction, decodeAlarmRequest } from "../../src/api/gen/maintenance.ts";
import {
  Auth,
  Cluster,
  Election,
  Follow,
  KV,
  Lease,
  Lock,
  Log,
  Maintenance,
  Watch,
} from "../../src/api/gen/methods.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { ServerCall, StreamReceiver } from "../../src/grpc/service.ts";
import { isEmptyTxn, type KeyRequest } from "../../src/state-machine/authorize.ts";
import type { StateMachine } from "../../src/state-machine/state-machine.ts";
import {
  checkDeleteRange,
  checkPut,
  checkRange,
  checkRangeStream,
  checkTxn,
} from "../../src/api/validate.ts";
import { decodeMemberAddRequest } from "../../src/api/gen/cluster.ts";
import { parsePeerUrls } from "../peer/dialer.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { fail, failWith, linearize } from "../consensus/propose.ts";
import { WaitingMessages } from "./waiting-messages.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import {
  identify,
  identityOf,
  isTokenAhead,
  lostIdentity,
  renewed,
  type Principal,
} from "./principal.ts";
import type { RecheckedStream } from "../auth/open-streams.ts";

/** Handles a unary call. `principal` is null while authentication is off, and for methods that need no authentication. */
export type Unary = (
  context: MemberContext,
  call: ServerCall,
  message: Uint8Array,
  principal: Principal | null,
) => void;
export type Open = (context: MemberContext, call: ServerCall) => StreamReceiver;

type PermissionCheck = (
  machine: StateMachine,
  principal: Principal,
  message: Uint8Array,
) => ApiError | null;

interface CheckedRequest {
  readonly invalid: ApiError | null;
  readonly denied: (principal: Principal) => ApiError | null;
  /** The request is permitted without a user. */
  readonly needsNoUser?: boolean;
}

/** Validates the request before the permission, as etcd does: an invalid request gets the same error from every user. */
interface RequestCheck {
  readonly check: (context: MemberContext, message: Uint8Array) => CheckedRequest;
}

/**
 * - `public`: needs nothing, and ignores the token.
 * - `publicUnlessBadToken`: needs nothing, but a token that is sent must be valid.
 * - `perMessage`: a stream in which the service checks each message.
 * - `perPart`: calls other methods, each of which is checked.
 * - `user`: any user.
 * - `root`: the role root.
 */
export type Access =
  | "public"
  | "publicUnlessBadToken"
  | "perMessage"
  | "perPart"
  | "user"
  | "root"
  | PermissionCheck
  | RequestCheck;

/** The check of a request that names keys. It decodes the message once. */
function keys<Request>(
  decode: (message: Uint8Array) => Request,
  validate: (request: Request, context: MemberContext) => ApiError | null,
  toKeyRequest: (request: Request) => KeyRequest,
): RequestCheck {
  return {
    check: (context, message) => {
      const request = decode(message);
      const keyRequest = toKeyRequest(request);
      const denied = (principal: Principal): ApiError | null =>
        context.machine.authorizer.checkKeys(principal, keyRequest);
      const needsNoUser = keyRequest.kind === "txn" && isEmptyTxn(keyRequest.value);
      return { invalid: validate(request, context), denied, needsNoUser };
    },
  };
}

/** A method that is missing here needs the role root. */
export const ACCESS: ReadonlyMap<string, Access> = new Map<string, Access>([
  [KV.range.path, keys(decodeRangeRequest, checkRange, (value) => ({ kind: "range", value }))],
  [
    KV.rangeStream.path,
    keys(decodeRangeRequest, checkRangeStream, (value) => ({ kind: "range", value })),
  ],
  [KV.put.path, keys(decodePutRequest, checkPut, (value) => ({ kind: "put", value }))],
  [
    KV.deleteRange.path,
    keys(decodeDeleteRangeRequest, checkDeleteRange, (value) => ({ kind: "deleteRange", value })),
  ],
  [
    KV.txn.path,
    keys(
      decodeTxnRequest,
      (request, context) => checkTxn(request, context.config.maxTxnOps),
      (value) => ({ kind: "txn", value }),
    ),
  ],
  [KV.compact.path, "root"],
  [Watch.watch.path, "perMessage"],
  [Lease.leaseGrant.path, "user"],
  [
    Lease.leaseRevoke.path,
    ({ authorizer }, principal, message) =>
      authorizer.checkKeys(principal, {
        kind: "leaseWrite",
        id: decodeLeaseRevokeRequest(message).id,
      }),
  ],
  [Lease.leaseKeepAlive.path, "perMessage"],
  [Lease.leaseTimeToLive.path, checkTimeToLive],
  [Lease.leaseLeases.path, "user"],
  [Cluster.memberList.path, "user"],
  [Cluster.memberAdd.path, { check: checkMemberAdd }],
  [Cluster.memberRemove.path, "root"],
  [Cluster.memberUpdate.path, "root"],
  [Cluster.memberPromote.path, "root"],
  [Maintenance.status.path, "user"],
  [
    Maintenance.alarm.path,
    ({ authorizer }, principal, message) =>
      decodeAlarmRequest(message).action === AlarmAction.get
        ? authorizer.checkUser(principal)
        : authorizer.checkRoot(principal),
  ],
  [Maintenance.defragment.path, "root"],
  [Maintenance.hash.path, "root"],
  [Maintenance.hashKv.path, "root"],
  [Maintenance.snapshot.path, "root"],
  [Maintenance.moveLeader.path, "root"],
  [Maintenance.downgrade.path, "root"],
  [Log.read.path, "root"],
  [Follow.status.path, "root"],
  [Follow.switch.path, "root"],
  [Follow.promote.path, "root"],
  [Follow.begin.path, "root"],
  [Follow.role.path, "public"],
  [Auth.authEnable.path, "root"],
  [Auth.authDisable.path, "root"],
  [Auth.authStatus.path, "publicUnlessBadToken"],
  [Auth.authenticate.path, "public"],
  [Auth.userAdd.path, "root"],
  [Auth.userGet.path, checkUserGet],
  [Auth.userList.path, "root"],
  [Auth.userDelete.path, "root"],
  [Auth.userChangePassword.path, "root"],
  [Auth.userGrantRole.path, "root"],
  [Auth.userRevokeRole.path, "root"],
  [Auth.roleAdd.path, "root"],
  [Auth.roleGet.path, checkRoleGet],
  [Auth.roleList.path, "root"],
  [Auth.roleDelete.path, "root"],
  [Auth.roleGrantPermission.path, "root"],
  [Auth.roleRevokePermission.path, "root"],
  [Lock.lock.path, "perPart"],
  [Lock.unlock.path, "perPart"],
  [Election.campaign.path, "perPart"],
  [Election.proclaim.path, "perPart"],
  [Election.leader.path, "perPart"],
  [Election.observe.path, "perPart"],
  [Election.resign.path, "perPart"],
]);

/** For the generated reference: the permission of methods where it depends on the request. */
export const REQUEST_ACCESS: ReadonlyMap<string, string> = new Map([
  [KV.range.path, "`read` on every key of the range"],
  [KV.rangeStream.path, "`read` on every key of the range"],
  [
    KV.put.path,
    "`write` on the key, `read` too with `prev_kv`; with a lease, `write` on all keys attached to it",
  ],
  [KV.deleteRange.path, "`write` on every key of the range, `read` too with `prev_kv`"],
  [
    KV.txn.path,
    "`read` on every key compared, and what each operation needs by itself: those of both branches, and of nested transactions",
  ],
  [Watch.watch.path, "`read` on every key watched"],
  [Lease.leaseRevoke.path, "`write` on all keys attached to the lease"],
  [Lease.leaseKeepAlive.path, "`write` on all keys attached to the lease"],
  [Lease.leaseTimeToLive.path, "any user; with `keys`, `read` on all keys attached to the lease"],
  [Lease.leaseLeases.path, "`read` on all keys attached to any lease"],
  [Cluster.memberAdd.path, "role `root`"],
  [Maintenance.alarm.path, "any user to list alarms, role `root` to raise or disarm them"],
  [Auth.userGet.path, "any user for itself, role `root` for others"],
  [Auth.roleGet.path, "any user for its own roles, role `root` for others"],
  [Lock.lock.path, "`readwrite` on the keys that begin with the lock's name and `/`"],
  [Lock.unlock.path, "`write` on the lock's key"],
  [Election.campaign.path, "`readwrite` on the keys that begin with the election's name and `/`"],
  [Election.proclaim.path, "`readwrite` on the leader's key"],
  [Election.resign.path, "`readwrite` on the leader's key"],
  [Election.leader.path, "`read` on the keys that begin with the election's name and `/`"],
  [Election.observe.path, "`read` on the keys that begin with the election's name and `/`"],
]);

function checkTimeToLive(
  { authorizer }: StateMachine,
  principal: Principal,
  message: Uint8Array,
): ApiError | null {
  const { id, keys } = decodeLeaseTimeToLiveRequest(message);
  return keys
    ? authorizer.checkKeys(principal, { kind: "leaseRead", id })
    : authorizer.checkUser(principal);
}

function checkMemberAdd({ machine }: MemberContext, message: Uint8Array): CheckedRequest {
  const { peerUrls } = decodeMemberAddRequest(message);
  return {
    invalid: parsePeerUrls(peerUrls) === null ? API_ERRORS.memberBadUrls : null,
    denied: (principal) => machine.authorizer.checkRoot(principal),
  };
}

/** Users may read their own roles. */
function checkUserGet(
  machine: StateMachine,
  principal: Principal,
  message: Uint8Array,
): ApiError | null {
  const error = machine.authorizer.checkRoot(principal);
  return decodeAuthUserGetRequest(message).name === principal.user ? null : error;
}

/** Users may read the permissions of their own roles. */
function checkRoleGet(
  machine: StateMachine,
  principal: Principal,
  message: Uint8Array,
): ApiError | null {
  const error = machine.authorizer.checkRoot(principal);
  const roles = machine.auth.users.get(principal.user)?.roles ?? [];
  return roles.includes(decodeAuthRoleGetRequest(message).role) ? null : error;
}

/** `message` is null for a stream. */
function permissionError(
  machine: StateMachine,
  path: string,
  principal: Principal,
  message: Uint8Array | null,
): ApiError | null {
  const access = ACCESS.get(path) ?? "root";
  if (typeof access === "function" && message !== null) return access(machine, principal, message);
  if (typeof access !== "string") return API_ERRORS.permissionDenied;
  if (access === "publicUnlessBadToken") return null;
  return access === "root"
    ? machine.authorizer.checkRoot(principal)
    : machine.authorizer.checkUser(principal);
}

function isUnguarded(path: string): boolean {
  const access = ACCESS.get(path);
  return access === "public" || access === "perMessage" || access === "perPart";
}

/** Whether authentication is on, or may be: the token of the call is newer than the entries applied here. */
export function needsGuard(context: MemberContext, call: ServerCall): boolean {
  return context.machine.auth.enabled || isTokenAhead(context, call);
}

/**
 * Runs the handler if the caller has the permission. Called only if `needsGuard` returns true. Before a call is denied, this
 * member catches up with the cluster: the user, the token or the permission may be newer than the entries that it has applied.
 */
export function guardUnary(
  context: MemberContext,
  call: ServerCall,
  message: Uint8Array,
  run: Unary,
): void {
  if (isUnguarded(call.path)) {
    run(context, call, message, null);
    return;
  }
  const found = context.machine.auth.enabled ? checkAccess(context, call, message) : UNKNOWN;
  if (found.kind === "allowed") run(context, call, message, found.principal);
  else if (found.kind === "invalid") fail(call, found.error);
  else if (context.leader() === NO_MEMBER && !isTokenAhead(context, call)) {
    // This member cannot know whether it is behind. Others may permit the call.
    fail(call, API_ERRORS.noLeader);
  } else {
    const kept = copyBytes(message);
    linearize(context)
      .then(() => {
        if (!context.machine.auth.enabled) {
          run(context, call, kept, null);
          return;
        }
        const again = checkAccess(context, call, kept);
        if (again.kind === "allowed") run(context, call, kept, again.principal);
        else fail(call, again.error);
      })
      .catch((error: unknown) => failWith(call, error));
  }
}

/** `principal` is null for a call without a user. A request that is `invalid` is so for every user. */
type AccessResult =
  | { readonly kind: "allowed"; readonly principal: Principal | null }
  | { readonly kind: "denied" | "invalid"; readonly error: ApiError };

const UNKNOWN: AccessResult = { kind: "denied", error: API_ERRORS.userEmpty };

/** Checks against the users and roles that this member has applied. */
function checkAccess(context: MemberContext, call: ServerCall, message: Uint8Array): AccessResult {
  const access = ACCESS.get(call.path);
  const checked = typeof access === "object" ? access.check(context, message) : null;
  if (checked !== null && checked.invalid !== null)
    return { kind: "invalid", error: checked.invalid };
  const found = identify(context, call);
  if (found.kind === "denied") {
    const needsNoUser = access === "publicUnlessBadToken" || checked?.needsNoUser === true;
    return needsNoUser && found.error === API_ERRORS.userEmpty
      ? { kind: "allowed", principal: null }
      : found;
  }
  const error =
    checked === null
      ? permissionError(context.machine, call.path, found.principal, message)
      : checked.denied(found.principal);
  return error === null
    ? { kind: "allowed", principal: found.principal }
    : { kind: "denied", error };
}

/** Opens the stream if the caller has the permission. Otherwise ends the call and returns `IGNORE_ALL`. */
export function guardStream(context: MemberContext, call: ServerCall, open: Open): StreamReceiver {
  if (isTokenAhead(context, call)) return new WaitingStream(context, call, open);
  return openNow(context, call, open);
}

/** The receiver of a stream that was denied. */
export const IGNORE_ALL: StreamReceiver = { onMessage() {}, onHalfClose() {}, onClose() {} };

function openNow(context: MemberContext, call: ServerCall, open: Open): StreamReceiver {
  if (isUnguarded(call.path)) return open(context, call);
  let principal: Principal | null = null;
  if (context.machine.auth.enabled) {
    const found = identify(context, call);
    const error =
      found.kind === "denied"
        ? found.error
        : permissionError(context.machine, call.path, found.principal, null);
    if (error !== null) {
      fail(call, error);
      return IGNORE_ALL;
    }
    if (found.kind === "known") ({ principal } = found);
  }
  return new GuardedStream(context, call, principal, open(context, call));
}

/** A stream that ends when its user loses the permission. */
class GuardedStream implements StreamReceiver, RecheckedStream {
  readonly #context: MemberContext;
  readonly #call: ServerCall;
  #principal: Principal | null;
  readonly #receiver: StreamReceiver;

  constructor(
    context: MemberContext,
    call: ServerCall,
    principal: Principal | null,
    receiver: StreamReceiver,
  ) {
    this.#context = context;
    this.#call = call;
    this.#principal = principal;
    this.#receiver = receiver;
    context.authenticator.openStreams.add(this);
  }

  onMessage(message: Uint8Array): void {
    this.#receiver.onMessage(message);
  }

  onHalfClose(): void {
    this.#receiver.onHalfClose();
  }

  onClose(): void {
    this.#context.authenticator.openStreams.delete(this);
    this.#receiver.onClose();
  }

  recheck(): void {
    const { machine } = this.#context;
    if (!machine.auth.enabled) return;
    this.#principal ??= identityOf(this.#context, this.#call);
    const lost = lostIdentity(this.#context, this.#principal);
    const error =
      lost !== null || this.#principal === null
        ? lost
        : permissionError(machine, this.#call.path, renewed(this.#context, this.#principal), null);
    if (error !== null) fail(this.#call, error);
  }
}

/** A stream with a token that is newer than the entries applied here. Its messages wait until the token can be checked. */
class WaitingStream implements StreamReceiver {
  readonly #call: ServerCall;
  readonly #waiting: WaitingMessages;
  #receiver: StreamReceiver | null = null;
  #halfClosed = false;
  #closed = false;

  constructor(context: MemberContext, call: ServerCall, open: Open) {
    this.#call = call;
    this.#waiting = new WaitingMessages(call);
    linearize(context).then(
      () => this.#open(context, open),
      (error: unknown) => failWith(call, error),
    );
  }

  onMessage(message: Uint8Array): void {
    if (this.#receiver === null) this.#waiting.add(message);
    else this.#receiver.onMessage(message);
  }

  onHalfClose(): void {
    this.#halfClosed = true;
    this.#receiver?.onHalfClose();
  }

  onClose(): void {
    this.#closed = true;
    this.#receiver?.onClose();
  }

  #open(context: MemberContext, open: Open): void {
    if (this.#closed) return;
    try {
      const receiver = openNow(context, this.#call, open);
      this.#receiver = receiver;
      this.#waiting.handOver((message) => receiver.onMessage(message));
      if (this.#halfClosed && !this.#closed) receiver.onHalfClose();
    } catch (error) {
      failWith(this.#call, error);
    }
  }
}
