/**
 * Encodes log entries: the protobuf message `quorate.Command` with the unchanged bytes of the client's request.
 *
 * ```
 * 0x08 | request id, varint | origin | tag of the kind, varint | length, varint | request | caller
 * ```
 * The request id is first, so that a member can read it without decoding the rest. The origin says which user or member the entry
 * comes from. It has the fields `user` (2), `auth_revision` (3), and `own` (12), except those that are zero. It is empty for
 * requests of clients while authentication is off. The kind says which request follows, such as a put (see `CommandField`).
 * Only an administrator's commands have a caller. It is last, because `readCommandField` takes the first message for the kind.
 */
import { type Caller, type CommandKind, encodeCaller } from "../api/gen/command.ts";
import type { TxnRequest } from "../api/gen/kv.ts";
import { assert, assertDefined } from "../base/assert.ts";
import { SlabAllocator } from "../base/slabs.ts";
import { writeVarint } from "../base/varint.ts";

/** Field numbers of `quorate.Command.kind`. Data directories hold them, so they never change. */
export const CommandField = {
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  leaseCheckpoint: 11,
  memberAttributes: 16,
  membership: 17,
  clusterVersion: 18,
  downgrade: 19,
  follow: 20,
  followedEntry: 21,
  followedRevision: 22,
  followedUsers: 23,
  promotion: 24,
  authEnable: 32,
  authDisable: 33,
  authenticate: 35,
  authUserAdd: 36,
  authUserDelete: 39,
  authUserChangePassword: 40,
  authUserGrantRole: 41,
  authUserRevokeRole: 42,
  authRoleAdd: 43,
  authRoleDelete: 46,
  authRoleGrantPermission: 47,
  authRoleRevokePermission: 48,
} as const;
export type CommandField = (typeof CommandField)[keyof typeof CommandField];

const NAMES: ReadonlyMap<CommandField, keyof typeof CommandField> = new Map(
  (Object.keys(CommandField) as (keyof typeof CommandField)[]).map((name) => [
    CommandField[name],
    name,
  ]),
);

export function commandName(field: CommandField): keyof typeof CommandField {
  return assertDefined(NAMES.get(field), "every command has a name");
}

/** The user or the member that an entry comes from. */
export interface Origin {
  /** Empty if `own` is true. */
  readonly user: string;
  /** The revision of the auth store when the user was identified. */
  readonly authRevision: number;
  /** True for entries that a member proposes itself. They are applied without a permission check. */
  readonly own: boolean;
  /** Who is to be named in the members' logs. */
  readonly caller?: Caller | null;
}

export const INTERNAL_ORIGIN: Origin = { user: "", authRevision: 0, own: true };
/** The origin of a client's request while authentication is off. */
export const ANONYMOUS_ORIGIN: Origin = { user: "", authRevision: 0, own: false };

/** A protobuf tag is the field's number times 8, plus its wire type. */
const REQUEST_ID_TAG = 0x08;
const USER_TAG = 0x12;
const AUTH_REVISION_TAG = 0x18;
const OWN_TAG = 0x60;
const CALLER_FIELD = 49;
const LENGTH_DELIMITED = 2;
/** The maximum size of a message's tag (2) and length (5). */
const FRAME_BYTES_MAX = 2 + 5;
/** The maximum size of the request id's tag (1) and value (10), and of the request's tag and length. */
const HEAD_BYTES_MAX = 1 + 10 + FRAME_BYTES_MAX;
/**
 * The maximum size of the origin without the user's name: the tag (1) and length (5) of `user`, the tag (1) and value (8) of
 * `auth_revision`, and `own` with its tag (2).
 */
const ORIGIN_BYTES_MAX = 1 + 5 + 1 + 8 + 2;
const TWO_28 = 2 ** 28;
const TWO_20 = 2 ** 20;
/**
 * Entries are allocated from large buffers, called slabs. Entries become garbage in the order in which they were created, so
 * whole slabs become free. Node's own buffer pool would mix entries with objects that live longer, and fragment the memory.
 */
const slabs = new SlabAllocator(128 * 1024);

/**
 * Encodes the entry for a request. `prefix` and `sequence` are the upper 16 and the lower 48 bits of its id. `body` is copied.
 * `origin` is null for requests of clients while authentication is off.
 */
export function encodeCommand(
  prefix: number,
  sequence: number,
  field: CommandField,
  body: Uint8Array,
  origin: Origin | null = null,
): Uint8Array {
  const originBytes = origin === null ? 0 : ORIGIN_BYTES_MAX + Buffer.byteLength(origin.user);
  const caller = origin?.caller ?? null;
  const callerBytes =
    caller === null
      ? 0
      : 3 * FRAME_BYTES_MAX + Buffer.byteLength(caller.user) + Buffer.byteLength(caller.address);
  const bytes = slabs.take(HEAD_BYTES_MAX + originBytes + body.length + callerBytes);
  bytes[0] = REQUEST_ID_TAG;
  let at = writeRequestId(bytes, prefix, sequence);
  if (origin !== null) at = writeOrigin(bytes, at, origin);
  at = writeMessage(bytes, at, field, body);
  // The caller is encoded only now, because `body` may be in the shared writer.
  if (caller !== null) at = writeMessage(bytes, at, CALLER_FIELD, encodeCaller(caller));
  return bytes.subarray(0, at);
}

