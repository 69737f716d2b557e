/**
 * Keeps the roles in memory for `Auth` (auth.ts), which validates each change first. Every change is also written to the store,
 * in etcd's format: the key is the role's name, and the value is an authpb.Role.
 */
import { compareBytes, equalBytes, copyBytes } from "../base/bytes.ts";
import type { BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { nameBytes, nameOf, sortNames } from "./names.ts";
import type { Permission } from "./permission.ts";
import { RoleRecord, type Role, type RoleCodec } from "./role-record.ts";

export class Roles {
  readonly #writer: BucketWriter;
  readonly #codec: RoleCodec;
  readonly #byName = new Map<string, Role>();
  /**
   * The encoded form of each role whose permissions this process has changed. The next change patches these bytes, which is
   * faster than encoding the whole role again.
   */
  readonly #records = new Map<string, RoleRecord>();

  constructor(writer: BucketWriter, codec: RoleCodec) {
    this.#writer = writer;
    this.#codec = codec;
  }

  /** Loads a stored record. */
  load(payload: Uint8Array): void {
    const { name, keyPermission } = this.#codec.decode(copyBytes(payload));
    this.#byName.set(nameOf(name), { name, keyPermission: keyPermission.toSorted(byKey) });
  }

  /** Replaces all roles with these stored records. */
  replace(rows: Iterable<readonly [key: Uint8Array, payload: Uint8Array]>): void {
    for (const name of this.names()) this.remove(name);
    this.#records.clear();
    for (const [key, payload] of rows) {
      this.load(payload);
      this.#writer.put(Bucket.roles, key, payload);
    }
  }

  get(name: string): Role | null {
    return this.#byName.get(name) ?? null;
  }

  names(): string[] {
    return sortNames(this.#byName.keys());
  }

  add(name: string): void {
    const role = { name: nameBytes(name), keyPermission: [] };
    this.#byName.set(name, role);
    this.#writer.put(Bucket.roles, role.name, this.#codec.encode(role));
  }

  remove(name: string): void {
    this.#byName.delete(name);
    this.#records.delete(name);
    this.#writer.delete(Bucket.roles, nameBytes(name));
  }

  /** Grants a permission, which replaces any on the same range. `role` is the result of `get(name)`, here and in `revoke`. */
  grant(name: string, role: Role, permission: Permission): void {
    const { permType, key, rangeEnd } = permission;
    const added = { permType, key: copyBytes(key), rangeEnd: copyBytes(rangeEnd) };
    this.#replacePermission(name, role, permission, [added]);
  }

  /** Removes the role's permission on exactly this range. Returns false if there is none. */
  revoke(name: string, role: Role, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    return this.#replacePermission(name, role, { key, rangeEnd }, []);
  }

  /**
   * Removes the role's permission on `range`, and inserts `added` after the remaining permissions with that key. All of `added`
   * must have the same key as `range`. Returns whether a permission was removed.
   */
  #replacePermission(
    name: string,
    role: Role,
    range: KeyRange,
    added: readonly Permission[],
  ): boolean {
    const { keyPermission } = role;
    // The permissions are sorted by key, and those in [from, end) have the key of `range`.
    const from = findFirst(keyPermission, ({ key }) => compareBytes(key, range.key) >= 0);
    const end = findFirst(keyPermission, ({ key }) => compareBytes(key, range.key) > 0);
    const remaining = keyPermission.slice(from, end).filter((each) => !hasRange(each, range));
    const hadPermission = remaining.length < end - from;
    if (!hadPermission && added.length === 0) return false;
    const record = this.#records.get(name) ?? new RoleRecord(this.#codec, role);
    const replacements = [...remaining, ...added];
    record.replace(from, end, replacements);
    this.#records.set(name, record);
    const changed = keyPermission.toSpliced(from, end - from, ...replacements);
    this.#byName.set(name, { name: role.name, keyPermission: changed });
    this.#writer.put(Bucket.roles, nameBytes(name), record.bytes);
    return hadPermission;
  }
}

type KeyRange = Pick<Permission, "key" | "rangeEnd">;

function byKey(a: Permission, b: Permission): number {
  return compareBytes(a.key, b.key);
}

/** Returns the position of the first match by binary search, or else the length. All matches must be at the end of `sorted`. */
function findFirst(sorted: readonly Permission[], matches: (each: Permission) => boolean): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (matches(sorted[middle] as Permission)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function hasRange({ key, rangeEnd }: Permission, range: KeyRange): boolean {
  return equalBytes(key, range.key) && equalBytes(rangeEnd, range.rangeEnd);
}
