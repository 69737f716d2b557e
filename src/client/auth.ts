/**
 * Implements `client.auth`, which manages users, roles, and permissions. Callers may use plain JavaScript, so each method checks
 * its arguments at run time, before it sends anything.
 */
import { type Permission, PermissionType } from "../api/gen/auth.ts";
import { Auth as AuthService } from "../api/gen/methods.ts";
import type { MethodSpec } from "../api/method.ts";
import { EXACT_RANGE, type KeyRange, toWireRange } from "./bytes.ts";
import { type Calls, optionsOf } from "./calls.ts";
import { STRING, check, oneOf, rule } from "./check.ts";
import type { CallKind } from "./retry.ts";
import type { CallOptions } from "./time.ts";

export { type Permission, PermissionType };

export interface AuthStatus {
  readonly enabled: boolean;
  /** Increases with every change of users, roles and permissions. */
  readonly revision: number;
}

const ACCESS = oneOf(PermissionType);
const PASSWORD_OR_NULL = rule<string | null>(
  "a string or null",
  (value) => typeof value === "string" || value === null,
);

export class Auth {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Needs a user `root` with the role `root`. */
  async enable(options: CallOptions = {}): Promise<void> {
    await this.#call(AuthService.authEnable, {}, "write", options);
  }

  async disable(options: CallOptions = {}): Promise<void> {
    await this.#call(AuthService.authDisable, {}, "write", options);
  }

  async status(options: CallOptions = {}): Promise<AuthStatus> {
    const response = await this.#call(AuthService.authStatus, {}, "read", options);
    return { enabled: response.enabled, revision: response.authRevision };
  }

  /** With `password` null, the user can authenticate only with a certificate. */
  async addUser(name: string, password: string | null, options: CallOptions = {}): Promise<void> {
    check("name", name, STRING);
    check("password", password, PASSWORD_OR_NULL);
    const request = {
      name,
      password: password ?? "",
      options: { noPassword: password === null },
      hashedPassword: "",
    };
    await this.#call(AuthService.userAdd, request, "write", options);
  }

  async deleteUser(name: string, options: CallOptions = {}): Promise<void> {
    check("name", name, STRING);
    await this.#call(AuthService.userDelete, { name }, "write", options);
  }

  async changePassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    check("name", name, STRING);
    check("password", password, STRING);
    const request = { name, password, hashedPassword: "" };
    await this.#call(AuthService.userChangePassword, request, "write", options);
  }

  async users(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#call(AuthService.userList, {}, "read", options)).users;
  }

  async rolesOf(name: string, options: CallOptions = {}): Promise<readonly string[]> {
    check("name", name, STRING);
    return (await this.#call(AuthService.userGet, { name }, "read", options)).roles;
  }

  async grantRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    check("user", user, STRING);
    check("role", role, STRING);
    await this.#call(AuthService.userGrantRole, { user, role }, "write", options);
  }

  async revokeRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    check("user", user, STRING);
    check("role", role, STRING);
    await this.#call(AuthService.userRevokeRole, { name: user, role }, "write", options);
  }

  async addRole(name: string, options: CallOptions = {}): Promise<void> {
    check("name", name, STRING);
    await this.#call(AuthService.roleAdd, { name }, "write", options);
  }

  async deleteRole(role: string, options: CallOptions = {}): Promise<void> {
    check("role", role, STRING);
    await this.#call(AuthService.roleDelete, { role }, "write", options);
  }

  async roles(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#call(AuthService.roleList, {}, "read", options)).roles;
  }

  async permissionsOf(role: string, options: CallOptions = {}): Promise<readonly Permission[]> {
    check("role", role, STRING);
    return (await this.#call(AuthService.roleGet, { role }, "read", options)).perm;
  }

  async grantPermission(
    role: string,
    access: keyof typeof PermissionType,
    range: KeyRange,
    options: CallOptions = {},
  ): Promise<void> {
    check("role", role, STRING);
    check("access", access, ACCESS);
    check("range", range, EXACT_RANGE);
    const perm = { permType: PermissionType[access], ...toWireRange(range) };
    const request = { name: role, perm };
    await this.#call(AuthService.roleGrantPermission, request, "write", options);
  }

  async revokePermission(role: string, range: KeyRange, options: CallOptions = {}): Promise<void> {
    check("role", role, STRING);
    check("range", range, EXACT_RANGE);
    const request = { role, ...toWireRange(range) };
    await this.#call(AuthService.roleRevokePermission, request, "write", options);
  }

  #call<Request, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
    kind: CallKind,
    options: CallOptions,
  ): Promise<Response> {
    check("options", options, optionsOf(kind));
    return this.#calls.unary(method, request, kind, options);
  }
}
