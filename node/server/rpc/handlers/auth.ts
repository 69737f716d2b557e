/**
 * Handlers of etcd's Auth service. Changes go through the Raft log, with hashes instead of passwords. Reads are linearizable. A
 * handler's `principal` is the authenticated caller.
 */
import { API_ERRORS, toError, type ApiError } from "../../../../src/api/api-errors.ts";
import {
  authUserAddRequest,
  authUserChangePasswordRequest,
  decodeAuthenticateRequest,
  decodeAuthRoleAddRequest,
  decodeAuthRoleGetRequest,
  decodeAuthUserAddRequest,
  decodeAuthUserChangePasswordRequest,
  decodeAuthUserGetRequest,
  encodeAuthenticateResponse,
  encodeAuthRoleAddResponse,
  encodeAuthRoleGetResponse,
  encodeAuthRoleListResponse,
  encodeAuthStatusResponse,
  encodeAuthUserAddRequest,
  encodeAuthUserAddResponse,
  encodeAuthUserChangePasswordRequest,
  encodeAuthUserChangePasswordResponse,
  encodeAuthUserGetResponse,
  encodeAuthUserListResponse,
} from "../../../../src/api/gen/auth-service.ts";
import { encodeTokenGrant } from "../../../../src/api/gen/command.ts";
import type { ResponseHeader } from "../../../../src/api/gen/header.ts";
import { digestOf, newTokenPrefix } from "../../../../src/auth/token.ts";
import { hasNoPassword } from "../../../../src/auth/users.ts";
import { KEY_BYTES_MAX } from "../../../../src/etcd-files/bbolt/format.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { isHashedPassword } from "../../../../src/state-machine/auth-commands.ts";
import { CommandField } from "../../../../src/state-machine/command.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import { EntryKind } from "../../../../src/raft/types.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize, proposeInternal } from "../../../replica/consensus/propose.ts";
import type { CallContext } from "../context.ts";
import type { Unary } from "../row.ts";
import type { Answer } from "../write/proposal.ts";
import { proposeCall } from "../write/write.ts";
import { answerInSlot } from "./reply-slots.ts";
import { answerWithHeader, headerOf } from "../headers.ts";
import { authRevisionError, type Principal } from "../access/principal.ts";

const answerRoleAdd: Answer = answerWithHeader(encodeAuthRoleAddResponse);
const answerUserAdd: Answer = answerWithHeader(encodeAuthUserAddResponse);
const answerPassword: Answer = answerWithHeader(encodeAuthUserChangePasswordResponse);

/** Names become keys in a snapshot, so they must not be longer than the keys that etcd can use. */
const NAME_TOO_LONG: ApiError = {
  code: "invalidArgument",
  text: `quorate: the name has more than ${KEY_BYTES_MAX} bytes`,
};

function isTooLong(name: string): boolean {
  return Buffer.byteLength(name) > KEY_BYTES_MAX;
}

export const roleAdd: Unary<CallContext> = (context, call, message, principal) => {
  if (isTooLong(decodeAuthRoleAddRequest(message).name)) fail(call, NAME_TOO_LONG);
  else
    proposeCall(context.replica, call, CommandField.authRoleAdd, message, answerRoleAdd, principal);
};

export const userAdd: Unary<CallContext> = (context, call, message, principal) => {
  const { name, password, options, hashedPassword } = decodeAuthUserAddRequest(message);
  const propose = (hash: string): void => {
    const body = encodeAuthUserAddRequest(
      authUserAddRequest({ name, options, hashedPassword: hash }),
    );
    proposeCall(context.replica, call, CommandField.authUserAdd, body, answerUserAdd, principal);
  };
  if (isTooLong(name)) fail(call, NAME_TOO_LONG);
  else if (options?.noPassword === true) propose("");
  else hashAndPropose(context, call, { password, hashedPassword, isEmptyAPassword: true }, propose);
};