function writeMessage(bytes: Buffer, from: number, field: number, message: Uint8Array): number {
  const afterTag = writeVarint(bytes, from, field * 8 + LENGTH_DELIMITED);
  const at = writeVarint(bytes, afterTag, message.length);
  bytes.set(message, at);
  return at + message.length;
}

/**
 * A 64-bit request id in two parts. `prefix`, the upper 16 bits, tells a member which requests are its own. `sequence`, the lower
 * 48 bits, identifies the request on that member.
 */
export interface RequestId {
  prefix: number;
  sequence: number;
}

/** Writes the request id of an entry to `into`; zero if the entry has none. */
export function readRequestId(entry: Uint8Array, into: RequestId): void {
  into.prefix = 0;
  into.sequence = 0;
  if (entry[0] !== REQUEST_ID_TAG) return;
  // A number cannot hold 64 bits, so the varint is read in three parts:
  // - `low` has bits 0 to 27 of the id, which all belong to the sequence.
  // - `middle` has bits 28 to 55: the upper 20 bits of the sequence, and above them the lower 8 bits of the prefix.
  // - `high` has bits 56 to 63: the upper 8 bits of the prefix.
  let low = 0;
  let middle = 0;
  let high = 0;
  for (let group = 0; group < 10; group++) {
    const byte = entry[1 + group] ?? 0;
    const bits = byte & 0x7f;
    if (group < 4) low += bits << (7 * group);
    else if (group < 8) middle += bits << (7 * (group - 4));
    else high += bits << (7 * (group - 8));
    if (byte < 0x80) break;
  }
  into.sequence = low + (middle % TWO_20) * TWO_28;
  into.prefix = Math.floor(middle / TWO_20) + high * 256;
}

/** Returns the `CommandField` of an entry without decoding its request; 0 if the entry has none. */
export function readCommandField(entry: Uint8Array): number {
  let at = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = entry[at++] ?? 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  };
  while (at < entry.length) {
    const tag = readVarint();
    const valueOrLength = readVarint();
    if (tag === USER_TAG) at += valueOrLength;
    else if (tag % 8 === LENGTH_DELIMITED) return tag >>> 3;
  }
  return 0;
}

/** Writes the id after its tag at offset 0, always as a varint of ten bytes. Returns the offset after it. */
function writeRequestId(bytes: Buffer, prefix: number, sequence: number): number {
  assert(prefix >= 0 && prefix < 0x1_0000, "the prefix of a request id has 16 bits");
  assert(sequence >= 0 && sequence < 2 ** 48, "the sequence of a request id has 48 bits");
  // The same three parts as in `readRequestId`. A byte of a varint holds seven bits, so they take four, four, and two bytes.
  const low = sequence % TWO_28;
  const middle = Math.floor(sequence / TWO_28) + (prefix % 256) * TWO_20;
  const high = Math.floor(prefix / 256);
  let at = 1;
  at = writeGroups(bytes, at, low, 4);
  at = writeGroups(bytes, at, middle, 4);
  bytes[at++] = (high & 0x7f) | 0x80;
  bytes[at++] = high >>> 7;
  return at;
}

function writeOrigin(bytes: Buffer, from: number, origin: Origin): number {
  let at = from;
  if (origin.user !== "") {
    bytes[at++] = USER_TAG;
    at = writeVarint(bytes, at, Buffer.byteLength(origin.user));
    at += bytes.write(origin.user, at, "utf8");
  }
  if (origin.authRevision > 0) {
    bytes[at++] = AUTH_REVISION_TAG;
    at = writeVarint(bytes, at, origin.authRevision);
  }
  if (origin.own) {
    bytes[at++] = OWN_TAG;
    bytes[at++] = 1;
  }
  return at;
}

/** Writes a fixed number of seven-bit groups, each with the continuation bit. A varint may be longer than necessary. */
function writeGroups(bytes: Buffer, from: number, value: number, groups: number): number {
  let rest = value;
  for (let at = from; at < from + groups; at++) {
    bytes[at] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  return from + groups;
}

/** Returns whether any branch of the transaction or of a nested one has a put. */
export function holdsPut(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].some(({ request: op }) => {
    if (op?.kind === "requestPut") return true;
    return op?.kind === "requestTxn" && holdsPut(op.value);
  });
}

/** A command that changes keys. */
export type Write = Extract<CommandKind, { kind: "put" | "deleteRange" | "txn" }>;
