/**
 * Identifies the user of a call while authentication is on: from the call's token, or else from the client certificate. A call
 * that a peer has forwarded may also have a login, with which that peer says which user it has authenticated.
 *
 * As in etcd, a token is either a JWT or a simple token, which each member looks up in its memory. The auth revision increases
 * with every change of users or roles.
 */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import type { Caller } from "../../../../src/api/gen/command.ts";
import type { Login, TokenFacts } from "../../../../src/api/gen/peer.ts";
import { parseToken } from "../../../../src/auth/token.ts";
import type { User } from "../../../../src/auth/users.ts";
import { withoutPort } from "../../../../src/base/urls.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";
import { INTERNAL_ORIGIN, type Origin } from "../../../../src/state-machine/command.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { CallContext } from "../context.ts";
import { ForwardedCall } from "../forward/forwarded-call.ts";

/** An authenticated caller. A name from a certificate may be empty, or may belong to no user. */
export interface Principal extends Origin {
  /** Only the entries that a member proposes for itself, without a caller, are its `own`. */
  readonly own: false;
  /** The hash of the user's password when the call was authenticated. Null for a user from a certificate. */
  readonly credential: Uint8Array | null;
}

export type Identification =
  | { readonly kind: "known"; readonly principal: Principal }
  | { readonly kind: "denied"; readonly error: ApiError };

/** Where a call or an HTTP request names its user. */
type Credentials = Pick<ServerCall, "header" | "certificate">;

const ANONYMOUS: Identification = { kind: "denied", error: API_ERRORS.userEmpty };
const INVALID_TOKEN: Identification = { kind: "denied", error: API_ERRORS.invalidAuthToken };
const OLD_AUTH_REVISION: Identification = { kind: "denied", error: API_ERRORS.authOldRevision };

const FACTS_OF_INVALID_TOKEN: TokenFacts = { kind: null };
const BEARER = "Bearer ";
const NO_CREDENTIAL = new Uint8Array(0);

/** Called only while authentication is on. With an invalid token the certificate is not considered. */
export function identify(context: CallContext, call: Credentials): Identification {
  const { replica } = context;
  const facts = tokenFactsOf(context, call);
  if (facts === null) return identifyByCertificate(replica, call);
  const { auth } = replica.machine;
  const { scheme } = context.authenticator;
  const token = facts.kind;
  if (token?.kind === "simple" && scheme.kind === "simple") {
    const user = auth.tokens.use(token.value, performance.now(), scheme.ttlMs);
    // If the token has expired here, the peer that forwarded the call may still know it.
    return user === null
      ? identifyByPeer(replica, call)
      : identifiedAs(replica, user, auth.users.get(user));
  }
  if (token?.kind !== "jwt" || Date.now() >= token.value.expiresUnixMs) return INVALID_TOKEN;
  const { user, authRevision } = token.value;
  if (authRevision !== auth.revision) return OLD_AUTH_REVISION;
  return identifiedAs(replica, user, auth.users.get(user));
}

/** Returns what the call's token says, or null if it has none. A forwarded call has these facts instead of the token. */
export function tokenFactsOf({ authenticator }: CallContext, call: Credentials): TokenFacts | null {
  const token = tokenOf(call);
  if (token === null) return forwardedTokenFacts(call);
  const { scheme } = authenticator;
  if (scheme.kind === "none") return FACTS_OF_INVALID_TOKEN;
  if (scheme.kind === "simple") {
    const value = parseToken(token);
    return value === null ? FACTS_OF_INVALID_TOKEN : { kind: { kind: "simple", value } };
  }
  const claims = scheme.jwt.verify(token, Date.now());
  if (claims === null || !Number.isSafeInteger(claims.revision) || claims.revision < 0)
    return FACTS_OF_INVALID_TOKEN;
  const expiresUnixMs = scheme.jwt.expiryOf(token);
  const value = { user: claims.user, authRevision: claims.revision, expiresUnixMs };
  return { kind: { kind: "jwt", value } };
}

function forwardedTokenFacts(call: Credentials): TokenFacts | null {
  return call instanceof ForwardedCall ? call.head.tokenFacts : null;
}

/**
 * Returns the login to send with a forwarded call, or null if there is none to send. The peer cannot identify the user of a
 * certificate by itself. Nor can it rely on a simple token, which expires at each member where it is not used.
 */
export function loginFor(context: CallContext, call: Credentials): Login | null {
  if (hasToken(call) && context.authenticator.scheme.kind !== "simple") return null;
  const found = identify(context, call);
  return found.kind === "known" ? toLogin(found.principal) : null;
}

export function toLogin({ user, credential }: Principal): Login {
  return { user, credential: credential ?? NO_CREDENTIAL };
}

/**
 * Returns the principal of a peer's login. Check it with `lostIdentityError`: the peer may not yet have applied the user's
 * deletion or new password.
 */
export function fromLogin({ machine }: Replica, { user, credential }: Login): Principal {
  const authRevision = machine.auth.revision;
  return { user, authRevision, own: false, credential: credential.length > 0 ? credential : null };
}

/** Whether the call has a token, valid or not. */
export function hasToken(call: Credentials): boolean {
  return tokenOf(call) !== null || forwardedTokenFacts(call) !== null;
}

