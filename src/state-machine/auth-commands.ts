/**
 * Applies the log entries that change users, roles, and permissions. Also applies the entry of a login, which announces the
 * digest of a new token to all members.
 */
import type { Auth, AuthErrorName } from "../auth/auth.ts";
import { hasNoPassword } from "../auth/users.ts";
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import { decodeRole, decodeUser, encodeRole, encodeUser } from "../api/gen/auth.ts";
import type { Command, CommandKind } from "../api/gen/command.ts";
import type { RoleCodec } from "../auth/role-record.ts";
import type { UserCodec } from "../auth/users.ts";
import { toApiError } from "./authorize.ts";

/** Encoders return a view that is valid until anything else is encoded, so the store copies it at once. */
export const AUTH_CODECS: { readonly user: UserCodec; readonly role: RoleCodec } = {
  user: { encode: encodeUser, decode: (bytes) => decodeUser(bytes) },
  role: { encode: encodeRole, decode: (bytes) => decodeRole(bytes) },
};

const BCRYPT_HASH = /^\$2[abxy]\$\d\d\$[./A-Za-z0-9]{53}$/;

/** Returns whether the text is a bcrypt hash in base64, the form in which requests and log entries have it. */
export function isHashedPassword(text: string): boolean {
  return BCRYPT_HASH.test(Buffer.from(text, "base64").toString("latin1"));
}

export type AuthOutcome =
  | { readonly kind: "error"; readonly error: ApiError }
  | { readonly kind: "changed" }
  | { readonly kind: "granted" };

/** Applies an auth command; returns null for any other kind. `index` is the entry's index, and `nowMs` the monotonic time. */
export function applyAuth(
  auth: Auth,
  command: Command,
  index: number,
  nowMs: number,
): AuthOutcome | null {
  const { kind } = command;
  if (kind === null) return null;
  if (kind.kind === "authenticate") {
    const { name, digest } = kind.value;
    const error = tokenError(auth, name, command.authRevision);
    if (error !== null) return { kind: "error", error };
    auth.tokens.grant(digest, name, index, nowMs);
    return { kind: "granted" };
  }
  const changeError = applyChange(auth, kind);
  if (changeError === "other") return null;
  const error = toApiError(changeError);
  return error === null ? { kind: "changed" } : { kind: "error", error };
}

/**
 * Returns why no token may be granted, or null. The password was checked before the entry was proposed, when the auth store had
 * this `revision`. If users have changed since, that check may no longer be valid.
 */
function tokenError(auth: Auth, name: string, revision: number): ApiError | null {
  if (!auth.enabled) return API_ERRORS.authNotEnabled;
  if (auth.revision !== revision) return API_ERRORS.authOldRevision;
  const user = auth.users.get(name);
  return user === null || hasNoPassword(user) ? API_ERRORS.authFailed : null;
}

/** Returns null on success, the name of an error on failure, and "other" if the command is not a change of the auth store. */
function applyChange(auth: Auth, kind: CommandKind): AuthErrorName | null | "other" {
  switch (kind.kind) {
    case "authEnable":
      return auth.enable();
    case "authDisable":
      auth.disable();
      return null;
    case "authUserAdd": {
      const { name, hashedPassword, options } = kind.value;
      return auth.addUser(name, fromBase64(hashedPassword), options?.noPassword ?? false);
    }
    case "authUserDelete":
      return auth.deleteUser(kind.value.name);
    case "authUserChangePassword":
      return auth.changePassword(kind.value.name, fromBase64(kind.value.hashedPassword));
    case "authUserGrantRole":
      return auth.grantRole(kind.value.user, kind.value.role);
    case "authUserRevokeRole":
      return auth.revokeRole(kind.value.name, kind.value.role);
    case "authRoleAdd":
      return auth.addRole(kind.value.name);
    case "authRoleDelete":
      return auth.deleteRole(kind.value.role);
    case "authRoleGrantPermission":
      return auth.grantPermission(kind.value.name, kind.value.perm);
    case "authRoleRevokePermission":
      return auth.revokePermission(kind.value.role, kind.value.key, kind.value.rangeEnd);
    default:
      return "other";
  }
}

function fromBase64(text: string): Uint8Array {
  return Buffer.from(text, "base64");
}