/** With an empty password and no hash, no password works for the user from then on. */
export const userChangePassword: Unary<CallContext> = (context, call, message, principal) => {
  const { name, password, hashedPassword } = decodeAuthUserChangePasswordRequest(message);
  const stored = context.replica.machine.auth.users.get(name)?.password;
  const currentHash = stored === undefined ? null : Buffer.from(stored).toString("latin1");
  const given = { password, hashedPassword, isEmptyAPassword: false, currentHash };
  hashAndPropose(context, call, given, (hash) => {
    const request = authUserChangePasswordRequest({ name, hashedPassword: hash });
    const body = encodeAuthUserChangePasswordRequest(request);
    proposeCall(
      context.replica,
      call,
      CommandField.authUserChangePassword,
      body,
      answerPassword,
      principal,
    );
  });
};

interface GivenPassword {
  readonly password: string;
  /** Base64 of a bcrypt hash. Ignored if there is a password. */
  readonly hashedPassword: string;
  /** Whether an empty `password` without a hash is hashed like any other. If not, it means that no password works. */
  readonly isEmptyAPassword: boolean;
  /**
   * The hash that the user has now. It is kept if it matches the password, because a new hash would count as a change and end the
   * user's streams.
   */
  readonly currentHash?: string | null;
}

/**
 * Calls `propose` with the hash to store, in base64: the client's own hash, a new hash of the password, or an empty string for no
 * password. Fails the call instead if the client's hash is invalid, or if hashing fails.
 */
function hashAndPropose(
  context: CallContext,
  call: UnaryCall,
  given: GivenPassword,
  propose: (hash: string) => void,
): void {
  const { password, hashedPassword, isEmptyAPassword, currentHash } = given;
  if (password === "" && hashedPassword !== "") {
    if (isHashedPassword(hashedPassword)) propose(hashedPassword);
    else fail(call, API_ERRORS.noPasswordUser);
  } else if (password === "" && !isEmptyAPassword) propose("");
  else {
    context.authenticator.passwords
      .hash(password, currentHash, call)
      .then((hash) => propose(Buffer.from(hash).toString("base64")))
      .catch((error: unknown) => failWith(call, error));
  }
}

export const userGet: Unary<CallContext> = (context, call, message, principal) => {
  const { name } = decodeAuthUserGetRequest(message);
  readAuth(context, call, principal, (header) => {
    const user = context.replica.machine.auth.users.get(name);
    if (user === null) return API_ERRORS.userNotFound;
    return encodeAuthUserGetResponse({ header, roles: user.roles });
  });
};

export const userList: Unary<CallContext> = (context, call, _, principal) => {
  readAuth(context, call, principal, (header) =>
    encodeAuthUserListResponse({ header, users: context.replica.machine.auth.users.names() }),
  );
};

export const roleGet: Unary<CallContext> = (context, call, message, principal) => {
  const { role } = decodeAuthRoleGetRequest(message);
  readAuth(context, call, principal, (header) => {
    const perm = context.replica.machine.auth.permissionsOf(role);
    return perm === null ? API_ERRORS.roleNotFound : encodeAuthRoleGetResponse({ header, perm });
  });
};

export const roleList: Unary<CallContext> = (context, call, _, principal) => {
  readAuth(context, call, principal, (header) =>
    encodeAuthRoleListResponse({ header, roles: context.replica.machine.auth.roles.names() }),
  );
};