/** Returns the user of a stream that was opened before authentication was enabled, or null if its call names no valid user. */
export function identityOf(context: CallContext, call: ServerCall): Principal | null {
  const found = identify(context, call);
  return found.kind === "known" ? found.principal : null;
}

/** Whether the call's token is newer than the entries applied here. A linearizable read then catches up with it. */
export function isTokenAhead(context: CallContext, call: ServerCall): boolean {
  const token = tokenFactsOf(context, call)?.kind;
  if (token?.kind === "simple") return token.value.index > context.replica.machine.appliedIndex;
  return token?.kind === "jwt" && token.value.authRevision > context.replica.machine.auth.revision;
}

/**
 * Returns an error if an open stream has lost its identity, and null otherwise. Permissions are checked separately. The identity
 * is lost in these cases:
 * - The stream has no principal, and authentication has been enabled since it was opened.
 * - The user of the stream's token was deleted, or has another password. A certificate stays valid without a user.
 */
export function lostIdentityError(replica: Replica, principal: Principal | null): ApiError | null {
  const { auth } = replica.machine;
  if (!auth.enabled) return null;
  if (principal === null) return API_ERRORS.userEmpty;
  if (principal.credential === null) return null;
  const user = auth.users.get(principal.user);
  const hasSamePassword =
    user !== null && Buffer.compare(user.password, principal.credential) === 0;
  return hasSamePassword ? null : API_ERRORS.invalidAuthToken;
}

/** Returns an error if users or roles have changed since the caller was authorized, and null otherwise. */
export function authRevisionError(replica: Replica, principal: Principal | null): ApiError | null {
  const { auth } = replica.machine;
  if (!auth.enabled) return null;
  if (principal === null) return API_ERRORS.userEmpty;
  return principal.authRevision === auth.revision ? null : API_ERRORS.authOldRevision;
}

/**
 * Returns the origin under which to propose a request that needs no permission, such as a lease grant. A caller may send such a
 * request with a certificate whose name is not a user, but every release rejects an entry with such a name. So in that case, the
 * member proposes the request as its own.
 */
export function originForAnyCaller(replica: Replica, principal: Principal | null): Origin | null {
  const isNoUser = principal !== null && replica.machine.auth.users.get(principal.user) === null;
  return isNoUser ? INTERNAL_ORIGIN : principal;
}

/**
 * Returns the same principal at the current auth revision, so that a long stream can be checked against the current permissions.
 * Does not prolong a token.
 */
export function atCurrentAuthRevision(replica: Replica, principal: Principal): Principal {
  return { ...principal, authRevision: replica.machine.auth.revision };
}

/**
 * Returns the name under which a caller appears in events: the user of its token, or else the name in its certificate, even while
 * authentication is off. Returns an empty string if there is no name. Does not prolong the token.
 */
export function nameOfCaller(context: CallContext, caller: Credentials): string {
  const facts = tokenFactsOf(context, caller);
  if (facts === null) {
    const name = caller.certificate?.subject.CN;
    return typeof name === "string" ? name : "";
  }
  const token = facts.kind;
  if (token?.kind === "simple")
    return context.replica.machine.auth.tokens.userOf(token.value) ?? "";
  return token?.value.user ?? "";
}

/** Returns the caller of an administrator's command, for the log entry. */
export function callerOf(
  context: CallContext,
  call: ServerCall,
  principal: Principal | null,
): Caller {
  return {
    user: principal?.user ?? nameOfCaller(context, call),
    address: withoutPort(call.remoteAddress),
  };
}

export function tokenOf(call: Credentials): string | null {
  const token = call.header("token") ?? call.header("authorization");
  if (token === undefined) return null;
  return token.startsWith(BEARER) ? token.slice(BEARER.length) : token;
}

/**
 * Requests of the JSON gateway are not identified by certificate, as in etcd, where the gateway is itself a client with a
 * certificate that names no user.
 */
function identifyByCertificate(replica: Replica, call: Credentials): Identification {
  if (call instanceof ForwardedCall) return identifyByPeer(replica, call);
  if (!replica.config.clientCertAuth || call.header("grpcgateway-accept") !== undefined)
    return ANONYMOUS;
  if (call.certificate === null) return ANONYMOUS;
  const name = call.certificate.subject.CN;
  return identifiedAs(replica, typeof name === "string" ? name : "", null);
}

/** Accepts the user whom the forwarding peer has authenticated. Only the peer port creates a `ForwardedCall`. */
function identifyByPeer(replica: Replica, call: Credentials): Identification {
  const denied = hasToken(call) ? INVALID_TOKEN : ANONYMOUS;
  if (!(call instanceof ForwardedCall) || call.head.login === null) return denied;
  const principal = fromLogin(replica, call.head.login);
  return lostIdentityError(replica, principal) === null ? { kind: "known", principal } : denied;
}

function identifiedAs(replica: Replica, user: string, record: User | null): Identification {
  const authRevision = replica.machine.auth.revision;
  const credential = record?.password ?? null;
  return { kind: "known", principal: { user, authRevision, own: false, credential } };
}
