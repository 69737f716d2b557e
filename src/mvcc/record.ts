/**
 * Stored records: encoded mvccpb.KeyValue messages. They are encoded once, when a key is written, and then copied unchanged into
 * the store, into Range responses and into watch events.
 *
 * ```
 * 0A len key | 10 create_revision | 18 mod_revision | 20 version | 2A len value | 30 lease
 * ```
 * The fields have this order; zero and empty ones are absent. This equals etcd's encoding byte for byte, on which HashKV depends.
 * A tombstone has only its key. A record without any field marks the revision to which a restore has raised the store
 * (`--bump-revision`). Changing this layout needs a new version of the store's format.
 */
import { assert } from "../base/assert.ts";
import { EMPTY, type Key, keyIn } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import { varintSize, writeVarint } from "../base/varint.ts";

const TAG_KEY = 0x0a;
const TAG_CREATE = 0x10;
const TAG_MOD = 0x18;
const TAG_VERSION = 0x20;
const TAG_VALUE = 0x2a;
const TAG_LEASE = 0x30;
/** Shorter keys are copied by a loop, which is faster than a call into C++. */
const NATIVE_COPY_BYTES_MIN = 24;

function leaseSize(lease: bigint): number {
  if (lease === 0n) return 0;
  let size = 1;
  for (let rest = BigInt.asUintN(64, lease); rest > 0n; rest >>= 7n) size++;
  return size;
}

function writeLease(bytes: Uint8Array, at: number, lease: bigint): number {
  if (lease === 0n) return at;
  bytes[at++] = TAG_LEASE;
  let rest = BigInt.asUintN(64, lease);
  while (rest >= 0x80n) {
    bytes[at++] = Number(rest & 0x7fn) | 0x80;
    rest >>= 7n;
  }
  bytes[at++] = Number(rest);
  return at;
}

/** The fields of a put without its value. `create` and `mod` are create_revision and mod_revision. */
export interface RecordFields {
  readonly key: Key;
  readonly create: number;
  readonly mod: number;
  readonly version: number;
  readonly lease: bigint;
}

/**
 * Size of a record's head: the key and the three numbers, each with a tag of one byte. The value and the lease follow the head.
 */
export function headSize(keySize: number, create: number, mod: number, version: number): number {
  const numbers = 3 + varintSize(create) + varintSize(mod) + varintSize(version);
  return 1 + varintSize(keySize) + keySize + numbers;
}

/**
 * Writes a record's head at the offset `at`, except for the bytes of the key. Returns the offset to which the caller copies them.
 */
export function writeHeadExceptKey(
  bytes: Uint8Array,
  at: number,
  keySize: number,
  create: number,
  mod: number,
  version: number,
): number {
  bytes[at] = TAG_KEY;
  const keyAt = writeVarint(bytes, at + 1, keySize);
  writeNumbers(bytes, keyAt + keySize, create, mod, version);
  return keyAt;
}

function writeNumbers(
  bytes: Uint8Array,
  at: number,
  create: number,
  mod: number,
  version: number,
): number {
  bytes[at++] = TAG_CREATE;
  at = writeVarint(bytes, at, create);
  bytes[at++] = TAG_MOD;
  at = writeVarint(bytes, at, mod);
  bytes[at++] = TAG_VERSION;
  return writeVarint(bytes, at, version);
}

/** Size of the record of a put. */
export function recordSize(fields: RecordFields, value: Uint8Array): number {
  const { key, create, mod, version, lease } = fields;
  assert(create > 0 && create <= mod && version > 0, "a version is made at or after its creation");
  const head = headSize(key.length, create, mod, version);
  const body = value.length === 0 ? 0 : 1 + varintSize(value.length) + value.length;
  return head + body + leaseSize(lease);
}

/** Writes the record of a put into `bytes`, which must have exactly its size. */
export function writeRecord(bytes: Buffer, fields: RecordFields, value: Uint8Array): void {
  const { key, create, mod, version, lease } = fields;
  let at = writeNumbers(bytes, writeKey(bytes, 0, key), create, mod, version);
  if (value.length > 0) {
    bytes[at++] = TAG_VALUE;
    at = writeVarint(bytes, at, value.length);
    bytes.set(value, at);
    at += value.length;
  }
  at = writeLease(bytes, at, lease);
  assert(at === bytes.length, "a record fills its buffer");
}

/** The record of a put in a new buffer. */
export function encodeRecord(fields: RecordFields, value: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(recordSize(fields, value));
  writeRecord(bytes, fields, value);
  return bytes;
}

function writeKey(bytes: Buffer, at: number, key: Key): number {
  bytes[at++] = TAG_KEY;
  at = writeVarint(bytes, at, key.length);
  if (key.length >= NATIVE_COPY_BYTES_MIN) return at + bytes.write(key, at, "latin1");
  for (let from = 0; from < key.length; from++) bytes[at++] = key.charCodeAt(from);
  return at;
}

/** Size of the stored record of a tombstone. */
export function tombstoneSize({ length }: Pick<Key, "length">): number {
  return 1 + varintSize(length) + length;
}

