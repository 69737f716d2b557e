/**
 * Switches authentication on while clients work. They go on as users with all permissions, whom no member may refuse. A guest has
 * a permission that is granted and revoked again and again, and no member may be wrong about it. Passwords change, and old ones
 * work no more.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import {
  authRoleGrantPermissionRequest,
  authRoleRevokePermissionRequest,
  authUserAddRequest,
  authUserChangePasswordRequest,
} from "../../../../src/api/gen/auth-service.ts";
import { permission, PermissionType } from "../../../../src/api/gen/auth.ts";
import { putRequest, rangeRequest } from "../../../../src/api/gen/kv.ts";
import { Auth, KV, Lease, Watch } from "../../../../src/api/gen/methods.ts";
import type { MethodSpec } from "../../../../src/api/method.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Answer, Endpoint } from "../../../support/history/client.ts";
import type { History } from "../../../support/history/history.ts";
import { bytes, prefixRange } from "../../../support/history/requests.ts";
import { check } from "../../../support/history/violation.ts";
import type { Machine } from "../machines/machine.ts";
import { exponential, pick } from "../../../support/random.ts";
import { SimulatedClient } from "./client.ts";
import type { Member } from "./member.ts";
import { User } from "./user.ts";

const TIMEOUT_MS = 3_000;
/** Mean time until authentication is switched on. */
const START_MS = 2_000;
const GUEST_PAUSE_MS = 50;
const CHANGE_PAUSE_MS = 800;
const ALL_KEYS = permission({
  permType: PermissionType.readwrite,
  key: bytes("\0"),
  rangeEnd: bytes("\0"),
});
/** The services that other users than root may use. */
const FOR_USERS: ReadonlySet<string> = new Set(
  [KV, Watch, Lease].flatMap((service) =>
    Object.values(service)
      .map(({ path }: { readonly path: string }) => path)
      .filter((path) => path !== KV.compact.path),
  ),
);

/** Errors of a change that an earlier attempt has made already. */
const DONE: ReadonlySet<string> = new Set([
  API_ERRORS.userExists.text,
  API_ERRORS.roleExists.text,
  API_ERRORS.permissionNotGranted.text,
]);

export interface AuthenticationParts {
  readonly machine: Machine;
  readonly random: Prng;
  readonly history: History;
  readonly members: () => readonly Member[];
  /** Called when a member was killed after a revocation. */
  readonly onCrash: () => void;
  /** Changes come so many times as fast. */
  readonly pace: number;
}

export class Authentication {
  readonly #parts: AuthenticationParts;
  readonly #root: User;
  readonly #worker: User;
  readonly #guest: User;
  /** Sends without a token. */
  readonly #anonymous: SimulatedClient;
  readonly #asRoot: SimulatedClient;
  readonly #asGuest: SimulatedClient;
  /** Whether the guest may use the keys of `#prefix`; null while that changes. */
  #isPermitted: boolean | null = null;
  #prefix = "guest/0/";
  #changes = 0;
  #values = 0;
  /** The guest's token before the last change. A newer one would tell a member that it is behind. */
  #earlierToken: string | null = null;
  /** The value of `#changes` when each member last showed that it had applied a revocation. */
  readonly #revokedAt = new Map<Endpoint, number>();
  readonly counts: Map<string, number> = new Map();

  constructor(parts: AuthenticationParts) {
    this.#parts = parts;
    const { machine } = parts;
    this.#anonymous = new SimulatedClient(machine);
    this.#root = new User("root", this.#anonymous, true);
    this.#worker = new User("worker", this.#anonymous, true);
    this.#guest = new User("guest", this.#anonymous, false);
    this.#asRoot = new SimulatedClient(machine, () => this.#root);
    this.#asGuest = new SimulatedClient(machine, () => this.#guest);
  }

