/**
 * The replicated state of authentication: whether it is enabled, the users and roles, and the revision that counts their changes.
 * All members apply the same entries and so have the same state. Tokens are the exception: each member keeps them in memory, and
 * expires them by its own clock (token.ts).
 *
 * ```
 * bucket auth:  "authEnabled"  -> 1 byte, 0 or 1
 *               "authRevision" -> 8 bytes, big-endian; absent: 1
 * bucket users: name -> authpb.User       bucket roles: name -> authpb.Role
 * ```
 * The format is etcd's. It may only change by additional keys.
 */
import { QuorateError } from "../base/errors.ts";
import type { BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { nameOf, ROOT } from "./names.ts";
import {
  isValidRange,
  mergeGrants,
  PermissionType,
  type Grants,
  type Permission,
} from "./permission.ts";
import type { RoleCodec } from "./role-record.ts";
import { Roles } from "./roles.ts";
import { SimpleTokens } from "./token.ts";
import { isRoot, Users, type User, type UserCodec } from "./users.ts";

/** Names of errors in src/api/api-errors.ts. */
export type AuthErrorName =
  | "rootUserNotExist"
  | "rootRoleNotExist"
  | "userExists"
  | "userEmpty"
  | "userNotFound"
  | "roleExists"
  | "roleNotFound"
  | "roleEmpty"
  | "permissionNotGiven"
  | "permissionDenied"
  | "roleNotGranted"
  | "permissionNotGranted"
  | "invalidAuthManagement"
  | "authOldRevision";

export type AuthRows = Readonly<
  Record<"auth" | "users" | "roles", Iterable<readonly [key: Uint8Array, payload: Uint8Array]>>
>;

const ENABLED_KEY = Buffer.from("authEnabled");
const REVISION_KEY = Buffer.from("authRevision");
/** The revision before the first change. */
const FIRST_REVISION = 1;
/** Reading and writing all keys, which is the permission that clients see for the role root. */
const EVERYTHING: Permission = {
  permType: PermissionType.readWrite,
  key: Buffer.alloc(0),
  rangeEnd: Buffer.from([0]),
};

export class Auth {
  readonly users: Users;
  readonly roles: Roles;
  readonly tokens: SimpleTokens = new SimpleTokens();
  readonly #writer: BucketWriter;
  #enabled = false;
  #revision = FIRST_REVISION;
  /** A cache of merged permissions by user. Every change clears it. */
  readonly #grants = new Map<string, Grants>();

  constructor(
    writer: BucketWriter,
    codecs: { readonly user: UserCodec; readonly role: RoleCodec },
    rows: AuthRows,
  ) {
    this.#writer = writer;
    this.users = new Users(writer, codecs.user);
    this.roles = new Roles(writer, codecs.role);
    for (const [key, payload] of rows.auth) this.#load(nameOf(key), payload);
    for (const [, payload] of rows.users) this.users.load(payload);
    for (const [, payload] of rows.roles) this.roles.load(payload);
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  /** Starts at 1, and increases when users, roles, or permissions change, and when authentication is disabled. */
  get revision(): number {
    return this.#revision;
  }

  /** Returns the merged permissions of a user; null if the user does not exist. */
  grantsOf(name: string): Grants | null {
    const known = this.#grants.get(name);
    if (known !== undefined) return known;
    const user = this.users.get(name);
    if (user === null) return null;
    const permissions = user.roles.flatMap((role) => this.roles.get(role)?.keyPermission ?? []);
    const grants = mergeGrants(isRoot(user), permissions);
    this.#grants.set(name, grants);
    return grants;
  }

  /** Returns null if the user has the role root, else the error. */
  rootError(name: string): AuthErrorName | null {
    if (name === "") return "userEmpty";
    const grants = this.grantsOf(name);
    if (grants === null) return "userNotFound";
    return grants.root ? null : "permissionDenied";
  }

  enable(): AuthErrorName | null {
    if (this.#enabled) return null;
    const root = this.users.get(ROOT);
    if (root === null) return "rootUserNotExist";
    if (!isRoot(root)) return "rootRoleNotExist";
    this.#setEnabled(true);
    this.#grants.clear();
    return null;
  }

  /** Disables authentication, and deletes all tokens. */
  disable(): void {
    if (!this.#enabled) return;
    this.#setEnabled(false);
    this.tokens.clear();
    this.#recordChange();
  }

  /** Adds a user without roles. `password` is a bcrypt hash. */
  addUser(name: string, password: Uint8Array, noPassword: boolean): AuthErrorName | null {
    if (name === "") return "userEmpty";
    if (this.users.get(name) !== null) return "userExists";
    this.users.add(name, password, noPassword);
    return this.#recordChange();
  }

  deleteUser(name: string): AuthErrorName | null {
    if (this.#enabled && name === ROOT) return "invalidAuthManagement";
    if (this.users.get(name) === null) return "userNotFound";
    this.users.remove(name);
    this.tokens.forgetUser(name);
    return this.#recordChange();
  }

  /** Sets the password, which is a bcrypt hash, and deletes the user's tokens. */
  changePassword(name: string, password: Uint8Array): AuthErrorName | null {
    const user = this.users.get(name);
    if (user === null) return "userNotFound";
    this.users.setPassword(name, user, password);
    this.tokens.forgetUser(name);
    return this.#recordChange();
  }

  grantRole(name: string, role: string): AuthErrorName | null {
    const user = this.users.get(name);
    if (user === null) return "userNotFound";
    // The role root can be granted without being created first.
    if (role !== ROOT && this.roles.get(role) === null) return "roleNotFound";
    if (user.roles.includes(role)) return null;
    this.users.setRoles(name, user, [...user.roles, role]);
    return this.#recordChange();
  }

  revokeRole(name: string, role: string): AuthErrorName | null {
    if (this.#enabled && name === ROOT && role === ROOT) return "invalidAuthManagement";
    const user = this.users.get(name);
    if (user === null) return "userNotFound";
    if (!user.roles.includes(role)) return "roleNotGranted";
    this.users.setRoles(
      name,
      user,
      user.roles.filter((each) => each !== role),
    );
    return this.#recordChange();
  }

  addRole(name: string): AuthErrorName | null {
    if (name === "") return "roleEmpty";
    if (this.roles.get(name) !== null) return "roleExists";
    this.roles.add(name);
    return this.#recordChange();
  }

  deleteRole(name: string): AuthErrorName | null {
    if (this.#enabled && name === ROOT) return "invalidAuthManagement";
    if (this.roles.get(name) === null) return "roleNotFound";
    this.roles.remove(name);
    this.users.revokeFromAll(name);
    return this.#recordChange();
  }

  grantPermission(name: string, permission: Permission | null): AuthErrorName | null {
    if (permission === null) return "permissionNotGiven";
    if (!isValidRange(permission.key, permission.rangeEnd)) return "invalidAuthManagement";
    const role = this.roles.get(name);
    if (role === null) return "roleNotFound";
    this.roles.grant(name, role, permission);
    return this.#recordChange();
  }

  revokePermission(name: string, key: Uint8Array, rangeEnd: Uint8Array): AuthErrorName | null {
    const role = this.roles.get(name);
    if (role === null) return "roleNotFound";
    if (!this.roles.revoke(name, role, key, rangeEnd)) return "permissionNotGranted";
    return this.#recordChange();
  }

  /** Returns the permissions that clients see; null if the role does not exist. */
  permissionsOf(name: string): readonly Permission[] | null {
    const role = this.roles.get(name);
    if (role === null) return null;
    return name === ROOT ? [EVERYTHING] : role.keyPermission;
  }

  /** Replaces all users, roles, and settings with those of the etcd that this cluster follows. All tokens end. */
  replace(rows: AuthRows): void {
    this.users.replace(rows.users);
    this.roles.replace(rows.roles);
    this.#enabled = false;
    this.#revision = FIRST_REVISION;
    for (const key of [ENABLED_KEY, REVISION_KEY]) this.#writer.delete(Bucket.auth, key);
    for (const [key, payload] of rows.auth) {
      this.#load(nameOf(key), payload);
      this.#writer.put(Bucket.auth, key, payload);
    }
    this.#grants.clear();
    this.tokens.clear();
  }

  /**
   * Copies the tokens of `previous`, except those of users that were deleted or whose password has changed. A member calls this
   * when it replaces its store with a snapshot, which contains no tokens.
   */
  inheritTokens(previous: Auth): void {
    if (!this.#enabled) return;
    this.tokens.inherit(previous.tokens, (name) =>
      haveSamePassword(previous.users.get(name), this.users.get(name)),
    );
  }

  /** Increases and stores the revision. Returns null, which callers return to say that there was no error. */
  #recordChange(): null {
    this.#revision++;
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(this.#revision));
    this.#writer.put(Bucket.auth, REVISION_KEY, bytes);
    this.#grants.clear();
    return null;
  }

  #setEnabled(enabled: boolean): void {
    this.#enabled = enabled;
    this.#writer.put(Bucket.auth, ENABLED_KEY, Buffer.from([enabled ? 1 : 0]));
  }

  #load(key: string, payload: Uint8Array): void {
    if (key === "authEnabled" && payload.length === 1) {
      this.#enabled = payload[0] === 1;
    } else if (key === "authRevision" && payload.length === 8) {
      const view = new DataView(payload.buffer, payload.byteOffset, 8);
      this.#revision = Number(view.getBigUint64(0));
    } else {
      throw new QuorateError(
        "corruption",
        `The record '${key}' in the bucket auth has an unknown format`,
      );
    }
  }
}

function haveSamePassword(a: User | null, b: User | null): boolean {
  return a !== null && b !== null && Buffer.compare(a.password, b.password) === 0;
}
