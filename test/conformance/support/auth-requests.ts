/** Generates requests to all services from several users, while users, roles and permissions change. */
import type { Prng } from "../../../src/base/prng.ts";
import type { Drawn, KvRequests } from "./kv-requests.ts";
import { bytesOf, type Fields } from "./twin-client.ts";

/** The user that sends the request. "nobody" sends no token, and "a stranger" an invalid one. */
export type Caller = string;

export const USERS: readonly string[] = ["root", "ann", "bob", "cat"];
const ROLES = ["root", "reader", "writer", "both", ""];
const MANY_RANGES = "both";
const PASSWORDS = ["first", "second", ""];
const KEYS = ["a", "aa", "b", "c", "\0", "d/e", ""];
const ENDS = ["", "", "\0", "b", "c", "d", "\xff"];

/** Turns around each range that ends before it begins. Whether etcd permits one depends on the shape of its interval tree. */
function forward(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(forward);
  if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return value;
  const { key, rangeEnd } = value as Fields;
  const hasEnd = Buffer.isBuffer(rangeEnd) && rangeEnd.compare(bytesOf("\0")) > 0;
  if (hasEnd && Buffer.isBuffer(key) && key.compare(rangeEnd) > 0)
    return { ...value, key: rangeEnd, rangeEnd: key };
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, forward(field)]));
}

export class AuthRequests {
  readonly #random: Prng;
  readonly #kv: KvRequests;
  readonly #grantedEnds = new Map<string, string>();

  constructor(random: Prng, kv: KvRequests) {
    this.#random = random;
    this.#kv = kv;
  }

  caller(): Caller {
    if (this.#random.chance(0.25)) return "root";
    return this.#one([...USERS, "ann", "bob", "ann", "bob", "nobody", "a stranger"]);
  }

  next(): Drawn {
    const kind = this.#random.between(0, 100);
    if (kind < 50) {
      const [name, request] = this.#kv.next();
      return [name, forward(request) as Fields];
    }
    if (kind < 62) return this.#administration();
    if (kind < 70) return ["Auth/Authenticate", { name: this.#user(), password: this.#password() }];
    return this.#change();
  }

  /** Administrative requests without an effect, even if they are permitted. */
  #administration(): Drawn {
    return this.#one<Drawn>([
      ["Maintenance/Status", {}],
      ["Maintenance/Alarm", { action: 0 }],
      ["Maintenance/Alarm", { action: 2, memberID: "12", alarm: 1 }],
      ["Maintenance/MoveLeader", { targetID: "12" }],
      ["Maintenance/Downgrade", { action: 0, version: "nonsense" }],
      ["Maintenance/Downgrade", { action: 2 }],
      ["Maintenance/Hash", {}],
      ["Maintenance/Defragment", {}],
      ["Cluster/MemberList", {}],
      ["Cluster/MemberList", { linearizable: true }],
      ["Cluster/MemberAdd", { peerURLs: ["nonsense"] }],
      ["Cluster/MemberRemove", { ID: "12" }],
      ["Cluster/MemberPromote", { ID: "12" }],
      ["Cluster/MemberUpdate", { ID: "12", peerURLs: ["http://127.0.0.1:1"] }],
      ["Lease/LeaseLeases", {}],
    ]);
  }

  #change(): Drawn {
    const name = this.#user();
    const role = this.#one(ROLES);
    const kind = this.#random.between(0, 100);
    if (kind < 6) return ["Auth/AuthStatus", {}];
    if (kind < 14) return ["Auth/UserAdd", this.#newUser()];
    if (kind < 19) return ["Auth/UserDelete", { name }];
    if (kind < 24)
      return ["Auth/UserChangePassword", { name, password: this.#password(), hashedPassword: "" }];
    if (kind < 40) return ["Auth/UserGrantRole", { user: name, role }];
    if (kind < 45) return ["Auth/UserRevokeRole", { name, role }];
    // Never an empty name: etcd compares it with the caller's name, which is empty too for a caller without a token.
    if (kind < 52) return ["Auth/UserGet", { name: name || "ann" }];
    if (kind < 55) return ["Auth/UserList", {}];
    if (kind < 62) return ["Auth/RoleAdd", { name: role }];
    if (kind < 65) return ["Auth/RoleDelete", { role }];
    if (kind < 70) return ["Auth/RoleGet", { role }];
    if (kind < 73) return ["Auth/RoleList", {}];
    if (kind < 92)
      return ["Auth/RoleGrantPermission", { name: role, perm: this.#permission(role) }];
    if (kind < 97) return ["Auth/RoleRevokePermission", { role, ...this.#range() }];
    return [this.#one(["Auth/AuthEnable", "Auth/AuthEnable", "Auth/AuthDisable"]), {}];
  }

  #newUser(): Fields {
    const options = this.#random.chance(0.1) ? { noPassword: true } : {};
    return { name: this.#user(), password: this.#password(), options };
  }

  /**
   * etcd adds a repeated grant beside the old one if the role has another range with the same first key; Quorate replaces it.
   * So one role gets several ranges per key but none twice, and the others get one range per key again and again.
   */
  #permission(role: string): Fields | null {
    if (this.#random.chance(0.02)) return null;
    const [key, end] = [this.#one(KEYS), this.#one(ENDS)];
    const id = role === MANY_RANGES ? `${role} ${key} ${end}` : `${role} ${key}`;
    const granted = this.#grantedEnds.get(id);
    if (role === MANY_RANGES && granted !== undefined) return null;
    this.#grantedEnds.set(id, granted ?? end);
    const range = { key: bytesOf(key), rangeEnd: bytesOf(granted ?? end) };
    return { permType: this.#random.between(0, 3), ...range };
  }

  #range(): Fields {
    return { key: bytesOf(this.#one(KEYS)), rangeEnd: bytesOf(this.#one(ENDS)) };
  }

  #user(): string {
    return this.#one([...USERS, ...USERS, ...USERS, "nobody", ""]);
  }

  #password(): string {
    return this.#one([...PASSWORDS, "first", "first", "first"]);
  }

  #one<T>(choices: readonly T[]): T {
    return choices[this.#random.between(0, choices.length)] as T;
  }
}