  /** The user of all other clients. */
  userOf(path: string): User {
    return FOR_USERS.has(path) ? this.#worker : this.#root;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { random, pace } = this.#parts;
    await this.#anonymous.sleep(exponential(random, START_MS / pace));
    if (isOver()) return;
    await this.#enable();
    this.#count("authentication enabled");
    const using = this.#useKeys(isOver);
    while (!isOver()) {
      await this.#anonymous.sleep(exponential(random, CHANGE_PAUSE_MS / pace));
      if (random.chance(0.2)) await this.#changePassword();
      else {
        await this.#changePermission();
        // Some members have not applied the change yet.
        await Promise.all(this.#parts.members().map((member) => this.#useKey(member, true)));
        if (this.#isPermitted === false && !isOver()) this.#crashMember();
      }
    }
    await using;
  }

  /** A serializable read may miss a revocation, but not one that its member has applied before. */
  async readRevoked(member: Member): Promise<void> {
    const changes = this.#changes;
    if (this.#isPermitted !== false || this.#revokedAt.get(member) !== changes) return;
    const range = rangeRequest({ key: bytes(`${this.#prefix}0`), serializable: true });
    const options = { timeoutMs: TIMEOUT_MS, token: this.#earlierToken };
    // Without the member's past, so that the permission is judged before the revision.
    const { name, address, port } = member;
    const answer = await this.#anonymous.callOnce(
      { name, address, port },
      KV.range,
      range,
      options,
    );
    if (changes !== this.#changes || !member.past.isBinding) return;
    check(answer.kind === "error", "a restart brings back no permission", () => name);
    this.#count("guest refused after a restart");
  }

  #crashMember(): void {
    const { members, random } = this.#parts;
    const member = pick(random, members());
    if (!member.machine.isRunning || random.chance(0.5)) return;
    member.kill(random.chance(0.5));
    member.start();
    this.#parts.onCrash();
  }

  async #enable(): Promise<void> {
    for (const { name, passwords } of [this.#root, this.#worker, this.#guest]) {
      const [password = ""] = passwords;
      await this.#insist(Auth.roleAdd, { name });
      await this.#insist(Auth.userAdd, authUserAddRequest({ name, password }));
      await this.#insist(Auth.userGrantRole, { user: name, role: name });
    }
    const all = authRoleGrantPermissionRequest({ name: this.#worker.name, perm: ALL_KEYS });
    await this.#insist(Auth.roleGrantPermission, all);
    await this.#insist(Auth.authEnable, {});
  }

  /** Grants the permission, or revokes it. */
  async #changePermission(): Promise<void> {
    const isGranted = this.#isPermitted !== true;
    const range = prefixRange(this.#prefix);
    const { name } = this.#guest;
    this.#isPermitted = null;
    this.#earlierToken = this.#guest.token;
    this.#changes++;
    const perm = permission({ permType: PermissionType.readwrite, ...range });
    const attempts = isGranted
      ? await this.#insist(Auth.roleGrantPermission, authRoleGrantPermissionRequest({ name, perm }))
      : await this.#insist(
          Auth.roleRevokePermission,
          authRoleRevokePermissionRequest({ role: name, ...range }),
        );
    this.#count(isGranted ? "permission granted" : "permission revoked");
    if (attempts === 1) {
      this.#isPermitted = isGranted;
      return;
    }
    // An attempt without an answer may still have its effect later, so these keys prove nothing any more.
    this.#prefix = `guest/${this.#changes}/`;
    this.#isPermitted = false;
  }

  async #changePassword(): Promise<void> {
    const user = this.#worker;
    const before = user.passwords;
    const { token } = user;
    const password = `${user.name} ${++this.#values}`;
    user.passwords = [password, ...before];
    const request = authUserChangePasswordRequest({ name: user.name, password });
    const attempts = await this.#insist(Auth.userChangePassword, request);
    this.#count("password changed");
    if (attempts > 1 || before.length > 1) return;
    user.passwords = [password];
    const member = this.#choose();
    const old = await user.login(member, before[0] ?? "");
    check(old === null, "an old password works no more", () => `${before[0]} at ${member.name}`);
    if (token === null) return;
    const range = rangeRequest({ key: bytes("key/0") });
    const options = { timeoutMs: TIMEOUT_MS, token };
    const answer = await this.#anonymous.callOnce(member, KV.range, range, options);
    check(answer.kind === "error", "a token ends with its password", () => member.name);
  }

  /** Sends a change until a member confirms it. Resolves with the number of attempts. */
  async #insist<Request, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
  ): Promise<number> {
    for (let attempts = 1; ; attempts++) {
      const to = this.#choose();
      const answer = await this.#asRoot.call(to, method, request, TIMEOUT_MS);
      if (answer.kind === "ok" || (attempts > 1 && DONE.has(answer.text))) return attempts;
      await this.#anonymous.sleep(100);
    }
  }

  /** The guest reads and writes, whether it may or not. */
  async #useKeys(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#anonymous.sleep(exponential(this.#parts.random, GUEST_PAUSE_MS));
      await this.#useKey(this.#choose(), this.#parts.random.chance(0.5));
    }
  }

  async #useKey(to: Endpoint, isWrite: boolean): Promise<void> {
    const { isPermitted, changes } = { isPermitted: this.#isPermitted, changes: this.#changes };
    const key = `${this.#prefix}${this.#parts.random.between(0, 3)}`;
    const answer = isWrite ? await this.#put(to, key) : await this.#get(to, key);
    if (isPermitted === null || changes !== this.#changes) return;
    const facts = (): string => `${key} at ${to.name}, ${this.#anonymous.now().toFixed(1)} ms`;
    check(answer.kind === "error" || isPermitted, "nobody is served without permission", facts);
    const isDenied = answer.kind === "error" && answer.text === API_ERRORS.permissionDenied.text;
    check(!isDenied || !isPermitted, "nobody is refused with permission", facts);
    if (isDenied) this.#revokedAt.set(to, changes);
    this.#count(isPermitted ? "guest served" : "guest refused");
  }

  async #put(to: Endpoint, key: string): Promise<Answer<unknown>> {
    const { history } = this.#parts;
    const value = `guest ${++this.#values}`;
    const client = this.#asGuest;
    const operation = history.begin(`put ${key}=${value} at ${to.name}`, client.now(), {
      values: [value],
    });
    const request = putRequest({ key: bytes(key), value: bytes(value) });
    const answer = await client.call(to, KV.put, request, TIMEOUT_MS);
    if (answer.kind === "error") return answer;
    const revision = answer.response.header?.revision ?? 0;
    history.end(operation, client.now(), { revision, wrote: true });
    return answer;
  }

  #get(to: Endpoint, key: string): Promise<Answer<unknown>> {
    return this.#asGuest.call(to, KV.range, rangeRequest({ key: bytes(key) }), TIMEOUT_MS);
  }

  #choose(): Endpoint {
    return pick(this.#parts.random, this.#parts.members());
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}
