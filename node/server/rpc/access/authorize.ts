/**
 * Checks the permission of a call before the service handles it. A principal is the authenticated user of a call.
 *
 * Each method declares a `check`:
 * - "none": any call passes.
 * - "token": a request needs no user, but a token that it sends must be valid.
 * - "user": any user passes.
 * - "root": the user needs the role root.
 * - A function checks the user's permissions for a given request.
 *
 * A token is ahead if it is newer than the entries that this member has applied, for example because another member has just
 * issued it. This member can check such a token only after it has caught up, which `linearize` waits for.
 *
 * A stream that answers a single request, such as KV.RangeStream, is checked at its first message, like a unary call. A stream
 * that can move between members checks each message itself. Any other stream is checked when it opens. Unless its check is
 * "none", it needs a user while authentication is on, and a `GuardedStream` checks it again when users or roles change. If its
 * token is ahead, a `WaitingStream` delays the opening.
 */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import type { ServerCall, StreamReceiver } from "../../../../src/grpc/service.ts";
import { NO_MEMBER } from "../../../../src/raft/types.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import { DeferredStream } from "../waiting-messages.ts";
import {
  identify,
  identityOf,
  isTokenAhead,
  lostIdentityError,
  atCurrentAuthRevision,
  type Principal,
} from "./principal.ts";
import type { RecheckedStream } from "../../auth/open-streams.ts";
import type { CallContext } from "../context.ts";
import type { Access, CallRules, Unary } from "../row.ts";

/** `principal` is null for a call without a user. `invalid` means that the request would be rejected for every user. */
type AccessResult =
  | { readonly kind: "allowed"; readonly principal: Principal | null }
  | { readonly kind: "denied" | "invalid"; readonly error: ApiError };

/**
 * The result while authentication is off here, although the call's token shows that it is on in the cluster. Like any first
 * denial, it only makes this member catch up and check again, so the client never gets this error.
 */
const AUTH_NOT_APPLIED: AccessResult = { kind: "denied", error: API_ERRORS.userEmpty };

/** The receiver of a stream that was denied. */
export const IGNORE_ALL: StreamReceiver = { onMessage() {}, onHalfClose() {}, onClose() {} };

/** Guards the calls of one method. */
export class Guard<Context extends CallContext, Request> {
  readonly #context: Context;
  readonly #check: Access<Request>["check"];
  readonly #decode: (message: Uint8Array) => Request;
  /** May have `validate`, which finds invalid requests, and `needsNoUser`, which finds those that need no user. */
  readonly #requestRules: CallRules<Request>;

  constructor(
    context: Context,
    { check }: Access<Request>,
    decode: (message: Uint8Array) => Request,
    rules: CallRules<Request>,
  ) {
    this.#context = context;
    this.#check = check;
    this.#decode = decode;
    this.#requestRules = rules;
  }

