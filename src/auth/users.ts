/**
 * Keeps the users of etcd's Auth API in memory, and writes each change to the store. The records have etcd's format, authpb.User
 * by name, so that databases can move between etcd and Quorate in both directions.
 */
import { assertDefined } from "../base/assert.ts";
import { EMPTY, copyBytes } from "../base/bytes.ts";
import type { BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { nameBytes, nameOf, ROOT, sortNames } from "./names.ts";

/** The same fields as authpb.User. */
export interface User {
  readonly name: Uint8Array;
  /** A bcrypt hash; empty if the user has no password. */
  readonly password: Uint8Array;
  /** Sorted. */
  readonly roles: readonly string[];
  readonly options: { readonly noPassword: boolean } | null;
}

export interface UserCodec {
  encode(user: User): Uint8Array;
  decode(bytes: Uint8Array): User;
}

export class Users {
  readonly #writer: BucketWriter;
  readonly #codec: UserCodec;
  readonly #byName = new Map<string, User>();
  /** The names of the users that have each role. */
  readonly #namesByRole = new Map<string, Set<string>>();

  constructor(writer: BucketWriter, codec: UserCodec) {
    this.#writer = writer;
    this.#codec = codec;
  }

  /** Loads a stored record. */
  load(payload: Uint8Array): void {
    const user = this.#codec.decode(copyBytes(payload));
    this.#remember(nameOf(user.name), user);
  }

  /** Replaces all users with these stored records. */
  replace(rows: Iterable<readonly [key: Uint8Array, payload: Uint8Array]>): void {
    for (const name of this.names()) this.remove(name);
    for (const [key, payload] of rows) {
      this.load(payload);
      this.#writer.put(Bucket.users, key, payload);
    }
  }

  get(name: string): User | null {
    return this.#byName.get(name) ?? null;
  }

  names(): string[] {
    return sortNames(this.#byName.keys());
  }

  /** Adds a user without roles. `password` is a bcrypt hash. */
  add(name: string, password: Uint8Array, noPassword: boolean): void {
    const hash = noPassword ? EMPTY : copyBytes(password);
    this.#store(name, {
      name: nameBytes(name),
      password: hash,
      roles: [],
      options: { noPassword },
    });
  }

  remove(name: string): void {
    this.#forget(name);
    this.#writer.delete(Bucket.users, nameBytes(name));
  }

  /** `user` is the current record of `name`, and `password` is a bcrypt hash. A user without a password remains without one. */
  setPassword(name: string, user: User, password: Uint8Array): void {
    const hash = hasNoPassword(user) ? EMPTY : copyBytes(password);
    this.#store(name, { ...user, password: hash });
  }

  setRoles(name: string, user: User, roles: Iterable<string>): void {
    this.#store(name, { ...user, roles: sortNames(roles) });
  }

  /** Revokes a role from all users. */
  revokeFromAll(role: string): void {
    for (const name of sortNames(this.#namesByRole.get(role) ?? [])) {
      const user = assertDefined(this.#byName.get(name), "a user that has a role exists");
      this.setRoles(
        name,
        user,
        user.roles.filter((each) => each !== role),
      );
    }
  }

  #store(name: string, user: User): void {
    this.#remember(name, user);
    this.#writer.put(Bucket.users, nameBytes(name), this.#codec.encode(user));
  }

  #remember(name: string, user: User): void {
    this.#forget(name);
    this.#byName.set(name, user);
    for (const role of user.roles)
      this.#namesByRole.set(role, (this.#namesByRole.get(role) ?? new Set<string>()).add(name));
  }

  #forget(name: string): void {
    for (const role of this.#byName.get(name)?.roles ?? []) {
      const names = this.#namesByRole.get(role);
      names?.delete(name);
      if (names?.size === 0) this.#namesByRole.delete(role);
    }
    this.#byName.delete(name);
  }
}

export function isRoot(user: User): boolean {
  return user.roles.includes(ROOT);
}

/** Whether the user was created without a password. Such a user can authenticate only with a certificate. */
export function hasNoPassword(user: User): boolean {
  return user.options?.noPassword ?? false;
}