/** Needs no permission: clients call it to find out whether they need a password. */
export function authStatus(context: CallContext, call: UnaryCall): void {
  const { replica } = context;
  linearize(replica).then(
    () => {
      const { enabled, revision: authRevision } = replica.machine.auth;
      const header = headerOf(replica, replica.machine.store.revision);
      call.reply(encodeAuthStatusResponse({ header, enabled, authRevision }));
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Answers after a linearizable read, unless users or roles have changed since the caller was authorized. */
function readAuth(
  context: CallContext,
  call: UnaryCall,
  principal: Principal | null,
  answer: (header: ResponseHeader) => Uint8Array | ApiError,
): void {
  linearize(context.replica)
    .then(() =>
      answerInSlot(context, call, () => {
        const error = authRevisionError(context.replica, principal);
        const response =
          error ?? answer(headerOf(context.replica, context.replica.machine.store.revision));
        if (response instanceof Uint8Array) call.reply(response);
        else fail(call, response);
      }),
    )
    .catch((error: unknown) => failWith(call, error));
}

/** How often a login is tried. The password is checked again if users or roles have changed during an attempt. */
const AUTHENTICATE_ATTEMPTS = 10;

export function authenticate(context: CallContext, call: UnaryCall, message: Uint8Array): void {
  const { name, password } = decodeAuthenticateRequest(message);
  login(context, call, name, password).then(
    ({ token, reply }) => {
      const header = headerOf(
        context.replica,
        reply?.revision ?? context.replica.machine.store.revision,
      );
      call.reply(encodeAuthenticateResponse({ header, token }));
    },
    (error: unknown) => failWith(call, error),
  );
}

interface Login {
  readonly token: string;
  /** Null for a JSON Web Token, which needs no log entry. */
  readonly reply: Reply | null;
}

/**
 * Checks the password, and issues a token. The check takes a while, and the password may change meanwhile. So if the auth
 * revision, which counts the changes of users and roles, has moved on, the login starts over.
 */
async function login(
  context: CallContext,
  call: UnaryCall,
  name: string,
  password: string,
): Promise<Login> {
  const { replica } = context;
  await linearize(replica);
  for (let attempt = 0; attempt < AUTHENTICATE_ATTEMPTS; attempt++) {
    const { auth } = replica.machine;
    if (!auth.enabled) throw toError(API_ERRORS.authNotEnabled);
    const { revision: authRevision } = auth;
    await checkPassword(context, call, name, password);
    if (replica.machine.auth.revision !== authRevision) continue;
    const granted = await grantToken(context, name, authRevision);
    if (granted !== null) return granted;
  }
  throw toError(API_ERRORS.authOldRevision);
}

async function checkPassword(
  context: CallContext,
  call: UnaryCall,
  name: string,
  password: string,
): Promise<void> {
  const { replica } = context;
  const user = replica.machine.auth.users.get(name);
  if (user !== null && hasNoPassword(user)) {
    replica.logger.warn({ user: name }, "login failed: the user has no password");
    throw toError(API_ERRORS.noPasswordUser);
  }
  const hash = user === null ? null : Buffer.from(user.password).toString("latin1");
  if (await context.authenticator.passwords.matches(password, hash, call, name)) return;
  replica.logger.warn({ user: name }, "login failed: wrong password");
  throw toError(API_ERRORS.authFailed);
}

/** Resolves with a new token for the user, or with null if users or roles have changed since `authRevision`. */
async function grantToken(
  context: CallContext,
  user: string,
  authRevision: number,
): Promise<Login | null> {
  const { scheme } = context.authenticator;
  if (scheme.kind === "none") throw toError(API_ERRORS.authFailed);
  if (scheme.kind === "jwt") {
    if (!scheme.jwt.canSign) throw toError(API_ERRORS.verifyOnlyKey);
    return { token: scheme.jwt.sign({ user, revision: authRevision }, Date.now()), reply: null };
  }
  // A simple token is a random prefix and the index of the log entry that grants it. The log gets only a digest of the prefix.
  const prefix = newTokenPrefix();
  const body = Buffer.from(encodeTokenGrant({ name: user, digest: digestOf(prefix) }));
  // With `own`, the entry needs no permission. It still fails if users or roles have changed since `authRevision`.
  const origin = { user: "", authRevision, own: true };
  const { authenticate: field } = CommandField;
  const reply = await proposeInternal(context.replica, field, body, EntryKind.normal, origin);
  if (reply.kind === "authenticated") return { token: `${prefix}.${reply.index}`, reply };
  if (reply.kind === "error" && reply.error !== API_ERRORS.authOldRevision)
    throw toError(reply.error);
  return null;
}