  /** Runs the handler if the caller has the permission. Ends the call with any error that is thrown. */
  authorize<Call extends ServerCall>(
    call: Call,
    message: Uint8Array,
    run: Unary<Context, Call>,
  ): void {
    const context = this.#context;
    try {
      // If the token is ahead, the cluster may have turned authentication on in an entry that is not applied here yet.
      const mayAuthBeOn = context.replica.machine.auth.enabled || isTokenAhead(context, call);
      if (mayAuthBeOn && this.#check !== "none") this.#runIfPermitted(call, message, run);
      else run(context, call, message, null);
    } catch (error) {
      failWith(call, error);
    }
  }

  /** Opens the stream if the caller has the permission. Otherwise ends the call and returns `IGNORE_ALL`. */
  stream(call: ServerCall, open: () => StreamReceiver): StreamReceiver {
    if (!isTokenAhead(this.#context, call)) return this.#openNow(call, open);
    return openAfterCatchUp(this.#context, call, () => this.#openNow(call, open));
  }

  /**
   * Returns why `principal` may not make the call, or null. `request` is null for a stream, which is checked before any request.
   * A check that needs a request therefore denies a stream.
   */
  permissionError(principal: Principal, request: Request | null): ApiError | null {
    const { authorizer } = this.#context.replica.machine;
    const check = this.#check;
    if (typeof check === "function")
      return request === null ? API_ERRORS.permissionDenied : check(authorizer, principal, request);
    if (check === "token") return null;
    return check === "user" ? authorizer.checkUser(principal) : authorizer.checkRoot(principal);
  }

  /**
   * Runs the handler if the call is permitted. Before a call is denied, this member catches up with the cluster and checks again,
   * because the user, the token, or the permission may be newer than the entries that it has applied.
   */
  #runIfPermitted<Call extends ServerCall>(
    call: Call,
    message: Uint8Array,
    run: Unary<Context, Call>,
  ): void {
    const context = this.#context;
    const found = context.replica.machine.auth.enabled
      ? this.#checkAccess(call, message)
      : AUTH_NOT_APPLIED;
    if (found.kind === "allowed") run(context, call, message, found.principal);
    else if (found.kind === "invalid") fail(call, found.error);
    else if (context.replica.leader() === NO_MEMBER && !isTokenAhead(context, call)) {
      // Without a leader, this member cannot know whether it is behind. Do not deny the call, which other members may permit.
      fail(call, API_ERRORS.noLeader);
    } else this.#catchUpAndRunIfPermitted(call, message, run);
  }

  /** Checks the call again once this member has applied all committed entries. A denial is final then. */
  #catchUpAndRunIfPermitted<Call extends ServerCall>(
    call: Call,
    message: Uint8Array,
    run: Unary<Context, Call>,
  ): void {
    const context = this.#context;
    // The received bytes are only borrowed, and would not outlast the wait.
    const messageCopy = copyBytes(message);
    linearize(context.replica)
      .then(() => {
        if (!context.replica.machine.auth.enabled) {
          run(context, call, messageCopy, null);
          return;
        }
        const afterCatchUp = this.#checkAccess(call, messageCopy);
        if (afterCatchUp.kind === "allowed")
          run(context, call, messageCopy, afterCatchUp.principal);
        else fail(call, afterCatchUp.error);
      })
      .catch((error: unknown) => failWith(call, error));
  }

  /** Checks against the users and roles that this member has applied. Decodes the message at most once, and only if needed. */
  #checkAccess(call: ServerCall, message: Uint8Array): AccessResult {
    const { validate, needsNoUser } = this.#requestRules;
    let request: Request | null = null;
    if (validate !== undefined) {
      request = this.#decode(message);
      const error = validate(request, this.#context.replica);
      if (error !== null) return { kind: "invalid", error };
    }
    const caller = identify(this.#context, call);
    // A call is public if its method needs no user, or if this particular request needs none. It is still denied if it has an
    // invalid token.
    const isPublic =
      this.#check === "token" || needsNoUser?.((request ??= this.#decode(message))) === true;
    if (caller.kind === "denied") {
      const isAnonymous = caller.error === API_ERRORS.userEmpty;
      return isPublic && isAnonymous ? { kind: "allowed", principal: null } : caller;
    }
    call.user = caller.principal.user;
    if (typeof this.#check === "function") request ??= this.#decode(message);
    const error = isPublic ? null : this.permissionError(caller.principal, request);
    return error === null
      ? { kind: "allowed", principal: caller.principal }
      : { kind: "denied", error };
  }

  #openNow(call: ServerCall, open: () => StreamReceiver): StreamReceiver {
    if (this.#check === "none") return open();
    let principal: Principal | null = null;
    if (this.#context.replica.machine.auth.enabled) {
      const caller = identify(this.#context, call);
      const error =
        caller.kind === "denied" ? caller.error : this.permissionError(caller.principal, null);
      if (error !== null) {
        fail(call, error);
        return IGNORE_ALL;
      }
      if (caller.kind === "known") ({ principal } = caller);
      call.user = principal?.user ?? "";
    }
    return new GuardedStream(this.#context, call, this, principal, open());
  }
}

type StreamGuard = Pick<Guard<CallContext, never>, "permissionError">;

/** A stream that ends when its user loses the permission. */
class GuardedStream implements StreamReceiver, RecheckedStream {
  readonly #context: CallContext;
  readonly #call: ServerCall;
  readonly #guard: StreamGuard;
  #principal: Principal | null;
  readonly #receiver: StreamReceiver;

  constructor(
    context: CallContext,
    call: ServerCall,
    guard: StreamGuard,
    principal: Principal | null,
    receiver: StreamReceiver,
  ) {
    this.#context = context;
    this.#call = call;
    this.#guard = guard;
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

  /** Ends the stream if its user is no longer valid or has lost the permission. Called when users or roles may have changed. */
  recheck(): void {
    if (!this.#context.replica.machine.auth.enabled) return;
    // A stream that was opened while authentication was off has no principal yet.
    this.#principal ??= identityOf(this.#context, this.#call);
    // The identity is lost if the stream has no user, or if the user of its token was deleted or has another password now.
    let error = lostIdentityError(this.#context.replica, this.#principal);
    if (error === null && this.#principal !== null) {
      const atCurrentRevision = atCurrentAuthRevision(this.#context.replica, this.#principal);
      error = this.#guard.permissionError(atCurrentRevision, null);
    }
    if (error !== null) fail(this.#call, error);
  }
}

/** Opens a stream whose token is newer than the entries applied here. Its messages wait until the token can be checked. */
function openAfterCatchUp(
  context: CallContext,
  call: ServerCall,
  open: () => StreamReceiver,
): StreamReceiver {
  const stream = new DeferredStream(call, context.memory.requests);
  linearize(context.replica).then(
    () => stream.open(open),
    (error: unknown) => failWith(call, error),
  );
  return stream;
}
