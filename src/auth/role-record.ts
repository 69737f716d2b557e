/**
 * Keeps the stored record of a role (authpb.Role), which is the role's name followed by its permissions. A change replaces only
 * the bytes of the affected permissions, because encoding the whole role each time would get slower with every permission.
 * This works because protobuf encodes a repeated field as its items, one after the other, without a count or a total length.
 */
import { copyBytes, EMPTY } from "../base/bytes.ts";
import type { Permission } from "./permission.ts";

/** The same fields as authpb.Role. */
export interface Role {
  readonly name: Uint8Array;
  /** Sorted by key. */
  readonly keyPermission: readonly Permission[];
}

export interface RoleCodec {
  encode(role: Role): Uint8Array;
  decode(bytes: Uint8Array): Role;
}

export class RoleRecord {
  readonly #codec: RoleCodec;
  readonly #nameSize: number;
  /** Size of each permission in the record. */
  readonly #sizes: number[];
  /** Has room for further permissions after the record. */
  #buffer: Buffer;
  #size: number;

  constructor(codec: RoleCodec, role: Role) {
    this.#codec = codec;
    this.#nameSize = codec.encode({ name: role.name, keyPermission: [] }).length;
    this.#sizes = role.keyPermission.map((each) => this.#encode(each).length);
    this.#buffer = copyBytes(codec.encode(role));
    this.#size = this.#buffer.length;
  }

  /** The record as a view of the buffer, valid until the next change. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#size);
  }

  /** Replaces the permissions from position `from` up to, but not including, `end`. */
  replace(from: number, end: number, permissions: readonly Permission[]): void {
    const added = permissions.map((each) => Buffer.from(this.#encode(each)));
    let at = this.#nameSize;
    for (let index = 0; index < from; index++) at += this.#sizes[index] ?? 0;
    const removedSizes = this.#sizes.splice(from, end - from, ...added.map(({ length }) => length));
    // The tail, which is the bytes after the replaced permissions, moves to where the added ones will end.
    const oldTailAt = at + sum(removedSizes);
    const newTailAt = at + sum(added.map(({ length }) => length));
    this.#reserve(this.#size + newTailAt - oldTailAt);
    this.#buffer.copyWithin(newTailAt, oldTailAt, this.#size);
    this.#size += newTailAt - oldTailAt;
    for (const bytes of added) at += bytes.copy(this.#buffer, at);
  }

  /** Encodes one permission. It uses a role without a name, whose encoding consists of its permissions alone. */
  #encode(permission: Permission): Uint8Array {
    return this.#codec.encode({ name: EMPTY, keyPermission: [permission] });
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(2 * bytes);
    this.#buffer.copy(larger, 0, 0, this.#size);
    this.#buffer = larger;
  }
}

function sum(sizes: readonly number[]): number {
  return sizes.reduce((total, size) => total + size, 0);
}