/** Writes the stored record of a tombstone at the offset `at`, and returns the offset after it. */
export function writeTombstone(bytes: Buffer, at: number, key: Key): number {
  return writeKey(bytes, at, key);
}

/** The KeyValue of a delete in a watch event: key and mod_revision. */
export function encodeDeleteEvent(key: Key, mod: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(tombstoneSize(key) + 1 + varintSize(mod));
  const at = writeKey(bytes, 0, key);
  bytes[at] = TAG_MOD;
  writeVarint(bytes, at + 1, mod);
  return bytes;
}

/**
 * Reads records without allocating an object for each: `read` sets the fields. Throws QuorateError "corruption" if a record is
 * malformed.
 */
export class RecordReader {
  /** Offsets of the key. */
  keyFrom = 0;
  keyEnd = 0;
  create = 0;
  mod = 0;
  version = 0;
  /** Offset of the value's tag; equal to `valueEnd` if the value is empty. */
  valueTag = 0;
  valueFrom = 0;
  valueEnd = 0;
  /** Offset of the lease's tag; equal to the end of the record if there is no lease. */
  leaseTag = 0;
  #at = 0;
  #end = 0;

  /** Reads the record in the first `end` bytes. */
  read(record: Uint8Array, end: number = record.length): void {
    this.#end = end;
    if (end < 2 || record[0] !== TAG_KEY) {
      if (end !== 0) throw damaged();
      this.#readEmptyRecord();
      return;
    }
    this.#at = 1;
    const keyLength = this.#varint(record);
    this.keyFrom = this.#at;
    this.keyEnd = this.#at + keyLength;
    if (keyLength === 0 || this.keyEnd > end) throw damaged();
    this.#at = this.keyEnd;
    this.create = this.#optionalField(record, TAG_CREATE);
    this.mod = this.#optionalField(record, TAG_MOD);
    this.version = this.#optionalField(record, TAG_VERSION);
    this.valueTag = this.#at;
    const valueLength = this.#optionalField(record, TAG_VALUE);
    this.valueFrom = this.#at;
    this.valueEnd = this.#at + valueLength;
    if (this.valueEnd > end) throw damaged();
    this.leaseTag = this.valueEnd;
    if (this.leaseTag < end && record[this.leaseTag] !== TAG_LEASE) throw damaged();
  }

  /** Returns the lease's id, or 0 if there is none. `read` must have been called with the same record. */
  lease(record: Uint8Array): bigint {
    const end = this.#end;
    if (this.leaseTag === end) return 0n;
    let lease = 0n;
    let shift = 0n;
    for (let at = this.leaseTag + 1; at < end; at++) {
      const byte = record[at] ?? 0;
      lease |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asIntN(64, lease);
      shift += 7n;
    }
    throw damaged();
  }

  /** Returns the key. `read` must have been called with the same record. */
  key(record: Uint8Array): Key {
    return keyIn(record, this.keyFrom, this.keyEnd);
  }

  /**
   * Reads an empty record, which `--bump-revision` writes at the new revision of a restore, as etcd does. It counts as the first
   * version of the empty key, which no request can address.
   */
  #readEmptyRecord(): void {
    this.keyFrom = this.keyEnd = 0;
    this.create = this.mod = 0;
    this.version = 1;
    this.valueTag = this.valueFrom = this.valueEnd = this.leaseTag = 0;
  }

  /** Reads the varint of the next field if that field has this tag. Otherwise the field is absent, and its value is 0. */
  #optionalField(record: Uint8Array, tag: number): number {
    if (this.#at >= this.#end || record[this.#at] !== tag) return 0;
    this.#at++;
    return this.#varint(record);
  }

  #varint(record: Uint8Array): number {
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = record[this.#at++];
      if (byte === undefined) throw damaged();
      if (byte < 0x80) {
        value += byte * scale;
        if (value > Number.MAX_SAFE_INTEGER) throw damaged();
        return value;
      }
      value += (byte & 0x7f) * scale;
      scale *= 0x80;
      if (scale > Number.MAX_SAFE_INTEGER) throw damaged();
    }
  }
}

function damaged(): QuorateError {
  return new QuorateError("corruption", "A stored key-value record cannot be decoded");
}

const reader = new RecordReader();

/** The value, as a view of the record. */
export function valueOf(record: Uint8Array): Uint8Array {
  reader.read(record);
  if (reader.valueFrom === reader.valueEnd) return EMPTY;
  return record.subarray(reader.valueFrom, reader.valueEnd);
}

/** The lease's id, 0 if there is none. */
export function leaseOf(record: Uint8Array): bigint {
  reader.read(record);
  return reader.lease(record);
}

export function keyOf(record: Uint8Array): Key {
  reader.read(record);
  return reader.key(record);
}

/** The record without its value, for keys_only. Returns the record itself if its value is empty. */
export function withoutValue(record: Uint8Array): Uint8Array {
  reader.read(record);
  const { valueTag, valueEnd } = reader;
  if (valueTag === valueEnd) return record;
  const bytes = Buffer.allocUnsafe(record.length - (valueEnd - valueTag));
  bytes.set(record.subarray(0, valueTag), 0);
  bytes.set(record.subarray(valueEnd), valueTag);
  return bytes;
}
